//! Lets a node restart without a pause for clients. Before the node stops, it lets other voters take over the shards
//! that it leads. After the restart, it reports when it has caught up.
//!
//! The module `step_down` hands leadership over in the same way, but for a node that keeps running.

use std::sync::Arc;

use cairn_runtime::boxed;
use cairn_runtime::select::{Either, select};
use cairn_types::NodeId;
use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;

use super::{MetadataNode, Node, Shard};
use crate::client::MetadataClient;
use crate::limits::{ELECTION_MAX, HAND_OVER_ATTEMPTS_MAX, SEARCH_TIMEOUT, VOTER_LAG_MAX};
use crate::root::of_host;
use crate::service::{NodeStatus, ShardStatus};

impl MetadataNode {
    /// Passes the leadership of each shard to another voter, so that no shard has to wait for an election timeout when
    /// this node stops. If no other voter is running, this node stays the leader. Call [`MetadataNode::stop`] next.
    #[boxed]
    pub async fn hand_over(&self) {
        self.0.is_leaving.send_replace(true);
        let client = MetadataClient::new(self.0.context.clone(), self.0.directory.clone());
        for _ in 0..HAND_OVER_ATTEMPTS_MAX {
            let mut led = self.0.all_shards();
            led.retain(|shard| shard.leader() == Some(shard.node()));
            if led.is_empty() {
                return;
            }
            let peers = peer_statuses(&client).await;
            join_all(led.iter().map(|shard| shard.hand_over(shard.successors(&peers)))).await;
        }
    }

    /// Returns whether each member on this node has heard from a leader, and has nearly all committed entries.
    pub fn has_caught_up(&self) -> bool {
        self.0.all_shards().iter().all(|shard| shard.has_caught_up())
    }
}

impl Node {
    /// Runs a leader's background work until this node prepares to stop (`MetadataNode::hand_over`). The work is then
    /// dropped, as in a crash, and the next leader begins it again. If the work went on, its calls would only fail and
    /// delay the stop.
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

/// Returns the statuses of the metadata nodes that answer in time.
pub(super) async fn peer_statuses(client: &MetadataClient) -> Vec<NodeStatus> {
    let answers = client.status(client.context().clock.now() + SEARCH_TIMEOUT).await;
    answers.into_iter().filter_map(|(node, status)| of_host(node, status)).collect()
}

/// A voter that could take over the leadership of a shard.
pub(super) struct Successor<'a> {
    pub(super) host: &'a NodeStatus,
    pub(super) member: &'a ShardStatus,
}

impl Shard {
    /// Asks the best of `successors` to lead, and waits until it is elected. The election might need the vote of this
    /// member.
    /// Successors are ranked first by whether they have caught up, then by the speed of their syncs, then by free
    /// space, then by the length of their log.
    pub(super) async fn hand_over(&self, successors: Vec<Successor<'_>>) {
        let rank = |next: &Successor<'_>| {
            (!next.member.is_behind, !next.host.is_log_slow, next.host.space(), next.member.last)
        };
        let Some(successor) = successors.into_iter().max_by_key(rank).map(|next| next.host.node) else { return };
        let mut changes = self.raft.server_metrics();
        let has_other_leader = || self.leader().is_some_and(|leader| leader != self.node());
        let election = async {
            if self.raft.trigger().transfer_leader(successor).await.is_ok() {
                while !has_other_leader() && changes.changed().await.is_ok() {}
            }
        };
        if self.clock().within(ELECTION_MAX, election).await.is_ok() && has_other_leader() {
            tracing::info!(shard = %self.id, %successor, "handed the leadership over");
        }
    }

    /// Returns the other voters that are running and have space for entries. A node that is stopping is left out,
    /// because its status has `is_started` set to `false`.
    pub(super) fn successors<'a>(&self, peers: &'a [NodeStatus]) -> Vec<Successor<'a>> {
        let others: Vec<NodeId> = self.membership().voter_ids().filter(|voter| *voter != self.node()).collect();
        let running = peers.iter().filter(|peer| peer.is_started && !peer.is_full && others.contains(&peer.node));
        let successors = running.filter_map(|host| {
            let member = host.shards.iter().find(|member| member.shard == self.id && member.failure.is_empty())?;
            Some(Successor { host, member })
        });
        successors.collect()
    }

    pub(super) fn has_caught_up(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last = metrics.last_log_index.unwrap_or_default();
        metrics.cluster_committed.is_some_and(|committed| committed.index() <= last + VOTER_LAG_MAX)
    }
}
