//! Deletes garbage runs: first the fragments, then the rows.

use std::collections::BTreeMap;

use cairn_catalog::query::GarbageEntry;
use cairn_catalog::rows::GarbageId;
use cairn_types::{LogIndex, ShardId};

use super::batch::Batch;
use super::readers::collectable_to;
use super::{GarbageSnapshot, list};
use crate::collected::CollectionReport;
use crate::disks::Disks;
use crate::error::CollectError;
use crate::limits::{FRAGMENTS_PER_BATCH, OLDEST_READS_MAX, READERS_AWAITED_MAX};
use crate::round::Round;

/// Deletes, in every shard, the runs that were garbage at the time of `snapshot` and that no open read needs.
pub(crate) async fn collect(round: &Round, snapshot: &GarbageSnapshot) -> CollectionReport {
    let mut collected = CollectionReport::default();
    let disks = round.disks();
    let oldest = oldest_reads(round).await.map_err(|error| collected.fail(error)).ok();
    for (shard, at) in &snapshot.to {
        // If the oldest read is unknown, assume one that began before everything else.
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
        let result = match (had_garbage, self.to) {
            (false, _) => Ok(false),
            (true, LogIndex(0)) => Ok(true),
            (true, _) => self.collect_rows().await,
        };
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
