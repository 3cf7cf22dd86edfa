//! `GET /bucket/key?part&partNumber&uploadId`: returns one part of a multipart upload.

use cairn_catalog::query::{BodyRange, LookupTarget, PartTarget};
use cairn_catalog::rows::{EncryptionMode, PartRow, VersioningMode};
use cairn_model::encryption::shown_encryption;
use cairn_objects::{OpenVersion, ReadRequest};
use cairn_policy::Action;
use cairn_s3::operation::{ChecksumMode, GetPart, GetPartOutput, UploadStatus};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;

use super::Serve;
use crate::access::{Admitted, AdmittedReply, AuthorisedBucket, DecidedWhenFound, READ, Right, ServedIn, WhenFound};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply};
use crate::steps::download::{bytes_of, start_of};
use crate::steps::encryption::unlocked;

impl Serve for GetPart {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedWhenFound {
        // The rights depend on the upload. `rights_to_read` names them once the upload is found.
        DecidedWhenFound { bucket: self.bucket.clone(), rights: Vec::new(), served_in: ServedIn::AnyRegion }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        _: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        // The lookup can be expensive, so first refuse a caller who is denied both `s3:GetObject` and
        // `s3:GetObjectVersion`. The version id is `None` because it is not known yet.
        let reads = [READ.latest, READ.by_id].map(|action| Right::on_object(action, &self.key, None));
        bucket.refuse_if_always_denied(&reads).await?;
        let found = bucket.find_part(lookup(&self), |bucket, found| rights_to_read(bucket, &self.key, found)).await?;
        refuse_customer_key(&found)?;
        let part = found.found_part().and_then(|part| part.row.clone()).ok_or(S3ErrorCode::NoSuchPart)?;
        let found = unlocked(exchange, found, None).await?;
        let output = describe(bucket, &self, &found, part)?;
        let bytes = bytes_of(&found, output.bytes()).await?;
        Ok(found.reply(Reply::from(output).with_body(bytes)))
    }
}

fn lookup(get: &GetPart) -> ReadRequest {
    let part = PartTarget { upload: get.upload_id, number: get.part_number.get(), ..PartTarget::default() };
    let body = get.range.map_or(BodyRange::From(0), start_of);
    ReadRequest { key: get.key.clone(), target: LookupTarget::Part(Box::new(part)), body }
}

/// Returns the rights that are needed to read a part. For a completed upload, the right to read its object is enough.
/// For an upload in progress, the caller also needs `s3:GetIncompleteUpload`. A missing upload is treated like one in
/// progress, so that an unauthorised caller cannot find out which uploads exist.
fn rights_to_read(bucket: &AuthorisedBucket<WhenFound>, key: &ObjectKey, found: Option<&OpenVersion>) -> Vec<Right> {
    if let Some(found) = found
        && status_of(found) == UploadStatus::Completed
    {
        // The latest null version needs `s3:GetObject`, as in a bucket without versioning. Every other version needs
        // `s3:GetObjectVersion`.
        let version = found.version();
        if version.null && found.is_latest() {
            return vec![Right::on_object(READ.latest, key, None)];
        }
        return vec![Right::on_object(READ.by_id, key, Some(version.id()))];
    }
    // The upload is in progress or missing. Ask for the right that a reader of the finished object would need:
    // `s3:GetObjectVersion` if versioning is enabled for the key, and otherwise `s3:GetObject`.
    let has_versioning = bucket.view().versioning_of(&[key]) == VersioningMode::Enabled;
    let read = if has_versioning { READ.by_id } else { READ.latest };
    vec![Right::on_object(read, key, None), Right::on_object(Action::GetIncompleteUpload, key, None)]
}

fn status_of(found: &OpenVersion) -> UploadStatus {
    if found.found_part().is_some_and(|part| part.is_open) { UploadStatus::InProgress } else { UploadStatus::Completed }
}

/// Refuses an upload that is encrypted with a customer's key (SSE-C), as AWS does.
fn refuse_customer_key(found: &Admitted) -> Result<(), S3Error> {
    if found.version().meta.encryption.as_ref().is_some_and(|row| row.mode == EncryptionMode::Customer) {
        let message = "GetPart does not support server-side encryption with customer-provided keys";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

fn describe(
    bucket: &AuthorisedBucket<WhenFound>,
    get: &GetPart,
    found: &Admitted,
    part: PartRow,
) -> Result<GetPartOutput, S3Error> {
    let version = found.version();
    let status = status_of(found);
    let checksum = match get.checksum_mode {
        ChecksumMode::Off => None,
        ChecksumMode::Enabled => found.part_checksum(part).map_err(CallFailure::from)?,
    };
    Ok(GetPartOutput {
        status,
        size: found.size(),
        range: get.range.map(|range| range.resolve(found.size())).transpose()?,
        etag: version.facts.etag.clone(),
        checksum,
        version_id: if status == UploadStatus::Completed { bucket.shown_id(version.id()) } else { None },
        encryption: shown_encryption(version.meta.encryption.as_ref(), None),
        storage_class: version.meta.class,
    })
}
