//! Says how open a bucket or an object is, for views that cannot express every state. Such a view may show more access
//! than there is, but never less.

use cairn_types::CanonicalId;
use cairn_types::s3::{CannedAcl, Grantee, OssAcl, Permission};

use crate::acl::{Acl, AclTarget};
use crate::public_access::public_statements;
use crate::{Action, BucketAccess};

impl BucketAccess {
    /// Sums up the ACL and the policy in one word of OSS: `public-read-write` if everybody may change something, and
    /// `public-read` if everybody may read or list something. Does not subtract a `Deny`.
    pub fn exposure(&self) -> OssAcl {
        let grants = self.acl.iter().filter(|_| self.obeys_public_acls()).flat_map(|acl| &acl.grants);
        let by_acl = grants
            .filter(|grant| matches!(grant.grantee, Grantee::Group(group) if group.is_public()))
            .map(|grant| word(!matches!(grant.permission, Permission::Read | Permission::ReadAcp)));
        let policy = self.policy.iter().filter(|_| !self.public_access_block.restrict_public_buckets);
        let by_policy = policy
            .flat_map(|policy| public_statements(policy.policy()))
            .map(|statement| word(!statement.actions.iter().all(only_reads)));
        let words: Vec<_> = by_acl.chain(by_policy).chain([self.inherited_acl()]).collect();
        let worst = [OssAcl::PublicReadWrite, OssAcl::PublicRead].into_iter().find(|word| words.contains(word));
        worst.unwrap_or(OssAcl::Private)
    }

    /// Returns whether a public ACL of OSS is in effect. In S3, only a policy can open objects in this way.
    pub fn opens_objects_like_a_policy(&self) -> bool {
        self.opens_objects(Permission::Read) || self.opens_objects(Permission::Write)
    }

    /// Returns the public grants that an object of `owner` inherits if it has no ACL. S3 knows no inheritance, so its
    /// views show these grants as the object's own. In S3's terms `WRITE` has no effect on an object, so a copy of them
    /// lets nobody write.
    pub fn inherited_grants(&self, owner: &CanonicalId) -> Option<Acl> {
        let target = AclTarget::Object { owner, bucket_owner: &self.owner };
        let canned =
            if self.opens_objects(Permission::Write) { CannedAcl::PublicReadWrite } else { CannedAcl::PublicRead };
        self.opens_objects_like_a_policy().then(|| Acl::canned(canned, target).ok())?
    }
}

fn word(allows_changes: bool) -> OssAcl {
    if allows_changes { OssAcl::PublicReadWrite } else { OssAcl::PublicRead }
}

fn only_reads(action: Action) -> bool {
    ["s3:Get", "s3:List"].iter().any(|verb| action.as_str().starts_with(verb))
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{Grant, Group, OssAcl, Permission};
    use cairn_types::{BucketName, CanonicalId};

    use crate::{Acl, BucketAccess, BucketRef};

    #[test]
    fn a_public_grant_counts_unless_the_block_ignores_it() {
        let name = BucketName::parse("photos").unwrap();
        let mut bucket = BucketAccess::private(BucketRef { namespace: "", name: &name }, CanonicalId::default());
        for (group, permission, word) in [
            (Group::LogDelivery, Permission::Write, OssAcl::Private),
            (Group::AuthenticatedUsers, Permission::Read, OssAcl::PublicRead),
            (Group::AllUsers, Permission::FullControl, OssAcl::PublicReadWrite),
        ] {
            bucket.acl = Some(Acl::new(vec![Grant::to_group(group, permission)]).unwrap());
            assert_eq!(bucket.exposure(), word);
        }
        bucket.public_access_block.ignore_public_acls = true;
        assert_eq!(bucket.exposure(), OssAcl::Private);
    }
}
