//! `PostBucketLogging`: `POST /b?logging`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::Response;

/// Delivers the open log object of a bucket now. AWS lacks this operation; Ceph has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostBucketLogging {
    pub bucket: BucketName,
}

impl S3Operation for PostBucketLogging {
    const NAME: OperationName<Self> = OperationName::Api("PostBucketLogging");
    const ROUTE: S3Route = S3Route::POST.sub_resource("logging").only(Dialect::S3);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = Response;

    fn parse(_: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self { bucket })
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
