//! `CompleteMultipartUpload`

use cairn_catalog::reply::Completed;
use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_objects::limits::COMPLETE_TRIES_MAX;
use cairn_objects::{BucketView, CompleteParts, ListedUploadPart, UploadError, UploadParts};
use cairn_s3::operation::{CompleteMultipartUpload, CompletedPart};
use cairn_s3::response::{CompleteMultipartUploadOutput, Response};
use cairn_s3::{S3Error, S3ErrorCode};

use super::encryption::part_key;
use super::rows::{etag, new_id, object_checksum, precondition, upload_checksum, with_condition};
use crate::encryption::{check_repeated, shown};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, answer_slowly, failed, retry_on_bucket_change};

/// `POST /b/k?uploadId`: returns after the object is visible.
pub(crate) async fn complete_multipart_upload(
    exchange: &Exchange,
    bucket: AuthorisedBucket,
    complete: CompleteMultipartUpload,
    document: &[u8],
) -> Result<Answer, S3Error> {
    let parts = CompletedPart::parse_list(document)?;
    let owned = exchange.clone();
    answer_slowly(exchange, async move { complete_upload(&owned, bucket, complete, parts).await }).await
}

async fn complete_upload(
    exchange: &Exchange,
    mut bucket: AuthorisedBucket,
    complete: CompleteMultipartUpload,
    parts: Vec<CompletedPart>,
) -> Result<Response, S3Error> {
    let count = u32::try_from(parts.len()).unwrap_or(u32::MAX);
    let wanted = CompleteParts {
        key: complete.key.clone(),
        upload: complete.upload_id,
        precondition: precondition(&complete.precondition),
        parts: parts.into_iter().map(listed).collect(),
        expected_size: complete.object_size,
        expected_checksum: complete.checksum,
    };
    let done = retry_on_bucket_change!(bucket, |view| complete_parts(exchange, view, &complete, &wanted));
    let (done, encryption) = done.map_err(|error| explained(error, &complete, &wanted.parts))?;
    let shown = shown(encryption.as_ref(), complete.encryption.customer_key());
    // A short body can be recovered from its CRC, and the caller may not be the one who uploaded the parts. So the
    // checksum of an encrypted object is shown only if the caller sent it in this request or may read the object.
    let shows_checksum =
        encryption.is_none() || complete.checksum.is_some() || bucket.may_read_written(&complete.key).await;
    let output = CompleteMultipartUploadOutput {
        location: exchange.url()?,
        etag: etag(&done.facts.etag),
        checksum: object_checksum(&done.facts, Some(count)).filter(|_| shows_checksum),
        version_id: new_id(bucket.bucket(), done.version.id()),
    };
    Ok(output.into_response(&complete).encrypted(shown.as_ref()))
}

/// Adds to the error the value of the request that did not match: a part's ETag, the checksum or the precondition.
fn explained(error: S3Error, complete: &CompleteMultipartUpload, parts: &[ListedUploadPart]) -> S3Error {
    match error.code {
        S3ErrorCode::InvalidPart | S3ErrorCode::InvalidPartOrder | S3ErrorCode::EntityTooSmall => {
            let number = error.elements().iter().find(|(name, _)| *name == "PartNumber").map(|(_, text)| text.clone());
            match parts.iter().find(|part| Some(part.number.to_string()) == number) {
                Some(part) => error.element("ETag", part.etag.as_str()),
                None => error,
            }
        }
        S3ErrorCode::BadDigest => match complete.checksum {
            Some((value, _)) => error.element("ExpectedDigest", value.to_base64()),
            None => error,
        },
        _ => with_condition(error, &complete.precondition),
    }
}

/// Completes the upload with its current parts. If a part is replaced meanwhile, tries again with the new one. The
/// returned encryption is `None` if the upload was already complete, because the upload's row no longer exists.
async fn complete_parts(
    exchange: &Exchange,
    view: BucketView,
    complete: &CompleteMultipartUpload,
    wanted: &CompleteParts,
) -> Result<(Completed, Option<Encryption>), Refused> {
    let objects = exchange.gateway.objects();
    let mut tries = 1;
    loop {
        let found = match objects.upload_parts(&view, &wanted.key, wanted.upload).await {
            Ok(found) => Some(unlocked(exchange, found, complete, wanted).await.map_err(Refused::Answer)?),
            // The request may repeat an earlier one that has completed the upload. So submit the command anyway: in
            // that case the shard returns its original reply.
            Err(UploadError::NoSuchUpload) => None,
            Err(error) => return Err(error.into()),
        };
        let encryption = found.as_ref().and_then(|found| found.upload().meta.encryption.clone());
        match objects.complete_upload(&view, wanted, found.as_ref()).await {
            Err(UploadError::PartChanged(_)) if tries < COMPLETE_TRIES_MAX => tries += 1,
            // The error must not reveal the checksum of encrypted parts.
            Err(UploadError::BadDigest(_)) if encryption.is_some() => return Err(UploadError::BadDigest(None).into()),
            Err(error) => return Err(error.into()),
            Ok(done) => return Ok((done, encryption)),
        }
    }
}

/// Checks that the request is consistent with the upload, and returns the parts with their checksums decrypted.
///
/// # Errors
/// `BadDigest` if the checksum type differs from the upload's; `InvalidRequest` if the encryption differs, or if the
/// SSE-C key is missing and checksums must be compared or combined.
async fn unlocked(
    exchange: &Exchange,
    found: UploadParts,
    complete: &CompleteMultipartUpload,
    wanted: &CompleteParts,
) -> Result<UploadParts, S3Error> {
    let upload = found.upload();
    let promised = upload_checksum(upload.checksum.as_ref());
    let is_other_type = |named| promised.is_some_and(|promised| named != promised.kind());
    if complete.checksum_type.is_some_and(is_other_type) {
        return Err(S3ErrorCode::BadDigest.into());
    }
    let encryption = upload.meta.encryption.as_ref();
    let compares = wanted.expected_checksum.is_some() || wanted.parts.iter().any(|part| part.checksum.is_some());
    let is_customers = encryption.is_some_and(|row| row.mode == EncryptionMode::Customer);
    if is_customers && complete.encryption.is_none() && promised.is_none() && !compares {
        return Ok(found);
    }
    check_repeated(encryption, &complete.encryption)?;
    let key = part_key(exchange, encryption, complete.encryption.customer_key()).await?;
    found.unlocked(key).map_err(|error| failed(&UploadError::Sealed(error)))
}

fn listed(part: CompletedPart) -> ListedUploadPart {
    ListedUploadPart {
        number: part.number.get(),
        etag: part.etag.as_str().to_ascii_lowercase(),
        checksum: part.checksum,
    }
}
