//! `POST /bucket/key?uploadId`: joins the parts of a multipart upload into an object.

use cairn_catalog::reply::Completed;
use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_objects::limits::COMPLETE_TRIES_MAX;
use cairn_objects::{BucketView, CompleteParts, ListedUploadPart, ObjectError, UploadParts};
use cairn_policy::Action;
use cairn_s3::operation::{CompleteMultipartUpload, CompleteMultipartUploadOutput, CompletedPart};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::encryption::{check_repeated, shown};
use crate::request::{Body, ConditionValues, Exchange, Refused, Reply, answer_slowly, failed};
use crate::steps::encryption::part_key;
use crate::steps::facts::{object_checksum, upload_checksum};
use crate::steps::preconditions::with_condition;

impl Serve for CompleteMultipartUpload {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        let upload = Right::on_upload(Action::PutObject, &self.key, Some(self.upload_id));
        // The new object replaces the present one, and a policy may protect the present one by its tags.
        let replace = Right::on_object(Action::PutObject, &self.key, None);
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![upload, replace],
            effect: Effect::ChangesObjects,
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
    complete: CompleteMultipartUpload,
    parts: Vec<CompletedPart>,
) -> Result<CompleteMultipartUploadOutput, S3Error> {
    let parts_count = u32::try_from(parts.len()).unwrap_or(u32::MAX);
    let wanted = CompleteParts {
        key: complete.key.clone(),
        upload: complete.upload_id,
        precondition: complete.precondition.clone(),
        parts: parts.into_iter().map(listed).collect(),
        expected_size: complete.object_size,
        expected_checksum: complete.checksum,
    };
    let done = retry_on_bucket_change!(bucket, |view| complete_parts(&exchange, view, &complete, &wanted));
    let (done, encryption) = done.map_err(|error| explained(error, &complete, &wanted.parts))?;
    // A short body can be recovered from its CRC, and the caller may not be the one who uploaded the parts. So the
    // checksum of an encrypted object is shown only if the caller sent it in this request or may read the object.
    let shows_checksum =
        encryption.is_none() || complete.checksum.is_some() || bucket.may_read_written(&complete.key).await;
    Ok(CompleteMultipartUploadOutput {
        location: exchange.url()?,
        checksum: object_checksum(&done.facts, Some(parts_count)).filter(|_| shows_checksum),
        version_id: bucket.bucket().new_id(done.version.id()),
        etag: done.facts.etag,
        encryption: shown(encryption.as_ref(), complete.encryption.customer_key()),
        request: complete,
    })
}

fn listed(part: CompletedPart) -> ListedUploadPart {
    ListedUploadPart {
        number: part.number.get(),
        etag: part.etag.as_str().to_ascii_lowercase(),
        checksum: part.checksum,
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
            Ok(found) => Some(check_and_decrypt(exchange, found, complete, wanted).await.map_err(Refused::Answer)?),
            // The request may repeat an earlier one that has completed the upload. So submit the command anyway: in
            // that case the shard returns its original reply.
            Err(ObjectError::NoSuchUpload) => None,
            Err(error) => return Err(error.into()),
        };
        let encryption = found.as_ref().and_then(|found| found.upload().meta.encryption.clone());
        match objects.complete_upload(&view, wanted, found.as_ref()).await {
            Err(ObjectError::PartChanged(_)) if tries < COMPLETE_TRIES_MAX => tries += 1,
            // The error must not reveal the checksum of encrypted parts.
            Err(ObjectError::BadDigest(_)) if encryption.is_some() => return Err(ObjectError::BadDigest(None).into()),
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
async fn check_and_decrypt(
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
    let is_sse_c = encryption.is_some_and(|row| row.mode == EncryptionMode::Customer);
    let needs_checksums = promised.is_some() || compares;
    // The client may leave out its SSE-C key if no checksum of a part has to be decrypted.
    if is_sse_c && complete.encryption.is_none() && !needs_checksums {
        return Ok(found);
    }
    check_repeated(encryption, &complete.encryption)?;
    let key = part_key(exchange, encryption, complete.encryption.customer_key()).await?;
    found.unlocked(key).map_err(|error| failed(&ObjectError::Sealed(error)))
}

/// Names in the error the value that did not match: a part's ETag, the expected checksum or the precondition.
fn explained(error: S3Error, complete: &CompleteMultipartUpload, parts: &[ListedUploadPart]) -> S3Error {
    match error.code {
        S3ErrorCode::InvalidPart | S3ErrorCode::InvalidPartOrder | S3ErrorCode::EntityTooSmall => {
            match refused_part(&error, parts) {
                Some(part) => error.element("ETag", part.etag.as_str()),
                None => error,
            }
        }
        S3ErrorCode::BadDigest => match complete.checksum {
            Some(expected) => error.element("ExpectedDigest", expected.value.to_base64()),
            None => error,
        },
        _ => with_condition(error, &complete.precondition),
    }
}

/// Returns the part whose number the error names.
fn refused_part<'p>(error: &S3Error, parts: &'p [ListedUploadPart]) -> Option<&'p ListedUploadPart> {
    let (_, number) = error.elements().iter().find(|(name, _)| *name == "PartNumber")?;
    parts.iter().find(|part| part.number.to_string() == *number)
}
