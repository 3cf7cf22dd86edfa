//! `PutObject` with `x-amz-write-offset-bytes`: appends bytes to an object.

use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{ObjectMeta, VersioningMode};
use cairn_objects::AppendRequest;
use cairn_policy::Acl;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::record::Record;

use crate::access::{Admitted, AuthorisedBucket, no_version};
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
    refuse_versions_and_locks(bucket, &put)?;
    let mut existing = find_existing(bucket, &put.key, offset).await?;
    if new_encryption(exchange, bucket, &put.settings.encryption).await?.is_some() {
        return Err(encrypted_append_error());
    }
    let (writer, acl) = (exchange.writer(), ResolvedAcl::of(exchange, &put.settings.acl).await?);
    let mut meta = new_meta(&writer, put.headers, put.user_metadata, put.tags, &put.settings);
    acl.stamp(bucket.access(), &writer, &mut meta)?;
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
        // The shard must append only to the version that was checked. `no_version` says that the object was missing.
        request.decided = Some(existing.map(|found| found.version().order).unwrap_or_else(no_version));
        match bucket.objects().append(&bucket.view(), request.clone(), &staged).await {
            Ok(appended) => break appended,
            Err(error) => {
                bucket.prepare_retry(error).await.map_err(|error| with_condition(error, &put.precondition))?
            }
        }
        // The object or the bucket's configuration has changed while the body arrived.
        existing = find_existing(bucket, &request.key, offset).await?;
        acl.stamp(bucket.access(), &writer, &mut request.meta)?;
        check_stored_attributes(bucket, &request.meta, existing.as_ref()).await?;
    };

    // The checksum also covers the earlier bytes, and a few bytes can be recovered from their CRC. So show the checksum
    // only if there are no earlier bytes, or if the caller may read the object.
    let shows_checksum = offset == 0 || bucket.may_read_written(&request.key).await;
    Ok(PutObjectOutput {
        etag: appended.facts.etag.clone(),
        checksum: object_checksum(&appended.facts, None).filter(|_| shows_checksum),
        version_id: bucket.shown_id(appended.version.id()),
        encryption: None,
        object_size: Some(appended.facts.size),
    })
}

/// Refuses an append in a bucket with versioning, and an append that asks for an object lock.
fn refuse_versions_and_locks(bucket: &AuthorisedBucket, put: &PutObject) -> Result<(), S3Error> {
    if bucket.configuration().settings.versioning != VersioningMode::Off {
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
) -> Result<Option<Admitted>, S3Error> {
    match bucket.find_object(key, None, BodyRange::Nothing).await {
        Ok(found) if found.size() != offset => Err(S3ErrorCode::InvalidWriteOffset.into()),
        Ok(found) if found.version().meta.encryption.is_some() => Err(encrypted_append_error()),
        Ok(found) => Ok(Some(found)),
        Err(error) if error.code == S3ErrorCode::NoSuchKey && offset == 0 => Ok(None),
        Err(error) if error.code == S3ErrorCode::NoSuchKey => Err(S3ErrorCode::InvalidWriteOffset.into()),
        Err(error) => Err(error),
    }
}

/// Authorises the append against the attributes that the object will really have. The first check saw the request's
/// tags and ACL, but an append keeps the stored ones. In this check, policy conditions see the stored tags, and do not
/// see the headers that the append ignores.
async fn check_stored_attributes(
    bucket: &AuthorisedBucket,
    requested: &ObjectMeta,
    existing: Option<&Admitted>,
) -> Result<(), S3Error> {
    let Some(existing) = existing else { return Ok(()) };
    let stored = &existing.version().meta;
    // `reauthorise_with_stored_tags` keeps the stored values for later decisions. Call it on a clone of `bucket`,
    // because the next attempt may find another object.
    bucket.clone().reauthorise_with_stored_tags(&stored.tags, ignored_headers(requested, stored)).await
}

/// Returns the error for an append that involves encryption, of the existing object or of the new bytes. An object's
/// body is encrypted with one derived key, and the appended bytes would need a key of their own.
fn encrypted_append_error() -> S3Error {
    S3Error::with_message(S3ErrorCode::NotImplemented, "Appends to encrypted objects are not implemented.")
}

/// Returns the name prefixes of the headers that policy conditions must not see: those whose value differs from the
/// stored one. An append keeps the stored ACL, storage class and redirect, so such a header has no effect and must not
/// satisfy a condition.
fn ignored_headers(requested: &ObjectMeta, stored: &ObjectMeta) -> Vec<&'static str> {
    let acl = |meta: &ObjectMeta| meta.acl.clone().unwrap_or_else(|| Acl::private(&meta.owner).encode());
    let acl_differs = acl(requested) != acl(stored);
    let headers = [
        (acl_differs, "x-amz-acl"),
        (acl_differs, "x-amz-grant-"),
        (requested.class != stored.class, "x-amz-storage-class"),
        (requested.headers.website_redirect != stored.headers.website_redirect, "x-amz-website-redirect-location"),
    ];
    headers.into_iter().filter(|(differs, _)| *differs).map(|(_, start)| start).collect()
}
