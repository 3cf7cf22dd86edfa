//! Calls to a metadata node, and their answers (docs/internals/formats/metadata-messages.md).
//!
//! A node's *generation* is a number that grows with each start of the node. A *snapshot* is a copy of all rows of a
//! shard, which the leader sends to another member.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::Command;
use cairn_catalog::query::{Answer, Query};
use cairn_catalog::rows::{ClockRow, RangeRow};
use cairn_types::record::{record, record_choice};
use cairn_types::{ClusterId, Digest128, Generation, LogIndex, NodeId, SessionId, ShardId};

use crate::raft::{LogIdRecord, SenderStart, StoredMembershipRecord, VoteRecord};
use crate::rates::{RateDemand, RateShares};

record! {
    /// Proposes a command.
    pub struct SubmitCall {
        1 => pub shard: ShardId,
        /// The command without its timestamp, which the leader adds.
        2 => pub command: Command,
    }
}

record! {
    /// Sends a query to a shard.
    pub struct QueryCall {
        1 => pub shard: ShardId,
        2 => pub query: Query,
    }
}

record! {
    /// The answer to a query, and the log index of the state from which it was read.
    pub struct Answered {
        1 => pub answer: Answer,
        /// The last command that the answer takes into account.
        2 => pub at: LogIndex,
        /// The leader's clock at this moment. It comes with the answers `Cluster` and `Format`, from format 3 on.
        3 => pub clock: Option<ClockRow>,
    }
}

record! {
    /// Renews a session.
    #[derive(Eq)]
    pub struct RenewCall {
        1 => pub session: SessionId,
        /// For each shard, the log index at which the session's oldest unfinished read looked up its object. The
        /// garbage collector keeps the data that such reads might need.
        2 => pub oldest_reads: BTreeMap<ShardId, LogIndex>,
        /// The parts of their rate limits that accounts want at this gateway. Sent only from format 2 on.
        3 => pub demand: Option<RateDemand>,
    }
}

record! {
    /// Answer to a renewal. A renewal restarts the session's expiry timer, unless the session has already ended.
    #[derive(Eq)]
    pub struct RenewAnswer without unknown {
        /// Whether the session is registered.
        1 => pub is_open: bool,
        /// Present only if the call had a demand, because format 1 refuses unknown fields here.
        2 => pub shares: Option<RateShares>,
    }
}

record! {
    /// For each shard, the log index of the oldest read that any session has open.
    #[derive(Eq)]
    pub struct OldestReads {
        /// Shards without an open read are absent.
        1 => pub reads: BTreeMap<ShardId, LogIndex>,
    }
}

record! {
    /// Tells a peer that the sender has started with a new generation.
    #[derive(Eq)]
    pub struct HelloCall {
        1 => pub cluster: ClusterId,
        2 => pub node: NodeId,
        /// Generation of the sender, which grows with every start.
        3 => pub generation: Generation,
        /// Random bytes that identify this start. They distinguish a retried call from a second process that was
        /// started on an old copy of the directory.
        4 => pub start: Bytes,
        /// The count of renewals that the sender's directory had at this start.
        5 => pub renewals_at_start: u64,
        /// The sender's present count of renewals. The call is a renewal if this count is the higher one.
        6 => pub renewals: u64,
        /// Whether the sender's directory is a copy for a rehearsal.
        7 => pub is_rehearsal: bool,
    }
}

record! {
    /// Confirms that the peer has durably recorded the start that a `HelloCall` announced.
    #[derive(Eq)]
    pub struct HelloAnswer {
        /// The node that answers.
        1 => pub node: NodeId,
        /// Generation of that node.
        2 => pub generation: Generation,
    }
}

record! {
    /// Makes a node a metadata node of a cluster. The node then waits until a leader adds it to a shard.
    #[derive(Eq)]
    pub struct JoinClusterCall {
        1 => pub cluster: ClusterId,
        /// The id that the node gets.
        2 => pub node: NodeId,
        /// Shards that the node creates together with the other nodes in `founders`.
        4 => pub shards: Vec<ShardId>,
        /// The first voters of a new cluster, including this node; empty if the node joins an existing cluster.
        5 => pub founders: Vec<NodeId>,
        /// After a restore from a backup: all metadata nodes with lower ids are excluded for good.
        6 => pub given_up_below: NodeId,
    }
}

record! {
    /// The node now belongs to the cluster.
    #[derive(Eq)]
    pub struct JoinClusterAnswer {
        1 => pub generation: Generation,
    }
}

record! {
    /// Tells a node to start or stop hosting a member of a shard.
    #[derive(Eq)]
    pub struct HostCall {
        1 => pub cluster: ClusterId,
        /// The node for which the call is meant.
        2 => pub recipient: NodeId,
        3 => pub shard: ShardId,
        /// Whether the node holds a member from now on.
        4 => pub is_host: bool,
        /// A log position that shows which of two calls is newer. In a call to start hosting, it is the leader's last
        /// applied entry. In a call to stop, it is an entry that lists the members without this node. If two calls
        /// conflict, the one with the later entry wins, regardless of the order in which they arrive.
        5 => pub at: Option<LogIdRecord>,
    }
}

record! {
    /// Replaces the voters of a shard.
    #[derive(Eq)]
    pub struct VoterChange {
        /// The expected current voters. The shard refuses the change if its voters differ.
        1 => pub from: Vec<NodeId>,
        2 => pub to: Vec<NodeId>,
    }
}

record_choice! {
    /// A change of a shard's members.
    pub enum MemberChange {
        /// Adds a learner (a member that does not vote), which the leader then brings up to date.
        1 => Add(NodeId),
        /// Removes a learner. A node that is no longer a member deletes its copy of the shard.
        2 => Remove(NodeId),
        /// Makes this member the leader.
        3 => Lead(NodeId),
        4 => SetVoters(VoterChange),
        /// Finishes a change of the voters that an earlier leader has begun.
        5 => FinishChange,
    }
}

record! {
    /// Changes the members of a shard.
    pub struct ChangeMembersCall {
        1 => pub shard: ShardId,
        2 => pub change: MemberChange,
    }
}

record! {
    /// Describes a snapshot.
    #[derive(Eq)]
    pub struct SnapshotMetaRecord {
        /// The last entry that the snapshot includes.
        1 => pub applied: Option<LogIdRecord>,
        /// The members as of that entry.
        2 => pub membership: StoredMembershipRecord,
    }
}

record! {
    /// A row of a snapshot.
    #[derive(Eq)]
    pub struct RowRecord without unknown {
        1 => pub key: Bytes,
        2 => pub value: Bytes,
    }
}

record! {
    /// A piece of a snapshot; pieces come in order, one at a time.
    pub struct SnapshotCall {
        1 => pub shard: ShardId,
        2 => pub from: NodeId,
        /// Generation of the sender.
        3 => pub generation: Generation,
        /// Cluster of the sender; a node of another cluster refuses the snapshot.
        4 => pub cluster: ClusterId,
        /// The range of object keys that the shard owns.
        5 => pub range: RangeRow,
        /// The vote that elected the leader.
        6 => pub vote: VoteRecord,
        7 => pub meta: SnapshotMetaRecord,
        /// Random id of this transfer.
        8 => pub transfer: u64,
        /// Number of the piece, from 0.
        9 => pub piece: u64,
        /// Rows, in ascending order over all pieces.
        10 => pub rows: Vec<RowRecord>,
        11 => pub last: bool,
        /// In the last piece: digest of all rows.
        12 => pub digest: Digest128,
        /// The member for which the call is meant.
        13 => pub recipient: NodeId,
        14 => pub start: Option<SenderStart>,
    }
}

record! {
    /// The piece was accepted, or the snapshot was installed.
    #[derive(Eq)]
    pub struct SnapshotAnswer {
        /// The vote of the receiver.
        1 => pub vote: VoteRecord,
    }
}

record_choice! {
    /// A step of copying one shard for a backup.
    pub enum ExportStep {
        /// Opens a view: the shard's rows as they are now, unaffected by later commands. Only the leader does this.
        1 => Open,
        /// Asks whether the deletion of any bucket began after the view was opened. Only buckets with content in the
        /// view count.
        2 => CheckBuckets,
        /// Reads the piece with this number from the view. Pieces are read in order, from 0.
        3 => Read(u64),
    }
}

record! {
    pub struct ExportCall {
        /// Random id of the backup.
        1 => pub backup: u64,
        2 => pub shard: ShardId,
        3 => pub step: ExportStep,
    }
}

record! {
    /// The answer to an [`ExportCall`]. Each step sets only its own fields.
    pub struct ExportAnswer {
        /// The node that keeps the view. The later steps go to this node.
        1 => pub node: NodeId,
        /// The answer to `CheckBuckets`: whether a deletion has begun for any bucket that has content in the view.
        2 => pub has_sealed_bucket: bool,
        3 => pub rows: Vec<RowRecord>,
        4 => pub is_last: bool,
    }
}

record! {
    /// Asks another member to become the leader. The current leader sends this call.
    #[derive(Eq)]
    pub struct TransferCall {
        1 => pub shard: ShardId,
        2 => pub from: NodeId,
        /// Generation of the sender.
        3 => pub generation: Generation,
        /// The vote that elected the leader.
        4 => pub vote: VoteRecord,
        /// The next leader.
        5 => pub to: NodeId,
        /// Last entry that the next leader must have.
        6 => pub last: Option<LogIdRecord>,
        /// The member for which the call is meant.
        7 => pub recipient: NodeId,
    }
}
