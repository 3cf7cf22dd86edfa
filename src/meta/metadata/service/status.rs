//! Status of a node and its shards.

use cairn_catalog::rows::ReleaseInfo;
use cairn_tls::{Identity, Refusals};
use cairn_types::record::record;
use cairn_types::{ClusterId, Digest128, FormatNumber, Generation, LogIndex, NodeId, ShardId};

use crate::raft::{LogIdRecord, VoterSet};
use crate::root::MetadataCopies;

record! {
    /// Progress of a member of a shard, as its leader sees it.
    #[derive(Copy, Eq)]
    pub struct MemberStatus without unknown {
        1 => pub node: NodeId,
        2 => pub is_voter: bool,
        /// Last entry that is known to be durable on this member.
        3 => pub matched: LogIndex,
        /// Number of entries that the member lacks.
        4 => pub lag: u64,
        /// Whether this is the learner of a sole voter, has every acknowledged write, and is awaited by new writes.
        /// Never set before `METADATA_COPIES_FORMAT`, because release 0.2.0 refuses the field.
        5 => pub is_in_step: bool,
    }
}

record! {
    /// A *running digest*: the hash of all writes that a member has applied up to a log index. Members compare these
    /// digests to detect that their rows differ.
    #[derive(Copy, Eq)]
    pub struct DigestAt without unknown {
        1 => pub index: LogIndex,
        2 => pub digest: Digest128,
    }
}

record! {
    /// Status of a shard on one node.
    #[derive(Eq)]
    pub struct ShardStatus {
        1 => pub shard: ShardId,
        /// The shard's leader, if known.
        2 => pub leader: Option<NodeId>,
        3 => pub term: u64,
        /// Last entry in this member's log.
        4 => pub last: LogIndex,
        /// Last entry applied by this member.
        5 => pub applied: LogIndex,
        /// Last entry that is included in the rows on disk.
        6 => pub flushed: LogIndex,
        /// Last entry that was purged from the log.
        7 => pub purged: LogIndex,
        /// All members. Only the leader knows their progress.
        8 => pub members: Vec<MemberStatus>,
        /// Number of times that this member has sent heartbeats to confirm its leadership for reads.
        9 => pub read_rounds: u64,
        /// The most recent digests, which members compare with each other.
        10 => pub digests: Vec<DigestAt>,
        /// Reason why this member has stopped; empty while it runs.
        11 => pub failure: String,
        /// Whether a change of the voters has begun and is not finished.
        12 => pub is_joint: bool,
        /// Whether this member has not heard from a leader yet, or lacks many committed entries, or is stalled.
        15 => pub is_behind: bool,
        /// Whether this member has been stuck for seconds in applying one batch of entries.
        16 => pub is_stalled: bool,
        /// The running digest after the last command that this member has applied.
        20 => pub last_digest: DigestAt,
        /// Last entry that this member knows to be committed.
        110 => pub committed: LogIndex,
        /// Whether this member leads, and a majority has just confirmed that.
        111 => pub has_majority: bool,
        /// Whether this member has neither heard from a leader nor led a majority for `MEMBER_SILENCE_MAX`. Such a
        /// member cannot know how far it is behind.
        120 => pub is_cut_off: bool,
    }
}

record! {
    /// A copy of a shard from which a recovery could continue. Its member need not run.
    #[derive(Eq)]
    pub struct ShardCopy {
        1 => pub shard: ShardId,
        /// Last entry of the copy's log.
        2 => pub last: Option<LogIdRecord>,
        /// The voters as this copy knows them: one set, or two during a change. Empty if the rows were not read yet.
        3 => pub voters: Vec<VoterSet>,
    }
}

record! {
    #[derive(Eq)]
    pub struct NodeStatus {
        /// The node's cluster; empty until the node has joined one.
        1 => pub cluster: ClusterId,
        /// The node's id; 0 until the node has joined a cluster.
        2 => pub node: NodeId,
        /// A number that grows with each start of the node.
        3 => pub generation: Generation,
        /// Whether the node's shards run. They start only after a majority of each shard has recorded the node's new
        /// `generation`. Becomes false again when the node is about to stop.
        4 => pub is_started: bool,
        /// Reason why the node is quarantined (neither votes nor answers); empty if it is not.
        5 => pub quarantine: String,
        6 => pub shards: Vec<ShardStatus>,
        /// Shards of which the node holds a member, including members that have not started.
        7 => pub hosted: Vec<ShardId>,
        /// Addresses of the other metadata nodes that this node knows.
        8 => pub peers: Vec<String>,
        /// Members that were *given up* (excluded from the cluster for good), as far as this node knows.
        9 => pub given_up: Vec<NodeId>,
        /// Whether the node refuses all entries because its device is full.
        10 => pub is_full: bool,
        /// Name in the node's certificate.
        11 => pub name: String,
        /// Whether the node's device has so little space that the node accepts no commands that add data.
        12 => pub is_short: bool,
        20 => pub release: ReleaseInfo,
        /// The format that the node's directory is marked with. A release that knows only older formats refuses to open
        /// the directory.
        21 => pub directory_format: FormatNumber,
        /// After a restore from a backup: all metadata nodes with lower ids are given up.
        40 => pub given_up_below: NodeId,
        /// Serial numbers of the revoked certificates that this node knows of.
        30 => pub revoked: Vec<String>,
        /// Names of removed nodes, as far as this node knows. An example is `storage-3.storage.cairn.internal`.
        31 => pub removed: Vec<String>,
        /// See [`Refusals::node_changes`].
        32 => pub node_changes: u64,
        /// Whether the node has read the roster from the root shard's leader in the last few seconds. The roster lists
        /// the nodes and the revoked certificates.
        33 => pub has_fresh_roster: bool,
        /// Whether the log's syncs have recently taken seconds.
        110 => pub is_log_slow: bool,
        /// Whether the log has waited for a sync for longer than any request waits.
        111 => pub is_log_stuck: bool,
        /// The data directory of a `cairn metadata`. Empty in `cairn server`, and before release 0.3.0.
        120 => pub directory: String,
        /// The shards that the node has finished copying. A quarantined node lists all its shards.
        121 => pub copies: Vec<ShardCopy>,
        /// The node's setting `zone`.
        130 => pub zone: String,
        131 => pub metadata_copies: MetadataCopies,
        /// Size of the files that hold the node's rows, as of its last flush.
        132 => pub rows_bytes: u64,
        /// Free bytes on the node's device beyond its reserve; 0 until they are measured.
        133 => pub room_bytes: u64,
        /// Whether the node's directory is a copy for a rehearsal.
        140 => pub is_rehearsal: bool,
    }
}

/// How much free space a node has for its log. The variants are ordered from the least space to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Space {
    UsedUp,
    Short,
    Enough,
}

impl NodeStatus {
    pub(crate) fn space(&self) -> Space {
        match (self.is_full, self.is_short) {
            (true, _) => Space::UsedUp,
            (false, true) => Space::Short,
            (false, false) => Space::Enough,
        }
    }

    /// Returns whether any member on the node is stalled. The node's other members will stall too, because all share
    /// one key-value engine.
    pub(crate) fn is_stalled(&self) -> bool {
        self.shards.iter().any(|shard| shard.is_stalled)
    }

    /// Returns whether the node's member of `shard` runs and stores new entries. A full or hanging disk stores none. A
    /// stalled member stops storing entries once too many of them wait to be applied.
    pub(crate) fn has_working_member(&self, shard: ShardId) -> bool {
        let works = |member: &ShardStatus| member.shard == shard && member.failure.is_empty() && !member.is_stalled;
        !self.is_full && !self.is_log_stuck && self.shards.iter().any(works)
    }

    /// Returns the certificates and names that the node refuses.
    pub fn refusals(&self) -> Refusals {
        Refusals {
            revoked: self.revoked.iter().filter_map(|serial| serial.parse().ok()).collect(),
            removed: self.removed.iter().filter_map(|name| Identity::from_dns_name(name)).collect(),
            node_changes: self.node_changes,
        }
    }

    pub(super) fn set_refusals(&mut self, refusals: &Refusals) {
        self.revoked = refusals.revoked.iter().map(ToString::to_string).collect();
        self.removed = refusals.removed.iter().map(Identity::dns_name).collect();
        self.node_changes = refusals.node_changes;
    }
}
