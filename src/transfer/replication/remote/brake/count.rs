//! The counts of one write-back rule, and the decisions that follow from them. Pure.

use bytes::Bytes;
use cairn_catalog::rows::ReaderId;
use cairn_remotes::Volume;
use cairn_types::UnixMillis;
use cairn_types::record::record;
use serde::{Deserialize, Serialize};

use crate::limits::{BURST_FORGOTTEN_AFTER, DELETE_DELAY_MAX, DELETES_QUIET_FOR};

/// The operator's word on the changes that a write-back holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HeldOrder {
    Send,
    Drop,
}

record! {
    /// The times of the operator's last orders. Each covers all changes up to its time.
    #[derive(Copy, Eq)]
    pub struct Orders without unknown {
        1 => pub send: UnixMillis,
        2 => pub drop: UnixMillis,
    }
}

record! {
    /// The size of the source. It is listed only as far as the deletes need, so a huge source costs a few pages.
    pub struct Census {
        /// Includes the deletes that were sent before the first page.
        1 => pub volume: Volume,
        /// The last key that was counted.
        2 => pub after: Bytes,
        3 => pub is_complete: bool,
    }
}

record! {
    pub struct DeleteCount {
        /// With `rule_added`, names the rule.
        1 => pub reader: ReaderId,
        2 => pub rule_added: Option<UnixMillis>,
        /// The deletes since the rule began, or since the operator last sent held ones.
        3 => pub sent: Volume,
        /// Those, and the deletes that wait.
        4 => pub announced: Volume,
        5 => pub last_announced: UnixMillis,
        6 => pub census: Census,
        7 => pub is_held: bool,
        8 => pub on_deletes: Orders,
        9 => pub on_left_out: Orders,
    }
}

/// The fate of deletes that no order covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Send,
    /// A burst may be under way.
    Wait,
    /// The deletes are too many for the part of the source that was listed.
    ListMore,
    Hold,
}

impl Orders {
    /// Returns the order that covers a change. A drop wins, because it destroys nothing.
    pub(super) fn about(self, changed: UnixMillis) -> Option<HeldOrder> {
        if changed <= self.drop { Some(HeldOrder::Drop) } else { (changed <= self.send).then_some(HeldOrder::Send) }
    }

    fn note(&mut self, order: HeldOrder, now: UnixMillis) {
        let time = match order {
            HeldOrder::Send => &mut self.send,
            HeldOrder::Drop => &mut self.drop,
        };
        *time = now.max(*time);
    }
}

impl DeleteCount {
    /// Returns the loss of the source if `more` is sent, and all announced deletes too.
    pub(super) fn loss_with(&self, more: Volume) -> Volume {
        let sent = self.sent.plus(more);
        sent.plus(self.announced.minus(sent))
    }

    /// Judges the deletes `more`, of which the newest is from the time `changed`.
    pub(super) fn verdict(&self, more: Volume, changed: UnixMillis, now: UnixMillis) -> Verdict {
        let is_too_much = self.loss_with(more).is_large_deletion_of(self.census.volume);
        // A time from the future must not make deletes wait for ever.
        let quiet_for = now.since(self.last_announced).max(self.last_announced.since(now));
        if self.is_held || is_too_much && self.census.is_complete {
            Verdict::Hold
        } else if is_too_much {
            Verdict::ListMore
        } else if quiet_for < DELETES_QUIET_FOR && now.since(changed) < DELETE_DELAY_MAX {
            Verdict::Wait
        } else {
            Verdict::Send
        }
    }

    pub(super) fn announce(&mut self, deletes: Volume, now: UnixMillis) {
        // Some deletes of the last burst were never sent, for example because their keys were written again.
        if !self.is_stopped() && now.since(self.last_announced) > BURST_FORGOTTEN_AFTER {
            self.announced = self.sent;
        }
        self.announced = self.loss_with(Volume::default()).plus(deletes);
        self.last_announced = now;
    }

    /// Returns whether deletes wait for the operator, or for the census.
    pub(super) fn is_stopped(&self) -> bool {
        self.is_held || self.loss_with(Volume::default()).is_large_deletion_of(self.census.volume)
    }

    /// An order on objects that were left out spares the ordinary deletes that are on their way.
    pub(super) fn obey(&mut self, order: HeldOrder, now: UnixMillis) {
        self.on_left_out.note(order, now);
        if !self.is_stopped() {
            return;
        }
        self.on_deletes.note(order, now);
        if order == HeldOrder::Send {
            self.sent = Volume::default();
            self.census = Census::default();
        }
        self.announced = self.sent;
        self.is_held = false;
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{Census, DeleteCount, HeldOrder, UnixMillis, Verdict, Volume};

    fn keys(keys: u64) -> Volume {
        Volume { keys, versions: keys, bytes: keys }
    }

    fn second(second: u64) -> UnixMillis {
        UnixMillis(second * 1_000)
    }

    fn of_source(size: u64) -> DeleteCount {
        let census = Census { volume: keys(size), is_complete: true, ..Census::default() };
        DeleteCount { census, ..DeleteCount::default() }
    }

    #[test]
    fn a_delete_waits_for_the_end_of_its_burst_but_not_for_ever() {
        let mut count = of_source(1_000);
        count.announce(keys(1), second(100));
        assert_eq!(count.verdict(keys(1), second(100), second(101)), Verdict::Wait);
        assert_eq!(count.verdict(keys(1), second(100), second(102)), Verdict::Send);
        count.announce(keys(1), second(110));
        assert_eq!(count.verdict(keys(1), second(100), second(110)), Verdict::Send);
        assert_eq!(count.verdict(keys(1), second(50), second(50)), Verdict::Send);
    }

    #[test]
    fn the_first_delete_of_a_large_burst_is_held() {
        let mut count = of_source(150);
        count.announce(keys(16), second(100));
        assert_eq!(count.verdict(keys(1), second(100), second(200)), Verdict::Hold);
        count.census.is_complete = false;
        assert_eq!(count.verdict(keys(1), second(100), second(200)), Verdict::ListMore);
    }

    #[test]
    fn a_slow_purge_adds_up_and_deletes_that_were_never_sent_do_not() {
        let mut count = of_source(100);
        for hour in 1..=10 {
            count.announce(keys(1), second(hour * 3_600));
            assert_eq!(count.verdict(keys(1), second(0), second(hour * 3_600)), Verdict::Send);
            count.sent = count.sent.plus(keys(1));
        }
        assert_eq!(count.verdict(keys(1), second(0), second(99_000)), Verdict::Hold);

        let mut count = of_source(100);
        (1..=20).for_each(|hour| count.announce(keys(5), second(hour * 3_600)));
        assert_eq!(count.announced, keys(5));
    }

    #[test]
    fn an_order_covers_only_earlier_changes_and_a_drop_lasts() {
        let mut count = DeleteCount { is_held: true, sent: keys(2), announced: keys(99), ..of_source(100) };
        count.obey(HeldOrder::Drop, second(10));
        assert_eq!((count.is_held, count.announced), (false, keys(2)));
        count.is_held = true;
        count.obey(HeldOrder::Send, second(20));
        assert_eq!((count.sent, count.census.is_complete), (keys(0), false));
        let orders = [10, 20, 21].map(|time| count.on_deletes.about(second(time)));
        assert_eq!(orders, [Some(HeldOrder::Drop), Some(HeldOrder::Send), None]);
        assert_eq!(DeleteCount::decode(count.encode()).unwrap(), count);
    }

    #[test]
    fn an_order_on_left_out_objects_drops_no_ordinary_delete() {
        let mut count = of_source(100);
        count.announce(keys(1), second(9));
        count.obey(HeldOrder::Drop, second(10));
        assert_eq!(count.on_left_out.about(second(9)), Some(HeldOrder::Drop));
        assert_eq!(count.on_deletes.about(second(9)), None);
    }
}
