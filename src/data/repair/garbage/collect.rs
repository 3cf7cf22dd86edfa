//! Deletes the runs (lists of blobs) that are on the garbage table: first their fragments, then their rows.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::GarbageDone;
use cairn_catalog::limits::GARBAGE_DONE_MAX;
use cairn_catalog::query::GarbageEntry;
use cairn_catalog::rows::{BlobPlace, GarbageId, GarbageRow};
use cairn_types::{DiskId, FragmentId, LogIndex, ShardId};
use futures::future::join_all;

use super::readers::collectable_to;
use super::{GarbageSnapshot, list};
use crate::disks::{DiskFailure, Disks};
use crate::error::{CollectError, ShardStep};
use crate::limits::{FRAGMENTS_PER_BATCH, OLDEST_READS_MAX, READERS_AWAITED_MAX};
use crate::places::BlobGroup;
use crate::report::CollectionReport;
use crate::round::Round;

/// Deletes the runs that were garbage at the time of `snapshot`, in every shard. Keeps runs that an open read still
/// needs.
pub(crate) async fn collect(round: &Round, snapshot: &GarbageSnapshot) -> CollectionReport {
    let mut collected = CollectionReport::default();
    let disks = round.disks();
    let oldest = oldest_reads(round).await.map_err(|error| collected.fail(error)).ok();
    for (shard, at) in &snapshot.to {
        // If the oldest read is unknown, assume that a read has been open since the beginning of the log.
        let oldest_read = oldest.as_ref().map_or(Some(LogIndex(0)), |oldest| oldest.get(shard).copied());
        let now = round.core.context.clock.now();
        let aged = round.core.progress(*shard, |progress| progress.past_positions.older_than(now, READERS_AWAITED_MAX));
        let to = collectable_to(*at, oldest_read, aged);
        let mut shard_collector =
            ShardCollector { round, disks: &disks, shard: *shard, to, collected: CollectionReport::default() };
        let result = shard_collector.collect().await;
        shard_collector.collected.take(result);
        collected.add(shard_collector.collected);
    }
    collected.disks_down.extend(disks.down());
    collected
}

async fn oldest_reads(round: &Round) -> Result<BTreeMap<ShardId, LogIndex>, CollectError> {
    let until = round.deadline.min(round.core.context.clock.now() + OLDEST_READS_MAX);
    round.core.client.oldest_reads(until).await.map_err(CollectError::OldestReads)
}

struct ShardCollector<'a> {
    round: &'a Round,
    disks: &'a Disks<'a>,
    shard: ShardId,
    /// Garbage created up to this log index may be deleted.
    to: LogIndex,
    collected: CollectionReport,
}

impl ShardCollector<'_> {
    async fn collect(&mut self) -> Result<(), CollectError> {
        let (core, shard) = (&self.round.core, self.shard);
        // Clear `has_garbage`. It is set again below if garbage remains, or by another task that finds new garbage in
        // the meantime.
        let had_garbage = core.progress(shard, |progress| std::mem::take(&mut progress.has_garbage));
        // `Ok(true)` means that some garbage had to be kept.
        let result = match (had_garbage, self.to) {
            (false, _) => Ok(false),
            (true, LogIndex(0)) => Ok(true),
            (true, _) => self.collect_rows().await,
        };
        // Whether the collector has seen garbage that is too new to be deleted now.
        let newer = core.progress(shard, |progress| progress.unrolled_to.index > self.to);
        let is_left = *result.as_ref().unwrap_or(&true) || newer;
        core.progress(shard, |progress| progress.has_garbage |= had_garbage && is_left);
        self.collected.shards_awaiting_readers += u64::from(had_garbage && newer);
        result.map(drop)
    }

    /// Deletes the garbage runs up to the log index `self.to`. Returns whether any of them had to be kept.
    async fn collect_rows(&mut self) -> Result<bool, CollectError> {
        let mut after = GarbageId::default();
        let mut batch = Batch::new(self.round, self.disks, self.shard);
        let mut is_left = false;
        loop {
            let (page, _) = list(self.round, self.shard, after, self.to.next()).await?;
            after = page.entries.last().map_or(after, |entry| entry.id);
            for entry in page.entries {
                is_left |= !self.gather(&mut batch, entry).await?;
                if batch.fragments() >= FRAGMENTS_PER_BATCH {
                    is_left |= !batch.finish(&mut self.collected).await?;
                }
            }
            is_left |= !batch.finish(&mut self.collected).await?;
            if !page.more {
                return Ok(is_left);
            }
        }
    }

    /// Adds a run to the batch. Returns `false` if the run is postponed to a later round because its placement group is
    /// not in the map. The other runs are still collected.
    async fn gather(&mut self, batch: &mut Batch<'_>, entry: GarbageEntry) -> Result<bool, CollectError> {
        match batch.gather(entry).await {
            Ok(()) => Ok(true),
            Err(error @ CollectError::UnknownGroup { .. }) => {
                self.collected.fail(error);
                self.collected.runs_kept += 1;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Garbage runs of one shard, and their fragments grouped by disk.
struct Batch<'a> {
    round: &'a Round,
    disks: &'a Disks<'a>,
    shard: ShardId,
    runs: Vec<Run>,
    fragments: BTreeMap<DiskId, Vec<FragmentId>>,
    count: usize,
}

struct Run {
    row: GarbageId,
    disks: BTreeSet<DiskId>,
    bytes: u64,
}

impl<'a> Batch<'a> {
    fn new(round: &'a Round, disks: &'a Disks<'a>, shard: ShardId) -> Self {
        Self { round, disks, shard, runs: Vec::new(), fragments: BTreeMap::new(), count: 0 }
    }

    /// Returns the number of fragments in the batch.
    fn fragments(&self) -> usize {
        self.count
    }

    /// Adds a run with all of its blobs to the batch. Skips the garbage rows of uploads and buckets, which must first
    /// be split into one row per run.
    async fn gather(&mut self, entry: GarbageEntry) -> Result<(), CollectError> {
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
            match self.round.places.ensure_known(&self.round.core, BlobGroup::from(blob), deadline).await {
                // Only the members that were lost before a recovery knew this group. The sweep finds its fragments.
                Err(CollectError::UnknownGroup { epoch, .. }) if epoch < self.round.places.restored_epoch() => {}
                known => known?,
            }
        }
        self.add(entry.id, &blobs);
        Ok(())
    }

    /// Deletes the fragments, then the rows of their runs. A disk can be up and still fail to delete fragments, for
    /// example because it is busy. The runs of these fragments keep their rows. Returns whether all runs were deleted.
    /// Empties the batch.
    async fn finish(&mut self, collected: &mut CollectionReport) -> Result<bool, CollectError> {
        let fragments = std::mem::take(&mut self.fragments);
        let runs = std::mem::take(&mut self.runs);
        self.count = 0;
        let mut busy = BTreeSet::new();
        let deletes = fragments.iter().map(|(disk, ids)| async { (*disk, self.disks.delete(*disk, ids).await) });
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
                self.fragments.entry(disk).or_default().push(FragmentId::new(blob.blob, index));
                self.count += 1;
            }
        }
        self.runs.push(run);
    }

    async fn remove_rows(&self, runs: &[Run]) -> Result<(), CollectError> {
        let rows = runs.iter().map(|run| run.row).collect();
        let command = GarbageDone { rows, ..GarbageDone::default() };
        self.round.submit(self.shard, ShardStep::FinishRows, command).await.map(drop)
    }
}
