//! The change feed of a bucket: the list of the bucket's changes in one shard.

use cairn_types::record::{record, record_enum};
use cairn_types::s3::ETag;
use cairn_types::{ConfigVersion, Digest128, ForeignId, ObjectKey, UnixMillis, UploadId, VersionId, VersionOrder};

use super::bucket::BucketAddress;
use super::import::MigrationId;
use super::reader::ReaderId;
use super::subscriber::{ReaderKind, Subscriber};
use super::version::ObjectMeta;
use crate::limits::LANES;

/// Returns the lane of an object key, a number below [`LANES`]. A reader has one cursor for each lane, so several
/// replicators can share the reader's work. All changes of one key are in one lane.
pub fn lane_of(key: &ObjectKey) -> u8 {
    (key_digest(key) % u64::from(LANES)) as u8
}

/// Returns a short stand-in for an object key. Keys with the same digest are in the same lane.
pub fn key_digest(key: &ObjectKey) -> u64 {
    const { assert!(LANES.is_power_of_two(), "the low bits of the digest choose the lane") };
    Digest128::of(0, key.as_bytes()).0 as u64
}

record_enum! {
    pub enum FeedEvent {
        /// A version or delete marker was added.
        1 => Published,
        /// The metadata of a version changed.
        2 => Changed,
        /// A version or delete marker was removed.
        3 => Removed,
        /// A part of an upload was stored. This event and those below are only for subscribers, and need format 2.
        4 => PartUploaded,
        5 => UploadAborted,
        /// A client asked for a temporary copy of an archived version.
        6 => RestoreRequested,
        7 => RestoreCompleted,
        /// The temporary copy has expired.
        8 => RestoreEnded,
    }
}

record_enum! {
    /// The kind of lifecycle action that caused a change.
    pub enum LifecycleCause {
        /// A version was removed, or a delete marker was added.
        1 => Expiration,
        /// A version got another storage class.
        2 => Transition,
    }
}

record! {
    /// Position of a change in a feed. The default value is the position before the first change.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct FeedPosition without unknown {
        /// Number of the change. The changes of one bucket in one shard are numbered from 1, without holes.
        1 => pub sequence: u64,
        /// Time of the change. A recovery of the metadata (`cairn admin metadata recover`) can lose the newest changes,
        /// and new changes then get the same numbers. The time distinguishes a lost change from a new change with the
        /// same number.
        2 => pub time: UnixMillis,
    }
}

record! {
    /// Links a version to its bucket's feed.
    #[derive(Copy, Eq)]
    pub struct FeedMark without unknown {
        /// The bucket's configuration version when the version was created; 0 if the feed was off at that time.
        1 => pub written_under: ConfigVersion,
        /// Sequence number of the last change to this version that must be sent to a destination.
        2 => pub sequence: u64,
        /// Whether the version was lost, and then fetched back from a destination.
        3 => pub restored: bool,
    }
}

record! {
    /// The request that caused a change.
    #[derive(Eq)]
    pub struct Requester {
        /// Name of the S3 operation, such as `PutObject`.
        1 => pub operation: String,
        /// The account or user that signed the request; empty for an anonymous request.
        2 => pub principal: String,
        /// IP address of the client.
        3 => pub address: String,
        4 => pub request_id: String,
        /// The answer's `x-amz-id-2`. Set only in buckets that send events, which need format 2.
        5 => pub host_id: String,
        /// Set only in buckets that send events. It waits for no format: a member of an older release keeps this field
        /// as an unknown one, and so writes the same bytes.
        6 => pub details: Option<Box<RequestDetails>>,
    }
}

record! {
    /// The facts about a request that only MinIO's form of events shows.
    #[derive(Eq)]
    pub struct RequestDetails {
        /// The name of the user, or else the access key; empty for an anonymous request.
        1 => pub user: String,
        2 => pub user_agent: String,
        /// The URL of the gateway.
        3 => pub endpoint: String,
        /// Whether the gateway accepts any region, as a MinIO without a region does.
        4 => pub has_no_region: bool,
    }
}

record! {
    /// Running totals of a feed, for each lane. Subtracting the totals at two positions gives the number of changes and
    /// bytes between them.
    #[derive(Eq)]
    pub struct FeedTotals without unknown {
        /// Number of changes, by lane. Missing entries are 0.
        1 => pub changes: Vec<u64>,
        /// Size of the published versions in bytes, by lane. Missing entries are 0. The sums wrap around.
        2 => pub bytes: Vec<u64>,
    }
}

impl FeedTotals {
    pub fn changes_of(&self, lane: u8) -> u64 {
        self.changes.get(usize::from(lane)).copied().unwrap_or(0)
    }

    pub fn bytes_of(&self, lane: u8) -> u64 {
        self.bytes.get(usize::from(lane)).copied().unwrap_or(0)
    }

    /// Counts one change that concerns `bytes` bytes.
    pub(crate) fn add(&mut self, lane: u8, bytes: u64) {
        let lane = usize::from(lane);
        self.changes.resize(LANES.into(), 0);
        self.bytes.resize(LANES.into(), 0);
        self.changes[lane] += 1;
        self.bytes[lane] = self.bytes[lane].wrapping_add(bytes);
    }
}

record! {
    /// One change of a version. The row describes the change completely, because the version might be gone when a
    /// reader gets to the row.
    #[derive(Eq)]
    pub struct FeedRow {
        1 => pub key: ObjectKey,
        2 => pub order: VersionOrder,
        /// Whether the version is the null version.
        3 => pub null: bool,
        4 => pub event: FeedEvent,
        /// The version id, if a multipart upload reserved it. Otherwise the id is made from `order`.
        5 => pub reserved_id: Option<VersionOrder>,
        /// Whether the version is a delete marker.
        6 => pub marker: bool,
        /// When the change was made in this bucket.
        7 => pub time: UnixMillis,
        /// The bucket from which the change arrived; absent if a client of this bucket made the change.
        8 => pub origin: Option<BucketAddress>,
        /// Size of the version in bytes.
        9 => pub size: u64,
        10 => pub etag: ETag,
        /// The bucket's configuration version at the time of the change.
        11 => pub config_version: ConfigVersion,
        /// The totals of the feed, including this change.
        12 => pub totals: FeedTotals,
        /// `FeedState::written_bytes` before this row was written.
        13 => pub written_before: u64,
        14 => pub requester: Option<Box<Requester>>,
        /// Set if lifecycle made the change. Such a change is not replicated. Needs format 2.
        15 => pub cause: Option<LifecycleCause>,
        /// Whether replication skips the row. Needs format 2, like the fields below.
        16 => pub subscribers_only: bool,
        /// Set for `PartUploaded` and `UploadAborted`. Such a row names no version.
        17 => pub upload: Option<UploadId>,
        18 => pub part_number: u16,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        19 => pub foreign_id: Option<ForeignId>,
        /// The migration that copied this change from its source. Such a change sends no event.
        20 => pub migration: Option<MigrationId>,
        /// The version's class, headers, user metadata and lock after the change. Set only while the feed has a reader
        /// that sends events, and not for removals. Needs format 3.
        21 => pub meta: Option<Box<ObjectMeta>>,
        /// For `RestoreCompleted`, the end of the temporary copy. Set together with `meta`.
        22 => pub restored_until: Option<UnixMillis>,
        /// Set for the manifest of a large object: the size of its joined segments. Needs format 3.
        23 => pub joined_size: Option<u64>,
    }
}

impl FeedRow {
    /// Returns the size that events show.
    pub fn shown_size(&self) -> u64 {
        self.joined_size.unwrap_or(self.size)
    }

    pub fn version_id(&self) -> VersionId {
        VersionId::of(self.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }
}

record! {
    /// State of a bucket's feed in a shard. The feed is *on* while it has a reader. Only then does it record changes.
    #[derive(Eq)]
    pub struct FeedState {
        /// The readers of replication, in ascending order. Each has a `ReaderRow`.
        1 => pub readers: Vec<ReaderId>,
        /// Position of the newest change.
        2 => pub head: FeedPosition,
        /// Position of the newest change whose row was removed. The feed has a row for every later change.
        3 => pub trimmed: FeedPosition,
        /// The totals at `head`.
        4 => pub totals: FeedTotals,
        /// Size in bytes of all rows that the feed has ever written.
        5 => pub written_bytes: u64,
        /// Size in bytes of the rows that were removed.
        6 => pub trimmed_bytes: u64,
        /// Number of readers that have a *gap*. Such a reader might have missed changes, so the bucket must be compared
        /// with the reader's destination.
        7 => pub gaps: u32,
        /// Number of set-aside rows of all readers.
        8 => pub set_aside: u64,
        /// Number of readers that want rows for changes that arrive from other buckets.
        9 => pub arrival_readers: u32,
        /// A version that was written in this bucket before this time might have been removed without leaving a removal
        /// row.
        10 => pub removal_rows_since: UnixMillis,
        /// The readers of all other kinds. Each has a `ReaderRow`. Empty before format 2.
        11 => pub subscribers: Vec<Subscriber>,
        /// Whether the bucket is deleted and forgotten. The share goes with the last reader that sends events.
        12 => pub outlives_bucket: bool,
        /// Number of set-aside events of all readers. Needs format 3, like the field below.
        13 => pub events_aside: u64,
        /// Log index of the last command that changed set-aside events. A new value wakes the replicators.
        14 => pub events_aside_edited: u64,
    }
}

impl FeedState {
    pub fn is_on(&self) -> bool {
        !self.readers.is_empty() || !self.subscribers.is_empty()
    }

    /// Returns the readers of all kinds.
    pub fn reader_ids(&self) -> impl Iterator<Item = ReaderId> {
        self.readers.iter().copied().chain(self.subscribers.iter().map(|subscriber| subscriber.id))
    }

    /// Returns the readers that send events to targets.
    pub fn notifiers(&self) -> impl Iterator<Item = ReaderId> {
        self.subscribers.iter().filter(|entry| entry.kind == ReaderKind::Notification).map(|entry| entry.id)
    }

    /// Returns whether events may still have to be sent to a target.
    pub fn may_owe_events(&self) -> bool {
        (self.rows() > 0 || self.events_aside > 0) && self.notifiers().next().is_some()
    }

    /// Returns the number of stored rows.
    pub fn rows(&self) -> u64 {
        self.head.sequence.saturating_sub(self.trimmed.sequence)
    }

    /// Returns the size of the stored rows in bytes, before the engine compresses them.
    pub fn stored_bytes(&self) -> u64 {
        self.written_bytes.saturating_sub(self.trimmed_bytes)
    }

    /// Returns whether a reader has work to do. The bucket has a row in the table `News` if and only if this is true.
    pub fn has_news(&self) -> bool {
        self.rows() > 0 || self.gaps > 0 || self.set_aside > 0 || self.events_aside > 0
    }
}
