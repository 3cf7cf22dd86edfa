//! Says which row is the copy of an entry, and which id and time a new copy gets.

use std::collections::BTreeSet;

use cairn_catalog::rows::{SourceVersion, VersionRow};
use cairn_remotes::imported_id;
use cairn_sources::Entry;
use cairn_types::{ForeignId, VersionId};

use super::{Fate, Planner, RowFate};

/// Returns the id of an entry's copy: the source's id, or a substitute if no request could name that id.
pub fn id_of(entry: &Entry) -> VersionId {
    imported_id(entry.id())
}

/// Returns the id of a version that cannot have the order that its own id spells.
pub(super) fn substitute(id: &VersionId) -> VersionId {
    VersionId::Foreign(ForeignId::substitute_for(&id.to_string()))
}

/// Returns the id, ETag and time under which the source lists the original of `row`.
pub fn listed_as(row: &VersionRow) -> SourceVersion {
    row.imported.as_ref().and_then(|imported| imported.at_source.clone()).unwrap_or_else(|| own_listing(row))
}

/// Returns the id, ETag and time that clients see.
pub(crate) fn own_listing(row: &VersionRow) -> SourceVersion {
    let id = if row.null { String::new() } else { row.id().to_string() };
    SourceVersion { id, etag: row.facts.etag.text.clone(), modified: row.last_modified(), ..SourceVersion::default() }
}

pub(crate) fn source_version(entry: &Entry) -> SourceVersion {
    let (id, etag) = (entry.id().to_owned(), entry.etag.clone());
    SourceVersion { id, etag, modified: entry.modified.unwrap_or_default(), ..SourceVersion::default() }
}

/// Returns whether `row` is the version that `entry` lists. An id names one version for good. A null version is
/// replaced in place, so its ETag, size and time must fit too.
pub fn is_copy_of(row: &VersionRow, entry: &Entry) -> bool {
    let listed = listed_as(row);
    let is_unchanged = || {
        row.imported.is_some()
            && listed.etag.eq_ignore_ascii_case(&entry.etag)
            && listed.modified == entry.modified.unwrap_or_default()
            && entry.size.is_none_or(|size| size == row.facts.size)
            && entry.md5.is_none_or(|md5| md5.to_hex() == row.facts.etag.text)
    };
    listed.id == entry.id() && row.is_marker() == entry.is_marker() && (!listed.id.is_empty() || is_unchanged())
}

/// Returns whether both have the same bytes, or are both delete markers.
pub(crate) fn has_content_of(row: &VersionRow, entry: &Entry) -> bool {
    if row.is_marker() || entry.is_marker() {
        return row.is_marker() == entry.is_marker();
    }
    let etag = entry.md5.map_or_else(|| entry.etag.clone(), |md5| md5.to_hex());
    row.facts.etag.text.eq_ignore_ascii_case(&etag) && entry.size.is_none_or(|size| size == row.facts.size)
}

impl Planner<'_> {
    /// Gives the versions of a backup their original ids and times. CopyObject at the source passes a provenance on to
    /// a new version. So a provenance counts only once, and only if its time fits after the older versions.
    pub(super) fn restore_identities(&mut self) {
        if self.clues.provenances.is_empty() {
            return;
        }
        let (entries, rows) = (&self.sides.entries, &self.sides.rows);
        let staying = rows.iter().zip(&self.plan.rows).filter(|(row, fate)| !row.null || **fate != RowFate::Remove);
        let ids = staying.map(|(row, _)| row.id()).chain(entries.iter().map(id_of));
        let mut taken: BTreeSet<_> = ids.map(|id| id.handle()).collect();
        let mut previous = 0;
        // The time of a delete marker, or of another tool's object, says nothing about the originals.
        for at in (0..entries.len()).rev().filter(|at| !entries[*at].is_marker()) {
            match (&mut self.plan.entries[at], self.clues.provenances.get(&at)) {
                (Fate::Matched(row), _) => previous = rows[*row].order.time,
                (Fate::Copy(new), Some(original)) if original.modified.0 >= previous => {
                    let has_free_id = self.rules.is_versioned && taken.insert(original.version_id.handle());
                    if !has_free_id && original.modified.0 == previous {
                        continue;
                    }
                    (new.order.time, previous) = (original.modified.0, original.modified.0);
                    if has_free_id {
                        new.id = original.version_id.clone();
                    }
                }
                _ => {}
            }
        }
    }
}
