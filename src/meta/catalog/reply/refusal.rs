//! Reasons why a command or query is refused.

use std::fmt;

use cairn_types::record::{record, record_choice};
use cairn_types::{BlobId, BucketId, ConfigVersion, Epoch, ErrorKind, FormatNumber, HasKind, LogIndex, NodeId};

use super::ActionOutcome;
use crate::command::BucketScope;
use crate::rows::{AliasKind, QuotaBound, Shortfall};

record! {
    /// A part that CompleteMultipartUpload cannot use.
    #[derive(Copy, Eq)]
    pub struct WrongPart without unknown {
        1 => pub number: u16,
        /// Size in bytes, if the part exists.
        2 => pub size: Option<u64>,
    }
}

record! {
    /// Details of `Refusal::BucketSealed`.
    #[derive(Copy, Eq)]
    pub struct SealedBy without unknown {
        /// The bucket, and the configuration version that the shard has recorded for it.
        1 => pub scope: BucketScope,
    }
}

record_choice! {
    /// Why a shard refused a command or query. The command changed nothing, and every member gives the same refusal.
    pub enum Refusal {
        /// The session is fenced for good. The sender must open a new one.
        1 => Fenced,
        /// The sender has already declared this request finished, so its stored reply was deleted.
        2 => BelowRequestFloor,
        /// The session has too many outstanding requests. The sender must first declare older requests finished, by
        /// raising `Command::request_floor`.
        3 => TooManyReplies,
        /// The command needs a session and a request number, because otherwise a retry would take effect again.
        4 => SessionRequired,
        /// The key lies in another shard, or shards of this kind do not apply the command.
        5 => WrongShard,
        /// The request was authorised under an outdated bucket configuration. Holds the current configuration version.
        6 => StaleConfiguration(ConfigVersion),
        /// The bucket is being deleted, or is deleted.
        7 => BucketSealed(SealedBy),
        /// The shard has no recorded configuration of the bucket.
        8 => UnknownBucket,
        /// The blob cannot be added, for one of three reasons: it was added before; its session has promised not to add
        /// it any more; or it belongs to another session.
        9 => BlobNotIntroducible(BlobId),
        /// A value in the command exceeds a limit or is not valid.
        10 => OutOfBounds,
        /// No version or part uses the blob any more: its run is garbage or gone, or another blob has replaced it.
        11 => BlobNotUsed(BlobId),
        /// The command needs a higher format number than the shard has. Holds the needed number.
        12 => FormatNotReached(FormatNumber),
        /// A node runs a release that is too old for the cluster, or for the requested format. Holds the node's id.
        13 => ReleaseTooOld(NodeId),

        20 => PreconditionFailed,
        /// The key has no version, but the request needs one.
        21 => NoSuchKey,
        /// The key has no version with this id.
        22 => NoSuchVersion,
        /// The version is not the one that the sender read. The sender must read it again and re-evaluate the request.
        23 => SourceChanged,
        /// Retention or a legal hold protects the version.
        24 => Locked,
        25 => ObjectLockOff,
        /// The version is a delete marker. It has no properties to change.
        26 => IsDeleteMarker,
        /// Appends work only in buckets without versioning.
        27 => VersionedBucket,
        /// The append does not begin at the end of the object. Holds the object's size.
        28 => InvalidWriteOffset(u64),
        /// The object has reached the maximum number of appends.
        29 => TooManyAppends,
        /// A lifecycle action cannot take effect. Holds the reason.
        105 => ActionRefused(ActionOutcome),
        /// Nothing expires or moves until an administrator has finished the restore of the metadata.
        106 => RestoreUnfinished,

        30 => NoSuchUpload,
        /// The part does not exist, or has another ETag or checksum.
        31 => InvalidPart(WrongPart),
        /// The listed parts are not in ascending order.
        32 => InvalidPartOrder(WrongPart),
        /// A part other than the last one is too small.
        33 => EntityTooSmall(WrongPart),
        /// The part was uploaded again after the gateway read it. The gateway must read it again and re-evaluate the
        /// request.
        34 => PartChanged(WrongPart),
        /// The parts do not have the expected total size. Holds their actual size.
        35 => SizeMismatch(u64),
        /// An upload with this id exists already.
        36 => UploadExists,
        /// The two keys of a rename lie in different shards.
        37 => KeysApart,

        /// The bucket has versions or delete markers.
        40 => BucketNotEmpty,
        /// The caller already owns a bucket with this name.
        41 => BucketOwnedByYou(BucketScope),
        /// Another account owns a bucket with this name.
        42 => BucketExists,
        43 => NoSuchBucket,
        /// The state of the bucket does not allow the command.
        44 => BucketBusy,
        /// The bucket's configuration has changed since the sender read it. Holds the current version.
        45 => ConfigurationChanged(ConfigVersion),
        /// The shard does not know the bucket. The bucket might have been deleted after the sender looked it up. The
        /// sender must wait until the root shard has applied the given log index, and then look the bucket up again.
        47 => LookupTooOld(LogIndex),

        /// The write would pass a quota.
        135 => QuotaExceeded(QuotaBound),
        /// The write does not fit into this shard's slice of a quota. Other shards may have unused room.
        136 => SliceTooSmall(Box<Shortfall>),
        /// The sender must send `NameOwner` for this bucket, and repeat the write.
        137 => OwnerUnknown(BucketId),
        /// Another division of the quota has reached the shard.
        138 => DivisionOvertaken,

        /// The replicator's epoch is outdated: this shard has seen a higher epoch from the same cluster. Holds that
        /// epoch.
        55 => OldReplicator(u64),
        /// A replicated version arrived too long after the sender read it. The sender must read the version again.
        56 => ArrivalTooOld,
        /// The sender's clock is ahead of this shard's. The sender can try again later.
        57 => ArrivalTooEarly,
        /// Another version has the same id, or the sender is not allowed to change this version.
        58 => VersionConflict,
        /// Replicated versions can only arrive in a bucket with versioning enabled.
        59 => VersioningOff,

        /// The root shard already belongs to a cluster with another id.
        60 => ClusterExists,
        /// The node or disk belongs to another cluster, or there is no cluster yet.
        61 => ForeignCluster,
        /// The id is already in use, or belonged to a node, disk or bucket that was removed.
        62 => IdTaken,
        /// There is no such node or disk.
        63 => NoSuchMember,
        /// The map has changed since the sender read it. Holds the current epoch.
        64 => EpochChanged(Epoch),
        /// The member's generation (a number that grows with each start) is not above the recorded one. So the member
        /// runs on an old copy of its directory.
        65 => GenerationSeen,
        /// The maximum number of open sessions is reached.
        66 => TooManySessions,
        67 => NoSuchSession,

        /// The bucket's feed has no such reader.
        70 => NoSuchReader,
        /// The feed does not have this position: the row was deleted, or was lost in a recovery of the metadata. The
        /// sender must read the reader's cursors again.
        71 => UnknownFeedPosition,
        /// A replication rule might still need the reader. Holds the configuration version under which the reader was
        /// added.
        72 => ReaderInUse(ConfigVersion),
        /// A comparison of two buckets is outdated and must begin again. Either the reader's "gap" (the mark that asks
        /// for a comparison) changed after the comparison began, or the comparison used old replication rules.
        73 => GapChanged,
        /// The bucket's feed has the maximum number of readers.
        74 => TooManyReaders,

        /// The row exists unexpectedly, or its version differs from the expected one. Holds the current version, or 0
        /// if there is no row.
        80 => VersionDiffers(u64),
        /// There is no such account, user, access key or document.
        81 => NoSuchEntity,
        /// Another account has the same name, e-mail address, 12-digit id or namespace.
        82 => AliasTaken(AliasKind),
        /// The account still has users or buckets, or the user still has access keys.
        83 => EntityInUse,
        /// The user has reached the limit on access keys.
        84 => TooManyKeys,
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Fenced => "the session is fenced and cannot send commands any more",
            Self::BelowRequestFloor => {
                "the sender has already declared this request finished, so its stored reply was deleted"
            }
            Self::TooManyReplies => "the session has too many unfinished requests",
            Self::SessionRequired => "the command needs a session and a request number",
            Self::WrongShard => "the key or command belongs to another shard",
            Self::StaleConfiguration(current) => {
                return write!(
                    f,
                    "the request was authorised under an outdated bucket configuration; the current version \
                     is {current}"
                );
            }
            Self::BucketSealed(_) => "the bucket is being deleted or is deleted",
            Self::UnknownBucket => "the shard does not know the bucket",
            Self::BlobNotIntroducible(blob) => return write!(f, "blob {blob} cannot be added to the metadata"),
            Self::BlobNotUsed(blob) => return write!(f, "no version or part uses blob {blob} any more"),
            Self::FormatNotReached(format) => {
                return write!(f, "the command needs format {format}: run `cairn cluster upgrade finish` first");
            }
            Self::ReleaseTooOld(node) => {
                return write!(f, "the release of node {} is too old: see `cairn cluster upgrade status`", node.0);
            }
            Self::OutOfBounds => "a value in the command exceeds a limit or is not valid",
            Self::PreconditionFailed => "a condition does not hold",
            Self::NoSuchKey => "the key has no version",
            Self::NoSuchVersion => "the key has no such version",
            Self::SourceChanged => "the version changed since it was read",
            Self::Locked => "retention or a legal hold protects the version",
            Self::ObjectLockOff => "the bucket has no object lock",
            Self::IsDeleteMarker => "the version is a delete marker",
            Self::VersionedBucket => "appends need a bucket without versioning",
            Self::InvalidWriteOffset(size) => {
                return write!(f, "the append does not begin at the object's end, which is at byte {size}");
            }
            Self::TooManyAppends => "the object has reached the maximum number of appends",
            Self::ActionRefused(reason) => return write!(f, "the lifecycle action was refused: {reason:?}"),
            Self::RestoreUnfinished => "nothing expires or moves until the restore of the metadata is finished",
            Self::NoSuchUpload => "no such upload",
            Self::InvalidPart(part) => {
                return write!(f, "part {} does not exist or has another ETag or checksum", part.number);
            }
            Self::InvalidPartOrder(part) => return write!(f, "part {} is out of order", part.number),
            Self::EntityTooSmall(part) => return write!(f, "part {} is too small", part.number),
            Self::PartChanged(part) => return write!(f, "part {} changed since it was read", part.number),
            Self::SizeMismatch(size) => {
                return write!(f, "the parts have {size} bytes in all, which is not the expected size");
            }
            Self::UploadExists => "an upload with this id exists already",
            Self::KeysApart => "the keys lie in different shards",
            Self::BucketNotEmpty => "the bucket is not empty",
            Self::BucketOwnedByYou(_) => "the caller already owns a bucket with this name",
            Self::BucketExists => "another account owns a bucket with this name",
            Self::NoSuchBucket => "no such bucket",
            Self::BucketBusy => "the state of the bucket does not allow the command",
            Self::ConfigurationChanged(current) => {
                return write!(f, "the bucket's configuration changed and now has version {current}");
            }
            Self::LookupTooOld(_) => "the bucket may have been deleted since it was looked up",
            Self::QuotaExceeded(bound) => return write!(f, "the write would exceed {bound}"),
            Self::SliceTooSmall(_) => "the write does not fit into the shard's slice of a quota",
            Self::OwnerUnknown(_) => "the shard does not know the owner of the bucket",
            Self::DivisionOvertaken => "another process is dividing the quota",
            Self::OldReplicator(epoch) => return write!(f, "the replicator was replaced in epoch {epoch}"),
            Self::ArrivalTooOld => "the replicated change was sent too long ago, or the sender's clock is behind",
            Self::ArrivalTooEarly => "the replicated change is dated in the future: the sender's clock is ahead",
            Self::VersionConflict => "another version has this id, or the sender is not allowed to change the version",
            Self::VersioningOff => "versioning is not enabled for the bucket",
            Self::NoSuchReader => "the bucket's feed has no such reader",
            Self::UnknownFeedPosition => "the bucket's feed does not have this position",
            Self::ReaderInUse(_) => "a replication rule may still need the reader",
            Self::GapChanged => "the comparison of the two buckets is outdated and must begin again",
            Self::TooManyReaders => "the bucket has the maximum number of replication destinations",
            Self::ClusterExists => "another cluster exists already",
            Self::ForeignCluster => "the node or disk does not belong to this cluster",
            Self::IdTaken => "the id is in use or belongs to something that was removed",
            Self::NoSuchMember => "no such node or disk",
            Self::EpochChanged(epoch) => return write!(f, "the map changed and now has epoch {epoch}"),
            Self::GenerationSeen => {
                "the node runs on an old copy of its directory: its start number (generation) was used before"
            }
            Self::TooManySessions => "too many sessions are open",
            Self::NoSuchSession => "no such session",
            Self::VersionDiffers(version) => {
                return write!(f, "the row does not have the expected version; it has version {version}");
            }
            Self::NoSuchEntity => "no such account, user, access key or document",
            Self::AliasTaken(_) => "another account has the same name, e-mail address, id or namespace",
            Self::EntityInUse => "the account still has users or buckets, or the user still has access keys",
            Self::TooManyKeys => "the user has too many access keys",
        };
        f.write_str(text)
    }
}

impl std::error::Error for Refusal {}

impl HasKind for Refusal {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Fenced
            | Self::WrongShard
            | Self::StaleConfiguration(_)
            | Self::UnknownBucket
            | Self::LookupTooOld(_)
            | Self::SliceTooSmall(_)
            | Self::OwnerUnknown(_)
            | Self::DivisionOvertaken
            | Self::PartChanged(_)
            | Self::ArrivalTooOld
            | Self::ArrivalTooEarly
            | Self::SourceChanged => ErrorKind::Unavailable,
            Self::BelowRequestFloor => ErrorKind::Unknown,
            Self::TooManyReplies | Self::TooManySessions => ErrorKind::Busy,
            Self::SessionRequired | Self::BlobNotIntroducible(_) => ErrorKind::Bug,
            Self::OutOfBounds
            | Self::InvalidPart(_)
            | Self::InvalidPartOrder(_)
            | Self::EntityTooSmall(_)
            | Self::SizeMismatch(_)
            | Self::ObjectLockOff
            | Self::IsDeleteMarker
            | Self::VersionedBucket
            | Self::VersioningOff
            | Self::InvalidWriteOffset(_)
            | Self::TooManyAppends
            | Self::TooManyReaders
            | Self::KeysApart => ErrorKind::Invalid,
            Self::Locked | Self::ForeignCluster | Self::QuotaExceeded(_) => ErrorKind::Denied,
            Self::BucketSealed(_)
            | Self::BlobNotUsed(_)
            | Self::NoSuchKey
            | Self::NoSuchVersion
            | Self::NoSuchUpload
            | Self::NoSuchBucket
            | Self::NoSuchMember
            | Self::NoSuchReader
            | Self::NoSuchSession
            | Self::NoSuchEntity => ErrorKind::NotFound,
            Self::PreconditionFailed
            | Self::UploadExists
            | Self::ActionRefused(_)
            | Self::RestoreUnfinished
            | Self::OldReplicator(_)
            | Self::VersionConflict
            | Self::FormatNotReached(_)
            | Self::ReleaseTooOld(_)
            | Self::BucketNotEmpty
            | Self::BucketOwnedByYou(_)
            | Self::BucketExists
            | Self::BucketBusy
            | Self::ConfigurationChanged(_)
            | Self::ClusterExists
            | Self::IdTaken
            | Self::EpochChanged(_)
            | Self::UnknownFeedPosition
            | Self::ReaderInUse(_)
            | Self::GapChanged
            | Self::GenerationSeen
            | Self::VersionDiffers(_)
            | Self::AliasTaken(_)
            | Self::EntityInUse
            | Self::TooManyKeys => ErrorKind::Conflict,
        }
    }
}
