//! Decides who owns an object that another account writes into a bucket.

use cairn_types::CanonicalId;

use crate::acl::{Acl, CannedAcl, Grantee, Permission};

/// The ownership controls of a bucket: who owns new objects, and whether ACLs are enabled.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Ownership {
    /// The writer owns the object.
    #[default]
    ObjectWriter,
    /// The bucket's owner owns the object if the request gives the canned ACL `bucket-owner-full-control`. Otherwise
    /// the writer does.
    BucketOwnerPreferred,
    /// The bucket's owner owns all objects, and ACLs are switched off.
    BucketOwnerEnforced,
}

/// The ACL that a request sets, if any.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum NewAcl<'a> {
    Nothing,
    Canned(CannedAcl),
    Grants(&'a Acl),
}

impl Ownership {
    /// Returns whether ACLs are enabled.
    pub fn has_acls(self) -> bool {
        self != Self::BucketOwnerEnforced
    }

    /// Returns whether a request may set this ACL. If ACLs are switched off, only an ACL that changes nothing is
    /// accepted: full control for the bucket's owner. S3 refuses any other ACL (`AccessControlListNotSupported`).
    pub fn accepts_acl(self, given: NewAcl<'_>, bucket_owner: &CanonicalId) -> bool {
        match given {
            NewAcl::Nothing => true,
            _ if self.has_acls() => true,
            NewAcl::Canned(canned) => canned == CannedAcl::BucketOwnerFullControl,
            NewAcl::Grants(acl) => {
                !acl.grants.is_empty() && !acl.grants_others(bucket_owner) && {
                    let owner = Grantee::Account(bucket_owner.clone());
                    acl.grants(&owner, Permission::FullControl)
                }
            }
        }
    }

    /// Returns the owner of an object that `writer` writes with this ACL.
    pub fn owner_of_new<'a>(
        self,
        writer: &'a CanonicalId,
        bucket_owner: &'a CanonicalId,
        given: NewAcl<'_>,
    ) -> &'a CanonicalId {
        // Only the canned ACL transfers ownership. Setting the same grants through `x-amz-grant-*` headers does not.
        let hands_over = given == NewAcl::Canned(CannedAcl::BucketOwnerFullControl);
        match self {
            Self::ObjectWriter => writer,
            Self::BucketOwnerPreferred if hands_over => bucket_owner,
            Self::BucketOwnerPreferred => writer,
            Self::BucketOwnerEnforced => bucket_owner,
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::CanonicalId;

    use super::{Acl, CannedAcl, NewAcl, Ownership};
    use crate::acl::{Grant, Group, Permission};

    fn id(digit: &str) -> CanonicalId {
        CanonicalId { digits: digit.repeat(64) }
    }

    #[test]
    fn ownership_controls_decide_who_owns_a_new_object() {
        let (writer, owner) = (id("b"), id("a"));
        let full_control = NewAcl::Canned(CannedAcl::BucketOwnerFullControl);
        for (ownership, given, wanted) in [
            (Ownership::ObjectWriter, NewAcl::Nothing, &writer),
            (Ownership::ObjectWriter, full_control, &writer),
            (Ownership::BucketOwnerPreferred, NewAcl::Nothing, &writer),
            (Ownership::BucketOwnerPreferred, NewAcl::Canned(CannedAcl::BucketOwnerRead), &writer),
            (Ownership::BucketOwnerPreferred, full_control, &owner),
            (Ownership::BucketOwnerEnforced, NewAcl::Nothing, &owner),
        ] {
            assert_eq!(ownership.owner_of_new(&writer, &owner, given), wanted, "{ownership:?} {given:?}");
        }
        assert_eq!(Ownership::default(), Ownership::ObjectWriter);
    }

    #[test]
    fn without_acls_only_full_control_for_the_owner_is_accepted() {
        let owner = id("a");
        let public = Acl::new(vec![Grant::to_group(Group::AllUsers, Permission::Read)]).expect("few grants");
        let own = Acl::private(&owner);
        let (enforced, writer) = (Ownership::BucketOwnerEnforced, Ownership::ObjectWriter);
        assert!(enforced.accepts_acl(NewAcl::Nothing, &owner));
        assert!(enforced.accepts_acl(NewAcl::Canned(CannedAcl::BucketOwnerFullControl), &owner));
        assert!(enforced.accepts_acl(NewAcl::Grants(&own), &owner));
        assert!(!enforced.accepts_acl(NewAcl::Grants(&own), &id("b")));
        assert!(!enforced.accepts_acl(NewAcl::Grants(&public), &owner));
        for canned in CannedAcl::ALL {
            assert_eq!(
                enforced.accepts_acl(NewAcl::Canned(*canned), &owner),
                *canned == CannedAcl::BucketOwnerFullControl
            );
            assert!(writer.accepts_acl(NewAcl::Canned(*canned), &owner));
        }
    }
}
