//! Commands that divide a quota among the data shards.

use cairn_types::record::record;
use cairn_types::{BucketId, CanonicalId};

use crate::rows::{Amount, QuotaHolder};

record! {
    /// Gives an account an unlimited slice in this shard, unless the account has a slice already.
    pub struct OpenSlice {
        1 => pub account: CanonicalId,
    }
}

record! {
    /// Names the owner of a bucket. If the owner has a slice in this shard, the bucket counts in it from now on.
    pub struct NameOwner {
        1 => pub bucket: BucketId,
        2 => pub owner: CanonicalId,
    }
}

record! {
    /// The first step of a division: shrinks a slice, and ends all divisions with lower rounds.
    pub struct TakeSlice {
        1 => pub holder: QuotaHolder,
        /// Must be higher than the slice's round.
        2 => pub round: u64,
        /// The shard keeps at most this amount.
        3 => pub keep: Amount,
    }
}

record! {
    /// The second step of a division: enlarges a slice. Every shard must have accepted the round's `TakeSlice`.
    pub struct GiveSlice {
        1 => pub holder: QuotaHolder,
        /// Must equal the slice's round.
        2 => pub round: u64,
        3 => pub granted: Amount,
    }
}
