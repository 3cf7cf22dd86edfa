//! Settings that an operator may tune.

use std::time::Duration;

use cairn_catalog::format::Release;
use cairn_types::MIB;

use crate::limits::{FLUSH_INTERVAL, HEARTBEAT, LEASE, LOG_BYTES_BEFORE_FLUSH, PROPOSED_BYTES_MAX, REPLACE_AFTER};
use crate::root::MetadataCopies;

#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// Size of each file of the log.
    pub log_file_bytes: u64,
    /// The node flushes its rows to disk early when the log entries in memory exceed this many bytes.
    pub log_bytes_before_flush: u64,
    /// Time between two flushes of a node that writes little.
    pub flush_interval: Duration,
    /// Number of entries that stay in the log although the rows that they changed are already on disk.
    pub entries_kept: u64,
    /// Maximum total size of the commands that are accepted but not answered yet.
    pub proposed_bytes_max: u64,
    /// Commands that add data are refused when the log has fewer free bytes than this.
    pub log_reserve_bytes: u64,
    /// Space for the feeds of all shards of the node. `None` means a tenth of the node's disk.
    pub feed_bytes_max: Option<u64>,
    /// Time between two heartbeats of a leader.
    pub heartbeat: Duration,
    /// Time without a renewal after which a session is fenced.
    pub lease: Duration,
    /// Time without a sign of life after which a voter is replaced.
    pub replace_after: Duration,
    pub copies: MetadataCopies,
    /// The failure domain of the node; empty if it has none.
    pub zone: String,
    /// The release that the node acts as. Only tests change it.
    pub release: Release,
    /// Whether the node's directory is a copy for a rehearsal.
    pub is_rehearsal: bool,
}

impl Default for NodeSettings {
    fn default() -> Self {
        Self {
            log_file_bytes: 64 * MIB,
            log_bytes_before_flush: LOG_BYTES_BEFORE_FLUSH,
            flush_interval: FLUSH_INTERVAL,
            entries_kept: crate::limits::ENTRIES_KEPT,
            proposed_bytes_max: PROPOSED_BYTES_MAX,
            log_reserve_bytes: crate::limits::LOG_RESERVE_BYTES,
            feed_bytes_max: None,
            heartbeat: HEARTBEAT,
            lease: LEASE,
            replace_after: REPLACE_AFTER,
            copies: MetadataCopies::Auto,
            zone: String::new(),
            release: Release::Current,
            is_rehearsal: false,
        }
    }
}
