//! Hands the leadership of shards to other voters while this node is short of space, or cannot apply entries. Raft
//! itself would not replace such a leader, because sending heartbeats needs no disk. One full or hanging disk would
//! then stop a whole shard.
//!
//! Each leader decides for itself. The leader of the root shard cannot decide for all, because it may be the node in
//! trouble.
//!
//! # Invariants
//! A leader hands over only to a member that is better off. If the leader lacks space, that member must have more
//! space. If the leader cannot apply entries, that member must have applied more of them. So if all nodes have the same
//! problem, the leader stays.

use std::sync::Arc;

use cairn_runtime::select::{Either, select};
use cairn_types::LogIndex;
use futures::future::join_all;

use super::restart::{Successor, peer_statuses};
use super::{Node, Shard};
use crate::client::MetadataClient;
use crate::limits::FITNESS_CHECK_INTERVAL;
use crate::service::NodeStatus;

/// Runs until shutdown. Calls other nodes only while this node is short of space or stalled (cannot apply entries).
pub(super) async fn run(node: Arc<Node>) {
    let context = node.context.clone();
    let client = MetadataClient::new(context.clone(), node.directory.clone());
    loop {
        let pause = context.clock.sleep_about(FITNESS_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        let mut led = node.all_shards();
        led.retain(|shard| (node.space.is_short() || shard.state.is_stalled(context.clock.now())) && shard.is_leader());
        if led.is_empty() {
            continue;
        }
        let peers = peer_statuses(&client).await;
        let own = node.present_status();
        join_all(led.iter().map(|shard| shard.hand_over(shard.better_leaders(&own, &peers)))).await;
    }
}

impl Shard {
    /// Returns the voters that should lead instead of this member. `own` is the status of this node.
    fn better_leaders<'a>(&self, own: &NodeStatus, peers: &'a [NodeStatus]) -> Vec<Successor<'a>> {
        let mut better = self.successors(peers);
        better.retain(|next| !next.member.is_behind && !next.host.is_stalled());
        if self.state.is_stalled(self.clock().now()) {
            // On an overloaded machine all members are slow. So hand over only to a member that has applied more
            // entries than this one.
            let applied = LogIndex(self.state.applied().map_or(0, |id| id.index()));
            better.retain(|next| next.member.applied > applied);
            return better;
        }
        better.retain(|next| next.host.space() > own.space());
        // Handing over helps only if a majority of the voters has more space than this node. Otherwise the new leader
        // would have to refuse the same commands.
        let is_majority = 2 * better.len() > self.membership().voter_ids().count();
        // If this leader is copying its rows to another member, a new leader would have to start that copy over. So
        // keep leading during a copy, unless the device is full.
        let finishes_copy = !own.is_full && self.copies.oldest(self.clock().now()).is_some();
        if is_majority && !finishes_copy { better } else { Vec::new() }
    }
}
