//! Decides the fate of every version of one key, on both sides. Pure: no request, no clock.
//!
//! An *entry* is a version in the source's listing, and a *row* is a version in this bucket. A row that this migration
//! has not written wins like a client's, also if it is older than the migration.

mod conflict;
mod echo;
mod identity;
mod order;
mod remedy;
mod restore;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::query::ListedRemoval;
use cairn_catalog::rows::{Stamps, TombstoneRow, VersionRow};
use cairn_model::buckets::Migration;
use cairn_remotes::{BucketIdentity, Provenance};
use cairn_sources::{Entry, EntryKind};
use cairn_types::s3::RetentionMode;
use cairn_types::{ObjectKey, RegionNumber, UnixMillis, VersionId, VersionOrder};

pub use self::conflict::{Conflict, StandIn};
pub(crate) use self::identity::{has_content_of, own_listing, source_version};
pub use self::identity::{id_of, is_copy_of, listed_as};
pub use self::remedy::{Remedy, Side, Turn};
pub use self::restore::Kept;
use crate::error::NO_VERSIONING;
use crate::second_look::Sighting;

/// Both sides of one key.
#[derive(Clone, Default, Debug)]
pub struct KeySides {
    /// The key in this bucket. Can be too long, or no UTF-8.
    pub key: Bytes,
    /// Newest first.
    pub entries: Vec<Entry>,
    /// Newest first.
    pub rows: Vec<VersionRow>,
    pub tombstones: Vec<TombstoneRow>,
    pub sighting: Sighting,
}

/// The lists are parallel to those of [`KeySides`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyPlan {
    pub entries: Vec<Fate>,
    pub rows: Vec<RowFate>,
    /// Whether a client has written the latest version, or has deleted any version.
    pub is_claimed: bool,
    pub conflict: Option<Conflict>,
    /// At most two.
    pub stand_ins: Vec<StandIn>,
    /// Set if a restore leaves the key in another state than the backup has.
    pub kept: Option<Kept>,
}

/// The fate of a version of the source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fate {
    /// Holds the position of its row.
    Matched(usize),
    Copy(Placement),
    /// A client has deleted or replaced the version here, or the version has a [`StandIn`].
    Overruled,
    /// `--since`, `--latest-only` or `--exclude` excludes the version.
    LeftOut,
    /// The version was written here, and a write-back or a backup has sent it to the source.
    Echo,
    /// The version must wait until the key's conflict is resolved.
    Blocked,
    SetAside(String),
}

/// The fate of a version in this bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RowFate {
    Matched,
    Client,
    /// The bucket had the version before the migration first started.
    Earlier,
    /// The copy stays, whatever the listing says: a client's version was written back over its original, an operator
    /// has chosen it in a conflict, or its key is excluded.
    Kept,
    /// The source has another null version, whose copy will replace this one.
    Replaced,
    /// The listing lacks the version. The copy is hidden, and `finish` frees it.
    Remove,
    /// The listing lacks the version, but the key's conflict keeps it here.
    Blocked,
}

/// The place of a copy among the versions of its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Placement {
    pub order: VersionOrder,
    pub id: VersionId,
    /// The null version that the copy replaces.
    pub replaces: Option<VersionOrder>,
    /// The same, if the copy must have a higher order.
    floor: Option<VersionOrder>,
    /// Whether `order` depends on the time of this attempt. No later attempt finds the pieces of such a copy.
    pub(crate) is_ranked_by_fetch: bool,
}

impl KeyPlan {
    pub fn removals(&self) -> usize {
        self.rows.iter().filter(|fate| **fate == RowFate::Remove).count()
    }

    /// Returns whether there is nothing to copy or to report. There can still be removals.
    pub fn is_settled(&self) -> bool {
        self.conflict.is_none() && !self.entries.iter().any(|fate| matches!(fate, Fate::Copy(_) | Fate::SetAside(_)))
    }
}

/// Returns how many of a key's newest entries the options select. A selected version brings all newer ones with it,
/// whatever their times are, so that a deleted key stays deleted.
pub fn selected(migration: &Migration, entries: &[Entry]) -> usize {
    let is_recent = |entry: &Entry| entry.modified.is_none() || entry.modified >= migration.since;
    let recent = entries.iter().rposition(is_recent).map_or(0, |oldest| oldest + 1);
    let is_excluded = |entry: &Entry| migration.local_key(&entry.key).is_some_and(|key| migration.excludes(&key));
    match entries.first() {
        Some(newest) if !migration.exclude.is_empty() && is_excluded(newest) => 0,
        Some(newest) if migration.latest_only => usize::from(is_recent(newest) && !newest.is_marker()),
        _ => recent,
    }
}

/// The facts that are the same for all keys.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) migration: &'a Migration,
    pub(crate) bucket: BucketIdentity,
    /// Whether the bucket's versioning is enabled or suspended.
    pub(crate) is_versioned: bool,
    pub(crate) region: RegionNumber,
    pub(crate) now: UnixMillis,
    /// Milliseconds by which the source's clock is ahead.
    pub(crate) clock_offset: i64,
}

/// Facts that cost requests, and that few keys need.
#[derive(Default)]
pub(crate) struct Clues {
    /// By the position of the entry.
    pub(crate) provenances: BTreeMap<usize, Provenance>,
    /// Removed versions that a write-back may have sent.
    pub(crate) removals: Vec<ListedRemoval>,
    /// Whether a restore has asked for every provenance that it needs.
    pub(crate) is_complete: bool,
}

impl Rules<'_> {
    pub(crate) fn plan(self, sides: &KeySides, clues: &Clues) -> KeyPlan {
        let is_excluded = self.migration.excludes(&sides.key);
        let row_fate = |row| match self.owns(row) {
            true if is_excluded => RowFate::Kept,
            true => RowFate::Remove,
            false if self.is_earlier(row) => RowFate::Earlier,
            false => RowFate::Client,
        };
        let plan = KeyPlan {
            entries: vec![Fate::LeftOut; sides.entries.len()],
            rows: sides.rows.iter().map(row_fate).collect(),
            is_claimed: !sides.tombstones.is_empty() || sides.rows.first().is_some_and(|row| !self.owns(row)),
            conflict: None,
            stand_ins: Vec::new(),
            kept: None,
        };
        if is_excluded {
            return plan;
        }
        let mut planner = Planner { rules: self, sides, clues, originals: BTreeMap::new(), plan };
        if let Some(restore) = &self.migration.restore {
            planner.plan_restore(restore);
            return planner.plan;
        }
        planner.match_rows();
        planner.find_echoes();
        planner.choose_copies();
        planner.restore_identities();
        planner.spare_null_version();
        planner.yield_to_clients();
        planner.block_noncurrent_key();
        planner.place_copies();
        planner.block_copies();
        planner.block_removals();
        planner.find_conflicts();
        planner.plan
    }

    pub(crate) fn owns(self, row: &VersionRow) -> bool {
        row.migration() == Some(self.migration.id)
    }

    fn is_earlier(self, row: &VersionRow) -> bool {
        let is_chosen = row.settled.is_some();
        !self.owns(row) && !is_chosen && (row.imported.is_some() || row.written_at() < self.migration.first_started)
    }

    /// Returns whether a write-back can replace or delete the original of a copy while the copy stays a version here.
    /// The rule of an earlier start can still be at work.
    pub(crate) fn may_be_written_over(self, copy: &VersionRow) -> bool {
        let Migration { write_back, source, started, first_started, .. } = self.migration;
        (*write_back || source.is_s3() && first_started < started) && self.is_versioned && listed_as(copy).id.is_empty()
    }

    /// Returns the time of an entry by our clock.
    pub(crate) fn our_time(self, entry: &Entry) -> Option<u64> {
        Some(entry.modified?.0.saturating_add_signed(self.clock_offset.saturating_neg()))
    }

    /// Returns whether the source's latest version becomes the null version, because the bucket can hold no other.
    fn flattens(self) -> bool {
        self.migration.latest_only && !self.is_versioned
    }

    /// Returns whether the shard would refuse to remove a copy. It bypasses a governance retention from the source.
    fn is_locked(self, row: &VersionRow) -> bool {
        let Some(lock) = &row.meta.lock else { return false };
        let was_set_here = row.stamps.as_ref().is_some_and(|stamps| Stamps::is_by_client(stamps.retention));
        let active = lock.retention.filter(|retention| retention.until > self.now);
        lock.legal_hold || active.is_some_and(|retention| was_set_here || retention.mode == RetentionMode::Compliance)
    }
}

/// Refines a plan step by step. At first every entry is left out, and every copy is to be removed.
struct Planner<'a> {
    rules: Rules<'a>,
    sides: &'a KeySides,
    clues: &'a Clues,
    /// For the position of each echo, the Last-Modified of the version that was sent.
    originals: BTreeMap<usize, u64>,
    plan: KeyPlan,
}

impl Planner<'_> {
    fn match_rows(&mut self) {
        let KeySides { entries, rows, .. } = self.sides;
        let mut by_id = BTreeMap::<String, Vec<usize>>::new();
        for (at, row) in rows.iter().enumerate() {
            by_id.entry(listed_as(row).id).or_default().push(at);
        }
        let count = if self.rules.flattens() { 1 } else { entries.len() };
        for (entry, fate) in entries.iter().zip(&mut self.plan.entries).take(count) {
            let mut candidates = by_id.get(entry.id()).into_iter().flatten().copied();
            if let Some(at) = candidates.find(|at| is_copy_of(&rows[*at], entry)) {
                (*fate, self.plan.rows[at]) = (Fate::Matched(at), RowFate::Matched);
            }
        }
    }

    /// Gives each selected entry its id and time. The rest of the order follows in [`Self::place_copies`].
    fn choose_copies(&mut self) {
        let (rules, KeySides { key, entries, rows, .. }) = (self.rules, self.sides);
        // An earlier copy must not stay the latest version after the source has replaced or deleted it.
        let follows = rows.iter().any(|row| rules.owns(row));
        let count = selected(rules.migration, entries).max(follows.into());
        let open = entries.iter().zip(&mut self.plan.entries).take(count).filter(|(_, fate)| **fate == Fate::LeftOut);
        for (entry, fate) in open {
            let id = if rules.flattens() { VersionId::Null } else { id_of(entry) };
            *fate = match (&entry.kind, ObjectKey::parse(key.clone())) {
                (EntryKind::Unreadable(reason), _) => Fate::SetAside(reason.clone()),
                // The object `photos/` stands for the folder that becomes this bucket.
                _ if key.is_empty() && entry.size == Some(0) => Fate::LeftOut,
                (_, Err(error)) => Fate::SetAside(error.to_string()),
                (EntryKind::DeleteMarker, _) if rules.flattens() => Fate::LeftOut,
                _ if !rules.is_versioned && (id != VersionId::Null || entry.is_marker()) => {
                    Fate::SetAside(NO_VERSIONING.to_owned())
                }
                _ => {
                    let time = entry.modified.unwrap_or(rules.migration.started).0;
                    Fate::Copy(Placement {
                        order: VersionOrder { time, ..VersionOrder::default() },
                        id,
                        replaces: None,
                        floor: None,
                        is_ranked_by_fetch: false,
                    })
                }
            };
        }
    }

    /// With suspended versioning, a delete at the source replaces the null version by a null marker. The copy of that
    /// marker gets another id, so that the object's copy is hidden instead of destroyed.
    fn spare_null_version(&mut self) {
        if !self.sides.rows.iter().any(|row| row.null && !row.is_marker() && self.rules.owns(row)) {
            return;
        }
        for (entry, fate) in self.sides.entries.iter().zip(&mut self.plan.entries) {
            if let Fate::Copy(new) = fate
                && entry.is_marker()
                && new.id == VersionId::Null
            {
                new.id = identity::substitute(&new.id);
            }
        }
    }

    fn yield_to_clients(&mut self) {
        let mut closed: BTreeSet<_> = self.sides.tombstones.iter().map(|tombstone| tombstone.id).collect();
        if self.sides.rows.iter().any(|row| row.null && !self.rules.owns(row)) {
            closed.insert(None);
        }
        if closed.is_empty() {
            return;
        }
        let is_closed = |id: &VersionId| closed.contains(&id.handle());
        for (entry, fate) in self.sides.entries.iter().zip(&mut self.plan.entries) {
            let Fate::Copy(new) = fate else { continue };
            // The deleted copy can have had any of these ids.
            if [&new.id, &identity::substitute(&new.id), &id_of(entry)].into_iter().any(is_closed) {
                *fate = Fate::Overruled;
            }
        }
    }

    /// Stops the copies that the shard would refuse, and lets a null version replace the old one.
    fn block_copies(&mut self) {
        let KeySides { rows, tombstones, .. } = self.sides;
        for fate in &mut self.plan.entries {
            let Fate::Copy(new) = fate else { continue };
            let replaced = if new.id == VersionId::Null { rows.iter().position(|row| row.null) } else { None };
            let becomes_latest = replaced == Some(0) || rows.first().is_none_or(|latest| latest.order < new.order);
            if becomes_latest && !tombstones.is_empty() {
                (*fate, self.plan.conflict) = (Fate::Blocked, Some(Conflict::ChangedOnBothSides));
            } else if replaced.is_some_and(|at| self.rules.is_locked(&rows[at])) {
                (*fate, self.plan.conflict) = (Fate::Blocked, Some(Conflict::Locked));
            } else if let Some(at) = replaced {
                (new.replaces, self.plan.rows[at]) = (Some(rows[at].order), RowFate::Replaced);
            }
        }
    }

    /// A store without delete markers deletes a key by making all its versions noncurrent. None of them may pass for
    /// the latest version here.
    fn block_noncurrent_key(&mut self) {
        let KeySides { entries, rows, .. } = self.sides;
        let is_unmarked = entries.first().is_some_and(|newest| newest.version_id.is_some() && !newest.is_marker())
            && !entries.iter().any(|entry| entry.is_latest);
        if !is_unmarked || rows.first().is_some_and(|latest| !self.rules.owns(latest)) {
            return;
        }
        for fate in self.plan.entries.iter_mut().filter(|fate| matches!(fate, Fate::Copy(_) | Fate::Matched(_))) {
            self.plan.conflict = Some(Conflict::NoLatest);
            if matches!(fate, Fate::Copy(_)) {
                *fate = Fate::Blocked;
            }
        }
    }

    fn block_removals(&mut self) {
        let (rules, has_client_row) = (self.rules, self.rows_of_clients().next().is_some());
        // Whether the nearest older row that stays is blocked. Removing its delete marker would bring the key back.
        let mut is_above_blocked = false;
        let latest_shown = self.sides.rows.iter().position(|row| !(rules.owns(row) && row.is_marked_hidden()));
        for (at, row) in self.sides.rows.iter().enumerate().rev() {
            // A client has removed its own version again, and the write-back has yet to restore this one.
            let is_uncovered = || self.clues.removals.iter().any(|removal| removal.name.order > row.order);
            // The original of a hidden copy was gone before any later change of a client.
            let is_shown = !row.is_marked_hidden();
            let may_be_written_over = is_shown && rules.may_be_written_over(row);
            let (fate, conflict) = match self.plan.rows[at] {
                RowFate::Remove if row.settled.is_some() => (RowFate::Kept, None),
                RowFate::Remove if has_client_row && may_be_written_over => (RowFate::Kept, None),
                RowFate::Remove if rules.is_locked(row) => (RowFate::Blocked, Some(Conflict::Locked)),
                RowFate::Remove if row.has_tags_or_acl_of_client() => (RowFate::Blocked, Some(Conflict::Edited)),
                RowFate::Remove if is_above_blocked && row.is_marker() => (RowFate::Blocked, None),
                RowFate::Remove
                    if Some(at) == latest_shown && self.plan.is_claimed || may_be_written_over && is_uncovered() =>
                {
                    (RowFate::Blocked, Some(Conflict::ChangedOnBothSides))
                }
                RowFate::Remove => continue,
                fate => (fate, None),
            };
            (self.plan.rows[at], self.plan.conflict) = (fate, self.plan.conflict.or(conflict));
            is_above_blocked = fate == RowFate::Blocked;
        }
    }

    fn rows_of_clients(&self) -> impl DoubleEndedIterator<Item = &VersionRow> {
        self.sides.rows.iter().filter(|row| !self.rules.owns(row))
    }
}
