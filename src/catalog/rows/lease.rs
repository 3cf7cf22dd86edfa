//! The registry of sessions: rows of the root shard.

use std::collections::BTreeMap;

use cairn_types::record::record;
use cairn_types::{LogIndex, NodeId, ShardId, UnixMillis};

use super::format::ReleaseInfo;

record! {
    /// A registered session. The root shard's leader tracks the expiry of the lease in memory. This row lets the
    /// session survive a change of leader.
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
