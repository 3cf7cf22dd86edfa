//! `GetBucketAcl`: `GET /b?acl`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::oss::acl::{AclForm, ShownAcl};

/// Reads the ACL of a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketAcl {
    pub bucket: BucketName,
    pub form: AclForm,
}

impl S3Operation for GetBucketAcl {
    const NAME: OperationName<Self> = OperationName::Api("GetBucketAcl");
    const ROUTE: S3Route = S3Route::GET.sub_resource("acl");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = ShownAcl;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self { bucket, form: AclForm::of(request.dialect()) })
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

#[cfg(test)]
mod tests {
    use crate::operation::testing::OWNER;
    use crate::response::{AccessControlOutput, IntoResponse, Owner};

    #[test]
    fn an_owner_only_acl_grants_full_control_to_the_owner() {
        let answer = AccessControlOutput::owner_only(Owner::example()).into_response().bare();
        assert_eq!(
            answer,
            format!(
                "<AccessControlPolicy>{OWNER}<AccessControlList><Grant><Grantee \
                 xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\">\
                 <ID>abc</ID></Grantee>\
                 <Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>"
            )
        );
    }
}
