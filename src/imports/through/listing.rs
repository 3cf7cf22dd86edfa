//! Answers ListObjects from the bucket and its source.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cairn_catalog::query::{BodyRange, KeyState, ListedObject, LookupTarget};
use cairn_catalog::rows::{HeadRow, HeadSummary};
use cairn_model::buckets::Migration;
use cairn_objects::{ListPage, ListRequest, ObjectError};
use cairn_runtime::{Instant, boxed};
use cairn_sources::{Entry, ListQuery, ObjectHead, Page};
use cairn_types::ObjectKey;
use futures::{StreamExt, TryStreamExt, stream};

use super::merge::{Shown, Sides, merge, source_prefix};
use super::{Overlay, ThroughError, Urgency};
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
        let needs_source = request.max > 0 && !is_covered && source_prefix(&self.migration, &request.prefix).is_some();
        // After a complete pass, the listing lacks only recent changes, like that of every restored bucket.
        if !needs_source || self.migration.is_suspended() && self.control().await?.complete_pass > 0 {
            return Ok(self.objects().list_objects(&self.bucket.view(), request).await?);
        }
        let deadline = self.clock().now() + LISTING_TIME_MAX;
        let sides = Listing { overlay: self, covered, pages: AtomicUsize::new(0), deadline };
        let ListPage { entries, prefixes, next } =
            merge(&sides, request).await.inspect_err(|error| self.log_failure(error))?;
        let objects = stream::iter(entries).map(|(key, shown)| self.listed_object(key, shown));
        Ok(ListPage { entries: objects.buffered(LISTING_LOOKUPS_AT_ONCE).try_collect().await?, prefixes, next })
    }

    async fn listed_object(&self, key: ObjectKey, shown: Shown) -> Result<ListedObject, ObjectError> {
        let (order, summary) = match shown {
            Shown::Stored(head) => (head.latest, head.summary),
            Shown::Listed { entry, copy: Some(head) } if self.is_current(&key, &head, &entry).await? => {
                (head.latest, head.summary)
            }
            Shown::Listed { entry, .. } => {
                let row = self.plain_row(&entry, &ObjectHead::default());
                (row.order, HeadSummary::of(&row))
            }
        };
        Ok(ListedObject { key, order, summary, ..ListedObject::default() })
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

/// The reads of one request.
struct Listing<'a> {
    overlay: &'a Overlay,
    covered: Option<Arc<Covered>>,
    pages: AtomicUsize,
    deadline: Instant,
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
        self.pages.fetch_add(1, Ordering::Relaxed);
        Ok(self.overlay.source(Urgency::Awaited)?.list(query, None).await?)
    }

    fn is_covered(&self, key: &[u8]) -> bool {
        self.covered.as_ref().is_some_and(|covered| covered.key(key))
    }

    fn is_spent(&self) -> bool {
        self.pages.load(Ordering::Relaxed) >= LISTING_PAGES_MAX || self.overlay.clock().now() >= self.deadline
    }
}
