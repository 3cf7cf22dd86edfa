//! The attributes of a new object: its metadata, its owner and ACL, its lock, and the rights that setting them needs.

use cairn_catalog::reply::Published;
use cairn_catalog::rows::{ObjectLock, ObjectMeta};
use cairn_objects::{PutRequest, Staged};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::acl::RequestedAcl;
use cairn_s3::archive::controls_unpacking;
use cairn_s3::header::UserMetadata;
use cairn_s3::lock::{LegalHold, RequestedLock, check_retention_date};
use cairn_s3::operation::{ObjectSettings, PutObject};
use cairn_s3::tagging::TagSet;
use cairn_types::s3::StandardHeaders;
use cairn_types::{CanonicalId, ObjectKey, UnixMillis};

use super::acl::ResolvedAcl;
use crate::access::{AuthorisedBucket, Right, retry_on_bucket_change};
use crate::buckets::Bucket;
use crate::request::{CallFailure, Exchange, object_lock_off, unreadable_default};

/// Returns the rights that a new object needs. The first is always `write`. Tags, an ACL, a retention and a legal hold
/// each add one right if the request sets them.
pub(crate) fn rights_of_new_object(
    write: Right,
    key: &ObjectKey,
    settings: &ObjectSettings,
    has_tags: bool,
) -> Vec<Right> {
    let RequestedLock { retention, legal_hold } = settings.lock;
    let wanted = [
        (has_tags, Action::PutObjectTagging),
        (settings.acl != RequestedAcl::Unspecified, Action::PutObjectAcl),
        (retention.is_some(), Action::PutObjectRetention),
        (legal_hold.is_some(), Action::PutObjectLegalHold),
    ];
    let more =
        wanted.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, action)| Right::on_new_object(action, key));
    std::iter::once(write).chain(more).collect()
}

/// Builds the metadata of a new object, except for its ACL, lock and encryption.
pub(crate) fn new_meta(
    owner: &CanonicalId,
    headers: StandardHeaders,
    user: UserMetadata,
    tags: TagSet,
    settings: &ObjectSettings,
) -> ObjectMeta {
    with_settings(meta_of_headers(owner, headers, user), tags, settings)
}

/// Builds the metadata of a new object from the request's headers. User metadata that only controls the unpacking of an
/// archive is not stored.
pub(crate) fn meta_of_headers(owner: &CanonicalId, headers: StandardHeaders, user: UserMetadata) -> ObjectMeta {
    ObjectMeta {
        owner: owner.clone(),
        headers,
        user: user.into_pairs().into_iter().filter(|(name, _)| !controls_unpacking(name)).collect(),
        ..ObjectMeta::default()
    }
}

/// Adds the request's storage class, redirect and tags to the metadata. [`NewLock::stamp`] adds the object lock
/// separately, because the lock also depends on the bucket.
pub(crate) fn with_settings(meta: ObjectMeta, tags: TagSet, settings: &ObjectSettings) -> ObjectMeta {
    let redirect = settings.website_redirect.as_ref();
    ObjectMeta {
        class: settings.storage_class.unwrap_or_default(),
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
pub(crate) enum BodyIntegrity {
    /// The client sent a checksum, the bytes come from another object, or the request has no bytes to store
    /// (CreateMultipartUpload).
    Proved,
    /// The bytes could be damaged without anybody noticing.
    Unproved,
}

impl BodyIntegrity {
    pub(crate) fn of(put: &PutObject) -> Self {
        if put.has_body_checksum() { Self::Proved } else { Self::Unproved }
    }
}

/// The object lock that a write asks for.
#[derive(Clone, Copy)]
pub(crate) struct NewLock {
    wanted: RequestedLock,
    integrity: BodyIntegrity,
    /// The time from which the bucket's default retention counts.
    now: UnixMillis,
}

impl NewLock {
    pub(crate) fn new(exchange: &Exchange, wanted: RequestedLock, integrity: BodyIntegrity) -> Self {
        Self { wanted, integrity, now: exchange.gateway.context().clock.wall() }
    }

    /// Checks the lock. A lock needs a bucket with object lock enabled, and its retention date must be in the future. A
    /// locked object also needs a checksum, or damaged bytes could be kept for years.
    ///
    /// # Errors
    /// `InvalidRequest`, `InvalidArgument`.
    pub(crate) fn check(&self, bucket: &Bucket) -> Result<(), S3Error> {
        if !self.wanted.is_none() && !bucket.settings.object_lock {
            return Err(object_lock_off());
        }
        if let Some(retention) = self.wanted.retention {
            check_retention_date(retention, self.now)?;
        }
        let default = bucket.retention.as_ref().map_err(unreadable_default)?;
        let is_locked = !self.wanted.is_none() || default.is_some();
        if is_locked && self.integrity == BodyIntegrity::Unproved {
            Err(RequestedLock::unproved_body())
        } else {
            Ok(())
        }
    }

    /// Checks the lock. If the check fails, reloads the bucket and checks again, in case the cache was outdated.
    pub(crate) async fn check_or_reload(&self, bucket: &mut AuthorisedBucket) -> Result<(), S3Error> {
        if self.check(bucket.configuration()).is_ok() {
            return Ok(());
        }
        bucket.reload_and_authorise().await?;
        self.check(bucket.configuration())
    }

    /// Sets the lock in the metadata of a new object: the requested retention, or else the bucket's default.
    ///
    /// # Errors
    /// `InternalError` if the bucket's default retention cannot be read.
    pub(crate) fn stamp(&self, bucket: &Bucket, meta: &mut ObjectMeta) -> Result<(), S3Error> {
        let default = bucket.retention.as_ref().map_err(unreadable_default)?;
        let retention = self.wanted.retention.or_else(|| default.as_ref().map(|default| default.from(self.now)));
        if retention.is_some() || self.wanted.legal_hold.is_some() {
            let legal_hold = self.wanted.legal_hold == Some(LegalHold::On);
            meta.lock = Some(ObjectLock { retention, legal_hold, ..ObjectLock::default() });
        }
        Ok(())
    }
}

/// The owner, the ACL and the lock of an uploaded object. All three depend on the bucket's configuration, which can
/// change while the body arrives. So they are checked before the body is read, and applied when it is published.
///
/// A copy and the start of a multipart upload do not use this type. They receive no body, so they check the lock only
/// once, and use [`NewLock`] and [`ResolvedAcl`] directly. An append does not use it either, because an append cannot
/// have a lock.
pub(crate) struct Protection {
    pub(crate) writer: CanonicalId,
    acl: ResolvedAcl,
    lock: NewLock,
}

impl Protection {
    /// Looks up the accounts that the request's ACL names.
    pub(crate) async fn resolve(exchange: &Exchange, acl: &RequestedAcl, lock: NewLock) -> Result<Self, S3Error> {
        Ok(Self { writer: exchange.writer(), acl: ResolvedAcl::of(exchange, acl).await?, lock })
    }

    /// Returns the protection that `put` asks for, after checking that the bucket accepts the lock and the ACL.
    pub(crate) async fn checked(
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        put: &PutObject,
    ) -> Result<Self, S3Error> {
        let lock = NewLock::new(exchange, put.settings.lock, BodyIntegrity::of(put));
        lock.check_or_reload(bucket).await?;
        let protection = Self::resolve(exchange, &put.settings.acl, lock).await?;
        protection.acl.check(bucket.access(), &protection.writer)?;
        Ok(protection)
    }

    /// Makes staged bytes visible as a version with this protection. If the bucket's configuration has changed, repeats
    /// the checks under the new configuration.
    pub(crate) async fn publish(
        &self,
        bucket: &mut AuthorisedBucket,
        request: &PutRequest,
        staged: &Staged,
    ) -> Result<Published, S3Error> {
        retry_on_bucket_change!(bucket, |view| async {
            let mut request = request.clone();
            self.apply(bucket.configuration(), &mut request.meta)?;
            bucket.objects().put(&view, request, staged).await.map_err(CallFailure::from)
        })
    }

    fn apply(&self, bucket: &Bucket, meta: &mut ObjectMeta) -> Result<(), S3Error> {
        self.lock.check(bucket)?;
        self.acl.stamp(&bucket.access, &self.writer, meta)?;
        self.lock.stamp(bucket, meta)
    }
}
