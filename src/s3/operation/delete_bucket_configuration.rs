//! `DeleteBucketConfiguration`: `DELETE /b?policy`, `DELETE /b?tagging` and so on

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{BucketConfiguration, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::NoContent;

/// Removes one configuration of a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeleteBucketConfiguration {
    pub bucket: BucketName,
    pub kind: BucketConfiguration,
    pub(crate) dialect: Dialect,
    /// Selects one configuration if a bucket can have several of this kind, as with inventories.
    pub id: Option<String>,
}

impl S3Operation for DeleteBucketConfiguration {
    const NAME: OperationName<Self> =
        OperationName::ByKind(|delete| delete.kind.delete_operation_name().unwrap_or("Unknown"));
    const ROUTE: S3Route = S3Route::DELETE.configuration(|kind| kind.delete_operation_name().is_some());
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = NoContent;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let kind = request.configuration()?;
        Ok(Self { bucket, dialect: request.dialect(), kind, id: request.query.nonempty("id").map(str::to_owned) })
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
