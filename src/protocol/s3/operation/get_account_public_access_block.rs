//! `GetPublicAccessBlock` of S3 Control: `GET /v20180820/configuration/publicAccessBlock`

use cairn_types::{AccountId, BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{AccountBlockPath, GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::Response;

/// Reads the public access block of an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetAccountPublicAccessBlock {
    pub account: AccountId,
}

impl S3Operation for GetAccountPublicAccessBlock {
    const NAME: OperationName<Self> = OperationName::Own("GetAccountPublicAccessBlock");
    const ROUTE: S3Route = S3Route::GET;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = AccountBlockPath;
    type Output = Response;

    fn parse(request: RequestParameters<'_>, _: AccountBlockPath) -> Result<Self, S3Error> {
        Ok(Self { account: request.control_account()? })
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
