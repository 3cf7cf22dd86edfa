//! Applies a bucket's Object Ownership setting. The setting decides which ACLs a request may set, and who owns a new
//! object.

use cairn_types::CanonicalId;
use cairn_types::s3::{CannedAcl, Grantee, ObjectOwnership, OssAcl, Permission};

use crate::acl::Acl;

/// The ACL that a request sets, if any.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum NewAcl<'a> {
    Nothing,
    Canned(CannedAcl),
    Grants(&'a Acl),
    Oss(OssAcl),
}

impl NewAcl<'_> {
    /// Returns whether a request may set this ACL. If ACLs are switched off, only an ACL that changes nothing is
    /// accepted: full control for the bucket's owner. S3 refuses any other ACL (`AccessControlListNotSupported`).
    pub fn is_accepted(self, ownership: ObjectOwnership, bucket_owner: &CanonicalId) -> bool {
        match self {
            Self::Nothing => true,
            _ if ownership.has_acls() => true,
            Self::Canned(canned) => canned == CannedAcl::BucketOwnerFullControl,
            Self::Oss(named) => !named.is_public(),
            Self::Grants(acl) => {
                !acl.grants.is_empty() && !acl.grants_others(bucket_owner) && {
                    let owner = Grantee::Account(bucket_owner.clone());
                    acl.grants(&owner, Permission::FullControl)
                }
            }
        }
    }

    /// Returns the owner of an object that `writer` writes with this ACL.
    pub fn object_owner<'a>(
        self,
        ownership: ObjectOwnership,
        writer: &'a CanonicalId,
        bucket_owner: &'a CanonicalId,
    ) -> &'a CanonicalId {
        // Only the canned ACL transfers ownership. Setting the same grants through `x-amz-grant-*` headers does not.
        let hands_over = self == Self::Canned(CannedAcl::BucketOwnerFullControl);
        match ownership {
            ObjectOwnership::ObjectWriter => writer,
            ObjectOwnership::BucketOwnerPreferred if hands_over => bucket_owner,
            ObjectOwnership::BucketOwnerPreferred => writer,
            ObjectOwnership::BucketOwnerEnforced => bucket_owner,
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::CanonicalId;
    use cairn_types::s3::{CannedAcl, Grant, Group, ObjectOwnership, Permission};

    use super::{Acl, NewAcl};

    fn id(digit: &str) -> CanonicalId {
        CanonicalId { digits: digit.repeat(64) }
    }

    #[test]
    fn ownership_controls_decide_who_owns_a_new_object() {
        let (writer, owner) = (id("b"), id("a"));
        let full_control = NewAcl::Canned(CannedAcl::BucketOwnerFullControl);
        for (ownership, given, wanted) in [
            (ObjectOwnership::ObjectWriter, NewAcl::Nothing, &writer),
            (ObjectOwnership::ObjectWriter, full_control, &writer),
            (ObjectOwnership::BucketOwnerPreferred, NewAcl::Nothing, &writer),
            (ObjectOwnership::BucketOwnerPreferred, NewAcl::Canned(CannedAcl::BucketOwnerRead), &writer),
            (ObjectOwnership::BucketOwnerPreferred, full_control, &owner),
            (ObjectOwnership::BucketOwnerEnforced, NewAcl::Nothing, &owner),
        ] {
            assert_eq!(given.object_owner(ownership, &writer, &owner), wanted, "{ownership:?} {given:?}");
        }
        assert_eq!(ObjectOwnership::default(), ObjectOwnership::ObjectWriter);
    }

    #[test]
    fn without_acls_only_full_control_for_the_owner_is_accepted() {
        let owner = id("a");
        let public = Acl::new(vec![Grant::to_group(Group::AllUsers, Permission::Read)]).expect("few grants");
        let own = Acl::private(&owner);
        let (enforced, writer) = (ObjectOwnership::BucketOwnerEnforced, ObjectOwnership::ObjectWriter);
        assert!(NewAcl::Nothing.is_accepted(enforced, &owner));
        assert!(NewAcl::Canned(CannedAcl::BucketOwnerFullControl).is_accepted(enforced, &owner));
        assert!(NewAcl::Grants(&own).is_accepted(enforced, &owner));
        assert!(!NewAcl::Grants(&own).is_accepted(enforced, &id("b")));
        assert!(!NewAcl::Grants(&public).is_accepted(enforced, &owner));
        for canned in CannedAcl::ALL {
            assert_eq!(
                NewAcl::Canned(canned).is_accepted(enforced, &owner),
                canned == CannedAcl::BucketOwnerFullControl
            );
            assert!(NewAcl::Canned(canned).is_accepted(writer, &owner));
        }
    }
}
