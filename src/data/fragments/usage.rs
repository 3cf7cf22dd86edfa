//! Reports the space usage and content of a disk. The numbers are exact and come from the in-memory tables, so they
//! need no disk read.

use cairn_journal::FileId;
use cairn_types::{Digest128, GroupId};

use crate::rows::SegmentRow;
use crate::store::FragmentStore;

/// Space used on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoreUsage {
    /// Number of segments.
    pub segments: u64,
    /// Number of fragments, without deleted ones.
    pub fragments: u64,
    /// Payload bytes of these fragments.
    pub payload_bytes: u64,
    /// Bytes of the *live* records, which compaction must keep. These are the fragments, the tombstones (records of
    /// deletes) that are still needed, and one record with the lowest blob numbers and epochs that the disk accepts.
    pub live_bytes: u64,
    /// Bytes of all other records. Compaction frees them.
    pub dead_bytes: u64,
}

/// Space used in a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentUsage {
    pub segment: FileId,
    /// Whether the segment is sealed (takes no more writes) and completely indexed. Otherwise the numbers below may
    /// still change.
    pub is_settled: bool,
    /// Bytes of all records.
    pub record_bytes: u64,
    /// Bytes of the live records.
    pub live_bytes: u64,
    pub is_damaged: bool,
    /// Whether all live records are damaged.
    pub is_all_damaged: bool,
}

impl SegmentUsage {
    /// Returns whether at most `percent` of the segment's record bytes belong to live records.
    pub fn is_live_up_to(&self, percent: u64) -> bool {
        self.live_bytes * 100 <= self.record_bytes * percent
    }
}

/// Summary of a disk's fragments in one placement group. Two disks of a group have equal summaries if and only if they
/// hold the same blobs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct GroupContent {
    /// Number of fragments.
    pub fragments: u64,
    /// Sum of the hashes of their blob ids.
    pub set: Digest128,
}

impl FragmentStore {
    /// Returns the space used on the disk.
    pub fn usage(&self) -> StoreUsage {
        self.index.tables(|tables| {
            let sum = |field: fn(&SegmentRow) -> u64| tables.segments.values().map(field).sum::<u64>();
            let live_bytes = sum(|segment| segment.live_bytes);
            StoreUsage {
                segments: tables.segments.len() as u64,
                fragments: tables.groups.values().map(|group| group.fragments).sum(),
                payload_bytes: sum(|segment| segment.payload_bytes),
                live_bytes,
                dead_bytes: sum(|segment| segment.record_bytes).saturating_sub(live_bytes),
            }
        })
    }

    /// Returns the space used in each segment.
    pub fn segments(&self) -> Vec<SegmentUsage> {
        let files = self.journal.files();
        let of = |file: FileId| {
            let row = self.index.tables(|tables| tables.segments.get(&file).cloned()).unwrap_or_default();
            SegmentUsage {
                segment: file,
                is_settled: self.is_settled(file),
                record_bytes: row.record_bytes,
                live_bytes: row.live_bytes,
                is_damaged: row.is_damaged,
                is_all_damaged: row.is_all_damaged,
            }
        };
        files.into_iter().map(of).collect()
    }

    /// Returns whether a segment is sealed (takes no more writes) and completely indexed.
    pub(crate) fn is_settled(&self, segment: FileId) -> bool {
        // Check `is_sealed` first: once a segment is sealed, all its records have been queued for the index.
        self.journal.is_sealed(segment) && self.index.tables(|tables| tables.has_all_of(segment))
    }

    /// Returns the summary of `group`.
    pub fn group(&self, group: GroupId) -> GroupContent {
        let row = self.index.tables(|tables| tables.groups.get(&group).copied()).unwrap_or_default();
        GroupContent { fragments: row.fragments, set: row.set }
    }

    /// Returns the summary of every group that has a fragment on this disk.
    pub fn groups(&self) -> Vec<(GroupId, GroupContent)> {
        let content = |fragments, set| GroupContent { fragments, set };
        self.index.tables(|tables| {
            tables.groups.iter().map(|(group, row)| (*group, content(row.fragments, row.set))).collect()
        })
    }

    /// Returns the bytes that new segments may use: free space of the device plus spare segment files.
    pub async fn free_bytes(&self) -> std::io::Result<u64> {
        self.journal.free_bytes().await
    }
}
