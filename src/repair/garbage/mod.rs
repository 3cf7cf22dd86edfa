//! Deletes the runs that the shards list in their garbage tables. A run is the list of blobs of one body or part.
//!
//! # Invariants
//! D5: once a garbage row owns a run, no version or part can ever own that run again, so its fragments may be deleted
//! at any time. E2: the run's row is removed last, after all reachable disks of the group have durably deleted the
//! run's fragments. The collector does not wait for disks that are down. When they are back, no row names these blobs
//! any more, so the sweep of the disks finds and deletes their fragments.
//!
//! # Readers
//! Deletion waits for reads that began before the run became garbage, so that these reads can finish. Sessions report
//! their open reads when they renew their leases. New garbage is kept for a grace period. Then the collector asks for
//! the oldest open reads, and deletes only runs that became garbage before any of these reads began. After one day, the
//! collector no longer waits for readers.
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
    /// The map's `restored_epoch` when this progress began. A later restore brings old garbage rows back, so the
    /// progress is then reset.
    restored_epoch: Epoch,
    /// All garbage rows up to this id are unrolled, which means that each holds a single run.
    pub(crate) unrolled_to: GarbageId,
    /// Whether the shard may have garbage runs to delete.
    pub(crate) has_garbage: bool,
    /// The shard's log index at earlier times. Used to find garbage that is too old to wait for readers.
    past_positions: PastPositions,
    /// Cursor at which the next check of degraded runs resumes.
    pub(crate) degraded_after: Bytes,
}

/// The garbage that existed at a certain time.
pub(crate) struct GarbageSnapshot {
    pub(crate) since: Instant,
    /// Each shard's log index at the time `since`. All garbage created up to that index is unrolled.
    to: BTreeMap<ShardId, LogIndex>,
}

/// Returns a page of garbage rows, and the shard's log index at which the page was read.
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
