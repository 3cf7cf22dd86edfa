//! Deletes the runs that are listed in the shards' garbage tables. A run is the list of blobs of one body or part.
//!
//! # Invariants
//! Once a garbage row owns a run, no version or part can ever own that run again, so its fragments may be deleted at
//! any time (D5 and E2 in `docs/internals/invariants.md`). The run's row is removed last, after all reachable disks of
//! the group have durably deleted the run's fragments. The collector does not wait for disks that are down. When such a
//! disk is back, the sweep finds that no row names the run's fragments, and deletes them.
//!
//! # Readers
//! Deletion waits for reads that began before the run became garbage, so that these reads can finish. A process reports
//! its open reads each time it renews its session. So new garbage is first kept for a grace period, in which these
//! reports arrive. Then the collector asks for the oldest open reads, and deletes only runs that became garbage before
//! the oldest read began. After one day, the collector no longer waits for readers.
//!
//! # Crash
//! This module stores nothing of its own. A new process begins with the first garbage row.

mod collect;
mod readers;
mod unroll;

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::query::{GarbagePage, ListGarbage};
use cairn_catalog::rows::GarbageId;
use cairn_runtime::Instant;
use cairn_types::{Epoch, LogIndex, ShardId};

pub(crate) use self::collect::collect;
use self::readers::PastPositions;
pub(crate) use self::unroll::unroll;
use crate::error::{CollectError, ShardStep};
use crate::limits::GARBAGE_ROWS_PER_PAGE;
use crate::round::Round;

/// The collector's progress in one shard. It is kept only in memory: if it is lost, some work is simply repeated.
#[derive(Default)]
pub(crate) struct Progress {
    /// The cluster map's `restored_epoch` when this progress began. That number rises with each restore from a backup.
    /// A restore brings old garbage rows back, so the progress is then reset.
    restored_epoch: Epoch,
    /// All garbage rows up to this id are unrolled, which means that each holds a single run.
    pub(crate) unrolled_to: GarbageId,
    /// Whether the shard might have garbage runs to delete.
    pub(crate) has_garbage: bool,
    /// The shard's log index at earlier times. Used to find garbage that is so old that the collector no longer waits
    /// for its readers.
    past_positions: PastPositions,
    /// Position at which the next check of blobs with missing fragments resumes (see `degraded.rs`).
    pub(crate) degraded_after: Bytes,
}

/// The garbage that existed at a certain time.
pub(crate) struct GarbageSnapshot {
    pub(crate) since: Instant,
    /// Each shard's log index when the snapshot was taken. All garbage created up to that index is unrolled.
    to: BTreeMap<ShardId, LogIndex>,
}

/// Returns a page of garbage rows, and the shard's log index at which the page was read. Lists only garbage that was
/// created before the log index `before`; 0 means no limit.
async fn list(
    round: &Round,
    shard: ShardId,
    after: GarbageId,
    before: LogIndex,
) -> Result<(GarbagePage, LogIndex), CollectError> {
    let step = ShardStep::ListGarbage;
    let query = ListGarbage { after, before, max: GARBAGE_ROWS_PER_PAGE, ..ListGarbage::default() };
    let answered = round.ask(shard, step, query).await?;
    Ok((answered.answer, answered.at))
}
