//! Finds the *echoes*: versions that this bucket has sent to the source. They have other ids and times there.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use cairn_types::VersionId;

use super::{Fate, Planner};
use crate::limits::CLOCK_DOUBT_MILLIS;

/// The ETag in lower case and the size of an object. `None` stands for a delete marker.
type Content = Option<(String, u64)>;

/// A version that a client has written.
struct Written {
    content: Content,
    modified: u64,
    /// The time in which a write-back can have sent it.
    lifetime: RangeInclusive<u64>,
}

impl Planner<'_> {
    pub(super) fn find_echoes(&mut self) {
        if !self.clues.provenances.is_empty() {
            self.find_by_provenance();
        }
        if self.rules.migration.write_back {
            self.find_by_content();
        }
    }

    fn find_by_provenance(&mut self) {
        let present = self.rows_of_clients().map(|row| (row.id().handle(), row.order.time));
        let removed = self.clues.removals.iter().map(|removal| {
            let (order, row) = (removal.name.order, &removal.row);
            (VersionId::of(order, row.null, row.reserved_id, None).handle(), order.time)
        });
        let known: BTreeSet<_> = present.chain(removed).collect();
        let deletes = self.sides.tombstones.iter().map(|tombstone| tombstone.deleted);
        let newest = self.rows_of_clients().map(|row| row.last_modified()).chain(deletes).max();
        // A rule can reach the source under another name, and so send imports back on top of their originals.
        let mut imports = BTreeMap::new();
        for (at, fate) in self.plan.entries.iter().enumerate() {
            if let Fate::Matched(row) = fate {
                let row = &self.sides.rows[*row];
                imports.insert((row.id().handle(), row.order.time), at);
            }
        }
        for (at, original) in &self.clues.provenances {
            // A null version leaves no trace when a client replaces it.
            let is_replaced = original.version_id == VersionId::Null
                && original.modified >= self.rules.migration.first_started
                && Some(original.modified) <= newest;
            let name = (original.version_id.handle(), original.modified.0);
            let is_import = imports.get(&name).is_some_and(|listed| listed > at);
            let is_ours = known.contains(&name) || original.bucket == self.rules.bucket && (is_replaced || is_import);
            if is_ours && self.plan.entries[*at] == Fate::LeftOut {
                self.plan.entries[*at] = Fate::Echo;
                self.originals.insert(*at, original.modified.0);
            }
        }
    }

    /// Pairs each version of a client with the entry of the same content that is nearest in time. This needs no
    /// request, and it is the only way for delete markers.
    fn find_by_content(&mut self) {
        let written = self.written();
        if written.is_empty() {
            return;
        }
        let mut open = BTreeMap::<Content, BTreeSet<(u64, usize)>>::new();
        for (at, entry) in self.sides.entries.iter().enumerate() {
            if let (Fate::LeftOut | Fate::Echo, Some(time)) = (&self.plan.entries[at], self.rules.our_time(entry)) {
                let content = (!entry.is_marker()).then(|| (entry.etag.to_ascii_lowercase(), entry.size.unwrap_or(0)));
                open.entry(content).or_default().insert((time, at));
            }
        }
        for Written { content, modified, lifetime } in written {
            let (Some(entries), from) = (open.get_mut(&content), *lifetime.start()) else { continue };
            let possible = from.saturating_sub(CLOCK_DOUBT_MILLIS)..=lifetime.end().saturating_add(CLOCK_DOUBT_MILLIS);
            let neighbours = [entries.range((from, 0)..).next(), entries.range(..(from, 0)).next_back()];
            let fitting = neighbours.into_iter().flatten().copied().filter(|(time, _)| possible.contains(time));
            if let Some((time, at)) = fitting.min_by_key(|(time, _)| time.abs_diff(from)) {
                entries.remove(&(time, at));
                self.plan.entries[at] = Fate::Echo;
                self.originals.entry(at).or_insert(modified);
            }
        }
    }

    /// Returns the versions that clients have written since the first start, oldest first, then their removed markers.
    fn written(&self) -> Vec<Written> {
        let present = self.rows_of_clients().rev().map(|row| Written {
            content: (!row.is_marker()).then(|| (row.facts.etag.text.to_ascii_lowercase(), row.facts.size)),
            modified: row.order.time,
            lifetime: row.written_at().0..=u64::MAX,
        });
        let markers =
            self.clues.removals.iter().filter(|removal| removal.row.marker && removal.row.foreign_id.is_none());
        let removed = markers.map(|removal| {
            let (modified, removed) = (removal.name.order.time, removal.row.removed.0);
            Written { content: None, modified, lifetime: modified.min(removed)..=removed }
        });
        let start = self.rules.migration.first_started.0.saturating_sub(CLOCK_DOUBT_MILLIS);
        present.chain(removed).filter(|written| *written.lifetime.start() >= start).collect()
    }
}
