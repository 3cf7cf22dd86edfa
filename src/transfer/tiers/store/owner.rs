//! Proves that no copy of this cluster uses a tier. `docs/internals/design/tier-owner.md` has the design.
//!
//! # Invariants
//! A stamp is in the metadata before it is on the tier, and the tier is listed before the metadata is read. So neither a
//! crash nor another replicator makes a stamp of this cluster look foreign. The next stamp is drawn only after the
//! present one has been written, and a listing after that write has shown no other cluster.

use cairn_catalog::command::StampTier;
use cairn_catalog::format::TIER_OWNER_FORMAT;
use cairn_catalog::query::GetTiers;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::OwnerStamp;
use cairn_metadata::{Doubt, MetadataError, OutsidePermit, Partner, Route};
use cairn_remotes::CallError;
use cairn_runtime::select::select;
use cairn_runtime::{Instant, OnExit, boxed};
use cairn_types::planted::Bug;
use cairn_types::{ShardId, TierObjectId};

use super::owner_record::{Entry, Ownership};
use super::tier::Tier;
use crate::error::TierError;
use crate::limits::{GARBAGE_RAISE_PAUSE, OWNER_BATCH, OWNER_ROUNDS_MAX, REPLACED_STAMPS_MAX};

/// Allows uploads to a tier and deletes there. Only the check of the owner record makes one.
pub struct TierPermit(OutsidePermit);

/// The present batch of changes that one process makes on one tier.
#[derive(Default)]
pub(super) struct Batch {
    /// Locked during a raise, so that one raise serves all callers.
    last_raise: tokio::sync::Mutex<Option<Raise>>,
    /// The end of the last move, while a task waits to raise the counter after it.
    last_move: parking_lot::Mutex<Option<Instant>>,
}

struct Raise {
    began: Instant,
    ended: Instant,
    outcome: Outcome,
}

#[derive(Clone)]
enum Outcome {
    Raised,
    /// The record is ours, but the server takes no new stamp. It may be full.
    Refused(String),
    Failed(String),
}

/// The record on the tier, and the stamp in the metadata.
struct Look {
    entries: Vec<Entry>,
    own: Option<OwnerStamp>,
}

impl TierPermit {
    /// Test objects lie outside the tier's folder and have new names, so they need no owner.
    pub(super) fn for_probe(permit: OutsidePermit) -> Self {
        Self(permit)
    }

    pub(super) fn outside(&self) -> &OutsidePermit {
        &self.0
    }
}

impl Look {
    fn ownership(&self) -> Ownership {
        if Bug::TierOwnerIgnored.is_planted() { Ownership::Ours } else { Ownership::judge(&self.entries, self.own) }
    }

    fn lacks_own(&self) -> bool {
        self.own.is_some_and(|own| !self.entries.contains(&Entry::Stamp(own)))
    }

    fn replaced(&self) -> Vec<Entry> {
        self.entries.iter().copied().filter(|entry| self.own.is_some_and(|own| entry.is_replaced_by(own))).collect()
    }
}

impl Tier {
    pub fn partner(&self) -> Partner {
        Partner::Tier(self.row().name.clone())
    }

    /// Proves the ownership, and raises the counter unless the present batch has done so.
    #[boxed]
    pub async fn permit_uploads(&self) -> Result<TierPermit, TierError> {
        match self.join_batch(None).await? {
            (permit, Outcome::Raised) => Ok(permit),
            (_, Outcome::Refused(reason) | Outcome::Failed(reason)) => Err(self.unavailable(&reason)),
        }
    }

    /// Does the same, but also succeeds if the server refuses the new stamp. A full tier must take deletes.
    #[boxed]
    pub async fn permit_deletes(&self) -> Result<TierPermit, TierError> {
        self.permit_deletes_after(None).await
    }

    /// Does the same with a raise that began later than `after`, and so has seen each earlier mark of a contest.
    #[boxed]
    pub(crate) async fn permit_deletes_after(&self, after: Option<Instant>) -> Result<TierPermit, TierError> {
        match self.join_batch(after).await? {
            (permit, Outcome::Raised | Outcome::Refused(_)) => Ok(permit),
            (_, Outcome::Failed(reason)) => Err(self.unavailable(&reason)),
        }
    }

    /// Reads the owner record, and changes nothing.
    #[boxed]
    pub async fn ownership(&self) -> Result<Ownership, TierError> {
        Ok(self.look().await?.ownership())
    }

    /// Makes this cluster the owner, and ends the contest. During an unfinished restore, only the metadata changes, and
    /// the job writes the record after the restore.
    #[boxed]
    pub async fn reclaim(&self) -> Result<(), TierError> {
        let metadata = &self.parts.metadata;
        if !self.has_owner_format().await? && self.ownership().await? == Ownership::Ours {
            return Ok(());
        }
        for _ in 0..OWNER_ROUNDS_MAX {
            let Look { entries, own } = self.look().await?;
            let terms = entries.iter().map(|entry| entry.term()).chain(own.map(|own| own.term));
            let term = terms.max().unwrap_or_default().saturating_add(1);
            if self.draw(own, OwnerStamp { term, ..OwnerStamp::default() }).await?.is_none() {
                continue;
            }
            metadata.end_contest(&self.partner(), self.parts.deadline()).await?;
            tracing::info!(tier = self.row().name, term, "the tier is reclaimed");
            return match self.join_batch(Some(self.now())).await {
                Ok(_) | Err(TierError::Waits(Doubt::Restore)) => Ok(()),
                Err(error) => Err(error),
            };
        }
        Err(self.unavailable("the owner record changes too fast"))
    }

    /// Looks for another cluster while this one has nothing to change. Also writes a stamp that the tier lacks.
    ///
    /// Raises the counter while unused objects wait. Otherwise a copy would write its first stamp a moment before it
    /// deletes them, and an idle original would learn of the copy too late.
    pub(crate) async fn watch_owner(&self, has_garbage: bool) -> Result<(), TierError> {
        let look = self.look().await?;
        self.require_ours(&look).await?;
        let is_recent =
            |raise: &Raise| matches!(raise.outcome, Outcome::Raised) && self.now() < raise.ended + GARBAGE_RAISE_PAUSE;
        let has_raised = self.batch.last_raise.lock().await.as_ref().is_some_and(is_recent);
        if look.lacks_own() || (has_garbage && !has_raised) {
            self.permit_deletes().await?;
        }
        Ok(())
    }

    /// Fails if only another cluster can have written the object `id`, which has no row in a shard that has lost no
    /// command. This finds a cluster that writes no stamps, such as one of release 0.2.0.
    ///
    /// The row of an own object stays for `--keep-deleted`. An object from before the tier's present settings may have
    /// had a shorter time. After a reclaim, the other cluster's objects are expected.
    #[boxed]
    pub(crate) async fn require_own_orphan(&self, id: TierObjectId) -> Result<(), TierError> {
        let kept_until = id.created().0.saturating_add(self.row().keep_deleted_millis);
        let is_new = self.known_since < id.created() && self.parts.context.clock.wall().0 < kept_until;
        if !is_new || Bug::TierOwnerIgnored.is_planted() || self.own_stamp().await?.is_some_and(|own| own.term > 0) {
            return Ok(());
        }
        self.store_contest(0, "the tier has a new object that this cluster did not write").await
    }

    /// Raises the counter once more, shortly after a move. Otherwise a snapshot from the middle of the last batch would
    /// have the newest stamp, and would take that batch's objects for orphans.
    pub(crate) fn note_move(&self) {
        if self.batch.last_move.lock().replace(self.now()).is_some() {
            return;
        }
        let tier = self.clone();
        let context = &self.parts.context;
        let tasks = context.tasks.clone();
        context.tasks.spawn("end of a tier's batch", OnExit::Ignore, async move {
            let raise = async {
                tier.parts.context.clock.sleep(OWNER_BATCH).await;
                let last_move = tier.batch.last_move.lock().take();
                if let Err(error) = tier.join_batch(last_move).await {
                    tracing::debug!(%error, "the counter stays as it was before the last moves");
                }
            };
            select(tasks.shutdown_requested(), Box::pin(raise)).await;
        });
    }

    /// Deletes the record of a tier that is being removed, unless another cluster has used the tier.
    #[boxed]
    pub async fn delete_owner_record(&self) -> Result<(), TierError> {
        let permit = self.permit_outside().await?;
        let look = self.look().await?;
        if look.ownership() == Ownership::Ours { self.delete_entries(&permit, &look.entries).await } else { Ok(()) }
    }

    /// Asks the gate alone, without a look at the tier.
    pub(crate) async fn permit_outside(&self) -> Result<OutsidePermit, TierError> {
        Ok(self.parts.metadata.permit_outside(&self.partner(), self.parts.deadline()).await?)
    }

    /// Returns the outcome of a recent raise, or of a new one. The raise must have begun later than `after`.
    async fn join_batch(&self, after: Option<Instant>) -> Result<(TierPermit, Outcome), TierError> {
        let asked = self.now();
        let mut last = self.batch.last_raise.lock().await;
        let permit = self.permit_outside().await?;
        let holds = |raise: &&Raise| match raise.outcome {
            Outcome::Raised => self.now() < raise.ended + OWNER_BATCH && Some(raise.began) > after,
            // Only the callers that have waited for a failure share it.
            Outcome::Refused(_) | Outcome::Failed(_) => asked < raise.ended,
        };
        if let Some(raise) = last.as_ref().filter(holds) {
            return Ok((TierPermit(permit), raise.outcome.clone()));
        }
        let began = self.now();
        let outcome = match Box::pin(self.raise(&permit)).await {
            Err(TierError::Unavailable { reason, .. }) => Outcome::Failed(reason),
            outcome => outcome?,
        };
        *last = Some(Raise { began, ended: self.now(), outcome: outcome.clone() });
        Ok((TierPermit(permit), outcome))
    }

    /// Gets a stamp onto the tier that was drawn after this call began. A copy may share any earlier stamp.
    async fn raise(&self, permit: &OutsidePermit) -> Result<Outcome, TierError> {
        if Bug::TierOwnerIgnored.is_planted() {
            return Ok(Outcome::Raised);
        }
        let mut look = self.look().await?;
        let first = look.own;
        let mut written = None;
        for _ in 0..OWNER_ROUNDS_MAX {
            self.require_ours(&look).await?;
            // The listing of some servers lags behind a write.
            let next = if look.lacks_own() && written != look.own {
                look.own
            } else if look.own != first {
                if let Err(error) = self.delete_entries(permit, &look.replaced()).await {
                    tracing::debug!(%error, "a later batch deletes the replaced stamps");
                }
                return Ok(Outcome::Raised);
            } else if self.has_owner_format().await? {
                if look.replaced().len() > REPLACED_STAMPS_MAX {
                    self.delete_entries(permit, &look.replaced()).await.map_err(explain_kept_stamps)?;
                }
                self.draw(look.own, look.own.unwrap_or_default()).await?
            } else {
                return Ok(Outcome::Raised);
            };
            if let Some(next) = next {
                match self.server()?.put_name(permit, &self.entry_name(Entry::Stamp(next))).await {
                    Err(error @ CallError::Refused(_)) => {
                        return Ok(Outcome::Refused(format!("{}: {error}", self.row().endpoint)));
                    }
                    put => put.map_err(|error| self.failed(error))?,
                }
                written = Some(next);
            }
            look = self.look().await?;
        }
        Err(self.unavailable("the owner record changes too fast"))
    }

    /// Stores the stamp that follows `base` in place of `before`. Returns `None` if another process was faster.
    async fn draw(&self, before: Option<OwnerStamp>, base: OwnerStamp) -> Result<Option<OwnerStamp>, TierError> {
        let after = OwnerStamp { counter: base.counter + 1, nonce: self.parts.context.entropy.u64(), ..base };
        let command = StampTier { name: self.row().name.clone(), before, after, ..StampTier::default() };
        match self.parts.metadata.submit(Route::ROOT, command, self.parts.deadline()).await {
            Ok(()) => Ok(Some(after)),
            Err(MetadataError::Refused(Refusal::SourceChanged)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Fails if another cluster has used the tier, and tells both clusters of that.
    #[boxed]
    async fn require_ours(&self, look: &Look) -> Result<(), TierError> {
        let ownership = look.ownership();
        if ownership == Ownership::Ours {
            return Ok(());
        }
        let term = look.own.unwrap_or_default().term;
        // This also keeps a restored cluster quiet until `finish-restore`, and a rehearsal for good.
        let permit = self.parts.metadata.permit_contest_mark(&self.partner(), self.parts.deadline()).await?;
        if ownership == Ownership::UsedByAnother
            && let Err(error) = self.server()?.put_name(&permit, &self.entry_name(Entry::Mark(term))).await
        {
            tracing::warn!(%error, tier = self.row().name, "cannot mark the tier as contested; trying again in a minute");
        }
        self.store_contest(term, &ownership.to_string()).await
    }

    /// Records a contest that was found in `term`. Always fails, because the caller's change has to wait.
    async fn store_contest(&self, term: u64, evidence: &str) -> Result<(), TierError> {
        let metadata = &self.parts.metadata;
        let partner = self.partner();
        // The gate refuses if the contest is known already.
        self.permit_outside().await?;
        if !self.has_owner_format().await? {
            let doubt = Doubt::Contested(partner);
            return Err(self.unavailable(&format!("{doubt}, after `cairn cluster upgrade finish`")));
        }
        metadata.contest(&partner, evidence, self.parts.deadline()).await?;
        let doubt = Doubt::Contested(partner.clone());
        if self.own_stamp().await?.unwrap_or_default().term == term {
            tracing::error!(evidence, "{doubt}");
        } else {
            // An operator has reclaimed the tier since the listing.
            metadata.end_contest(&partner, self.parts.deadline()).await?;
        }
        Err(TierError::Waits(doubt))
    }

    #[boxed]
    async fn look(&self) -> Result<Look, TierError> {
        let names = self.server()?.names_in(&self.owner_folder()).await.map_err(|error| self.failed(error))?;
        let entries = names.iter().filter_map(|name| Entry::parse(name)).collect();
        Ok(Look { entries, own: self.own_stamp().await? })
    }

    /// Fails if the tier has another bucket by now, because the stamp then belongs to that bucket.
    async fn own_stamp(&self) -> Result<Option<OwnerStamp>, TierError> {
        let list = self.parts.metadata.query(Route::ROOT, GetTiers, self.parts.deadline()).await?;
        match list.find(&self.row().name) {
            Some(row) if row.has_location_of(self.row()) => Ok(list.stamp_of(&row.name)),
            _ => Err(self.unavailable("the tier was removed or changed meanwhile")),
        }
    }

    async fn delete_entries(&self, permit: &OutsidePermit, entries: &[Entry]) -> Result<(), TierError> {
        for entry in entries {
            self.server()?.delete(permit, &self.entry_name(*entry), "").await.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    async fn has_owner_format(&self) -> Result<bool, TierError> {
        Ok(self.parts.metadata.format(ShardId::ROOT, self.parts.deadline()).await?.format >= TIER_OWNER_FORMAT)
    }

    fn owner_folder(&self) -> String {
        format!("{}owner/", self.folder)
    }

    fn entry_name(&self, entry: Entry) -> String {
        format!("{}{entry}", self.owner_folder())
    }

    fn now(&self) -> Instant {
        self.parts.context.clock.now()
    }
}

fn explain_kept_stamps(mut error: TierError) -> TierError {
    if let TierError::Unavailable { reason, .. } = &mut error {
        *reason = format!(
            "cannot delete the old values of the owner record, which in a versioned bucket needs \
             s3:ListBucketVersions and s3:DeleteObjectVersion: {reason}"
        );
    }
    error
}
