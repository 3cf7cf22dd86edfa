//! Sessions: their leases in the root shard, and their state in each shard.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BlobSequence, Generation, LogIndex, NodeId, RequestNumber, SessionId, ShardId, UnixMillis};

use super::number_set::NumberSet;
use super::shard::ReleaseInfo;

record! {
    /// A registered session. Its *lease* is the time for which it stays alive without being renewed. The root shard's
    /// leader tracks the expiry of the lease in memory. This row lets the session survive a change of leader.
    #[derive(Eq)]
    pub struct LeaseRow {
        /// Node that opened the session.
        1 => pub node: NodeId,
        /// Human-readable purpose of the session.
        2 => pub purpose: String,
        3 => pub opened: UnixMillis,
        /// When the lease was last renewed.
        4 => pub renewed: UnixMillis,
        /// For each shard, the log index at which the session's oldest unfinished read began. Data that became garbage
        /// after this index is kept until the read ends.
        5 => pub oldest_reads: BTreeMap<ShardId, LogIndex>,
        /// Release of the process that opened the session. The release in the node's row is not enough: gateways that
        /// share a name count as one node, but may run different releases.
        6 => pub release: ReleaseInfo,
    }
}

record! {
    /// A live session in a shard.
    #[derive(Eq)]
    pub struct SessionRow {
        /// Requests with numbers below this value are finished: their replies are deleted, and retries are refused.
        1 => pub request_floor: RequestNumber,
        /// Blobs with sequence numbers below this value are "resolved": they can no longer be added to the metadata.
        /// The blobs in `blob_exceptions` are exempt.
        2 => pub blob_floor: BlobSequence,
        /// Sequence numbers below `blob_floor` of blobs that the session may still add.
        3 => pub blob_exceptions: NumberSet,
        /// Numbers of the requests whose replies are stored.
        4 => pub replies: NumberSet,
    }
}

impl SessionRow {
    /// Returns whether a blob can no longer be added to the metadata.
    pub fn is_resolved(&self, sequence: BlobSequence) -> bool {
        sequence < self.blob_floor && !self.blob_exceptions.contains(sequence.0)
    }
}

record! {
    /// The horizon of a shard: the boundary between old and new session ids. An old session without a [`SessionRow`] is
    /// fenced (permanently refused).
    #[derive(Copy, Eq)]
    pub struct HorizonRow without unknown {
        /// The shard accepts an unknown session only if its id is at least this value.
        1 => pub horizon: SessionId,
    }
}

record! {
    /// The most recent start of a node, as recorded by a shard.
    #[derive(Eq)]
    pub struct GenerationRow {
        1 => pub generation: Generation,
        /// Random bytes chosen at each start. They matter if a node announces the same generation twice.
        /// Equal bytes mean a retry. Different bytes mean that the node was started from an old copy of its directory.
        2 => pub start: Bytes,
    }
}
