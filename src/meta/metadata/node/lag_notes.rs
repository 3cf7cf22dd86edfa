//! Lets a learner record that its sole voter has gone on without it, so that a recovery can warn of the loss.
//!
//! The voter names its last applied entry in each call. While the learner is in step, it has that entry, and writes no
//! note. A learner that the voter cannot reach, or whose disk hangs, writes none either. So a note proves a lag, but
//! the absence of a note proves nothing.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use cairn_runtime::select::{Either, select};
use cairn_types::{LogIndex, ShardId};

use super::identity::LagNote;
use super::{Node, Shard};
use crate::limits::LAG_NOTE_PAUSE;

/// Writes new notes to the identity file, until shutdown.
pub(super) async fn run(node: Arc<Node>) {
    let context = node.context.clone();
    let mut stored = BTreeMap::new();
    loop {
        let news = async {
            // The wait cannot fail: `node` holds the sender.
            let _ = node.lags.subscribe().wait_for(|lags| *lags != stored).await;
        };
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), news).await {
            return;
        }
        let lags = node.lags.borrow().clone();
        match node.store_lags(&lags).await {
            Ok(()) => stored = lags,
            // The voter reports this learner as behind, so the operator knows already.
            Err(error) => tracing::debug!(%error, "cannot record that this learner is behind"),
        }
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), context.clock.sleep(LAG_NOTE_PAUSE)).await
        {
            return;
        }
    }
}

impl Node {
    /// Notes that the sole voter of `shard` has applied the entry `applied`, if this node does not have it durably.
    pub(super) fn note_lag(&self, shard: &Shard, applied: LogIndex) {
        if applied == LogIndex(0) {
            return;
        }
        let durable = shard.raft.watch_log_progress().get().and_then(|flushed| flushed.last_log_id);
        if durable.map_or(0, |id| id.index()) < applied.0 {
            self.lags.send_modify(|lags| {
                let known = lags.entry(shard.id).or_default();
                *known = applied.max(*known);
            });
        }
    }

    async fn store_lags(&self, lags: &BTreeMap<ShardId, LogIndex>) -> io::Result<()> {
        let _changing = self.changing.lock().await;
        let mut identity = self.identity.lock().clone().expect("only a node with an identity starts");
        identity.lags.retain(|note| !lags.contains_key(&note.shard));
        let note = |(shard, applied): (&ShardId, &LogIndex)| LagNote {
            shard: *shard,
            applied: *applied,
            ..LagNote::default()
        };
        identity.lags.extend(lags.iter().map(note));
        self.set_identity(&identity).await
    }
}
