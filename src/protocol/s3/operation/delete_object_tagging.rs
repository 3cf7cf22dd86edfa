//! `DeleteObjectTagging`: `DELETE /b/k?tagging`

use cairn_types::{BucketName, ObjectKey, VersionId};

use super::arguments::{ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::{IntoResponse, NoContent, Response};

/// Removes all tags of a version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeleteObjectTagging {
    pub object: ObjectTarget,
}

impl S3Operation for DeleteObjectTagging {
    const NAME: OperationName<Self> = OperationName::Api("DeleteObjectTagging");
    const ROUTE: S3Route = S3Route::DELETE.sub_resource("tagging").parameters(&["versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = DeleteObjectTaggingOutput;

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
pub struct DeleteObjectTaggingOutput {
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for DeleteObjectTaggingOutput {
    fn into_response(self) -> Response {
        let mut response = NoContent.into_response();
        response.head.show_version(self.version_id);
        response
    }
}
