//! A shard's row about itself, with the range of object keys that the shard owns.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BucketId, RegionNumber};

use crate::keys::{KeyPosition, KeyRange};

record! {
    /// A shard's row about itself. Every command needs these facts, so they share one row.
    #[derive(Eq)]
    pub struct ShardRow {
        /// The shard's object keys; absent in the root shard, and in a shard whose range is not set yet.
        1 => pub range: Option<RangeRow>,
        /// The region number in the `VersionOrder` of new versions. The root shard has its number in `ClusterRow`.
        2 => pub region: RegionNumber,
        /// A new number after each recovery or restore of the shard, which may have lost commands; 0 before the first.
        3 => pub recovery_mark: u64,
    }
}

record! {
    /// The range of a shard's object keys. A position is a bucket id (8 bytes) followed by the bytes of an object key.
    /// An empty position means the start of the key space.
    #[derive(Eq)]
    pub struct RangeRow without unknown {
        /// First position in the range.
        1 => pub start: Bytes,
        /// First position after the range; absent if the range has no end.
        2 => pub end: Option<Bytes>,
    }
}

impl RangeRow {
    /// Returns the empty range. It is used for the root shard, and for a shard whose range is not set yet.
    pub fn none() -> Self {
        Self { start: Bytes::new(), end: Some(Bytes::new()) }
    }

    /// Returns the range; `None` if a position is damaged.
    pub fn key_range(&self) -> Option<KeyRange> {
        let start = position(&self.start)?;
        let end = match &self.end {
            Some(end) => Some(position(end)?),
            None => None,
        };
        Some(KeyRange { start, end })
    }
}

fn position(raw: &Bytes) -> Option<KeyPosition> {
    if raw.is_empty() {
        return Some(KeyPosition::default());
    }
    let bucket = raw.get(..8)?.try_into().ok()?;
    Some(KeyPosition::new(BucketId(u64::from_be_bytes(bucket)), raw.slice(8..)))
}
