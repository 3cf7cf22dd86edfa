//! State that is shared by all phases of one round of garbage collection. A round is one pass over the shards or disks.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::TypedCommand;
use cairn_catalog::query::{RunBlobs, TypedQuery};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{AnswerAt, DeletionPermit, MetadataError, NoPermit, Route};
use cairn_runtime::{Clock, Instant};
use cairn_types::{Label, ShardId};

use crate::collector::Core;
use crate::disks::Disks;
use crate::error::{CollectError, ShardStep};
use crate::limits::SHARD_CALL_MAX;
use crate::places::Places;

pub(crate) struct Round {
    pub(crate) core: Arc<Core>,
    pub(crate) pace: Pace,
    pub(crate) deadline: Instant,
    pub(crate) places: Places,
    pub(crate) shards: Vec<ShardId>,
}

impl Round {
    /// Begins a round: looks up the shard map and the cluster map.
    pub(crate) async fn begin(core: Arc<Core>, pace: Pace, deadline: Instant) -> Result<Self, CollectError> {
        let until = deadline.min(core.context.clock.now() + SHARD_CALL_MAX);
        let shards = core.client.refresh_shard_map(until).await.map_err(CollectError::Maps)?;
        let shards = shards.shards.iter().map(|shard| shard.id).collect();
        let places = Places::look_up(&core, until).await?;
        Ok(Self { core, pace, deadline, places, shards })
    }

    /// Returns the deadline of a shard call that begins now.
    pub(crate) fn call_deadline(&self) -> Instant {
        self.deadline.min(self.core.context.clock.now() + SHARD_CALL_MAX)
    }

    /// Fails if the round has reached its deadline. Called between two steps.
    pub(crate) fn check_deadline(&self) -> Result<(), CollectError> {
        if self.core.context.clock.now() < self.deadline { Ok(()) } else { Err(CollectError::Deadline) }
    }

    /// Fails while a restore of the metadata from a backup is unfinished. The restored metadata does not know the blobs
    /// that were written after the backup. Their fragments look unreferenced, but might be the only copy of the data.
    pub(crate) async fn check_may_delete(&self) -> Result<DeletionPermit, CollectError> {
        self.core.client.permit_deletion(self.call_deadline()).await.map_err(|reason| match reason {
            NoPermit::Doubt(_) => CollectError::UnfinishedRestore,
            NoPermit::Unknown(source) => {
                CollectError::Shard { shard: ShardId::ROOT, step: ShardStep::ReadCluster, source }
            }
        })
    }

    /// Waits until `when`, but not longer than the round's deadline.
    pub(crate) async fn sleep_until(&self, when: Instant) {
        self.core.context.clock.sleep_until(when.min(self.deadline)).await;
    }

    /// Returns a new view of the disks for the next phase of the round. Disks that were down in an earlier phase are
    /// tried again.
    pub(crate) fn disks(&self) -> Disks<'_> {
        Disks::new(self)
    }

    pub(crate) async fn ask<Q: TypedQuery>(
        &self,
        shard: ShardId,
        step: ShardStep,
        query: Q,
    ) -> Result<AnswerAt<Q::Answer>, CollectError> {
        self.check_deadline()?;
        let answered = self.core.client.query_at(Route::Shard(shard), query, self.call_deadline()).await;
        answered.map_err(|source| CollectError::Shard { shard, step, source })
    }

    /// Returns the given page of a run's blobs, or `None` if the run was deleted.
    pub(crate) async fn run_page(
        &self,
        shard: ShardId,
        label: &Label,
        page: u32,
    ) -> Result<Option<Vec<BlobPlace>>, CollectError> {
        let step = ShardStep::ReadRun;
        let query = RunBlobs { label: label.clone(), page, ..RunBlobs::default() };
        match self.ask(shard, step, query).await {
            Ok(answered) => Ok(Some(answered.answer.blobs)),
            Err(CollectError::Shard { source: MetadataError::Refused(Refusal::NoSuchKey), .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a command to a shard.
    pub(crate) async fn submit<C: TypedCommand>(
        &self,
        shard: ShardId,
        step: ShardStep,
        command: C,
    ) -> Result<C::Reply, CollectError> {
        self.check_deadline()?;
        let reply = self.core.client.submit(Route::Shard(shard), command, self.call_deadline()).await;
        reply.map_err(|source| CollectError::Shard { shard, step, source })
    }
}

/// Returns the error for an answer that does not fit the request.
pub(crate) fn unexpected_answer(shard: ShardId, step: ShardStep) -> CollectError {
    CollectError::Shard { shard, step, source: MetadataError::UnexpectedAnswer { shard } }
}

/// The speed limit for checking and deleting fragments.
#[derive(Clone)]
pub(crate) enum Pace {
    Unlimited,
    /// Fragments per second.
    PerSecond(NonZeroU32),
}

impl Pace {
    /// Sleeps for `fragments / rate` seconds. Returns at once if the pace is unlimited.
    pub(crate) async fn spend(&self, clock: &Clock, fragments: usize) {
        if let Self::PerSecond(rate) = self {
            clock.sleep(time_for(*rate, fragments)).await;
        }
    }
}

fn time_for(rate: NonZeroU32, fragments: usize) -> Duration {
    Duration::from_secs_f64(fragments as f64 / f64::from(rate.get()))
}

#[cfg(test)]
mod tests {
    use super::{Duration, NonZeroU32, time_for};

    #[test]
    fn the_pause_is_the_number_of_fragments_divided_by_the_rate() {
        let rate = NonZeroU32::new(2_000).unwrap();
        assert_eq!(time_for(rate, 1_000), Duration::from_millis(500));
        assert_eq!(time_for(rate, 0), Duration::ZERO);
    }
}
