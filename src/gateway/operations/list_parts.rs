//! `GET /bucket/key?uploadId`: lists the parts of a multipart upload.

use cairn_catalog::query::PartWithNumber;
use cairn_catalog::rows::{EncryptionMode, UploadRow};
use cairn_encryption::SealingKey;
use cairn_model::buckets::Freshness;
use cairn_model::log_and_convert;
use cairn_objects::{ObjectError, checksum_value, decrypt_part_checksums};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::header::UserMetadata;
use cairn_s3::operation::{ListParts, ListPartsOutput, PartEntry};
use cairn_s3::range::PartNumber;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Owners, Reply};
use crate::steps::encryption::upload_key;
use crate::steps::facts::upload_checksum;

impl Serve for ListParts {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_upload(Action::ListMultipartUploadParts, &self.key, Some(self.upload_id))],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let objects = exchange.gateway.objects();
        let after = u16::try_from(self.part_number_marker).unwrap_or(u16::MAX);
        // Ask for one part even if the client wants none, to learn whether the upload exists.
        let max = self.max_parts.max(1);
        let page = retry_on_change!(bucket, |view| objects.list_parts(&view, &self.key, self.upload_id, after, max))?;
        let upload = &page.upload;
        let data_key = checksum_key(exchange, bucket, &self, upload).await?;
        let mut parts = Vec::new();
        for part in page.parts.into_iter().take(self.max_parts as usize) {
            if let Some(entry) = entry(upload, part, data_key.as_ref())? {
                parts.push(entry);
            }
        }
        let owners = Owners::of(exchange, [&upload.initiator, &upload.meta.owner].into_iter().collect()).await;
        let output = ListPartsOutput {
            initiator: owners.show(&upload.initiator),
            owner: owners.show(&upload.meta.owner),
            checksum: upload_checksum(upload.checksum.as_ref()),
            storage_class: upload.meta.class,
            user_metadata: UserMetadata::from_pairs(upload.meta.user.clone()),
            parts,
            // A request for zero parts is never truncated: a client that asks for the next page would never advance.
            is_truncated: page.more && self.max_parts > 0,
            abort: bucket.configuration().upload_abort(self.key.as_str(), upload.initiated),
            request: self,
        };
        Ok(output.into())
    }
}

/// Returns the data key that decrypts the checksums of an upload's parts. Returns `None` in these cases:
/// - The upload has no encrypted checksums to show.
/// - The upload uses SSE-C, and the caller did not send the key.
/// - The caller lacks the `GetObject` right. A checksum can reveal the bytes of a short part.
async fn checksum_key(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    list: &ListParts,
    upload: &UploadRow,
) -> Result<Option<SealingKey>, S3Error> {
    let Some(encryption) = &upload.meta.encryption else { return Ok(None) };
    if upload.checksum.is_none() && !list.shows_crc64 {
        return Ok(None);
    }
    let lacks_key = encryption.mode == EncryptionMode::Customer && list.customer_key.is_none();
    if lacks_key || !bucket.may(Right::on_object(Action::GetObject, &list.key, None)).await? {
        return Ok(None);
    }
    upload_key(exchange, Some(encryption), list.customer_key.as_ref()).await
}

/// Builds the listing entry for a part, including its checksum in the upload's algorithm. Returns `None` if the stored
/// number is not a valid S3 part number.
fn entry(upload: &UploadRow, listed: PartWithNumber, key: Option<&SealingKey>) -> Result<Option<PartEntry>, S3Error> {
    let Some(number) = PartNumber::new(listed.number) else { return Ok(None) };
    let part =
        decrypt_part_checksums(listed.part, key).map_err(|error| log_and_convert(&ObjectError::Sealed(error)))?;
    let upload_algorithm = upload.checksum.map(|form| form.algorithm);
    let checksum = part.checksums.iter().find(|checksum| Some(checksum.algorithm) == upload_algorithm);
    Ok(Some(PartEntry {
        number,
        last_modified: part.modified,
        etag: part.etag,
        size: part.size,
        crc64: part.crc64_xz,
        checksum: checksum.and_then(checksum_value),
    }))
}
