//! The result of one round (one pass over shards and disks) of the garbage collector.

use std::collections::BTreeSet;

use cairn_types::DiskId;

use crate::error::CollectError;
use crate::limits::FAILURES_NAMED_MAX;

/// The work that a round of garbage collection did, and its failures.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct CollectionReport {
    /// Garbage rows that stood for an entire upload or bucket, and were split into one row per run ("unrolled").
    pub rows_unrolled: u64,
    /// Garbage runs that were deleted.
    pub runs: u64,
    /// Stored bytes of the deleted runs, without parity.
    pub run_bytes: u64,
    /// Fragments of garbage runs that disks were told to delete. Some of them never existed.
    pub fragments_deleted: u64,
    /// Fragments that the sweep (the search of the disks for unreferenced fragments) checked.
    pub fragments_swept: u64,
    /// Fragments that the sweep deleted.
    pub orphans_deleted: u64,
    /// Payload bytes of the orphans that the sweep deleted.
    pub orphan_bytes: u64,
    /// Fragments that were listed as missing, but were found on their disks and are now recorded as present.
    pub cleared: u64,
    /// Garbage runs that were postponed to a later round, because a disk is busy or their placement group is not in the
    /// map.
    pub runs_kept: u64,
    /// Number of shards that keep some garbage for now, because reads in progress may still need it.
    pub shards_awaiting_readers: u64,
    /// Disks that were skipped because they are down or fenced. A later sweep finds the garbage that remains on them.
    pub disks_down: BTreeSet<DiskId>,
    /// The first failures, at most [`FAILURES_NAMED_MAX`].
    pub failed: Vec<CollectError>,
    /// Number of all failures.
    pub failures: u64,
}

impl CollectionReport {
    /// Returns whether every shard and every disk that is up was processed.
    pub fn is_complete(&self) -> bool {
        self.failures == 0
    }

    /// Returns whether the round changed anything.
    pub(crate) fn did_something(&self) -> bool {
        self.rows_unrolled + self.runs + self.orphans_deleted + self.cleared > 0
    }

    /// Returns the result of a round that could not begin.
    pub(crate) fn failed(error: CollectError) -> Self {
        let mut collected = Self::default();
        collected.fail(error);
        collected
    }

    pub(crate) fn fail(&mut self, error: CollectError) {
        self.failures += 1;
        if self.failed.len() < FAILURES_NAMED_MAX {
            self.failed.push(error);
        }
    }

    /// Adds the failure of a step, if it failed.
    pub(crate) fn take(&mut self, result: Result<(), CollectError>) {
        if let Err(error) = result {
            self.fail(error);
        }
    }

    /// Adds the result of another part of the round.
    pub(crate) fn add(&mut self, other: Self) {
        self.rows_unrolled += other.rows_unrolled;
        self.runs += other.runs;
        self.run_bytes += other.run_bytes;
        self.fragments_deleted += other.fragments_deleted;
        self.fragments_swept += other.fragments_swept;
        self.orphans_deleted += other.orphans_deleted;
        self.orphan_bytes += other.orphan_bytes;
        self.cleared += other.cleared;
        self.runs_kept += other.runs_kept;
        self.shards_awaiting_readers += other.shards_awaiting_readers;
        self.disks_down.extend(other.disks_down);
        self.failures += other.failures;
        let room = FAILURES_NAMED_MAX.saturating_sub(self.failed.len());
        self.failed.extend(other.failed.into_iter().take(room));
    }
}
