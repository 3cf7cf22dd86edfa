//! The canned ACLs of the `x-amz-acl` header.

use crate::error::S3Error;

/// A predefined ACL, selected by name. The owner always has full control.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CannedAcl {
    /// Only the owner has access.
    Private,
    /// Everyone may read.
    PublicRead,
    /// Everyone may read and write.
    PublicReadWrite,
    /// Everyone with an account may read.
    AuthenticatedRead,
    /// Amazon EC2 may read. Outside AWS there is no EC2, so this ACL grants nothing extra.
    AwsExecRead,
    /// The owner of the bucket may read.
    BucketOwnerRead,
    /// The owner of the bucket may do everything.
    BucketOwnerFullControl,
    /// The log delivery group may write objects and read the ACL.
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

    /// # Errors
    ///
    /// `InvalidArgument` for an unknown name.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let known = Self::ALL.into_iter().find(|known| known.as_str() == text);
        known.ok_or_else(|| S3Error::invalid_argument("x-amz-acl", text, "Invalid canned ACL"))
    }
}
