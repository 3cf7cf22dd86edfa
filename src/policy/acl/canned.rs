//! Canned ACLs: predefined ACLs that a request sets by name.

use cairn_types::CanonicalId;

use super::{Acl, AclError, Grant, Group, Permission};

/// The value of the header `x-amz-acl`. The owner always has full control; the variants add rights for others.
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

/// The resource that gets an ACL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AclTarget<'a> {
    Bucket { owner: &'a CanonicalId },
    Object { owner: &'a CanonicalId, bucket_owner: &'a CanonicalId },
}

impl CannedAcl {
    pub const ALL: &[Self] = &[
        Self::Private,
        Self::PublicRead,
        Self::PublicReadWrite,
        Self::AuthenticatedRead,
        Self::AwsExecRead,
        Self::BucketOwnerRead,
        Self::BucketOwnerFullControl,
        Self::LogDeliveryWrite,
    ];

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

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|canned| canned.as_str() == text)
    }

    /// Returns the grants of this ACL for `target`. For a bucket, the grants to the bucket's owner are left out, as in
    /// S3: the owner has full control already.
    ///
    /// # Errors
    /// Fails if `log-delivery-write` is applied to an object. It is valid only for buckets.
    pub fn acl(self, target: AclTarget<'_>) -> Result<Acl, AclError> {
        let (owner, bucket_owner) = match target {
            AclTarget::Bucket { owner } => (owner, None),
            AclTarget::Object { owner, bucket_owner } => (owner, Some(bucket_owner)),
        };
        let to_bucket_owner = |permission| {
            let other = bucket_owner.filter(|bucket_owner| *bucket_owner != owner);
            other.map(|account| Grant::to_account(account, permission)).into_iter().collect::<Vec<_>>()
        };
        let more = match self {
            Self::Private | Self::AwsExecRead => Vec::new(),
            Self::PublicRead => vec![Grant::to_group(Group::AllUsers, Permission::Read)],
            Self::PublicReadWrite => [Permission::Read, Permission::Write]
                .map(|permission| Grant::to_group(Group::AllUsers, permission))
                .to_vec(),
            Self::AuthenticatedRead => vec![Grant::to_group(Group::AuthenticatedUsers, Permission::Read)],
            Self::BucketOwnerRead => to_bucket_owner(Permission::Read),
            Self::BucketOwnerFullControl => to_bucket_owner(Permission::FullControl),
            Self::LogDeliveryWrite if bucket_owner.is_some() => return Err(AclError::NotOfObjects),
            Self::LogDeliveryWrite => [Permission::Write, Permission::ReadAcp]
                .map(|permission| Grant::to_group(Group::LogDelivery, permission))
                .to_vec(),
        };
        let mut acl = Acl::private(owner);
        acl.grants.extend(more);
        Ok(acl)
    }
}
