//! `PutObjectRetention`: `PUT /b/k?retention`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{DocumentChecksums, ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::lock::GovernanceBypass;
use crate::response::EmptyOk;

/// Replaces the retention of a version: its object lock mode, and the date until which it is protected from deletion.
/// The body holds the new value ([`crate::lock::parse_retention`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PutObjectRetention {
    pub object: ObjectTarget,
    pub checksums: DocumentChecksums,
    /// Whether the caller asks to override a retention (a lock that protects a version until a date). Only a retention
    /// in governance mode, the weaker of the two modes, can be overridden.
    pub bypass: GovernanceBypass,
}

impl S3Operation for PutObjectRetention {
    const NAME: OperationName<Self> = OperationName::Api("PutObjectRetention");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("retention").parameters(&["versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = EmptyOk;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        let object = ObjectTarget::parse(request, name)?;
        let bypass = GovernanceBypass::of_headers(request.headers)?;
        Ok(Self { object, checksums: DocumentChecksums::parse(request)?, bypass })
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
