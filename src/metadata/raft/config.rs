//! Configuration of Raft.

use std::io;
use std::sync::Arc;

use cairn_types::ShardId;
use openraft::{Config, SnapshotPolicy};

use crate::limits::{APPEND_ENTRIES_MAX, ELECTION_MAX, ELECTION_MIN, HEARTBEAT, RAFT_QUEUE_MAX, SNAPSHOT_TIMEOUT};

/// Returns Raft's configuration for a shard.
pub(crate) fn raft_config(shard: ShardId) -> io::Result<Arc<Config>> {
    let millis = |duration: std::time::Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: shard.to_string(),
        heartbeat_interval: millis(HEARTBEAT),
        election_timeout_min: millis(ELECTION_MIN),
        election_timeout_max: millis(ELECTION_MAX),
        install_snapshot_timeout: millis(SNAPSHOT_TIMEOUT),
        max_payload_entries: APPEND_ENTRIES_MAX,
        // A member gets a snapshot only if its next entries have been purged from the log.
        replication_lag_threshold: APPEND_ENTRIES_MAX,
        // `node/flush.rs` triggers the snapshots.
        snapshot_policy: SnapshotPolicy::Never,
        // `node/flush.rs` purges the log.
        max_in_snapshot_log_to_keep: u64::MAX,
        purge_batch_size: 1,
        api_channel_size: Some(RAFT_QUEUE_MAX),
        // Waiting for more commands to fill a batch would delay every write.
        api_batch_linger_ms: 0,
        enable_pre_vote: Some(true),
        // A restarted leader no longer knows which entries are committed. It must be elected again.
        enable_leader_restore: Some(false),
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(io::Error::other)
}
