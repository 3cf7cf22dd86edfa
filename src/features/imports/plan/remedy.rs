//! Decides how an operator's choice of a side ends the conflict of one key. Pure: no request, no clock.

use cairn_catalog::command::{SeenKey, Settlement};
use cairn_sources::{Entry, EntryKind};
use cairn_types::{VersionId, VersionOrder};

use super::identity::{has_content_of, id_of, source_version};
use super::order::order_of;
use super::{Conflict, Fate, KeyPlan, KeySides, Placement, RowFate, Rules};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    Source,
    Cairn,
}

/// The change of the key's present state.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Turn {
    #[default]
    Stays,
    /// The latest version here counts as a client's, and a write-back sends it.
    Claim,
    /// The source's latest version is copied above all versions here.
    AddCopy,
    AddMarker,
    /// Without versioning: the source's object takes the place of the object here, if there is one.
    Replace,
    /// Without versioning: the object here is removed.
    Discard,
    /// Without versioning: the key stays deleted here, and is deleted at the source.
    DeleteAtSource,
}

/// The steps that end a conflict. The fields are those of `SettleKey`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Remedy {
    pub turn: Turn,
    pub(crate) kept: Vec<VersionOrder>,
    pub(crate) declined: Vec<VersionOrder>,
    pub(crate) declines_null: bool,
    pub(crate) frees_null_id: bool,
}

impl KeySides {
    /// Returns the state for which an operator's choice holds.
    pub fn settlement(&self) -> Settlement {
        let tombstone = self.tombstones.iter().find(|tombstone| tombstone.id.is_none());
        let against = self.entries.first().map(source_version).unwrap_or_default();
        Settlement { seen: SeenKey::of(self.rows.first(), tombstone), against, ..Settlement::default() }
    }

    /// Returns the object that the source serves under the key.
    pub fn object_at_source(&self) -> Option<&Entry> {
        self.entries.first().filter(|newest| !newest.is_marker())
    }

    /// Returns whether a client's change hides other content at the source, whichever side was changed last.
    pub fn hides_source(&self, plan: &KeyPlan) -> bool {
        let is_shown = matches!(plan.entries.first(), None | Some(Fate::Matched(0) | Fate::LeftOut | Fate::Echo));
        plan.is_claimed && !is_shown && !self.has_same_latest()
    }

    fn has_same_latest(&self) -> bool {
        match (self.rows.first().filter(|latest| !latest.is_marker()), self.object_at_source()) {
            (Some(row), Some(entry)) => has_content_of(row, entry),
            (row, entry) => row.is_none() && entry.is_none(),
        }
    }
}

impl Rules<'_> {
    /// `writes_back` says whether a rule sends the changes of clients to the source.
    pub(crate) fn remedy(self, sides: &KeySides, plan: &KeyPlan, side: Side, writes_back: bool) -> Remedy {
        let blocked = sides.rows.iter().zip(&plan.rows).filter(|(_, fate)| **fate == RowFate::Blocked);
        let kept = blocked.map(|(row, _)| row.order).collect();
        match side {
            Side::Source if self.is_versioned => Remedy { kept, ..self.add_source(sides, plan) },
            Side::Source if sides.object_at_source().is_some() => Remedy { turn: Turn::Replace, ..Remedy::default() },
            Side::Source => Remedy { turn: Turn::Discard, ..Remedy::default() },
            Side::Cairn => self.keep_cairn(sides, plan, kept, writes_back),
        }
    }

    fn add_source(self, sides: &KeySides, plan: &KeyPlan) -> Remedy {
        let is_blocked = plan.entries.contains(&Fate::Blocked);
        let turn = match sides.object_at_source() {
            _ if plan.conflict == Some(Conflict::NoLatest) => Turn::AddMarker,
            _ if awaits_copy(plan) || sides.has_same_latest() && !is_blocked => Turn::Stays,
            Some(_) => Turn::AddCopy,
            None => Turn::AddMarker,
        };
        // A locked copy keeps the id `null`, so the source's null version arrives only as the new latest version.
        let has_locked_null = sides.rows.iter().any(|row| row.null && self.owns(row) && self.is_locked(row));
        Remedy {
            turn,
            declines_null: has_locked_null && blocked_ids(sides, plan).any(|id| id.is_none()),
            frees_null_id: plan.stand_ins.iter().any(|stand_in| stand_in.entry > 0 && !stand_in.has_same_etag),
            ..Remedy::default()
        }
    }

    fn keep_cairn(self, sides: &KeySides, plan: &KeyPlan, mut kept: Vec<VersionOrder>, writes_back: bool) -> Remedy {
        let turn = match sides.rows.first() {
            // Below a delete marker, the source's versions can arrive.
            None if self.is_versioned => return Remedy { turn: Turn::AddMarker, ..Remedy::default() },
            None if writes_back && sides.object_at_source().is_some() => Turn::DeleteAtSource,
            None => Turn::Stays,
            Some(latest) if !self.owns(latest) || plan.conflict == Some(Conflict::NoLatest) => Turn::Claim,
            Some(_) if plan.rows[0] == RowFate::Blocked && !awaits_copy(plan) => Turn::Claim,
            Some(_) if writes_back && plan.entries.contains(&Fate::Blocked) => Turn::Claim,
            Some(_) => Turn::Stays,
        };
        kept.extend(plan.stand_ins.iter().map(|stand_in| sides.rows[stand_in.row].order));
        let hides_null = sides.entries.first().is_some_and(|newest| newest.id().is_empty())
            && plan.entries[0] == Fate::Overruled
            && turn != Turn::Claim;
        Remedy {
            turn,
            kept,
            declined: blocked_ids(sides, plan).flatten().collect(),
            declines_null: sides.rows.is_empty() || hides_null || blocked_ids(sides, plan).any(|id| id.is_none()),
            frees_null_id: false,
        }
    }

    /// Returns the place of the version that a [`Turn`] writes. Each attempt gets the same, and so finds its pieces.
    pub(crate) fn place_on_top(self, sides: &KeySides, entry: &Entry) -> Placement {
        let latest = sides.rows.first().map(|row| row.order);
        let listed = entry.modified.unwrap_or(self.migration.started).min(self.now).0;
        let floor = latest.filter(|_| self.is_versioned).map_or(0, |order| order.time + 1);
        let order = order_of(entry, listed.max(floor), self.region);
        let id = if self.is_versioned { VersionId::Ordered(order) } else { VersionId::Null };
        let replaces = latest.filter(|_| !self.is_versioned);
        Placement { order, id, replaces, floor: None, is_ranked_by_fetch: false }
    }

    /// Returns the entry from which [`Turn::AddMarker`] makes its delete marker.
    pub(crate) fn new_marker(self) -> Entry {
        Entry { kind: EntryKind::DeleteMarker, modified: Some(self.now), ..Entry::default() }
    }
}

/// Returns whether the next pass makes the source's latest version the latest here anyway.
fn awaits_copy(plan: &KeyPlan) -> bool {
    !plan.is_claimed && matches!(plan.entries.first(), Some(Fate::Copy(_)))
}

/// Returns the handles of the versions that wait for the end of the conflict. `None` is the null version.
fn blocked_ids<'a>(sides: &'a KeySides, plan: &'a KeyPlan) -> impl Iterator<Item = Option<VersionOrder>> + 'a {
    let blocked = sides.entries.iter().zip(&plan.entries).filter(|(_, fate)| **fate == Fate::Blocked);
    blocked.map(|(entry, _)| id_of(entry).handle())
}
