//! Answers the queries with which replication reads versions and compares buckets.
//!
//! A *fingerprint* is a hash that is equal for a version and its up-to-date replica. The *digest* of a range of
//! versions is a sum of hashes of their keys and fingerprints. Digests are computed for each query and never stored,
//! because a stored digest would have to be updated by every PUT.

use bytes::Bytes;
use cairn_types::{BucketId, Digest128, ObjectKey};

use super::entry::enter_bucket;
use super::walk::{KEY_AT, raw_place};
use crate::apply::{Halt, refuse};
use crate::keys::{ObjectRowKey, ShardContext, Table, inline_key, removal_key, version_key};
use crate::limits::{ENTRIES_PER_QUERY_MAX, EXPORT_BYTES_MAX, ROWS_PER_QUERY_MAX};
use crate::query::{
    ArrivingUploadPage, CursorRange, DigestPage, DigestVersions, ExportPage, ExportVersions, Exported, ExportedVersion,
    FingerprintPage, ListFingerprints, ListedArrivingUpload, ListedFingerprint, ListedRemoval, RangeDigest,
    RemovalPage, VersionCursor, VersionFilter,
};
use crate::reply::Refusal;
use crate::rows::{BodyPlace, Row, VersionName, VersionRow, VersionState};
use crate::state::{CatalogRead, ReadError, Rows, contradiction, decode_row};

/// Returns the current state of each version in the query, in order. The answer ends early if it is full, or if
/// the next version lies in another shard.
pub(super) fn export(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &ExportVersions,
) -> Result<ExportPage, Halt> {
    let bucket = query.scope.bucket;
    let is_here = |name: &VersionName| shard.range.contains(bucket, name.key.as_bytes());
    if query.versions.len() > ENTRIES_PER_QUERY_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    if !query.versions.first().is_none_or(is_here) {
        return refuse(Refusal::WrongShard);
    }
    enter_bucket(state, shard, query.scope)?;
    let mut export = Export { state, bucket, inline_bytes_left: query.inline_bytes, bytes: 0 };
    let mut entries = Vec::new();
    for name in query.versions.iter().take_while(|name| is_here(name)) {
        entries.push(export.entry(name)?);
        if export.bytes >= EXPORT_BYTES_MAX {
            break;
        }
    }
    Ok(ExportPage { entries, ..ExportPage::default() })
}

/// Returns a digest for each range of versions in the query, in order. If `query.range_versions` is set, a range with
/// more versions than that is split into several ranges. The answer might end before the last range: one query reads a
/// limited number of rows, and reads only this shard.
pub(super) fn digests(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &DigestVersions,
) -> Result<DigestPage, Halt> {
    let is_ascending = std::iter::once(&query.from).chain(&query.ends).is_sorted_by(|before, after| before < after);
    let Some(until) = query.ends.last().filter(|_| is_ascending && query.ends.len() <= ENTRIES_PER_QUERY_MAX) else {
        return refuse(Refusal::OutOfBounds);
    };
    let range =
        CursorRange { scope: query.scope, from: query.from.clone(), until: until.clone(), ..Default::default() };
    let mut scan = Scan::begin(state, shard, Table::Version, &range)?;
    let mut ends = query.ends.iter().peekable();
    let mut ranges = Vec::new();
    // `open` holds the sums of the current range. `close` adds that range to the answer, and starts an empty one.
    let counted = match &query.filter {
        VersionFilter::Selected(selection) => selection.destination.is_some().then_some(selection),
        VersionFilter::ReplicasOf(_) | VersionFilter::LeftOut(_) => None,
    };
    let empty = || RangeDigest { skipped_replicas: counted.map(|_| 0), ..RangeDigest::default() };
    let mut open = empty();
    let mut close = |open: &mut RangeDigest, end| ranges.push(RangeDigest { end, ..std::mem::replace(open, empty()) });
    // A cut is one split of a range. Each cut makes the answer longer, so the number of cuts is limited.
    let mut cuts_left = ENTRIES_PER_QUERY_MAX;
    while let Some(found) = scan.next::<VersionRow>()? {
        while let Some(end) = ends.next_if(|end| **end <= found.place) {
            close(&mut open, end.clone());
        }
        if !query.filter.admits(&found.name.key, &found.row) {
            if counted.is_some_and(|selection| selection.skips_replica(&found.name.key, &found.row)) {
                *open.skipped_replicas.get_or_insert(0) += 1;
            }
            continue;
        }
        if query.range_versions > 0 && open.versions >= u64::from(query.range_versions) {
            close(&mut open, found.place);
            cuts_left -= 1;
        }
        let fingerprint = VersionState::of(found.row).fingerprint();
        open.versions += 1;
        open.digest.0 = open.digest.0.wrapping_add(hash_with_key(&found.name.key, fingerprint).0);
        if cuts_left == 0 {
            break;
        }
    }
    let reached = scan.reached()?;
    while let Some(end) = ends.next_if(|end| **end < reached) {
        close(&mut open, end.clone());
    }
    close(&mut open, reached);
    Ok(DigestPage { ranges, ..DigestPage::default() })
}

/// Returns a page of the versions in a range, each with its fingerprint. Skips the versions that the query's filter
/// rejects.
pub(super) fn fingerprints(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &ListFingerprints,
) -> Result<FingerprintPage, Halt> {
    let mut scan = Scan::begin(state, shard, Table::Version, &query.range)?;
    let entries = scan.page(|name, version: VersionRow| {
        query.filter.admits(&name.key, &version).then(|| ListedFingerprint {
            name,
            null: version.null,
            reserved_id: version.reserved_id,
            foreign_id: version.foreign_id.clone(),
            size: version.facts.size,
            marker: version.is_marker(),
            fingerprint: VersionState::of(version).fingerprint(),
            ..ListedFingerprint::default()
        })
    })?;
    Ok(FingerprintPage { entries, next: scan.reached()?, ..FingerprintPage::default() })
}

/// Returns a page of the removal rows in a range. Each records that a version was deleted by its id.
pub(super) fn removals(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    range: &CursorRange,
) -> Result<RemovalPage, Halt> {
    let mut scan = Scan::begin(state, shard, Table::Removal, range)?;
    scan.bytes_left = EXPORT_BYTES_MAX;
    let entries = scan.page(|name, row| Some(ListedRemoval { name, row, ..ListedRemoval::default() }))?;
    Ok(RemovalPage { entries, next: scan.reached()?, ..RemovalPage::default() })
}

/// Returns a page of the unfinished transfers of large versions from other buckets.
pub(super) fn arriving_uploads(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    range: &CursorRange,
) -> Result<ArrivingUploadPage, Halt> {
    let mut scan = Scan::begin(state, shard, Table::ArrivingUpload, range)?;
    let entries = scan.page(|name, row| Some(ListedArrivingUpload { name, row, ..Default::default() }))?;
    Ok(ArrivingUploadPage { entries, next: scan.reached()?, ..Default::default() })
}

/// Returns the value that one version contributes to the digest of its range: a hash of its key and its fingerprint.
fn hash_with_key(key: &ObjectKey, fingerprint: Digest128) -> Digest128 {
    Digest128::of(Digest128::of(0, key.as_bytes()).0 as u64, &fingerprint.to_be_bytes())
}

/// Reads the entries for the answer to one [`ExportVersions`] query.
struct Export<'a> {
    state: &'a dyn CatalogRead,
    bucket: BucketId,
    /// The space that the answer still has for inline bodies (small bodies that are stored with the metadata).
    inline_bytes_left: u64,
    /// Total length of the rows that were read.
    bytes: usize,
}

impl Export<'_> {
    fn entry(&mut self, name: &VersionName) -> Result<Exported, ReadError> {
        let Some(row) = self.row::<VersionRow>(&version_key(self.bucket, &name.key, name.order))? else {
            let removal = self.row(&removal_key(self.bucket, &name.key, name.order))?;
            return Ok(removal.map(|row| Exported::Removed(Box::new(row))).unwrap_or_default());
        };
        let inline = match row.body {
            BodyPlace::Inline(place) if place.length <= self.inline_bytes_left => {
                self.inline_bytes_left -= place.length;
                let key = inline_key(self.bucket, &name.key, name.order);
                Some(self.value(&key)?.ok_or_else(|| contradiction(&key, "the inline body of a version is missing"))?)
            }
            _ => None,
        };
        Ok(Exported::Version(Box::new(ExportedVersion { row, inline, ..ExportedVersion::default() })))
    }

    fn row<R: Row>(&mut self, key: &Bytes) -> Result<Option<R>, ReadError> {
        self.value(key)?.map(|value| decode_row(key, value)).transpose()
    }

    fn value(&mut self, key: &Bytes) -> Result<Option<Bytes>, ReadError> {
        let value = self.state.get(key)?;
        self.bytes += value.as_ref().map_or(0, Bytes::len);
        Ok(value)
    }
}

/// Reads a bounded number of rows from a table that has one row per version. Its row keys end with a `VersionOrder`,
/// the version's position among the versions of its object key.
pub(super) struct Scan<'a> {
    rows: Rows<'a>,
    /// The end of the range, or the end of the shard if that comes first.
    pub(super) end: VersionCursor,
    rows_left: usize,
    pub(super) bytes_left: usize,
}

pub(super) struct Scanned<R> {
    /// The position just before the row. A scan that begins at this position reads this row first.
    place: VersionCursor,
    pub(super) name: VersionName,
    pub(super) row: R,
}

impl<'a> Scan<'a> {
    /// Begins a scan of `range`. Refuses if the range begins in another shard.
    pub(super) fn begin(
        state: &'a dyn CatalogRead,
        shard: &ShardContext,
        table: Table,
        range: &CursorRange,
    ) -> Result<Self, Halt> {
        let bucket = range.scope.bucket;
        if !shard.range.contains(bucket, &range.from.raw) {
            return refuse(Refusal::WrongShard);
        }
        enter_bucket(state, shard, range.scope)?;
        let until = range.until.clone().max(range.from.clone());
        let end = match shard.range.end_within(bucket) {
            Some(raw) => until.min(VersionCursor { raw }),
            None => until,
        };
        let (start, stop) = (raw_place(table, bucket, &range.from.raw), raw_place(table, bucket, &end.raw));
        Ok(Self { rows: state.scan(&start[..]..&stop[..]), end, rows_left: ROWS_PER_QUERY_MAX, bytes_left: usize::MAX })
    }

    pub(super) fn next<R: Row>(&mut self) -> Result<Option<Scanned<R>>, ReadError> {
        if self.rows_left == 0 || self.bytes_left == 0 {
            return Ok(None);
        }
        let Some((raw, value)) = self.rows.next().transpose()? else { return Ok(None) };
        self.rows_left -= 1;
        self.bytes_left = self.bytes_left.saturating_sub(raw.len() + value.len());
        let name = ObjectRowKey::parse(&raw).and_then(|parsed| {
            Some(VersionName { key: ObjectKey::parse(raw.slice_ref(parsed.key)).ok()?, order: parsed.order()? })
        });
        let name = name.ok_or_else(|| contradiction(&raw, "the key is not that of a version"))?;
        Ok(Some(Scanned { place: VersionCursor { raw: raw.slice(KEY_AT..) }, name, row: decode_row(&raw, value)? }))
    }

    /// Calls `entry` for each row, and collects the entries that it returns. Stops when the page is full or the scan
    /// ends.
    pub(super) fn page<R: Row, T>(&mut self, entry: impl Fn(VersionName, R) -> Option<T>) -> Result<Vec<T>, ReadError> {
        let mut entries = Vec::new();
        while entries.len() < ENTRIES_PER_QUERY_MAX
            && let Some(found) = self.next()?
        {
            entries.extend(entry(found.name, found.row));
        }
        Ok(entries)
    }

    /// Returns the position at which the next scan must continue. All rows before this position were read.
    pub(super) fn reached(mut self) -> Result<VersionCursor, ReadError> {
        let unread = self.rows.next().transpose()?;
        Ok(unread.map_or(self.end, |(raw, _)| VersionCursor { raw: raw.slice(KEY_AT..) }))
    }
}
