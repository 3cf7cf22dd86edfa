//! `UpdateAccount`, for Swift and OCI. No request of S3 reaches it.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{KeyChange, MetadataChange, RequestParameters};
use super::routing::{GuardedHeaders, S3Route, ServiceRoot};
use super::{BodyKind, OperationName, S3Operation};
use crate::configuration::Compartment;
use crate::error::S3Error;
use crate::response::{EmptyOk, IntoResponse, Response};

/// Changes several settings of the caller's account. A part that is `None` stays as it is.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct UpdateAccount {
    pub metadata: MetadataChange,
    pub temp_url_keys: [Option<KeyChange>; 2],
    /// The compartment of the buckets that S3 and OSS create.
    pub s3_compartment: Option<Compartment>,
    pub swift_compartment: Option<Compartment>,
}

impl S3Operation for UpdateAccount {
    const NAME: OperationName<Self> = OperationName::Own("UpdateAccount");
    const ROUTE: S3Route = S3Route::NEVER;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ServiceRoot;
    type Output = UpdateAccountOutput;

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
pub struct UpdateAccountOutput;

impl IntoResponse for UpdateAccountOutput {
    fn into_response(self) -> Response {
        EmptyOk.into_response()
    }
}
