//! Queries with which replication reads versions, and compares a bucket with its destination.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{Digest128, ObjectKey, VersionId, VersionOrder};

use crate::command::BucketScope;
use crate::keys::order_suffix;
use crate::rows::{ArrivingUploadRow, BucketAddress, RemovalRow, Selection, VersionName, VersionRow, VersionState};

record! {
    /// A place between two versions of a bucket. It means the same in every bucket and cluster. Versions are sorted by
    /// key, and the versions of a key from newest to oldest. The default is the start of the bucket.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct VersionCursor without unknown {
        /// Compared with an object key followed by a NUL and the inverted order. Any bytes are a valid cursor.
        1 => pub raw: Bytes,
    }
}

impl VersionCursor {
    /// Returns the place before all versions.
    pub fn start() -> Self {
        Self::default()
    }

    /// Returns the place after all versions. No object key begins with the byte 0xff, because keys are UTF-8.
    pub fn end() -> Self {
        Self { raw: Bytes::from_static(&[0xff]) }
    }

    /// Returns the place just before a version.
    pub fn before(key: &ObjectKey, order: VersionOrder) -> Self {
        Self { raw: [key.as_bytes(), &[0], &order_suffix(order)].concat().into() }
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
        /// At the destination: the replicas of this bucket.
        2 => ReplicasOf(BucketAddress),
    }
}

impl VersionFilter {
    pub fn admits(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        match self {
            Self::Selected(selection) => selection.selects(key, version),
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
        /// Inline bodies are included while their total length is at most this many bytes.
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
        /// The first versions of the query, in the same order. The list stops at a key of another shard, or when the
        /// answer is full.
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
        /// Sum of one hash for each version, over its key and fingerprint. A sum does not depend on where shards or
        /// answers divide the range.
        3 => pub digest: Digest128,
    }
}

impl RangeDigest {
    /// Extends this range by the range that follows it.
    pub fn extend(&mut self, next: Self) {
        self.end = next.end;
        self.versions = self.versions.saturating_add(next.versions);
        self.digest.0 = self.digest.0.wrapping_add(next.digest.0);
    }
}

record! {
    pub struct DigestPage {
        /// At least one range. The last range ends early if the shard ends, or if the query has reached its limit on
        /// rows to read.
        1 => pub ranges: Vec<RangeDigest>,
    }
}

record! {
    /// The rows that a query lists: those from `from` up to, but without, `until`.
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
    }
}

impl ListedFingerprint {
    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.name.order, self.null, self.reserved_id)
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
