//! Compares the listing of a tier with the records of the shards: once a day, and in `check-restore`.
//!
//! An object without a record comes from a mover that was given up and uploaded late, or was moved after the backup
//! from which the metadata was restored. A version that needs such an object *adopts* it. Otherwise it becomes garbage.
//!
//! # Invariants
//! The tier is listed before the shards are asked. An intent is noted before its upload, so a running move never
//! looks like an orphan. An object without a record is touched only
//! if its label opens with this cluster's key.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cairn_catalog::command::{AdoptTierObject, TierStep, TierSwitch};
use cairn_catalog::format::TIER_SCRUB_FORMAT;
use cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
use cairn_catalog::query::{FindBucket, GetShard, ListTierObjects, LookupTarget};
use cairn_catalog::rows::{
    TierLossKind, TierObject, TierObjectRow, TierObjectState, TierState, TierUpload, VersionRow,
};
use cairn_metadata::{Partner, Route};
use cairn_runtime::boxed;
use cairn_types::record::Record;
use cairn_types::{BucketId, ErrorKind, HasKind, ObjectKey, SessionId, TierObjectId, VersionId};
use futures::future;

use super::error::MoveError;
use super::label::VersionLabel;
use super::mover::{Mover, scope_of};
use super::rows::{Failures, TierWork};
use crate::limits::{CHECK_STEP_TIME, OBJECTS_AT_ONCE};
use crate::{Tier, TierError};

/// The position at which the check after a restore goes on. The default is the beginning.
#[derive(Clone, Default, Debug)]
pub struct CheckPosition {
    /// Number of listings that are done. Each tier is listed twice. Losses are sought only after all adoptions, because
    /// a version that one tier lacks may have moved to another.
    pub listings_done: usize,
    pub after: Option<TierObjectId>,
}

/// The result of one step of the check.
#[derive(Default, Debug)]
pub struct TierCheck {
    /// Number of versions that moved after the backup, and are readable again.
    pub adopted: u64,
    pub lost: Vec<LostVersion>,
    /// A tier that could not be checked completely, and the reason.
    pub failure: Option<(String, MoveError)>,
    /// `None` after the last step.
    pub next: Option<CheckPosition>,
}

/// A version whose object is missing from its tier.
#[derive(Debug)]
pub struct LostVersion {
    pub namespace: String,
    pub bucket: String,
    pub key: ObjectKey,
    pub version: VersionId,
}

impl fmt::Display for LostVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{} (version {})", self.bucket, self.key.as_str().escape_debug(), self.version)
    }
}

/// A range of ids, as the tier and the shards see it.
pub(super) struct Page {
    /// The objects that a read finds.
    pub(super) listed: BTreeSet<TierObjectId>,
    /// The sizes of these objects. An id without a size has only old versions or delete markers.
    sizes: BTreeMap<TierObjectId, Option<u64>>,
    pub(super) rows: Vec<TierObjectRow>,
    /// The last id of the range; `None` for the last range.
    pub(super) end: Option<TierObjectId>,
    is_frozen: bool,
}

/// The lost versions that a comparison has found so far.
#[derive(Default)]
struct Losses {
    count: usize,
    first: Option<String>,
}

impl TierWork<'_> {
    /// Reports a loss in place of any other failure, also if the comparison broke off later.
    pub(super) async fn audit(&self) -> Result<(), MoveError> {
        let are_marked = self.mover.marks().are_stored().await?;
        let mut losses = Losses::default();
        let compared = self.compare(&mut losses).await;
        match losses.first {
            Some(first) if are_marked => Err(MoveError::LostAndMarked { count: losses.count, first }),
            Some(first) => Err(MoveError::Lost { count: losses.count, first }),
            None => compared,
        }
    }

    async fn compare(&self, losses: &mut Losses) -> Result<(), MoveError> {
        let mut after = None;
        let mut failures = Failures::default();
        loop {
            let tier = self.mover.store.get(self.tier).await?;
            let mut page = self.mover.page(&tier, after).await?;
            self.mover.adopt_all(&tier, &mut page, &mut failures).await;
            for version in self.mover.find_lost(&tier, &page).await? {
                losses.count += 1;
                losses.first.get_or_insert_with(|| version.to_string());
            }
            self.recheck_returned(&tier, &page).await?;
            failures.note(self.keep_hidden(&tier, &page).await);
            self.pass.count("objects compared", page.listed.len() as u64);
            after = page.end;
            if after.is_none() {
                return failures.into_result();
            }
        }
    }

    /// Makes garbage of the old versions and delete markers that have no row. A DELETE has named them before, so they
    /// need no label as proof, and any shard can keep their rows.
    async fn keep_hidden(&self, tier: &Tier, page: &Page) -> Result<(), MoveError> {
        let mover = self.mover;
        let known: BTreeSet<_> = page.rows.iter().map(|row| row.object.id).collect();
        let hidden = page.sizes.keys().filter(|id| !page.listed.contains(id) && !known.contains(id));
        let hidden: Vec<_> = hidden.copied().collect();
        let partner = Partner::Tier(self.tier.to_owned());
        if hidden.is_empty()
            || tier.row().state == TierState::Closed
            || mover.metadata().doubts(mover.deadline()).await?.about(&partner).is_some()
        {
            return Ok(());
        }
        let Some(shard) = mover.shards().await?.first().copied() else { return Ok(()) };
        for id in hidden {
            let object = TierObject { tier: self.tier.to_owned(), id, length: 0 };
            mover.advance(Route::Shard(shard), &object, TierStep::Keep).await?;
        }
        Ok(())
    }

    /// Reads the objects that were missing and are listed again. Each loses its mark, or is marked as damaged.
    async fn recheck_returned(&self, tier: &Tier, page: &Page) -> Result<(), MoveError> {
        for row in &page.rows {
            if row.loss.is_some_and(|loss| loss.kind == TierLossKind::Missing) && page.listed.contains(&row.object.id) {
                match self.mover.marks().prove_whole(tier, row).await {
                    Err(error) if error.loss().is_some() => self.mover.marks().set(row, &error).await?,
                    read => read?,
                }
            }
        }
        Ok(())
    }
}

impl Mover {
    /// Runs one step of the check after a restore of the metadata. Safe to repeat and to cancel.
    #[boxed]
    pub async fn check_restore(&self, from: CheckPosition) -> Result<TierCheck, MoveError> {
        let (tiers, mut check) = (self.store.refresh().await?, TierCheck::default());
        let Some(tier) = tiers.iter().chain(&tiers).nth(from.listings_done) else { return Ok(check) };
        let (mut failures, mut after) = (Failures::default(), None);
        let step = async {
            let mut page = self.page(tier, from.after).await?;
            if from.listings_done < tiers.len() {
                check.adopted = self.adopt_all(tier, &mut page, &mut failures).await;
            } else {
                check.lost = self.find_lost(tier, &page).await?;
                for row in page.rows.iter().filter(|row| page.listed.contains(&row.object.id)) {
                    // Once the restore is finished, an incomplete copy is most likely being made right now.
                    if page.is_frozen || row.state == TierObjectState::Restored {
                        failures.note(self.renew_copy(tier, row).await);
                    }
                }
            }
            after = page.end;
            Ok(())
        };
        let stepped: Result<(), MoveError> = step.await;
        if stepped.is_err() && self.is_frozen().await? {
            self.restart_recalls(&tier.row().name).await?;
        }
        check.failure =
            stepped.and_then(|()| failures.into_result()).err().map(|error| (tier.row().name.clone(), error));
        check.next = Some(CheckPosition { listings_done: from.listings_done + usize::from(after.is_none()), after });
        Ok(check)
    }

    pub(super) async fn page(&self, tier: &Tier, after: Option<TierObjectId>) -> Result<Page, MoveError> {
        let sizes = tier.list_sizes(after).await?;
        let listed = sizes.iter().filter(|(_, size)| size.is_some()).map(|(id, _)| *id).collect();
        let mut page = Page {
            end: sizes.keys().last().copied(),
            listed,
            sizes,
            rows: Vec::new(),
            is_frozen: self.is_frozen().await?,
        };
        // An old map could lack a shard, whose objects would then look like orphans.
        for shard in &self.metadata().refresh_shard_map(self.deadline()).await?.shards {
            let (tier, after, max) = (tier.row().name.clone(), after.unwrap_or_default(), ENTRIES_PER_QUERY_MAX as u32);
            let mut cursor = Some(ListTierObjects { tier, after, until: page.end, max, ..ListTierObjects::default() });
            page.rows.extend(self.next_rows(shard.id, &mut cursor).await?);
            if let Some(rest) = cursor {
                page.end_at(rest.after);
            }
        }
        Ok(page)
    }

    /// Handles the objects of a page that have no record, and returns the number of adoptions. Shortens the page if
    /// that takes long.
    async fn adopt_all(&self, tier: &Tier, page: &mut Page, failures: &mut Failures) -> u64 {
        // No move runs during an unfinished restore, so each intent comes from the backup.
        let known = page.rows.iter().filter(|row| !(page.is_frozen && was_intent(row)));
        let known: BTreeSet<_> = known.map(|row| row.object.id).collect();
        let unknown: Vec<_> = page.listed.difference(&known).copied().collect();
        let (stop, mut adopted) = (self.context.clock.now() + CHECK_STEP_TIME, 0);
        for ids in unknown.chunks(OBJECTS_AT_ONCE) {
            let calls: Vec<_> = ids.iter().map(|id| self.adopt_or_keep(tier, *id)).collect();
            for result in future::join_all(calls).await {
                // A missing object was deleted after the listing.
                if !matches!(result, Err(MoveError::Tier(TierError::Missing { .. }))) {
                    failures.note(result.map(|is_adopted| adopted += u64::from(is_adopted)));
                }
            }
            if let Some(last) = ids.last().filter(|_| self.context.clock.now() >= stop) {
                page.end_at(*last);
                break;
            }
        }
        adopted
    }

    /// Gives an object to the version that needs it, or else makes it garbage. Returns whether it was adopted.
    #[boxed]
    pub(super) async fn adopt_or_keep(&self, tier: &Tier, id: TierObjectId) -> Result<bool, MoveError> {
        let found = tier.label(id).await?;
        let object = TierObject { tier: tier.row().name.clone(), id, length: found.length };
        let upload = TierUpload { size: tier.size_of(found.length, &found.label), ..TierUpload::default() };
        // The test object of `tier check` names no version.
        let label = VersionLabel::decode(found.label).ok().filter(|label| label.bucket != BucketId::default());
        let Some(label) = label else { return Ok(false) };
        // `tier remove` and a change of the endpoint rely on a closed tier getting no new rows.
        let is_closed = tier.row().state == TierState::Closed;
        let route = Route::Key(label.bucket, label.key.as_bytes());
        let may_have_lost_commands = self.may_have_lost_commands(route).await?;
        if may_have_lost_commands
            && let Some((key, version)) = self.find_described(&label, object.length).await?
            && !self.objects.is_readable(label.bucket, key, version.order).await?
        {
            if is_closed {
                return Err(MoveError::ClosedButNeeded(object.tier));
            }
            tier.read_back(id, object.length).await?;
            let is_beginning = version.body.stored_length() < object.length;
            let (archive, class) = (tier.row().archive, label.class);
            let upload = self.has_format(TIER_SCRUB_FORMAT).await?.then_some(upload);
            let switch = TierSwitch { object, archive, class, from: version.body, upload, ..TierSwitch::default() };
            let (scope, order) = (scope_of(label.bucket, key), version.order);
            self.submit(route, AdoptTierObject { scope, order, switch, is_beginning, ..AdoptTierObject::default() })
                .await?;
            return Ok(true);
        }
        if !may_have_lost_commands {
            tier.require_own_orphan(id).await?;
        }
        if !is_closed {
            // Another cluster on the tier must be found before its objects count as garbage.
            tier.permit_deletes().await?;
            self.advance(route, &object, TierStep::Keep).await?;
            let name = tier.object_name(id);
            tracing::warn!(tier = object.tier, name, "no version uses this object; it is deleted after --keep-deleted");
        }
        Ok(false)
    }

    /// Returns whether a shard was ever restored from a backup, or recovered from a single member.
    pub(super) async fn may_have_lost_commands(&self, route: Route<'_>) -> Result<bool, MoveError> {
        Ok(self.metadata().query(route, GetShard, self.deadline()).await?.recovery_mark != 0)
    }

    /// Finds the version of a label. The backup may be older than a rename, a copy onto itself, or an append.
    async fn find_described<'a>(
        &self,
        label: &'a VersionLabel,
        length: u64,
    ) -> Result<Option<(&'a ObjectKey, VersionRow)>, MoveError> {
        let exact = LookupTarget::Exact(label.order);
        for (key, target) in
            [(&label.key, exact), (&label.key, LookupTarget::Latest), (&label.home, LookupTarget::Latest)]
        {
            if let Some(version) = self.find(label.bucket, key, target).await?
                && version.body.stored_length() == length
                && label.describes(key, &version)
            {
                return Ok(Some((key, version)));
            }
        }
        self.find_beginning(label).await
    }

    /// Has a local copy made again if its fragments may have been deleted after the backup.
    async fn renew_copy(&self, tier: &Tier, row: &TierObjectRow) -> Result<(), MoveError> {
        if row.state.is_used()
            && row.state != TierObjectState::Used
            && let Some(version) = self.find(row.bucket, &row.key, LookupTarget::Exact(row.order)).await?
            && (row.state != TierObjectState::Restored
                || !self.objects.is_readable(row.bucket, &row.key, version.order).await?)
        {
            // The disks of a complete copy may only be away for a while, and the listed object may be damaged.
            if row.state == TierObjectState::Restored {
                tier.read_back(row.object.id, row.object.length).await?;
            }
            self.drop_copy(row.clone(), true).await?;
        }
        Ok(())
    }

    /// Makes unfinished recalls begin again, without asking the tier. Their first parts may have been deleted after
    /// the backup, and nothing reads these parts before the version leaves the tier.
    async fn restart_recalls(&self, tier: &str) -> Result<(), MoveError> {
        let (queue, max) = (Some(TierObjectState::Recalled), ENTRIES_PER_QUERY_MAX as u32);
        for shard in self.shards().await? {
            let mut cursor = Some(ListTierObjects { tier: tier.to_owned(), queue, max, ..ListTierObjects::default() });
            while cursor.is_some() {
                for row in self.next_rows(shard, &mut cursor).await? {
                    let version = self.find(row.bucket, &row.key, LookupTarget::Exact(row.order)).await?;
                    if version.is_some_and(|version| version.body.tier().is_some_and(|place| place.copied > 0)) {
                        self.drop_copy(row, true).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the versions of a page whose objects are missing or have a wrong size. Marks each, and raises the alarm.
    async fn find_lost(&self, tier: &Tier, page: &Page) -> Result<Vec<LostVersion>, MoveError> {
        let mut lost = Vec::new();
        for row in page.rows.iter().filter(|row| row.state.is_used() && !page.confirms(tier, row)) {
            // The object may be newer than the listing, and the version may be gone by now.
            let Err(error) = tier.check_end(row.object.id, row.object.length).await else { continue };
            if error.kind() != ErrorKind::Corrupt {
                return Err(error.into());
            }
            if let Some(version) = self.user_of(row).await? {
                error.raise_alarm(&version.to_string());
                self.marks().set(row, &error).await?;
                lost.push(version);
            }
        }
        Ok(lost)
    }

    /// Names the version that uses the object of `row`. Returns `None` if the version has gone or moved meanwhile.
    pub(super) async fn user_of(&self, row: &TierObjectRow) -> Result<Option<LostVersion>, MoveError> {
        let uses_object = |version: &VersionRow| version.body.tier().is_some_and(|place| place.object == row.object);
        let found = self.find(row.bucket, &row.key, LookupTarget::Exact(row.order)).await?;
        let Some(version) = found.filter(uses_object) else { return Ok(None) };
        let find = FindBucket { bucket: row.bucket, ..FindBucket::default() };
        let bucket = self.metadata().query(Route::ROOT, find, self.deadline()).await?.row;
        let (namespace, bucket) = (bucket.namespace, bucket.name.to_string());
        Ok(Some(LostVersion { namespace, bucket, key: row.key.clone(), version: version.id() }))
    }
}

impl Page {
    /// Returns whether the listing has the object of `row` with the right size. If not, only a read decides.
    pub(super) fn confirms(&self, tier: &Tier, row: &TierObjectRow) -> bool {
        self.sizes.get(&row.object.id).copied().flatten().is_some_and(|size| tier.can_have_size(row, size))
    }

    fn end_at(&mut self, end: TierObjectId) {
        self.end = Some(end);
        self.listed.retain(|id| *id <= end);
        self.sizes.retain(|id, _| *id <= end);
        self.rows.retain(|row| row.object.id <= end);
    }
}

/// Returns whether a row is an intent, or was one before a change of the tier's endpoint made it `Kept`.
fn was_intent(row: &TierObjectRow) -> bool {
    row.session != SessionId::default() && row.state != TierObjectState::Deletable
}
