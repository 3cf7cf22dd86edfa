//! The rules of a bucket for new versions: its public access block, its default retention and its default encryption.
//!
//! # Invariants
//! Every operation that creates a version calls [`admit`] in each attempt to publish it, with no `await` before it
//! takes the bucket's view. The shard refuses a view that is outdated. So a version meets the rules as they stand when
//! it is published. `tests/clients/test_guards.py` tries this for each such operation.
//!
//! An operation that stores bytes first calls `confirm_caller` afterwards, because its caller can have lost its rights.

use cairn_catalog::format::GUARDS_FORMAT;
use cairn_catalog::rows::{Encryption, ObjectLock, ObjectMeta};
use cairn_model::buckets::admit_version;
use cairn_model::encryption::NewEncryption;
use cairn_objects::{OpenVersion, StageTarget, Staged};
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::limits::COPY_BYTES_MAX;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, ShardId};

use super::encryption::{choose_encryption, create_key, seal_for_object};
use crate::access::AuthorisedBucket;
use crate::request::{CallFailure, Exchange, catalog_failed};

/// Applies [`admit_version`] under the configuration that was last looked up.
pub(crate) fn admit(bucket: &AuthorisedBucket, meta: &mut ObjectMeta) -> Result<(), S3Error> {
    admit_version(bucket.configuration(), bucket.objects().metadata().retention_start(), meta)
}

/// Works like [`admit`] for a version that inherits its metadata from an upload or from another version. Returns the
/// lock that must replace `stored`, the lock that the shard has; `None` if that lock can stay.
pub(crate) fn admit_inherited(
    bucket: &AuthorisedBucket,
    mut meta: ObjectMeta,
    stored: Option<&ObjectLock>,
) -> Result<Option<ObjectLock>, S3Error> {
    admit(bucket, &mut meta)?;
    Ok((meta.lock.as_ref() != stored).then(|| meta.lock.unwrap_or_default()))
}

/// Returns a new data key if bytes that are stored with `stored` must be encrypted again to get the bucket's default
/// encryption. Returns `None` until the cluster has reached [`GUARDS_FORMAT`].
pub(crate) async fn missing_default_encryption(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    stored: Option<&Encryption>,
) -> Result<Option<NewEncryption>, S3Error> {
    let Some(default) = choose_encryption(exchange, bucket, &RequestedEncryption::default()).await? else {
        return Ok(None);
    };
    if stored.is_some_and(|row| default.is_method_of(row)) || !has_guards_format(exchange).await? {
        return Ok(None);
    }
    create_key(exchange, &default).await.map(Some)
}

/// Returns whether all shards have reached [`GUARDS_FORMAT`]. The root shard is raised last.
pub(crate) async fn has_guards_format(exchange: &Exchange) -> Result<bool, S3Error> {
    let root = exchange.gateway.objects().metadata().format(ShardId::ROOT, exchange.deadline).await;
    Ok(root.map_err(|error| catalog_failed(&error))?.format >= GUARDS_FORMAT)
}

/// Stores the bytes of the unencrypted version `source` once more, encrypted and for `key`. No reader can see them yet.
///
/// # Errors
/// `InvalidRequest` if the version is larger than a copy may be.
pub(crate) async fn stage_encrypted_copy(
    bucket: &mut AuthorisedBucket,
    key: &ObjectKey,
    source: &OpenVersion,
    encryption: &NewEncryption,
) -> Result<Staged, S3Error> {
    if source.size() > COPY_BYTES_MAX {
        let message = "This request must encrypt the object, which is possible only up to 5 GiB. First copy the object \
                       onto itself in parts, with UploadPartCopy.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    let target = StageTarget {
        account: bucket.caller_account(),
        bucket: bucket.pin(),
        key: key.clone(),
        class: source.version().meta.class,
        length: Some(source.size()),
        checksum: source.version().facts.checksums.first().map(|checksum| checksum.algorithm),
        seal: seal_for_object(Some(encryption)),
    };
    Ok(bucket.objects().stage_copy(target, source, 0..source.size()).await.map_err(CallFailure::from)?)
}
