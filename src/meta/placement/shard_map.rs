//! Finds the shard that holds a key.
//!
//! A position in the metadata key space is the bucket id (8 bytes, big-endian) followed by the bytes of the key. A
//! listing's prefix or marker can be used in place of the key. Each data shard holds one range of positions. The root
//! shard has no range.

use std::cmp::Ordering;

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BucketId, Epoch, NodeId, ShardId};

record! {
    /// A range of positions.
    #[derive(Eq)]
    pub struct ShardRange without unknown {
        /// The first position of the range.
        1 => pub start: Bytes,
        /// The first position after the range, or `None` if the range has no end.
        2 => pub end: Option<Bytes>,
    }
}

impl ShardRange {
    /// Returns whether the position of `key` in `bucket` is in the range.
    pub fn contains(&self, bucket: BucketId, key: &[u8]) -> bool {
        let before_end = |end: &Bytes| compare(bucket, key, end).is_lt();
        compare(bucket, key, &self.start).is_ge() && self.end.as_ref().is_none_or(before_end)
    }

    /// Returns whether any position of `bucket` is in the range.
    pub fn touches(&self, bucket: BucketId) -> bool {
        let ends_before = self.end.as_ref().is_some_and(|end| compare(bucket, b"", end).is_ge());
        let starts_after = self.start[..] >= after(bucket)[..];
        // `after` wraps to 0 for the highest bucket id, so `starts_after` means nothing for that bucket.
        !ends_before && (!starts_after || bucket == BucketId(u64::MAX))
    }

    /// Returns the key of `bucket` at which the range ends. A LIST continues there, in the next shard. `None` means
    /// that the range holds the rest of the bucket.
    pub fn key_end(&self, bucket: BucketId) -> Option<Bytes> {
        let end = self.end.as_ref()?;
        let id = bucket.to_be_bytes();
        end.starts_with(&id).then(|| end.slice(id.len()..))
    }
}

record! {
    /// A data shard.
    #[derive(Eq)]
    pub struct ShardInfo {
        1 => pub id: ShardId,
        2 => pub range: ShardRange,
        /// The members of the shard's Raft group.
        3 => pub members: Vec<NodeId>,
    }
}

record! {
    #[derive(Eq)]
    pub struct ShardMap {
        /// Version of the map. Only grows.
        1 => pub epoch: Epoch,
        2 => pub root_members: Vec<NodeId>,
        /// The data shards, ordered by range.
        3 => pub shards: Vec<ShardInfo>,
        /// The metadata nodes that may hold members of shards. The members are spread over these nodes.
        4 => pub hosts: Vec<NodeId>,
    }
}

impl ShardMap {
    /// Creates the map of a new cluster: `shards` data shards numbered from 1, all with the same members. Each gets an
    /// equal range of bucket ids. Bucket ids are random, so this spreads the buckets evenly.
    pub fn initial(shards: u32, members: &[NodeId]) -> Self {
        let bound = |number: u32| {
            let first = (u128::from(number) << 64) / u128::from(shards.max(1));
            Bytes::copy_from_slice(&(first as u64).to_be_bytes())
        };
        let range = |number: u32| ShardRange {
            start: if number == 0 { Bytes::new() } else { bound(number) },
            end: (number + 1 < shards).then(|| bound(number + 1)),
        };
        let shard = |number: u32| ShardInfo {
            id: ShardId(number + 1),
            range: range(number),
            members: members.to_vec(),
            ..ShardInfo::default()
        };
        let shards = (0..shards).map(shard).collect();
        Self { epoch: Epoch(1), root_members: members.to_vec(), shards, hosts: members.to_vec(), ..Self::default() }
    }

    /// Returns the shard that holds `key` of `bucket`. `None` means that the map is damaged ([`Self::is_partition`] is
    /// false).
    pub fn shard_for(&self, bucket: BucketId, key: &[u8]) -> Option<&ShardInfo> {
        let index = self.index_for(bucket, key)?;
        self.shards.get(index).filter(|shard| shard.range.contains(bucket, key))
    }

    /// Lists the shards that hold keys of `bucket`, in order, starting at the key `from`. A LIST asks them one after
    /// the other.
    pub fn shards_from(&self, bucket: BucketId, from: &[u8]) -> impl Iterator<Item = &ShardInfo> {
        let first = self.index_for(bucket, from).unwrap_or(0);
        self.shards[first..].iter().take_while(move |shard| shard.range.touches(bucket))
    }

    /// Lists the shards that hold keys of `bucket`, in order.
    pub fn shards_of(&self, bucket: BucketId) -> impl Iterator<Item = &ShardInfo> {
        self.shards_from(bucket, b"")
    }

    /// Returns the data shard `id`.
    pub fn shard(&self, id: ShardId) -> Option<&ShardInfo> {
        self.shards.iter().find(|shard| shard.id == id)
    }

    /// Returns the members of the shard `id`, which may be the root shard.
    pub fn members(&self, id: ShardId) -> Option<&[NodeId]> {
        if id == ShardId::ROOT {
            return Some(&self.root_members);
        }
        self.shard(id).map(|shard| shard.members.as_slice())
    }

    /// Returns whether every position is in exactly one range (E4 in docs/internals/invariants.md), and all shard ids,
    /// including the root shard's, are distinct.
    pub fn is_partition(&self) -> bool {
        let joins = |pair: &[ShardInfo]| pair[0].range.end.as_ref() == Some(&pair[1].range.start);
        let is_range = |shard: &ShardInfo| shard.range.end.as_ref().is_none_or(|end| shard.range.start < *end);
        let mut ids: Vec<ShardId> = self.shards.iter().map(|shard| shard.id).collect();
        ids.sort_unstable();
        ids.first().is_some_and(|id| *id != ShardId::ROOT)
            && ids.windows(2).all(|pair| pair[0] < pair[1])
            && self.shards.windows(2).all(joins)
            && self.shards.iter().all(is_range)
            && self.shards.first().is_some_and(|first| first.range.start.is_empty())
            && self.shards.last().is_some_and(|last| last.range.end.is_none())
    }

    /// Returns the index of the last shard that starts at or before the position.
    fn index_for(&self, bucket: BucketId, key: &[u8]) -> Option<usize> {
        let starts = |shard: &ShardInfo| compare(bucket, key, &shard.range.start).is_ge();
        self.shards.partition_point(starts).checked_sub(1)
    }
}

/// Compares the position of `key` in `bucket` with `bound`, without allocating the position.
fn compare(bucket: BucketId, key: &[u8], bound: &[u8]) -> Ordering {
    let id = bucket.to_be_bytes();
    let (head, tail) = bound.split_at(bound.len().min(id.len()));
    id[..].cmp(head).then_with(|| key.cmp(tail))
}

/// Returns the first position after `bucket`. Wraps to 0 after the last possible bucket id.
fn after(bucket: BucketId) -> [u8; 8] {
    bucket.0.wrapping_add(1).to_be_bytes()
}
