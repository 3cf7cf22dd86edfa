//! Listing the keys, versions and uploads of a bucket, over all of its shards.
//!
//! # Invariants
//! A listing returns keys in order and skips none (C2 in docs/internals/invariants.md). Every answer of a shard says
//! how far it got. We continue from there: in the same shard until its range ends, then in the next one. We stop only
//! at the end of the bucket or when the page is full.

mod page;

pub use page::ListPage;

use bytes::Bytes;
use cairn_catalog::keys::successor;
use cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
use cairn_catalog::query::{
    KeyState, ListKeyStates, ListObjects, ListPosition, ListUploads, ListVersions, ListedObject, ListedUpload,
    ListedVersion, PagedList, TypedQuery,
};
use cairn_metadata::Route;
use cairn_runtime::boxed;

use self::page::{Listed, ShardPage};
use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::Objects;

#[derive(Clone, PartialEq, Debug)]
pub struct ListRequest {
    /// Only keys with this prefix are listed.
    pub prefix: Bytes,
    /// Keys that contain the delimiter after the prefix are combined into one common prefix. Empty for no delimiter.
    pub delimiter: Bytes,
    /// The listing begins after this position.
    pub after: ListPosition,
    /// Largest number of entries and common prefixes together.
    pub max: u32,
}

impl Objects {
    /// Lists the keys whose latest version is not a delete marker.
    #[boxed]
    pub async fn list_objects(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedObject>, ObjectError> {
        let ask = |list: PagedList| ListObjects { list, ..ListObjects::default() };
        self.walk(bucket, request, ask, ShardPage::of_objects).await
    }

    /// Works like [`Self::list_objects`], and adds the content type of each object.
    #[boxed]
    pub async fn list_typed_objects(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedObject>, ObjectError> {
        let ask = |list: PagedList| ListObjects { list, with_content_type: true, ..ListObjects::default() };
        self.walk(bucket, request, ask, ShardPage::of_objects).await
    }

    /// Lists the keys that have versions or tombstones. Common prefixes are among the page's entries.
    #[boxed]
    pub async fn list_key_states(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<KeyState>, ObjectError> {
        let ask = |list: PagedList| ListKeyStates { list, ..ListKeyStates::default() };
        self.walk(bucket, request, ask, ShardPage::of_key_states).await
    }

    /// Lists versions and delete markers.
    #[boxed]
    pub async fn list_versions(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedVersion>, ObjectError> {
        let ask = |list: PagedList| ListVersions { list, ..ListVersions::default() };
        self.walk(bucket, request, ask, ShardPage::of_versions).await
    }

    /// Lists unfinished multipart uploads.
    #[boxed]
    pub async fn list_uploads(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedUpload>, ObjectError> {
        let ask = |list: PagedList| ListUploads { list, ..ListUploads::default() };
        self.walk(bucket, request, ask, ShardPage::of_uploads).await
    }

    /// Asks the bucket's shards in key order until the page is full or the listing ends. `ask` builds the query for a
    /// shard, and `take` extracts the entries from its answer.
    async fn walk<T: Listed, Q: TypedQuery>(
        &self,
        bucket: &BucketView,
        request: ListRequest,
        ask: impl Fn(PagedList) -> Q,
        take: impl Fn(Q::Answer) -> ShardPage<T>,
    ) -> Result<ListPage<T>, ObjectError> {
        let mut page = ListPage::empty();
        // Ask for one item more than the page holds. If that item exists, there is a further page.
        let wanted = request.max as usize + 1;
        if request.max == 0 {
            return Ok(page);
        }
        let deadline = self.0.catalog_deadline();
        let mut list = PagedList {
            scope: bucket.scope(),
            prefix: request.prefix,
            delimiter: request.delimiter,
            after: request.after,
            ..PagedList::default()
        };
        let mut from = list.first_key();
        loop {
            list.max = (wanted - page.count()).min(ENTRIES_PER_QUERY_MAX) as u32;
            let route = Route::Key(bucket.id, &from);
            let answered = take(self.metadata().query(route, ask(list.clone()), deadline).await?);
            page.entries.extend(answered.entries);
            // Keys of one common prefix may lie in two neighbouring shards. Both then return the prefix.
            let last = page.prefixes.last().cloned();
            page.prefixes.extend(answered.prefixes.into_iter().filter(|prefix| Some(prefix) != last.as_ref()));
            list.after = answered.covered_to;
            if page.count() >= wanted {
                break;
            }
            if !answered.ended {
                from = from.max(list.first_key());
                continue;
            }
            match answered.shard_end.filter(|end| may_hold(end, &list.prefix)) {
                Some(end) => from = end.max(list.first_key()),
                None => break,
            }
        }
        page.cut(request.max as usize);
        Ok(page)
    }
}

/// Returns whether a shard whose range begins at `start` could hold keys with `prefix`.
fn may_hold(start: &Bytes, prefix: &Bytes) -> bool {
    prefix.is_empty() || successor(prefix).is_none_or(|end| start[..] < end[..])
}

#[cfg(test)]
mod tests {
    use super::{Bytes, may_hold};

    #[test]
    fn a_shard_that_begins_after_the_prefix_is_not_asked() {
        let bytes = |text: &'static str| Bytes::from_static(text.as_bytes());
        assert!(may_hold(&bytes("b"), &bytes("")));
        assert!(may_hold(&bytes("a"), &bytes("b/")));
        assert!(may_hold(&bytes("b/x"), &bytes("b/")));
        assert!(!may_hold(&bytes("b0"), &bytes("b/")));
        assert!(!may_hold(&bytes("c"), &bytes("b/")));
    }
}
