//! `GetPart`: `GET /b/k?part&partNumber&uploadId`

use cairn_types::s3::{ETag, StorageClass};
use cairn_types::{BucketName, ObjectKey, UploadId, VersionId};
use http::StatusCode;
use http::header::{ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, HeaderValue};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, ChecksumMode, OperationName, S3Operation};
use crate::checksum::ChecksumValue;
use crate::dialect::Dialect;
use crate::encryption::ShownEncryption;
use crate::error::S3Error;
use crate::range::{ByteRange, PartNumber, RequestRange};
use crate::response::checksum_fields::part_checksum_header;
use crate::response::{IntoResponse, Response, ResponseBody, ResponseHead, ShownSettings};

/// Reads one part of a multipart upload, before or after the upload is completed.
#[derive(Clone, PartialEq, Debug)]
pub struct GetPart {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub upload_id: UploadId,
    /// The number under which the part was uploaded.
    pub part_number: PartNumber,
    /// The offsets are relative to the start of the part.
    pub range: Option<RequestRange>,
    pub checksum_mode: ChecksumMode,
}

impl S3Operation for GetPart {
    const NAME: OperationName<Self> = OperationName::Api("GetPart");
    const ROUTE: S3Route = S3Route::GET.sub_resource("uploadId").if_parameter("part").only(Dialect::S3);
    // As in AWS, this operation does not accept an encryption key from the client (SSE-C).
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetPartOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            key,
            upload_id: request.upload_id(),
            part_number: PartNumber::parse(request.query.get("partNumber").unwrap_or(""))?,
            range: request.range(),
            checksum_mode: ChecksumMode::parse(request)?,
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

/// `x-amz-multipart-upload-status`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UploadStatus {
    InProgress,
    Completed,
}

impl UploadStatus {
    fn as_str(self) -> &'static str {
        match self {
            Self::InProgress => "IN_PROGRESS",
            Self::Completed => "COMPLETED",
        }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct GetPartOutput {
    pub status: UploadStatus,
    /// Size of the whole part in bytes.
    pub size: u64,
    /// The bytes to send; `None` if the request has no range.
    pub range: Option<ByteRange>,
    pub etag: ETag,
    /// The checksum of the whole part. The response to a range leaves it out.
    pub checksum: Option<ChecksumValue>,
    /// `None` while the upload is open, and in a bucket without versioning.
    pub version_id: Option<VersionId>,
    pub encryption: Option<ShownEncryption>,
    pub storage_class: StorageClass,
}

impl GetPartOutput {
    /// Returns the range of the part to send as the response's body.
    pub fn bytes(&self) -> ByteRange {
        self.range.unwrap_or_else(|| ByteRange::whole(self.size))
    }
}

impl IntoResponse for GetPartOutput {
    fn into_response(self) -> Response {
        let bytes = self.bytes();
        let mut head = ResponseHead::new(StatusCode::OK);
        head.text("x-amz-multipart-upload-status", self.status.as_str()).text("etag", &self.etag.quoted());
        head.headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        head.headers.insert(CONTENT_LENGTH, HeaderValue::from(bytes.len));
        head.show_version(self.version_id);
        let Self { encryption, storage_class, .. } = self;
        ShownSettings { encryption, storage_class, ..ShownSettings::default() }.write(&mut head);
        if self.range.is_some() {
            head.status = StatusCode::PARTIAL_CONTENT;
            if bytes.len > 0 {
                head.headers.insert(CONTENT_RANGE, bytes.content_range(self.size));
            }
        } else if let Some(checksum) = &self.checksum {
            part_checksum_header(&mut head, checksum);
        }
        Response { head, body: ResponseBody::Object(bytes) }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{ETag, StorageClass};
    use http::StatusCode;

    use super::{GetPartOutput, UploadStatus};
    use crate::range::ByteRange;
    use crate::response::{IntoResponse, checksum_fields};

    fn output(range: Option<ByteRange>) -> GetPartOutput {
        GetPartOutput {
            status: UploadStatus::InProgress,
            size: 10,
            range,
            etag: ETag::new("e"),
            checksum: Some(checksum_fields::example().value()),
            version_id: None,
            encryption: None,
            storage_class: StorageClass::Standard,
        }
    }

    #[test]
    fn a_whole_part_shows_its_checksum_and_the_status_of_its_upload() {
        let head = output(None).into_response().head;
        assert_eq!(head.status, StatusCode::OK);
        assert_eq!(head.headers["content-length"], "10");
        assert_eq!(head.headers["x-amz-checksum-crc32"], "AAAAAQ==");
        assert_eq!(head.headers["x-amz-multipart-upload-status"], "IN_PROGRESS");
    }

    #[test]
    fn a_range_of_a_part_has_no_checksum() {
        let head = output(Some(ByteRange { offset: 2, len: 3 })).into_response().head;
        assert_eq!(head.status, StatusCode::PARTIAL_CONTENT);
        assert_eq!(head.headers["content-range"], "bytes 2-4/10");
        assert!(!head.headers.contains_key("x-amz-checksum-crc32"));
    }
}
