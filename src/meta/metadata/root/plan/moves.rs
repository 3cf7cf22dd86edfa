//! Moves working voters to other nodes: out of a zone that holds too many voters of their shard, and away from nodes
//! that hold more members than others.
//!
//! # Invariants
//! A move either makes a zone less crowded, or leaves the zones as good as they are and evens out the nodes. So the
//! moves come to an end, and none undoes another.

use std::cmp::Reverse;

use cairn_types::NodeId;

use super::{Seats, ShardView, Step, Survey, held};
use crate::limits::MOVES_MAX;
use crate::service::MemberChange;

/// A voter, and the node that could take its place.
#[derive(Clone, Copy)]
struct Move {
    from: NodeId,
    to: NodeId,
}

/// The improvement that a move brings. The zones count first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Gain {
    /// By how many voters the zones become less crowded.
    zones: isize,
    /// How many more members the old node holds than the new node.
    seats: isize,
}

/// With a difference of one member, the nodes would only swap their counts.
const WORTH_BEGINNING: Gain = Gain { zones: 0, seats: 2 };

/// The new node's count includes the learner by now.
const WORTH_FINISHING: Gain = Gain { zones: 0, seats: 0 };

impl Survey {
    /// Begins the move that gains the most, if any is worth a copy of a shard.
    pub(super) fn spread_members(&self, seats: &Seats) -> Option<Step> {
        let moving = self.shards.iter().filter(|shard| shard.learners().next().is_some()).count();
        if moving >= MOVES_MAX || self.shards.iter().any(|shard| shard.leader.is_none()) {
            return None;
        }
        let can_move = |shard: &&ShardView| {
            !self.keeps_learners(shard) && shard.learners().next().is_none() && self.silent_voter(shard).is_none()
        };
        let best = self.shards.iter().filter(can_move).filter_map(|shard| {
            let moves = self.free_nodes(shard).flat_map(|to| shard.voter_ids().map(move |from| Move { from, to }));
            let gains = moves.map(|one| (self.gain(shard, one, seats), one.to));
            let (gain, to) = gains.min_by_key(|(gain, _)| Reverse(*gain))?;
            (gain >= WORTH_BEGINNING).then_some((gain, shard, to))
        });
        let (_, shard, to) = best.max_by_key(|(gain, ..)| *gain)?;
        shard.step(MemberChange::Add(to))
    }

    /// Makes a learner a voter, in place of the voter whose move gains the most. If no move is worth finishing any
    /// more, removes the learner.
    ///
    /// While a voter is silent, the learner replaces only that voter. If that would crowd a zone, the learner waits.
    pub(super) fn finish_move(&self, shard: &ShardView, learner: NodeId, seats: &Seats) -> Option<Step> {
        let gain = |from: NodeId| self.gain(shard, Move { from, to: learner }, seats);
        if let Some(silent) = self.silent_voter(shard) {
            return self.replace(shard, Some(silent), Some(learner)).filter(|_| gain(silent).zones >= 0);
        }
        let best = shard.voter_ids().max_by_key(|node| (gain(*node), Some(*node) != shard.leader));
        match best.filter(|best| gain(*best) >= WORTH_FINISHING) {
            Some(best) => self.replace(shard, Some(best), Some(learner)),
            None => shard.step(MemberChange::Remove(learner)),
        }
    }

    fn gain(&self, shard: &ShardView, one: Move, seats: &Seats) -> Gain {
        let voters = || shard.voters().map(|(node, _)| node);
        let after = voters().filter(|node| **node != one.from).chain([&one.to]);
        Gain {
            zones: self.crowding(voters()) as isize - self.crowding(after) as isize,
            seats: held(seats, one.from) as isize - held(seats, one.to) as isize,
        }
    }
}
