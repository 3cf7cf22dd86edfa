//! `PutObject` with `x-amz-write-offset-bytes`: appends bytes to an object.

use cairn_catalog::rows::{ObjectMeta, VersioningMode};
use cairn_objects::{AppendRequest, OpenVersion};
use cairn_policy::Acl;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::record::Record;

use crate::access::{AuthorisedBucket, CheckedVersion};
use crate::buckets::Bucket;
use crate::request::{BodyChecks, Exchange, Payload, StagedBody, bucket_has_versioning, object_lock_off};
use crate::steps::acl::ResolvedAcl;
use crate::steps::encryption::new_encryption;
use crate::steps::facts::object_checksum;
use crate::steps::new_object::new_meta;
use crate::steps::preconditions::with_condition;

/// Appends the body to the object, and returns after the new bytes are durable and visible.
pub(super) async fn append(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    offset: u64,
    payload: Payload<'_>,
) -> Result<PutObjectOutput, S3Error> {
    bucket.check_configuration(|bucket| refuse_versions_and_locks(bucket, &put)).await?;
    let mut existing = find_existing(bucket, &put.key, offset).await?;
    if new_encryption(exchange, bucket, &put.settings.encryption).await?.is_some() {
        return Err(encrypted_append_error());
    }
    let writer = exchange.writer();
    let acl = ResolvedAcl::of(exchange, &put.settings.acl).await?;
    let mut meta = new_meta(&writer, put.headers, put.user_metadata, put.tags, &put.settings);
    acl.apply_to(bucket.access(), &writer, &mut meta)?;
    check_stored_attributes(bucket, &meta, existing.as_ref()).await?;

    // The checksum of the appended bytes must be computed with the algorithm of the existing object.
    let required_algorithm =
        existing.as_ref().and_then(|found| Some(found.version().facts.checksums.first()?.algorithm));
    let checks = BodyChecks { content_md5: put.content_md5, checksum: put.checksum, required_algorithm };
    let StagedBody { staged, checksum } =
        payload.stage(&exchange.gateway, bucket.pin(), &put.key, None, checks).await?;

    let precondition = put.precondition.clone();
    let mut request = AppendRequest { key: put.key, precondition, offset, meta, checksum, decided: None };
    // `prepare_retry` ends the loop after `BUCKET_ATTEMPTS_MAX` attempts.
    let appended = loop {
        // Access was checked against the tags and the ACL of `existing`, so the shard must refuse any other version.
        let checked = existing.map_or(CheckedVersion::Missing, |found| CheckedVersion::Only(found.version().order));
        request.decided = checked.for_shard();
        let failure = match bucket.objects().append(&bucket.view(), request.clone(), &staged).await {
            Ok(appended) => break appended,
            Err(failure) => failure,
        };
        bucket.prepare_retry(failure).await.map_err(|error| with_condition(error, &put.precondition))?;
        // The object or the bucket's configuration has changed. Check the offset, the ACL and the rights again.
        existing = find_existing(bucket, &request.key, offset).await?;
        acl.apply_to(bucket.access(), &writer, &mut request.meta)?;
        check_stored_attributes(bucket, &request.meta, existing.as_ref()).await?;
    };

    // The checksum also covers the earlier bytes, and a few bytes can be recovered from their CRC. So show the checksum
    // only if there are no earlier bytes, or if the caller may read the object.
    let shows_checksum = offset == 0 || bucket.may_read_written(&request.key).await;
    Ok(PutObjectOutput {
        etag: appended.facts.etag.clone(),
        checksum: if shows_checksum { object_checksum(&appended.facts, None) } else { None },
        version_id: bucket.shown_id(appended.version.id()),
        encryption: None,
        object_size: Some(appended.facts.size),
    })
}

/// Refuses an append in a bucket with versioning, and an append that asks for an object lock.
fn refuse_versions_and_locks(bucket: &Bucket, put: &PutObject) -> Result<(), S3Error> {
    if bucket.settings.versioning != VersioningMode::Off {
        return Err(bucket_has_versioning());
    }
    if put.settings.lock.is_none() { Ok(()) } else { Err(object_lock_off()) }
}

/// Returns the object to append to, or `None` if the append creates it. Also rejects a wrong offset early, before the
/// client sends the body.
async fn find_existing(
    bucket: &mut AuthorisedBucket,
    key: &ObjectKey,
    offset: u64,
) -> Result<Option<OpenVersion>, S3Error> {
    match bucket.latest_version(key).await {
        Ok(found) if found.size() != offset => Err(S3ErrorCode::InvalidWriteOffset.into()),
        Ok(found) if found.version().meta.encryption.is_some() => Err(encrypted_append_error()),
        Ok(found) => Ok(Some(found)),
        Err(error) if error.code == S3ErrorCode::NoSuchKey && offset == 0 => Ok(None),
        Err(error) if error.code == S3ErrorCode::NoSuchKey => Err(S3ErrorCode::InvalidWriteOffset.into()),
        Err(error) => Err(error),
    }
}

/// Checks access again with the attributes that the object keeps: the first check saw those of the request. Policy
/// conditions now see the stored tags, and none of the [`ignored_headers`].
async fn check_stored_attributes(
    bucket: &AuthorisedBucket,
    requested: &ObjectMeta,
    existing: Option<&OpenVersion>,
) -> Result<(), S3Error> {
    let Some(existing) = existing else { return Ok(()) };
    let stored = &existing.version().meta;
    bucket.authorised_with_stored_tags(&stored.tags, ignored_headers(requested, stored)).await.map(drop)
}

/// Returns the name prefixes of the headers to hide from policy conditions.
///
/// An append keeps the stored ACL, storage class and redirect. A header that asks for another value has no effect, so
/// it must not satisfy a condition. A header that asks for the stored value is accurate, and stays visible.
fn ignored_headers(requested: &ObjectMeta, stored: &ObjectMeta) -> Vec<&'static str> {
    let acl = |meta: &ObjectMeta| meta.acl.clone().unwrap_or_else(|| Acl::private(&meta.owner).encode());
    let acl_differs = acl(requested) != acl(stored);
    let headers = [
        (acl_differs, "x-amz-acl"),
        (acl_differs, "x-amz-grant-"),
        (requested.class != stored.class, "x-amz-storage-class"),
        (requested.headers.website_redirect != stored.headers.website_redirect, "x-amz-website-redirect-location"),
    ];
    headers.into_iter().filter(|(differs, _)| *differs).map(|(_, prefix)| prefix).collect()
}

/// Returns the error for an append if the existing object or the new bytes are encrypted. An object's body is encrypted
/// with one derived key, and the appended bytes would need a key of their own.
fn encrypted_append_error() -> S3Error {
    S3Error::with_message(S3ErrorCode::NotImplemented, "Appends to encrypted objects are not implemented.")
}
