//! Decides whether this bucket hides a version of the source that no client has chosen to hide. These rules only
//! report: they never change the winner.

use cairn_catalog::rows::{SourceVersion, VersionRow};
use cairn_types::UnixMillis;

use super::identity::{has_content_of, source_version};
use super::{Fate, Planner};

const SETTLE: &str = "Choose a side with `cairn migrate settle`";

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Conflict {
    #[error("the key was changed in Cairn, and later at the source. {SETTLE}")]
    ChangedOnBothSides,
    #[error("the source has removed or replaced a version whose copy is locked. {SETTLE}")]
    Locked,
    #[error("the source has removed a version whose tags or ACL a client has changed in Cairn. {SETTLE}")]
    Edited,
    #[error("the bucket had other content before the migration. {SETTLE}")]
    InTarget,
    #[error("the source lists only noncurrent versions, and no delete marker. {SETTLE}")]
    NoLatest,
}

/// A row from before the migration that clients see in place of an entry, such as a copy by rclone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StandIn {
    pub entry: usize,
    pub row: usize,
    /// Whether ETag and size are equal. Equal bytes can have two ETags, for example after uploads in different parts.
    pub has_same_etag: bool,
}

impl Planner<'_> {
    pub(super) fn find_conflicts(&mut self) {
        self.plan.stand_ins = self.stand_ins();
        if self.plan.stand_ins.iter().any(|stand_in| self.differs(*stand_in)) {
            self.plan.conflict = Some(Conflict::InTarget);
        } else if self.is_changed_on_both_sides() {
            self.plan.conflict = Some(Conflict::ChangedOnBothSides);
        }
    }

    /// Finds the row that hides the source's latest version, and the row that has the id of its older null version.
    fn stand_ins(&self) -> Vec<StandIn> {
        let (entries, rows) = (&self.sides.entries, &self.sides.rows);
        let latest = (!rows.is_empty() && self.is_latest_hidden()).then_some((0, 0));
        let null =
            (1..entries.len()).find(|at| self.plan.entries[*at] == Fate::Overruled && entries[*at].id().is_empty());
        let pairs = latest.into_iter().chain(null.zip(rows.iter().position(|row| row.null)));
        pairs
            .filter(|(_, row)| self.rules.is_earlier(&rows[*row]))
            .map(|(entry, row)| StandIn { entry, row, has_same_etag: has_content_of(&rows[row], &entries[entry]) })
            .collect()
    }

    /// Returns whether the listings show that a stand-in is no copy of its entry. In doubt, the proof reads both.
    fn differs(&self, stand_in: StandIn) -> bool {
        let (entry, row) = (&self.sides.entries[stand_in.entry], &self.sides.rows[stand_in.row]);
        let may_be_copy = entry.is_marker() == row.is_marker()
            && entry.size.is_none_or(|size| size == row.facts.size)
            && self.rules.our_time(entry) <= Some(row.written_at().0);
        !stand_in.has_same_etag && !may_be_copy
    }

    fn is_changed_on_both_sides(&self) -> bool {
        let (Some(newest), Some(last_change)) = (self.sides.entries.first(), self.last_change()) else { return false };
        let is_same = self.sides.rows.first().map_or_else(|| newest.is_marker(), |row| has_content_of(row, newest));
        let is_news = || match self.settled_against() {
            Some(known) => *known != source_version(newest),
            None => self.rules.our_time(newest).max(newest.changed.map(|time| time.0)) > Some(last_change.0),
        };
        self.plan.is_claimed && self.is_latest_hidden() && !is_same && is_news()
    }

    /// Returns the source's version over which an operator has chosen the key's present state.
    fn settled_against(&self) -> Option<&SourceVersion> {
        match self.rows_of_clients().next() {
            Some(row) => row.settled.as_deref(),
            None => self.sides.tombstones.iter().max_by_key(|tombstone| tombstone.deleted)?.settled.as_ref(),
        }
    }

    /// Returns when a client has chosen the key's present state. A delete below a client's version chooses nothing.
    fn last_change(&self) -> Option<UnixMillis> {
        let write = self.rows_of_clients().next().map(VersionRow::written_at);
        write.or_else(|| self.sides.tombstones.iter().map(|tombstone| tombstone.deleted).max())
    }

    /// Returns whether a claim of the key keeps the source's latest version from clients.
    fn is_latest_hidden(&self) -> bool {
        match self.plan.entries.first() {
            None | Some(Fate::Matched(0) | Fate::LeftOut) => false,
            Some(Fate::Echo) => self.is_rolled_back(),
            // A client that deletes a version by its id has seen that version.
            Some(Fate::Overruled) => self.sides.entries[0].id().is_empty() || self.rules.flattens(),
            Some(Fate::Matched(_) | Fate::Copy(_) | Fate::Blocked | Fate::SetAside(_)) => true,
        }
    }

    /// Returns whether somebody at the source has copied an older echo on top of the latest version's.
    fn is_rolled_back(&self) -> bool {
        let (Some(top), Some(latest)) = (self.originals.get(&0), self.sides.rows.first()) else { return false };
        *top < latest.order.time && self.originals.values().any(|time| *time == latest.order.time)
    }
}
