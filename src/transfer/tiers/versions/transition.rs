//! Moves one version to a tier: note the intent, upload, read back, switch. The switch frees the former bytes.
//!
//! # Crash
//! Before the switch, the version has its former bytes, and the intent leads the job to the upload. After the switch,
//! garbage rows name the former bytes.

use cairn_catalog::command::{BeginTierMove, ClassChange, Decision, SwitchToTier, TierStep, TierSwitch, TypedCommand};
use cairn_catalog::format::TIER_SCRUB_FORMAT;
use cairn_catalog::reply::{ActionOutcome, Refusal};
use cairn_catalog::rows::{TierObject, VersionRow};
use cairn_metadata::{MetadataError, Route};
use cairn_objects::{BucketRefusal, DueTransition, ObjectError, OpenVersion};
use cairn_runtime::boxed;
use cairn_runtime::select::{Either, select};
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind};
use futures::{StreamExt, TryStreamExt};

use super::error::MoveError;
use super::mover::Mover;
use crate::SourceError;
use crate::limits::INTENT_RENEWAL;

/// A move whose intent is noted.
struct Move<'a> {
    mover: &'a Mover,
    /// The first decision. Later ones name the same version.
    decision: &'a Decision,
    found: OpenVersion,
    object: TierObject,
    class: StorageClass,
}

impl Mover {
    /// Moves the bytes of `version` to a tier, and gives the version its new class. An inline body, and a body that
    /// is on this tier already, only get the class.
    ///
    /// # Cancel safety
    /// Dropping the call has the effect of a crash.
    #[boxed]
    pub async fn transition(&self, due: &mut DueTransition, version: &VersionRow, tier: &str) -> Result<(), MoveError> {
        if !version.body.can_move_to_tier() || version.body.tier().is_some_and(|place| place.object.tier == tier) {
            let refused = Some(self.objects.change_class(due).await?).filter(|outcome| !outcome.is_done());
            return refused
                .map_or(Ok(()), |outcome| Err(MetadataError::Refused(Refusal::ActionRefused(outcome)).into()));
        }
        let target = self.store.get(tier).await?;
        if !target.accepts_moves() {
            return Err(MoveError::NotOpen(tier.to_owned()));
        }
        // A move that has to wait must leave no intent.
        target.permit_uploads().await?;
        if let Some(source) = version.body.tier().filter(|place| !place.has_copy()) {
            // Otherwise a source that is down would cost an intent for each of its versions.
            self.store.get(&source.object.tier).await?.reach().await?;
        }
        let ClassChange { decision, class } = due.change.clone();
        let found = self.objects.open_for_move(decision.scope.bucket, &decision.scope.key, decision.order).await?;
        let object =
            TierObject { tier: tier.to_owned(), id: self.store.new_object_id(), length: found.stored_length() };
        let begin = |decision| BeginTierMove { decision, object: object.clone(), ..BeginTierMove::default() };
        self.submit_decided(due, begin).await?;
        let moved = Move { mover: self, decision: &decision, found, object, class }.run(due).await;
        target.note_move();
        moved
    }

    /// Returns whether `tier` would take an upload. This tells a failed tier from a failure of one object.
    #[boxed]
    pub async fn takes_uploads(&self, tier: &str) -> bool {
        let Some(tier) = self.store.get(tier).await.ok().filter(|tier| tier.accepts_moves()) else { return false };
        let Ok(permit) = self.metadata().permit_outside(&tier.partner(), self.deadline()).await else { return false };
        let probe = self.store.probe(permit, tier.row().clone());
        if probe.write().await.is_err() {
            return false;
        }
        if let Err(reason) = probe.finish().await {
            tracing::debug!(reason, "a test object may be left on the tier");
        }
        true
    }

    /// Sends a command with the latest decision, and decides again while the shard finds that outdated.
    async fn submit_decided<C: TypedCommand>(
        &self,
        due: &mut DueTransition,
        command: impl Fn(Decision) -> C,
    ) -> Result<(), MoveError> {
        loop {
            let decision = &due.change.decision;
            let result = match self.objects.confirm_rules(&due.bucket).await {
                Ok(present) => {
                    self.submit(Route::of_scope(&decision.scope), command(decision.clone().under(present))).await
                }
                Err(error) => Err(error.into()),
            };
            if !(result.as_ref().is_err_and(is_outdated) && due.decide_again().await?) {
                return result;
            }
        }
    }
}

fn is_outdated(error: &MoveError) -> bool {
    matches!(error, MoveError::Object(ObjectError::Bucket(BucketRefusal::Stale(_))))
        || error.refused_as() == Some(ActionOutcome::Changed)
}

impl Move<'_> {
    async fn run(&self, due: &mut DueTransition) -> Result<(), MoveError> {
        let uploaded = select(self.upload(due), self.renew_intent()).await;
        let moved = match uploaded {
            Either::Left(Ok(switch)) => self.switch(due, switch).await,
            Either::Left(Err(error)) | Either::Right(error) => Err(error),
        };
        // A switch with an unknown outcome may still take effect. If it does not, the job finds the intent.
        if moved.as_ref().is_err_and(|error| error.kind() != ErrorKind::Unknown)
            && let Err(error) = self.advance(TierStep::Keep).await
        {
            tracing::debug!(%error, "the intent of a failed move is left to the job");
        }
        moved
    }

    /// Uploads the bytes and reads them back.
    async fn upload(&self, due: &mut DueTransition) -> Result<TierSwitch, MoveError> {
        let Self { found, object, class, .. } = self;
        // `tier remove` closes the tier and then counts intents. This is the opposite order, so one sees the other.
        let tiers = self.mover.store.refresh().await?;
        let tier = tiers.into_iter().find(|tier| tier.row().name == object.tier && tier.accepts_moves());
        let tier = tier.ok_or_else(|| MoveError::NotOpen(object.tier.clone()))?;
        let scope = &self.decision.scope;
        let label = self.mover.label_of(scope.bucket, &scope.key, found.version(), *class).await?.encode();
        let source = |range| found.stream_stored(range).map_err(SourceError::from).boxed();
        let upload = tier.upload(&tier.permit_uploads().await?, object.id, &label, object.length, &source).await?;
        let upload = self.mover.has_format(TIER_SCRUB_FORMAT).await?.then_some(upload);
        let (archive, from) = (tier.row().archive, found.version().body.clone());
        let switch =
            TierSwitch { object: object.clone(), archive, class: *class, from, upload, ..TierSwitch::default() };
        if Bug::FreedBeforeReadBack.is_planted() {
            self.switch(due, switch.clone()).await?;
        }
        tier.read_back(object.id, object.length).await?;
        Ok(switch)
    }

    async fn switch(&self, due: &mut DueTransition, switch: TierSwitch) -> Result<(), MoveError> {
        let command = |decision| SwitchToTier { decision, switch: switch.clone(), ..SwitchToTier::default() };
        self.mover.submit_decided(due, command).await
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
