//! Moves a version to another storage class: first its blobs, one by one, into the pool of that class, then the class
//! in its row.
//!
//! # Invariants
//! The bytes move as stored, so no key is needed. Only the lists of blobs and the class change. Inline bytes stay in
//! the metadata.
//! # Crash
//! The version is readable after each step, and keeps its old class until the last. A repeated call skips the blobs
//! that have moved.

use cairn_catalog::command::{ClassChange, Decision, KeyScope};
use cairn_catalog::query::{BodyRange, LookupTarget, LookupVersion, VersionFound};
use cairn_catalog::reply::{ActionOutcome, Refusal};
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::MetadataError;
use cairn_runtime::boxed;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind, Label, ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::{BucketRefusal, ObjectError};
use crate::lifecycle::RuledView;
use crate::limits::ACTION_TRIES_MAX;
use crate::objects::{Core, Objects};
use crate::reencode::ReencodeError;

/// Why a transition is incomplete. Readers are not affected, and the call may be repeated.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum TransitionError {
    #[error(transparent)]
    Object(#[from] ObjectError),
    #[error("could not move a blob to the pool of its new class")]
    Move(#[from] ReencodeError),
}

impl HasKind for TransitionError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Object(source) => source.kind(),
            Self::Move(source) => source.kind(),
        }
    }
}

/// Reads a version and its bucket's rules again.
pub trait Decider: Send + Sync {
    /// Returns a fresh decision on the same transition, or `None` if the transition is not due any more.
    #[boxed]
    async fn decide_again(&self, change: &ClassChange) -> Result<Option<(RuledView, Decision)>, ObjectError>;
}

/// A transition with its latest decision. Moving bytes can take hours, so a refusal first leads to a fresh decision.
pub struct DueTransition {
    pub bucket: RuledView,
    pub change: ClassChange,
    decider: Option<Box<dyn Decider>>,
    decisions: usize,
}

impl DueTransition {
    /// Without a `decider`, the first refusal is final.
    pub fn new(bucket: RuledView, change: ClassChange, decider: Option<Box<dyn Decider>>) -> Self {
        Self { bucket, change, decider, decisions: 1 }
    }

    /// Replaces an outdated decision. Returns whether to try again.
    #[boxed]
    pub async fn decide_again(&mut self) -> Result<bool, ObjectError> {
        let Some(decider) = &self.decider else { return Ok(false) };
        let Some((bucket, decision)) = decider.decide_again(&self.change).await? else { return Ok(false) };
        self.bucket = bucket;
        self.change.decision = decision;
        self.decisions += 1;
        Ok(!self.is_out_of_tries())
    }

    /// Returns whether the shard has refused every try, although the transition is still due.
    pub fn is_out_of_tries(&self) -> bool {
        self.decisions > ACTION_TRIES_MAX
    }
}

impl Objects {
    /// Changes the class of one version. Moves no bytes.
    #[boxed]
    pub async fn change_class(&self, due: &mut DueTransition) -> Result<ActionOutcome, ObjectError> {
        loop {
            let permit = self.permit_actions().await?;
            let outcomes = self.change_classes(&permit, &due.bucket, vec![due.change.clone()]).await;
            let outcome = outcomes.map(|mut outcomes| outcomes.pop().unwrap_or(ActionOutcome::Changed));
            let is_outdated =
                matches!(outcome, Ok(ActionOutcome::Changed) | Err(ObjectError::Bucket(BucketRefusal::Stale(_))));
            if !(is_outdated && due.decide_again().await?) {
                return outcome;
            }
        }
    }

    /// Moves the blobs of a version into the pool of its new class, and then changes the version's class. If that
    /// change stays refused, the blobs return to the pool of the version's class. The body must not be on a tier.
    ///
    /// # Cancel safety
    /// Dropping the call has the same effect as a crash.
    #[boxed]
    pub async fn transition(&self, due: &mut DueTransition) -> Result<ActionOutcome, TransitionError> {
        let ClassChange { decision, class } = due.change.clone();
        let manifest = || Manifest::new(&self.0, decision.scope.clone(), decision.order);
        let has_work = !self.is_in_pool(&due.bucket.view, &decision.scope.key, decision.order, class).await?;
        if has_work {
            self.confirm_rules(&due.bucket).await?;
            let found = manifest().look_up(BodyRange::Nothing).await?;
            if !found.is_some_and(|found| is_as_decided(&found, &decision)) && !due.decide_again().await? {
                return Ok(ActionOutcome::Changed);
            }
            match self.move_blobs(manifest(), class).await {
                Err(TransitionError::Move(ReencodeError::NotUsed)) => return Ok(ActionOutcome::Changed),
                moved => moved?,
            }
        }
        let outcome = self.change_class(due).await;
        let is_refused = match &outcome {
            Ok(outcome) => !outcome.is_done(),
            Err(error) => matches!(error, ObjectError::Bucket(_)),
        };
        if has_work
            && is_refused
            && let Err(error) = self.move_back(manifest()).await
        {
            tracing::warn!(%error, "a version has kept its class, but some of its blobs stay in another class's pool");
        }
        Ok(outcome?)
    }

    /// Returns whether a version could get the class `class` without any of its blobs having to move.
    #[boxed]
    pub async fn is_in_pool(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        order: VersionOrder,
        class: StorageClass,
    ) -> Result<bool, ObjectError> {
        let table = self.0.placement.for_class(&self.0.context, class).await?;
        if table.map().pools().all(|pool| pool.is_default()) {
            return Ok(true);
        }
        Ok(Manifest::new(&self.0, bucket.key_scope(key), order).next_outside(class).await?.is_empty())
    }

    async fn move_blobs(&self, mut manifest: Manifest<'_>, class: StorageClass) -> Result<(), TransitionError> {
        loop {
            let blobs = manifest.next_outside(class).await?;
            if blobs.is_empty() {
                return Ok(());
            }
            for (label, blob) in blobs {
                Box::pin(self.reencode_as(&label, &blob, class, None)).await?;
            }
        }
    }

    async fn move_back(&self, mut manifest: Manifest<'_>) -> Result<(), TransitionError> {
        let Some(found) = manifest.look_up(BodyRange::Nothing).await? else { return Ok(()) };
        self.move_blobs(manifest, found.version.meta.class).await
    }
}

/// Returns whether the version still has the class and the stamps of the decision. This check only saves work: the
/// shard has the last word.
fn is_as_decided(found: &VersionFound, decision: &Decision) -> bool {
    let stamps = found.version.stamps.as_deref().cloned().unwrap_or_default();
    found.version.meta.class == decision.class && stamps == decision.stamps
}

/// Reads the blobs of one version, a section at a time.
struct Manifest<'a> {
    core: &'a Core,
    scope: KeyScope,
    order: VersionOrder,
    /// Offset of the next section in the stored body; `None` after the last section.
    next: Option<u64>,
}

impl<'a> Manifest<'a> {
    fn new(core: &'a Core, scope: KeyScope, order: VersionOrder) -> Self {
        Self { core, scope, order, next: Some(0) }
    }

    /// Returns the next blobs that lie outside the pool of `class`. The list is empty at the end of the body, and if
    /// the version is gone.
    async fn next_outside(&mut self, class: StorageClass) -> Result<Vec<(Label, BlobPlace)>, ObjectError> {
        let mut outside = Vec::new();
        while let Some(offset) = self.next.filter(|_| outside.is_empty()) {
            let Some(found) = self.look_up(BodyRange::From(offset)).await? else { break };
            let end = found.stretches.last().map(|last| last.offset + last.length);
            self.next = end.filter(|end| offset < *end && *end < found.stored_length);
            let table = self.core.placement.for_class(&self.core.context, class).await?;
            let (map, pool) = (table.map(), table.map().pool_of(class));
            for stretch in found.stretches {
                let key = stretch.label.unwrap_or_else(|| self.scope.key.clone());
                let label = Label { bucket: self.scope.bucket, key, run: stretch.run };
                let is_outside = |blob: &BlobPlace| !map.group(blob.group).is_some_and(|group| pool.has(group));
                outside.extend(stretch.blobs.into_iter().filter(is_outside).map(|blob| (label.clone(), blob)));
            }
        }
        Ok(outside)
    }

    /// Looks up the version under the bucket's present configuration. Returns `None` if the version is gone.
    async fn look_up(&mut self, body: BodyRange) -> Result<Option<Box<VersionFound>>, ObjectError> {
        let mut lookup = LookupVersion { target: LookupTarget::Exact(self.order), body, ..LookupVersion::default() };
        loop {
            lookup.scope = self.scope.clone();
            match self.core.ask(&self.scope, lookup.clone()).await {
                Ok(found) => return Ok(Some(found)),
                Err(MetadataError::Refused(Refusal::StaleConfiguration(newer)))
                    if newer > self.scope.config_version =>
                {
                    self.scope.config_version = newer;
                }
                Err(MetadataError::Refused(Refusal::NoSuchKey | Refusal::NoSuchVersion)) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
    }
}
