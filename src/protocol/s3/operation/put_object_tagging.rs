//! `PutObjectTagging`: `PUT /b/k?tagging`

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::StatusCode;

use super::arguments::{DocumentChecksums, ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::response::{IntoResponse, Response};

/// Replaces the tags of a version. The body holds the new tags.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PutObjectTagging {
    pub object: ObjectTarget,
    pub checksums: DocumentChecksums,
}

impl S3Operation for PutObjectTagging {
    const NAME: OperationName<Self> = OperationName::Api("PutObjectTagging");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("tagging").parameters(&["versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = PutObjectTaggingOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        let object = ObjectTarget::parse(request, name)?;
        Ok(Self { object, checksums: DocumentChecksums::parse(request)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::Document { bytes_max: CONFIGURATION_BODY_BYTES_MAX }
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct PutObjectTaggingOutput {
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for PutObjectTaggingOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.show_version(self.version_id);
        response
    }
}
