//! `GetObjectRetention`: `GET /b/k?retention`

use cairn_types::s3::Retention;
use cairn_types::{BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::{ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::lock::retention_xml;
use crate::response::{IntoResponse, Response};

/// Reads the retention of a version: its object lock mode, and the date until which it is protected from deletion.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetObjectRetention {
    pub object: ObjectTarget,
}

impl S3Operation for GetObjectRetention {
    const NAME: OperationName<Self> = OperationName::Api("GetObjectRetention");
    const ROUTE: S3Route = S3Route::GET.sub_resource("retention");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetObjectRetentionOutput;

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
pub struct GetObjectRetentionOutput {
    pub retention: Retention,
}

impl IntoResponse for GetObjectRetentionOutput {
    fn into_response(self) -> Response {
        Response::xml(StatusCode::OK, retention_xml(self.retention))
    }
}
