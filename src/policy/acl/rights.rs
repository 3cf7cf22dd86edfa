//! Translates the grants of an ACL into allowed actions.

use super::{Acl, Grantee, Group, Permission};
use crate::Principal;
use crate::action::Action;
use crate::document::PrincipalMatch;
use crate::public_access::PublicAcls;

/// The resource that an ACL belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GrantScope {
    OnBucket,
    OnObject,
}

impl GrantScope {
    /// Returns the permission that allows `action`, or `None` if only a policy can allow it. For example, only a policy
    /// can allow the Object Lock actions.
    fn permission_for(self, action: Action) -> Option<Permission> {
        match (self, action) {
            (Self::OnBucket, Action::ListBucket | Action::ListBucketVersions | Action::ListBucketMultipartUploads) => {
                Some(Permission::Read)
            }
            // The writer of a new object also sets its ACL and its tags.
            (
                Self::OnBucket,
                Action::PutObject | Action::PutObjectAcl | Action::PutObjectTagging | Action::DeleteObject,
            ) => Some(Permission::Write),
            (Self::OnBucket, Action::GetBucketAcl) => Some(Permission::ReadAcp),
            (Self::OnBucket, Action::PutBucketAcl) => Some(Permission::WriteAcp),
            (
                Self::OnObject,
                Action::GetObject
                | Action::GetObjectVersion
                | Action::GetObjectAttributes
                | Action::GetObjectVersionAttributes
                | Action::GetObjectTorrent
                | Action::GetObjectVersionTorrent,
            ) => Some(Permission::Read),
            (Self::OnObject, Action::GetObjectAcl | Action::GetObjectVersionAcl) => Some(Permission::ReadAcp),
            (Self::OnObject, Action::PutObjectAcl | Action::PutObjectVersionAcl) => Some(Permission::WriteAcp),
            _ => None,
        }
    }
}

impl Acl {
    /// Returns how the ACL allows `action` to `principal`: directly, or through the principal's account. Returns `None`
    /// if no grant allows the action.
    pub(crate) fn principal_match(
        &self,
        scope: GrantScope,
        action: Action,
        principal: &Principal,
        public: PublicAcls,
    ) -> Option<PrincipalMatch> {
        let permission = scope.permission_for(action)?;
        let account = principal.account().map(|(account, _)| account);
        let reached = self.grants.iter().filter_map(|grant| {
            let is_covered = grant.permission == permission || grant.permission == Permission::FullControl;
            match &grant.grantee {
                _ if !is_covered => None,
                Grantee::Account(named) => (Some(named) == account).then_some(PrincipalMatch::Account),
                Grantee::Group(group) if group.is_public() && public == PublicAcls::Ignored => None,
                Grantee::Group(Group::AllUsers) => Some(PrincipalMatch::Directly),
                Grantee::Group(Group::AuthenticatedUsers) => account.map(|_| PrincipalMatch::Directly),
                // No caller belongs to this group.
                Grantee::Group(Group::LogDelivery) => None,
            }
        });
        reached.max()
    }
}
