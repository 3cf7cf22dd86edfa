//! The types for access control lists (ACLs): permissions, grantees, grants and canned ACLs.

use crate::CanonicalId;
use crate::record::{record, record_choice, record_enum};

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

impl Permission {
    /// All permissions. The `x-amz-grant-*` headers are read in this order.
    pub const ALL: [Self; 5] = [Self::Read, Self::Write, Self::ReadAcp, Self::WriteAcp, Self::FullControl];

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

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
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

record_enum! {
    /// A predefined group.
    pub enum Group {
        /// Everybody, with or without an account.
        1 => AllUsers,
        /// Every caller that has any account.
        2 => AuthenticatedUsers,
        /// The service that delivers access logs.
        3 => LogDelivery,
        /// Everybody, with the meaning that OSS gives to permissions: they open objects, and never a listing. Needs
        /// format 2.
        4 => OssUsers,
    }
}

impl Group {
    const ALL: [Self; 4] = [Self::AllUsers, Self::AuthenticatedUsers, Self::LogDelivery, Self::OssUsers];

    /// Returns the URI that stands for the group in XML.
    pub fn uri(self) -> &'static str {
        match self {
            Self::AllUsers => "http://acs.amazonaws.com/groups/global/AllUsers",
            Self::AuthenticatedUsers => "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
            Self::LogDelivery => "http://acs.amazonaws.com/groups/s3/LogDelivery",
            // Tools that search for public buckets recognise the end of the URI.
            Self::OssUsers => "urn:cairn:oss:groups/global/AllUsers",
        }
    }

    /// Inverse of [`Self::uri`].
    pub fn from_uri(uri: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.uri() == uri)
    }

    /// Returns whether a grant to this group counts as public access.
    pub fn is_public(self) -> bool {
        match self {
            Self::AllUsers | Self::AuthenticatedUsers | Self::OssUsers => true,
            Self::LogDelivery => false,
        }
    }
}

record_choice! {
    /// The receiver of a grant.
    #[derive(Eq)]
    pub enum Grantee {
        1 => Account(CanonicalId),
        2 => Group(Group),
    }
}

record! {
    /// One entry of an ACL.
    #[derive(Eq)]
    pub struct Grant without unknown {
        1 => pub grantee: Grantee,
        2 => pub permission: Permission,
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

/// A predefined ("canned") ACL, as named in the header `x-amz-acl`. The owner always has full control; the variants add
/// rights for others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum CannedAcl {
    Private,
    /// Everybody may read.
    PublicRead,
    /// Everybody may read and write.
    PublicReadWrite,
    /// Every caller with an account may read.
    AuthenticatedRead,
    /// On AWS, this lets Amazon EC2 read. Cairn has no such service, so the ACL equals [`Self::Private`].
    AwsExecRead,
    /// The bucket's owner may read the object.
    BucketOwnerRead,
    /// The bucket's owner has full control of the object.
    BucketOwnerFullControl,
    /// The service that delivers access logs may write to the bucket and read its ACL.
    LogDeliveryWrite,
}

impl CannedAcl {
    pub const ALL: [Self; 8] = [
        Self::Private,
        Self::PublicRead,
        Self::PublicReadWrite,
        Self::AuthenticatedRead,
        Self::AwsExecRead,
        Self::BucketOwnerRead,
        Self::BucketOwnerFullControl,
        Self::LogDeliveryWrite,
    ];

    /// Returns the name in `x-amz-acl`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Private => "private",
            Self::PublicRead => "public-read",
            Self::PublicReadWrite => "public-read-write",
            Self::AuthenticatedRead => "authenticated-read",
            Self::AwsExecRead => "aws-exec-read",
            Self::BucketOwnerRead => "bucket-owner-read",
            Self::BucketOwnerFullControl => "bucket-owner-full-control",
            Self::LogDeliveryWrite => "log-delivery-write",
        }
    }

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }
}

/// An ACL of OSS, as named in `x-oss-acl` and `x-oss-object-acl`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OssAcl {
    /// The object has no ACL of its own, and follows its bucket.
    Default,
    Private,
    /// Everybody may read the objects.
    PublicRead,
    /// Everybody may read, write and delete the objects.
    PublicReadWrite,
}

impl OssAcl {
    pub const ALL: [Self; 4] = [Self::Default, Self::Private, Self::PublicRead, Self::PublicReadWrite];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Default => "default",
            Self::Private => "private",
            Self::PublicRead => "public-read",
            Self::PublicReadWrite => "public-read-write",
        }
    }

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }

    pub fn is_public(self) -> bool {
        matches!(self, Self::PublicRead | Self::PublicReadWrite)
    }
}
