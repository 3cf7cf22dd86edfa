//! `GetObjectAcl`: `GET /b/k?acl`

use cairn_types::{BucketName, ObjectKey, VersionId};

use super::arguments::{ObjectTarget, RequestParameters};
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::oss::acl::{AclForm, ShownAcl};
use crate::response::{IntoResponse, Response};

/// Reads the ACL of a version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetObjectAcl {
    pub object: ObjectTarget,
    pub form: AclForm,
}

impl S3Operation for GetObjectAcl {
    const NAME: OperationName<Self> = OperationName::Api("GetObjectAcl");
    const ROUTE: S3Route = S3Route::GET.sub_resource("acl");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetObjectAclOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        Ok(Self { object: ObjectTarget::parse(request, name)?, form: AclForm::of(request.dialect()) })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct GetObjectAclOutput {
    pub acl: ShownAcl,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for GetObjectAclOutput {
    fn into_response(self) -> Response {
        let mut response = self.acl.into_response();
        response.head.show_version(self.version_id);
        response
    }
}
