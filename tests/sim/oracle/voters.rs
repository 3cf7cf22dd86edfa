//! Watches the voters of the shards: no shard is moved onto nodes that are down, status counts no dead voter, and no
//! zone holds a majority.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_metadata::limits::VOTERS_MAX;
use cairn_metadata::{Health, NodeStatus, ShardStatus};
use cairn_types::{LogIndex, NodeId, ShardId, UnixMillis};

use super::{CLAIM_LAG, Since, before};

/// A change of voters that begins this soon after a node's death may still count on that node.
const CHANGE_LAG: Duration = Duration::from_secs(1);

/// A change of voters takes milliseconds. After this time, it waits for a node that is down.
const CHANGE_STUCK: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Voters {
    /// The voters of each shard. During a change, these are the old and the new ones together.
    voters: BTreeMap<ShardId, BTreeSet<NodeId>>,
    /// The highest term and log index that were seen in each shard.
    newest: BTreeMap<ShardId, (u64, LogIndex)>,
    /// Nodes that are voters of a shard, or learners, and do not run.
    down: Since<NodeId>,
    changing: Since<ShardId>,
    /// `(shard, 3)` means that the shard has fewer than three running voters.
    short: Since<(ShardId, usize)>,
}

impl Voters {
    /// Takes the statuses of the running nodes. Fails if a shard has been moved onto nodes that are down.
    pub(super) fn update(&mut self, running: &[NodeStatus], now: UnixMillis) -> Result<(), String> {
        let mut all: Vec<&ShardStatus> = running.iter().flat_map(|node| &node.shards).collect();
        all.retain(|shard| !shard.members.is_empty());
        all.sort_by_key(|shard| (shard.term, shard.last));
        let newest: BTreeMap<ShardId, &ShardStatus> = all.into_iter().map(|shard| (shard.shard, shard)).collect();
        let is_down = |node: &NodeId| running.iter().all(|status| status.node != *node);
        let members = newest.values().flat_map(|shard| &shard.members).map(|member| member.node);
        self.down.update(members.filter(is_down), now);
        self.changing.update(newest.values().filter(|shard| shard.is_joint).map(|shard| shard.shard), now);
        let mut short = Vec::new();
        for (shard, status) in newest {
            let voters = status.members.iter().filter(|member| member.is_voter).map(|member| member.node);
            let voters: BTreeSet<NodeId> = voters.collect();
            let live = voters.iter().filter(|node| !is_down(node)).count();
            short.extend((live + 1..=VOTERS_MAX).map(|count| (shard, count)));
            self.check_change(shard, &voters, now)?;
            // If the nodes with the newest entries are down, the voters only seem to have changed back.
            let position = (status.term, status.last);
            if self.newest.get(&shard).is_none_or(|newest| *newest <= position) {
                self.newest.insert(shard, position);
                self.check_shrinking(shard, &voters, now)?;
            }
            self.voters.insert(shard, voters);
        }
        self.short.update(short, now);
        Ok(())
    }

    fn check_change(&self, shard: ShardId, voters: &BTreeSet<NodeId>, now: UnixMillis) -> Result<(), String> {
        let dead_voter = |at| self.down.already_at(before(at, CHANGE_LAG)).filter(|node| voters.contains(node));
        let is_new = |node: &&NodeId| self.voters.get(&shard).is_some_and(|known| !known.contains(node));
        if let Some(node) = dead_voter(now).find(is_new) {
            return Err(format!("{shard} has made {node} a voter, which is down"));
        }
        let stuck_since = self.changing.of(&shard).filter(|began| *began <= before(now, CHANGE_STUCK));
        match stuck_since.and_then(|began| dead_voter(began).next()) {
            Some(node) => Err(format!("{shard} has begun a change of voters that needs {node}, which was down")),
            None => Ok(()),
        }
    }

    /// Checks the removal of one voter. openraft needs no joint configuration for that, so no change seems stuck.
    fn check_shrinking(&self, shard: ShardId, voters: &BTreeSet<NodeId>, now: UnixMillis) -> Result<(), String> {
        let has_shrunk = self.voters.get(&shard).is_some_and(|known| known.len() > voters.len());
        let dead = self.down.already_at(before(now, CHANGE_LAG)).filter(|node| voters.contains(node)).count();
        if has_shrunk && 2 * dead >= voters.len() {
            return Err(format!("{shard} has shrunk to the voters {voters:?}, of which no majority runs"));
        }
        Ok(())
    }

    /// Checks that each shard keeps a majority without any one zone.
    pub(super) fn survive_each_zone(&self, zones: &BTreeMap<NodeId, &str>) -> Result<(), String> {
        for (shard, voters) in &self.voters {
            let inside = |zone: &str| voters.iter().filter(|voter| zones[*voter] == zone).count();
            if let Some(zone) = zones.values().find(|zone| 2 * inside(zone) >= voters.len()) {
                return Err(format!("{shard} has no majority without zone {zone}: its voters are {voters:?}"));
            }
        }
        Ok(())
    }

    /// Checks the claim "3 voters each", or a lower number.
    pub(super) fn count_holds(&self, health: &Health) -> Result<(), String> {
        let mut short = self.short.already_at(before(health.made, CLAIM_LAG));
        match short.find(|(_, count)| Some(*count as u64) == health.fewest_voters) {
            Some((shard, count)) => Err(format!("status says {count} voters each, but fewer run in {shard}")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_metadata::MemberStatus;

    use super::*;

    /// Returns the statuses of nodes 1 and 2. Nodes 3 and 4 are members too, but are down.
    fn running(voters: &[u64], is_joint: bool) -> Vec<NodeStatus> {
        let member = |id| MemberStatus { node: NodeId(id), is_voter: voters.contains(&id), ..MemberStatus::default() };
        let shard = ShardStatus { members: (1..=4).map(member).collect(), is_joint, ..ShardStatus::default() };
        let status = |id| NodeStatus { node: NodeId(id), shards: vec![shard.clone()], ..NodeStatus::default() };
        vec![status(1), status(2)]
    }

    fn second(number: u64) -> UnixMillis {
        UnixMillis((100 + number) * 1_000)
    }

    fn after_deaths() -> Voters {
        let mut voters = Voters::default();
        voters.update(&running(&[1, 2, 3], false), second(0)).unwrap();
        voters
    }

    #[test]
    fn a_stuck_change_is_rejected_unless_it_began_with_the_death() {
        for (began, is_accepted) in [(0, true), (2, false)] {
            let mut voters = after_deaths();
            voters.update(&running(&[1, 2, 3], true), second(began)).unwrap();
            assert_eq!(voters.update(&running(&[1, 2, 3], true), second(9)).is_ok(), is_accepted);
        }
    }

    #[test]
    fn a_dead_node_may_leave_but_not_join() {
        assert!(after_deaths().update(&running(&[1, 2], false), second(2)).is_ok());
        assert!(after_deaths().update(&running(&[1, 2, 4], false), second(2)).is_err());
    }

    #[test]
    fn a_shard_may_shrink_onto_a_node_only_in_the_moment_of_its_death() {
        assert!(after_deaths().update(&running(&[1, 3], false), second(0)).is_ok());
        assert!(after_deaths().update(&running(&[1, 3], false), second(2)).is_err());
    }

    #[test]
    fn an_older_status_is_no_shrinking() {
        let mut voters = after_deaths();
        let mut ahead = running(&[1, 2, 3], false);
        ahead[0].shards[0].last = LogIndex(5);
        voters.update(&ahead, second(1)).unwrap();
        assert!(voters.update(&running(&[1, 3], false), second(2)).is_ok());
    }

    #[test]
    fn two_of_three_voters_in_one_zone_are_rejected() {
        let accepts =
            |zones: [&str; 3]| after_deaths().survive_each_zone(&(1..).map(NodeId).zip(zones).collect()).is_ok();
        assert!(accepts(["a", "b", "c"]) && !accepts(["a", "b", "a"]));
    }

    #[test]
    fn a_dead_voter_is_not_counted_for_long() {
        let accepts = |made, count| {
            after_deaths().count_holds(&Health { made, fewest_voters: Some(count), ..Health::default() }).is_ok()
        };
        assert!(accepts(second(1), 3) && accepts(second(30), 2) && !accepts(second(30), 3));
    }
}
