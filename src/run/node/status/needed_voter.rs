//! Makes a starting metadata node report "not ready" while some shard needs it as a voter (a member that votes in
//! Raft). A shard needs the node if the shard has fewer than three working voters, or fewer than all of five, and the
//! node is not one of its voters yet. A standing learner is ready once it is up to date.
//!
//! Suppose that a new node replaces a node whose data was wiped. The new node is empty at first, so the shard lacks one
//! voter. If the new node reported itself as ready, Kubernetes would be allowed to stop another voter, and the shard
//! could lose its majority (docs/internals/design/processes.md#readiness).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_metadata::limits::VOTERS_DEFAULT;
use cairn_metadata::{MetadataClient, MetadataNode, NodeStatus};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_types::{NodeId, ShardId};
use parking_lot::Mutex;

use super::lines::Responses;

/// Pause between two attempts to read the shard map.
const MAP_PAUSE: Duration = Duration::from_millis(50);

/// Pause between two checks of the voters.
const CHECK_PAUSE: Duration = Duration::from_secs(1);

/// A node that is silent for this long counts as down.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The shards that might need this node as a voter; `None` until the shard map is known. A shard that has left this set
/// is never added again. Otherwise the restart of one node would make other nodes unready.
#[derive(Clone, Default)]
pub(crate) struct ShardsInNeed(Arc<Mutex<Option<BTreeSet<ShardId>>>>);

impl ShardsInNeed {
    /// Starts a task that checks the shards until none needs `node`.
    pub(crate) fn watch(context: &Context, client: MetadataClient, node: MetadataNode) -> Self {
        let shards = Self::default();
        let (checked, own_context) = (shards.clone(), context.clone());
        context.tasks.spawn("check the voters of the shards", OnExit::Ignore, async move {
            select(own_context.tasks.shutdown_requested(), checked.check(&own_context, &client, &node)).await;
        });
        shards
    }

    /// Returns why the node with this status is not ready, or `None` if no shard is waiting for it.
    pub(crate) fn obstacle(&self, status: &NodeStatus) -> Option<String> {
        let shards = self.0.lock();
        let Some(shards) = shards.as_ref() else { return Some("the node waits for the shard map".to_owned()) };
        let is_voter = |shard: ShardId| {
            let mut members = status.shards.iter().filter(|own| own.shard == shard).flat_map(|own| &own.members);
            members.any(|member| member.node == status.node && member.is_voter)
        };
        let shard = shards.iter().find(|shard| !is_voter(**shard))?;
        Some(format!("shard {} lacks a voter, and this node is not one yet: see `cairn admin status`", shard.0))
    }

    async fn check(&self, context: &Context, client: &MetadataClient, node: &MetadataNode) {
        let deadline = || context.clock.now() + ANSWER_WAIT_MAX;
        let (own, map) = loop {
            if let Some(identity) = node.identity()
                && let Ok(map) = client.shard_map(deadline()).await
            {
                break (identity.node, map);
            }
            context.clock.sleep(MAP_PAUSE).await;
        };
        let mut shards: BTreeSet<ShardId> = map.shards.iter().map(|shard| shard.id).chain([ShardId::ROOT]).collect();
        *self.0.lock() = Some(shards.clone());
        while !shards.is_empty() {
            let responses =
                Responses { metadata: super::ask_metadata(client, deadline()).await, ..Responses::default() };
            shards.retain(|shard| may_need(&responses, *shard, own));
            *self.0.lock() = Some(shards.clone());
            context.clock.sleep(CHECK_PAUSE).await;
        }
    }
}

/// Returns whether a shard might need `node` as another voter. Returns `true` if no leader of the shard has answered,
/// because its voters are unknown then.
fn may_need(responses: &Responses, shard: ShardId, node: NodeId) -> bool {
    let Some(voters) = responses.voters(shard) else { return true };
    let working = voters.iter().filter(|voter| responses.can_store(**voter, shard)).count();
    // Beside a single voter, a learner votes only together with a second learner, which may never come.
    let is_standing = voters.len() == 1 && responses.can_store(node, shard);
    !voters.contains(&node) && !is_standing && working < voters.len().max(VOTERS_DEFAULT)
}

#[cfg(test)]
mod tests {
    use cairn_metadata::{MemberStatus, ShardStatus};

    use super::{NodeId, NodeStatus, Responses, ShardId, ShardsInNeed, may_need};

    /// Returns the status of `node` as a member of a root shard that has these voters. Node 1 is the leader. Node 11 is
    /// a member without a vote unless `voters` lists it.
    fn status(node: u64, voters: &[u64]) -> NodeStatus {
        let member =
            |id: &u64| MemberStatus { node: NodeId(*id), is_voter: voters.contains(id), ..MemberStatus::default() };
        let members = [1, 2, 3, 4, 5, 11].iter().map(member).collect();
        let root = ShardStatus { shard: ShardId::ROOT, leader: Some(NodeId(1)), members, ..ShardStatus::default() };
        NodeStatus { node: NodeId(node), is_started: true, shards: vec![root], ..NodeStatus::default() }
    }

    fn is_new_node_needed(voters: &[u64], running: &[u64]) -> bool {
        let metadata = running.iter().map(|node| (NodeId(*node), status(*node, voters))).collect();
        may_need(&Responses { metadata, ..Responses::default() }, ShardId::ROOT, NodeId(11))
    }

    #[test]
    fn a_shard_needs_a_node_until_it_has_three_working_voters_or_the_node_is_a_voter() {
        assert!(is_new_node_needed(&[1, 2, 3], &[1, 2, 11]), "a voter is dead");
        assert!(is_new_node_needed(&[1], &[1]), "after a restore");
        assert!(!is_new_node_needed(&[1], &[1, 11]), "a standing learner");
        assert!(is_new_node_needed(&[1, 2], &[1, 2, 11]), "the third voter");
        assert!(is_new_node_needed(&[1, 2, 3, 4, 5], &[1, 2, 3, 4, 11]), "one of five voters is dead");
        assert!(is_new_node_needed(&[1, 2, 3], &[2, 3, 11]), "the leader is silent");
        assert!(!is_new_node_needed(&[1, 2, 3], &[1, 2, 3, 11]), "a fourth node");
        assert!(!is_new_node_needed(&[1, 11], &[1, 11]), "a cluster of two nodes");
    }

    #[test]
    fn a_voter_is_ready_without_waiting_for_the_other_nodes_but_a_learner_is_not() {
        let shards = ShardsInNeed::default();
        assert!(shards.obstacle(&status(1, &[1, 2, 3])).is_some());
        *shards.0.lock() = Some([ShardId::ROOT].into());
        assert_eq!(shards.obstacle(&status(1, &[1, 2, 3])), None);
        assert!(shards.obstacle(&status(11, &[1, 2, 3])).is_some());
    }
}
