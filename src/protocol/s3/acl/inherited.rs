//! Recognises the grants that GetObjectAcl shows for an object which inherits a public ACL of OSS.
//!
//! Tools such as s3cmd read the ACL of an object, and write it to each copy. The inherited grants would then open the
//! copy in a private bucket, and outlast the bucket's ACL. So the shown document has a mark, and the inherited grants
//! of a marked document are never stored.

use cairn_types::s3::{Grant, Group, OssAcl, Permission};

use super::{AccessControlPolicy, ReplacementAcl, RequestedGrant, RequestedGrantee};

// No stored ACL can have this pair.
const MARK_GROUP: Group = Group::OssUsers;
const MARK_PERMISSION: Permission = Permission::ReadAcp;
/// The grants that inheritance can add to a shown document, each once.
const SHOWN_GRANTS: [(Group, Permission); 3] =
    [(MARK_GROUP, MARK_PERMISSION), (Group::AllUsers, Permission::Read), (Group::AllUsers, Permission::Write)];

/// Returns the grant that marks the public grants beside it as inherited.
pub fn inherited_mark() -> Grant {
    Grant::to_group(MARK_GROUP, MARK_PERMISSION)
}

impl AccessControlPolicy {
    /// Removes the mark and the inherited grants, if the document has the mark. Grants that a client has added stay.
    #[must_use]
    pub fn without_inherited_grants(mut self) -> Self {
        if self.has_grant(MARK_GROUP, MARK_PERMISSION) {
            for (group, permission) in SHOWN_GRANTS {
                let shown = RequestedGrant { grantee: RequestedGrantee::Group(group), permission };
                if let Some(position) = self.grants.iter().position(|grant| *grant == shown) {
                    self.grants.remove(position);
                }
            }
        }
        self
    }

    fn has_grant(&self, group: Group, permission: Permission) -> bool {
        let grantee = RequestedGrantee::Group(group);
        self.grants.iter().any(|grant| grant.grantee == grantee && grant.permission == permission)
    }
}

impl ReplacementAcl {
    /// Returns the ACL that an object gets. After an unchanged marked document, the object follows its bucket.
    #[must_use]
    pub fn of_object(self) -> Self {
        let Self::Policy(sent) = self else { return self };
        let inherits = sent.has_grant(MARK_GROUP, MARK_PERMISSION) && sent.has_grant(Group::AllUsers, Permission::Read);
        let own = sent.without_inherited_grants();
        let owner = RequestedGrantee::Canonical(own.owner.clone());
        if inherits && own.grants.iter().all(|grant| grant.grantee == owner) {
            return Self::Oss(OssAcl::Default);
        }
        Self::Policy(own)
    }
}
