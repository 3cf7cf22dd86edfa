//! Plans the shards whose learners must wait: the standing learner beside a single voter, and the two learners with
//! which a shard grows from one voter to three, or from three to five.
//!
//! Two learners become voters in one step, because an even number of voters is less safe than the odd number before.
//! Two voters stop when either fails, and four voters in three zones stop with the zone that has two.
//!
//! # Invariants
//! A learner that works leaves only when another one is up to date in its place, or when no other is coming. A silent
//! learner stays until then too, because it may hold the only other copy.

use cairn_types::NodeId;

use super::{Seats, ShardView, Step, Survey};
use crate::limits::MEMBER_SILENCE_MAX;
use crate::service::MemberChange;

impl Survey {
    /// Returns whether [`Self::tend_learners`] plans the shard.
    pub(super) fn keeps_learners(&self, shard: &ShardView) -> bool {
        let voters = shard.voters().count();
        let grows_by_two = voters % 2 == 1 && voters < self.shape.voters();
        self.has_all_shapes && (voters == 1 || (grows_by_two && self.staying_voters(shard).len() == voters))
    }

    pub(super) fn tend_learners(&self, shard: &ShardView, seats: &Seats) -> Option<Step> {
        let usable = self.usable_learners(shard);
        let mut ready = usable.clone();
        ready.retain(|node| self.is_ready(*node, shard.members[node]));
        ready.sort_by_key(|node| self.rank_as_sole_voter(*node));
        ready.truncate(self.learners_wanted());
        if self.shape.voters() > 1 && ready.len() == 2 {
            return self.set_voters(shard, shard.voter_ids().chain(ready).collect());
        }
        if let (1, Some(learner)) = (self.shape.voters(), ready.first())
            && self.rank_as_sole_voter(*learner) < self.rank_as_sole_voter(shard.leader?)
        {
            // `demote` completes the exchange of roles.
            return self.replace(shard, None, Some(*learner));
        }
        if usable.len() < self.learners_wanted()
            && let Some(free) = self.best_of(self.nodes_for_learners(shard), shard, seats)
        {
            return shard.step(MemberChange::Add(free));
        }
        let is_spare = |node: &NodeId| match usable.contains(node) {
            true => ready.len() == self.learners_wanted() && !ready.contains(node),
            false => !ready.is_empty() || (usable.is_empty() && !self.hosts.contains_key(node)),
        };
        shard.step(MemberChange::Remove(shard.learners().map(|(node, _)| *node).find(is_spare)?))
    }

    /// Turns one of two voters into a learner, which keeps its copy.
    pub(super) fn demote(&self, shard: &ShardView) -> Option<Step> {
        let staying = shard.voter_ids().min_by_key(|node| self.rank_as_sole_voter(*node))?;
        let are_ready = shard.voters().all(|(node, member)| self.is_ready(*node, *member));
        self.set_voters(shard, vec![staying]).filter(|_| are_ready)
    }

    /// Returns whether the shard has enough learners that work, or can get them.
    pub(super) fn are_learners_coming(&self, shard: &ShardView) -> bool {
        let working = self.usable_learners(shard).into_iter().filter(|node| self.host(*node).is_up);
        working.count() + self.nodes_for_learners(shard).count() >= self.learners_wanted()
    }

    fn learners_wanted(&self) -> usize {
        if self.shape.voters() == 1 { 1 } else { 2 }
    }

    fn usable_learners(&self, shard: &ShardView) -> Vec<NodeId> {
        let usable = shard
            .learners()
            .filter(|(node, member)| self.host(**node).is_wanted && member.silence < MEMBER_SILENCE_MAX);
        usable.map(|(node, _)| *node).collect()
    }

    /// Returns the free nodes that can take a learner. A shard that returns from one voter to three takes any free
    /// node, as it does when it replaces a voter. So does a voter that must leave.
    fn nodes_for_learners<'a>(&'a self, shard: &'a ShardView) -> impl Iterator<Item = NodeId> + 'a {
        let is_urgent =
            shard.voters().count() == 1 && (self.shape.voters() > 1 || self.staying_voters(shard).is_empty());
        self.free_nodes(shard).filter(move |node| is_urgent || !self.host(*node).lacks_room)
    }

    /// Ranks a node for the role of the only voter; lower is better. All shards follow the root shard, so that the loss
    /// of the other node stops none of them.
    fn rank_as_sole_voter(&self, node: NodeId) -> (bool, bool) {
        let is_leaving = |node: NodeId| !self.host(node).is_wanted;
        let of_root = self.shards.first().and_then(|root| root.voter_ids().min_by_key(|node| is_leaving(*node)));
        (is_leaving(node), Some(node) != of_root)
    }
}
