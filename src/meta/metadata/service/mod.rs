//! The interface of a metadata node, its client and its handler.
//!
//! # Invariants
//! After [`ServiceError::Unknown`] the call may have taken effect. After any other error it has not.

mod calls;
mod directory;
mod error;
mod handler;
mod health;
mod remote;
mod rights;
mod status;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_catalog::command::Command;
use cairn_catalog::query::Query;
use cairn_catalog::reply::Reply;
use cairn_runtime::Instant;
use cairn_types::{LogIndex, ShardId};

pub use calls::{
    Answered, ChangeMembersCall, ExportAnswer, ExportCall, ExportStep, HelloAnswer, HelloCall, HostCall,
    JoinClusterAnswer, JoinClusterCall, MemberChange, RenewAnswer, RenewCall, RowRecord, SnapshotAnswer, SnapshotCall,
    SnapshotMetaRecord, SubmitCall, TransferCall, VoterChange,
};
pub use directory::Directory;
pub use error::ServiceError;
pub use handler::MetadataHandler;
pub use health::{
    DiskHealth, DiskReport, DomainNeeded, EndangeredBlobs, FillReport, Health, NodeHealth, Notice, PlaceName,
    RebuildProgress, Redundancy, ReportAnswer, ReportCall, RoomNeeded, SilentShards, StuckBlob, TooManyMissing,
    VoterNeeded, Wait, WaitReason,
};
pub use remote::RemoteMetadata;
pub use rights::{identity_of, known_peers};
pub use status::{DigestAt, MemberStatus, NodeStatus, ShardCopy, ShardStatus};

use crate::raft::{AppendAnswer, AppendCall, VoteAnswer, VoteCall};

/// Name of the service in method paths.
pub const SERVICE_NAME: &str = "metadata";

/// A metadata node, in this process or in another.
///
/// # Cancel safety
/// Dropping a call loses its answer; the call may still take effect.
#[async_trait]
pub trait MetadataService: Send + Sync + 'static {
    /// Proposes a command, and answers once it is applied. Only the shard's leader does this; it also sets the
    /// command's timestamp.
    async fn submit(&self, shard: ShardId, command: Arc<Command>, deadline: Instant) -> Result<Reply, ServiceError>;
    /// Answers a query with a linearizable read of the shard's state. Only the leader does this.
    async fn query(&self, shard: ShardId, query: Arc<Query>, deadline: Instant) -> Result<Answered, ServiceError>;
    /// Renews a session, so that it is not fenced. Only the leader of the root shard does this.
    async fn renew(&self, call: RenewCall, deadline: Instant) -> Result<RenewAnswer, ServiceError>;
    /// Returns for each shard the log index of the oldest read that any session has open. Only the root's leader does
    /// this. A new leader first waits until every session has had time to report its reads.
    async fn oldest_reads(&self, deadline: Instant) -> Result<BTreeMap<ShardId, LogIndex>, ServiceError>;
    /// Accepts a storage node's report and returns the work assigned to that node. Only the root's leader does this.
    async fn report(&self, call: ReportCall, deadline: Instant) -> Result<ReportAnswer, ServiceError>;
    /// Returns the healer's summary. Only the root's leader does this, and only after its healer has made a summary.
    async fn health(&self, deadline: Instant) -> Result<Health, ServiceError>;
    /// Returns the status of the node and its shards.
    async fn status(&self, deadline: Instant) -> Result<NodeStatus, ServiceError>;
    /// Records that another metadata node has started. Refuses the call if that node runs on an old copy of its
    /// directory.
    async fn hello(&self, call: HelloCall, deadline: Instant) -> Result<HelloAnswer, ServiceError>;
    /// Makes a node with an empty directory join a cluster as a metadata node.
    async fn join(&self, call: JoinClusterCall, deadline: Instant) -> Result<JoinClusterAnswer, ServiceError>;
    /// Starts or stops hosting a member of a shard.
    async fn host(&self, call: HostCall, deadline: Instant) -> Result<(), ServiceError>;
    /// Changes the members of a shard, and answers once the change is committed. Only the shard's leader does this.
    async fn change_members(&self, call: ChangeMembersCall, deadline: Instant) -> Result<(), ServiceError>;
    /// Raft's AppendEntries.
    async fn append(&self, call: AppendCall, deadline: Instant) -> Result<AppendAnswer, ServiceError>;
    /// Raft's RequestVote.
    async fn vote(&self, call: VoteCall, deadline: Instant) -> Result<VoteAnswer, ServiceError>;
    /// Returns whether a vote would be granted; changes nothing.
    async fn pre_vote(&self, call: VoteCall, deadline: Instant) -> Result<VoteAnswer, ServiceError>;
    /// Receives a piece of a snapshot (a copy of all rows of a shard).
    async fn snapshot(&self, call: SnapshotCall, deadline: Instant) -> Result<SnapshotAnswer, ServiceError>;
    /// Takes a step of copying a shard for a backup.
    async fn export(&self, call: ExportCall, deadline: Instant) -> Result<ExportAnswer, ServiceError>;
    /// Handles a leader's request to hand the leadership to another member.
    async fn transfer(&self, call: TransferCall, deadline: Instant) -> Result<(), ServiceError>;
}
