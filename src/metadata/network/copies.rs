//! Tracks the copies of a shard's rows (snapshots) that the leader is sending, and the log entries that their receivers
//! will need.
//!
//! A member that has received the rows also needs all entries since the copy began. Under load, these are more than the
//! log usually keeps. So the log is kept until the member is up to date. The member catches up in rounds: each round
//! sends the entries that were written during the round before. If the backlog does not shrink during a round, the
//! member is slower than the writers. Then the log is purged as usual, so that one slow member cannot fill the disks of
//! the others.

use std::collections::BTreeMap;

use cairn_runtime::Instant;
use cairn_types::NodeId;
use parking_lot::Mutex;

use crate::limits::{SNAPSHOT_IDLE, VOTER_LAG_MAX};
use crate::raft::LogId;

/// The copies that are being made, by receiver.
#[derive(Default)]
pub(crate) struct Copies(Mutex<BTreeMap<NodeId, Copy>>);

struct Copy {
    /// The last entry that the rows include. The member needs the log from there on.
    rows: LogId,
    /// The entries of the present round; `None` while the rows are being sent.
    round: Option<Round>,
    /// When the member last received something.
    last_heard: Instant,
}

#[derive(Clone, Copy)]
struct Round {
    /// Number of entries that the round sends.
    entries: u64,
    /// Index of the round's last entry.
    last: u64,
}

impl Copies {
    /// Notes that rows are being sent.
    pub(crate) fn begin(&self, member: NodeId, rows: LogId, now: Instant) {
        self.0.lock().insert(member, Copy { rows, round: None, last_heard: now });
    }

    /// Notes that the member has received some rows.
    pub(crate) fn proceed(&self, member: NodeId, now: Instant) {
        if let Some(copy) = self.0.lock().get_mut(&member) {
            copy.last_heard = now;
        }
    }

    /// Notes that the member has all rows. `last` is the last entry of the log.
    pub(crate) fn rows_sent(&self, member: NodeId, last: u64, now: Instant) {
        if let Some(copy) = self.0.lock().get_mut(&member) {
            copy.round = Some(Round { entries: last.saturating_sub(copy.rows.index()), last });
            copy.last_heard = now;
        }
    }

    /// Notes that the member has all entries up to `matched`. `last` is the last entry of the log.
    pub(crate) fn entries_sent(&self, member: NodeId, matched: u64, last: u64, now: Instant) {
        let mut copies = self.0.lock();
        let Some(copy) = copies.get_mut(&member) else { return };
        copy.last_heard = now;
        let Some(round) = copy.round.filter(|round| matched >= round.last) else { return };
        let left = last.saturating_sub(matched);
        if left <= VOTER_LAG_MAX || left >= round.entries {
            copies.remove(&member);
        } else {
            copy.round = Some(Round { entries: left, last });
        }
    }

    /// Ends a copy that was not completed.
    pub(crate) fn end(&self, member: NodeId) {
        self.0.lock().remove(&member);
    }

    /// Returns the entry after which the log must be kept; `None` if no copy is in progress. Forgets members that have
    /// received nothing for a while.
    pub(crate) fn oldest(&self, now: Instant) -> Option<LogId> {
        let mut copies = self.0.lock();
        copies.retain(|_, copy| now < copy.last_heard + SNAPSHOT_IDLE);
        copies.values().map(|copy| copy.rows).min()
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "any moment will do: nothing here waits")]
mod tests {
    use openraft::vote::leader_id_std::CommittedLeaderId;

    use super::{Copies, Instant, LogId, NodeId, SNAPSHOT_IDLE};

    const MEMBER: NodeId = NodeId(4);

    fn rows(index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(1), index)
    }

    fn kept_after(copies: &Copies, now: Instant) -> Option<u64> {
        copies.oldest(now).map(|rows| rows.index())
    }

    #[test]
    fn the_log_is_kept_until_the_member_is_up_to_date() {
        let (copies, now) = (Copies::default(), Instant::now());
        copies.begin(MEMBER, rows(1_000), now);
        copies.begin(NodeId(5), rows(7_000), now);
        copies.rows_sent(MEMBER, 50_000, now);
        copies.entries_sent(MEMBER, 49_999, 69_000, now);
        copies.entries_sent(MEMBER, 50_000, 70_000, now);
        assert_eq!(kept_after(&copies, now), Some(1_000), "20,000 entries are left, and the next round is shorter");
        copies.entries_sent(MEMBER, 70_000, 70_900, now);
        assert_eq!(kept_after(&copies, now), Some(7_000), "only the other copy is left");
        copies.end(NodeId(5));
        assert_eq!(kept_after(&copies, now), None);
    }

    #[test]
    fn a_member_that_is_slower_than_the_writers_or_silent_does_not_keep_the_log() {
        let (copies, now) = (Copies::default(), Instant::now());
        copies.begin(MEMBER, rows(1_000), now);
        copies.rows_sent(MEMBER, 6_000, now);
        copies.entries_sent(MEMBER, 6_000, 12_000, now);
        assert_eq!(kept_after(&copies, now), None);
        copies.begin(MEMBER, rows(12_000), now);
        copies.proceed(MEMBER, now + SNAPSHOT_IDLE / 2);
        assert_eq!(kept_after(&copies, now + SNAPSHOT_IDLE), Some(12_000));
        assert_eq!(kept_after(&copies, now + 2 * SNAPSHOT_IDLE), None);
    }
}
