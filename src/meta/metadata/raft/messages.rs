//! Messages between the members of a shard (docs/internals/formats/raft.md). Each call names its shard and its sender.
//! It also carries the sender's *generation*, a number that grows with each start of a node, so that calls from an
//! earlier start can be refused.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{Generation, LogIndex, NodeId, ShardId};

use super::codec::{EntryRecord, LogIdRecord, VoteRecord};

record! {
    /// The sender's present start. With it, a recipient can refuse an old copy of a directory before its `HelloCall`
    /// arrives. Release 0.1.0 does not send it.
    #[derive(Eq)]
    pub struct SenderStart {
        /// The random bytes that identify the start.
        1 => pub id: Bytes,
        /// The count of renewals that the sender's directory had at the start.
        2 => pub renewals: u64,
    }
}

record! {
    /// Raft's AppendEntries: the leader sends log entries, or none as a heartbeat.
    pub struct AppendCall {
        1 => pub shard: ShardId,
        2 => pub from: NodeId,
        /// Generation of the sender.
        3 => pub generation: Generation,
        /// The vote that elected the leader.
        4 => pub vote: VoteRecord,
        /// The entry before the first one sent.
        5 => pub previous: Option<LogIdRecord>,
        /// The last entry that the leader knows to be committed.
        6 => pub committed: Option<LogIdRecord>,
        7 => pub entries: Vec<EntryRecord>,
        /// The member for which the call is meant. If a different node receives the call, it refuses.
        8 => pub recipient: NodeId,
        9 => pub start: Option<SenderStart>,
        /// From a sole voter to its learner: the last entry that the voter may have applied. Otherwise 0.
        10 => pub applied: LogIndex,
    }
}

record! {
    /// Answer to AppendEntries: exactly one of the first four fields is set.
    pub struct AppendAnswer {
        /// All entries were stored.
        1 => pub stored: bool,
        /// Only the entries up to this one are durable so far.
        2 => pub stored_to: Option<LogIdRecord>,
        /// This member's log does not contain the entry `previous`.
        3 => pub conflict: bool,
        /// This member has seen a newer vote than the sender's, so the sender is no longer the leader.
        4 => pub higher_vote: Option<VoteRecord>,
        /// The member has little space for its log: the leader should accept only commands that free space.
        5 => pub short_of_space: bool,
    }
}

record! {
    /// Raft's RequestVote, also used for the pre-vote: a trial election that changes no term.
    pub struct VoteCall {
        1 => pub shard: ShardId,
        2 => pub from: NodeId,
        /// Generation of the sender.
        3 => pub generation: Generation,
        /// The vote that the candidate asks for.
        4 => pub vote: VoteRecord,
        /// Candidate's last entry.
        5 => pub last: Option<LogIdRecord>,
        /// Whether the current leader asked the candidate to take over.
        6 => pub transfer: bool,
        /// The member for which the call is meant.
        7 => pub recipient: NodeId,
        8 => pub start: Option<SenderStart>,
    }
}

record! {
    /// Answer to RequestVote.
    pub struct VoteAnswer {
        /// The vote of this member after the call.
        1 => pub vote: VoteRecord,
        /// Whether this member grants the vote.
        2 => pub granted: bool,
        /// Last entry of this member.
        3 => pub last: Option<LogIdRecord>,
        /// This member has chosen the candidate, and grants the vote as soon as the vote is durable.
        4 => pub is_saving: bool,
    }
}
