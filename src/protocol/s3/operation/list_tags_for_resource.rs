//! `ListTagsForResource`: `GET /v20180820/tags/{arn}`
//!
//! This operation belongs to S3 Control, a separate API of AWS. An ARN names a resource, as in `arn:aws:s3:::photos`.

use cairn_types::{BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{ControlPath, GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::{IntoResponse, Response};
use crate::tagging::TagSet;

/// Reads the tags of a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListTagsForResource {
    /// `None` if the ARN names something other than a bucket.
    pub bucket: Option<BucketName>,
}

impl S3Operation for ListTagsForResource {
    const NAME: OperationName<Self> = OperationName::Api("ListTagsForResource");
    const ROUTE: S3Route = S3Route::GET;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ControlPath;
    type Output = ListTagsForResourceOutput;

    fn parse(_: RequestParameters<'_>, path: ControlPath) -> Result<Self, S3Error> {
        Ok(Self { bucket: path.tagged_bucket()? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        self.bucket.as_ref()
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

#[derive(Clone, PartialEq, Debug)]
pub struct ListTagsForResourceOutput {
    pub tags: TagSet,
}

impl IntoResponse for ListTagsForResourceOutput {
    fn into_response(self) -> Response {
        Response::xml(StatusCode::OK, self.tags.to_resource_xml())
    }
}
