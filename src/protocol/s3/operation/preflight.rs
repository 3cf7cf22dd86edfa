//! `PreflightRequest`: `OPTIONS /b`, `OPTIONS /b/k`
//!
//! Before a web page from another site may send a request, the browser asks for permission with a *preflight* request
//! (CORS). Browsers do not sign preflight requests.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::address::Resource;
use crate::cors::{CorsHeaders, Preflight};
use crate::error::S3Error;

/// A preflight request. It has no object key, because the CORS rules of a bucket apply to all of its objects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PreflightRequest {
    pub bucket: BucketName,
    pub asked: Preflight,
}

impl S3Operation for PreflightRequest {
    const NAME: OperationName<Self> = OperationName::Own("Preflight");
    const ROUTE: S3Route = S3Route::OPTIONS;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = Resource;
    type Output = CorsHeaders;

    fn parse(request: RequestParameters<'_>, resource: Resource) -> Result<Self, S3Error> {
        let asked = Preflight::of_headers(request.headers)?;
        match resource {
            // Only buckets have CORS rules.
            Resource::Service => Err(Preflight::without_bucket()),
            Resource::Bucket(bucket) | Resource::Object { bucket, .. } => Ok(Self { bucket, asked }),
        }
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
