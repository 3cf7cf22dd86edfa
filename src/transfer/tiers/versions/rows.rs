//! Goes through the shards' records of the objects on one tier.

use std::time::Duration;

use cairn_catalog::query::ListTierObjects;
use cairn_catalog::rows::{TierCounts, TierObjectRow, TierObjectState};
use cairn_jobs::Pass;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_objects::ObjectError;
use cairn_runtime::{Instant, boxed};
use cairn_types::{ShardId, UnixMillis};
use futures::future::{BoxFuture, join_all};
use futures::{StreamExt, stream};

use super::damaged::DamagedObjects;
use super::error::MoveError;
use super::mover::Mover;
use crate::limits::{OBJECTS_AT_ONCE, ROWS_PER_PAGE};

/// Returns the counts of all shards for one tier. Needs format 2.
#[boxed]
pub async fn usage(metadata: &MetadataClient, tier: &str, deadline: Instant) -> Result<TierCounts, MetadataError> {
    let mut total = TierCounts::default();
    for shard in &metadata.refresh_shard_map(deadline).await?.shards {
        let query = ListTierObjects { tier: tier.to_owned(), ..ListTierObjects::default() };
        total.add(&metadata.query(Route::Shard(shard.id), query, deadline).await?.counts);
    }
    Ok(total)
}

/// The work of one pass of the job on one tier.
pub(super) struct TierWork<'a> {
    pub(super) mover: &'a Mover,
    pub(super) pass: &'a Pass,
    pub(super) tier: &'a str,
    pub(super) damaged: &'a DamagedObjects,
}

type Action<'a> = dyn Fn(ShardId, TierObjectRow) -> BoxFuture<'a, Result<(), MoveError>> + Sync + 'a;

/// Remembers the first failure of some work that goes on regardless.
#[derive(Default)]
pub(super) struct Failures(Option<MoveError>);

impl Failures {
    /// Returns whether `result` is a failure.
    pub(super) fn note(&mut self, result: Result<(), MoveError>) -> bool {
        let Some(error) = result.err().filter(|error| !error.is_overtaken() && !error.is_waiting()) else {
            return false;
        };
        self.0.get_or_insert(error);
        true
    }

    pub(super) fn into_result(self) -> Result<(), MoveError> {
        self.0.map_or(Ok(()), Err)
    }
}

impl Mover {
    pub(super) async fn shards(&self) -> Result<Vec<ShardId>, MoveError> {
        Ok(self.metadata().shard_map(self.deadline()).await?.shards.iter().map(|shard| shard.id).collect())
    }

    /// Returns the next page of `cursor`, and moves the cursor on. The cursor becomes `None` after the last page.
    pub(super) async fn next_rows(
        &self,
        shard: ShardId,
        cursor: &mut Option<ListTierObjects>,
    ) -> Result<Vec<TierObjectRow>, MoveError> {
        let Some(query) = cursor.take() else { return Ok(Vec::new()) };
        let page = self.metadata().query(Route::Shard(shard), query.clone(), self.deadline()).await?;
        let last = page.rows.last().filter(|_| page.more);
        *cursor = last.map(|last| ListTierObjects { after: last.object.id, after_time: last.time, ..query });
        Ok(page.rows)
    }
}

impl TierWork<'_> {
    pub(super) async fn reach(&self) -> Result<(), MoveError> {
        let tier = self.mover.store.get(self.tier).await?;
        tier.reach().await?;
        // A data shard that does not answer is no outage of the tier.
        let counts = usage(self.mover.metadata(), self.tier, self.mover.deadline()).await;
        Ok(tier.watch_owner(counts.is_ok_and(|counts| counts.garbage > 0)).await?)
    }

    pub(super) async fn review(&self) -> Result<(), MoveError> {
        let faults = self.mover.store.get(self.tier).await?.review_bucket().await.faults;
        faults.into_iter().next().map_or(Ok(()), |fault| Err(MoveError::UnfitBucket(fault)))
    }

    pub(super) fn all_objects(&self) -> ListTierObjects {
        ListTierObjects { tier: self.tier.to_owned(), max: ROWS_PER_PAGE, ..ListTierObjects::default() }
    }

    /// Selects the objects in one state, up to the time `until_time`.
    pub(super) fn queue(&self, state: TierObjectState, until_time: Option<UnixMillis>) -> ListTierObjects {
        ListTierObjects { queue: Some(state), until_time, ..self.all_objects() }
    }

    /// Selects the objects in one state whose time lies at least `age` before the trusted time.
    pub(super) async fn queue_older(
        &self,
        state: TierObjectState,
        age: Duration,
    ) -> Result<ListTierObjects, MoveError> {
        let now = self.mover.permit_deletion().await?.now();
        Ok(self.queue(state, Some(UnixMillis(now.0.saturating_sub(age.as_millis() as u64)))))
    }

    /// Runs an action that moves or deletes, for each selected object. Stops during an unfinished restore of the
    /// metadata. A shard or an object that fails holds up no other.
    pub(super) async fn for_each(&self, query: ListTierObjects, action: &Action<'_>) -> Result<(), MoveError> {
        let first_page = async |shard| {
            let mut cursor = Some(query.clone());
            (shard, self.mover.next_rows(shard, &mut cursor).await, cursor)
        };
        let mut failures = Failures::default();
        let mut pages = Vec::new();
        for shard in self.mover.shards().await? {
            pages.push(first_page(shard));
        }
        for (shard, mut page, mut cursor) in join_all(pages).await {
            while let Some(rows) = page.as_mut().ok().filter(|rows| !rows.is_empty()) {
                self.mover.permit_deletion().await?;
                let actions: Vec<_> = rows.drain(..).map(|row| action(shard, row)).collect();
                self.run_all(actions, &mut failures).await?;
                page = self.mover.next_rows(shard, &mut cursor).await;
            }
            failures.note(page.map(drop));
        }
        failures.into_result()
    }

    /// Fails only if the whole tier is down, a doubt holds up its work, or the disks have room for none of the objects.
    async fn run_all(
        &self,
        actions: Vec<BoxFuture<'_, Result<(), MoveError>>>,
        failures: &mut Failures,
    ) -> Result<(), MoveError> {
        let mut has_success = false;
        for result in stream::iter(actions).buffer_unordered(OBJECTS_AT_ONCE).collect::<Vec<_>>().await {
            if result.as_ref().is_err_and(MoveError::is_waiting) {
                return result;
            }
            has_success |= !failures.note(result);
        }
        if !has_success {
            if let Some(full) =
                failures.0.take_if(|error| matches!(error, MoveError::Object(ObjectError::NoRoomForCopy)))
            {
                return Err(full);
            }
            self.mover.store.get(self.tier).await?.list(None).await?;
        }
        Ok(())
    }
}
