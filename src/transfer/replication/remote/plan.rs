//! Decides which requests make one key at a remote follow the same key here. This file has no I/O.

mod conflict;
mod echo;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::query::ListedRemoval;
use cairn_catalog::rows::{EncryptionMode, MigrationId, RemovalRow, Selection, VersionRow, VersioningMode};
use cairn_remotes::{BucketIdentity, ObjectHead, ObjectName, Provenance, imported_id};
use cairn_types::{ObjectKey, UnixMillis, VersionId, VersionOrder};

use crate::limits::{REMOTE_CLOCK_ERROR_MS, REMOTE_REQUEST_DELAY_MS};
use crate::ship::Undelivered;
use crate::site::{SiteRefusal, reason};

/// A version or delete marker at the remote.
#[derive(Clone, Default, Debug)]
pub(super) struct Entry {
    pub(super) is_marker: bool,
    /// When the remote stored the entry, by our clock.
    pub(super) stored: UnixMillis,
    /// Of a delete marker, only the id is set.
    pub(super) head: ObjectHead,
    pub(super) provenance: Option<Provenance>,
    /// Set if a comparison has found other bytes or metadata than the original has.
    pub(super) is_damaged: bool,
    /// Set if the present delivery has stored the entry.
    pub(super) is_just_sent: bool,
}

pub(super) type InHand = BTreeMap<VersionOrder, Undelivered>;

/// The newest part of one key's history on both sides. All lists are oldest first.
pub(super) struct KeyState {
    pub(super) key: ObjectKey,
    pub(super) remote_key: String,
    pub(super) bucket: BucketIdentity,
    /// If `false`, `versions`, `removals` and `entries` have at most one element each.
    pub(super) keeps_history: bool,
    /// The migration whose source the remote is.
    pub(super) writes_back: Option<MigrationId>,
    /// The versions that the rules select, and those that were imported from the remote.
    pub(super) versions: Vec<VersionRow>,
    /// The removals that the rules select.
    pub(super) removals: Vec<ListedRemoval>,
    pub(super) entries: Vec<Entry>,
    /// The versions and removals that cannot travel now. A plan goes on without them.
    pub(super) refused: BTreeMap<VersionOrder, SiteRefusal>,
    /// The changes of clients that are being delivered. Empty in a comparison.
    pub(super) in_hand: InHand,
    /// Set by `verify --repair` of a backup: the versions are sent in spite of foreign objects and possible loops.
    pub(super) overrules: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Action {
    /// Stores a copy of the version as the key's current object.
    Send,
    /// Deletes the key without a version id.
    Delete,
    /// Deletes the entry with this id.
    Remove(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Step {
    /// The version or removal that needs the action.
    pub(super) order: VersionOrder,
    pub(super) action: Action,
}

/// Returns whether a removal travels. Without versioning, a rule for delete markers covers plain deletes.
pub(crate) fn sends_removal(
    selection: &Selection,
    versioning: VersioningMode,
    key: &ObjectKey,
    row: &RemovalRow,
) -> bool {
    let is_under_rule = || {
        selection
            .filters
            .iter()
            .all(|filter| !filter.markers || filter.since <= row.config_version || !filter.matches(key, &row.tags))
    };
    let as_marker = || selection.selects_removal(key, &RemovalRow { marker: true, ..row.clone() });
    row.source.as_ref().is_none_or(|source| selection.adopts(source))
        && (selection.selects_removal(key, row)
            || (versioning == VersioningMode::Off && is_under_rule() && as_marker()))
}

impl Entry {
    pub(super) fn id(&self) -> &str {
        &self.head.version_id
    }

    /// Returns the time of the original.
    fn written(&self) -> u64 {
        self.provenance.as_ref().map_or(self.stored, |of| of.modified).0
    }

    pub(super) fn is_from(&self, bucket: BucketIdentity) -> bool {
        self.provenance.as_ref().is_some_and(|of| of.bucket == bucket)
    }

    /// Ignores the bucket, so that a bucket that was restored from its backup finds its versions there.
    fn names(&self, id: &VersionId, order: VersionOrder) -> bool {
        self.provenance.as_ref().is_some_and(|of| of.modified.0 == order.time && of.version_id == *id)
    }

    pub(super) fn is_copy_of(&self, version: &VersionRow) -> bool {
        self.head.size == Some(version.facts.size)
            && self.provenance.as_ref().is_some_and(|of| of.etag == version.facts.etag.text)
            && self.names(&version.id(), version.order)
    }

    /// Returns whether an import of this entry gets the id `id`.
    fn is_imported_as(&self, id: &VersionId) -> bool {
        imported_id(self.id()) == *id
            || (*id != VersionId::Null && self.provenance.as_ref().is_some_and(|of| of.version_id == *id))
    }

    fn is_original_of(&self, import: &VersionRow) -> bool {
        let at_source = import.imported.as_ref().and_then(|imported| imported.at_source.as_ref());
        let etag = at_source.map_or(&import.facts.etag.text, |listed| &listed.etag);
        let has_id = || at_source.is_some_and(|listed| listed.id == self.id()) || self.is_imported_as(&import.id());
        self.is_marker == import.is_marker()
            && (self.is_marker || self.head.etag.eq_ignore_ascii_case(etag))
            && has_id()
    }
}

impl KeyState {
    pub(super) fn version(&self, order: VersionOrder) -> Option<&VersionRow> {
        self.versions.binary_search_by_key(&order, |version| version.order).ok().map(|at| &self.versions[at])
    }

    pub(super) fn removal(&self, order: VersionOrder) -> Option<&RemovalRow> {
        self.removals.iter().find(|removal| removal.name.order == order).map(|removal| &removal.row)
    }

    /// Returns whether the version came from the remote.
    pub(super) fn is_import(&self, version: &VersionRow) -> bool {
        // The rule can outlive its migration, and meet the imports of a later one.
        let has_original =
            || version.imported.is_some() && self.entries.iter().any(|entry| entry.is_original_of(version));
        self.writes_back.is_some() && (version.migration() == self.writes_back || has_original())
    }

    /// Returns the newest copy of an object, or the original of an import.
    pub(super) fn counterpart(&self, version: &VersionRow) -> Option<&Entry> {
        let mut objects = self.entries.iter().rev().filter(|entry| !entry.is_marker);
        objects.find(|entry| entry.is_copy_of(version) || (self.is_import(version) && entry.is_original_of(version)))
    }

    pub(super) fn name_of<'a>(&'a self, entry: &'a Entry) -> ObjectName<'a> {
        ObjectName {
            key: &self.remote_key,
            version_id: Some(entry.id()).filter(|id| self.keeps_history || !id.is_empty()),
        }
    }

    /// Returns whether the change in hand of the version `order` has set the attribute with this stamp. A remote keeps
    /// no time for an attribute, so after the delivery another value there may be a later one.
    pub(super) fn is_in_hand(&self, order: VersionOrder, stamp: VersionOrder) -> bool {
        self.in_hand.get(&order).is_some_and(|change| stamp.time >= change.since.0)
    }

    /// Returns why a change cannot travel. Without a history, a removal arrives as the version that it uncovers.
    pub(super) fn refusal_of(&self, order: VersionOrder) -> Option<&SiteRefusal> {
        let uncovered = self.versions.last().filter(|_| !self.keeps_history && self.removal(order).is_some());
        self.refused.get(&uncovered.map_or(order, |version| version.order))
    }

    /// Returns the steps in their order. Adds the versions that must not be sent to `refused`.
    pub(super) fn plan(&mut self) -> Vec<Step> {
        for version in &self.versions {
            if version.meta.encryption.as_ref().is_some_and(|row| row.mode == EncryptionMode::Customer) {
                let refusal =
                    SiteRefusal::new(reason::SRC_CUSTOMER_KEY, "only its client can decrypt an object with SSE-C");
                self.refused.insert(version.order, refusal);
            }
        }
        self.refuse_latest_echo();
        self.refuse_ambiguous_removals();
        let mut entries: Vec<&Entry> = self.entries.iter().collect();
        let mut steps = if self.keeps_history { self.plan_removals(&mut entries) } else { Vec::new() };
        let writes: Vec<_> = self.plan_versions(&entries).into_iter().chain(self.plan_delete()).collect();
        if !writes.is_empty() && self.has_later_write(&entries) {
            let message = if self.writes_back.is_none() && entries.last().is_some_and(|top| top.provenance.is_none()) {
                "another client wrote the key at the remote after this change: `verify --repair` replaces that object"
            } else if self.writes_back.is_some() {
                "the key was written at the remote after this change: run `cairn migrate settle BUCKET KEY --take \
                 source|cairn`"
            } else {
                "the remote has a later object, which may be its only copy: fetch it from there before you write the \
                 key here"
            };
            self.refused.extend(writes.iter().map(|step| (step.order, SiteRefusal::new(reason::DST_CHANGED, message))));
        } else {
            steps.extend(writes);
        }
        steps
    }

    /// Returns the versions that the remote should hold.
    fn wanted(&self) -> Vec<&VersionRow> {
        let travels =
            |version: &&VersionRow| (!self.is_import(version) || self.is_uncovered(version)) && !self.is_echo(version);
        self.versions.iter().filter(|version| !self.refused.contains_key(&version.order)).filter(travels).collect()
    }

    /// Returns whether a client has undone the write or delete that has cost the remote the original of an import.
    fn is_uncovered(&self, import: &VersionRow) -> bool {
        !self.keeps_history
            && !self.removals.is_empty()
            && self.counterpart(import).is_none()
            && self.entries.last().is_none_or(|current| current.is_from(self.bucket))
    }

    /// A store only adds versions on top. So the first missing object is sent, and then everything after it.
    fn plan_versions(&self, entries: &[&Entry]) -> Vec<Step> {
        let wanted = self.wanted();
        let mut first_unsent = count_sent(&wanted, entries);
        if first_unsent == wanted.len()
            && wanted.last().zip(entries.last()).is_some_and(|(last, top)| self.is_covered(last, top))
        {
            first_unsent -= 1;
        }
        // A delete marker has no metadata to know it by. It is sent only where it hides an object.
        let mut is_visible = entries.last().is_some_and(|entry| !entry.is_marker);
        let newest_echo = self.versions.iter().rfind(|version| self.is_echo(version)).map(|version| version.order);
        let mut steps = Vec::new();
        for version in &wanted[first_unsent..] {
            if !version.is_marker() {
                steps.push(Step { order: version.order, action: Action::Send });
                is_visible = true;
            } else if is_visible && Some(version.order) > newest_echo {
                steps.push(Step { order: version.order, action: Action::Delete });
                is_visible = false;
            }
        }
        steps
    }

    /// Returns whether the copy of the latest version must be sent again, because `top` wrongly lies above it.
    fn is_covered(&self, latest: &VersionRow, top: &Entry) -> bool {
        let is_latest = self.versions.last().is_some_and(|last| last.order == latest.order);
        let is_wrong = match top.is_from(self.bucket) {
            // A newer copy stays current if its removal does not travel.
            true => top.written() <= latest.order.time,
            false => self.writes_back.is_none() || self.is_overruled(top),
        };
        is_latest && is_wrong && (top.is_damaged || !top.is_copy_of(latest))
    }

    /// Plans the delete of a key without a history. A backup loses only the objects that this bucket has put there.
    fn plan_delete(&self) -> Option<Step> {
        let ListedRemoval { name, row, .. } =
            self.removals.last().filter(|_| !self.keeps_history && self.versions.is_empty())?;
        let current = self.entries.last().filter(|_| !self.refused.contains_key(&name.order))?;
        let is_deleted = match current.is_from(self.bucket) {
            true => current.written() <= self.newest_known(),
            false => self.writes_back.is_some() || current.names(&row.id(name.order), name.order),
        };
        is_deleted.then_some(Step { order: name.order, action: Action::Delete })
    }

    /// Plans the deletes by id, and takes their entries out of `entries`.
    fn plan_removals(&self, entries: &mut Vec<&Entry>) -> Vec<Step> {
        let mut removals: Vec<_> =
            self.removals.iter().filter(|removal| !self.refused.contains_key(&removal.name.order)).collect();
        removals.sort_by_key(|removal| removal.row.marker);
        let mut steps = Vec::new();
        for removal @ ListedRemoval { name, row, .. } in removals {
            // With suspended versioning, an overwrite leaves a removal row too.
            if row.null && self.versions.iter().any(|version| version.null && !version.is_marker()) {
                continue;
            }
            let (id, markers) = (row.id(name.order), self.markers_of(removal, entries));
            let is_original = |entry: &Entry| {
                self.writes_back.is_some()
                    && entry.is_marker == row.marker
                    && entry.is_imported_as(&id)
                    && (!row.null || entry.stored <= row.removed)
            };
            let removed = entries.extract_if(.., |entry| {
                entry.names(&id, name.order) || is_original(entry) || markers.contains(entry.id())
            });
            steps
                .extend(removed.map(|entry| Step { order: name.order, action: Action::Remove(entry.id().to_owned()) }));
        }
        steps
    }

    /// Returns the ids of the remote's markers that stand for a removed marker: those between the same two objects.
    fn markers_of(&self, ListedRemoval { name, row, .. }: &ListedRemoval, entries: &[&Entry]) -> BTreeSet<String> {
        if !row.marker || (self.writes_back.is_some() && row.foreign_id.is_some()) {
            return BTreeSet::new();
        }
        let below = entries.iter().rposition(|entry| !entry.is_marker && entry.written() <= name.order.time);
        let rest = &entries[below.map_or(0, |at| at + 1)..];
        let (markers, above) = rest.split_at(rest.iter().take_while(|entry| entry.is_marker).count());
        let between =
            below.map_or(0, |at| entries[at].written())..above.first().map_or(u64::MAX, |entry| entry.written());
        let kept: Vec<_> = self
            .versions
            .iter()
            .filter(|version| version.is_marker() && between.contains(&version.order.time))
            .collect();
        let is_needed =
            |entry: &Entry| kept.iter().any(|marker| !self.is_import(marker) || entry.is_original_of(marker));
        // The source of a migration also has markers of its own clients.
        let lifetime = name.order.time.saturating_sub(REMOTE_CLOCK_ERROR_MS)..row.removed.0 + REMOTE_REQUEST_DELAY_MS;
        let is_ours = |entry: &Entry| self.writes_back.is_none() || lifetime.contains(&entry.stored.0);
        markers.iter().filter(|entry| is_ours(entry) && !is_needed(entry)).map(|entry| entry.id().to_owned()).collect()
    }

    /// Returns the ids of our copies that were sent again, and of the markers that hid them. Newest first, so that an
    /// interrupted removal leaves no marker without its object.
    pub(super) fn superseded(&self) -> Vec<String> {
        let (mut seen, mut markers, mut ids) = (BTreeMap::new(), Vec::new(), Vec::new());
        for entry in self.entries.iter().rev() {
            if entry.is_marker {
                markers.push(entry);
                continue;
            }
            // A store may reuse the id `null`, so such an entry neither goes nor stands in for another.
            let own = entry.provenance.as_ref().filter(|of| of.bucket == self.bucket && !entry.id().is_empty());
            if let Some(of) = own {
                let newer: &mut Vec<&str> = seen.entry((of.modified, of.version_id.handle())).or_default();
                if newer.iter().any(|etag| entry.is_damaged || *etag == entry.head.etag) {
                    let hiding = markers.iter().filter(|marker| self.writes_back.is_none() && !marker.id().is_empty());
                    ids.extend(hiding.chain([&entry]).map(|entry| entry.id().to_owned()));
                } else if !entry.is_damaged && (entry.is_just_sent || self.writes_back.is_none()) {
                    // At the source of a migration, any other twin can be the CopyObject of a client.
                    newer.push(&entry.head.etag);
                }
            }
            markers.clear();
        }
        ids
    }
}

/// Returns the position after the last object up to which `entries` has all objects of `wanted`, in their order.
fn count_sent(wanted: &[&VersionRow], entries: &[&Entry]) -> usize {
    let (mut unmatched, objects) = (entries.iter(), wanted.iter().zip(1..).filter(|(version, _)| !version.is_marker()));
    let sent = objects.take_while(|(version, _)| unmatched.any(|entry| entry.is_copy_of(version) && !entry.is_damaged));
    sent.last().map_or(0, |(_, count)| count)
}
