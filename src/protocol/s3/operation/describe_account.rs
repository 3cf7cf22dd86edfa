//! `DescribeAccount`, for Swift and OCI. No request of S3 reaches it.

use cairn_types::{BucketName, ObjectKey, UnixMillis};

use super::arguments::{Metadata, RequestParameters, TempUrlKey};
use super::routing::{GuardedHeaders, S3Route, ServiceRoot};
use super::{BodyKind, Contents, OperationName, S3Operation};
use crate::configuration::Compartment;
use crate::error::S3Error;
use crate::response::{EmptyOk, IntoResponse, Response};

/// Asks for the size and the settings of the caller's account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribeAccount;

impl S3Operation for DescribeAccount {
    const NAME: OperationName<Self> = OperationName::Own("DescribeAccount");
    const ROUTE: S3Route = S3Route::NEVER;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ServiceRoot;
    type Output = DescribeAccountOutput;

    fn parse(_: RequestParameters<'_>, _: ServiceRoot) -> Result<Self, S3Error> {
        Err(S3Error::not_implemented_operation())
    }

    fn bucket(&self) -> Option<&BucketName> {
        None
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

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribeAccountOutput {
    pub created: UnixMillis,
    pub buckets: u64,
    pub contents: Contents,
    pub metadata: Metadata,
    /// A key is `None` if it is unset, or hidden from the caller.
    pub temp_url_keys: [Option<TempUrlKey>; 2],
    /// The compartment of the buckets that S3 and OSS create.
    pub s3_compartment: Compartment,
    pub swift_compartment: Compartment,
}

impl IntoResponse for DescribeAccountOutput {
    fn into_response(self) -> Response {
        EmptyOk.into_response()
    }
}
