//! Answers ListObjects from the bucket and its source.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cairn_catalog::query::{BodyRange, KeyState, ListedObject, LookupTarget};
use cairn_catalog::rows::{HeadRow, HeadSummary, VersionRow};
use cairn_model::buckets::Migration;
use cairn_objects::{ListPage, ListRequest, ObjectError};
use cairn_runtime::{Instant, boxed};
use cairn_sources::{Entry, ListQuery, ObjectHead, Page};
use cairn_types::ObjectKey;
use futures::{StreamExt, TryStreamExt, stream};

use super::merge::{Shown, Sides, merge, source_prefix};
use super::{Asker, Overlay, ThroughError, Urgency};
use crate::limits::{LISTING_LOOKUPS_AT_ONCE, LISTING_PAGES_MAX, LISTING_TIME_MAX};
use crate::listed_as;
use crate::progress::Covered;

impl Overlay {
    /// Works like `Objects::list_objects`, but a page with a successor can be short or empty.
    #[boxed]
    pub async fn list(&self, request: ListRequest) -> Result<ListPage<ListedObject>, ThroughError> {
        let covered = self.covered().await;
        let relative = request.prefix.get(self.migration.prefix.len()..).unwrap_or_default();
        let is_covered = covered.as_ref().is_some_and(|covered| covered.prefix(relative));
        let has_copies = request.max > 0 && source_prefix(&self.migration, &request.prefix).is_some();
        let is_local = !has_copies || is_covered || !self.reads_source() || self.lists_as_restored().await?;
        if is_local && !(has_copies && self.may_hide_copies().await) {
            return Ok(self.objects().list_objects(&self.bucket.view(), request).await?);
        }
        let sides = Listing::new(self, covered, is_local);
        let ListPage { entries, prefixes, next } =
            merge(&sides, request).await.inspect_err(|error| self.log_failure(error))?;
        let objects = stream::iter(entries).map(|(key, shown)| self.listed_object(key, shown));
        Ok(ListPage { entries: objects.buffered(LISTING_LOOKUPS_AT_ONCE).try_collect().await?, prefixes, next })
    }

    /// Returns whether a suspended migration lists its copies. After a complete pass, they lack only recent changes, as
    /// in every restored bucket. Another Cairn would take those changes for deletes.
    pub(super) async fn lists_as_restored(&self) -> Result<bool, ObjectError> {
        Ok(self.asker == Asker::Client && self.migration.is_suspended() && self.control().await?.complete_pass > 0)
    }

    async fn listed_object(&self, key: ObjectKey, shown: Shown) -> Result<ListedObject, ObjectError> {
        let (order, summary) = match shown {
            Shown::Stored(head) => (head.latest, head.summary),
            Shown::Listed { entry, copy: Some(head) } if self.is_current(&key, &head, &entry).await? => {
                (head.latest, head.summary)
            }
            Shown::Listed { entry, copy: Some(head) } if self.outranks(&key, &head, &entry).await? => {
                (head.latest, head.summary)
            }
            Shown::Listed { entry, .. } => {
                let row = self.plain_row(&entry, &ObjectHead::default());
                (row.order, HeadSummary::of(&row))
            }
        };
        Ok(ListedObject { key, order, summary, ..ListedObject::default() })
    }

    /// Returns whether clients see a copy that has lost its original in place of the older `entry`.
    async fn outranks(&self, key: &ObjectKey, head: &HeadRow, entry: &Entry) -> Result<bool, ObjectError> {
        if entry.modified.is_none_or(|listed| listed.0 >= head.latest.time) || head.summary.null {
            return Ok(false);
        }
        let copy = self.stored(key, LookupTarget::Exact(head.latest), &BodyRange::Nothing).await?;
        Ok(copy.is_some_and(|copy| copy.version().has_tags_or_acl_of_client()) || self.shows_all_copies().await?)
    }

    /// Returns whether the latest version of a key is the copy of `entry`.
    async fn is_current(&self, key: &ObjectKey, head: &HeadRow, entry: &Entry) -> Result<bool, ObjectError> {
        let is_listed = |etag: &str, time| entry.etag == etag && entry.modified.is_some_and(|listed| listed.0 == time);
        if entry.size != Some(head.summary.size) {
            return Ok(false);
        }
        if is_listed(&head.summary.etag.text, head.latest.time) {
            return Ok(true);
        }
        // A copy from a backup has the ETag and time of the original. Only its row has those of the source.
        let copy = self.stored(key, LookupTarget::Exact(head.latest), &BodyRange::Nothing).await?;
        Ok(copy.map(|copy| listed_as(copy.version())).is_some_and(|listed| is_listed(&listed.etag, listed.modified.0)))
    }
}

fn head_of(latest: &VersionRow) -> HeadRow {
    HeadRow { latest: latest.order, summary: HeadSummary::of(latest), ..HeadRow::default() }
}

/// The reads of one request.
pub(super) struct Listing<'a> {
    overlay: &'a Overlay,
    covered: Option<Arc<Covered>>,
    /// Whether the source is left out, so that the merge only passes over hidden copies.
    is_local: bool,
    pages: AtomicUsize,
    deadline: Instant,
}

impl<'a> Listing<'a> {
    pub(super) fn new(overlay: &'a Overlay, covered: Option<Arc<Covered>>, is_local: bool) -> Self {
        let deadline = overlay.clock().now() + LISTING_TIME_MAX;
        Self { overlay, covered, is_local, pages: AtomicUsize::new(0), deadline }
    }

    /// Counts another read like a page.
    pub(super) fn count_page(&self) {
        self.pages.fetch_add(1, Ordering::Relaxed);
    }
}

impl Sides for Listing<'_> {
    fn migration(&self) -> &Migration {
        &self.overlay.migration
    }

    #[boxed]
    async fn here(&self, request: ListRequest) -> Result<ListPage<KeyState>, ThroughError> {
        self.pages.fetch_add(1, Ordering::Relaxed);
        Ok(self.overlay.objects().list_key_states(&self.overlay.bucket.view(), request).await?)
    }

    #[boxed]
    async fn at_source(&self, query: ListQuery<'_>) -> Result<Page, ThroughError> {
        if self.is_local {
            return Ok(Page::default());
        }
        self.pages.fetch_add(1, Ordering::Relaxed);
        Ok(self.overlay.source(Urgency::Awaited)?.list(query, None).await?)
    }

    fn is_covered(&self, key: &[u8]) -> bool {
        self.is_local || self.covered.as_ref().is_some_and(|covered| covered.key(key))
    }

    #[boxed]
    async fn unhidden(&self, key: &ObjectKey, head: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        if !self.overlay.hides(head.summary.hidden.and(head.summary.migration)).await? {
            return Ok(Some(head));
        }
        let older = if head.versions > 1 { self.overlay.newest_unmarked(key).await? } else { None };
        Ok(older.map(|row| head_of(&row)))
    }

    #[boxed]
    async fn unlisted(&self, key: &ObjectKey, head: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        let is_marked_hidden = head.summary.hidden.is_some();
        if head.is_marked() && !is_marked_hidden {
            return Ok(None);
        }
        if self.overlay.shows_all_copies().await? {
            return Ok(Some(head));
        }
        if is_marked_hidden && head.versions == 1 {
            return Ok(None);
        }
        let Some(row) = self.overlay.newest_unmarked(key).await? else { return Ok(None) };
        if row.has_tags_or_acl_of_client() {
            return Ok(Some(head_of(&row)));
        }
        if !is_marked_hidden && row.meta.lock.is_none() {
            self.overlay.report_loss().await;
        }
        Ok(None)
    }

    #[boxed]
    async fn may_hide_markers(&self) -> bool {
        (self.is_local || self.covered.is_some()) && self.overlay.may_hide_copies().await
    }

    fn is_spent(&self) -> bool {
        self.pages.load(Ordering::Relaxed) >= LISTING_PAGES_MAX || self.overlay.clock().now() >= self.deadline
    }
}
