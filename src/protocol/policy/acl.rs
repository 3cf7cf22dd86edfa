//! Access control lists (ACLs), and which actions each grant allows. `docs/internals/formats/acl.md` describes the
//! stored form.

use cairn_types::CanonicalId;
use cairn_types::record::record;
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, Permission};

use crate::action::Action;
use crate::document::PrincipalMatch;
use crate::limits::ACL_GRANTS_MAX;
use crate::public_access::PublicAcls;
use crate::{LOGGING_SERVICE, Principal};

record! {
    /// An access control list. It does not name the owner: that is stored in the row of the bucket or object.
    pub struct Acl {
        /// The grants, in the order in which clients see them.
        1 => pub grants: Vec<Grant>,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    /// S3: `InvalidRequest`.
    #[error("an ACL may have at most {ACL_GRANTS_MAX} grants")]
    TooManyGrants,
    /// S3: `InvalidArgument`.
    #[error("the canned ACL is for buckets, not for objects")]
    NotOfObjects,
}

/// The resource that gets an ACL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AclTarget<'a> {
    Bucket { owner: &'a CanonicalId },
    Object { owner: &'a CanonicalId, bucket_owner: &'a CanonicalId },
}

impl Acl {
    /// Creates an ACL with these grants.
    ///
    /// # Errors
    /// Too many grants.
    pub fn new(grants: Vec<Grant>) -> Result<Self, AclError> {
        if grants.len() > ACL_GRANTS_MAX {
            return Err(AclError::TooManyGrants);
        }
        Ok(Self { grants, ..Self::default() })
    }

    /// Returns the default ACL of a bucket or object: full control for its owner.
    pub fn private(owner: &CanonicalId) -> Self {
        Self { grants: vec![Grant::to_account(owner, Permission::FullControl)], ..Self::default() }
    }

    /// Returns the grants of a canned (predefined) ACL such as `public-read`. On a bucket, `bucket-owner-read` and
    /// `bucket-owner-full-control` add no grant, as in S3: the owner has full control already.
    ///
    /// # Errors
    /// Fails if `log-delivery-write` is applied to an object. It is valid only for buckets.
    pub fn canned(canned: CannedAcl, target: AclTarget<'_>) -> Result<Self, AclError> {
        let (owner, bucket_owner) = match target {
            AclTarget::Bucket { owner } => (owner, None),
            AclTarget::Object { owner, bucket_owner } => (owner, Some(bucket_owner)),
        };
        let to_bucket_owner = |permission| {
            let other = bucket_owner.filter(|bucket_owner| *bucket_owner != owner);
            other.map(|account| Grant::to_account(account, permission)).into_iter().collect::<Vec<_>>()
        };
        let more = match canned {
            CannedAcl::Private | CannedAcl::AwsExecRead => Vec::new(),
            CannedAcl::PublicRead => vec![Grant::to_group(Group::AllUsers, Permission::Read)],
            CannedAcl::PublicReadWrite => [Permission::Read, Permission::Write]
                .map(|permission| Grant::to_group(Group::AllUsers, permission))
                .to_vec(),
            CannedAcl::AuthenticatedRead => vec![Grant::to_group(Group::AuthenticatedUsers, Permission::Read)],
            CannedAcl::BucketOwnerRead => to_bucket_owner(Permission::Read),
            CannedAcl::BucketOwnerFullControl => to_bucket_owner(Permission::FullControl),
            CannedAcl::LogDeliveryWrite if bucket_owner.is_some() => return Err(AclError::NotOfObjects),
            CannedAcl::LogDeliveryWrite => [Permission::Write, Permission::ReadAcp]
                .map(|permission| Grant::to_group(Group::LogDelivery, permission))
                .to_vec(),
        };
        let mut acl = Self::private(owner);
        acl.grants.extend(more);
        Ok(acl)
    }

    /// Returns whether the ACL grants anything to a public group (`AllUsers` or `AuthenticatedUsers`).
    pub fn is_public(&self) -> bool {
        self.grants.iter().any(|grant| match &grant.grantee {
            Grantee::Account(_) => false,
            Grantee::Group(group) => group.is_public(),
        })
    }

    /// Returns whether `grantee` itself has `permission`. Groups that `grantee` belongs to do not count.
    pub fn grants(&self, grantee: &Grantee, permission: Permission) -> bool {
        let covers = |granted| granted == permission || granted == Permission::FullControl;
        self.grants.iter().any(|grant| grant.grantee == *grantee && covers(grant.permission))
    }

    /// Returns whether anybody but `owner` has a grant. As long as a bucket's ACL has such a grant, ACLs cannot be
    /// switched off for the bucket.
    pub fn grants_others(&self, owner: &CanonicalId) -> bool {
        self.grants.iter().any(|grant| match &grant.grantee {
            Grantee::Account(account) => account != owner,
            Grantee::Group(_) => true,
        })
    }
}

/// The resource that an ACL belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GrantScope {
    OnBucket,
    OnObject,
}

impl GrantScope {
    /// Returns the permission that allows `action`, or `None` if only a policy can allow it. For example, only a policy
    /// can allow the Object Lock actions.
    pub(crate) fn permission_for(self, action: Action) -> Option<Permission> {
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
    /// Returns how the ACL gives `principal` the right to do `action`: directly, or through the principal's account.
    /// Returns `None` if no grant allows the action.
    pub(crate) fn principal_match(
        &self,
        scope: GrantScope,
        action: Action,
        principal: &Principal,
        public: PublicAcls,
    ) -> Option<PrincipalMatch> {
        let permission = scope.permission_for(action)?;
        let account = principal.account().map(|(account, _)| account);
        let delivers_logs = matches!(principal, Principal::Service(service) if service.name == LOGGING_SERVICE);
        let reached = self.grants.iter().filter_map(|grant| {
            let is_covered = grant.permission == permission || grant.permission == Permission::FullControl;
            match &grant.grantee {
                _ if !is_covered => None,
                Grantee::Group(Group::LogDelivery) => delivers_logs.then_some(PrincipalMatch::Directly),
                _ if matches!(principal, Principal::Service(_)) => None,
                Grantee::Account(named) => (Some(named) == account).then_some(PrincipalMatch::Account),
                Grantee::Group(group) if group.is_public() && public == PublicAcls::Ignored => None,
                // `oss_acl` has the rules of this group.
                Grantee::Group(Group::OssUsers) => None,
                Grantee::Group(Group::AllUsers) => Some(PrincipalMatch::Directly),
                Grantee::Group(Group::AuthenticatedUsers) => account.map(|_| PrincipalMatch::Directly),
            }
        });
        reached.max()
    }
}
