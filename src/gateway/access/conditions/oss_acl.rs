//! The condition keys `oss:x-oss-acl` and `oss:x-oss-object-acl`. They have values in S3 requests too, or else a caller
//! could get around a RAM policy by setting the ACL through S3.

use cairn_policy::{Action, ActionScope, Fact, Values};
use cairn_types::s3::{CannedAcl, OssAcl, Permission};

use super::ConditionValues;

impl ConditionValues<'_> {
    /// Returns the value of one of the two keys. `header` looks up the request's headers under their names in S3.
    pub(super) fn oss_acl(&self, fact: Fact, header: impl Fn(&'static str) -> Option<String>) -> Values<'static> {
        if (fact == Fact::OssBucketAcl) != (self.action.scope() == ActionScope::Bucket) {
            return Values::Absent;
        }
        let keys = &self.request.keys;
        let word = match header("x-amz-acl").as_deref().and_then(CannedAcl::from_name) {
            Some(canned) => word_for(canned),
            None if Permission::ALL.iter().any(|permission| header(permission.header_name()).is_some()) => None,
            None if keys.actions.contains(&Action::CreateBucket) => Some(OssAcl::Private),
            None if keys.creates_object.is_some() || self.request.head().removes_acl() => Some(OssAcl::Default),
            // The grants are in a document.
            None => None,
        };
        // Grants can open as much as either public ACL. A `Deny` of one applies, and an `Allow` must cover both.
        let public =
            || Values::Ambiguous([OssAcl::PublicRead, OssAcl::PublicReadWrite].map(|it| it.as_str().into()).to_vec());
        word.map_or_else(public, |word| Values::One(word.as_str().into()))
    }
}

fn word_for(canned: CannedAcl) -> Option<OssAcl> {
    match canned {
        CannedAcl::Private
        | CannedAcl::AwsExecRead
        | CannedAcl::BucketOwnerRead
        | CannedAcl::BucketOwnerFullControl => Some(OssAcl::Private),
        CannedAcl::PublicRead | CannedAcl::AuthenticatedRead => Some(OssAcl::PublicRead),
        CannedAcl::PublicReadWrite => Some(OssAcl::PublicReadWrite),
        CannedAcl::LogDeliveryWrite => None,
    }
}
