//! `UpdateObjectEncryption`: `PUT /b/k?encryption`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{DocumentChecksums, ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::response::EmptyOk;

/// Moves a version to the KMS key that the body names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UpdateObjectEncryption {
    pub object: ObjectTarget,
    pub checksums: DocumentChecksums,
}

impl S3Operation for UpdateObjectEncryption {
    const NAME: OperationName<Self> = OperationName::Api("UpdateObjectEncryption");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("encryption").parameters(&["versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = EmptyOk;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        let object = ObjectTarget::parse(request, name)?;
        Ok(Self { object, checksums: DocumentChecksums::parse(request)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::Document { bytes_max: CONFIGURATION_BODY_BYTES_MAX }
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}
