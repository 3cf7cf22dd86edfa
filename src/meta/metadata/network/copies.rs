//! Tracks the copies of a shard's rows (snapshots) that the leader is sending, and the log entries that their receivers
//! will need.
//!
//! A member that has received the rows also needs all entries that were added after the copy began. Under load, these
//! are more than the log usually keeps. So the leader keeps them in its log until the member is up to date.
//!
//! A member that receives entries more slowly than writers add them would never catch up. So writers may add only
//! `CATCH_UP_BURST_ENTRIES` entries at full speed. After that, writers may add one entry for every two entries that the
//! member receives.

use std::collections::BTreeMap;

use cairn_runtime::Instant;
use cairn_types::NodeId;
use parking_lot::Mutex;

use crate::limits::{CATCH_UP_BURST_ENTRIES, CATCH_UP_IDLE, MEMBER_SILENCE_MAX, SNAPSHOT_IDLE, VOTER_LAG_MAX};
use crate::raft::LogId;

/// The copies that are being made, by receiver.
#[derive(Default)]
pub(crate) struct Copies(Mutex<BTreeMap<NodeId, Copy>>);

struct Copy {
    /// The last log entry that had been applied to the copied rows. The member needs all entries after this one.
    rows: LogId,
    /// Index of the last entry in the leader's log, at the moment when the member received the last row; `None` while
    /// the rows are being sent.
    last_after_rows: Option<u64>,
    /// Number of entries that the member has received after the rows.
    received: u64,
    /// When the member last received something.
    last_heard: Instant,
}

impl Copies {
    /// Notes that a copy to `member` begins. `rows` is the last log entry that was applied to the copied rows.
    pub(crate) fn begin(&self, member: NodeId, rows: LogId, now: Instant) {
        self.0.lock().insert(member, Copy { rows, last_after_rows: None, received: 0, last_heard: now });
    }

    /// Notes that the member has received some rows. Returns whether the leader still keeps the log entries that the
    /// member will need after this copy.
    pub(crate) fn proceed(&self, member: NodeId, now: Instant) -> bool {
        let mut copies = self.0.lock();
        let Some(copy) = copies.get_mut(&member) else { return false };
        copy.last_heard = now;
        true
    }

    /// Notes that the member has all rows. `last` is the last index of the leader's log.
    pub(crate) fn rows_sent(&self, member: NodeId, last: u64, now: Instant) {
        if let Some(copy) = self.0.lock().get_mut(&member) {
            copy.last_after_rows = Some(last);
            copy.last_heard = now;
        }
    }

    /// Notes that the member has all entries up to `matched`. `last` is the last index of the leader's log.
    pub(crate) fn entries_sent(&self, member: NodeId, matched: u64, last: u64, now: Instant) {
        let mut copies = self.0.lock();
        let Some(copy) = copies.get_mut(&member) else { return };
        let received = matched.saturating_sub(copy.rows.index());
        if received > copy.received {
            (copy.received, copy.last_heard) = (received, now);
        }
        if copy.last_after_rows.is_some_and(|end| matched >= end) && last.saturating_sub(matched) <= VOTER_LAG_MAX {
            copies.remove(&member);
        }
    }

    /// Returns whether writers must wait for a member that catches up. `last` returns the index of the log's last
    /// entry.
    pub(crate) fn must_writers_wait(&self, last: impl Fn() -> u64, now: Instant) -> bool {
        let copies = self.0.lock();
        let moving = copies.values().filter(|copy| now < copy.last_heard + CATCH_UP_IDLE);
        let allowed = |copy: &Copy| Some(copy.last_after_rows? + CATCH_UP_BURST_ENTRIES + copy.received / 2);
        moving.filter_map(allowed).any(|allowed| last() > allowed)
    }

    /// Returns whether any receiver has made progress within the last `MEMBER_SILENCE_MAX`.
    pub(crate) fn has_live_receiver(&self, now: Instant) -> bool {
        self.0.lock().values().any(|copy| now < copy.last_heard + MEMBER_SILENCE_MAX)
    }

    /// Stops keeping log entries for all copies in progress. A copy that is still sending rows ends after its next
    /// piece, and Raft starts a new one.
    pub(crate) fn give_up(&self) {
        self.0.lock().clear();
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

    use super::{CATCH_UP_IDLE, Copies, Instant, LogId, NodeId, SNAPSHOT_IDLE};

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
        assert_eq!(kept_after(&copies, now), Some(1_000), "20,000 entries are left");
        copies.entries_sent(MEMBER, 70_000, 70_900, now);
        assert_eq!(kept_after(&copies, now), Some(7_000), "only the other copy is left");
        copies.end(NodeId(5));
        assert_eq!(kept_after(&copies, now), None);
    }

    #[test]
    fn writers_are_slowed_until_a_slower_member_has_caught_up() {
        let (copies, now) = (Copies::default(), Instant::now());
        let (mut matched, mut last) = (1_000, 6_000);
        copies.begin(MEMBER, rows(matched), now);
        assert!(!copies.must_writers_wait(|| 1_000_000, now), "the rows are still being sent");
        copies.rows_sent(MEMBER, last, now);
        assert!(!copies.must_writers_wait(|| 1_000_000, now + CATCH_UP_IDLE), "the member may have failed");
        while kept_after(&copies, now).is_some() {
            assert!(last < 100_000, "the member never catches up");
            last += if copies.must_writers_wait(|| last, now) { 0 } else { 300 };
            matched += 100;
            copies.entries_sent(MEMBER, matched, last, now);
        }
        assert!(last - matched <= 1_000, "the log was released too early");
    }

    #[test]
    fn a_copy_that_was_given_up_does_not_proceed() {
        let (copies, now) = (Copies::default(), Instant::now());
        copies.begin(MEMBER, rows(1_000), now);
        assert!(copies.proceed(MEMBER, now));
        copies.give_up();
        assert!(!copies.proceed(MEMBER, now));
    }

    #[test]
    fn a_silent_member_does_not_keep_the_log() {
        let (copies, now) = (Copies::default(), Instant::now());
        copies.begin(MEMBER, rows(12_000), now);
        copies.proceed(MEMBER, now + SNAPSHOT_IDLE / 2);
        assert!(copies.has_live_receiver(now + SNAPSHOT_IDLE / 2));
        assert!(!copies.has_live_receiver(now + SNAPSHOT_IDLE), "writers must not wait for a silent member");
        assert_eq!(kept_after(&copies, now + SNAPSHOT_IDLE), Some(12_000));
        assert_eq!(kept_after(&copies, now + 2 * SNAPSHOT_IDLE), None);
    }
}
