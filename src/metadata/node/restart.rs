//! Lets a node restart without a pause for clients: the node hands its leaderships over before it stops, and tells when
//! it has caught up afterwards.

use std::sync::Arc;

use cairn_runtime::select::{Either, select};
use cairn_types::NodeId;
use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;

use super::{MetadataNode, Node, Shard};
use crate::client::MetadataClient;
use crate::limits::{ELECTION_MAX, HAND_OVER_ATTEMPTS_MAX, SEARCH_TIMEOUT, VOTER_LAG_MAX};
use crate::root::of_host;
use crate::service::NodeStatus;

impl MetadataNode {
    /// Passes the leadership of each shard to another voter, so that no shard has to wait for an election timeout when
    /// this node stops. The node keeps a shard if no other voter runs. Call [`MetadataNode::stop`] next.
    pub async fn hand_over(&self) {
        self.0.is_leaving.send_replace(true);
        let client = MetadataClient::new(self.0.context.clone(), self.0.directory.clone());
        for _ in 0..HAND_OVER_ATTEMPTS_MAX {
            let mut led = self.0.all_shards();
            led.retain(|shard| shard.leader() == Some(shard.node()));
            if led.is_empty() {
                return;
            }
            let answers = client.status(self.0.context.clock.now() + SEARCH_TIMEOUT).await;
            let peers: Vec<_> = answers.into_iter().filter_map(|(node, status)| of_host(node, status)).collect();
            join_all(led.iter().map(|shard| shard.hand_over(&peers))).await;
        }
    }

    /// Returns whether each member on this node has heard from a leader, and has nearly all committed entries.
    pub fn has_caught_up(&self) -> bool {
        self.0.all_shards().iter().all(|shard| shard.has_caught_up())
    }
}

impl Node {
    /// Runs background work of the root shard's leader until this node begins to hand its leaderships over. The work is
    /// then dropped, as in a crash, and the next leader begins it again. Its calls would only fail and delay the stop.
    pub(super) async fn run_until_leaving(self: Arc<Self>, work: impl Future<Output = ()>) {
        let leaving = async {
            // The wait cannot fail: `self` holds the sender.
            let _ = self.is_leaving.subscribe().wait_for(|is_leaving| *is_leaving).await;
        };
        if let Either::Left(()) = select(leaving, Box::pin(work)).await {
            self.context.tasks.shutdown_requested().await;
        }
    }
}

impl Shard {
    /// Asks another voter to lead, and waits for its election, which may need the vote of this member.
    async fn hand_over(&self, peers: &[NodeStatus]) {
        let Some(successor) = self.successor(peers) else { return };
        if self.raft.trigger().transfer_leader(successor).await.is_err() {
            return;
        }
        let mut changes = self.raft.server_metrics();
        let has_other_leader = || self.leader().is_some_and(|leader| leader != self.node());
        let election = async { while !has_other_leader() && changes.changed().await.is_ok() {} };
        if self.clock().within(ELECTION_MAX, election).await.is_ok() && has_other_leader() {
            tracing::info!(shard = %self.id, %successor, "handed the leadership over");
        }
    }

    /// Returns the running voter with the longest log. Nodes that are stopping, like this one, do not count as started.
    fn successor(&self, peers: &[NodeStatus]) -> Option<NodeId> {
        let voters: Vec<NodeId> = self.membership().voter_ids().collect();
        let running = peers.iter().filter(|peer| peer.is_started && !peer.is_full && voters.contains(&peer.node));
        let logs = running.filter_map(|peer| {
            let member = peer.shards.iter().find(|member| member.shard == self.id && member.failure.is_empty())?;
            Some((member.last, peer.node))
        });
        logs.max().map(|(_, node)| node)
    }

    pub(super) fn has_caught_up(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last = metrics.last_log_index.unwrap_or_default();
        metrics.cluster_committed.is_some_and(|committed| committed.index() <= last + VOTER_LAG_MAX)
    }
}
