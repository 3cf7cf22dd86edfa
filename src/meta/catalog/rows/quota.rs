//! Quotas, and their *slices*: the parts of a quota that single data shards may fill.

use std::fmt;

use cairn_types::record::{record, record_choice, record_enum};
use cairn_types::{BucketId, CanonicalId};

use super::bucket::BucketSettings;
use super::share::Usage;

record! {
    /// The bounds of a bucket or an account. An absent value means no bound.
    #[derive(Eq)]
    pub struct Quota {
        1 => pub bytes: Option<u64>,
        2 => pub objects: Option<u64>,
        /// Only accounts have this bound.
        3 => pub buckets: Option<u64>,
    }
}

record_choice! {
    /// The bucket or account that a quota bounds.
    #[derive(Eq, PartialOrd, Ord)]
    pub enum QuotaHolder {
        1 => Bucket(BucketId),
        2 => Account(CanonicalId),
    }
}

record! {
    /// An amount of data, as quotas count it.
    #[derive(Copy, Eq)]
    pub struct Amount without unknown {
        /// The size of versions, and of the parts of open uploads.
        1 => pub bytes: u64,
        /// The number of versions and open uploads. Delete markers are free, so that deletes always work.
        2 => pub objects: u64,
    }
}

record! {
    /// One data shard's part of a quota.
    #[derive(Eq)]
    pub struct Slice {
        /// The holder's data in this shard.
        1 => pub used: Amount,
        /// No command raises `used` above this amount.
        2 => pub granted: Amount,
        /// The number of the last division of the quota that has reached this shard; 0 before the first.
        3 => pub round: u64,
    }
}

record! {
    /// A write that does not fit into a slice.
    #[derive(Eq)]
    pub struct Shortfall {
        1 => pub holder: QuotaHolder,
        /// The amount that the write would add.
        2 => pub added: Amount,
    }
}

record_enum! {
    /// The bound that a write would pass.
    pub enum QuotaBound {
        1 => BucketBytes,
        2 => BucketObjects,
        3 => AccountBytes,
        4 => AccountObjects,
        5 => AccountBuckets,
    }
}

impl Quota {
    /// Returns the bounds that a bucket obeys in this region.
    pub fn of_bucket(settings: &BucketSettings) -> Self {
        let (local, shared) = (settings.local_quota.as_deref().cloned().unwrap_or_default(), Self::shared(settings));
        Self { bytes: local.bytes.or(shared.bytes), objects: local.objects.or(shared.objects), ..Self::default() }
    }

    /// Returns the bounds of a bucket that are copied between regions.
    pub fn shared(settings: &BucketSettings) -> Self {
        Self { bytes: settings.quota_bytes, objects: settings.quota_objects, ..Self::default() }
    }

    /// Returns the amount that the data shards divide among them.
    pub fn amount(&self) -> Amount {
        Amount { bytes: self.bytes.unwrap_or(u64::MAX), objects: self.objects.unwrap_or(u64::MAX) }
    }
}

impl Amount {
    pub const UNLIMITED: Self = Self { bytes: u64::MAX, objects: u64::MAX };

    pub fn of_usage(usage: &Usage) -> Self {
        let bytes = usage.bytes.values().copied().fold(usage.part_bytes, u64::saturating_add);
        Self { bytes, objects: usage.versions + usage.uploads }
    }

    pub fn plus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    /// Subtracts, and stops at 0.
    pub fn minus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_sub)
    }

    /// Applies `operation` to the bytes of both amounts, and to their objects.
    pub fn combine(self, other: Self, operation: impl Fn(u64, u64) -> u64) -> Self {
        Self { bytes: operation(self.bytes, other.bytes), objects: operation(self.objects, other.objects) }
    }
}

impl Slice {
    pub fn unlimited(used: Amount) -> Self {
        Self { used, granted: Amount::UNLIMITED, ..Self::default() }
    }

    /// Returns whether a write may add this amount. A write that adds nothing fits even into an overfull slice.
    pub fn has_room_for(&self, added: Amount) -> bool {
        added.minus(self.granted.minus(self.used)) == Amount::default()
    }
}

impl fmt::Display for QuotaBound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BucketBytes => "the bucket's quota of bytes",
            Self::BucketObjects => "the bucket's quota of objects",
            Self::AccountBytes => "the bucket owner's quota of bytes",
            Self::AccountObjects => "the bucket owner's quota of objects",
            Self::AccountBuckets => "the account's quota of buckets",
        })
    }
}
