//! The rows and fields that replication adds to a bucket: replicas, stamps, removal rows and arriving uploads.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::s3::StorageClass;
use cairn_types::{CanonicalId, ConfigVersion, ForeignId, UnixMillis, UploadId, VersionId, VersionOrder};

use super::bucket::BucketAddress;
use super::import::MigrationId;
use super::replica_defaults::{ClearBody, Retentions, UploadEncryption};
use super::version::ObjectLock;

record! {
    /// Says when each attribute of a version was last changed. When two regions change the same attribute, the change
    /// with the higher stamp wins. An attribute that was never changed has the default stamp, which is lower than all
    /// others.
    #[derive(Eq)]
    pub struct Stamps {
        1 => pub tags: VersionOrder,
        2 => pub acl: VersionOrder,
        3 => pub retention: VersionOrder,
        4 => pub legal_hold: VersionOrder,
    }
}

impl Stamps {
    /// Returns whether a client has set the attribute with this stamp. The stamp of an import has no log index.
    pub fn is_by_client(stamp: VersionOrder) -> bool {
        stamp.index != 0
    }

    /// Returns the stamp of the newest change.
    pub fn newest(&self) -> VersionOrder {
        self.tags.max(self.acl).max(self.retention).max(self.legal_hold)
    }

    /// Returns whether the version's last feed row can hide a change that the feed has lost. A change that arrives from
    /// one destination gets a row for the other destinations. This row takes nothing to the first destination, which
    /// may still lack an earlier change of another attribute.
    pub fn may_hide_a_change(&self) -> bool {
        let stamps = [self.tags, self.acl, self.retention, self.legal_hold];
        stamps.into_iter().filter(|stamp| *stamp != VersionOrder::default()).count() > 1
    }
}

record! {
    /// Owner and ACL of a version in the bucket where it was written.
    #[derive(Eq)]
    pub struct OriginalOwner {
        1 => pub owner: CanonicalId,
        2 => pub uploader: Option<CanonicalId>,
        /// The version's newest ACL in the source bucket. It grants nothing in this bucket.
        3 => pub acl: Option<Bytes>,
    }
}

record! {
    /// Marks a version as the copy of a version in another bucket. Where the destination has replaced a value, the
    /// original is kept here, so that a comparison finds both versions equal.
    #[derive(Eq)]
    pub struct Replica {
        /// The bucket where the version was written.
        1 => pub source: BucketAddress,
        2 => pub arrived: UnixMillis,
        /// The original owner, if the replica got another one.
        3 => pub owner: Option<OriginalOwner>,
        /// The original storage class, if the replica got another one.
        4 => pub class: Option<StorageClass>,
        /// ARN of the original KMS key, if the replica got another one.
        5 => pub key_id: Option<String>,
        /// Whether the source has removed the version by its id. The source never fetches such a replica back.
        6 => pub removed_at_source: bool,
        /// The original body, if that has no encryption and the replica got the bucket's default. Needs format 2.
        7 => pub clear_body: Option<ClearBody>,
        /// Set if the replica got the bucket's default retention. Needs format 2.
        8 => pub retentions: Option<Retentions>,
        /// Whether the removal at the source was an expiration. Needs format 2.
        9 => pub expired_at_source: bool,
        /// Whether the replica was the current version here when its original expired. Needs format 2.
        10 => pub stayed_current: bool,
    }
}

record! {
    /// Remembers that a version was removed, so that a copy that arrives late or twice cannot bring the version back.
    #[derive(Eq)]
    pub struct RemovalRow {
        1 => pub removed: UnixMillis,
        /// The source of the version if it was a replica. Absent if the version was written in this bucket.
        2 => pub source: Option<BucketAddress>,
        /// The bucket that sent the removal. Absent if the version was removed by a client of this bucket.
        3 => pub sent_by: Option<BucketAddress>,
        /// Whether the version was the null version.
        4 => pub null: bool,
        /// The version id, if a multipart upload reserved it.
        5 => pub reserved_id: Option<VersionOrder>,
        /// Whether the version was a delete marker.
        6 => pub marker: bool,
        /// The tags that the version had when it was removed. They decide which replication rule applies to the
        /// removal.
        7 => pub tags: Vec<(String, String)>,
        /// The lock that the version had when it was removed. A client may lift a legal hold and remove the version
        /// right afterwards. The other bucket then learns only from this field that the hold was lifted.
        8 => pub lock: Option<ObjectLock>,
        /// The stamps that the version had when it was removed. Absent if no attribute was ever changed.
        9 => pub stamps: Option<Stamps>,
        /// When a `ForgetRemoval` command first marked this row as no longer needed.
        10 => pub unneeded_since: Option<UnixMillis>,
        /// The bucket's configuration version at the time of the removal.
        11 => pub config_version: ConfigVersion,
        /// The tags that the version was written with, copied from `VersionRow::first_tags`.
        12 => pub first_tags: Option<Box<FirstTags>>,
        /// Whether a lifecycle rule of this bucket removed the version. Other buckets keep their copies. Needs
        /// format 2.
        13 => pub expired: bool,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        14 => pub foreign_id: Option<ForeignId>,
        /// The migration that removed the version, because its source had done so. Needs format 2.
        15 => pub migration: Option<MigrationId>,
    }
}

impl RemovalRow {
    /// Returns the id of the removed version, which had the position `order`.
    pub fn id(&self, order: VersionOrder) -> VersionId {
        VersionId::of(order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }
}

record! {
    /// The tags with which a version was written. A rule that matches these tags keeps selecting the version, even
    /// after its tags have changed.
    #[derive(Eq)]
    pub struct FirstTags {
        1 => pub tags: Vec<(String, String)>,
    }
}

record! {
    /// Collects the parts of a large version that is on its way from another bucket. S3 requests never see this upload,
    /// and it does not count as usage. Its parts are ordinary part rows.
    #[derive(Eq)]
    pub struct ArrivingUploadRow {
        /// The id under which the part rows are stored.
        1 => pub upload: UploadId,
        2 => pub source: BucketAddress,
        3 => pub begun: UnixMillis,
        /// Number of parts so far.
        4 => pub parts: u32,
        /// Set if the parts arrive in clear text, and are encrypted here. Needs format 2.
        5 => pub encryption: Option<Box<UploadEncryption>>,
    }
}

record! {
    /// The highest epoch with which a cluster's replicators have written to this shard.
    #[derive(Eq)]
    pub struct SenderEpochRow {
        1 => pub epoch: u64,
    }
}
