//! `PutObject`

use cairn_objects::PutObject as Publish;
use cairn_s3::S3Error;
use cairn_s3::archive::Unpacking;
use cairn_s3::checksum::ObjectChecksum;
use cairn_s3::encryption::ShownEncryption;
use cairn_s3::operation::PutObject;
use cairn_s3::response::PutObjectOutput;

use super::acl::ResolvedAcl;
use super::append_object::append_object;
use super::encryption::{new_encryption, whole_seal};
use super::new_object::{BodyIntegrity, admit_lock, check_lock, with_lock, with_settings};
use super::rows::{etag, meta, new_id, precondition, with_condition};
use super::unpack_archive::unpack_archive;
use crate::encryption::shown;
use crate::pipeline::{
    Answer, AuthorisedBucket, BodyChecks, Exchange, Payload, Refused, StagedBody, retry_on_bucket_change,
};

/// `PUT /b/k`: returns after the version is durable and visible.
pub(crate) async fn put_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
) -> Result<Answer, S3Error> {
    if Unpacking::is_requested(&put) {
        return Box::pin(unpack_archive(exchange, bucket, put, payload)).await;
    }
    if let Some(offset) = put.write_offset {
        return Box::pin(append_object(exchange, bucket, (put, offset), payload)).await;
    }
    stored(exchange, bucket, put, payload)
        .await
        .map(|stored| stored.output.into_response().encrypted(stored.encryption.as_ref()).into())
}

pub(super) struct Stored {
    pub(super) output: PutObjectOutput,
    pub(super) encryption: Option<ShownEncryption>,
}

/// Stores a new object from a PUT or a posted form: first stores the bytes invisibly (stages them), then publishes the
/// version. If the bucket's configuration changes in between, repeats the checks and rebuilds the metadata. Appends are
/// handled by `append_object`.
pub(super) async fn stored(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
) -> Result<Stored, S3Error> {
    if put.write_offset.is_some() {
        return Err(S3Error::not_implemented_header("x-amz-write-offset-bytes"));
    }
    let (now, lock) = (exchange.gateway.context().clock.wall(), put.settings.lock);
    let integrity = if put.has_body_checksum() { BodyIntegrity::Proved } else { BodyIntegrity::Unproved };
    admit_lock(bucket, &lock, (now, integrity)).await?;
    let (writer, given) = (exchange.writer(), ResolvedAcl::of(exchange, &put.settings.acl).await?);
    let mut meta = with_settings(meta(&writer, put.headers, put.user_metadata), put.tags, &put.settings);
    given.stamp(&bucket.bucket().access, &writer, &mut meta)?;
    let encryption = new_encryption(exchange, bucket, &put.settings.encryption).await?;
    let checks = BodyChecks { content_md5: put.content_md5, checksum: put.checksum, required_algorithm: None };
    let target = (bucket.pin(), &put.key, whole_seal(encryption.as_ref()));
    let StagedBody { staged, checksum } = payload.stage(&exchange.gateway, target, checks).await?;
    meta.encryption = encryption.map(|new| new.row);
    let shown = shown(meta.encryption.as_ref(), put.settings.encryption.customer_key());
    let publish = Publish { key: put.key, precondition: precondition(&put.precondition), meta, checksum };
    let objects = exchange.gateway.objects();
    let published = retry_on_bucket_change!(bucket, |view| async {
        let mut publish = publish.clone();
        check_lock(bucket.bucket(), &lock, (now, integrity))?;
        given.stamp(&bucket.bucket().access, &writer, &mut publish.meta)?;
        publish.meta = with_lock(publish.meta, bucket.bucket(), &lock, now)?;
        objects.put(&view, publish, &staged).await.map_err(Refused::from)
    });
    let published = published.map_err(|error| with_condition(error, &put.precondition))?;
    let measured = staged.measured();
    let value = checksum.map_or(measured.crc64_nvme, |checksum| checksum.value);
    let output = PutObjectOutput {
        etag: etag(&measured.etag()),
        checksum: Some(ObjectChecksum::FullObject(value)),
        version_id: new_id(bucket.bucket(), published.id()),
    };
    Ok(Stored { output, encryption: shown })
}
