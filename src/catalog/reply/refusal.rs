//! Reasons why a command or query is refused.

use std::fmt;

use cairn_types::record::{record, record_choice};
use cairn_types::{BlobId, ConfigVersion, Epoch, ErrorKind, FormatNumber, HasKind, LogIndex, NodeId};

use crate::command::BucketScope;
use crate::rows::{AliasKind, Nothing};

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
        1 => Fenced(Nothing),
        /// The sender has already declared this request finished, so its stored reply was deleted.
        2 => BelowRequestFloor(Nothing),
        /// The session has too many outstanding requests. The sender must first declare older requests finished, by
        /// raising `Command::request_floor`.
        3 => TooManyReplies(Nothing),
        /// The command needs a session and a request number, because a retry would take effect again.
        4 => SessionRequired(Nothing),
        /// The key lies in another shard, or shards of this kind do not apply the command.
        5 => WrongShard(Nothing),
        /// The request was authorised under an outdated bucket configuration. Holds the current configuration version.
        6 => StaleConfiguration(ConfigVersion),
        /// The bucket is being deleted, or is deleted.
        7 => BucketSealed(SealedBy),
        /// The shard has no recorded configuration of the bucket.
        8 => UnknownBucket(Nothing),
        /// The blob cannot be added: it was added before, its session has declared it finished, or it belongs to
        /// another session.
        9 => BlobNotIntroducible(BlobId),
        /// A value in the command exceeds a limit or is not valid.
        10 => OutOfBounds(Nothing),
        /// No version or part uses the blob any more: its run is garbage or gone, or another blob has replaced it.
        11 => BlobNotUsed(BlobId),
        /// The command needs a higher format number than the shard has. Holds the needed number.
        12 => FormatNotReached(FormatNumber),
        /// A node runs a release that is too old for the cluster, or for the requested format. Holds the node's id.
        13 => ReleaseTooOld(NodeId),

        20 => PreconditionFailed(Nothing),
        /// The key has no version, but the request needs one.
        21 => NoSuchKey(Nothing),
        /// The key has no version with this id.
        22 => NoSuchVersion(Nothing),
        /// The version is not the one that the sender read. The sender must read it again and re-evaluate the request.
        23 => SourceChanged(Nothing),
        24 => Locked(Nothing),
        25 => ObjectLockOff(Nothing),
        /// The version is a delete marker. It has no properties to change.
        26 => IsDeleteMarker(Nothing),
        /// Appends work only in buckets without versioning.
        27 => VersionedBucket(Nothing),
        /// The append does not begin at the end of the object. Holds the object's size.
        28 => InvalidWriteOffset(u64),
        /// The object has reached the maximum number of appends.
        29 => TooManyAppends(Nothing),

        30 => NoSuchUpload(Nothing),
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
        36 => UploadExists(Nothing),
        /// The two keys of a rename lie in different shards.
        37 => KeysApart(Nothing),

        /// The bucket has versions or delete markers.
        40 => BucketNotEmpty(Nothing),
        /// The caller already owns a bucket with this name.
        41 => BucketOwnedByYou(BucketScope),
        /// Another account owns a bucket with this name.
        42 => BucketExists(Nothing),
        43 => NoSuchBucket(Nothing),
        /// The state of the bucket does not allow the command.
        44 => BucketBusy(Nothing),
        /// The bucket's configuration has changed since the sender read it. Holds the current version.
        45 => ConfigurationChanged(ConfigVersion),
        /// The shard does not know the bucket, which may have been deleted since the sender looked it up. The sender
        /// must look the bucket up again once the root shard has applied the given log index.
        47 => LookupTooOld(LogIndex),


        /// Newer replicators of the sender's cluster have written to this shard. Holds their epoch.
        55 => OldReplicator(u64),
        /// The sender read the version too long ago. It must read the version again.
        56 => ArrivalTooOld(Nothing),
        /// The sender's clock is ahead of this shard's. The arrival can be repeated later.
        57 => ArrivalTooEarly(Nothing),
        /// Another version has the same id, or the version is not the sender's to change.
        58 => VersionConflict(Nothing),
        /// Arrivals need a bucket with versioning enabled.
        59 => VersioningOff(Nothing),

        /// Another cluster exists already.
        60 => ClusterExists(Nothing),
        /// The node or disk belongs to another cluster, or there is no cluster yet.
        61 => ForeignCluster(Nothing),
        /// The id is already in use, or belonged to a node, disk or bucket that was removed.
        62 => IdTaken(Nothing),
        /// There is no such node or disk.
        63 => NoSuchMember(Nothing),
        /// The map has changed since the sender read it. Holds the current epoch.
        64 => EpochChanged(Epoch),
        /// The member's generation (the number of its start) is not above the recorded one: the member runs on an old
        /// copy of its directory.
        65 => GenerationSeen(Nothing),
        /// The maximum number of open sessions is reached.
        66 => TooManySessions(Nothing),
        67 => NoSuchSession(Nothing),

        /// The bucket's feed has no such reader.
        70 => NoSuchReader(Nothing),
        /// The feed does not have this position: the row was trimmed or cut, or a recovery has lost it. The sender must
        /// read the reader's cursors again.
        71 => UnknownFeedPosition(Nothing),
        /// A rule may still need the reader. Holds the configuration version under which the reader was added.
        72 => ReaderInUse(ConfigVersion),
        /// The reader's gap is newer than the comparison, or than the rules that the comparison used.
        73 => GapChanged(Nothing),
        /// The bucket's feed has the maximum number of readers.
        74 => TooManyReaders(Nothing),

        /// The row exists unexpectedly, or its version differs from the expected one. Holds the current version, or 0
        /// if there is no row.
        80 => VersionDiffers(u64),
        /// There is no such account, user, access key or document.
        81 => NoSuchEntity(Nothing),
        /// Another account has the same name, e-mail address, 12-digit id or namespace.
        82 => AliasTaken(AliasKind),
        /// The account still has users or buckets, or the user still has access keys.
        83 => EntityInUse(Nothing),
        /// The user has reached the limit on access keys.
        84 => TooManyKeys(Nothing),
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Fenced(_) => "the session is fenced and cannot send commands any more",
            Self::BelowRequestFloor(_) => "the request was resolved before and its reply is deleted",
            Self::TooManyReplies(_) => "the session has too many unresolved requests",
            Self::SessionRequired(_) => "the command needs a session and a request number",
            Self::WrongShard(_) => "the key or command belongs to another shard",
            Self::StaleConfiguration(current) => {
                return write!(f, "the request was decided under an older bucket configuration than version {current}");
            }
            Self::BucketSealed(_) => "the bucket is being deleted or is deleted",
            Self::UnknownBucket(_) => "the shard does not know the bucket",
            Self::BlobNotIntroducible(blob) => return write!(f, "blob {blob} cannot be introduced"),
            Self::BlobNotUsed(blob) => return write!(f, "no version or part uses blob {blob} any more"),
            Self::FormatNotReached(format) => {
                return write!(f, "the command needs format {format}: run `cairn cluster upgrade finish` first");
            }
            Self::ReleaseTooOld(node) => {
                return write!(f, "the release of node {} is too old: see `cairn cluster upgrade status`", node.0);
            }
            Self::OutOfBounds(_) => "a value in the command exceeds a limit or is not valid",
            Self::PreconditionFailed(_) => "a condition does not hold",
            Self::NoSuchKey(_) => "the key has no version",
            Self::NoSuchVersion(_) => "the key has no such version",
            Self::SourceChanged(_) => "the version changed since it was read",
            Self::Locked(_) => "retention or a legal hold protects the version",
            Self::ObjectLockOff(_) => "the bucket has no object lock",
            Self::IsDeleteMarker(_) => "the version is a delete marker",
            Self::VersionedBucket(_) => "the bucket has versioning",
            Self::InvalidWriteOffset(size) => {
                return write!(f, "the append does not begin at the object's end, which is at byte {size}");
            }
            Self::TooManyAppends(_) => "the object takes no more appends",
            Self::NoSuchUpload(_) => "no such upload",
            Self::InvalidPart(part) => {
                return write!(f, "part {} does not exist or has another ETag or checksum", part.number);
            }
            Self::InvalidPartOrder(part) => return write!(f, "part {} is out of order", part.number),
            Self::EntityTooSmall(part) => return write!(f, "part {} is too small", part.number),
            Self::PartChanged(part) => return write!(f, "part {} changed since it was read", part.number),
            Self::SizeMismatch(size) => {
                return write!(f, "the parts have {size} bytes in all, which is not the expected size");
            }
            Self::UploadExists(_) => "an upload with this id exists already",
            Self::KeysApart(_) => "the keys lie in different shards",
            Self::BucketNotEmpty(_) => "the bucket is not empty",
            Self::BucketOwnedByYou(_) => "the caller already owns a bucket with this name",
            Self::BucketExists(_) => "another account owns a bucket with this name",
            Self::NoSuchBucket(_) => "no such bucket",
            Self::BucketBusy(_) => "the state of the bucket does not allow the command",
            Self::ConfigurationChanged(current) => {
                return write!(f, "the bucket's configuration changed and now has version {current}");
            }
            Self::LookupTooOld(_) => "the bucket may have been deleted since it was looked up",
            Self::OldReplicator(epoch) => return write!(f, "the replicator was replaced in epoch {epoch}"),
            Self::ArrivalTooOld(_) => "the arrival was sent too long ago, or the sender's clock is behind",
            Self::ArrivalTooEarly(_) => "the arrival lies in the future: the sender's clock is ahead",
            Self::VersionConflict(_) => "another version has this id",
            Self::VersioningOff(_) => "versioning is not enabled for the bucket",
            Self::NoSuchReader(_) => "the bucket's feed has no such reader",
            Self::UnknownFeedPosition(_) => "the bucket's feed does not have this position",
            Self::ReaderInUse(_) => "a replication rule may still need the reader",
            Self::GapChanged(_) => "the reader's gap is newer than the comparison",
            Self::TooManyReaders(_) => "the bucket has the maximum number of replication destinations",
            Self::ClusterExists(_) => "another cluster exists already",
            Self::ForeignCluster(_) => "the node or disk does not belong to this cluster",
            Self::IdTaken(_) => "the id is in use or belongs to something that was removed",
            Self::NoSuchMember(_) => "no such node or disk",
            Self::EpochChanged(epoch) => return write!(f, "the map changed and now has epoch {epoch}"),
            Self::GenerationSeen(_) => {
                "the member's generation was recorded before: it runs on an old copy of its directory"
            }
            Self::TooManySessions(_) => "too many sessions are open",
            Self::NoSuchSession(_) => "no such session",
            Self::VersionDiffers(version) => {
                return write!(f, "the row does not have the expected version; it has version {version}");
            }
            Self::NoSuchEntity(_) => "no such account, user, access key or document",
            Self::AliasTaken(_) => "another account has the same name, e-mail address, id or namespace",
            Self::EntityInUse(_) => "the account still has users or buckets, or the user still has access keys",
            Self::TooManyKeys(_) => "the user has too many access keys",
        };
        f.write_str(text)
    }
}

impl std::error::Error for Refusal {}

impl HasKind for Refusal {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Fenced(_)
            | Self::WrongShard(_)
            | Self::StaleConfiguration(_)
            | Self::UnknownBucket(_)
            | Self::LookupTooOld(_)
            | Self::PartChanged(_)
            | Self::ArrivalTooOld(_)
            | Self::ArrivalTooEarly(_)
            | Self::SourceChanged(_) => ErrorKind::Unavailable,
            Self::BelowRequestFloor(_) => ErrorKind::Unknown,
            Self::TooManyReplies(_) | Self::TooManySessions(_) => ErrorKind::Busy,
            Self::SessionRequired(_) | Self::BlobNotIntroducible(_) => ErrorKind::Bug,
            Self::OutOfBounds(_)
            | Self::InvalidPart(_)
            | Self::InvalidPartOrder(_)
            | Self::EntityTooSmall(_)
            | Self::SizeMismatch(_)
            | Self::ObjectLockOff(_)
            | Self::IsDeleteMarker(_)
            | Self::VersionedBucket(_)
            | Self::VersioningOff(_)
            | Self::InvalidWriteOffset(_)
            | Self::TooManyAppends(_)
            | Self::TooManyReaders(_)
            | Self::KeysApart(_) => ErrorKind::Invalid,
            Self::Locked(_) | Self::ForeignCluster(_) => ErrorKind::Denied,
            Self::BucketSealed(_)
            | Self::BlobNotUsed(_)
            | Self::NoSuchKey(_)
            | Self::NoSuchVersion(_)
            | Self::NoSuchUpload(_)
            | Self::NoSuchBucket(_)
            | Self::NoSuchMember(_)
            | Self::NoSuchReader(_)
            | Self::NoSuchSession(_)
            | Self::NoSuchEntity(_) => ErrorKind::NotFound,
            Self::PreconditionFailed(_)
            | Self::UploadExists(_)
            | Self::OldReplicator(_)
            | Self::VersionConflict(_)
            | Self::FormatNotReached(_)
            | Self::ReleaseTooOld(_)
            | Self::BucketNotEmpty(_)
            | Self::BucketOwnedByYou(_)
            | Self::BucketExists(_)
            | Self::BucketBusy(_)
            | Self::ConfigurationChanged(_)
            | Self::ClusterExists(_)
            | Self::IdTaken(_)
            | Self::EpochChanged(_)
            | Self::UnknownFeedPosition(_)
            | Self::ReaderInUse(_)
            | Self::GapChanged(_)
            | Self::GenerationSeen(_)
            | Self::VersionDiffers(_)
            | Self::AliasTaken(_)
            | Self::EntityInUse(_)
            | Self::TooManyKeys(_) => ErrorKind::Conflict,
        }
    }
}
