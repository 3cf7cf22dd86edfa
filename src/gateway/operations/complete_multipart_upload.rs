//! `POST /bucket/key?uploadId`: joins the parts of a multipart upload into an object.

use cairn_catalog::reply::Completed;
use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_objects::limits::COMPLETE_TRIES_MAX;
use cairn_objects::{BucketView, CompleteParts, ListedUploadPart, ObjectError, UploadParts};
use cairn_policy::Action;
use cairn_s3::operation::{CompleteMultipartUpload, CompleteMultipartUploadOutput, CompletedPart};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedFirst, Right, ServedIn, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::encryption::{check_repeated, shown_encryption};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, answer_slowly, log_and_convert};
use crate::steps::encryption::part_key;
use crate::steps::facts::{object_checksum, upload_checksum};
use crate::steps::preconditions::with_condition;

impl Serve for CompleteMultipartUpload {
    type Access = DecidedFirst;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedFirst {
        let upload = Right::on_upload(Action::PutObject, &self.key, Some(self.upload_id));
        // The upload may overwrite an existing object, and a policy may forbid that because of that object's tags.
        let replace = Right::on_object(Action::PutObject, &self.key, None);
        DecidedFirst {
            bucket: self.bucket.clone(),
            rights: vec![upload, replace],
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let parts = CompletedPart::parse_list(body.document())?;
        answer_slowly(exchange, complete_upload(exchange.clone(), bucket.clone(), self, parts)).await
    }
}

/// Publishes the object. Returns after the object is visible.
async fn complete_upload(
    exchange: Exchange,
    mut bucket: AuthorisedBucket,
    request: CompleteMultipartUpload,
    parts: Vec<CompletedPart>,
) -> Result<CompleteMultipartUploadOutput, S3Error> {
    let parts_count = u32::try_from(parts.len()).unwrap_or(u32::MAX);
    let command = CompleteParts {
        key: request.key.clone(),
        upload: request.upload_id,
        precondition: request.precondition.clone(),
        parts: parts.into_iter().map(listed_part).collect(),
        expected_size: request.object_size,
        expected_checksum: request.checksum,
    };
    let completed =
        retry_on_bucket_change!(bucket, |view| complete_with_current_parts(&exchange, view, &request, &command));
    let (completed, encryption) = completed.map_err(|error| with_mismatch_details(error, &request, &command.parts))?;
    // A short body can be recovered from its CRC, and the caller may not be the one who uploaded the parts. So the
    // checksum of an encrypted object is shown only if the caller sent it in this request or may read the object.
    let shows_checksum =
        encryption.is_none() || request.checksum.is_some() || bucket.may_read_written(&request.key).await;
    Ok(CompleteMultipartUploadOutput {
        location: exchange.url()?,
        checksum: object_checksum(&completed.facts, Some(parts_count)).filter(|_| shows_checksum),
        version_id: bucket.configuration().new_id(completed.version.id()),
        etag: completed.facts.etag,
        encryption: shown_encryption(encryption.as_ref(), request.encryption.customer_key()),
        request,
    })
}

fn listed_part(part: CompletedPart) -> ListedUploadPart {
    ListedUploadPart {
        number: part.number.get(),
        etag: part.etag.as_str().to_ascii_lowercase(),
        checksum: part.checksum,
    }
}

/// Completes the upload with its current parts. If a part is replaced meanwhile, tries again with the new one.
///
/// Also returns the upload's encryption. That is `None` for an unencrypted upload. It is also `None` if an earlier
/// request has completed the upload, because the upload's row no longer exists then.
async fn complete_with_current_parts(
    exchange: &Exchange,
    view: BucketView,
    request: &CompleteMultipartUpload,
    command: &CompleteParts,
) -> Result<(Completed, Option<Encryption>), CallFailure> {
    let objects = exchange.gateway.objects();
    let mut tries = 1;
    loop {
        let stored_parts = match objects.upload_parts(&view, &command.key, command.upload).await {
            Ok(stored_parts) => {
                Some(check_and_decrypt(exchange, stored_parts, request, command).await.map_err(CallFailure::Final)?)
            }
            // The request may repeat an earlier one that has completed the upload. So submit the command anyway: in
            // that case the shard returns its original reply.
            Err(ObjectError::NoSuchUpload) => None,
            Err(error) => return Err(error.into()),
        };
        let encryption = stored_parts.as_ref().and_then(|parts| parts.upload().meta.encryption.clone());
        match objects.complete_upload(&view, command, stored_parts.as_ref()).await {
            Err(ObjectError::PartChanged(_)) if tries < COMPLETE_TRIES_MAX => tries += 1,
            // The error must not reveal the checksum of encrypted parts.
            Err(ObjectError::BadDigest(_)) if encryption.is_some() => return Err(ObjectError::BadDigest(None).into()),
            Err(error) => return Err(error.into()),
            Ok(completed) => return Ok((completed, encryption)),
        }
    }
}

/// Checks that the request is consistent with the upload, and returns the parts with their checksums decrypted.
///
/// # Errors
/// `BadDigest` if the checksum type differs from the upload's; `InvalidRequest` if the encryption differs, or if the
/// SSE-C key is missing and checksums must be compared or combined.
async fn check_and_decrypt(
    exchange: &Exchange,
    stored_parts: UploadParts,
    request: &CompleteMultipartUpload,
    command: &CompleteParts,
) -> Result<UploadParts, S3Error> {
    let upload = stored_parts.upload();
    let required_checksum = upload_checksum(upload.checksum.as_ref());
    let is_other_type = |sent_type| required_checksum.is_some_and(|required| sent_type != required.kind());
    if request.checksum_type.is_some_and(is_other_type) {
        return Err(S3ErrorCode::BadDigest.into());
    }
    let encryption = upload.meta.encryption.as_ref();
    let has_sent_checksums =
        command.expected_checksum.is_some() || command.parts.iter().any(|part| part.checksum.is_some());
    let is_sse_c = encryption.is_some_and(|row| row.mode == EncryptionMode::Customer);
    let needs_checksums = required_checksum.is_some() || has_sent_checksums;
    // The client may leave out its SSE-C key if no checksum of a part has to be decrypted.
    if is_sse_c && request.encryption.is_none() && !needs_checksums {
        return Ok(stored_parts);
    }
    check_repeated(encryption, &request.encryption)?;
    let key = part_key(exchange, encryption, request.encryption.customer_key()).await?;
    stored_parts.unlocked(key).map_err(|error| log_and_convert(&ObjectError::Sealed(error)))
}

/// Adds the mismatched value to the error: a part's ETag, the expected checksum or the precondition.
fn with_mismatch_details(error: S3Error, request: &CompleteMultipartUpload, parts: &[ListedUploadPart]) -> S3Error {
    match error.code {
        S3ErrorCode::InvalidPart | S3ErrorCode::InvalidPartOrder | S3ErrorCode::EntityTooSmall => {
            match refused_part(&error, parts) {
                Some(part) => error.element("ETag", part.etag.as_str()),
                None => error,
            }
        }
        S3ErrorCode::BadDigest => match request.checksum {
            Some(expected) => error.element("ExpectedDigest", expected.value.to_base64()),
            None => error,
        },
        _ => with_condition(error, &request.precondition),
    }
}

/// Returns the part whose number the error names.
fn refused_part<'p>(error: &S3Error, parts: &'p [ListedUploadPart]) -> Option<&'p ListedUploadPart> {
    let (_, number) = error.elements().iter().find(|(name, _)| *name == "PartNumber")?;
    parts.iter().find(|part| part.number.to_string() == *number)
}
