//! Stores in the shards which objects a tier has lost.
//!
//! # Invariants
//! Only a tier's own answer sets a mark: the object is missing, or its bytes are wrong. Only a read of every byte that
//! began after the last such report removes the mark.

use cairn_catalog::command::{NoteTierLoss, TierFinding};
use cairn_catalog::format::TIER_LOSSES_FORMAT;
use cairn_catalog::query::ListTierObjects;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{TierObject, TierObjectRow};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::Instant;
use cairn_types::{ShardId, TierObjectId};

use crate::limits::SHARD_CALL_MAX;
use crate::{Tier, TierError};

/// The marks of all tiers. Before format 3, nothing is stored.
#[derive(Clone, Copy)]
pub(super) struct Marks<'a>(pub(super) &'a MetadataClient);

impl Marks<'_> {
    pub(super) async fn are_stored(self) -> Result<bool, MetadataError> {
        Ok(self.0.format(ShardId::ROOT, self.deadline()).await?.format >= TIER_LOSSES_FORMAT)
    }

    /// Marks the object of `row` if `error` shows a loss that the row lacks.
    pub(super) async fn set(self, row: &TierObjectRow, error: &TierError) -> Result<(), MetadataError> {
        match error.loss().filter(|kind| row.loss.is_none_or(|known| known.kind != *kind)) {
            Some(kind) => self.note(route_of(row), &row.object, TierFinding::Lost(kind)).await,
            None => Ok(()),
        }
    }

    /// Reads every byte of an object, and removes the mark of `row` if all of them are right.
    pub(super) async fn prove_whole(self, tier: &Tier, row: &TierObjectRow) -> Result<(), TierError> {
        let TierObject { id, length, .. } = row.object;
        tier.authenticate(id, length, 0..length).await?;
        if let Some(loss) = row.loss {
            self.note(route_of(row), &row.object, TierFinding::Whole(loss.noted)).await?;
        }
        Ok(())
    }

    /// Returns the row of an object if it has a mark.
    pub(super) async fn find(
        self,
        route: Route<'_>,
        object: &TierObject,
    ) -> Result<Option<TierObjectRow>, MetadataError> {
        let after = TierObjectId(u128::from_be_bytes(object.id.0).saturating_sub(1).to_be_bytes());
        let tier = object.tier.clone();
        let query = ListTierObjects { tier, after, until: Some(object.id), max: 1, ..ListTierObjects::default() };
        Ok(self.0.query(route, query, self.deadline()).await?.rows.pop().filter(|row| row.loss.is_some()))
    }

    pub(super) async fn note(
        self,
        route: Route<'_>,
        object: &TierObject,
        finding: TierFinding,
    ) -> Result<(), MetadataError> {
        if !self.are_stored().await? {
            return Ok(());
        }
        let command = NoteTierLoss { object: object.clone(), finding, ..NoteTierLoss::default() };
        match self.0.submit(route, command, self.deadline()).await {
            // The version has gone, or another read has reported the loss again.
            Err(MetadataError::Refused(Refusal::SourceChanged)) => Ok(()),
            noted => noted,
        }
    }

    fn deadline(self) -> Instant {
        self.0.context().clock.now() + SHARD_CALL_MAX
    }
}

fn route_of(row: &TierObjectRow) -> Route<'_> {
    Route::Key(row.bucket, row.key.as_bytes())
}
