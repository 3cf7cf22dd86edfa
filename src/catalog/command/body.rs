//! The list of all commands.

use cairn_types::record::record_choice;
use cairn_types::{FormatNumber, RegionNumber};

use super::arrival::{
    AbortArrivingUpload, Arrive, ArrivePart, ArriveRemoval, BeginArrivingUpload, ForgetRemoval, NoteRemoval,
};
use super::bucket::{
    CreateBucket, FinishDeleteBucket, ForgetBuckets, RecordConfiguration, SealBucket, SetBucketDocument, SetBucketState,
};
use super::feed::{AddReader, AdvanceReader, CutFeed, NoteComparison, OpenGap, RemoveReader};
use super::garbage::{FragmentNote, GarbageDone, ReplaceBlob, UnrollGarbage};
use super::identity::{
    DeleteAccessKey, DeleteAccount, DeleteUser, PutAccessKey, PutAccount, PutIdentityDocument, PutUser,
};
use super::members::{
    HoldNode, InitCluster, NoteDisks, RecordGeneration, RegisterDisk, RegisterNode, RevokeCertificate, SetDiskState,
    SetMaps, SetNodeState,
};
use super::multipart::{AbortUpload, CompleteUpload, CreateUpload, PublishPart};
use super::object::{AppendObject, DeleteObject, PublishVersion, RenameObject, ReplaceMetadata, UpdateVersion};
use super::region::{PutRegionDocument, ReportReplicator};
use super::session::{CloseSession, Fence, FenceSessions, OpenSession, RenewSession, ResolveBlobs};
use crate::rows::{RangeRow, ReleaseInfo};

record_choice! {
    /// The action of a command. Commands 1–19 go to any shard. Commands 20–59 go to data shards (those with object keys).
    /// All higher commands go to the root shard. There are two exceptions: `Fence` goes only to data shards, and
    /// `ForgetBuckets` to any shard. A shard refuses commands meant for another kind of shard.
    pub enum CommandBody {
        /// Does nothing. The reply shows whether the session is fenced.
        1 => Noop,
        2 => Fence(Fence),
        /// Records that a member of the shard has started.
        3 => RecordGeneration(RecordGeneration),
        /// Declares that the session will no longer add certain blobs to the metadata.
        4 => ResolveBlobs(ResolveBlobs),
        /// Raises the shard's format number. Every member must run a release that knows the new format.
        5 => RaiseFormat(FormatNumber),
        /// Sets the region number that new versions get.
        6 => SetRegionNumber(RegionNumber),
        /// Only upgrade tests send this command. It belongs to the "stand-in", a build that acts as the next release.
        19 => StandIn,
        20 => PublishVersion(Box<PublishVersion>),
        /// Replaces the metadata of an object and keeps its body.
        21 => ReplaceMetadata(Box<ReplaceMetadata>),
        /// Deletes a key or one version.
        22 => DeleteObject(Box<DeleteObject>),
        /// Changes tags, ACL, lock or encryption key of a version in place.
        23 => UpdateVersion(Box<UpdateVersion>),
        24 => AppendObject(Box<AppendObject>),
        /// Moves an object to another key.
        25 => RenameObject(Box<RenameObject>),
        /// Merges a version that comes from another bucket.
        26 => Arrive(Box<Arrive>),
        /// Removes a version that was removed in another bucket.
        27 => ArriveRemoval(Box<ArriveRemoval>),
        /// Marks or deletes a removal row that is no longer needed.
        28 => ForgetRemoval(Box<ForgetRemoval>),
        /// Marks a replica whose source has removed the version.
        120 => NoteRemoval(Box<NoteRemoval>),
        /// Begins a multipart upload.
        30 => CreateUpload(Box<CreateUpload>),
        /// Publishes a part of an upload.
        31 => PublishPart(Box<PublishPart>),
        /// Creates a version from parts of an upload.
        32 => CompleteUpload(Box<CompleteUpload>),
        /// Aborts an upload.
        33 => AbortUpload(AbortUpload),
        /// Begins or resumes the transfer of a large version from another bucket.
        34 => BeginArrivingUpload(Box<BeginArrivingUpload>),
        35 => ArrivePart(Box<ArrivePart>),
        36 => AbortArrivingUpload(Box<AbortArrivingUpload>),
        /// Records a bucket's configuration version.
        40 => RecordConfiguration(RecordConfiguration),
        41 => SealBucket(SealBucket),
        /// Removes the remaining rows of deleted buckets.
        42 => ForgetBuckets(ForgetBuckets),
        /// Adds a reader to a bucket's feed.
        43 => AddReader(Box<AddReader>),
        44 => RemoveReader(RemoveReader),
        /// Gives a new shard the range of its object keys.
        45 => SetRange(RangeRow),
        /// Records that a feed's reader might miss changes, so that the bucket must be compared with its destination.
        46 => OpenGap(OpenGap),
        /// Records the progress or the result of a comparison between a bucket and its destination.
        47 => NoteComparison(NoteComparison),
        /// Removes the rows of runs whose fragments are deleted.
        50 => GarbageDone(GarbageDone),
        /// Splits a garbage row into smaller rows, one step at a time. The row stands for a whole upload or bucket.
        51 => UnrollGarbage(UnrollGarbage),
        /// Records that a fragment is no longer missing.
        52 => ClearDegraded(FragmentNote),
        /// Records a reader's progress, and removes the feed rows that all readers have passed.
        53 => AdvanceReader(Box<AdvanceReader>),
        /// Removes the oldest rows of a feed that takes too much space.
        54 => CutFeed(CutFeed),
        /// Records that a fragment is missing.
        55 => MarkDegraded(FragmentNote),
        /// Replaces a blob with a new blob that holds the same bytes.
        56 => ReplaceBlob(Box<ReplaceBlob>),
        /// Creates the cluster.
        60 => InitCluster(Box<InitCluster>),
        61 => RegisterNode(Box<RegisterNode>),
        62 => SetNodeState(SetNodeState),
        63 => RegisterDisk(Box<RegisterDisk>),
        64 => SetDiskState(SetDiskState),
        /// Replaces the map of placement groups, the map of shards, or both.
        65 => SetMaps(SetMaps),
        /// Records which disks are missing.
        66 => NoteDisks(NoteDisks),
        /// Announces planned maintenance on a node.
        67 => HoldNode(HoldNode),
        68 => RevokeCertificate(RevokeCertificate),
        /// Allows fragments to be deleted again after a restore from a backup.
        69 => FinishRestore,
        70 => OpenSession(OpenSession),
        71 => RenewSession(RenewSession),
        /// Ends a session that its process no longer needs.
        72 => CloseSession(CloseSession),
        /// Ends sessions that were not renewed in time.
        73 => FenceSessions(FenceSessions),
        /// Says that a replicator is running, or that it stops.
        74 => ReportReplicator(ReportReplicator),
        /// Creates, replaces or removes a document about linked regions.
        75 => PutRegionDocument(PutRegionDocument),
        /// Makes the root shard refuse storage nodes and gateways that do not know the format of the given release. The
        /// command itself is refused while such a storage node is registered, or such a gateway is running.
        79 => RequireRelease(ReleaseInfo),
        /// Creates a bucket.
        80 => CreateBucket(Box<CreateBucket>),
        /// Sets or removes a sub-resource of a bucket, such as its policy.
        81 => SetBucketDocument(Box<SetBucketDocument>),
        /// Begins or cancels the deletion of a bucket.
        82 => SetBucketState(SetBucketState),
        /// Removes a bucket. The sender must first have sealed it (closed it to writes) in every shard.
        83 => FinishDeleteBucket(FinishDeleteBucket),
        /// Creates or replaces an account.
        90 => PutAccount(Box<PutAccount>),
        /// Creates or replaces a user.
        91 => PutUser(Box<PutUser>),
        92 => DeleteUser(DeleteUser),
        /// Creates or replaces an access key.
        93 => PutAccessKey(Box<PutAccessKey>),
        94 => DeleteAccessKey(DeleteAccessKey),
        /// Creates, replaces or removes an identity document, such as a policy.
        95 => PutIdentityDocument(Box<PutIdentityDocument>),
        96 => DeleteAccount(DeleteAccount),
    }
}

impl CommandBody {
    /// Returns whether the command may change the shard's `ShardContext`, which must then be read again.
    pub fn changes_context(&self) -> bool {
        matches!(self, Self::SetRange(_) | Self::SetRegionNumber(_))
    }
}
