//! Compares a copy with the source's present description of its version.

use std::collections::BTreeSet;

use cairn_catalog::rows::{ObjectMeta, Stamps, VersionRow};
use cairn_imports::listed_as;
use cairn_model::buckets::Migration;
use cairn_remotes::Provenance;
use cairn_sources::Entry;
use cairn_types::{UnixMillis, VersionOrder};

use super::line::{Line, Outcome};

impl Line<'_> {
    /// Compares the facts that a listing shows. An object of a backup names its original ones in `provenance`.
    pub(super) fn compare_listed(
        &mut self,
        migration: &Migration,
        entry: &Entry,
        row: &VersionRow,
        provenance: Option<&Provenance>,
    ) {
        if entry.is_marker() != row.is_marker() {
            return self.note(Outcome::Different, "delete marker on one side");
        }
        let when_copied = listed_as(row);
        if !entry.is_marker() {
            self.require(entry.size.is_none_or(|size| size == row.facts.size), "size");
            // Other sources have no ETag of S3's kind, but a text that changes with the bytes.
            let shown = provenance.map_or(&entry.etag, |original| &original.etag);
            let is_shown =
                !migration.source.is_s3() || shown.is_empty() || shown.eq_ignore_ascii_case(&row.facts.etag.text);
            self.require(is_shown && when_copied.etag.eq_ignore_ascii_case(&entry.etag), "etag");
        }
        if let Some(listed) = entry.modified {
            // The copy of a key that the listing once hid is dated by a HEAD.
            if listed != when_copied.modified && listed.0 / 1_000 * 1_000 == when_copied.modified.0 {
                self.note(Outcome::Adjusted, "time in whole seconds");
            } else if listed > when_copied.modified && !entry.id().is_empty() && !entry.is_latest {
                // Ceph dates a version anew when its tags change, and lists that time once the version is noncurrent.
                self.note(Outcome::Adjusted, "the source has moved the time since the copy");
            } else if listed != when_copied.modified {
                self.note(Outcome::Different, "time");
            } else if row.last_modified() != provenance.map_or(listed, |original| original.modified) {
                self.note(Outcome::Adjusted, "time moved to keep the order");
            }
        }
        if row.id().to_string()
            != provenance.map_or_else(|| self.version_id(), |original| original.version_id.to_string())
        {
            self.note(Outcome::Adjusted, "version id replaced");
        }
    }

    pub(super) fn compare_meta(&mut self, source: &ObjectMeta, row: &VersionRow, now: UnixMillis) {
        let (theirs, ours) = (&source.headers, &row.meta.headers);
        self.require(theirs.content_type == ours.content_type, "content-type");
        self.require(theirs.content_encoding == ours.content_encoding, "content-encoding");
        self.require(theirs.content_disposition == ours.content_disposition, "content-disposition");
        self.require(theirs.content_language == ours.content_language, "content-language");
        self.require(theirs.cache_control == ours.cache_control, "cache-control");
        self.require(theirs.expires == ours.expires, "expires");
        self.require(theirs.website_redirect == ours.website_redirect, "website redirect");
        self.require(BTreeSet::from_iter(&source.user) == BTreeSet::from_iter(&row.meta.user), "metadata");

        let stamps = row.stamps.as_deref().cloned().unwrap_or_default();
        let retention = |meta: &ObjectMeta| meta.lock.as_ref()?.retention.filter(|retention| retention.until > now);
        let is_held = |meta: &ObjectMeta| meta.lock.as_ref().is_some_and(|lock| lock.legal_hold);
        let has_same_tags = BTreeSet::from_iter(&source.tags) == BTreeSet::from_iter(&row.meta.tags);
        self.require_unless_changed(has_same_tags, stamps.tags, "tags");
        self.require_unless_changed(retention(source) == retention(&row.meta), stamps.retention, "retention");
        self.require_unless_changed(is_held(source) == is_held(&row.meta), stamps.legal_hold, "legal hold");
        self.require_unless_changed(source.acl == row.meta.acl, stamps.acl, "acl");
        // Lifecycle rules change the class on either side.
        if source.class != row.meta.class {
            self.note(Outcome::Adjusted, "class");
        }
    }

    pub(super) fn require(&mut self, is_equal: bool, attribute: &str) {
        if !is_equal {
            self.note(Outcome::Different, attribute);
        }
    }

    /// `stamp` marks the attribute's last change. An import's stamp has the index 0.
    fn require_unless_changed(&mut self, is_equal: bool, stamp: VersionOrder, attribute: &str) {
        if !is_equal {
            self.note(
                if Stamps::is_by_client(stamp) { Outcome::ChangedByClient } else { Outcome::Different },
                attribute,
            );
        }
    }
}
