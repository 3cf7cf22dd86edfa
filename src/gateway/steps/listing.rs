//! The steps that the listings of objects, versions and uploads share.

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, ListedObject};
use cairn_catalog::rows::LargeBody;
use cairn_model::buckets::Freshness;
use cairn_objects::{ListPage, ListRequest};
use cairn_s3::large_object::ListedManifest;
use cairn_s3::operation::{ListScope, PageStart};
use cairn_s3::response::{ListEntry, ObjectEntry};
use cairn_types::{BucketName, UnixMillis};

use super::facts::{large_object, listed_checksum, object_type, restore_status, shown_tier};
use crate::access::AuthorisedBucket;
use crate::request::{Exchange, Owners};

/// Returns whether a listing may use the bucket's cached configuration. A request for zero entries (`max-keys=0`)
/// never reaches a shard, so an outdated configuration would go unnoticed.
pub(crate) fn freshness(entries_max: u32) -> Freshness {
    if entries_max == 0 { Freshness::Current } else { Freshness::Cached }
}

pub(crate) fn request(scope: &ListScope, after: ListPosition, max: u32) -> ListRequest {
    let delimiter = scope.delimiter.as_deref().unwrap_or_default();
    ListRequest {
        prefix: Bytes::copy_from_slice(scope.prefix.as_bytes()),
        delimiter: Bytes::copy_from_slice(delimiter.as_bytes()),
        after,
        max,
    }
}

/// Converts the start that a client names into a position in the catalog.
pub(crate) fn position(start: Option<PageStart>) -> ListPosition {
    match start {
        None => ListPosition::Start,
        Some(PageStart::AfterKey(key)) => ListPosition::AfterKey(Bytes::from(key)),
        Some(PageStart::AfterPrefix(prefix)) => ListPosition::AfterPrefix(Bytes::from(prefix)),
    }
}

/// Inverse of [`position`].
pub(crate) fn page_start(position: &ListPosition) -> Option<PageStart> {
    match position {
        ListPosition::AfterKey(key) => Some(PageStart::AfterKey(prefix_text(key))),
        ListPosition::AfterPrefix(prefix) => Some(PageStart::AfterPrefix(prefix_text(prefix))),
        _ => None,
    }
}

/// Merges entries and common prefixes into one list, sorted bytewise.
pub(crate) fn merged<T, E>(
    entries: Vec<T>,
    prefixes: Vec<Bytes>,
    key: impl Fn(&T) -> &[u8],
    show_entry: impl Fn(T) -> E,
    show_prefix: impl Fn(String) -> E,
) -> Vec<E> {
    let mut all = Vec::with_capacity(entries.len() + prefixes.len());
    let mut prefixes = prefixes.into_iter().peekable();
    for item in entries {
        while let Some(before) = prefixes.next_if(|prefix| prefix[..] < *key(&item)) {
            all.push(show_prefix(prefix_text(&before)));
        }
        all.push(show_entry(item));
    }
    all.extend(prefixes.map(|rest| show_prefix(prefix_text(&rest))));
    all
}

/// Looks up the names of the accounts that own the listed objects.
pub(crate) async fn owners_of(exchange: &Exchange, page: &ListPage<ListedObject>) -> Owners {
    Owners::of(exchange, page.entries.iter().map(|listed| &listed.summary.owner).collect()).await
}

/// Returns the objects and common prefixes of a page. The objects name their owners only if `owners` is given.
pub(crate) fn object_entries(
    page: ListPage<ListedObject>,
    scope: &ListScope,
    owners: Option<&Owners>,
    bucket: &AuthorisedBucket,
) -> Vec<ListEntry> {
    let now = bucket.now();
    let entry = |listed| ListEntry::Object(object_entry(listed, scope, owners, bucket, now));
    merged(page.entries, page.prefixes, |listed| listed.key.as_bytes(), entry, ListEntry::CommonPrefix)
}

fn object_entry(
    listed: ListedObject,
    scope: &ListScope,
    owners: Option<&Owners>,
    bucket: &AuthorisedBucket,
    now: UnixMillis,
) -> ObjectEntry {
    let summary = listed.summary;
    let entry = ObjectEntry {
        key: listed.key.as_str().to_owned(),
        size: summary.size,
        object_type: object_type(summary.kind, &summary.etag),
        etag: summary.etag,
        last_modified: UnixMillis(listed.order.time),
        owner: owners.map(|owners| owners.show(&summary.owner)),
        checksum: listed_checksum(summary.checksums.first()),
        storage_class: summary.class,
        tier: shown_tier(bucket.objects(), summary.class),
        restore: restore_status(summary.restore.as_deref().filter(|_| scope.with_restore_status), now),
        metadata: None,
        content_type: listed.content_type,
        large: None,
    };
    with_manifest(entry, summary.large.as_deref(), bucket.name())
}

/// Marks the entry of a manifest, and gives a static one the size of its joined segments.
#[inline]
pub(crate) fn with_manifest(mut entry: ObjectEntry, large: Option<&LargeBody>, holder: &BucketName) -> ObjectEntry {
    let Some(large) = large else { return entry };
    let own_etag = match large {
        LargeBody::Static(manifest) => {
            entry.size = manifest.size;
            manifest.own_etag.clone()
        }
        LargeBody::Dynamic(_) => entry.etag.clone(),
    };
    let large = Some(Box::new(ListedManifest {
        object: large_object(large, holder),
        own_etag,
        joined_size: large.joined_size(),
    }));
    ObjectEntry { large, checksum: None, ..entry }
}

/// Converts a common prefix to text. The prefix is valid UTF-8: it is an object key cut off after a delimiter, so the
/// cut never splits a character.
fn prefix_text(bytes: &Bytes) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::merged;

    #[test]
    fn entries_and_prefixes_come_in_the_order_of_their_bytes() {
        let prefixes = ["a/", "c/", "z/"].map(|text| Bytes::from_static(text.as_bytes())).to_vec();
        let all = merged(vec!["a", "b", "d"], prefixes, |key| key.as_bytes(), str::to_owned, |prefix| prefix);
        assert_eq!(all, ["a", "a/", "b", "c/", "d", "z/"]);
    }
}
