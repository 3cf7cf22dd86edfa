//! Sends a leader's heartbeats. Also switches off the timer of openraft (the Raft library) while a member does not need
//! that timer.
//!
//! That timer wakes each member ten times a second, to see whether a heartbeat or an election is due. With 27 members
//! in one process (three for each of nine shards), that would be most of an idle server's work. So the timer runs only
//! while a member hears nothing from its leader. openraft still decides when an election begins.

use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::select::select;
use cairn_runtime::{Clock, Context, Instant, OnExit};
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use crate::limits::HEARTBEAT_DELAY_MAX;
use crate::state::ShardRaft;

pub(super) struct Heartbeats {
    clock: Clock,
    interval: Duration,
    /// When this member last accepted a message of a leader.
    last_heard: Mutex<Option<Instant>>,
}

impl Heartbeats {
    /// Starts a task that ends when the member or the node stops.
    pub(super) fn start(context: &Context, raft: ShardRaft, interval: Duration) -> Arc<Self> {
        let heartbeats = Arc::new(Self { clock: context.clock.clone(), interval, last_heard: Mutex::default() });
        let (running, tasks) = (Arc::clone(&heartbeats), context.tasks.clone());
        context.tasks.spawn("heartbeats", OnExit::Ignore, async move {
            select(tasks.shutdown_requested(), running.run(&raft)).await;
        });
        heartbeats
    }

    pub(super) fn note_leader_message(&self) {
        *self.last_heard.lock() = Some(self.clock.now());
    }

    async fn run(&self, raft: &ShardRaft) {
        while raft.metrics().borrow_watched().running_state.is_ok() {
            let is_leader = raft.is_leader();
            raft.runtime_config().tick(!is_leader && self.misses_leader());
            if is_leader && raft.trigger().heartbeat().await.is_err() {
                return;
            }
            self.clock.sleep_about(self.interval).await;
        }
    }

    fn misses_leader(&self) -> bool {
        self.last_heard.lock().is_none_or(|heard| self.clock.now() >= heard + self.interval + HEARTBEAT_DELAY_MAX)
    }
}
