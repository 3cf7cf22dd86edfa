//! Answers ListObjectVersions from the bucket and its source.
//!
//! `pages` walks both sides, and `key` says which versions of one key are listed. This file does their I/O.

mod key;
mod pages;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::BucketScope;
use cairn_catalog::query::{CursorRange, ListTombstones, ListedVersion, VersionCursor, WalkVersions};
use cairn_catalog::rows::VersionRow;
use cairn_metadata::Route;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_objects::{ListPage, ListRequest, ObjectError};
use cairn_remotes::limits::PAGE_ENTRIES_MAX;
use cairn_runtime::boxed;
use cairn_sources::ObjectHead;
use cairn_types::ObjectKey;

use self::key::{Absent, listed_row, planned_versions};
use self::pages::{Histories, Stretch, merge_versions};
use super::listing::Listing;
use super::merge::{Sides, source_prefix};
use super::{Overlay, ThroughError, Urgency};
use crate::limits::KEY_ROWS_MAX;
use crate::{Importer, KeySides};

/// The versions that a listing shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum VersionView {
    /// As if everything had arrived.
    Merged,
    /// Only those that have arrived and are not hidden. The source is not asked.
    Arrived,
}

impl Overlay {
    /// Works like `Objects::list_versions`, but a page with a successor can be short or empty.
    #[boxed]
    pub async fn list_versions(
        &self,
        request: ListRequest,
        view: VersionView,
    ) -> Result<ListPage<ListedVersion>, ThroughError> {
        if request.max == 0 || source_prefix(&self.migration, &request.prefix).is_none() {
            return Ok(self.objects().list_versions(&self.bucket.view(), request).await?);
        }
        self.until_steady(|| async {
            merge_versions(&self.version_listing(&request.prefix, view).await?, request.clone()).await
        })
        .await
    }

    /// Returns the versions of one key that a listing would show.
    #[boxed]
    pub(super) async fn listed_versions(&self, key: &ObjectKey) -> Result<Vec<ListedVersion>, ThroughError> {
        self.version_listing(key.as_bytes(), VersionView::Merged).await?.of_key(key).await
    }

    async fn version_listing(&self, prefix: &[u8], view: VersionView) -> Result<VersionListing<'_>, ThroughError> {
        let covered = self.covered().await;
        let relative = prefix.get(self.migration.prefix.len()..).unwrap_or_default();
        let is_covered = covered.as_ref().is_some_and(|covered| covered.prefix(relative));
        let is_local =
            view == VersionView::Arrived || !self.reads_source() || is_covered || self.lists_as_restored().await?;
        Ok(VersionListing {
            overlay: self,
            names: Listing::new(self, covered, is_local),
            absent: if self.shows_all_copies().await? { Absent::Shown } else { Absent::Hidden },
        })
    }

    /// Reads the rows and tombstones of `first`, and of the keys up to `last` that are on the same pages.
    #[boxed]
    pub(super) async fn read_stretch(&self, first: &ObjectKey, last: &ObjectKey) -> Result<Stretch, ThroughError> {
        let scope = BucketScope { bucket: self.bucket.id, config_version: self.bucket.config_version };
        let client = self.shared.model.metadata();
        let deadline = self.clock().now() + CATALOG_CALL_MAX;
        let needed = VersionCursor::after_key(first);
        let mut until = VersionCursor::after_key(last);
        let mut keys = BTreeMap::<ObjectKey, KeySides>::new();
        let mut from = VersionCursor::before_key(first);
        while from < needed {
            let max = PAGE_ENTRIES_MAX as u32;
            let query = WalkVersions { scope, from: from.clone(), until: until.clone(), max, ..Default::default() };
            let page = client.query(Route::Key(scope.bucket, &from.raw), query, deadline).await;
            let page = page.map_err(ObjectError::from)?;
            page.entries.into_iter().for_each(|found| keys.entry(found.key).or_default().rows.push(found.row));
            from = page.next;
            check_length(keys.get(first))?;
        }
        // The tombstones come second, so that a delete between the two reads shows in at least one table.
        until = until.min(from);
        let mut from = VersionCursor::before_key(first);
        while from < needed {
            let range = CursorRange { scope, from: from.clone(), until: until.clone(), ..CursorRange::default() };
            let query = ListTombstones { range, ..ListTombstones::default() };
            let page = client.query(Route::Key(scope.bucket, &from.raw), query, deadline).await;
            let page = page.map_err(ObjectError::from)?;
            page.entries.into_iter().for_each(|found| keys.entry(found.key).or_default().tombstones.push(found.row));
            from = page.next;
            check_length(keys.get(first))?;
        }
        Ok(Stretch { keys, until: until.min(from) })
    }
}

fn check_length(sides: Option<&KeySides>) -> Result<(), ThroughError> {
    if sides.is_some_and(|sides| sides.rows.len() + sides.tombstones.len() > KEY_ROWS_MAX) {
        return Err(ThroughError::Unavailable(format!("a key has more than {KEY_ROWS_MAX} versions")));
    }
    Ok(())
}

/// The reads of one request.
struct VersionListing<'a> {
    overlay: &'a Overlay,
    names: Listing<'a>,
    absent: Absent,
}

impl VersionListing<'_> {
    /// Returns whether the source has a say about the key.
    fn follows_source(&self, key: &ObjectKey) -> bool {
        let relative = key.as_bytes().strip_prefix(self.overlay.migration.prefix.as_bytes());
        relative.is_some_and(|relative| !self.names.is_covered(relative))
            && !self.overlay.migration.excludes(key.as_bytes())
    }

    fn is_marked(&self, row: &VersionRow) -> bool {
        row.is_marked_hidden() && row.migration() == Some(self.overlay.migration.id)
    }

    fn stored_versions(&self, key: &ObjectKey, rows: &[VersionRow]) -> Vec<ListedVersion> {
        let shown = rows.iter().filter(|row| self.absent == Absent::Shown || !self.is_marked(row));
        shown.enumerate().map(|(at, row)| ListedVersion { latest: at == 0, ..listed_row(key, row) }).collect()
    }

    /// Asks for a copied key that the source's listing lacks. MinIO serves `a/b` without listing it while `a` exists.
    async fn with_unlisted(
        &self,
        importer: &Importer,
        key: &ObjectKey,
        sides: KeySides,
    ) -> Result<KeySides, ThroughError> {
        let has_copy = sides.rows.iter().any(|row| importer.rules().owns(row) && !self.is_marked(row));
        let may_be_served = has_copy && sides.entries.is_empty() && key.as_str().contains('/');
        if !may_be_served || self.absent == Absent::Shown || !importer.source().hides_nested_keys().await? {
            return Ok(sides);
        }
        self.names.count_page();
        Ok(importer.read_named_key(key, None).await?)
    }
}

impl Histories for VersionListing<'_> {
    fn names(&self) -> &dyn Sides {
        &self.names
    }

    #[boxed]
    async fn stretch(&self, first: &ObjectKey, last: &ObjectKey) -> Result<Stretch, ThroughError> {
        self.names.count_page();
        self.overlay.read_stretch(first, last).await
    }

    #[boxed]
    async fn of_key(&self, key: &ObjectKey) -> Result<Vec<ListedVersion>, ThroughError> {
        let mut sides = self.stretch(key, key).await?.take(key);
        let migration = &self.overlay.migration;
        if let Some(name) = migration.source_key(key.as_str()).filter(|name| !name.is_empty())
            && self.follows_source(key)
        {
            sides.entries = self.overlay.source(Urgency::Awaited)?.versions_of(&name, migration.versions()).await?;
        }
        self.of_sides(key, sides).await
    }

    #[boxed]
    async fn of_sides(&self, key: &ObjectKey, sides: KeySides) -> Result<Vec<ListedVersion>, ThroughError> {
        if !self.follows_source(key) {
            return Ok(self.stored_versions(key, &sides.rows));
        }
        let importer = self.overlay.importer(Urgency::Awaited).await?;
        let sides = KeySides { key: Bytes::copy_from_slice(key.as_bytes()), ..sides };
        let sides = self.with_unlisted(&importer, key, sides).await?;
        let mut plan = importer.plan(&sides);
        // A request by id examines the same keys, so it finds each version under its listed id.
        if (self.overlay.migration.write_back || !plan.is_claimed) && importer.needs_clues(&sides, &plan) {
            self.names.count_page();
            plan = importer.examine(&sides).await?;
        }
        let describe = |entry: &_| self.overlay.plain_row(entry, &ObjectHead::default());
        Ok(planned_versions(key, &sides, &plan, self.absent, &describe))
    }
}
