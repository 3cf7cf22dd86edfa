//! Makes and removes the temporary copies of RestoreObject, and recalls versions.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::command::{DropTierCopy, EndLostRestore};
use cairn_catalog::format::TIER_LOSSES_FORMAT;
use cairn_catalog::query::LookupTarget;
use cairn_catalog::rows::{TierObjectRow, TierObjectState, TierState};
use cairn_metadata::Route;
use cairn_objects::{ObjectError, StreamError, TierFailure};
use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};
use cairn_types::{ErrorKind, HasKind, TierObjectId};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};

use super::error::MoveError;
use super::mover::{Mover, scope_of};
use super::rows::{Failures, TierWork};
use crate::limits::{CHORE_RETRY_PAUSE, JOB_TICK, MOVE_SILENCE_MAX, OBJECTS_AT_ONCE, RESTORES_SKIPPED_MAX};

/// Restores that are running (`None`), or have failed and wait for their next try.
type Skipped = BTreeMap<TierObjectId, Option<Instant>>;

impl TierWork<'_> {
    /// Makes the wanted copies, oldest request first. New requests begin while a large copy is being made.
    pub(super) async fn make_copies(&self) -> Result<(), MoveError> {
        let clock = &self.mover.context.clock;
        let (mut running, mut skipped, mut failures) = (FuturesUnordered::new(), Skipped::new(), Failures::default());
        loop {
            let (mut ended, free) = (Vec::new(), OBJECTS_AT_ONCE - running.len());
            let copying = async {
                while let Some(result) = running.next().await {
                    ended.push(result);
                }
                std::future::pending::<std::convert::Infallible>().await
            };
            let Either::Left(wanted) = select(self.wanted(free, &skipped, &mut failures), copying).await;
            for row in wanted? {
                let id = row.object.id;
                skipped.insert(id, None);
                running.push(self.copy_back(row).map(move |result| (id, result)));
            }
            if ended.is_empty() {
                match clock.within(JOB_TICK, running.next()).await {
                    Ok(None) => return failures.into_result(),
                    result => ended.extend(result.ok().flatten()),
                }
            }
            let has_copied = ended.iter().any(|(_, result)| result.is_ok());
            for (id, result) in ended {
                match result {
                    Ok(()) => skipped.remove(&id),
                    Err(_) => skipped.insert(id, Some(clock.now() + CHORE_RETRY_PAUSE)),
                };
                failures.note(result);
            }
            // While the tier delivers, failed restores get another try. Otherwise the chore ends and reports.
            if has_copied {
                skipped.retain(|_, retry| retry.is_none_or(|retry| clock.now() < retry));
            }
            if skipped.len() > RESTORES_SKIPPED_MAX {
                return failures.into_result();
            }
        }
    }

    /// Returns up to `count` objects whose restore can begin.
    async fn wanted(
        &self,
        count: usize,
        skipped: &Skipped,
        failures: &mut Failures,
    ) -> Result<Vec<TierObjectRow>, MoveError> {
        let mut wanted = Vec::new();
        for shard in self.mover.shards().await? {
            let (mut cursor, enough) = (Some(self.queue(TierObjectState::Wanted, None)), wanted.len() + count);
            while cursor.is_some() && wanted.len() < enough {
                let rows = self.mover.next_rows(shard, &mut cursor).await;
                failures.note(
                    rows.map(|rows| {
                        wanted.extend(rows.into_iter().filter(|row| !skipped.contains_key(&row.object.id)))
                    }),
                );
            }
        }
        wanted.sort_by_key(|row| row.time);
        wanted.truncate(count);
        Ok(wanted)
    }

    async fn copy_back(&self, row: TierObjectRow) -> Result<(), MoveError> {
        let copied = self.unless_damaged(&row, self.mover.objects.copy_back(row.bucket, &row.key, row.order)).await;
        if row.state == TierObjectState::Wanted
            && copied.as_ref().is_err_and(|error| error.kind() == ErrorKind::Corrupt)
            && self.mover.has_format(TIER_LOSSES_FORMAT).await?
            && self.end_lost_restore(&row).await.is_ok()
        {
            return Ok(());
        }
        copied?;
        self.pass.count("versions copied back", 1);
        Ok(())
    }

    /// Fails unless the object is marked as lost. The mark tells the operator, and refuses the next request.
    async fn end_lost_restore(&self, row: &TierObjectRow) -> Result<(), MoveError> {
        let command = EndLostRestore { scope: scope_of(row.bucket, &row.key), order: row.order, ..Default::default() };
        self.mover.submit(Route::Key(row.bucket, row.key.as_bytes()), command).await?;
        // A restore after the object has been put back must not wait for the pause.
        self.damaged.forget(row.object.id);
        self.pass.count("restores of lost objects ended", 1);
        Ok(())
    }

    pub(super) async fn expire_copies(&self) -> Result<(), MoveError> {
        let ended = self.queue_older(TierObjectState::Restored, Duration::ZERO).await?;
        self.for_each(ended, &|_, row| self.expire_copy(row).boxed()).await
    }

    /// Frees a copy only if the tier still has the object. Otherwise the copy may be the last one.
    async fn expire_copy(&self, row: TierObjectRow) -> Result<(), MoveError> {
        let tier = self.mover.store.get(self.tier).await?;
        let read_label = async {
            let Err(error) = tier.label(row.object.id).await else { return Ok(()) };
            // The version may have gone meanwhile, and its object with it. The next run looks again.
            let Ok(Some(version)) = self.mover.user_of(&row).await else { return Err(ObjectError::VersionChanged) };
            error.raise_alarm(&version.to_string());
            self.mover.marks().set(&row, &error).await.map_err(ObjectError::Metadata)?;
            let message = format!("the restored copy of {version} stays: {error}");
            Err(ObjectError::Tiered(StreamError::Tier(TierFailure { kind: error.kind(), message })))
        };
        self.unless_damaged(&row, read_label).await?;
        self.mover.drop_copy(row, false).await
    }

    /// Brings all versions back if the tier is being recalled. Otherwise finishes the recalls that others gave up.
    pub(super) async fn recall(&self) -> Result<(), MoveError> {
        if self.is_recalling().await? {
            let counts = super::usage(self.mover.metadata(), self.tier, self.mover.deadline()).await;
            // A recalled tier keeps the rows of its garbage for days. They need not be read again and again.
            if counts.is_ok_and(|counts| counts.versions == 0) {
                return Ok(());
            }
            return self.for_each(self.all_objects(), &|_, row| self.recall_one(row).boxed()).await;
        }
        let silent = self.queue_older(TierObjectState::Recalled, MOVE_SILENCE_MAX).await?;
        self.for_each(silent, &|_, row| self.copy_back(row).boxed()).await
    }

    async fn is_recalling(&self) -> Result<bool, MoveError> {
        Ok(self.mover.store.get(self.tier).await?.row().state == TierState::Recalling)
    }

    async fn recall_one(&self, row: TierObjectRow) -> Result<(), MoveError> {
        if !row.state.is_used() || !self.is_recalling().await? {
            return Ok(());
        }
        self.mover.permit_deletion().await?;
        let version = self.mover.find(row.bucket, &row.key, LookupTarget::Exact(row.order)).await?;
        if let Some(version) = version.filter(|version| version.body.tier().is_some_and(|at| at.object == row.object)) {
            let recall = self.mover.objects.recall(row.bucket, &row.key, &version);
            self.unless_damaged(&row, recall).await?;
            self.pass.count("versions copied back", 1);
        }
        Ok(())
    }
}

impl Mover {
    /// Sends [`DropTierCopy`] for the version of `row`.
    pub(super) async fn drop_copy(&self, row: TierObjectRow, again: bool) -> Result<(), MoveError> {
        let command =
            DropTierCopy { scope: scope_of(row.bucket, &row.key), order: row.order, again, ..Default::default() };
        self.submit(Route::Key(row.bucket, row.key.as_bytes()), command).await
    }
}
