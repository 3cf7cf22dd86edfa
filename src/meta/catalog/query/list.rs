//! Queries that list keys, versions or uploads of a bucket.
//!
//! A bucket may be spread over several shards. The caller begins in the shard that holds
//! [`first_key`](PagedList::first_key) and reads one page. For the next page, it sets `after` to the answer's
//! `covered_to`, and picks the shard in the same way. The listing is complete when a page's `ended` is true and its
//! `shard_end` is absent.
//!
//! # Invariants
//! C2: entries and prefixes are sorted bytewise. Between the start of a query and `covered_to`, nothing is left out.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::s3::StorageClass;
use cairn_types::{BucketId, CanonicalId, ForeignId, ObjectKey, UnixMillis, UploadId, VersionId, VersionOrder};

use crate::command::BucketScope;
use crate::rows::{BodyFacts, ChecksumForm, HeadSummary, LargeBody, RestoreState, VersionKind};

record! {
    /// A position in a listing of versions.
    #[derive(Eq)]
    pub struct VersionPosition {
        1 => pub key: Bytes,
        /// The version's id: its `VersionOrder`, or the id that its multipart upload reserved when it began. Absent for
        /// the null version (the one with the id `null`).
        2 => pub order: Option<VersionOrder>,
    }
}

record! {
    /// A position in a listing of uploads.
    #[derive(Eq)]
    pub struct UploadPosition {
        1 => pub key: Bytes,
        2 => pub upload: UploadId,
    }
}

record_choice! {
    /// Where a listing starts or resumes. Clients choose these positions, so the bytes in them need not be valid object
    /// keys.
    pub enum ListPosition {
        /// Before the first key.
        1 => Start,
        /// After this key, and after all its versions and uploads.
        2 => AfterKey(Bytes),
        /// After all keys with this prefix.
        3 => AfterPrefix(Bytes),
        /// After one version of a key. Older versions follow.
        4 => AfterVersion(VersionPosition),
        5 => AfterUpload(UploadPosition),
        /// Before this key. A listing that continues in the next shard begins at such a position.
        6 => FromKey(Bytes),
    }
}

record! {
    /// Arguments that all listings have.
    pub struct PagedList {
        1 => pub scope: BucketScope,
        /// Returns only keys with this prefix.
        2 => pub prefix: Bytes,
        /// Keys that contain the delimiter after the prefix are grouped into common prefixes. For example, with the
        /// delimiter `/` and no prefix, `a/1` and `a/2` are listed once, as `a/`. An empty delimiter turns grouping
        /// off.
        3 => pub delimiter: Bytes,
        /// Position at which the page begins.
        4 => pub after: ListPosition,
        /// Maximum number of entries and common prefixes together, never more than
        /// [`ENTRIES_PER_QUERY_MAX`](crate::limits::ENTRIES_PER_QUERY_MAX).
        5 => pub max: u32,
    }
}

record! {
    /// Asks for object keys whose latest version is not a delete marker.
    pub struct ListObjects {
        1 => pub list: PagedList,
        /// Whether the entries show their content types. An older release ignores this field.
        2 => pub with_content_type: bool,
    }
}

record! {
    /// Asks for versions and delete markers, ordered by key; for each key the newest comes first.
    pub struct ListVersions {
        1 => pub list: PagedList,
    }
}

record! {
    /// Asks for open uploads, ordered by key and then by start time.
    pub struct ListUploads {
        1 => pub list: PagedList,
    }
}

record! {
    pub struct ListedObject {
        1 => pub key: ObjectKey,
        /// Identifies the latest version. `order.time` is the last-modified time.
        2 => pub order: VersionOrder,
        /// Properties of the latest version.
        3 => pub summary: HeadSummary,
        /// Set if the query asks for it, and the version has a type that is short enough.
        4 => pub content_type: Option<Bytes>,
    }
}

record! {
    pub struct ObjectPage {
        1 => pub entries: Vec<ListedObject>,
        /// Common prefixes.
        2 => pub prefixes: Vec<Bytes>,
        /// Position from which the caller continues, in this shard or in the next one.
        3 => pub covered_to: ListPosition,
        /// Whether this shard has nothing more to list.
        4 => pub ended: bool,
        /// Key at which the next shard continues the listing; absent if the rest of the listing lies in this shard.
        5 => pub shard_end: Option<Bytes>,
    }
}

record! {
    pub struct ListedVersion {
        1 => pub key: ObjectKey,
        /// Position among the versions of the key. `order.time` is the last-modified time.
        2 => pub order: VersionOrder,
        /// Whether this is the null version.
        3 => pub null: bool,
        /// Whether this is the key's latest version.
        4 => pub latest: bool,
        5 => pub kind: VersionKind,
        6 => pub facts: BodyFacts,
        7 => pub class: StorageClass,
        8 => pub owner: CanonicalId,
        /// The version id, if a multipart upload reserved it. Otherwise the id is made from `order`.
        9 => pub reserved_id: Option<VersionOrder>,
        /// The temporary copy of an archived version.
        10 => pub restore: Option<Box<RestoreState>>,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        11 => pub foreign_id: Option<ForeignId>,
        /// The migration that has marked this copy as hidden. Needs format 3.
        30 => pub hidden_by: Option<crate::rows::MigrationId>,
        /// Set in the manifest of a large object. Needs format 3.
        31 => pub large: Option<Box<LargeBody>>,
    }
}

impl ListedVersion {
    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }
}

record! {
    pub struct VersionPage {
        1 => pub entries: Vec<ListedVersion>,
        /// Common prefixes.
        2 => pub prefixes: Vec<Bytes>,
        /// Position from which the caller continues, in this shard or in the next one.
        3 => pub covered_to: ListPosition,
        /// Whether this shard has nothing more to list.
        4 => pub ended: bool,
        /// Key at which the next shard continues the listing; absent if the rest of the listing lies in this shard.
        5 => pub shard_end: Option<Bytes>,
    }
}

record! {
    pub struct ListedUpload {
        1 => pub key: ObjectKey,
        2 => pub upload: UploadId,
        /// When the upload began.
        3 => pub initiated: UnixMillis,
        /// Account that began the upload.
        4 => pub initiator: CanonicalId,
        /// Owner of the future object.
        5 => pub owner: CanonicalId,
        6 => pub class: StorageClass,
        /// Algorithm and kind of the checksum that the client chose.
        7 => pub checksum: Option<ChecksumForm>,
        /// Number of uploaded parts. Absent in the answer of an older release.
        8 => pub parts: Option<u32>,
    }
}

record! {
    pub struct UploadPage {
        1 => pub entries: Vec<ListedUpload>,
        /// Common prefixes.
        2 => pub prefixes: Vec<Bytes>,
        /// Position from which the caller continues, in this shard or in the next one.
        3 => pub covered_to: ListPosition,
        /// Whether this shard has nothing more to list.
        4 => pub ended: bool,
        /// Key at which the next shard continues the listing; absent if the rest of the listing lies in this shard.
        5 => pub shard_end: Option<Bytes>,
    }
}

impl PagedList {
    pub fn bucket(&self) -> BucketId {
        self.scope.bucket
    }

    /// Returns the lowest key that the listing can return. The caller must send the query to the shard that holds this
    /// key.
    pub fn first_key(&self) -> Bytes {
        let after = match &self.after {
            ListPosition::Start => Bytes::new(),
            ListPosition::FromKey(key) => until_nul(key),
            ListPosition::AfterKey(key) => after_key(key),
            ListPosition::AfterPrefix(prefix) => {
                // A prefix made only of 0xff bytes has no successor. Use 0xff, which sorts after every UTF-8 key.
                crate::keys::successor(prefix).map_or_else(|| Bytes::from_static(&[0xff]), Bytes::from)
            }
            ListPosition::AfterVersion(position) => until_nul(&position.key),
            ListPosition::AfterUpload(position) => until_nul(&position.key),
        };
        after.max(self.prefix.clone())
    }
}

/// Returns the lowest key after `key`. Keys never contain a NUL, so the lowest byte that can follow is 1.
fn after_key(key: &Bytes) -> Bytes {
    let mut after = until_nul(key).to_vec();
    after.push(1);
    after.into()
}

/// Cuts `key` at its first NUL. Keys never contain a NUL, so no key lies between the result and `key`.
fn until_nul(key: &Bytes) -> Bytes {
    key.slice(..key.iter().position(|byte| *byte == 0).unwrap_or(key.len()))
}
