//! Replicates the catalog (the rows that describe buckets, objects and accounts) with Raft. Contains the server for
//! shards, the storage of their logs, and the client that routes calls to the right shard.
//!
//! A [`MetadataNode`] holds members of shards, with one log and one key-value engine for all of them. The leader of the
//! root shard spreads the members over the nodes and replaces lost ones. Other crates query and change the catalog
//! through a [`MetadataClient`]. Writers of objects use a [`WriterSession`], which numbers their commands and blobs.
//!
//! # Invariants
//! The numbers refer to `docs/internals/invariants.md`. R1–R9: the rules of Raft. E1: a command takes effect at most
//! once, even if messages are lost. E4: each key is served by exactly one shard. E5: an acknowledged change of a
//! bucket's configuration applies to every later request. E7: members that have applied the same log index have the
//! same state.
//!
//! # Crash
//! Acknowledged commands are synced in the logs of a majority. Rows are derived from the log, and their copy on disk
//! may lag behind it. So a log entry is purged (deleted) only after the rows that it changed are on disk. If the synced
//! part of a log is damaged, its node is *quarantined*: the node no longer votes or answers.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The meaning of commands (`cairn-catalog`) and the bytes of the log's files (`cairn-journal`).

mod buckets;
mod client;
mod cluster;
mod error;
mod learners;
pub mod limits;
mod log;
mod network;
mod node;
mod permit;
pub mod quota;
mod raft;
pub mod rates;
mod root;
mod root_documents;
mod rounds;
mod service;
mod session;
mod state;

pub use buckets::{NewBucket, create_bucket, delete_bucket, record_configuration, set_bucket_document};
pub use client::{AnswerAt, BackupHeader, BackupPiece, BackupSource, ClockDoubt, MetadataClient, Route};
pub use cluster::{
    CreateClusterError, Founder, MemberError, NewCluster, add_member, create_cluster, draw_region_number,
    remove_member, remove_member_keeping, renumber_region, shards_of,
};
pub use error::MetadataError;
pub use log::OpenLogError;
pub use node::{
    FirstMember, HostedShard, IdentityRecord, MemberFiles, MetadataNode, NodeIdentity, NodeParts, NodeSettings,
    OpenNodeError, RecoverError, Recovered, RecoveredShard, RecoveredShards, Restore, RestoreError, RestoredMember,
    StartError, StoppedLog, StoppedMember, begin_alone, examine_member, give_up_members, preview_recovery,
    read_identity, recover, recover_shards, root_voters,
};
pub use permit::{DeletionPermit, Doubt, Doubts, NoPermit, OutsidePermit, Partner};
pub use raft::{
    AppendAnswer, AppendCall, EntryRecord, LogIdRecord, MembershipRecord, PayloadRecord, SenderStart,
    StoredMembershipRecord, VoteAnswer, VoteCall, VoteRecord, VoterSet,
};
pub use root::{
    HealthBoard, MetadataCopies, ReceivedReport, Reports, ShapeFacts, ShapeReader, ShardShape, VoterCount, VoterLack,
    members_for_disks, room_for_member, wanted_shape,
};
pub use root_documents::RootDocuments;
pub use service::{
    Answered, ChangeMembersCall, DigestAt, Directory, DiskHealth, DiskReport, DomainNeeded, EndangeredBlobs,
    ExportAnswer, ExportCall, ExportStep, FillReport, Health, HelloAnswer, HelloCall, HostCall, JoinClusterAnswer,
    JoinClusterCall, MemberChange, MemberStatus, MetadataHandler, MetadataService, NodeHealth, NodeStatus, Notice,
    PlaceName, RebuildProgress, Redundancy, RemoteMetadata, RenewAnswer, RenewCall, ReportAnswer, ReportCall,
    RoomNeeded, RowRecord, SERVICE_NAME, ServiceError, ShardCopy, ShardStatus, SilentShards, SnapshotAnswer,
    SnapshotCall, SnapshotMetaRecord, StuckBlob, SubmitCall, TooManyMissing, TransferCall, VoterChange, VoterNeeded,
    Wait, WaitReason, identity_of, known_peers,
};
pub use session::{BlobTicket, OpenRead, SessionOwner, WriterSession};

#[cfg(test)]
mod simulation;
