//! The settings with which a bucket limits ACLs and policies: object ownership and the public access block.

use crate::record::record_enum;

record_enum! {
    /// Says who owns an object that another account writes into the bucket, and whether ACLs are enabled.
    pub enum ObjectOwnership {
        /// The writer owns the object.
        1 => ObjectWriter,
        /// The bucket's owner owns the object if the request gives the canned ACL `bucket-owner-full-control`.
        /// Otherwise the writer does.
        2 => BucketOwnerPreferred,
        /// The bucket's owner owns all objects, and ACLs are switched off.
        3 => BucketOwnerEnforced,
    }
}

impl ObjectOwnership {
    const ALL: [Self; 3] = [Self::ObjectWriter, Self::BucketOwnerPreferred, Self::BucketOwnerEnforced];

    /// Returns the name in headers and XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ObjectWriter => "ObjectWriter",
            Self::BucketOwnerPreferred => "BucketOwnerPreferred",
            Self::BucketOwnerEnforced => "BucketOwnerEnforced",
        }
    }

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }

    /// Returns whether ACLs are enabled.
    pub fn has_acls(self) -> bool {
        self != Self::BucketOwnerEnforced
    }
}

/// The public access block of a bucket or account: four switches, all off by default. They take precedence over the
/// policy and the ACLs.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct PublicAccessBlock {
    /// Refuse requests that set a public ACL.
    pub block_public_acls: bool,
    /// Ignore ACL grants to public groups.
    pub ignore_public_acls: bool,
    /// Refuse requests that set a public policy.
    pub block_public_policy: bool,
    /// If the bucket's policy is public, the policy gives no access to callers outside the bucket's account.
    pub restrict_public_buckets: bool,
}

impl PublicAccessBlock {
    /// Returns the block with every switch that is on in either block.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self {
            block_public_acls: self.block_public_acls || other.block_public_acls,
            ignore_public_acls: self.ignore_public_acls || other.ignore_public_acls,
            block_public_policy: self.block_public_policy || other.block_public_policy,
            restrict_public_buckets: self.restrict_public_buckets || other.restrict_public_buckets,
        }
    }

    /// Returns S3's names of the switches that are on.
    pub fn names(self) -> Vec<&'static str> {
        let switches = [
            ("BlockPublicAcls", self.block_public_acls),
            ("IgnorePublicAcls", self.ignore_public_acls),
            ("BlockPublicPolicy", self.block_public_policy),
            ("RestrictPublicBuckets", self.restrict_public_buckets),
        ];
        switches.into_iter().filter_map(|(name, is_on)| is_on.then_some(name)).collect()
    }
}
