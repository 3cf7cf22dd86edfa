//! Queries that replication uses to read versions, and to compare a bucket with its destination.
//!
//! A *fingerprint* is a hash that is equal for a version and its up-to-date replica. An *inline* body is a small body
//! that is stored in the metadata. An *arriving upload* collects the parts of a large version that comes from another
//! bucket.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{Digest128, ForeignId, ObjectKey, VersionId, VersionOrder};

use crate::command::BucketScope;
use crate::keys::order_suffix;
use crate::rows::{ArrivingUploadRow, BucketAddress, RemovalRow, Selection, VersionName, VersionRow, VersionState};

record! {
    /// A position between two versions of a bucket. A cursor from one bucket can be used in any other bucket or
    /// cluster. Versions are sorted by key, and the versions of a key from newest to oldest. The default is the start
    /// of the bucket.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct VersionCursor without unknown {
        /// These bytes are compared with the sort key of a version: its object key, a NUL, and its `VersionOrder` with
        /// all bits inverted. Any bytes are a valid cursor.
        1 => pub raw: Bytes,
    }
}

impl VersionCursor {
    /// Returns the position before all versions.
    pub fn start() -> Self {
        Self::default()
    }

    /// Returns the position after all versions. No object key begins with the byte 0xff, because keys are UTF-8.
    pub fn end() -> Self {
        Self { raw: Bytes::from_static(&[0xff]) }
    }

    /// Returns the position just before a version.
    pub fn before(key: &ObjectKey, order: VersionOrder) -> Self {
        Self { raw: [key.as_bytes(), &[0], &order_suffix(order)].concat().into() }
    }

    /// Returns the position before all versions of a key.
    pub fn before_key(key: &ObjectKey) -> Self {
        Self { raw: [key.as_bytes(), &[0]].concat().into() }
    }

    /// Returns the position after all versions of a key, and before those of all later keys.
    pub fn after_key(key: &ObjectKey) -> Self {
        Self { raw: [key.as_bytes(), &[1]].concat().into() }
    }

    pub fn is_end(&self) -> bool {
        *self >= Self::end()
    }
}

record_choice! {
    /// The versions that one side of a comparison looks at.
    pub enum VersionFilter {
        /// At the source: the versions that the rules select.
        1 => Selected(Selection),
        /// At the destination: the replicas that came from the given source bucket. Objects that have expired at the
        /// source are left out, so that the digests of both sides stay equal.
        2 => ReplicasOf(BucketAddress),
        /// At the source: the versions that were written there, and that no rule selects. Needs format 2.
        120 => LeftOut(Selection),
    }
}

impl VersionFilter {
    pub fn admits(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        match self {
            Self::Selected(selection) => selection.selects(key, version),
            Self::LeftOut(selection) => {
                version.replica.is_none() && version.expired_up_to.is_none() && !selection.selects(key, version)
            }
            Self::ReplicasOf(_) if version.is_expired_at_source() && !version.is_marker() => false,
            Self::ReplicasOf(source) => version.replica.as_ref().is_some_and(|replica| replica.source == *source),
        }
    }
}

record! {
    /// Asks for the present state of versions.
    pub struct ExportVersions {
        1 => pub scope: BucketScope,
        /// At most [`ENTRIES_PER_QUERY_MAX`](crate::limits::ENTRIES_PER_QUERY_MAX) versions.
        2 => pub versions: Vec<VersionName>,
        /// Limit on the total length of the inline bodies in the answer, in bytes.
        3 => pub inline_bytes: u64,
    }
}

record! {
    /// A version that exists.
    pub struct ExportedVersion {
        1 => pub row: VersionRow,
        /// The stored bytes, if they are inline and the answer had room for them.
        2 => pub inline: Option<Bytes>,
    }
}

impl ExportedVersion {
    pub fn state(&self) -> VersionState {
        VersionState::of(self.row.clone())
    }
}

record_choice! {
    /// The present state of one version.
    pub enum Exported {
        /// The bucket has neither the version nor a removal row.
        1 => Absent,
        2 => Version(Box<ExportedVersion>),
        3 => Removed(Box<RemovalRow>),
    }
}

record! {
    pub struct ExportPage {
        /// The states of the requested versions, in the order of the query. The list ends early at the first key of
        /// another shard, or when the answer is full.
        1 => pub entries: Vec<Exported>,
    }
}

record! {
    /// Asks for digests of consecutive ranges of versions.
    pub struct DigestVersions {
        1 => pub scope: BucketScope,
        2 => pub filter: VersionFilter,
        /// Start of the first range.
        3 => pub from: VersionCursor,
        /// Ends of the ranges, ascending and above `from`. At most
        /// [`ENTRIES_PER_QUERY_MAX`](crate::limits::ENTRIES_PER_QUERY_MAX).
        4 => pub ends: Vec<VersionCursor>,
        /// If this is not 0, a range also ends when it has this many versions.
        5 => pub range_versions: u32,
    }
}

record! {
    /// The digest of the versions in a range. The range begins where the previous one ends.
    #[derive(Eq)]
    pub struct RangeDigest {
        1 => pub end: VersionCursor,
        /// Number of versions.
        2 => pub versions: u64,
        /// The sum of the versions' hashes. Each hash covers a version's key and fingerprint. A range may be divided
        /// among several shards or answers. Adding their sums always gives the digest of the whole range.
        3 => pub digest: Digest128,
        /// Number of the range's replicas from third buckets that the rules do not send on. Absent unless the query's
        /// selection names its destination. Release 0.1.0 never sets this field.
        4 => pub skipped_replicas: Option<u64>,
    }
}

impl RangeDigest {
    /// Extends this range by the range that follows it.
    pub fn extend(&mut self, next: Self) {
        self.end = next.end;
        self.versions = self.versions.saturating_add(next.versions);
        self.skipped_replicas = self.skipped_replicas.zip(next.skipped_replicas).map(|(own, more)| own + more);
        self.digest.0 = self.digest.0.wrapping_add(next.digest.0);
    }
}

record! {
    pub struct DigestPage {
        /// At least one range. The last range is cut short if the shard's keys end inside it, or if the query has read
        /// the maximum number of rows.
        1 => pub ranges: Vec<RangeDigest>,
    }
}

record! {
    /// The rows that a query lists: those between `from` (inclusive) and `until` (exclusive).
    pub struct CursorRange {
        1 => pub scope: BucketScope,
        2 => pub from: VersionCursor,
        3 => pub until: VersionCursor,
    }
}

record! {
    /// Asks for the versions of a range with their fingerprints.
    pub struct ListFingerprints {
        1 => pub range: CursorRange,
        2 => pub filter: VersionFilter,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedFingerprint {
        1 => pub name: VersionName,
        /// Whether this is the null version.
        2 => pub null: bool,
        /// The version id, if a multipart upload reserved it.
        3 => pub reserved_id: Option<VersionOrder>,
        4 => pub fingerprint: Digest128,
        /// Size in bytes.
        5 => pub size: u64,
        /// Whether this is a delete marker.
        6 => pub marker: bool,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        7 => pub foreign_id: Option<ForeignId>,
    }
}

impl ListedFingerprint {
    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.name.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }
}

record! {
    pub struct FingerprintPage {
        1 => pub entries: Vec<ListedFingerprint>,
        /// The start of the next page. The listing is complete if this cursor is at or after the end of the range. Even
        /// an empty page can be followed by more pages.
        2 => pub next: VersionCursor,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedRemoval {
        1 => pub name: VersionName,
        2 => pub row: RemovalRow,
    }
}

record! {
    pub struct RemovalPage {
        1 => pub entries: Vec<ListedRemoval>,
        /// The start of the next page, as in [`FingerprintPage`].
        2 => pub next: VersionCursor,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListedArrivingUpload {
        1 => pub name: VersionName,
        2 => pub row: ArrivingUploadRow,
    }
}

record! {
    pub struct ArrivingUploadPage {
        1 => pub entries: Vec<ListedArrivingUpload>,
        /// The start of the next page, as in [`FingerprintPage`].
        2 => pub next: VersionCursor,
    }
}
