//! The rules of a bucket for every new version, whether a client or a service writes it.

use cairn_catalog::rows::{EncryptionMode, ObjectMeta};
use cairn_policy::Acl;
use cairn_replication::homes::Partner;
use cairn_s3::encryption::BlockedEncryption;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;
use cairn_types::record::Record;
use http::HeaderValue;
use http::header::RETRY_AFTER;

use super::{Bucket, Unreadable};
use crate::Model;
use crate::limits::{CATALOG_WAIT_MAX, WRITER_RETRY_AFTER_SECONDS};
use crate::other_regions::OtherRegions;

/// Checks that the bucket accepts a new version with `meta`, and adds the default retention unless `meta` has an active
/// retention.
///
/// # Errors
/// `AccessDenied` for a public ACL or for SSE-C, if the bucket blocks them; `InternalError` if a rule cannot be read;
/// `InvalidRequest` for the manifest of a large object that would get the default retention.
pub fn admit_version(bucket: &Bucket, now: UnixMillis, meta: &mut ObjectMeta) -> Result<(), S3Error> {
    refuse_public_acl(bucket, meta)?;
    refuse_customer_key(bucket, meta)?;
    let Some(rule) = bucket.retention.as_ref().map_err(unreadable_default)? else { return Ok(()) };
    if meta.large.is_some() {
        return Err(cairn_s3::large_object::not_lockable());
    }
    let lock = meta.lock.get_or_insert_default();
    if lock.retention.is_none_or(|retention| retention.until <= now) {
        lock.retention = Some(rule.starting_at(now));
    }
    Ok(())
}

fn refuse_public_acl(bucket: &Bucket, meta: &ObjectMeta) -> Result<(), S3Error> {
    let access = &bucket.access;
    // While ACLs are switched off, an inherited ACL has no effect, and nobody could remove it.
    let Some(acl) = meta.acl.clone().filter(|_| access.ownership.has_acls()) else { return Ok(()) };
    if Acl::decode(acl).is_ok_and(|acl| !acl.is_blocked_by(access.public_access_block)) {
        return Ok(());
    }
    Err(denied("The object has a public ACL, and the bucket's setting BlockPublicAcls refuses such new objects."))
}

fn refuse_customer_key(bucket: &Bucket, meta: &ObjectMeta) -> Result<(), S3Error> {
    let rule = bucket.encryption.as_ref().map_err(unreadable_default)?;
    let has_customer_key = meta.encryption.as_ref().is_some_and(|row| row.mode == EncryptionMode::Customer);
    if has_customer_key && rule.blocked == Some(BlockedEncryption::CustomerKeys) {
        return Err(denied("The bucket blocks new objects with customer-provided keys (SSE-C)."));
    }
    Ok(())
}

fn denied(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, message)
}

/// Checks that this region takes client writes to `bucket`, and that the start of a default retention is known.
///
/// # Errors
/// `ServiceUnavailable` with the header `Retry-After`.
pub async fn require_writable(model: &Model, regions: &dyn OtherRegions, bucket: &Bucket) -> Result<(), S3Error> {
    if matches!(bucket.retention, Ok(Some(_))) {
        let checked = model.metadata().check_retention_start(model.context().clock.now() + CATALOG_WAIT_MAX).await;
        checked.map_err(|_| retry_later("The time at which the default retention begins cannot be checked."))?;
    }
    let here = model.replication().cluster;
    // The destination of a one-way rule takes writes until its first failover, so such a partner needs no check.
    let is_binding = |partner: &&Partner| partner.is_exclusive || partner.writer.region == here;
    for partner in bucket.writer.as_ref().map_err(unreadable_default)?.partners.iter().filter(is_binding) {
        let peer = partner.bucket.cluster;
        let heard = match regions.recently_heard(peer) {
            Some(heard) => heard,
            None => regions.ask_before_write(peer).await,
        };
        if heard.is_linked && !partner.allows_writes(here, &heard.last_move) {
            return Err(match partner.handover {
                Some(_) => retry_later("The bucket is being handed over to another region, and takes no writes now."),
                None => retry_later("Another region takes the writes to this bucket. This region only serves reads."),
            });
        }
    }
    Ok(())
}

/// Returns the error for a change that this region cannot take at present.
pub fn retry_later(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::ServiceUnavailable, message)
        .header(RETRY_AFTER, HeaderValue::from(WRITER_RETRY_AFTER_SECONDS))
}

/// Returns the error for a write to a bucket whose default encryption or retention cannot be read. The write must fail,
/// or the object could be stored unencrypted or unlocked.
pub fn unreadable_default(rule: &Unreadable) -> S3Error {
    let message = format!("Nothing can be written to the bucket, because {rule}. Set that configuration again.");
    S3Error::with_message(S3ErrorCode::InternalError, message)
}
