//! `UntagResource`: `DELETE /v20180820/tags/{arn}?tagKeys`
//!
//! This operation belongs to S3 Control, a separate API of AWS. An ARN names a resource, as in `arn:aws:s3:::photos`.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{ControlPath, GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::NoContent;

/// Removes tags from a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UntagResource {
    /// `None` if the ARN names something other than a bucket.
    pub bucket: Option<BucketName>,
    /// Keys of the tags to remove.
    pub keys: Vec<String>,
}

impl S3Operation for UntagResource {
    const NAME: OperationName<Self> = OperationName::Api("UntagResource");
    const ROUTE: S3Route = S3Route::DELETE.parameters(&["tagKeys"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ControlPath;
    type Output = NoContent;

    fn parse(request: RequestParameters<'_>, path: ControlPath) -> Result<Self, S3Error> {
        let bucket = path.tagged_bucket()?;
        let keys = request.query.iter().filter(|(name, _)| *name == "tagKeys").map(|(_, key)| key.to_owned()).collect();
        Ok(Self { bucket, keys })
    }

    fn bucket(&self) -> Option<&BucketName> {
        self.bucket.as_ref()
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
