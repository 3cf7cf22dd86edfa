//! Decides how the members of the shards change. This is a pure function of a `Survey`, which the leader of the root
//! shard collects.
//!
//! A *voter* is a member that counts for the majority. A new member starts as a *learner*, which only receives data.
//! Once the learner is up to date, it becomes a voter, usually in place of another one.
//!
//! # Invariants
//! A shard takes one step at a time. No step reduces a shard to a single voter, except in a `cairn server` with fewer
//! than three disks. A majority of each new set of voters, and each new leader, has answered in this very survey and is
//! up to date.
//!
//! Nothing is remembered between two decisions: a learner is the only sign that a member is being moved to another
//! node. So any leader of the root shard can continue such a move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_types::planted::Bug;
use cairn_types::{NodeId, ShardId};

use crate::limits::{LEADERS_SETTLE, MEMBER_SILENCE_MAX, MOVES_MAX, VOTER_LAG_MAX, VOTERS_MAX};
use crate::service::{MemberChange, VoterChange};

/// The metadata nodes and the members of the shards, as the root's leader sees them.
#[derive(Clone, Default, Debug)]
pub(super) struct Survey {
    /// How long this node has been the root's leader.
    pub(super) led_for: Duration,
    /// Time without a sign of life after which a voter is replaced.
    pub(super) replace_after: Duration,
    /// Whether `cairn server` has an unused directory, in which it can start another metadata node to replace a voter.
    pub(super) has_free_directory: bool,
    /// Whether a shard may shrink from two voters to one.
    pub(super) allows_one_voter: bool,
    pub(super) hosts: BTreeMap<NodeId, Host>,
    pub(super) shards: Vec<ShardView>,
}

/// A metadata node.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Host {
    /// Whether the node may hold members: it is on the shard map, and neither drained nor removed.
    pub(super) is_wanted: bool,
    /// Whether the node answered in this survey, and has space in its log for new entries.
    pub(super) is_up: bool,
    /// Whether the node is under planned maintenance. During that time, its voters are not replaced even if they are
    /// silent.
    pub(super) is_held: bool,
    /// Whether the node's key-value engine seems to hang, so that a new member on the node could not work.
    pub(super) is_stuck: bool,
}

/// A shard, as its leader describes it.
#[derive(Clone, Debug)]
pub(super) struct ShardView {
    pub(super) shard: ShardId,
    /// The leader; `None` if no member says that it leads. In that case `members` is empty.
    pub(super) leader: Option<NodeId>,
    /// Whether a change of the voters has begun and is not finished.
    pub(super) is_joint: bool,
    pub(super) members: BTreeMap<NodeId, Member>,
    /// Nodes that are not members, but reported a copy of the shard in this survey.
    pub(super) strays: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Member {
    pub(super) is_voter: bool,
    /// Number of entries by which the member is behind the leader.
    pub(super) lag: u64,
    /// Whether the member was seen running in this survey.
    pub(super) has_answered: bool,
    /// How long the root's leader has not seen the member running. A new leader counts from zero, so a short silence
    /// does not prove that the member runs.
    pub(super) silence: Duration,
    /// Whether the member's node is short of space, or is stalled (cannot apply log entries). If such a member became
    /// the leader, it would step down again. A member with slow syncs is unfit too, because its election would be slow.
    pub(super) is_unfit_to_lead: bool,
}

/// A change that the leader of a shard should make.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Step {
    pub(super) shard: ShardId,
    pub(super) leader: NodeId,
    pub(super) change: MemberChange,
}

/// A shard with fewer than [`VOTERS_MAX`] live voters.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoterLack {
    pub shard: ShardId,
    /// Number of live voters; `None` if the shard has no leader to report it.
    pub live: Option<usize>,
    /// Whether there is a node that can become the missing voter. If not, the cluster needs another metadata node.
    pub has_free_node: bool,
}

/// Returns the next step of each shard that needs one. If no shard needs repair, may return a step that balances
/// members or leaders across the nodes.
pub(super) fn next_steps(survey: &Survey) -> Vec<Step> {
    let mut seats = survey.seats();
    let mut steps = Vec::new();
    for shard in &survey.shards {
        let Some(step) = survey.repair(shard, &seats) else { continue };
        if let MemberChange::Add(node) = &step.change {
            *seats.entry(*node).or_default() += 1;
        }
        steps.push(step);
    }
    if steps.is_empty() {
        steps.extend(survey.spread_members(&seats));
    }
    if steps.is_empty() {
        steps.extend(survey.spread_leaders());
    }
    steps
}

/// Returns the shards that lack live voters.
pub(super) fn lacking_voters(survey: &Survey) -> Vec<VoterLack> {
    let seats = survey.seats();
    let lack = |shard: &ShardView| {
        let is_live = |(node, member): &(&NodeId, &Member)| {
            member.is_voter && !survey.is_silent(**node, **member) && survey.host(**node).is_wanted
        };
        let live = shard.leader.map(|_| shard.members.iter().filter(is_live).count());
        let is_learner_live = |(node, member): (&NodeId, &Member)| !member.is_voter && survey.host(*node).is_up;
        let has_free_node = survey.has_free_directory
            || survey.free_node(shard, &seats).is_some()
            || shard.members.iter().any(is_learner_live);
        VoterLack { shard: shard.shard, live, has_free_node }
    };
    survey.shards.iter().map(lack).filter(|lack| lack.live.is_none_or(|live| live < VOTERS_MAX)).collect()
}

impl Survey {
    fn host(&self, node: NodeId) -> Host {
        self.hosts.get(&node).copied().unwrap_or_default()
    }

    /// Returns how many members each node holds.
    fn seats(&self) -> BTreeMap<NodeId, usize> {
        let mut seats = BTreeMap::new();
        for node in self.shards.iter().flat_map(|shard| shard.members.keys()) {
            *seats.entry(*node).or_default() += 1;
        }
        seats
    }

    /// Returns the next step towards the shard's target state: three live voters on nodes that are allowed to hold
    /// members, no learners, and no copies of the shard on other nodes.
    fn repair(&self, shard: &ShardView, seats: &BTreeMap<NodeId, usize>) -> Option<Step> {
        if shard.is_joint && !Bug::JointConfigurationKept.is_planted() {
            return shard.step(MemberChange::FinishChange);
        }
        let is_lost = |(node, member): &(&NodeId, &Member)| self.is_lost(**node, **member);
        if let Some((learner, _)) = shard.learners().find(is_lost) {
            return shard.step(MemberChange::Remove(*learner));
        }
        let lost = shard.voters().filter(is_lost).max_by_key(|(_, member)| member.silence).map(|(node, _)| *node);
        let live = shard.voters().filter(|voter| !is_lost(voter)).count();
        let learner = shard.learners().next();
        let is_ready = |(node, member): &(&NodeId, &Member)| self.is_ready(**node, **member);
        let ready = learner.filter(is_ready).map(|(node, _)| *node);
        // The three values are: whether a voter is missing, whether there is a learner, and the learner if it is ready
        // to vote.
        let change = match (live < VOTERS_MAX, learner.is_some(), ready) {
            (true, _, Some(ready)) => return self.replace(shard, lost, Some(ready)),
            (true, false, None) => match (self.free_node(shard, seats), lost) {
                (Some(free), _) => Some(MemberChange::Add(free)),
                (None, Some(lost)) if self.can_leave(shard, lost) => return self.replace(shard, Some(lost), None),
                (None, _) => None,
            },
            (false, _, Some(ready)) => return self.finish_move(shard, ready, seats),
            (_, true, None) | (false, false, None) => None,
        };
        // Delete a stray copy only if there is no other change. The node with that copy may just have been chosen as
        // the new member, and it catches up faster if it keeps the copy.
        let stray = shard.strays.first().copied();
        change.or_else(|| stray.map(MemberChange::Remove)).and_then(|change| shard.step(change))
    }

    fn is_silent(&self, node: NodeId, member: Member) -> bool {
        !member.has_answered || !self.host(node).is_up
    }

    /// Returns whether the shard can rely on a member at once, as a voter or as the leader.
    fn is_ready(&self, node: NodeId, member: Member) -> bool {
        // A removed node is missing from `hosts`, but its member works until it has left the shard.
        member.has_answered && self.hosts.get(&node).is_none_or(|host| host.is_up) && member.lag <= VOTER_LAG_MAX
    }

    fn silent_voter(&self, shard: &ShardView) -> Option<NodeId> {
        shard.voters().find(|(node, member)| self.is_silent(**node, **member)).map(|(node, _)| *node)
    }

    /// Returns whether a member must be replaced, because it was silent for too long or its node is no longer allowed
    /// to hold members.
    fn is_lost(&self, node: NodeId, member: Member) -> bool {
        let host = self.host(node);
        let is_silent = match member.is_voter {
            true => member.silence >= self.replace_after && !host.is_held,
            false => member.silence >= MEMBER_SILENCE_MAX,
        };
        is_silent || !host.is_wanted
    }

    /// Returns whether a voter may be removed without a replacement. There are three conditions.
    ///
    /// First, its node must have been removed from the shard map. A node that is only being drained keeps its voter
    /// until another node is free.
    ///
    /// Second, no other node may be about to become free. A node counts as stuck for a moment whenever it starts or
    /// deletes a member.
    ///
    /// Third, at least two voters must remain. With `allows_one_voter`, a shard with two voters may shrink to one.
    fn can_leave(&self, shard: &ShardView, voter: NodeId) -> bool {
        let is_nearly_free = |(node, host): (&NodeId, &Host)| {
            host.is_wanted && host.is_up && host.is_stuck && !shard.members.contains_key(node)
        };
        let has_heir =
            shard.voters().any(|(node, member)| self.host(*node).is_wanted && !self.is_silent(*node, *member));
        let voters = shard.voters().count();
        let keeps_enough = voters > 2 || (self.allows_one_voter && voters == 2 && has_heir);
        !self.hosts.contains_key(&voter) && !self.hosts.iter().any(is_nearly_free) && keeps_enough
    }

    /// Returns the next step to replace the voter `old` with `new`. If `old` is the leader, the step hands the
    /// leadership to another voter. If `old` is the only voter, the step only adds `new`, and a later step removes
    /// `old`.
    ///
    /// Returns `None` unless a majority of the resulting voters is ready. Raft needs that majority from the moment at
    /// which the change begins, and cannot take the change back.
    fn replace(&self, shard: &ShardView, old: Option<NodeId>, new: Option<NodeId>) -> Option<Step> {
        let old = old.filter(|_| shard.voters().count() > 1);
        let from: Vec<NodeId> = shard.voters().map(|(node, _)| *node).collect();
        let to: Vec<NodeId> = from.iter().copied().filter(|node| Some(*node) != old).chain(new).collect();
        let counts = |node: NodeId, member: Member| match Bug::SilentVotersTrusted.is_planted() {
            true => member.silence < MEMBER_SILENCE_MAX,
            false => self.is_ready(node, member),
        };
        let ready = shard.members.iter().filter(|(node, member)| to.contains(node) && counts(**node, **member));
        if 2 * ready.count() <= to.len() {
            return None;
        }
        if old.is_some() && old == shard.leader {
            let (next, _) = self.successors(shard).min_by_key(|(_, member)| member.is_unfit_to_lead)?;
            return shard.step(MemberChange::Lead(*next));
        }
        shard.step(MemberChange::SetVoters(VoterChange { from, to, ..VoterChange::default() }))
    }

    /// Returns the voters that could take over the leadership immediately.
    fn successors<'a>(&self, shard: &'a ShardView) -> impl Iterator<Item = (&'a NodeId, &'a Member)> {
        shard.voters().filter(move |(node, member)| Some(**node) != shard.leader && self.is_ready(**node, **member))
    }

    /// Makes a learner a voter. The learner replaces a silent voter if there is one, otherwise the voter whose node
    /// holds the most members. If the learner's node now holds more members than that voter's node, the move is
    /// cancelled and the learner is removed.
    fn finish_move(&self, shard: &ShardView, learner: NodeId, seats: &BTreeMap<NodeId, usize>) -> Option<Step> {
        if let Some(silent) = self.silent_voter(shard) {
            return self.replace(shard, Some(silent), Some(learner));
        }
        let held = |node: &NodeId| seats.get(node).copied().unwrap_or_default();
        let fullest =
            shard.voters().map(|(node, _)| *node).max_by_key(|node| (held(node), Some(*node) != shard.leader));
        match fullest.filter(|fullest| held(fullest) >= held(&learner)) {
            Some(fullest) => self.replace(shard, Some(fullest), Some(learner)),
            None => shard.step(MemberChange::Remove(learner)),
        }
    }

    /// Returns the node that should get the next member of a shard: the node that holds the fewest members.
    fn free_node(&self, shard: &ShardView, seats: &BTreeMap<NodeId, usize>) -> Option<NodeId> {
        let is_free = |(node, host): &(&NodeId, &Host)| {
            host.is_wanted && host.is_up && !host.is_stuck && !shard.members.contains_key(*node)
        };
        let free = self.hosts.iter().filter(is_free).map(|(node, _)| *node);
        free.min_by_key(|node| seats.get(node).copied().unwrap_or_default())
    }

    /// Begins to move a member away from the node with the most members. The target node must have at least two members
    /// fewer.
    fn spread_members(&self, seats: &BTreeMap<NodeId, usize>) -> Option<Step> {
        let moving = self.shards.iter().filter(|shard| shard.learners().next().is_some()).count();
        if moving >= MOVES_MAX || self.shards.iter().any(|shard| shard.leader.is_none()) {
            return None;
        }
        let held = |node: NodeId| seats.get(&node).copied().unwrap_or_default();
        let can_move = |shard: &&ShardView| shard.learners().next().is_none() && self.silent_voter(shard).is_none();
        let moves = self.shards.iter().filter(can_move).filter_map(|shard| {
            let free = self.free_node(shard, seats)?;
            let fullest = shard.voters().map(|(node, _)| held(*node)).max()?;
            let difference = fullest.checked_sub(held(free)).filter(|difference| *difference >= 2)?;
            Some((difference, shard, free))
        });
        let (_, shard, free) = moves.max_by_key(|(difference, ..)| *difference)?;
        shard.step(MemberChange::Add(free))
    }

    /// Moves the leadership of one shard to a less busy node. That node must lead at least two shards fewer than the
    /// current leader's node. The leadership of the root shard is never moved, because a new leader would have to find
    /// out again which nodes are missing.
    fn spread_leaders(&self) -> Option<Step> {
        if self.led_for < LEADERS_SETTLE {
            return None;
        }
        let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
        for leader in self.shards.iter().filter_map(|shard| shard.leader) {
            *led.entry(leader).or_default() += 1;
        }
        let leads = |node: &NodeId| led.get(node).copied().unwrap_or_default();
        let moves = self.shards.iter().filter(|shard| shard.shard != ShardId::ROOT).filter_map(|shard| {
            let fit =
                self.successors(shard).filter(|(node, member)| self.host(**node).is_up && !member.is_unfit_to_lead);
            let next = fit.map(|(node, _)| *node).min_by_key(leads)?;
            let difference = leads(&shard.leader?).checked_sub(leads(&next)).filter(|difference| *difference >= 2)?;
            Some((difference, shard, next))
        });
        let (_, shard, next) = moves.max_by_key(|(difference, ..)| *difference)?;
        shard.step(MemberChange::Lead(next))
    }
}

impl ShardView {
    fn voters(&self) -> impl Iterator<Item = (&NodeId, &Member)> {
        self.members.iter().filter(|(_, member)| member.is_voter)
    }

    fn learners(&self) -> impl Iterator<Item = (&NodeId, &Member)> {
        self.members.iter().filter(|(_, member)| !member.is_voter)
    }

    fn step(&self, change: MemberChange) -> Option<Step> {
        self.leader.map(|leader| Step { shard: self.shard, leader, change })
    }
}
