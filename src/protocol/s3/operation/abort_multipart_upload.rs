//! `AbortMultipartUpload`: `DELETE /b/k?uploadId`

use cairn_types::{BucketName, ObjectKey, UnixMillis, UploadId};

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::condition::DeletePreconditions;
use crate::error::S3Error;
use crate::response::NoContent;

/// Cancels an upload and deletes its parts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AbortMultipartUpload {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub upload_id: UploadId,
    /// `x-amz-if-match-initiated-time`: the upload must have begun in this second.
    pub initiated: Option<UnixMillis>,
}

impl S3Operation for AbortMultipartUpload {
    const NAME: OperationName<Self> = OperationName::Api("AbortMultipartUpload");
    const ROUTE: S3Route = S3Route::DELETE.sub_resource("uploadId");
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::InitiatedTime]);
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = NoContent;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        let name = "x-amz-if-match-initiated-time";
        let initiated = request.headers.text(name)?.map(|text| DeletePreconditions::parse_time(name, text));
        Ok(Self { bucket, key, upload_id: request.upload_id(), initiated: initiated.transpose()? })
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
