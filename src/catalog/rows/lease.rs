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
        /// For each shard, the log index of the session's oldest open read. Data that became garbage after this index
        /// is kept until the read ends.
        5 => pub oldest_reads: BTreeMap<ShardId, LogIndex>,
        /// Release of the process. Gateways that share a name are one node, but may run different releases.
        6 => pub release: ReleaseInfo,
    }
}
