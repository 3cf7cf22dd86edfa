//! The row that records a shard's last applied entry (docs/formats/raft.md).

use bytes::Bytes;
use cairn_catalog::keys::{ShardContext, prefix_range, shard_ranges};
use cairn_types::ShardId;
use cairn_types::record::record;
use std::ops::Range;

use crate::raft::{LogIdRecord, StoredMembershipRecord};

/// Number of the table that holds each shard's `AppliedRow`. Tables from 128 up belong to the storage layer, not to the
/// catalog.
const APPLIED_TABLE: u8 = 128;

record! {
    /// The last entry that a shard has applied.
    #[derive(Eq)]
    pub struct AppliedRow {
        1 => pub applied: Option<LogIdRecord>,
        /// Members of the shard as of that entry.
        2 => pub membership: StoredMembershipRecord,
    }
}

pub(crate) fn applied_key(shard: ShardId) -> Bytes {
    applied_prefix(shard).into()
}

fn applied_prefix(shard: ShardId) -> Vec<u8> {
    let mut raw = vec![APPLIED_TABLE];
    raw.extend_from_slice(&shard.to_be_bytes());
    raw
}

/// Returns the key ranges of all rows of a shard, its [`AppliedRow`] included, in the order of keys.
pub(crate) fn row_ranges(context: &ShardContext) -> Vec<Range<Bytes>> {
    let mut ranges = shard_ranges(context);
    ranges.push(prefix_range(applied_prefix(context.shard)));
    ranges.sort_by(|left, right| left.start.cmp(&right.start));
    ranges
}
