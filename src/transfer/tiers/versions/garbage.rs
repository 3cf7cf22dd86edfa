//! Deletes the objects of failed moves and of removed versions from a tier.

use std::time::Duration;

use cairn_catalog::command::TierStep;
use cairn_catalog::query::SessionState;
use cairn_catalog::rows::{TierObjectRow, TierObjectState};
use cairn_metadata::Route;
use cairn_runtime::Instant;
use cairn_types::planted::Bug;
use cairn_types::{ErrorKind, HasKind, ShardId};
use futures::FutureExt;

use super::error::MoveError;
use super::rows::TierWork;
use crate::limits::MOVE_SILENCE_MAX;

impl TierWork<'_> {
    pub(super) async fn collect_garbage(&self) -> Result<(), MoveError> {
        // In doubt, even the states stay. No version can adopt an object that is `Deletable`.
        self.mover.store.get(self.tier).await?.permit_outside().await?;
        let began = self.mover.context.clock.now();
        let intents = self.queue(TierObjectState::Intent, None);
        let ended = self.for_each(intents, &|shard, row| self.end_if_stale(shard, row).boxed()).await;
        let kept = self.queue_older(TierObjectState::Kept, Duration::from_millis(self.keep_millis().await?)).await?;
        let released = self.for_each(kept, &|shard, row| self.release(shard, row).boxed()).await;
        let deletable = self.queue(TierObjectState::Deletable, None);
        self.for_each(deletable, &|shard, row| self.delete(shard, row, began).boxed()).await.and(released).and(ended)
    }

    async fn keep_millis(&self) -> Result<u64, MoveError> {
        Ok(self.mover.store.get(self.tier).await?.row().keep_deleted_millis)
    }

    /// Gives up a move whose process is dead or silent. Its object is kept like any other: if this cluster is a copy,
    /// the original may have finished the move.
    async fn end_if_stale(&self, shard: ShardId, row: TierObjectRow) -> Result<(), MoveError> {
        let (mover, route) = (self.mover, Route::Shard(shard));
        let session = mover.metadata().query(route, SessionState { session: row.session }, mover.deadline()).await?;
        let silence = if session.fenced { Duration::ZERO } else { MOVE_SILENCE_MAX };
        if mover.context.clock.wall().since(row.time) < silence {
            return Ok(());
        }
        // A shard that has lost commands may have forgotten the switch. The object is then the only copy.
        if mover.may_have_lost_commands(route).await? {
            let tier = mover.store.get(self.tier).await?;
            match mover.adopt_or_keep(&tier, row.object.id).await {
                Err(MoveError::Tier(error)) if error.kind() == ErrorKind::Corrupt => {}
                result => return result.map(drop),
            }
        }
        let step = if Bug::TierOwnerIgnored.is_planted() { TierStep::Abandon(0) } else { TierStep::Keep };
        mover.advance(route, &row.object, step).await
    }

    async fn release(&self, shard: ShardId, row: TierObjectRow) -> Result<(), MoveError> {
        self.mover.permit_deletion().await?;
        self.mover.advance(Route::Shard(shard), &row.object, TierStep::Release(self.keep_millis().await?)).await
    }

    /// Needs a look at the owner record since the run `began`. A batch of moves may be older than the mark of a contest.
    async fn delete(&self, shard: ShardId, row: TierObjectRow, began: Instant) -> Result<(), MoveError> {
        // A replicator keeps running while the metadata is restored, so the row may come from the former metadata.
        self.mover.permit_deletion().await?;
        let version_id = row.upload.as_ref().map_or("", |upload| &upload.version_id);
        let tier = self.mover.store.get(self.tier).await?;
        tier.delete_upload(&tier.permit_deletes_after(Some(began)).await?, row.object.id, version_id).await?;
        self.mover.advance(Route::Shard(shard), &row.object, TierStep::Forget).await?;
        self.pass.count("objects deleted", 1);
        Ok(())
    }
}
