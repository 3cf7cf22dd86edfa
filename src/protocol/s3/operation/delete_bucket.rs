//! `DeleteBucket`: `DELETE /b`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::NoContent;

/// Deletes an empty bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeleteBucket {
    pub bucket: BucketName,
}

impl S3Operation for DeleteBucket {
    const NAME: OperationName<Self> = OperationName::Api("DeleteBucket");
    const ROUTE: S3Route = S3Route::DELETE;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = NoContent;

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
