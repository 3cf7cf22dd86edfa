//! Lets the peers notice a snapshot that was taken while the node ran.
//!
//! Such a snapshot has the present generation (the number of the last start), but lacks the entries that the node has
//! acknowledged since. So while its log grows, a node counts *renewals*: it raises a counter in its own log, and then
//! tells its peers. A peer refuses a start with a lower count than it knows.
//!
//! # Limits
//! A snapshot passes if no renewal after it has reached a peer that answers the next start.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::format::RENEWALS_FORMAT;
use cairn_runtime::select::select;
use cairn_types::NodeId;
use futures::future::join_all;

use super::start::hello;
use super::{Node, Shard};
use crate::learners::learners_of;
use crate::limits::RENEWAL_PAUSE;
use crate::log::GenerationRecord;
use crate::service::HelloCall;

/// Renews the start that `call` has announced, after each pause in which the log has grown. Ends when the node stops.
pub(super) async fn run(node: Arc<Node>, call: HelloCall) {
    select(node.context.tasks.shutdown_requested(), Box::pin(renew_always(&node, call))).await;
}

async fn renew_always(node: &Node, mut call: HelloCall) {
    let (mut renewed_ends, mut has_format) = (Vec::new(), false);
    loop {
        node.context.clock.sleep_about(RENEWAL_PAUSE).await;
        let shards: Vec<Arc<Shard>> = node.shards.read().values().cloned().collect();
        let ends: Vec<_> = shards.iter().map(|shard| shard.log.last()).collect();
        if ends == renewed_ends {
            continue;
        }
        let peers = peers_of(&shards, call.node);
        has_format = has_format || has_reached_format(&shards).await;
        drop(shards);
        if has_format && !peers.is_empty() {
            call.renewals += 1;
            // The count must be durable here first. Otherwise a crash would make this directory look like an old copy.
            if node.log.record_generation(GenerationRecord::from(&call)).await.is_err() {
                continue;
            }
            // A peer that misses this renewal gets the next one.
            join_all(peers.into_iter().map(|peer| hello(node, peer, call.clone()))).await;
        }
        renewed_ends = ends;
    }
}

fn peers_of(shards: &[Arc<Shard>], own: NodeId) -> BTreeSet<NodeId> {
    let witnesses = shards.iter().flat_map(|shard| {
        let membership = shard.membership();
        // Only its learner can notice an old copy of a sole voter.
        membership.voter_ids().chain(learners_of(own, &membership)).collect::<Vec<_>>()
    });
    witnesses.filter(|witness| *witness != own).collect()
}

/// Returns whether the upgrade is finished. Any shard can tell, because no older release may start once the first shard
/// has the format.
async fn has_reached_format(shards: &[Arc<Shard>]) -> bool {
    let Some(shard) = shards.first() else { return false };
    shard.applied_format().await.is_ok_and(|format| format >= RENEWALS_FORMAT)
}

impl From<&HelloCall> for GenerationRecord {
    fn from(call: &HelloCall) -> Self {
        let HelloCall { node, generation, renewals, .. } = *call;
        Self { node, generation, start: call.start.clone(), renewals, ..Self::default() }
    }
}
