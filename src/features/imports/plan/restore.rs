//! Plans one key of a restore. A restore only adds versions: it removes and replaces nothing, and has no conflicts.
//!
//! The backup's *state* of a key is its newest entry that `--until` selects. The fates of entries mean:
//!
//! | Fate | The entry |
//! |---|---|
//! | `LeftOut` | is later than `--until`, or is history that a bucket without versioning cannot hold |
//! | `Echo` | is a version that the bucket has already |
//! | `Overruled` | has no place beside the bucket's own versions, or a client has deleted it meanwhile |

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::rows::VersionRow;
use cairn_model::buckets::Restore;
use cairn_sources::EntryKind;
use cairn_types::{ObjectKey, VersionId, VersionOrder};

use super::{Clues, Fate, KeySides, Placement, Planner, RowFate, Rules, has_content_of, id_of, is_copy_of, selected};
use crate::limits::CLOCK_DOUBT_MILLIS;

/// Says why a key differs from the backup's state after a restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Kept {
    #[error("the bucket has other content")]
    OtherContent,
    #[error("the bucket has a delete marker on top: delete that marker by its version id")]
    DeleteMarker,
    #[error("the backup has the key as deleted")]
    DeletedInBackup,
    #[error("the key was written after --until")]
    Later,
}

/// The place of an entry's original in time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Age {
    InTime,
    /// The backup stored the entry after `--until`, but its original can be older. Only a HEAD tells.
    Unknown,
    TooLate,
}

/// One key of a restore.
struct RestoredKey<'a> {
    rules: Rules<'a>,
    restore: &'a Restore,
    sides: &'a KeySides,
    clues: &'a Clues,
    /// For the position of an entry, that of its copy by this restore.
    copies: BTreeMap<usize, usize>,
}

impl Rules<'_> {
    /// Returns the positions of the entries whose provenance can change the plan of a restore.
    pub(crate) fn restore_questions(self, sides: &KeySides) -> Vec<usize> {
        let Some(restore) = &self.migration.restore else { return Vec::new() };
        let clues = Clues::default();
        let key = RestoredKey::new(self, restore, sides, &clues);
        let twins = key.twins();
        let is_open = |at: &usize| {
            let is_known = key.copies.contains_key(at) || twins.contains(at) && key.age(*at) == Age::InTime;
            !is_known && !sides.entries[*at].is_marker()
        };
        key.candidates().into_iter().filter(is_open).collect()
    }

    /// Returns whether a restore must ask its questions before it copies. Otherwise the GET of a copy answers them.
    pub(crate) fn restore_must_ask(self, sides: &KeySides) -> bool {
        let has_cut = self.migration.restore.as_ref().is_some_and(|restore| restore.until.is_some());
        (has_cut || !sides.rows.is_empty() || !sides.tombstones.is_empty()) && !self.restore_questions(sides).is_empty()
    }
}

impl<'a> RestoredKey<'a> {
    fn new(rules: Rules<'a>, restore: &'a Restore, sides: &'a KeySides, clues: &'a Clues) -> Self {
        let own = sides.rows.iter().enumerate().filter(|(_, row)| rules.owns(row));
        let by_id: BTreeMap<_, _> = own.map(|(at, row)| (super::listed_as(row).id, at)).collect();
        let copy_of = |at: usize| {
            let row = *by_id.get(sides.entries[at].id())?;
            is_copy_of(&sides.rows[row], &sides.entries[at]).then_some((at, row))
        };
        Self { rules, restore, sides, clues, copies: (0..sides.entries.len()).filter_map(copy_of).collect() }
    }

    /// Returns whether the restore leaves the whole key alone.
    fn is_skipped(&self) -> bool {
        let migration = self.rules.migration;
        let is_target = |name: &[u8]| self.restore.skips_target && name.starts_with(migration.prefix.as_bytes());
        let entries = &self.sides.entries;
        entries.first().is_some_and(|entry| is_target(&entry.key) || selected(migration, entries) == 0)
    }

    /// Returns when the original of an entry was written. The time of the copy stands in for a missing provenance.
    fn written(&self, at: usize) -> u64 {
        let original = self.clues.provenances.get(&at).map(|original| original.modified.0);
        original.or_else(|| self.rules.our_time(&self.sides.entries[at])).unwrap_or(0)
    }

    /// Returns whether [`Self::written`] is final.
    fn is_dated(&self, at: usize) -> bool {
        self.clues.is_complete || self.sides.entries[at].is_marker() || self.clues.provenances.contains_key(&at)
    }

    fn age(&self, at: usize) -> Age {
        let Some(until) = self.restore.until.filter(|_| !self.copies.contains_key(&at)) else { return Age::InTime };
        match self.written(at) {
            time if !self.is_dated(at) && time.saturating_add(CLOCK_DOUBT_MILLIS) > until.0 => Age::Unknown,
            time if time <= until.0 => Age::InTime,
            _ => Age::TooLate,
        }
    }

    /// Returns the entries that the bucket may have to hold, newest first.
    fn candidates(&self) -> Vec<usize> {
        if self.is_skipped() {
            return Vec::new();
        }
        if !self.rules.is_versioned && !self.copies.is_empty() {
            return self.copies.keys().copied().collect();
        }
        let mut found = Vec::new();
        for (at, entry) in self.sides.entries.iter().enumerate() {
            let age = self.age(at);
            // A backfill sends a marker long after its delete. But the marker is older than each version above it.
            if age != Age::TooLate || entry.is_marker() && !found.is_empty() {
                found.push(at);
            }
            if age == Age::InTime && !self.rules.is_versioned {
                break;
            }
        }
        found
    }

    /// Returns the objects that the bucket has already, other than as copies by this restore.
    fn twins(&self) -> BTreeSet<usize> {
        let KeySides { entries, rows, .. } = self.sides;
        let copied: BTreeSet<_> = self.copies.values().collect();
        let mut free = BTreeMap::<String, Vec<&VersionRow>>::new();
        for (_, row) in rows.iter().enumerate().rev().filter(|(at, row)| !copied.contains(at) && !row.is_marker()) {
            free.entry(row.facts.etag.text.to_ascii_lowercase()).or_default().push(row);
        }
        let originals: BTreeSet<_> = rows.iter().map(|row| (row.order.time, row.facts.etag.text.as_str())).collect();
        let mut is_twin = |at: &usize| {
            let entry = &entries[*at];
            let stored = self.rules.our_time(entry).unwrap_or(u64::MAX).saturating_add(CLOCK_DOUBT_MILLIS);
            // Each row explains one entry that was stored after it.
            let alike = free.get_mut(&entry.etag.to_ascii_lowercase()).and_then(|alike| {
                alike.truncate(alike.partition_point(|row| row.order.time <= stored));
                alike.pop()
            });
            let original = self.clues.provenances.get(at).map(|of| (of.modified.0, of.etag.as_str()));
            alike.is_some_and(|row| has_content_of(row, entry)) || original.is_some_and(|of| originals.contains(&of))
        };
        let objects = (0..entries.len()).filter(|at| !entries[*at].is_marker() && !self.copies.contains_key(at));
        objects.filter(&mut is_twin).collect()
    }

    /// Returns whether an entry that the bucket lacks can be added. The shard puts no import above another's version.
    fn has_place(&self, at: usize) -> bool {
        if !self.rules.is_versioned {
            return self.sides.rows.is_empty();
        }
        let oldest = self.sides.rows.iter().rfind(|row| !self.rules.owns(row));
        oldest.is_none_or(|oldest| !self.is_dated(at) || self.written(at) <= oldest.order.time)
    }

    fn fate_of_missing(&self, at: usize) -> Fate {
        let entry = &self.sides.entries[at];
        let key = &self.sides.key;
        match (&entry.kind, ObjectKey::parse(key.clone())) {
            _ if !self.has_place(at) => Fate::Overruled,
            (EntryKind::DeleteMarker, _) if !self.rules.is_versioned => Fate::LeftOut,
            (EntryKind::Unreadable(reason), _) => Fate::SetAside(reason.clone()),
            // The object `photos/` stands for the folder that becomes this bucket.
            _ if key.is_empty() && entry.size == Some(0) => Fate::LeftOut,
            (_, Err(error)) => Fate::SetAside(error.to_string()),
            _ => Fate::Copy(Placement {
                order: VersionOrder { time: entry.modified.unwrap_or_default().0, ..VersionOrder::default() },
                id: if self.rules.is_versioned { id_of(entry) } else { VersionId::Null },
                replaces: None,
                floor: None,
                is_ranked_by_fetch: false,
            }),
        }
    }

    /// Compares the bucket's own latest version with the backup's state.
    fn kept(&self, state: Option<usize>) -> Option<Kept> {
        let latest = self.sides.rows.first().filter(|row| !self.rules.owns(row) && !self.is_skipped())?;
        let Some(state) = state else {
            let is_later = self.restore.until.is_some_and(|until| latest.last_modified() > until);
            return (is_later && !latest.is_marker()).then_some(Kept::Later);
        };
        let entry = &self.sides.entries[state];
        let has_etag = self.clues.provenances.get(&state).is_some_and(|of| of.etag == latest.facts.etag.text);
        match (latest.is_marker(), entry.is_marker()) {
            _ if has_etag || has_content_of(latest, entry) => None,
            (true, _) => Some(Kept::DeleteMarker),
            (_, true) => Some(Kept::DeletedInBackup),
            _ => Some(Kept::OtherContent),
        }
    }
}

impl Planner<'_> {
    /// Takes the place of the steps of an ordinary migration.
    pub(super) fn plan_restore(&mut self, restore: &Restore) {
        let key = RestoredKey::new(self.rules, restore, self.sides, self.clues);
        let mut wanted = key.candidates();
        let twins = key.twins();
        wanted.truncate(if self.rules.is_versioned { usize::MAX } else { 1 });
        for &at in &wanted {
            self.plan.entries[at] = if twins.contains(&at) { Fate::Echo } else { key.fate_of_missing(at) };
        }
        // A copy stays, also if the backup has lost its original meanwhile.
        for fate in self.plan.rows.iter_mut().filter(|fate| **fate == RowFate::Remove) {
            *fate = RowFate::Earlier;
        }
        for (&entry, &row) in &key.copies {
            self.plan.entries[entry] = Fate::Matched(row);
            self.plan.rows[row] = RowFate::Matched;
        }
        self.plan.kept = key.kept(wanted.first().copied());
        self.restore_identities();
        self.yield_to_clients();
        let has_null = self.sides.rows.iter().any(|row| row.null);
        self.overrule(|new| has_null && new.id == VersionId::Null);
        self.place_copies();
        // The shard gives a key with a tombstone no new latest version.
        let has_tombstones = !self.sides.tombstones.is_empty();
        let latest = self.sides.rows.first();
        self.overrule(|new| has_tombstones && latest.is_none_or(|latest| latest.order < new.order));
    }

    fn overrule(&mut self, is_refused: impl Fn(&Placement) -> bool) {
        for fate in self.plan.entries.iter_mut().filter(|fate| matches!(fate, Fate::Copy(new) if is_refused(new))) {
            *fate = Fate::Overruled;
        }
    }
}
