//! Tells a slow leader from a lost one.
//!
//! When an answer is late, the caller leaves its call open and asks the node for its status, which needs no sync. The
//! caller keeps waiting while the node leads with a majority and still has the call's entry to commit. So a command is
//! proposed once however slow the disks are, and a dead leader is given up as early as without these checks.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_runtime::Instant;
use cairn_types::{LogIndex, NodeId, ShardId};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::MetadataClient;
use super::attempts::Attempts;
use crate::limits::{LEADER_CHECK_INTERVAL, SLOW_LEADER_SILENCE_MAX};
use crate::service::NodeStatus;

/// The last status of each node, which all waiting calls share. A node's lock is held while the node is asked.
#[derive(Default)]
pub(super) struct LeaderChecks(Mutex<BTreeMap<NodeId, Arc<tokio::sync::Mutex<Option<Check>>>>>);

struct Check {
    asked: Instant,
    /// `None` if the node did not answer.
    status: Option<NodeStatus>,
}

/// The log of a leader that has a majority.
struct LeaderLog {
    last: LogIndex,
    committed: LogIndex,
}

impl MetadataClient {
    /// Waits until the caller should give up an attempt that `node` has not answered yet. This is the time `until`,
    /// unless the node waits for disks.
    pub(super) fn outwait<'a>(
        &'a self,
        node: NodeId,
        attempts: &'a mut Attempts,
        mut until: Instant,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let (clock, shard) = (&self.0.context.clock, attempts.shard());
            // The call's entry is at or before the end of the log that the first check finds. If that end is committed
            // and no answer comes, then the answer is lost.
            let mut awaited = None;
            while clock.now() < until {
                if let Ok(Some(log)) = clock.until(until, self.leader_log(node, shard, until)).await
                    && log.committed < *awaited.get_or_insert(log.last)
                {
                    let now = clock.now();
                    self.0.leaders.found(shard, Some(node));
                    attempts.note_slow_disks(now);
                    until = until.max(now + SLOW_LEADER_SILENCE_MAX).min(attempts.deadline_max());
                }
                clock.sleep_until(until.min(clock.now() + LEADER_CHECK_INTERVAL)).await;
            }
        })
    }

    /// Returns the state of the log of `shard`, if `node` leads the shard with a majority.
    async fn leader_log(&self, node: NodeId, shard: ShardId, deadline: Instant) -> Option<LeaderLog> {
        let clock = &self.0.context.clock;
        let called = clock.now();
        let shared = Arc::clone(self.0.leader_checks.0.lock().entry(node).or_default());
        let mut check = shared.lock().await;
        if check.as_ref().is_none_or(|check| check.asked + LEADER_CHECK_INTERVAL / 2 < called) {
            let asked = clock.now();
            *check = Some(Check { asked, status: self.0.directory.get(node)?.status(deadline).await.ok() });
        }
        let status = check.as_ref()?.status.as_ref()?;
        let led = status.shards.iter().find(|led| led.shard == shard && led.has_majority)?;
        Some(LeaderLog { last: led.last, committed: led.committed })
    }
}
