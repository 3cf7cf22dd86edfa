//! Gives each command the type of its reply, so that callers need not look into [`Reply`].

use cairn_types::{DiskId, FormatNumber, NodeId, RegionNumber, SessionId, UploadId};

use super::{
    AbortArrivingUpload, AbortUpload, AddReader, AdvanceReader, AppendObject, Arrive, ArrivePart, ArriveRemoval,
    BeginArrivingUpload, CloseSession, CommandBody, CompleteUpload, CreateBucket, CreateUpload, CutFeed,
    DeleteAccessKey, DeleteAccount, DeleteObject, DeleteUser, Fence, FenceSessions, FinishDeleteBucket, ForgetBuckets,
    ForgetRemoval, FragmentNote, GarbageDone, HoldNode, InitCluster, NoteComparison, NoteDisks, NoteRemoval, OpenGap,
    OpenSession, PublishPart, PublishVersion, PutAccessKey, PutAccount, PutIdentityDocument, PutRegionDocument,
    PutUser, RecordConfiguration, RecordGeneration, RegisterDisk, RegisterNode, RemoveReader, RenameObject,
    RenewSession, ReplaceBlob, ReplaceMetadata, ReportReplicator, ResolveBlobs, RevokeCertificate, SealBucket,
    SetBucketDocument, SetBucketState, SetDiskState, SetMaps, SetNodeState, UnrollGarbage, UpdateVersion,
};
use crate::reply::{Arrived, BucketChanged, Completed, Deleted, PartPublished, Published, Reply, ReplyValue, Stepped};
use crate::rows::{RangeRow, ReleaseInfo, ReplicatorRoster};

/// A command that knows the type of its reply.
pub trait TypedCommand {
    type Reply: ReplyValue;

    fn into_body(self) -> CommandBody;
}

/// See [`CommandBody::Noop`].
#[derive(Clone, Debug)]
pub struct Noop;

/// See [`CommandBody::StandIn`].
#[derive(Clone, Debug)]
pub struct StandIn;

/// See [`CommandBody::FinishRestore`].
#[derive(Clone, Debug)]
pub struct FinishRestore;

/// See [`CommandBody::RaiseFormat`].
#[derive(Clone, Debug)]
pub struct RaiseFormat(pub FormatNumber);

/// See [`CommandBody::SetRegionNumber`].
#[derive(Clone, Debug)]
pub struct SetRegionNumber(pub RegionNumber);

/// See [`CommandBody::SetRange`].
#[derive(Clone, Debug)]
pub struct SetRange(pub RangeRow);

/// See [`CommandBody::RequireRelease`].
#[derive(Clone, Debug)]
pub struct RequireRelease(pub ReleaseInfo);

/// See [`CommandBody::MarkDegraded`].
#[derive(Clone, Debug)]
pub struct MarkDegraded(pub FragmentNote);

/// See [`CommandBody::ClearDegraded`].
#[derive(Clone, Debug)]
pub struct ClearDegraded(pub FragmentNote);

/// Implements [`TypedCommand`]. A line names a variant of [`CommandBody`] and the type of its reply. The command's type
/// has the name of the variant. `(command)` means that the variant holds the whole command; `(command.0)` means that it
/// holds the command's only field.
macro_rules! typed_commands {
    ($($name:ident $(($this:ident $(.$field:tt)?))? => $reply:ty,)+) => {$(
        impl TypedCommand for $name {
            type Reply = $reply;

            fn into_body(self) -> CommandBody {
                CommandBody::$name $(({ let $this = self; $this $(.$field)?.into() }))?
            }
        }
    )+};
}

typed_commands! {
    Noop => (),
    Fence(command) => (),
    RecordGeneration(command) => (),
    ResolveBlobs(command) => (),
    RaiseFormat(command.0) => (),
    SetRegionNumber(command.0) => (),
    StandIn => (),
    PublishVersion(command) => Published,
    ReplaceMetadata(command) => Published,
    DeleteObject(command) => Deleted,
    UpdateVersion(command) => Published,
    AppendObject(command) => Published,
    RenameObject(command) => Published,
    Arrive(command) => Arrived,
    ArriveRemoval(command) => Arrived,
    ForgetRemoval(command) => Stepped,
    NoteRemoval(command) => Arrived,
    CreateUpload(command) => (),
    PublishPart(command) => PartPublished,
    CompleteUpload(command) => Completed,
    AbortUpload(command) => (),
    BeginArrivingUpload(command) => UploadId,
    ArrivePart(command) => (),
    AbortArrivingUpload(command) => (),
    RecordConfiguration(command) => (),
    SealBucket(command) => (),
    ForgetBuckets(command) => (),
    AddReader(command) => (),
    RemoveReader(command) => Stepped,
    SetRange(command.0) => (),
    OpenGap(command) => (),
    NoteComparison(command) => (),
    GarbageDone(command) => (),
    UnrollGarbage(command) => Stepped,
    ClearDegraded(command.0) => (),
    AdvanceReader(command) => (),
    CutFeed(command) => (),
    MarkDegraded(command.0) => (),
    ReplaceBlob(command) => (),
    InitCluster(command) => (),
    RegisterNode(command) => NodeId,
    SetNodeState(command) => (),
    RegisterDisk(command) => DiskId,
    SetDiskState(command) => (),
    SetMaps(command) => (),
    NoteDisks(command) => (),
    HoldNode(command) => (),
    RevokeCertificate(command) => (),
    FinishRestore => (),
    OpenSession(command) => SessionId,
    RenewSession(command) => (),
    CloseSession(command) => (),
    FenceSessions(command) => (),
    ReportReplicator(command) => ReplicatorRoster,
    PutRegionDocument(command) => Option<u64>,
    RequireRelease(command.0) => (),
    CreateBucket(command) => BucketChanged,
    SetBucketDocument(command) => BucketChanged,
    SetBucketState(command) => BucketChanged,
    FinishDeleteBucket(command) => (),
    PutAccount(command) => u64,
    PutUser(command) => u64,
    DeleteUser(command) => (),
    PutAccessKey(command) => u64,
    DeleteAccessKey(command) => (),
    PutIdentityDocument(command) => Option<u64>,
    DeleteAccount(command) => (),
}

/// For a caller that chooses among several kinds of command at run time.
impl TypedCommand for CommandBody {
    type Reply = Reply;

    fn into_body(self) -> CommandBody {
        self
    }
}
