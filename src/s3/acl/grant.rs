//! A grant in an ACL.

use crate::error::S3Error;

/// A permission that an ACL can grant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Permission {
    /// All other permissions together.
    FullControl,
    /// To write objects in a bucket.
    Write,
    /// To write the ACL.
    WriteAcp,
    /// To list a bucket or read an object.
    Read,
    /// To read the ACL.
    ReadAcp,
}

/// A predefined group of callers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum AclGroup {
    /// Everyone, including anonymous callers.
    AllUsers,
    /// Everyone with an account.
    AuthenticatedUsers,
    /// The service that delivers access logs.
    LogDelivery,
}

/// The receiver of a grant, as the request names it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Grantee {
    /// An account by its canonical id.
    Canonical(String),
    /// An account by its e-mail address.
    Email(String),
    Group(AclGroup),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Grant {
    pub grantee: Grantee,
    pub permission: Permission,
}

impl Permission {
    /// All permissions. The `x-amz-grant-*` headers are read in this order.
    pub const ALL: [Self; 5] = [Self::Read, Self::Write, Self::ReadAcp, Self::WriteAcp, Self::FullControl];

    /// Returns the name used in XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::FullControl => "FULL_CONTROL",
            Self::Write => "WRITE",
            Self::WriteAcp => "WRITE_ACP",
            Self::Read => "READ",
            Self::ReadAcp => "READ_ACP",
        }
    }

    /// Returns the name of the header that grants this permission.
    pub fn header_name(self) -> &'static str {
        match self {
            Self::FullControl => "x-amz-grant-full-control",
            Self::Write => "x-amz-grant-write",
            Self::WriteAcp => "x-amz-grant-write-acp",
            Self::Read => "x-amz-grant-read",
            Self::ReadAcp => "x-amz-grant-read-acp",
        }
    }
}

impl AclGroup {
    const ALL: [Self; 3] = [Self::AllUsers, Self::AuthenticatedUsers, Self::LogDelivery];

    /// Returns the URI of the group.
    pub fn uri(self) -> &'static str {
        match self {
            Self::AllUsers => "http://acs.amazonaws.com/groups/global/AllUsers",
            Self::AuthenticatedUsers => "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
            Self::LogDelivery => "http://acs.amazonaws.com/groups/s3/LogDelivery",
        }
    }

    /// Finds the group with this URI.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for an unknown URI.
    pub fn parse(uri: &str) -> Result<Self, S3Error> {
        let known = Self::ALL.into_iter().find(|known| known.uri() == uri);
        known.ok_or_else(|| S3Error::invalid_argument("uri", uri, "Invalid group uri"))
    }
}
