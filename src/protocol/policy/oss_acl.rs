//! The ACLs of OSS. Where they differ from those of S3, they are stored as grants to [`Group::OssUsers`].
//!
//! Such a grant on a bucket opens each object without an ACL of its own, whichever account owns the object. `WRITE`
//! also allows deleting, and unlike in S3 it has a meaning on an object.

use cairn_types::CanonicalId;
use cairn_types::planted::Bug;
use cairn_types::s3::{Grant, Grantee, Group, OssAcl, Permission};

use crate::acl::{Acl, AclTarget, GrantScope};
use crate::{Action, Allowed, BucketAccess, Decision, ObjectState};

const OSS_USERS: Grantee = Grantee::Group(Group::OssUsers);

impl Acl {
    /// Returns the grants of an ACL of OSS; `None` for `default`.
    pub fn of_oss(named: OssAcl, target: AclTarget<'_>) -> Option<Self> {
        let (owner, readers) = match target {
            AclTarget::Bucket { owner } => (owner, Group::OssUsers),
            // On an object, `public-read` means the same in both dialects.
            AclTarget::Object { owner, .. } => (owner, Group::AllUsers),
        };
        let read = Grant::to_group(readers, Permission::Read);
        let mut acl = Self::private(owner);
        match named {
            OssAcl::Default => return None,
            OssAcl::Private => {}
            OssAcl::PublicRead => acl.grants.push(read),
            OssAcl::PublicReadWrite => acl.grants.extend([read, Grant::to_group(Group::OssUsers, Permission::Write)]),
        }
        Some(acl)
    }

    /// Returns the ACL of OSS that has the same effect; `None` if OSS has no such ACL.
    pub fn to_oss(&self, target: AclTarget<'_>) -> Option<OssAcl> {
        let (owners, is_object) = match target {
            AclTarget::Bucket { owner } => ([owner, owner], false),
            AclTarget::Object { owner, bucket_owner } => ([owner, bucket_owner], true),
        };
        let (mut reads, mut writes) = (false, false);
        for grant in &self.grants {
            match (&grant.grantee, grant.permission) {
                (Grantee::Account(account), _) if owners.contains(&account) => {}
                (Grantee::Group(Group::OssUsers), Permission::Read) => reads = true,
                (Grantee::Group(Group::OssUsers), Permission::Write) => writes = true,
                (Grantee::Group(Group::AllUsers), Permission::Read) if is_object => reads = true,
                (_, Permission::Write) if is_object => {}
                _ => return None,
            }
        }
        match (reads, writes) {
            (false, false) => Some(OssAcl::Private),
            (true, false) => Some(OssAcl::PublicRead),
            (true, true) => Some(OssAcl::PublicReadWrite),
            (false, true) => None,
        }
    }

    /// Returns whether the ACL has a grant that a release with format 1 cannot read.
    pub fn has_oss_grant(&self) -> bool {
        self.grants.iter().any(|grant| grant.grantee == OSS_USERS)
    }

    /// Returns whether everybody has `permission` in the meaning of OSS.
    pub fn opens_objects(&self, permission: Permission) -> bool {
        self.grants(&OSS_USERS, permission)
    }

    /// Returns the same for the ACL of an object of `owner`. Only the bucket's account decides who writes, so `WRITE`
    /// has no effect on an object of another account.
    pub fn opens_object_of(&self, permission: Permission, owner: &CanonicalId, bucket: &BucketAccess) -> bool {
        let may_open_writing = *owner == bucket.owner || Bug::ObjectAclGivesWriting.is_planted();
        self.opens_objects(permission) && (permission != Permission::Write || may_open_writing)
    }

    /// Removes the grant that lets everybody replace and delete an object.
    #[must_use]
    pub fn without_open_writing(mut self) -> Self {
        self.grants.retain(|grant| *grant != Grant::to_group(Group::OssUsers, Permission::Write));
        self
    }
}

impl BucketAccess {
    /// Returns whether everybody has `permission` on the objects without an ACL of their own.
    pub fn opens_objects(&self, permission: Permission) -> bool {
        self.obeys_public_acls() && self.acl.as_ref().is_some_and(|acl| acl.opens_objects(permission))
    }

    /// Returns the ACL that objects inherit. Leaves out all grants of S3, because objects never inherit those.
    pub fn inherited_acl(&self) -> OssAcl {
        match self.acl.as_ref().filter(|_| self.ownership.has_acls()) {
            Some(acl) if acl.opens_objects(Permission::Write) => OssAcl::PublicReadWrite,
            Some(acl) if acl.opens_objects(Permission::Read) => OssAcl::PublicRead,
            Some(_) | None => OssAcl::Private,
        }
    }

    /// Returns whether new objects belong to the bucket's owner, because the bucket admits writers in the terms of OSS.
    /// OSS has no owners of objects. An explicit ownership rule comes first.
    pub fn takes_new_objects(&self) -> bool {
        !self.has_ownership_rule && (self.opens_objects(Permission::Write) || self.has_ram_policy())
    }

    pub fn has_ram_policy(&self) -> bool {
        self.policy.as_ref().is_some_and(|policy| policy.policy().is_ram())
    }

    pub(crate) fn obeys_public_acls(&self) -> bool {
        self.ownership.has_acls() && !self.public_access_block.ignore_public_acls
    }
}

/// Returns the answer of the grants to [`Group::OssUsers`]; `None` if they do not allow the action.
pub(crate) fn ask(bucket: &BucketAccess, action: Action, state: ObjectState<'_>) -> Option<Decision> {
    let permission = match action {
        Action::PutObject | Action::DeleteObject | Action::AbortMultipartUpload | Action::ListMultipartUploadParts => {
            Permission::Write
        }
        // The writer of a new object also sets its ACL and its tags.
        Action::PutObjectAcl | Action::PutObjectTagging if state == ObjectState::Absent => Permission::Write,
        _ => GrantScope::OnObject.permission_for(action).filter(|permission| *permission == Permission::Read)?,
    };
    match state {
        ObjectState::Present { acl: Some(own), owner } => {
            let is_open = bucket.obeys_public_acls() && own.opens_object_of(permission, owner, bucket);
            is_open.then_some(Decision::Allow(Allowed::ObjectAcl))
        }
        _ if !bucket.opens_objects(permission) => None,
        ObjectState::Unread => Some(Decision::NeedsObject),
        _ => Some(Decision::Allow(Allowed::BucketAcl)),
    }
}
