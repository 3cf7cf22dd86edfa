//! Deletes the fragments of many runs together.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::{CommandBody, GarbageDone};
use cairn_catalog::limits::GARBAGE_DONE_MAX;
use cairn_catalog::query::GarbageEntry;
use cairn_catalog::rows::{BlobPlace, GarbageId, GarbageRow};
use cairn_types::{DiskId, ShardId};
use futures::future::join_all;

use crate::collected::CollectionReport;
use crate::disks::{DiskFailure, Disks, FragmentName};
use crate::error::{CollectError, ShardStep};
use crate::places::BlobGroup;
use crate::round::Round;

/// Garbage runs of one shard, and their fragments grouped by disk.
pub(super) struct Batch<'a> {
    round: &'a Round,
    disks: &'a Disks<'a>,
    shard: ShardId,
    runs: Vec<Run>,
    fragments: BTreeMap<DiskId, Vec<FragmentName>>,
    count: usize,
}

struct Run {
    row: GarbageId,
    disks: BTreeSet<DiskId>,
    bytes: u64,
}

impl<'a> Batch<'a> {
    pub(super) fn new(round: &'a Round, disks: &'a Disks<'a>, shard: ShardId) -> Self {
        Self { round, disks, shard, runs: Vec::new(), fragments: BTreeMap::new(), count: 0 }
    }

    /// Returns the number of fragments in the batch.
    pub(super) fn fragments(&self) -> usize {
        self.count
    }

    /// Adds a run with all of its blobs to the batch. Skips the garbage rows of uploads and buckets, which must first
    /// be split into one row per run.
    pub(super) async fn gather(&mut self, entry: GarbageEntry) -> Result<(), CollectError> {
        let GarbageRow::Run(label) = &entry.row else { return Ok(()) };
        let mut blobs = entry.blobs;
        for page in 1..=entry.pages {
            match self.round.run_page(self.shard, label, page).await? {
                Some(more) => blobs.extend(more),
                // Another collector has deleted the run meanwhile.
                None => return Ok(()),
            }
        }
        for blob in &blobs {
            let deadline = self.round.call_deadline();
            self.round.places.ensure_known(&self.round.core, BlobGroup::from(blob), deadline).await?;
        }
        self.add(entry.id, &blobs);
        Ok(())
    }

    /// Deletes the fragments, then the rows of their runs. A run keeps its row if one of its disks was busy. Returns
    /// whether all runs were deleted. Empties the batch.
    pub(super) async fn finish(&mut self, collected: &mut CollectionReport) -> Result<bool, CollectError> {
        let fragments = std::mem::take(&mut self.fragments);
        let runs = std::mem::take(&mut self.runs);
        self.count = 0;
        let mut busy = BTreeSet::new();
        let deletes = fragments.iter().map(|(disk, names)| async { (*disk, self.disks.delete(*disk, names).await) });
        for (disk, result) in join_all(deletes).await {
            match result {
                Ok(()) => collected.fragments_deleted += fragments[&disk].len() as u64,
                Err(DiskFailure::Down) => {}
                Err(DiskFailure::Later(error)) => {
                    collected.fail(error);
                    busy.insert(disk);
                }
            }
        }
        let (kept, done): (Vec<Run>, Vec<Run>) = runs.into_iter().partition(|run| !run.disks.is_disjoint(&busy));
        collected.runs_kept += kept.len() as u64;
        for some in done.chunks(GARBAGE_DONE_MAX) {
            self.remove_rows(some).await?;
            collected.runs += some.len() as u64;
            collected.run_bytes += some.iter().map(|run| run.bytes).sum::<u64>();
        }
        Ok(kept.is_empty())
    }

    fn add(&mut self, row: GarbageId, blobs: &[BlobPlace]) {
        let mut run = Run { row, disks: BTreeSet::new(), bytes: 0 };
        for blob in blobs {
            run.bytes += blob.length;
            // Also delete fragments that the metadata lists as missing: a slow disk may have stored them after the
            // version was published.
            for (disk, index) in self.round.places.disks_of(BlobGroup::from(blob)) {
                run.disks.insert(disk);
                self.fragments.entry(disk).or_default().push((blob.blob, index));
                self.count += 1;
            }
        }
        self.runs.push(run);
    }

    async fn remove_rows(&self, runs: &[Run]) -> Result<(), CollectError> {
        let rows = runs.iter().map(|run| run.row).collect();
        let body = CommandBody::GarbageDone(GarbageDone { rows, ..GarbageDone::default() });
        self.round.submit(self.shard, ShardStep::FinishRows, body).await.map(drop)
    }
}
