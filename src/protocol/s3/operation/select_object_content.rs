//! `SelectObjectContent`: `POST /b/k?select&select-type=2`

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

use super::arguments::{DocumentChecksums, ObjectTarget, RequestParameters};
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::encryption::CustomerKey;
use crate::error::S3Error;
use crate::limits::SELECT_BODY_BYTES_MAX;
use crate::response::{IntoResponse, Response};

/// Runs a query over an object. The body has the query and the formats.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SelectObjectContent {
    pub object: ObjectTarget,
    /// The customer's key (SSE-C) that decrypts the object.
    pub customer_key: Option<CustomerKey>,
    pub checksums: DocumentChecksums,
}

impl S3Operation for SelectObjectContent {
    const NAME: OperationName<Self> = OperationName::Api("SelectObjectContent");
    const ROUTE: S3Route = S3Route::POST.sub_resource("select").parameters(&["select-type", "versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::CustomerKey]);
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = SelectObjectContentOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        if let Some(other) = request.query.get("select-type").filter(|given| *given != "2") {
            return Err(S3Error::invalid_argument("select-type", other, "select-type must be 2."));
        }
        Ok(Self {
            object: ObjectTarget::parse(request, name)?,
            customer_key: CustomerKey::of_headers(request.headers)?,
            checksums: DocumentChecksums::parse(request)?,
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::Document { bytes_max: SELECT_BODY_BYTES_MAX }
    }

    fn has_customer_key(&self) -> bool {
        self.customer_key.is_some()
    }
}

/// The head of the answer. Its body is a series of [`SelectEvent`](crate::select::SelectEvent)s.
#[derive(Clone, PartialEq, Debug)]
pub struct SelectObjectContentOutput {
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for SelectObjectContentOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        response.head.show_version(self.version_id);
        response
    }
}
