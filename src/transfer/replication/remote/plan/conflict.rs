//! Finds the objects at a remote that are later than this bucket's state of the key. A plan leaves them in place.

use cairn_catalog::query::ListedRemoval;

use super::{Entry, KeyState, count_sent};
use crate::limits::REMOTE_REQUEST_DELAY_MS;
use crate::site::{SiteRefusal, reason};

impl KeyState {
    /// Returns the time of the clients' last write or delete.
    pub(in crate::remote) fn last_change(&self) -> u64 {
        let removed = self.removals.iter().map(|removal| removal.row.removed.0);
        self.versions.last().map(|version| version.written_at().0).or_else(|| removed.max()).unwrap_or(0)
    }

    /// Returns the time up to which this bucket has replaced or removed its own versions. A copy of a later version is
    /// the only one left, for example after the cluster went back to an older state.
    pub(super) fn newest_known(&self) -> u64 {
        let removed = self.removals.iter().map(|removal| removal.name.order.time);
        // Without a history, an import can replace a version that has a later time.
        let added = self.in_hand.values().filter(|change| change.is_new && !self.keeps_history);
        let latest = self.versions.last().map(|version| version.order.time);
        removed.chain(added.map(|change| change.since.0)).chain(latest).fold(self.last_change(), u64::max)
    }

    /// Returns whether a write or delete would replace or hide a later object.
    pub(super) fn has_later_write(&self, entries: &[&Entry]) -> bool {
        let Some((current, below)) = entries.split_last() else { return false };
        let is_same = self.versions.last().is_some_and(|latest| current.has_content_of(latest));
        if current.is_marker || current.is_just_sent || is_same || self.is_overruled(current) {
            return false;
        }
        // An operator's choice holds for one version of the source, whatever the clocks say.
        let is_chosen = self.versions.last().is_some_and(|latest| latest.settled.is_some());
        if is_chosen && self.writes_back.is_some() && !current.is_from(self.bucket) {
            return true;
        }
        let delay = current.stored.0.saturating_sub(self.last_change());
        match &current.provenance {
            Some(of) if of.bucket == self.bucket && of.modified.0 > self.newest_known() => true,
            _ if self.writes_back.is_some() => {
                delay > 0 && (!current.is_from(self.bucket) || self.is_rollback(current, below))
            }
            Some(of) if of.bucket != self.bucket => of.modified.0 > self.newest_known(),
            _ if self.overrules => false,
            // An ETag can look like an MD5 without being one, so our own late request must be ruled out.
            Some(of) => !self.keeps_history && of.is_edited_in(&current.head) && delay > REMOTE_REQUEST_DELAY_MS,
            None => delay > 0,
        }
    }

    /// Returns whether an operator has chosen the latest version here over this object at a migration's source.
    pub(super) fn is_overruled(&self, entry: &Entry) -> bool {
        let known = self.versions.last().and_then(|latest| latest.settled.as_ref());
        self.writes_back.is_some()
            && known.is_some_and(|known| known.id == entry.id() && known.etag.eq_ignore_ascii_case(&entry.head.etag))
    }

    /// Returns whether `top` repeats an older copy, although the order of our versions has no need for it.
    fn is_rollback(&self, top: &Entry, below: &[&Entry]) -> bool {
        let wanted = self.wanted();
        let next = wanted[count_sent(&wanted, below)..].iter().find(|version| !version.is_marker());
        below.iter().any(|entry| entry.provenance == top.provenance) && next.is_none_or(|next| !top.is_copy_of(next))
    }

    /// Refuses to delete a version of which the source of a migration has two copies. A client has made one of them.
    pub(super) fn refuse_ambiguous_removals(&mut self) {
        for ListedRemoval { name, row, .. } in self.removals.iter().filter(|_| self.writes_back.is_some()) {
            let id = row.id(name.order);
            if self.entries.iter().filter(|entry| entry.names(&id, name.order)).count() > 1 {
                let message = "the version was copied at the remote: delete it there";
                self.refused.insert(name.order, SiteRefusal::new(reason::DST_CHANGED, message));
            }
        }
    }
}
