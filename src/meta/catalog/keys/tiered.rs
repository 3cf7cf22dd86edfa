//! Builds the keys of a shard's rows about tiers. Each begins with the table, the shard id, the tier's name and a NUL.

use bytes::Bytes;
use cairn_types::{ShardId, TierObjectId, UnixMillis};

use super::shard::with_suffix;
use super::table::Table;
use crate::rows::TierObjectState;

pub fn tier_object_key(shard: ShardId, tier: &str, id: TierObjectId) -> Bytes {
    with_suffix(Table::TierObject, shard, &[tier.as_bytes(), &[0], &id.0])
}

pub fn tier_queue_key(shard: ShardId, tier: &str, state: TierObjectState, time: UnixMillis, id: TierObjectId) -> Bytes {
    let state = match state {
        TierObjectState::Used => 1,
        TierObjectState::Intent => 2,
        TierObjectState::Wanted => 3,
        TierObjectState::Restored => 4,
        TierObjectState::Kept => 5,
        TierObjectState::Deletable => 6,
        TierObjectState::Recalled => 7,
    };
    with_suffix(Table::TierQueue, shard, &[tier.as_bytes(), &[0, state], &time.0.to_be_bytes(), &id.0])
}

pub fn tier_counts_key(shard: ShardId, tier: &str) -> Bytes {
    with_suffix(Table::TierCounts, shard, &[tier.as_bytes(), &[0]])
}
