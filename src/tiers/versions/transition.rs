//! Moves one version to a tier: note the intent, upload, read back, switch. The switch frees the former bytes.
//!
//! # Crash
//! Before the switch, the version has its former bytes, and the intent leads the job to the upload. After the switch,
//! garbage rows name the former bytes.

use cairn_catalog::command::{BeginTierMove, ClassChange, Decision, SwitchToTier, TierStep, TierSwitch};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{TierObject, VersionRow};
use cairn_metadata::{MetadataError, Route};
use cairn_objects::{BucketView, OpenVersion};
use cairn_runtime::boxed;
use cairn_runtime::select::{Either, select};
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind};
use futures::{StreamExt, TryStreamExt};

use super::error::MoveError;
use super::label::VersionLabel;
use super::mover::Mover;
use crate::SourceError;
use crate::limits::INTENT_RENEWAL;

/// A move whose intent is noted.
struct Move<'a> {
    mover: &'a Mover,
    bucket: &'a BucketView,
    decision: &'a Decision,
    found: OpenVersion,
    object: TierObject,
    class: StorageClass,
}

impl Mover {
    /// Moves the bytes of `version` to a tier, and gives the version the class `class`. An inline body, and a body that
    /// is on this tier already, only get the class.
    ///
    /// # Cancel safety
    /// Dropping the call has the effect of a crash.
    #[boxed]
    pub async fn transition(
        &self,
        bucket: &BucketView,
        decision: Decision,
        version: &VersionRow,
        class: StorageClass,
        tier: &str,
    ) -> Result<(), MoveError> {
        if !version.body.can_move_to_tier() || version.body.tier().is_some_and(|place| place.object.tier == tier) {
            let outcomes = self.objects.change_classes(bucket, vec![ClassChange { decision, class }]).await?;
            let refused = outcomes.into_iter().find(|outcome| !outcome.is_done());
            return refused
                .map_or(Ok(()), |outcome| Err(MetadataError::Refused(Refusal::ActionRefused(outcome)).into()));
        }
        if !self.store.get(tier).await?.accepts_moves() {
            return Err(MoveError::NotOpen(tier.to_owned()));
        }
        self.objects.confirm_rules(bucket).await?;
        let found = self.objects.open_for_move(bucket.id, &decision.scope.key, decision.order).await?;
        let object =
            TierObject { tier: tier.to_owned(), id: self.store.new_object_id(), length: found.stored_length() };
        let begin = BeginTierMove { decision: decision.clone(), object: object.clone(), ..BeginTierMove::default() };
        self.submit(Route::of_scope(&decision.scope), begin).await?;
        Move { mover: self, bucket, decision: &decision, found, object, class }.run().await
    }
}

impl Move<'_> {
    async fn run(&self) -> Result<(), MoveError> {
        let moved = match select(self.upload(), self.renew_intent()).await {
            Either::Left(Ok(switch)) => self.switch(switch).await,
            Either::Left(Err(error)) | Either::Right(error) => Err(error),
        };
        // A switch with an unknown outcome may still take effect. If it does not, the job finds the intent.
        if moved.as_ref().is_err_and(|error| error.kind() != ErrorKind::Unknown)
            && let Err(error) = self.advance(TierStep::Abandon(0)).await
        {
            tracing::debug!(%error, "the intent of a failed move is left to the job");
        }
        moved
    }

    /// Uploads the bytes and reads them back.
    async fn upload(&self) -> Result<TierSwitch, MoveError> {
        let Self { found, object, class, .. } = self;
        // `tier remove` closes the tier and then counts intents. This is the opposite order, so one sees the other.
        let tiers = self.mover.store.refresh().await?;
        let tier = tiers.into_iter().find(|tier| tier.row().name == object.tier && tier.accepts_moves());
        let tier = tier.ok_or_else(|| MoveError::NotOpen(object.tier.clone()))?;
        let label = VersionLabel::of(self.bucket.id, &self.decision.scope.key, found.version(), *class).encode();
        let source = |range| found.stream_stored(range).map_err(SourceError::from).boxed();
        tier.upload(object.id, &label, object.length, &source).await?;
        let (archive, from) = (tier.row().archive, found.version().body.clone());
        let switch = TierSwitch { object: object.clone(), archive, class: *class, from, ..TierSwitch::default() };
        if Bug::FreedBeforeReadBack.is_planted() {
            self.switch(switch.clone()).await?;
        }
        tier.read_back(object.id, object.length).await?;
        Ok(switch)
    }

    async fn switch(&self, switch: TierSwitch) -> Result<(), MoveError> {
        self.mover.objects.confirm_rules(self.bucket).await?;
        let command = SwitchToTier { decision: self.decision.clone(), switch, ..SwitchToTier::default() };
        self.mover.submit(Route::of_scope(&self.decision.scope), command).await
    }

    /// Shows that the move is alive. Returns only if the job has given the move up.
    async fn renew_intent(&self) -> MoveError {
        loop {
            self.mover.context.clock.sleep(INTENT_RENEWAL).await;
            if let Err(error) = self.advance(TierStep::Renew).await
                && error.is_overtaken()
            {
                return error;
            }
        }
    }

    async fn advance(&self, step: TierStep) -> Result<(), MoveError> {
        self.mover.advance(Route::of_scope(&self.decision.scope), &self.object, step).await
    }
}
