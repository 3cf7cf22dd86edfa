//! `PutObjectAcl`: `PUT /b/k?acl`

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::StatusCode;

use super::arguments::{DocumentChecksums, ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::acl::RequestedAcl;
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::oss::acl::OBJECT_ACL;
use crate::response::{IntoResponse, Response};

/// Replaces the ACL of a version. The new ACL is in the body or in the headers ([`crate::acl::ReplacementAcl`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PutObjectAcl {
    pub object: ObjectTarget,
    /// The ACL that the headers ask for.
    pub acl: RequestedAcl,
    pub checksums: DocumentChecksums,
}

impl S3Operation for PutObjectAcl {
    const NAME: OperationName<Self> = OperationName::Api("PutObjectAcl");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("acl").parameters(&["versionId"]);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = PutObjectAclOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        let object = ObjectTarget::parse(request, name)?;
        let acl = RequestedAcl::of_change(request.headers, &OBJECT_ACL)?;
        Ok(Self { object, acl, checksums: DocumentChecksums::parse(request)? })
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

#[derive(Clone, PartialEq, Debug)]
pub struct PutObjectAclOutput {
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for PutObjectAclOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.show_version(self.version_id);
        response
    }
}
