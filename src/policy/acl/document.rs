//! An ACL as it is stored. `docs/formats/acl.md` describes the format.

use cairn_types::CanonicalId;
use cairn_types::record::{record, record_choice, record_enum};

use crate::limits::ACL_GRANTS_MAX;

record_enum! {
    /// A predefined group of S3.
    pub enum Group {
        /// Everybody, with or without an account.
        1 => AllUsers,
        /// Every caller with an account, whichever account that is.
        2 => AuthenticatedUsers,
        /// The service that delivers access logs.
        3 => LogDelivery,
    }
}

record_enum! {
    pub enum Permission {
        /// List a bucket, or read an object.
        1 => Read,
        /// Write into a bucket. Has no meaning on an object.
        2 => Write,
        /// Read the ACL.
        3 => ReadAcp,
        /// Change the ACL.
        4 => WriteAcp,
        /// All of these.
        5 => FullControl,
    }
}

record_choice! {
    pub enum Grantee {
        1 => Account(CanonicalId),
        2 => Group(Group),
    }
}

record! {
    pub struct Grant without unknown {
        1 => pub grantee: Grantee,
        2 => pub permission: Permission,
    }
}

record! {
    /// An access control list. It does not name the owner: that is stored in the row of the bucket or object.
    pub struct Acl {
        /// The grants, in the order in which clients see them.
        1 => pub grants: Vec<Grant>,
    }
}

impl Eq for Grantee {}
impl Eq for Grant {}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    /// S3: `InvalidRequest`.
    #[error("an ACL has at most {ACL_GRANTS_MAX} grants")]
    TooManyGrants,
    /// S3: `InvalidArgument`.
    #[error("the canned ACL is for buckets, not for objects")]
    NotOfObjects,
}

impl Permission {
    /// Returns the name in XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "READ",
            Self::Write => "WRITE",
            Self::ReadAcp => "READ_ACP",
            Self::WriteAcp => "WRITE_ACP",
            Self::FullControl => "FULL_CONTROL",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Read, Self::Write, Self::ReadAcp, Self::WriteAcp, Self::FullControl];
        all.into_iter().find(|permission| permission.as_str() == text)
    }
}

impl Group {
    /// Returns the URI that stands for the group in XML.
    pub fn uri(self) -> &'static str {
        match self {
            Self::AllUsers => "http://acs.amazonaws.com/groups/global/AllUsers",
            Self::AuthenticatedUsers => "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
            Self::LogDelivery => "http://acs.amazonaws.com/groups/s3/LogDelivery",
        }
    }

    pub fn parse(uri: &str) -> Option<Self> {
        let all = [Self::AllUsers, Self::AuthenticatedUsers, Self::LogDelivery];
        all.into_iter().find(|group| group.uri() == uri)
    }

    /// Returns whether a grant to this group counts as public access.
    pub fn is_public(self) -> bool {
        match self {
            Self::AllUsers | Self::AuthenticatedUsers => true,
            Self::LogDelivery => false,
        }
    }
}

impl Grant {
    pub fn to_account(account: &CanonicalId, permission: Permission) -> Self {
        Self { grantee: Grantee::Account(account.clone()), permission }
    }

    pub fn to_group(group: Group, permission: Permission) -> Self {
        Self { grantee: Grantee::Group(group), permission }
    }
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
