//! `GetObjectTagging`: `GET /b/k?tagging`

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::StatusCode;

use super::arguments::{ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::{IntoResponse, Response};
use crate::tagging::TagSet;

/// Reads the tags of a version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetObjectTagging {
    pub object: ObjectTarget,
}

impl S3Operation for GetObjectTagging {
    const NAME: OperationName<Self> = OperationName::Api("GetObjectTagging");
    const ROUTE: S3Route = S3Route::GET.sub_resource("tagging");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetObjectTaggingOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        Ok(Self { object: ObjectTarget::parse(request, name)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct GetObjectTaggingOutput {
    pub tags: TagSet,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for GetObjectTaggingOutput {
    fn into_response(self) -> Response {
        let mut response = Response::xml(StatusCode::OK, self.tags.to_xml());
        response.head.show_version(self.version_id);
        response
    }
}
