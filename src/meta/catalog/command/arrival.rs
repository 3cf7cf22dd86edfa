//! Commands that bring versions, changes and removals from another bucket. Such a command is called an *arrival*.
//! Arrivals are safe to repeat, and can come in any order.
//!
//! An *arriving upload* collects the parts of a large version that comes from another bucket.

use bytes::Bytes;
use cairn_types::record::{record, record_choice, record_enum};
use cairn_types::s3::{Retention, StorageClass};
use cairn_types::{CanonicalId, ClusterId, UnixMillis, UploadId, VersionOrder};

use super::object::{Body, KeyScope};
use crate::rows::{
    BodyFacts, BucketAddress, Encryption, PartRow, RemovalRow, UploadEncryption, VersionState, VersioningMode,
};

record! {
    /// The bucket from which something arrives.
    #[derive(Eq)]
    pub struct ArrivalSender {
        1 => pub source: BucketAddress,
        /// Epoch of the source cluster's replicators. A shard that has seen a higher epoch refuses the command.
        2 => pub epoch: u64,
        /// When the source read the data for this command, according to the source's clock. A shard refuses the
        /// command if this time is more than [`ARRIVAL_AGE_MAX_MS`](crate::limits::ARRIVAL_AGE_MAX_MS) away from the
        /// shard's time.
        3 => pub sent: UnixMillis,
        /// The receiving bucket sends the replicas from these removed regions to the sender. So the sender has the same
        /// access to them as to the receiver's own versions. The receiving cluster sets this field. Needs format 2.
        4 => pub adopted: Vec<ClusterId>,
    }
}

record_enum! {
    /// Says which versions a sender is allowed to write. The receiving cluster decides this, never the sender.
    pub enum SenderAccess {
        /// The sender may create, change and remove replicas of the versions that were written in its own bucket.
        1 => Replicas,
        /// The sender may also change and remove the versions that were written in the receiving bucket. A sender gets
        /// this access if the receiving bucket also replicates to the sender's bucket.
        2 => OwnVersions,
        /// This cluster has lost a version, and fetches it back from a destination. The version is stored as if it had
        /// been written here, not as a replica. The epoch is not checked.
        3 => Restore,
        /// A migration copies the version from another store, also into a bucket without versioning. The epoch is not
        /// checked. Only `ImportVersion` and the commands of arriving uploads take this value. Needs format 2.
        4 => Import,
    }
}

record! {
    /// The fields that all arrivals have in common.
    pub struct ArrivalTerms {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        /// Whether the bucket has object lock. Without it, a locked version is refused.
        3 => pub object_lock: bool,
        4 => pub sender: ArrivalSender,
        5 => pub access: SenderAccess,
    }
}

record! {
    /// Values that replace the sender's values when the version is created in this bucket. They are ignored if the
    /// version exists already.
    #[derive(Eq)]
    pub struct Replacements {
        /// Another owner. The version is then private to this owner.
        1 => pub owner: Option<CanonicalId>,
        2 => pub class: Option<StorageClass>,
        /// The version's encryption settings, with its data key encrypted by a key of this cluster. Required to create
        /// an encrypted version.
        3 => pub encryption: Option<Encryption>,
        /// Set if the version has no encryption at the sender, and this cluster has encrypted the body as `encryption`
        /// says: the version's facts with sealed checksums. Needs format 2.
        4 => pub sealed_facts: Option<BodyFacts>,
        /// The bucket's default retention. It applies unless the version has an active retention. Needs format 2.
        5 => pub retention: Option<Retention>,
    }
}

record_choice! {
    /// The stored bytes of an arriving version. They are used only if the version is not here yet.
    pub enum ArrivingBody {
        /// No bytes. An existing version is updated. A missing version is created only if it is a delete marker.
        1 => Absent,
        /// No bytes. An existing version is updated. Nothing is created, not even a delete marker.
        2 => ChangeOnly,
        /// All bytes of a version without parts.
        3 => Whole(Body),
        /// The bytes are in the parts of the arriving upload with this id. A version that was not a multipart upload
        /// can be sent in parts too. The parts are then just consecutive pieces of its stored bytes, and clients see
        /// one body.
        4 => Upload(UploadId),
    }
}

record! {
    /// Merges the state of a version into this bucket. The reply is an [`Arrived`](crate::reply::Arrived).
    pub struct Arrive {
        1 => pub terms: ArrivalTerms,
        2 => pub state: VersionState,
        3 => pub replacements: Replacements,
        4 => pub body: ArrivingBody,
        /// If set, `body` replaces the body of the existing version, and nothing else changes. The receiving cluster
        /// sets this field after it has failed to read the old body. Needs format 2.
        5 => pub replaces_body: bool,
    }
}

record! {
    /// Removes a version because the sender has removed its copy. The reply is an [`Arrived`](crate::reply::Arrived).
    pub struct ArriveRemoval {
        1 => pub terms: ArrivalTerms,
        2 => pub order: VersionOrder,
        /// The sender's removal row.
        3 => pub removal: RemovalRow,
    }
}

record! {
    /// Marks a replica whose source has removed the version. The replica stays. The reply is an
    /// [`Arrived`](crate::reply::Arrived): `Missing` if this bucket has no such replica from the sender.
    pub struct NoteRemoval {
        1 => pub terms: ArrivalTerms,
        2 => pub order: VersionOrder,
        /// Whether a lifecycle rule has removed the version.
        3 => pub expired: bool,
    }
}

record! {
    /// Begins the arriving upload of a version, unless the version has one already. The reply holds the upload's id.
    pub struct BeginArrivingUpload {
        1 => pub terms: ArrivalTerms,
        2 => pub order: VersionOrder,
        /// A random id for a new upload.
        3 => pub upload: UploadId,
        /// The encryption of a new upload whose parts arrive in clear text. Needs format 2.
        4 => pub encryption: Option<Box<UploadEncryption>>,
    }
}

record! {
    /// The description of a part that one bucket sends to another.
    #[derive(Eq)]
    pub struct PartState {
        1 => pub number: u16,
        /// Size, ETag and checksums of the part.
        2 => pub facts: BodyFacts,
        /// Random salt for the nonces that were used to encrypt the part.
        3 => pub encryption_salt: Bytes,
        /// Stored length in bytes.
        4 => pub length: u64,
    }
}

impl PartState {
    pub fn of(number: u16, part: PartRow) -> Self {
        let PartRow { size, etag, checksums, crc64_xz, sealed_checksums, encryption_salt, length, .. } = part;
        let facts = BodyFacts { size, etag, checksums, crc64_xz, sealed_checksums, ..BodyFacts::default() };
        Self { number, facts, encryption_salt, length, ..Self::default() }
    }

    /// Describes one piece of a body that has no parts. Pieces are numbered from 1, and `length` counts stored bytes.
    pub fn piece(number: u16, length: u64) -> Self {
        Self { number, length, facts: BodyFacts { size: length, ..BodyFacts::default() }, ..Self::default() }
    }
}

record! {
    /// Adds a part to an arriving upload. An earlier part with the same number becomes garbage.
    pub struct ArrivePart {
        1 => pub terms: ArrivalTerms,
        2 => pub order: VersionOrder,
        3 => pub upload: UploadId,
        4 => pub part: PartState,
        5 => pub body: Body,
    }
}

record! {
    /// Ends an arriving upload, if it still exists. Its parts become garbage.
    pub struct AbortArrivingUpload {
        1 => pub scope: KeyScope,
        2 => pub order: VersionOrder,
        3 => pub upload: UploadId,
    }
}

record! {
    /// Says that a removed version is gone from all other buckets too. The first such command only marks the removal
    /// row. Another command at least [`REMOVAL_KEPT_MS`](crate::limits::REMOVAL_KEPT_MS) later deletes the row. By
    /// then, every arrival that was already on its way is too old to be accepted.
    ///
    /// From format 2 on, the row stays longer while a comparison may still have to fetch lost versions back.
    pub struct ForgetRemoval {
        1 => pub scope: KeyScope,
        2 => pub order: VersionOrder,
        /// If true, the command removes the mark, because the row is needed after all.
        3 => pub cancel: bool,
    }
}
