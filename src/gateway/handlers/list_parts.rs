//! `ListParts`

use cairn_catalog::query::PartWithNumber;
use cairn_catalog::rows::{EncryptionMode, UploadRow};
use cairn_encryption::SealingKey;
use cairn_objects::{UploadError, decrypt_part_checksums, wire_value};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::ListParts;
use cairn_s3::range::PartNumber;
use cairn_s3::response::{ListPartsOutput, PartEntry};

use super::encryption::part_key;
use super::rows::{etag, upload_checksum, wire_class};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Owners, Right, failed, retry_on_bucket_change};

/// `GET /b/k?uploadId`
pub(crate) async fn list_parts(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    list: ListParts,
) -> Result<Answer, S3Error> {
    let objects = exchange.gateway.objects();
    let after = u16::try_from(list.part_number_marker).unwrap_or(u16::MAX);
    // Ask for one part even if the client wants none, to learn whether the upload exists.
    let window = (after, list.max_parts.max(1));
    let mut page =
        retry_on_bucket_change!(bucket, |view| objects.list_parts(&view, &list.key, list.upload_id, window))?;
    page.parts.truncate(list.max_parts as usize);
    let key = checksum_key(exchange, bucket, &list, &page.upload).await?;
    let parts = page.parts.into_iter().filter_map(|part| entry(&page.upload, part, key.as_ref()).transpose());
    let parts = parts.collect::<Result<_, _>>()?;
    let (initiator, owner) = (&page.upload.initiator, &page.upload.meta.owner);
    let owners = Owners::of(exchange, [initiator, owner].into_iter().collect()).await;
    let output = ListPartsOutput {
        initiator: owners.show(initiator),
        owner: owners.show(owner),
        checksum: upload_checksum(page.upload.checksum.as_ref()),
        storage_class: wire_class(page.upload.meta.class),
        parts,
        is_truncated: page.more && list.max_parts > 0,
    };
    Ok(output.into_response(&list).into())
}

/// Returns the data key of an encrypted upload, which is needed to decrypt the checksums of its parts. Returns `None`
/// if the upload has no encrypted checksums to show. Also returns `None` if the caller could not read the object,
/// because the SSE-C key or the `GetObject` right is missing.
async fn checksum_key(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    list: &ListParts,
    upload: &UploadRow,
) -> Result<Option<SealingKey>, S3Error> {
    let Some(encryption) = upload.meta.encryption.as_ref().filter(|_| upload.checksum.is_some()) else {
        return Ok(None);
    };
    let lacks_key = encryption.mode == EncryptionMode::Customer && list.customer_key.is_none();
    if lacks_key || !bucket.may(Right::on_object(Action::GetObject, &list.key, None)).await? {
        return Ok(None);
    }
    part_key(exchange, Some(encryption), list.customer_key.as_ref()).await
}

/// Builds the listing entry for a part, including its checksum in the upload's algorithm.
fn entry(upload: &UploadRow, listed: PartWithNumber, key: Option<&SealingKey>) -> Result<Option<PartEntry>, S3Error> {
    let Some(number) = PartNumber::new(listed.number) else { return Ok(None) };
    let part = decrypt_part_checksums(listed.part, key).map_err(|error| failed(&UploadError::Sealed(error)))?;
    let promised = upload.checksum.map(|form| form.algorithm);
    let checksum = part.checksums.iter().find(|checksum| Some(checksum.algorithm) == promised);
    Ok(Some(PartEntry {
        number,
        last_modified: part.modified,
        etag: etag(&part.etag),
        size: part.size,
        checksum: checksum.and_then(wire_value),
    }))
}
