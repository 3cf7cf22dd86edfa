//! `PUT /bucket/key`: stores an object. The answer is sent after the version is durable and visible.
//!
//! Three special kinds of PUT have their own files: `append`, `archive` and `manifest`.

pub(super) mod append;
mod archive;
mod manifest;

use cairn_catalog::rows::LargeBody;
use cairn_model::buckets::Freshness;
use cairn_model::encryption::{NewEncryption, shown_encryption};
use cairn_objects::PutRequest;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::archive::Unpacking;
use cairn_s3::checksum::ObjectChecksum;
use cairn_s3::encryption::ShownEncryption;
use cairn_s3::lifecycle::RemovalNotice;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::oss::callback::Callback;
use cairn_types::{ObjectKey, UnixMillis, VersionId, VersionOrder};
use futures::TryFutureExt;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Answer, Body, BodyChecks, ConditionSource, Exchange, Payload, Reply, StagedBody};
use crate::steps::callback::{Uploaded, call_back};
use crate::steps::encryption::{new_encryption, seal_for_object};
use crate::steps::new_object::{Protection, SentChecksum, new_class, new_meta, rights_of_new_object};
use crate::steps::preconditions::with_condition;
use crate::steps::quota::{NewBytes, require_room};

impl Serve for PutObject {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: rights_to_put(self, &self.key),
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        mut self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let payload = body.into_payload();
        if let Some(manifest) = self.manifest.take() {
            return Box::pin(manifest::store(exchange, bucket, self, *manifest, payload)).await.map(Reply::from);
        }
        if let Some(callback) = self.callback.take() {
            return Box::pin(store_and_call_back(exchange, bucket, self, payload, &callback)).await.map(Reply::new);
        }
        let output = if Unpacking::is_requested(&self) {
            Box::pin(archive::unpack(exchange, bucket, self, payload)).await?
        } else if let Some(offset) = self.write_offset {
            Box::pin(append::append(exchange, bucket, self, append::AppendTo::AnyObject, offset, payload)).await?
        } else {
            store(exchange, bucket, self, payload).await?
        };
        Ok(output.into())
    }
}

/// Returns the rights for writing `key` with the settings of `put`.
fn rights_to_put(put: &PutObject, key: &ObjectKey) -> Vec<Right> {
    let write = Right::on_object(Action::PutObject, key, None);
    let mut rights = rights_of_new_object(write, key, &put.settings, !put.tags.is_empty());
    rights.extend(Right::for_condition(key, &put.precondition));
    rights
}

/// Stores a new object, from a PUT or from a posted form.
pub(super) fn store(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
) -> impl Future<Output = Result<PutObjectOutput, S3Error>> {
    store_version(exchange, bucket, put, payload).map_ok(|stored| stored.output)
}

/// Stores a new object, and answers with the result of its callback.
pub(super) async fn store_and_call_back(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
    callback: &Callback,
) -> Result<Answer, S3Error> {
    exchange.gateway.callbacks().prepare().await?;
    let (key, content_type) = (put.key.clone(), put.headers.content_type.clone());
    let Stored { output, order, size } = store_version(exchange, bucket, put, payload).await?;
    let uploaded = Uploaded { key, order, etag: output.etag.clone(), size, content_type };
    call_back(exchange, bucket, callback, &uploaded, output).await
}

struct Stored {
    output: PutObjectOutput,
    order: VersionOrder,
    size: u64,
}

async fn store_version(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
) -> Result<Stored, S3Error> {
    let checksum = if payload.is_from_client() { SentChecksum::of(&put) } else { SentChecksum::NoBody };
    let protection = Protection::checked(exchange, bucket, &put.key, &put.settings, checksum).await?;
    let encryption = new_encryption(exchange, bucket, &put.settings.encryption).await?;
    require_room(bucket, &put.key, NewBytes::Version(&put.precondition), payload.length()).await?;
    let body = stage_body(exchange, bucket, &put, encryption.as_ref(), payload).await?;
    let published = publish(bucket, put, &protection, encryption, &body, NewKind::Object).await?;
    Ok(Stored { order: published.order, size: body.staged.measured().size, output: output(published, &body) })
}

/// Reads the body, verifies it, and stores it durably. No reader can see the bytes yet.
async fn stage_body(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: &PutObject,
    encryption: Option<&NewEncryption>,
    payload: Payload<'_>,
) -> Result<StagedBody, S3Error> {
    let checks = BodyChecks { content_md5: put.content_md5, checksum: put.checksum, required_algorithm: None };
    let class = new_class(bucket, &put.settings);
    payload.stage(exchange, bucket.pin(), &put.key, class, seal_for_object(encryption), checks).await
}

/// A published version, as the answer shows it.
pub(super) struct NewVersion {
    order: VersionOrder,
    id: Option<VersionId>,
    encryption: Option<ShownEncryption>,
    expiration: Option<RemovalNotice>,
}

pub(super) enum NewKind {
    Object,
    /// Holds the target.
    Symlink(ObjectKey),
    Manifest(Box<LargeBody>),
}

/// Makes the staged body visible as the latest version of its key, if the request's condition holds.
pub(super) async fn publish(
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    protection: &Protection,
    encryption: Option<NewEncryption>,
    body: &StagedBody,
    kind: NewKind,
) -> Result<NewVersion, S3Error> {
    let mut meta = new_meta(bucket, &protection.writer, put.headers, put.user_metadata, put.tags, &put.settings);
    match kind {
        NewKind::Object => {}
        NewKind::Symlink(target) => meta.symlink_target = Some(target),
        NewKind::Manifest(large) => meta.large = Some(large),
    }
    meta.encryption = encryption.map(|new| new.row);
    let request = PutRequest { key: put.key, precondition: put.precondition.clone(), meta, checksum: body.checksum };
    let published = protection.publish(bucket, &request, &body.staged).await;
    let published = published.map_err(|error| with_condition(error, &put.precondition))?;
    let (modified, size) = (UnixMillis(published.order.time), body.staged.measured().size);
    Ok(NewVersion {
        order: published.order,
        expiration: bucket.configuration().expiration(request.key.as_str(), modified, size, &request.meta),
        id: bucket.configuration().shown_new_id(published.id()),
        encryption: shown_encryption(request.meta.encryption.as_ref(), put.settings.encryption.customer_key()),
    })
}

/// Builds the answer. It repeats the client's checksum, or else shows the CRC that was computed for the body.
pub(super) fn output(version: NewVersion, body: &StagedBody) -> PutObjectOutput {
    let measured = body.staged.measured();
    let checksum = body.checksum.map_or(measured.crc64_nvme, |sent| sent.value);
    PutObjectOutput {
        last_modified: Some(UnixMillis(version.order.time)),
        etag: body.staged.etag(),
        md5: Some(measured.md5()),
        crc64: Some(measured.crc64_xz),
        checksum: Some(ObjectChecksum::FullObject(checksum)),
        version_id: version.id,
        encryption: version.encryption,
        object_size: None,
        expiration: version.expiration,
    }
}
