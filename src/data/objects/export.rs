//! Reads versions for replication: the state and the stored bytes of a version, and digests of whole ranges of
//! versions. The digests are used to compare two buckets.
//!
//! A bucket may lie in several shards. Some methods here ask all the shards that they need. Other methods ask only one
//! shard, and return the position at which the caller must continue.

use std::ops::Range;

use cairn_catalog::command::{KeyScope, PartState};
use cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
use cairn_catalog::query::{
    ArrivingUploadPage, BodyRange, CursorRange, DigestVersions, ExportVersions, Exported, FingerprintPage,
    ListArrivingUploads, ListFingerprints, ListRemovals, LookupTarget, PartRows, RangeDigest, RemovalPage, TypedQuery,
    VersionCursor, VersionFilter,
};
use cairn_catalog::rows::{ArrivingUploadRow, VersionName, VersionRow};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, UploadId};

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::{Objects, unexpected_answer};
use crate::read::{OpenVersion, ReadRequest};

impl Objects {
    /// Returns the present state of each version, in the order of `versions`. The result also includes small bodies
    /// that are stored with the metadata, up to a total of `inline_bytes` bytes.
    #[boxed]
    pub async fn export(
        &self,
        bucket: &BucketView,
        versions: &[VersionName],
        mut inline_bytes: u64,
    ) -> Result<Vec<Exported>, ObjectError> {
        // A shard's answer ends before the first key that belongs to another shard. So sort the keys: then the keys of
        // each shard are next to each other, and can share a query.
        let mut positions: Vec<usize> = (0..versions.len()).collect();
        positions.sort_by_key(|position| &versions[*position].key);
        let mut exported = vec![Exported::default(); versions.len()];
        let mut rest = positions.as_slice();
        while let Some(first) = rest.first() {
            let asked = rest.iter().take(ENTRIES_PER_QUERY_MAX).map(|position| versions[*position].clone()).collect();
            let query = ExportVersions { scope: bucket.scope(), versions: asked, inline_bytes, ..Default::default() };
            let entries = self.ask_at(bucket, versions[*first].key.as_bytes(), query).await?.entries;
            if !(1..=rest.len()).contains(&entries.len()) {
                return Err(unexpected());
            }
            let answered;
            (answered, rest) = rest.split_at(entries.len());
            for (position, entry) in answered.iter().zip(entries) {
                inline_bytes = inline_bytes.saturating_sub(inline_length(&entry));
                exported[*position] = entry;
            }
        }
        Ok(exported)
    }

    /// Looks up a version. [`OpenVersion::stream_stored`] can then read its stored bytes, starting at `offset`.
    #[boxed]
    pub async fn open_stored(
        &self,
        bucket: &BucketView,
        version: &VersionName,
        offset: u64,
    ) -> Result<OpenVersion, ObjectError> {
        let target = LookupTarget::Exact(version.order);
        self.open(bucket, ReadRequest { key: version.key.clone(), target, body: BodyRange::From(offset) }).await
    }

    /// Returns the parts of a multipart version in order. Returns an empty list for any other version.
    ///
    /// # Errors
    /// [`ObjectError::NoSuchVersion`] if the version was removed and some of its parts are gone.
    #[boxed]
    pub async fn part_states(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        version: &VersionRow,
    ) -> Result<Vec<PartState>, ObjectError> {
        let (Some(place), Some(index)) = (version.body.upload(), version.body.parts()) else {
            return Ok(Vec::new());
        };
        let rows = self.all_parts(&bucket.key_scope(key), place.upload, place.home.as_ref()).await?;
        // Both lists are ascending. The rows may include parts that the client uploaded but did not use.
        let mut rows = rows.into_iter();
        index.iter().map(|part| rows.find(|row| row.number == part.number).ok_or(ObjectError::NoSuchVersion)).collect()
    }

    /// Divides the versions after `from` into ranges of `chunk_versions` versions. Sends one query, and returns the
    /// digests of the ranges that this query covers. The last returned range may be shorter. To get more, call again
    /// with `from` set to the end of that range, until the end of the bucket is reached.
    #[boxed]
    pub async fn digest_chunks(
        &self,
        bucket: &BucketView,
        filter: &VersionFilter,
        from: &VersionCursor,
        chunk_versions: u32,
    ) -> Result<Vec<RangeDigest>, ObjectError> {
        if from.is_end() {
            return Ok(vec![RangeDigest { end: from.clone(), ..RangeDigest::default() }]);
        }
        let query = digest_query(bucket, filter, from, &[VersionCursor::end()]);
        self.digests(bucket, DigestVersions { range_versions: chunk_versions, ..query }).await
    }

    /// Returns one digest for each range of versions: `from` to `ends[0]`, `ends[0]` to `ends[1]`, and so on. The ends
    /// must be ascending and above `from`. Sends one query for every 10,000 rows in the ranges.
    #[boxed]
    pub async fn digest_ranges(
        &self,
        bucket: &BucketView,
        filter: &VersionFilter,
        from: &VersionCursor,
        ends: &[VersionCursor],
    ) -> Result<Vec<RangeDigest>, ObjectError> {
        let mut done = Vec::with_capacity(ends.len());
        // A query can stop in the middle of a range. `open` collects the partial digests until the range's end is
        // reached.
        let mut open = RangeDigest { end: from.clone(), ..RangeDigest::default() };
        while done.len() < ends.len() {
            let asked = &ends[done.len()..ends.len().min(done.len() + ENTRIES_PER_QUERY_MAX)];
            for range in self.digests(bucket, digest_query(bucket, filter, &open.end, asked)).await? {
                open.extend(range);
                if ends.get(done.len()) == Some(&open.end) {
                    let next = RangeDigest { end: open.end.clone(), ..RangeDigest::default() };
                    done.push(std::mem::replace(&mut open, next));
                }
            }
        }
        Ok(done)
    }

    /// Returns the digest of the first versions in a range that is not empty. Sends one query, so the digest's `end`
    /// may lie before the end of `range`.
    #[boxed]
    pub async fn digest_start(
        &self,
        bucket: &BucketView,
        filter: &VersionFilter,
        range: Range<VersionCursor>,
    ) -> Result<RangeDigest, ObjectError> {
        Ok(self.digests(bucket, digest_query(bucket, filter, &range.start, &[range.end])).await?.swap_remove(0))
    }

    /// Returns the first page of the versions in `range`, each with its *fingerprint*: a hash by which two buckets can
    /// compare the version.
    #[boxed]
    pub async fn list_fingerprints(
        &self,
        bucket: &BucketView,
        filter: &VersionFilter,
        range: Range<VersionCursor>,
    ) -> Result<FingerprintPage, ObjectError> {
        let from = range.start.raw.clone();
        let query =
            ListFingerprints { range: cursor_range(bucket, range), filter: filter.clone(), ..Default::default() };
        Ok(self.ask_at(bucket, &from, query).await?)
    }

    /// Returns one page of removal rows, beginning after `from`.
    #[boxed]
    pub async fn list_removals(&self, bucket: &BucketView, from: &VersionCursor) -> Result<RemovalPage, ObjectError> {
        let query = ListRemovals(cursor_range(bucket, from.clone()..VersionCursor::end()));
        Ok(self.ask_at(bucket, &from.raw, query).await?)
    }

    /// Returns one page of arriving uploads (unfinished transfers of large versions from another bucket), beginning
    /// after `from`.
    #[boxed]
    pub async fn list_arriving_uploads(
        &self,
        bucket: &BucketView,
        from: &VersionCursor,
    ) -> Result<ArrivingUploadPage, ObjectError> {
        let query = ListArrivingUploads(cursor_range(bucket, from.clone()..VersionCursor::end()));
        Ok(self.ask_at(bucket, &from.raw, query).await?)
    }

    /// Returns the arriving upload of a version, if there is one.
    #[boxed]
    pub async fn find_arriving_upload(
        &self,
        bucket: &BucketView,
        version: &VersionName,
    ) -> Result<Option<ArrivingUploadRow>, ObjectError> {
        let from = VersionCursor::before(&version.key, version.order);
        let until = VersionCursor { raw: [&from.raw[..], &[0]].concat().into() };
        let query = ListArrivingUploads(cursor_range(bucket, from..until));
        let page = self.ask_at(bucket, version.key.as_bytes(), query).await?;
        Ok(page.entries.into_iter().find(|entry| entry.name == *version).map(|entry| entry.row))
    }

    /// Reads all part rows of an upload. If the object was renamed, `home` is the old key, under which the rows are
    /// still stored.
    pub async fn all_parts(
        &self,
        scope: &KeyScope,
        upload: UploadId,
        home: Option<&ObjectKey>,
    ) -> Result<Vec<PartState>, ObjectError> {
        let mut parts: Vec<PartState> = Vec::new();
        loop {
            let (after, max) = (parts.last().map_or(0, |part| part.number), ENTRIES_PER_QUERY_MAX as u32);
            let query =
                PartRows { scope: scope.clone(), upload, after, max, home: home.cloned(), ..Default::default() };
            let page = self.0.ask(scope, query).await?;
            parts.extend(page.parts.into_iter().map(|part| PartState::of(part.number, part.part)));
            if !page.more {
                return Ok(parts);
            }
        }
    }

    async fn digests(&self, bucket: &BucketView, query: DigestVersions) -> Result<Vec<RangeDigest>, ObjectError> {
        let from = query.from.raw.clone();
        let page = self.ask_at(bucket, &from, query).await?;
        if page.ranges.is_empty() { Err(unexpected()) } else { Ok(page.ranges) }
    }

    /// Sends a query to the shard that holds `place`, which is a key or a cursor.
    async fn ask_at<Q: TypedQuery>(
        &self,
        bucket: &BucketView,
        place: &[u8],
        query: Q,
    ) -> Result<Q::Answer, MetadataError> {
        self.metadata().query(Route::Key(bucket.id, place), query, self.0.catalog_deadline()).await
    }
}

fn digest_query(
    bucket: &BucketView,
    filter: &VersionFilter,
    from: &VersionCursor,
    ends: &[VersionCursor],
) -> DigestVersions {
    let (filter, from, ends) = (filter.clone(), from.clone(), ends.to_vec());
    DigestVersions { scope: bucket.scope(), filter, from, ends, ..DigestVersions::default() }
}

fn cursor_range(bucket: &BucketView, range: Range<VersionCursor>) -> CursorRange {
    CursorRange { scope: bucket.scope(), from: range.start, until: range.end, ..CursorRange::default() }
}

fn inline_length(entry: &Exported) -> u64 {
    match entry {
        Exported::Version(version) => version.inline.as_ref().map_or(0, |bytes| bytes.len() as u64),
        Exported::Absent | Exported::Removed(_) => 0,
    }
}

fn unexpected() -> ObjectError {
    ObjectError::Metadata(unexpected_answer())
}
