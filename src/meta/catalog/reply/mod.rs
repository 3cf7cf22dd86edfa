//! Replies to commands.

mod refusal;

use cairn_types::record::{record, record_choice, record_enum};
use cairn_types::{
    BucketId, ConfigVersion, DiskId, ForeignId, LogIndex, NodeId, SessionId, UploadId, VersionId, VersionOrder,
};

pub use refusal::{Refusal, SealedBy, WrongPart};

use crate::rows::{AttemptId, BodyFacts, ReplicatorRoster, Slice};

record! {
    /// Identifies a version.
    #[derive(Eq)]
    pub struct Published {
        /// Position among the versions of the key. `order.time` is the last-modified time.
        1 => pub order: VersionOrder,
        /// Whether the version is the null version.
        2 => pub null: bool,
        /// The version id, if a multipart upload reserved it. Otherwise the id is made from `order`.
        3 => pub reserved_id: Option<VersionOrder>,
        /// The version id, if it comes from another store. `reserved_id` is then its handle. Needs format 2.
        4 => pub foreign_id: Option<ForeignId>,
    }
}

impl Published {
    /// Returns the version id that clients see.
    pub fn id(&self) -> VersionId {
        VersionId::of(self.order, self.null, self.reserved_id, self.foreign_id.as_ref())
    }
}

record! {
    /// Result of a delete. A delete of a missing key or version succeeds.
    #[derive(Eq)]
    pub struct Deleted {
        /// The removed version, or the delete marker that was written; absent if nothing changed.
        1 => pub version: Option<Published>,
        /// Whether `version` is a delete marker.
        2 => pub marker: bool,
        /// True if the command wrote `version` as a new delete marker; false if the command removed `version`.
        3 => pub written: bool,
    }
}

record! {
    #[derive(Eq)]
    pub struct PartPublished {
        /// Identifies this attempt. A client can send the same part number several times.
        1 => pub attempt: AttemptId,
        2 => pub modified: cairn_types::UnixMillis,
    }
}

record! {
    #[derive(Eq)]
    pub struct Completed {
        1 => pub version: Published,
        /// Size, ETag and checksums of the version. A retry gets the values of the first call.
        2 => pub facts: BodyFacts,
    }
}

record! {
    /// Result of a command that does its work in bounded steps.
    #[derive(Eq)]
    pub struct Stepped {
        /// Whether the command must be sent again.
        1 => pub more: bool,
    }
}

record! {
    /// A bucket was created or changed.
    #[derive(Eq)]
    pub struct BucketChanged {
        1 => pub bucket: BucketId,
        /// The bucket's new configuration version.
        2 => pub config_version: ConfigVersion,
        /// Index of the command in the root shard's log.
        3 => pub at: LogIndex,
    }
}

record_enum! {
    /// The effect of RestoreObject.
    pub enum Restoring {
        1 => Started,
        /// An earlier request has started the restore, and the copy is not complete yet.
        2 => InProgress,
        /// The copy exists, and has a new date.
        3 => Extended,
        /// The bytes are not on an archive tier.
        4 => NotArchived,
        /// The tier has lost the bytes, so no restore has begun.
        5 => Lost,
    }
}

record_enum! {
    /// The effect of an *arrival*: a version, change or removal that replication has brought from another bucket.
    pub enum Arrived {
        /// The version was already here, and the arrival brought no newer tags, ACL or lock.
        1 => Unchanged,
        2 => Created,
        /// The version was here, and has taken over newer tags, ACL or lock.
        3 => Changed,
        /// The version is removed: either by this command, or earlier. It has a removal row.
        4 => Removed,
        /// The version is not here, and the command brought no body from which to create it.
        5 => Missing,
    }
}

record_enum! {
    /// The result of one action of a lifecycle rule.
    pub enum ActionOutcome {
        /// The version or upload is gone, or a fact on which the action was decided has changed.
        1 => Changed,
        /// By the shard's clock, the action's date has not come.
        2 => NotDue,
        /// Retention or a legal hold forbids the removal.
        3 => Locked,
        /// A destination of the bucket still waits for the version.
        4 => AwaitsReplication,
        /// A new delete marker hides the version.
        5 => Marked,
        /// The key got a delete marker with the id `null`, which has replaced the null version.
        6 => NullMarked,
        7 => Removed,
        /// The version was a delete marker and the only version of its key.
        8 => LoneMarkerRemoved,
        9 => Aborted,
        /// The version has its new storage class.
        10 => Moved,
    }
}

impl ActionOutcome {
    /// Returns whether the action has taken effect.
    pub fn is_done(self) -> bool {
        !matches!(self, Self::Changed | Self::NotDue | Self::Locked | Self::AwaitsReplication)
    }
}

record_enum! {
    /// The effect of `ImportVersion`, `HideImport` or `RemoveImport`.
    pub enum ImportOutcome {
        1 => Unchanged,
        2 => Created,
        /// The version has got other tags, another ACL or another lock, or its mark has changed.
        3 => Changed,
        4 => Removed,
        /// The version is not here, and the command has brought no body.
        5 => Missing,
        /// A client has written or deleted the key here, and the command would undo that.
        6 => ClientWins,
        /// Another import has changed the key since the sender read it. The sender must read both sides again.
        7 => Outdated,
    }
}

record! {
    /// Result of a command with several lifecycle actions.
    #[derive(Eq)]
    pub struct Acted {
        /// The outcomes of the first actions, at least one. The list ends early at a key of another shard, or when the
        /// command has done enough work. The sender sends the other actions again.
        1 => pub outcomes: Vec<ActionOutcome>,
    }
}

record_choice! {
    pub enum Reply {
        /// The command is done and has no result.
        1 => Done,
        /// The command was refused and changed nothing.
        2 => Refused(Refusal),
        /// A version was written or changed.
        3 => Published(Published),
        /// A key or version was deleted.
        4 => Deleted(Deleted),
        5 => PartPublished(PartPublished),
        6 => Completed(Completed),
        /// A bounded step of a longer job is done.
        7 => Stepped(Stepped),
        /// The list of running replicators, after the report of one of them.
        8 => Replicators(ReplicatorRoster),
        9 => SessionOpened(SessionId),
        10 => NodeRegistered(NodeId),
        11 => DiskRegistered(DiskId),
        /// A bucket was created or changed.
        12 => BucketChanged(BucketChanged),
        /// An account, user, access key or document was stored. Holds its new version.
        13 => DocumentPut(u64),
        105 => Acted(Acted),
        20 => Arrived(Arrived),
        /// The id of the upload that collects the parts of a large version from another bucket.
        21 => ArrivingUpload(UploadId),
        116 => Restoring(Restoring),
        /// The slice of a quota, after it has shrunk.
        135 => Slice(Slice),
        150 => Imported(ImportOutcome),
    }
}

/// The content of any [`Reply`] other than a refusal. [`TypedCommand`](crate::command::TypedCommand) says which content
/// belongs to which command.
pub trait ReplyValue: Sized {
    /// Returns the reply in the form in which a shard stores and sends it.
    fn pack(self) -> Reply;

    /// Returns `None` if `reply` belongs to another kind of command.
    fn unpack(reply: Reply) -> Option<Self>;
}

macro_rules! reply_values {
    ($($variant:ident($type:ty),)+) => {$(
        impl ReplyValue for $type {
            fn pack(self) -> Reply {
                Reply::$variant(self)
            }

            fn unpack(reply: Reply) -> Option<Self> {
                if let Reply::$variant(value) = reply { Some(value) } else { None }
            }
        }
    )+};
}

reply_values! {
    Published(Published),
    Deleted(Deleted),
    PartPublished(PartPublished),
    Completed(Completed),
    Acted(Acted),
    Stepped(Stepped),
    Restoring(Restoring),
    Slice(Slice),
    Replicators(ReplicatorRoster),
    SessionOpened(SessionId),
    NodeRegistered(NodeId),
    DiskRegistered(DiskId),
    BucketChanged(BucketChanged),
    DocumentPut(u64),
    Imported(ImportOutcome),
    Arrived(Arrived),
    ArrivingUpload(UploadId),
}

impl ReplyValue for () {
    fn pack(self) -> Reply {
        Reply::Done
    }

    fn unpack(reply: Reply) -> Option<Self> {
        matches!(reply, Reply::Done).then_some(())
    }
}

/// The new version of a document, or `None` if the command removed the document.
impl ReplyValue for Option<u64> {
    fn pack(self) -> Reply {
        self.map_or(Reply::Done, Reply::DocumentPut)
    }

    fn unpack(reply: Reply) -> Option<Self> {
        match reply {
            Reply::DocumentPut(version) => Some(Some(version)),
            Reply::Done => Some(None),
            _ => None,
        }
    }
}

impl ReplyValue for Reply {
    fn pack(self) -> Reply {
        self
    }

    fn unpack(reply: Reply) -> Option<Self> {
        Some(reply)
    }
}
