//! Splits the garbage row of an upload or a bucket into one row per run. This is called "unrolling".
//!
//! New rows are always appended to the table, including the rows that unrolling creates. So a single pass in ascending
//! order visits every row. Unrolling deletes no fragment and therefore does not wait for readers.

use cairn_catalog::command::UnrollGarbage;
use cairn_catalog::rows::{GarbageId, GarbageRow};
use cairn_types::{LogIndex, ShardId};

use super::{GarbageSnapshot, Progress, list};
use crate::error::{CollectError, ShardStep};
use crate::limits::UNROLL_STEPS_MAX;
use crate::report::CollectionReport;
use crate::round::Round;

/// Unrolls the garbage rows of every shard. Returns a snapshot of the garbage that exists now.
pub(crate) async fn unroll(round: &Round, collected: &mut CollectionReport) -> GarbageSnapshot {
    let mut to = std::collections::BTreeMap::new();
    for shard in &round.shards {
        match unroll_shard(round, *shard, collected).await {
            Ok(at) => {
                to.insert(*shard, at);
            }
            Err(error) => collected.fail(error),
        }
    }
    GarbageSnapshot { since: round.core.context.clock.now(), to }
}

/// Unrolls the new rows of one shard. Returns a log index: all garbage created up to that index is now unrolled.
async fn unroll_shard(
    round: &Round,
    shard: ShardId,
    collected: &mut CollectionReport,
) -> Result<LogIndex, CollectError> {
    let (core, restored_epoch) = (&round.core, round.places.restored_epoch());
    let mut after = core.progress(shard, |progress| {
        if progress.restored_epoch < restored_epoch {
            *progress = Progress { restored_epoch, ..Progress::default() };
        }
        progress.unrolled_to
    });
    loop {
        let (page, at) = list(round, shard, after, LogIndex(0)).await?;
        let mut unrolled = 0;
        for entry in &page.entries {
            if !matches!(entry.row, GarbageRow::Run(_)) {
                unroll_row(round, shard, entry.id).await?;
                unrolled += 1;
            }
            after = entry.id;
            core.progress(shard, |progress| {
                // If the epochs differ, a restore happened during this round. The round has not seen the garbage rows
                // that the restore brought back, so it must not mark them as unrolled.
                if progress.restored_epoch == restored_epoch {
                    progress.unrolled_to = progress.unrolled_to.max(entry.id);
                }
                progress.has_garbage = true;
            });
        }
        collected.rows_unrolled += unrolled;
        // Unrolling appends new rows, so list again even after the last page if any row was unrolled.
        if !page.more && unrolled == 0 {
            core.progress(shard, |progress| progress.past_positions.note(core.context.clock.now(), at));
            return Ok(at);
        }
    }
}

async fn unroll_row(round: &Round, shard: ShardId, row: GarbageId) -> Result<(), CollectError> {
    for _ in 0..UNROLL_STEPS_MAX {
        if !round.submit(shard, ShardStep::Unroll, UnrollGarbage { row }).await?.more {
            return Ok(());
        }
    }
    Err(CollectError::Deadline)
}
