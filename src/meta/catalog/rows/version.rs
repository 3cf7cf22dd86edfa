//! The rows that describe the versions of objects.
//!
//! The *null version* is the version with the id `null`. Without versioning, each write replaces it. If a body is
//! encrypted, its *stored length* differs from the size that clients see.

use bytes::Bytes;
use cairn_types::record::{record, record_choice, record_enum};
use cairn_types::s3::{ETag, Retention, StandardHeaders, StorageClass};
use cairn_types::{
    CanonicalId, ConfigVersion, ForeignId, ObjectKey, RunId, UnixMillis, UploadId, VersionId, VersionOrder,
};

use super::checksum::Checksum;
use super::encryption::Encryption;
use super::feed::FeedMark;
use super::import::{Imported, MigrationId};
use super::large::LargeBody;
use super::part_index::PartIndex;
use super::replica::{FirstTags, Replica, Stamps};
use super::tiered::TierPlace;

record_enum! {
    pub enum VersionKind {
        1 => Object,
        2 => DeleteMarker,
        /// A link to the key `ObjectMeta::symlink_target`. Its body is empty. Needs format 2.
        3 => Symlink,
        /// An object that OSS's AppendObject has created. It keeps its version id while it grows. Needs format 2.
        4 => Appendable,
        /// The manifest of a large object, with `ObjectMeta::large`. Needs format 3.
        5 => Manifest,
    }
}

record! {
    /// State of the temporary copy that S3's RestoreObject makes of an archived object.
    #[derive(Eq)]
    pub struct RestoreState {
        /// Whether the copy is still being made.
        1 => pub ongoing: bool,
        /// The earliest time at which the copy is deleted.
        2 => pub expires: UnixMillis,
        /// Whether the version was readable all along. No copy exists, and the state is void from `expires` on. Needs
        /// format 3.
        3 => pub in_place: bool,
        /// Set in a restore in place that clients see as ongoing until this time. Needs format 3.
        4 => pub ready: Option<UnixMillis>,
        /// Whether a client has ended the restore, and the copy only waits for its deletion. Needs format 3.
        5 => pub ended: bool,
    }
}

impl RestoreState {
    /// Returns whether the state is over. That of a real copy lasts until a client ends it, or the copy is deleted.
    pub fn is_void(&self, now: UnixMillis) -> bool {
        self.ended || (self.in_place && self.expires <= now)
    }

    /// Returns whether clients must still wait for the restore.
    pub fn is_ongoing(&self, now: UnixMillis) -> bool {
        self.ongoing || self.ready.is_some_and(|ready| now < ready)
    }
}

record! {
    /// Metadata of an object, set by PutObject or CreateMultipartUpload.
    #[derive(Eq)]
    pub struct ObjectMeta {
        1 => pub owner: CanonicalId,
        /// Account that wrote the object, if it is not the owner.
        2 => pub uploader: Option<CanonicalId>,
        3 => pub class: StorageClass,
        /// Headers that are returned as sent.
        4 => pub headers: StandardHeaders,
        /// `x-amz-meta-…` headers in the order sent: names in lower case without the prefix.
        5 => pub user: Vec<(String, Bytes)>,
        6 => pub encryption: Option<Encryption>,
        7 => pub lock: Option<ObjectLock>,
        8 => pub tags: Vec<(String, String)>,
        /// ACL, encoded by the policy layer; absent means private to the owner.
        9 => pub acl: Option<Bytes>,
        /// Never set. The state of a temporary copy is in `TierPlace`, which a copy of the object does not inherit.
        12 => pub restore: Option<RestoreState>,
        /// Set in a symlink: the key in the same bucket that the link points to. Needs format 2.
        20 => pub symlink_target: Option<ObjectKey>,
        /// Set in the manifest of a large object. Needs format 3.
        21 => pub large: Option<Box<LargeBody>>,
    }
}

record! {
    /// Size and checksums of a body.
    #[derive(Eq)]
    pub struct BodyFacts {
        /// Size in bytes, as clients see it.
        1 => pub size: u64,
        2 => pub etag: ETag,
        3 => pub checksums: Vec<Checksum>,
        /// CRC-64/XZ of the bytes, where known and not encrypted.
        4 => pub crc64_xz: Option<u64>,
        /// If the body is encrypted: its checksums, as an encrypted `SecretChecksums` record.
        5 => pub sealed_checksums: Bytes,
    }
}

record! {
    /// A run of a version's body.
    #[derive(Copy, Eq)]
    pub struct RunPlace without unknown {
        1 => pub run: RunId,
        /// Stored length in bytes.
        2 => pub length: u64,
    }
}

record! {
    /// A body whose bytes are in a run.
    #[derive(Eq)]
    pub struct RunPlaces {
        /// The run of the body. The list always has exactly one entry. A body with several runs is stored as parts
        /// instead.
        1 => pub runs: Vec<RunPlace>,
        /// Object key under which the run is stored. Set only if it differs from the version's key, after a rename.
        2 => pub home: Option<ObjectKey>,
    }
}

record! {
    /// A body that consists of parts.
    #[derive(Eq)]
    pub struct UploadPlace {
        /// Upload id under which the part rows are stored.
        1 => pub upload: UploadId,
        /// Numbers and lengths of the parts. Numbers above 10,000 are appends.
        2 => pub parts: PartIndex,
        /// Object key under which the part rows are stored. Set only if a rename has made it differ from the version's
        /// key.
        3 => pub home: Option<ObjectKey>,
        /// True if an object without parts was replicated to this bucket in several pieces. Each piece is stored as a
        /// part, but clients see one body without parts, and an encrypted segment may span two pieces.
        4 => pub pieces: bool,
    }
}

record! {
    #[derive(Copy, Eq)]
    pub struct InlinePlace without unknown {
        /// Stored length in bytes.
        1 => pub length: u64,
    }
}

record_choice! {
    /// Where the bytes of a version are.
    pub enum BodyPlace {
        /// A delete marker has no bytes.
        1 => Absent,
        /// In the metadata itself, in a row of the table `Inline`. Used for small bodies.
        2 => Inline(InlinePlace),
        /// In a run.
        3 => Runs(RunPlaces),
        /// In parts.
        4 => Upload(UploadPlace),
        /// On a tier.
        5 => Tier(Box<TierPlace>),
    }
}

impl BodyPlace {
    /// Returns the stored length of the body in bytes.
    pub fn stored_length(&self) -> u64 {
        match self {
            Self::Absent => 0,
            Self::Inline(place) => place.length,
            Self::Runs(places) => places.runs.iter().map(|run| run.length).sum(),
            Self::Upload(place) => place.parts.bytes(),
            Self::Tier(place) => match &place.upload {
                Some(upload) => upload.parts.bytes(),
                None => place.beginning.unwrap_or(place.object.length),
            },
        }
    }

    /// Returns the parts that clients see; `None` if they see the body as one piece.
    pub fn parts(&self) -> Option<&PartIndex> {
        self.upload().filter(|place| !place.pieces).map(|place| &place.parts)
    }

    /// Returns where the rows of the body's parts are, also if the bytes are on a tier.
    pub fn upload(&self) -> Option<&UploadPlace> {
        match self {
            Self::Upload(place) => Some(place),
            Self::Tier(place) => place.upload.as_ref(),
            Self::Absent | Self::Inline(_) | Self::Runs(_) => None,
        }
    }

    /// Returns the runs that the version itself holds. The runs of parts are not included.
    pub fn runs(&self) -> &[RunPlace] {
        self.run_places().map_or(&[], |places| &places.runs)
    }

    fn run_places(&self) -> Option<&RunPlaces> {
        match self {
            Self::Runs(places) => Some(places),
            Self::Tier(place) => place.runs.as_ref(),
            Self::Absent | Self::Inline(_) | Self::Upload(_) => None,
        }
    }

    pub fn tier(&self) -> Option<&TierPlace> {
        if let Self::Tier(place) = self { Some(place) } else { None }
    }

    /// Returns whether a move to a tier takes these bytes along. Inline bytes stay in the metadata.
    pub fn can_move_to_tier(&self) -> bool {
        !matches!(self, Self::Inline(_)) && self.stored_length() > 0
    }

    /// Returns the object key under which the body's runs or parts are stored. This is normally `own`, the version's
    /// key. After a rename, it is an earlier key of the object.
    pub fn home<'a>(&'a self, own: &'a ObjectKey) -> &'a ObjectKey {
        let of_runs = || self.run_places()?.home.as_ref();
        let home = self.upload().map_or_else(of_runs, |place| place.home.as_ref());
        home.unwrap_or(own)
    }
}

record! {
    /// A version or delete marker. Its last-modified time is `order.time`.
    pub struct VersionRow {
        /// Position among the versions of the key.
        1 => pub order: VersionOrder,
        /// Whether this is the null version.
        2 => pub null: bool,
        3 => pub kind: VersionKind,
        4 => pub facts: BodyFacts,
        5 => pub meta: ObjectMeta,
        6 => pub body: BodyPlace,
        /// The upload that created the version. A repeated CompleteMultipartUpload uses this id to find the version.
        7 => pub upload: Option<UploadId>,
        /// Number of appends so far.
        8 => pub appends: u32,
        /// The bucket's configuration version at the time the write was authorised.
        9 => pub config_version: ConfigVersion,
        /// The version id, if an upload or an appendable object reserved it. Otherwise the id is made from `order`.
        10 => pub reserved_id: Option<VersionOrder>,
        /// Link to the bucket's feed; absent if no client has written or changed the version while the feed was on.
        11 => pub feed: Option<FeedMark>,
        /// Set if the version was written in another bucket.
        12 => pub replica: Option<Box<Replica>>,
        /// When tags, ACL and lock were last changed. Absent if all of them have their first values.
        13 => pub stamps: Option<Box<Stamps>>,
        /// Whether the version was written while its key was excluded from versioning. It is never replicated.
        14 => pub unversioned: bool,
        /// The tags that the version was written with. Stored only after the tags have changed, and only if the version
        /// was written in this bucket while the feed was on.
        15 => pub first_tags: Option<Box<FirstTags>>,
        /// The class that the version was written with, if lifecycle has changed it. A replica has `Replica::class`
        /// instead. Needs format 2.
        16 => pub first_class: Option<StorageClass>,
        /// Set in a delete marker that lifecycle has written: the newest version that the marker is meant to hide. Such
        /// a marker is never replicated. Needs format 2.
        17 => pub expired_up_to: Option<VersionOrder>,
        /// Set if the next newer version has expired or grown. Needs format 2.
        18 => pub superseded: Option<Box<Superseded>>,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        19 => pub foreign_id: Option<ForeignId>,
        /// Set if the version was copied from another store. Needs format 2.
        20 => pub imported: Option<Box<Imported>>,
        /// The time of a client's write during a migration, if `order` has a later time: the version below it can be
        /// dated by a source whose clock is ahead. Also the time of a settlement's version. Needs format 2.
        21 => pub written: Option<UnixMillis>,
        /// Set if a client has restored the version while its bytes were on no archive. Needs format 3.
        22 => pub restored_in_place: Option<Box<RestoreState>>,
        /// Set if the version has entered a cold class while the shard had minimums for bills. Needs format 3.
        30 => pub stay: Option<Box<super::Stay>>,
        /// Set if an operator has chosen this version in a conflict: the latest version that the migration's source had
        /// then, or an empty one. Needs format 3.
        65 => pub settled: Option<Box<super::SourceVersion>>,
    }
}

record! {
    /// Says since when a version is noncurrent, after the version that superseded it has expired or grown.
    #[derive(Copy, Eq)]
    pub struct Superseded without unknown {
        1 => pub at: UnixMillis,
        /// The next newer version that was left. With any other successor the record is void, because the version may
        /// have been current in between.
        2 => pub successor: VersionOrder,
    }
}

record! {
    /// Points from a reserved version id to its version. A multipart upload reserves such an id when it begins.
    #[derive(Eq)]
    pub struct ReservedIdRow {
        1 => pub order: VersionOrder,
    }
}

impl VersionRow {
    /// Replaces the tags. If the version was written while the feed was on, saves the original tags in `first_tags`. A
    /// replication rule might have selected the version because of those tags, and must keep selecting it.
    pub(crate) fn set_tags(&mut self, tags: Vec<(String, String)>) {
        let tags = std::mem::replace(&mut self.meta.tags, tags);
        let had_rules = self.feed.is_some_and(|mark| mark.written_under != ConfigVersion::default());
        if had_rules && self.first_tags.is_none() {
            self.first_tags = Some(Box::new(FirstTags { tags, ..FirstTags::default() }));
        }
    }

    /// Changes the class that clients see, and keeps the class that other buckets see.
    pub(crate) fn set_class(&mut self, class: StorageClass) {
        let first = self.replica.as_mut().map_or(&mut self.first_class, |replica| &mut replica.class);
        first.get_or_insert(std::mem::replace(&mut self.meta.class, class));
    }

    /// Returns when the version became noncurrent. `successor` is the next newer version of its key.
    pub fn noncurrent_since(&self, successor: VersionOrder) -> UnixMillis {
        let kept = self.superseded.as_ref().filter(|kept| kept.successor == successor);
        kept.map_or(UnixMillis(successor.time), |kept| kept.at)
    }

    /// Returns whether the version is of a kind that no replication rule selects.
    pub fn stays_local(&self) -> bool {
        self.unversioned || self.expired_up_to.is_some()
    }

    /// Returns whether this is a replica of a version that has expired at its source.
    pub fn is_expired_at_source(&self) -> bool {
        self.replica.as_ref().is_some_and(|replica| replica.expired_at_source)
    }

    /// Returns the migration that imported the version.
    pub fn migration(&self) -> Option<MigrationId> {
        self.imported.as_ref().map(|imported| imported.migration)
    }

    /// Returns the configuration version under which a migration has marked this copy as hidden.
    pub fn hidden_under(&self) -> Option<ConfigVersion> {
        self.imported.as_ref()?.hidden
    }

    /// Returns whether the version has the mark of a hidden copy. The mark counts only while its migration runs.
    pub fn is_marked_hidden(&self) -> bool {
        self.hidden_under().is_some()
    }

    /// Returns the migration that has marked this copy as hidden.
    pub fn hidden_by(&self) -> Option<MigrationId> {
        self.migration().filter(|_| self.is_marked_hidden())
    }

    pub fn has_tags_or_acl_of_client(&self) -> bool {
        self.stamps.as_ref().is_some_and(|stamps| Stamps::is_by_client(stamps.tags) || Stamps::is_by_client(stamps.acl))
    }

    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }

    /// Returns the state that RestoreObject has left. It may be [void](RestoreState::is_void).
    pub fn restore(&self) -> Option<&RestoreState> {
        match self.body.tier().filter(|place| place.archive) {
            Some(place) => place.restore.as_ref(),
            None => self.restored_in_place.as_deref(),
        }
    }

    /// Returns whether a client was told that the version is readable at `now`, although it has no copy that would
    /// survive a move to an archive.
    pub fn is_restored_in_place(&self, now: UnixMillis) -> bool {
        self.restore().is_some_and(|state| state.in_place && !state.is_void(now))
    }

    pub fn last_modified(&self) -> UnixMillis {
        UnixMillis(self.order.time)
    }

    /// Returns the time from which lifecycle rules count the days of a current version.
    pub fn aging_since(&self) -> UnixMillis {
        self.imported.as_ref().and_then(|imported| imported.fetched).unwrap_or_else(|| self.last_modified())
    }

    /// Returns the time of a client's write by this cluster's clock.
    pub fn written_at(&self) -> UnixMillis {
        self.written.unwrap_or(UnixMillis(self.order.time))
    }

    /// Returns whether this is a replica of a version that its source has removed.
    pub fn is_removed_at_source(&self) -> bool {
        self.replica.as_ref().is_some_and(|replica| replica.removed_at_source)
    }

    /// Returns where the segments are, if the version is the manifest of a large object.
    pub fn large(&self) -> Option<&LargeBody> {
        self.meta.large.as_deref().filter(|_| self.kind == VersionKind::Manifest)
    }

    /// Returns the size for reports. A manifest has the size that its joined segments had when it was written.
    pub fn shown_size(&self) -> u64 {
        self.large().map_or(self.facts.size, LargeBody::joined_size)
    }

    pub fn is_marker(&self) -> bool {
        self.kind == VersionKind::DeleteMarker
    }
}

record! {
    /// Protects a version from removal.
    #[derive(Eq)]
    pub struct ObjectLock {
        1 => pub retention: Option<Retention>,
        /// Whether the version is protected until the hold is lifted.
        2 => pub legal_hold: bool,
    }
}
