//! `UploadPart`: `PUT /b/k?partNumber&uploadId`

use cairn_types::s3::ETag;
use cairn_types::{BucketName, ObjectKey, UploadId};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::checksum::{BodyChecksum, ChecksumValue, ContentMd5, Md5Digest};
use crate::dialect::Dialect;
use crate::encryption::{RequestedEncryption, ShownEncryption};
use crate::error::S3Error;
use crate::oss::object_headers::content_md5;
use crate::range::PartNumber;
use crate::response::checksum_fields::part_checksum_header;
use crate::response::{InBothDialects, Response};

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
    /// Whether the part may come without the checksum that its upload demands. The signer of a presigned URL cannot
    /// know the value, so the gateway computes it.
    pub is_checksum_open: bool,
    /// The upload's encryption settings, if the client sends them again. A customer's key (SSE-C) must be repeated with
    /// every part.
    pub encryption: RequestedEncryption,
}

impl S3Operation for UploadPart {
    const NAME: OperationName<Self> = OperationName::Api("UploadPart");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("uploadId").parameters(&["partNumber"]);
    // Some clients repeat all encryption headers with which they began the upload.
    const HEADERS: GuardedHeaders =
        GuardedHeaders::reads(&[Guarded::Encryption, Guarded::Callback, Guarded::OssUpload]);
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = UploadPartOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            key,
            part_number: PartNumber::parse(request.query.get("partNumber").unwrap_or(""))?,
            upload_id: request.upload_id(),
            content_md5: ContentMd5::from_headers(request.headers.all())?,
            checksum: BodyChecksum::from_headers(request.headers.all())?,
            is_checksum_open: request.headers.is_checksum_open(),
            encryption: RequestedEncryption::of_repeated_headers(request.headers),
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::Payload
    }

    fn has_customer_key(&self) -> bool {
        self.encryption.customer_key().is_some()
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct UploadPartOutput {
    pub etag: ETag,
    /// The MD5 of the received body, also if the ETag is something else.
    pub md5: Option<Md5Digest>,
    /// The checksum that the client sent or, if it sent none, one computed with the upload's algorithm.
    pub checksum: ChecksumValue,
    pub crc64: u64,
    /// `None` if the part is not encrypted.
    pub encryption: Option<ShownEncryption>,
}

impl InBothDialects for UploadPartOutput {
    fn write(self, dialect: Dialect) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("etag", &self.etag.quoted());
        part_checksum_header(&mut response.head, &self.checksum);
        if dialect == Dialect::Oss {
            response.head.show_crc64(Some(self.crc64));
            response.head.optional("content-md5", content_md5(&self.etag));
        }
        response.head.show_encryption(self.encryption.as_ref());
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ETag;

    use super::UploadPartOutput;
    use crate::response::{IntoResponse, checksum_fields};

    #[test]
    fn a_part_response_has_a_checksum_but_no_checksum_type() {
        let output = UploadPartOutput {
            etag: ETag::new("e"),
            md5: None,
            crc64: 0,
            checksum: checksum_fields::example().value(),
            encryption: None,
        };
        let headers = output.into_response().head.headers;
        assert_eq!(headers["x-amz-checksum-crc32"], "AAAAAQ==");
        assert!(!headers.contains_key("x-amz-checksum-type") && !headers.contains_key("x-amz-version-id"));
    }
}
