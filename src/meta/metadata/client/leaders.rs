//! Remembers the leader of each shard, and how long a lost leader has been missing.

use std::collections::BTreeMap;

use cairn_runtime::Instant;
use cairn_types::{NodeId, ShardId};
use parking_lot::Mutex;

use super::attempts::Attempts;
use crate::limits::{LEADERLESS_MAX, LEADERLESS_SEARCH};
use crate::service::ServiceError;

/// The last known leaders. A stale entry only costs one failed attempt.
#[derive(Default)]
pub(super) struct Leaders(Mutex<BTreeMap<ShardId, LeaderState>>);

#[derive(PartialEq, Eq, Default)]
struct LeaderState {
    leader: Option<NodeId>,
    /// Whether a leader of this shard has ever answered. Until then the cluster may still be starting, so callers keep
    /// trying until their deadline.
    was_led: bool,
    lost: Option<LeaderLoss>,
    /// Start of the first failed attempt after the last answer from a leader. Unlike `lost`, this field is not reset by
    /// a long pause between calls.
    failing_since: Option<Instant>,
    /// The nodes that have failed since a leader last answered, each once, in the order of their last failures. So a
    /// new call continues where the last one stopped, and one hanging member does not use up the time of every call.
    failed: Vec<NodeId>,
    /// When a member last said that an election waits for its disk.
    electing: Option<Instant>,
}

/// Failed attempts since a leader last answered.
#[derive(Clone, Copy, PartialEq, Eq)]
struct LeaderLoss {
    /// Start of the first failed attempt.
    first: Instant,
    /// Start of the last failed attempt.
    last: Instant,
}

impl LeaderState {
    /// Returns the start of the first failed attempt. Returns `None` if the most recent failed attempt began more than
    /// `LEADERLESS_MAX` before `now`.
    fn lost_since(&self, now: Instant) -> Option<Instant> {
        self.lost.filter(|lost| now <= lost.last + LEADERLESS_MAX).map(|lost| lost.first)
    }
}

impl Leaders {
    /// Returns the node to ask next: the known leader, or else the candidate whose last failure is the oldest.
    pub(super) fn next(&self, shard: ShardId, candidates: impl FnOnce() -> Vec<NodeId>) -> Option<NodeId> {
        let failed = match self.0.lock().get(&shard) {
            Some(LeaderState { leader: Some(leader), .. }) => return Some(*leader),
            Some(state) => state.failed.clone(),
            None => Vec::new(),
        };
        candidates().into_iter().min_by_key(|node| failed.iter().position(|failed| failed == node))
    }

    /// Notes that `node` answered as the leader.
    pub(super) fn found(&self, shard: ShardId, node: Option<NodeId>) {
        let found = LeaderState { leader: node, was_led: true, ..LeaderState::default() };
        let mut leaders = self.0.lock();
        if leaders.get(&shard) != Some(&found) {
            leaders.insert(shard, found);
        }
    }

    /// Records that `node` did not answer as the leader. `asked` is the time of the attempt. `error` may name the real
    /// leader.
    pub(super) fn failed(&self, shard: ShardId, node: Option<NodeId>, error: &ServiceError, asked: Instant) {
        if matches!(error, ServiceError::Busy | ServiceError::Invalid | ServiceError::Corrupt) {
            return;
        }
        let mut leaders = self.0.lock();
        // Shards run on the same nodes and tend to lose their leaders together. So the search timeout starts at the
        // earliest leader loss in any shard.
        let first = leaders.values().filter_map(|state| state.lost_since(asked)).min();
        let state = leaders.entry(shard).or_default();
        state.lost = Some(LeaderLoss { first: first.map_or(asked, |first| first.min(asked)), last: asked });
        state.failed.retain(|failed| Some(*failed) != node);
        state.failed.extend(node);
        state.failing_since.get_or_insert(asked);
        if *error == ServiceError::Electing {
            state.electing = state.electing.max(Some(asked));
        }
        match error {
            ServiceError::NotLeader { hint: Some(leader) } if Some(*leader) != node => state.leader = Some(*leader),
            _ if state.leader == node => state.leader = None,
            _ => {}
        }
    }

    /// Returns whether the attempts to reach the leader have kept failing for longer than an election takes.
    pub(super) fn is_leaderless(&self, shard: ShardId) -> bool {
        let failures = self.0.lock().get(&shard).and_then(|state| state.failing_since.zip(state.lost));
        failures.is_some_and(|(since, lost)| lost.last >= since + LEADERLESS_MAX)
    }

    /// Returns the time at which a call stops looking for a lost leader. Returns `None` if no attempt has failed after
    /// the last answer from the shard's leader.
    ///
    /// Also returns `None` if the cluster might still be starting, so that the call keeps trying until its deadline.
    /// The cluster counts as started if any shard had a leader and has recently lost it.
    pub(super) fn search_end(&self, shard: ShardId, attempts: &Attempts) -> Option<Instant> {
        let leaders = self.0.lock();
        let state = leaders.get(&shard)?;
        let lost = state.lost?;
        leaders.values().find(|state| state.was_led && state.lost_since(lost.last).is_some())?;
        let since = state.electing.map_or(lost.first, |electing| electing.max(lost.first));
        Some((since + LEADERLESS_MAX).max(attempts.begun() + LEADERLESS_SEARCH))
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "any moment will do: nothing here waits")]
mod tests {
    use super::{Attempts, Instant, LEADERLESS_MAX, LEADERLESS_SEARCH, Leaders, NodeId, ServiceError, ShardId};

    const SHARD: ShardId = ShardId(1);

    #[test]
    fn the_search_for_a_leader_has_a_time_limit_only_if_the_shard_had_one_before() {
        let (leaders, now) = (Leaders::default(), Instant::now());
        let call = Attempts::new(SHARD, now, now + 10 * LEADERLESS_MAX);
        leaders.failed(SHARD, Some(NodeId(1)), &ServiceError::Unreachable, now);
        assert_eq!(leaders.search_end(SHARD, &call), None, "the cluster may be starting");
        leaders.found(SHARD, Some(NodeId(1)));
        assert_eq!(leaders.search_end(SHARD, &call), None);
        leaders.failed(SHARD, Some(NodeId(1)), &ServiceError::Unreachable, now);
        assert_eq!(leaders.search_end(SHARD, &call), Some(now + LEADERLESS_MAX));

        // A later caller searches only briefly, even in a different shard.
        let later = now + LEADERLESS_MAX;
        let other = ShardId(2);
        leaders.found(other, Some(NodeId(1)));
        for shard in [SHARD, other] {
            leaders.failed(shard, Some(NodeId(1)), &ServiceError::Unreachable, later);
            let late = Attempts::new(shard, later, later + 10 * LEADERLESS_MAX);
            assert_eq!(leaders.search_end(shard, &late), Some(later + LEADERLESS_SEARCH));
        }

        // If there are no calls for a while, the loss is forgotten.
        let much_later = now + 10 * LEADERLESS_MAX;
        leaders.failed(SHARD, Some(NodeId(1)), &ServiceError::Unreachable, much_later);
        let fresh = Attempts::new(SHARD, much_later, much_later + 10 * LEADERLESS_MAX);
        assert_eq!(leaders.search_end(SHARD, &fresh), Some(much_later + LEADERLESS_MAX));
    }

    #[test]
    fn a_shard_counts_as_leaderless_only_after_the_time_for_an_election() {
        let (leaders, now) = (Leaders::default(), Instant::now());
        for (asked, expected) in [(now, false), (now + LEADERLESS_MAX / 2, false), (now + 3 * LEADERLESS_MAX, true)] {
            leaders.failed(SHARD, Some(NodeId(1)), &ServiceError::Unreachable, asked);
            assert_eq!(leaders.is_leaderless(SHARD), expected);
        }
        leaders.found(SHARD, Some(NodeId(2)));
        assert!(!leaders.is_leaderless(SHARD));
    }

    #[test]
    fn a_call_continues_with_the_members_that_the_previous_call_did_not_ask() {
        let (leaders, now) = (Leaders::default(), Instant::now());
        let members = || vec![NodeId(1), NodeId(2), NodeId(3)];
        let mut asked = Vec::new();
        for _ in 0..4 {
            let next = leaders.next(SHARD, members);
            asked.extend(next);
            leaders.failed(SHARD, next, &ServiceError::Unknown, now);
        }
        assert_eq!(asked, [NodeId(1), NodeId(2), NodeId(3), NodeId(1)]);
        leaders.failed(SHARD, Some(NodeId(1)), &ServiceError::NotLeader { hint: Some(NodeId(3)) }, now);
        assert_eq!(leaders.next(SHARD, members), Some(NodeId(3)));
    }

    #[test]
    fn calls_that_wait_for_the_same_dead_member_do_not_skip_the_next_member() {
        let (leaders, now) = (Leaders::default(), Instant::now());
        let members = || (1..=4).map(NodeId).collect();
        for expected in (1..=4).map(NodeId) {
            assert_eq!(leaders.next(SHARD, members), Some(expected));
            for _call in 0..2 {
                leaders.failed(SHARD, Some(expected), &ServiceError::Unknown, now);
            }
        }
    }
}
