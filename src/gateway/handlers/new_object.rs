//! The settings of a new object: storage class, redirect, tags and object lock.

use cairn_catalog::rows::{
    ObjectLock, ObjectMeta, Retention as RowRetention, RetentionMode as RowMode, StandardHeaders,
};
use cairn_replication::rules::class_to_store;
use cairn_s3::S3Error;
use cairn_s3::lock::{LegalHold, RequestedLock, Retention, RetentionMode};
use cairn_s3::operation::ObjectSettings;
use cairn_s3::tagging::TagSet;
use cairn_types::UnixMillis;

use crate::buckets::Bucket;
use crate::pipeline::{AuthorisedBucket, object_lock_off, unreadable};

/// Adds the request's storage class, redirect and tags to the metadata. [`with_lock`] adds the object lock separately,
/// because the lock also depends on the bucket.
pub(super) fn with_settings(meta: ObjectMeta, tags: TagSet, settings: &ObjectSettings) -> ObjectMeta {
    let redirect = settings.website_redirect.as_ref();
    ObjectMeta {
        class: class_to_store(settings.storage_class.unwrap_or_default()),
        headers: StandardHeaders {
            website_redirect: redirect.map(|location| bytes::Bytes::copy_from_slice(location.as_str().as_bytes())),
            ..meta.headers
        },
        tags: tags.into_pairs(),
        ..meta
    }
}

/// Whether an object's bytes are protected by a checksum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyIntegrity {
    /// The client sent a checksum, or the bytes come from another object.
    Proved,
    /// The bytes could be damaged without anybody noticing.
    Unproved,
}

/// Checks the object lock settings of a write. A lock needs a bucket with object lock enabled, and its retention date
/// must be in the future. A locked object also needs a checksum, or damaged bytes could be kept for years. If a check
/// fails, reloads the bucket and checks again, in case the cache was outdated.
///
/// # Errors
/// `InvalidRequest`, `InvalidArgument`.
pub(super) async fn admit_lock(
    bucket: &mut AuthorisedBucket,
    wanted: &RequestedLock,
    (now, integrity): (UnixMillis, BodyIntegrity),
) -> Result<(), S3Error> {
    if check_lock(bucket.bucket(), wanted, (now, integrity)).is_ok() {
        return Ok(());
    }
    bucket.reload().await?;
    check_lock(bucket.bucket(), wanted, (now, integrity))
}

/// Like [`admit_lock`], but never reloads the bucket.
pub(super) fn check_lock(
    bucket: &Bucket,
    wanted: &RequestedLock,
    (now, integrity): (UnixMillis, BodyIntegrity),
) -> Result<(), S3Error> {
    if !wanted.is_none() && !bucket.settings.object_lock {
        return Err(object_lock_off());
    }
    wanted.retention.map_or(Ok(()), |retention| retention.check_future(now))?;
    let default = bucket.retention.as_ref().map_err(unreadable)?;
    let is_locked = !wanted.is_none() || default.is_some();
    if is_locked && integrity == BodyIntegrity::Unproved { Err(RequestedLock::unproved_body()) } else { Ok(()) }
}

/// Adds the object's lock to the metadata: the requested retention, or else the bucket's default.
///
/// # Errors
/// `InternalError` if the bucket's default retention cannot be read.
pub(super) fn with_lock(
    meta: ObjectMeta,
    bucket: &Bucket,
    wanted: &RequestedLock,
    now: UnixMillis,
) -> Result<ObjectMeta, S3Error> {
    let default = bucket.retention.as_ref().map_err(unreadable)?;
    let retention = wanted.retention.or_else(|| default.as_ref().map(|default| default.from(now)));
    if retention.is_none() && wanted.legal_hold.is_none() {
        return Ok(meta);
    }
    let lock = ObjectLock {
        retention: retention.map(row_retention),
        legal_hold: wanted.legal_hold == Some(LegalHold::On),
        ..ObjectLock::default()
    };
    Ok(ObjectMeta { lock: Some(lock), ..meta })
}

pub(super) fn row_retention(retention: Retention) -> RowRetention {
    let mode = match retention.mode {
        RetentionMode::Governance => RowMode::Governance,
        RetentionMode::Compliance => RowMode::Compliance,
    };
    RowRetention { mode, until: retention.until }
}

pub(super) fn wire_retention(retention: RowRetention) -> Retention {
    let mode = match retention.mode {
        RowMode::Governance => RetentionMode::Governance,
        RowMode::Compliance => RetentionMode::Compliance,
    };
    Retention { mode, until: retention.until }
}

/// Returns the legal hold of a version; `None` if none was set. The row stores only a boolean, so "off" and "never set"
/// must be guessed. A lock without a retention exists because a hold was set, so the result is `Off`. A lock with a
/// retention may never have had a hold, so the result is `None`.
pub(super) fn wire_hold(lock: &ObjectLock) -> Option<LegalHold> {
    match (lock.legal_hold, lock.retention) {
        (true, _) => Some(LegalHold::On),
        (false, None) => Some(LegalHold::Off),
        (false, Some(_)) => None,
    }
}
