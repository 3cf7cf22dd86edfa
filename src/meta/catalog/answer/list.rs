//! Answers listings of objects, versions and uploads.

use bytes::Bytes;
use cairn_types::{ObjectKey, VersionOrder};

use super::entry::{enter_bucket, just_after};
use super::walk::{Step, Walk, raw_place};
use crate::apply::{Halt, find_head, is_open, order_of_id, refuse};
use crate::keys::{
    KeyPosition, KeyRange, ObjectRowKey, ShardContext, Table, object_range, successor, upload_key, version_key,
};
use crate::limits::{ENTRIES_PER_QUERY_MAX, LISTED_TYPE_BYTES_MAX, ROWS_PER_QUERY_MAX};
use crate::query::{
    ListObjects, ListPosition, ListedObject, ListedUpload, ListedVersion, ObjectPage, PagedList, UploadPage,
    UploadPosition, VersionPage, VersionPosition,
};
use crate::reply::Refusal;
use crate::rows::{HeadRow, UploadRow, VersionRow};
use crate::state::{CatalogRead, ReadError, contradiction, decode_row, required_row};

/// Lists the keys whose latest version is not a delete marker. Reads one `HeadRow` for each listed key: the row that
/// describes the key's latest version. Deleted keys cost no reads, and a content type costs one more.
pub(super) fn objects(state: &dyn CatalogRead, shard: &ShardContext, query: &ListObjects) -> Result<ObjectPage, Halt> {
    let list = &query.list;
    enter_bucket(state, shard, list.scope)?;
    let page = read_page(state, shard, list, Table::Head, None, |row, raw, value| {
        let head: HeadRow = decode_row(raw, value)?;
        let mut entry = ListedObject {
            key: object_key(row, raw)?,
            order: head.latest,
            summary: head.summary,
            ..Default::default()
        };
        if query.with_content_type {
            let latest: VersionRow = required_row(state, &version_key(list.bucket(), &entry.key, entry.order))?;
            entry.content_type = latest.meta.headers.content_type.filter(|text| text.len() <= LISTED_TYPE_BYTES_MAX);
        }
        Ok((ListPosition::AfterKey(Bytes::copy_from_slice(row.key)), Some(entry)))
    })?;
    let Page { entries, prefixes, covered_to, ended, shard_end } = page;
    Ok(ObjectPage { entries, prefixes, covered_to, ended, shard_end, ..ObjectPage::default() })
}

/// Lists versions and delete markers, ordered by key; for each key the newest comes first.
pub(super) fn versions(state: &dyn CatalogRead, shard: &ShardContext, list: &PagedList) -> Result<VersionPage, Halt> {
    enter_bucket(state, shard, list.scope)?;
    let (list, start) = resolve_version_position(state, list)?;
    // Each entry must say whether it is the latest version of its key. Normally the latest version is the key's first
    // row on the page. But the page may begin in the middle of the versions of a key, here called `within`. For that
    // key, look up the latest version: it is on an earlier page, unless all newer versions have since been deleted.
    let within = match (&list.after, &start) {
        (ListPosition::AfterVersion(position), Some(_)) => position.key.clone(),
        _ => Bytes::new(),
    };
    let latest_within = latest_of(state, &list, &within)?;
    let mut key_before = within.clone();
    let page = read_page(state, shard, &list, Table::Version, start, |row, raw, value| {
        let version: VersionRow = decode_row(raw, value)?;
        let latest = *row.key != *key_before || (*row.key == *within && latest_within == Some(version.order));
        key_before = Bytes::copy_from_slice(row.key);
        let position = VersionPosition { key: key_before.clone(), order: Some(version.order), ..Default::default() };
        let entry = listed_version(object_key(row, raw)?, version, latest);
        Ok((ListPosition::AfterVersion(position), Some(entry)))
    })?;
    let Page { entries, prefixes, covered_to, ended, shard_end } = page;
    Ok(VersionPage { entries, prefixes, covered_to, ended, shard_end, ..VersionPage::default() })
}

/// Lists open uploads, ordered by key and then by start time (an upload id begins with a timestamp).
pub(super) fn uploads(state: &dyn CatalogRead, shard: &ShardContext, list: &PagedList) -> Result<UploadPage, Halt> {
    let share = enter_bucket(state, shard, list.scope)?;
    let start = match &list.after {
        ListPosition::AfterUpload(position) => {
            let key = ObjectKey::parse(position.key.clone()).ok();
            key.map(|key| just_after(&upload_key(list.bucket(), &key, position.upload)))
        }
        _ => None,
    };
    let page = read_page(state, shard, list, Table::Upload, start, |row, raw, value| {
        let found: UploadRow = decode_row(raw, value)?;
        let upload = row.upload().ok_or_else(|| contradiction(raw, "the key is not that of an upload"))?;
        let position = UploadPosition { key: Bytes::copy_from_slice(row.key), upload, ..Default::default() };
        let entry = is_open(&share, &found).then_some(ListedUpload {
            key: object_key(row, raw)?,
            upload,
            initiated: found.initiated,
            initiator: found.initiator,
            owner: found.meta.owner,
            class: found.meta.class,
            checksum: found.checksum,
            parts: Some(found.parts),
            ..ListedUpload::default()
        });
        Ok((ListPosition::AfterUpload(position), entry))
    })?;
    let Page { entries, prefixes, covered_to, ended, shard_end } = page;
    Ok(UploadPage { entries, prefixes, covered_to, ended, shard_end, ..UploadPage::default() })
}

/// Returns the `VersionOrder` of a key's latest version. `key` comes from a client, so it may be invalid.
fn latest_of(state: &dyn CatalogRead, list: &PagedList, key: &Bytes) -> Result<Option<VersionOrder>, ReadError> {
    let Ok(key) = ObjectKey::parse(key.clone()) else { return Ok(None) };
    Ok(find_head(state, list.bucket(), &key)?.map(|head| head.latest))
}

fn listed_version(key: ObjectKey, version: VersionRow, latest: bool) -> ListedVersion {
    ListedVersion {
        key,
        order: version.order,
        null: version.null,
        reserved_id: version.reserved_id,
        foreign_id: version.foreign_id.clone(),
        latest,
        kind: version.kind,
        hidden_by: version.hidden_by(),
        large: version.large().cloned().map(Box::new),
        restore: version.restore().cloned().map(Box::new),
        facts: version.facts,
        class: version.meta.class,
        owner: version.meta.owner,
        ..ListedVersion::default()
    }
}

/// Works out where a version listing resumes. Returns the adjusted query. If the listing resumes after a known version,
/// also returns the row key to start at.
///
/// Most version ids contain the version's `VersionOrder`, its position among the key's versions. Three kinds do not:
/// `null`, another store's id, and an id that a multipart upload reserved. For these, the order is looked up. If the
/// version was deleted after the previous page was read, the lookup finds nothing. The listing then restarts at the
/// key's newest version. The reason: some clients list one page, delete its versions, and then ask for the next page.
/// If the listing skipped the key, they would never see the key's older versions.
fn resolve_version_position(
    state: &dyn CatalogRead,
    list: &PagedList,
) -> Result<(PagedList, Option<Bytes>), ReadError> {
    let ListPosition::AfterVersion(position) = &list.after else { return Ok((list.clone(), None)) };
    let key = ObjectKey::parse(position.key.clone()).ok();
    let order: Option<VersionOrder> = match (&key, position.order) {
        (Some(key), Some(id)) => order_of_id(state, list.bucket(), key, id)?,
        (Some(key), None) => find_head(state, list.bucket(), key)?.and_then(|head| head.null),
        (None, _) => None,
    };
    match (key, order) {
        (Some(key), Some(order)) => {
            let start = just_after(&version_key(list.bucket(), &key, order));
            Ok((list.clone(), Some(start)))
        }
        (Some(_), None) => Ok((PagedList { after: ListPosition::FromKey(position.key.clone()), ..list.clone() }, None)),
        (None, _) => Ok((PagedList { after: ListPosition::AfterKey(position.key.clone()), ..list.clone() }, None)),
    }
}

/// A page of a listing while it is being filled.
pub(super) struct Page<E> {
    pub(super) entries: Vec<E>,
    pub(super) prefixes: Vec<Bytes>,
    /// The position after which the next page begins.
    pub(super) covered_to: ListPosition,
    /// Whether this shard has nothing more to list.
    pub(super) ended: bool,
    /// The object key at which the next shard begins, if the listing continues there.
    pub(super) shard_end: Option<Bytes>,
}

/// Fills a page with the rows of `table` that `list` asks for, beginning at the row key `start` if there is one.
///
/// `take` is called for each row. It returns the row's position in the listing, and an entry if the listing includes
/// the row. When the page is full, `read_page` still looks for one more entry, to find out whether the listing has
/// ended.
pub(super) fn read_page<E>(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    list: &PagedList,
    table: Table,
    start: Option<Bytes>,
    mut take: impl FnMut(&ObjectRowKey<'_>, &Bytes, Bytes) -> Result<(ListPosition, Option<E>), ReadError>,
) -> Result<Page<E>, Halt> {
    let first_key = list.first_key();
    if !shard.range.contains(list.bucket(), &first_key) {
        return refuse(Refusal::WrongShard);
    }
    let (end, shard_end) = end_of(table, shard, list);
    let place = raw_place(table, list.bucket(), &first_key);
    let from = start.unwrap_or_default().max(place);
    // No object key contains a NUL, so a prefix with a NUL must match nothing. But in a row key, a NUL follows the
    // object key, so the prefix "a\0" would match the rows of the key "a". Make the range empty instead.
    let end = if list.prefix.contains(&0) { from.clone() } else { end };
    let mut walk = Walk::new(state, from..end, list.prefix.len(), list.delimiter.clone());
    let max = (list.max as usize).min(ENTRIES_PER_QUERY_MAX);
    let mut page =
        Page { entries: Vec::new(), prefixes: Vec::new(), covered_to: list.after.clone(), ended: false, shard_end };
    while walk.passed < ROWS_PER_QUERY_MAX {
        let full = page.entries.len() + page.prefixes.len() >= max;
        match walk.step()? {
            Step::End => {
                page.ended = true;
                break;
            }
            Step::Prefix(_) if full => break,
            Step::Prefix(prefix) => {
                page.covered_to = ListPosition::AfterPrefix(prefix.clone());
                page.prefixes.push(prefix);
            }
            Step::Row(raw, value) => {
                let row = ObjectRowKey::parse(&raw)
                    .ok_or_else(|| contradiction(&raw, "the key is not that of an object's row"))?;
                let (position, entry) = take(&row, &raw, value)?;
                if full && entry.is_some() {
                    break;
                }
                page.covered_to = position;
                page.entries.extend(entry);
            }
        }
    }
    // If the listing continues in the next shard, the next page must begin there.
    if let Some(end) = page.shard_end.clone().filter(|_| page.ended) {
        page.covered_to = at_least(list, page.covered_to, end);
    }
    Ok(page)
}

/// Returns the later of two positions: `position`, and the object key `end` at which the next shard begins.
fn at_least(list: &PagedList, position: ListPosition, end: Bytes) -> ListPosition {
    let asked = PagedList { after: position, ..list.clone() };
    if asked.first_key() < end { ListPosition::FromKey(end) } else { asked.after }
}

/// Returns the row key at which the listing ends in this shard. If the listing continues in the next shard, also
/// returns the object key at which the next shard begins.
fn end_of(table: Table, shard: &ShardContext, list: &PagedList) -> (Bytes, Option<Bytes>) {
    let mut prefix = KeyRange { start: KeyPosition::default(), end: None }.within(list.bucket());
    if let Some(after) = successor(&list.prefix) {
        prefix.end = Some(KeyPosition::new(list.bucket(), after));
    }
    let shard_end = shard.range.end_within(list.bucket());
    let cut = match (&shard_end, &prefix.end) {
        (Some(end), Some(wanted)) => KeyPosition::new(list.bucket(), end.clone()) < *wanted,
        (Some(_), None) => true,
        (None, _) => false,
    };
    if let Some(end) = shard_end.filter(|_| cut) {
        prefix.end = Some(KeyPosition::new(list.bucket(), end.clone()));
        return (object_range(table, &prefix).end, Some(end));
    }
    (object_range(table, &prefix).end, None)
}

fn object_key(row: &ObjectRowKey<'_>, raw: &Bytes) -> Result<ObjectKey, ReadError> {
    ObjectKey::parse(row.key.to_vec()).map_err(|_| contradiction(raw, "the row key contains no valid object key"))
}
