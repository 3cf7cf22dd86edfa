//! `UpdateBucket`, for Swift and OCI. No request of S3 reaches it.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{KeyChange, MetadataChange, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, BucketVersion, OperationName, PublicAccess, S3Operation};
use crate::error::S3Error;
use crate::referer::RefererHosts;
use crate::response::{EmptyOk, IntoResponse, Response};

/// Changes several settings of a bucket. A part that is `None` stays as it is.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct UpdateBucket {
    pub bucket: BucketName,
    /// If the bucket has another version, the request fails with `PreconditionFailed`.
    pub if_version: Option<BucketVersion>,
    pub metadata: MetadataChange,
    pub public_access: Option<PublicAccess>,
    pub referers: Option<RefererHosts>,
    pub temp_url_keys: [Option<KeyChange>; 2],
}

impl S3Operation for UpdateBucket {
    const NAME: OperationName<Self> = OperationName::Own("UpdateBucket");
    const ROUTE: S3Route = S3Route::NEVER;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = UpdateBucketOutput;

    fn parse(_: RequestParameters<'_>, _: BucketName) -> Result<Self, S3Error> {
        Err(S3Error::not_implemented_operation())
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UpdateBucketOutput {
    pub version: BucketVersion,
}

impl IntoResponse for UpdateBucketOutput {
    fn into_response(self) -> Response {
        EmptyOk.into_response()
    }
}
