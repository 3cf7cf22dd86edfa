//! `UploadPartCopy`: `PUT /b/k?partNumber&uploadId` with `x-amz-copy-source`

use cairn_types::{AccountId, BucketName, ObjectKey, UploadId};

use super::parameters::RequestParameters;
use crate::address::CopySource;
use crate::condition::ReadConditions;
use crate::encryption::{CustomerKey, RequestedEncryption};
use crate::error::S3Error;
use crate::range::{CopyRange, PartNumber};

/// Copies bytes of an existing object into a part of a multipart upload.
#[derive(Clone, PartialEq, Debug)]
pub struct UploadPartCopy {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub upload_id: UploadId,
    pub part_number: PartNumber,
    pub source: CopySource,
    /// Bytes of the source to copy. `None`: all of them.
    pub range: Option<CopyRange>,
    /// Conditions on the source (`x-amz-copy-source-if-*`).
    pub source_conditions: ReadConditions,
    /// Account that must own the source's bucket (`x-amz-source-expected-bucket-owner`).
    pub expected_source_owner: Option<AccountId>,
    /// The upload's encryption settings, if the client sends them again. A customer's key (SSE-C) must be repeated with
    /// every part.
    pub encryption: RequestedEncryption,
    /// The customer's key (SSE-C) that decrypts the source.
    pub source_customer_key: Option<CustomerKey>,
}

impl UploadPartCopy {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        let range = request.headers.text("x-amz-copy-source-range")?;
        Ok(Self {
            bucket,
            key,
            part_number: PartNumber::parse(request.query.get("partNumber").unwrap_or(""))?,
            upload_id: request.upload_id(),
            source: CopySource::parse(request.headers.bytes("x-amz-copy-source")?.unwrap_or_default())?,
            range: range.map(CopyRange::parse).transpose()?,
            source_conditions: ReadConditions::of_copy_source(request.headers)?,
            expected_source_owner: request.owner("x-amz-source-expected-bucket-owner")?,
            encryption: RequestedEncryption::of_headers(request.headers),
            source_customer_key: CustomerKey::of_copy_source(request.headers)?,
        })
    }
}
