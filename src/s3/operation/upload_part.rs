//! `UploadPart`: `PUT /b/k?partNumber&uploadId`

use cairn_types::{BucketName, ObjectKey, UploadId};

use super::parameters::RequestParameters;
use crate::checksum::{BodyChecksum, ContentMd5};
use crate::encryption::RequestedEncryption;
use crate::error::S3Error;
use crate::range::PartNumber;

/// Uploads one part of a multipart upload.
#[derive(Clone, PartialEq, Debug)]
pub struct UploadPart {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub upload_id: UploadId,
    pub part_number: PartNumber,
    /// `Content-MD5`.
    pub content_md5: Option<ContentMd5>,
    /// Expected checksum of the body, sent in a header or in a trailer after the body.
    pub checksum: Option<BodyChecksum>,
    /// The upload's encryption settings, if the client sends them again. A customer's key (SSE-C) must be repeated with
    /// every part.
    pub encryption: RequestedEncryption,
}

impl UploadPart {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            key,
            part_number: PartNumber::parse(request.query.get("partNumber").unwrap_or(""))?,
            upload_id: request.upload_id(),
            content_md5: ContentMd5::from_headers(request.headers.all())?,
            checksum: BodyChecksum::from_headers(request.headers.all())?,
            encryption: RequestedEncryption::of_headers(request.headers),
        })
    }
}
