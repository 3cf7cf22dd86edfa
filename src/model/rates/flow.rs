//! A token bucket for one rate of one account in one gateway.

use std::time::Duration;

use cairn_metadata::rates::WHOLE;

use crate::limits::{DEMAND_INTERVAL, RATE_BURST};

/// Counts in requests or in bytes. A taker may go on once all earlier takers are paid for. So takers pass in order, and
/// a share below one request per second works too.
#[derive(Default)]
pub(super) struct Flow {
    /// The limit over all gateways, per second; 0 if there is none.
    limit: u64,
    /// This gateway's millionths of the limit.
    pub(super) share: u32,
    /// Saved units, or a debt if negative.
    balance: f64,
    /// All units taken so far. Wraps around.
    taken: u64,
    /// Units asked for since the last report, refused ones included.
    asked: u64,
}

/// A taker's position in the queue of a flow.
#[derive(Clone, Copy)]
pub(super) struct Ticket(u64);

impl Flow {
    pub(super) fn is_limited(&self) -> bool {
        self.limit > 0
    }

    pub(super) fn set_limit(&mut self, limit: u64) {
        if limit != self.limit {
            self.limit = limit;
            self.balance = self.units_in(RATE_BURST);
        }
    }

    pub(super) fn units_in(&self, time: Duration) -> f64 {
        self.limit as f64 * f64::from(self.share.max(1)) / f64::from(WHOLE) * time.as_secs_f64()
    }

    /// Returns whether the takers leave a part of the rate unused.
    pub(super) fn has_savings(&self) -> bool {
        self.balance >= self.units_in(RATE_BURST / 2)
    }

    pub(super) fn earn(&mut self, passed: Duration) {
        self.balance = (self.balance + self.units_in(passed)).min(self.units_in(RATE_BURST));
    }

    /// Returns whether a new taker could go on without waiting. A refusal counts as demand.
    pub(super) fn has_room(&mut self) -> bool {
        let has_room = self.wait_of(Ticket(self.taken)).is_none();
        self.asked += u64::from(!has_room);
        has_room
    }

    /// Takes one unit, unless the taker would have to wait.
    pub(super) fn try_take(&mut self) -> bool {
        let has_room = self.has_room();
        if has_room {
            self.take(1);
        }
        has_room
    }

    pub(super) fn take(&mut self, units: u64) -> Ticket {
        let ticket = Ticket(self.taken);
        self.taken = self.taken.wrapping_add(units);
        self.asked = self.asked.saturating_add(units);
        self.balance -= units as f64;
        ticket
    }

    /// Returns how long to sleep before asking again, or `None` if the taker may go on. The sleep is short, because the
    /// share can grow meanwhile.
    pub(super) fn wait_of(&self, ticket: Ticket) -> Option<Duration> {
        let debt = -self.balance - self.taken.wrapping_sub(ticket.0) as f64;
        let longest = DEMAND_INTERVAL / 4;
        (self.is_limited() && debt > 0.0)
            .then(|| longest.mul_f64((debt / self.units_in(longest)).min(1.0)).max(Duration::from_millis(1)))
    }

    /// Returns the millionths of the limit that were asked for during `time`, and begins to count anew.
    pub(super) fn take_demand(&mut self, time: Duration) -> u32 {
        let allowed = self.limit as f64 * time.as_secs_f64();
        let asked = std::mem::take(&mut self.asked) as f64;
        if allowed > 0.0 { ((asked / allowed).min(1.0) * f64::from(WHOLE)) as u32 } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Flow, WHOLE};

    fn flow(limit: u64, share: u32) -> Flow {
        let mut flow = Flow { share, ..Flow::default() };
        flow.set_limit(limit);
        flow
    }

    #[test]
    fn a_flood_gets_its_share_and_one_second_of_savings() {
        for (limit, share, expected) in [(100, WHOLE / 2, 5_050), (1, WHOLE / 10, 10), (0, WHOLE, 100_000)] {
            let mut flow = flow(limit, share);
            flow.earn(Duration::from_secs(3_600));
            let admitted = (0..100_000).filter(|_| {
                flow.earn(Duration::from_millis(1));
                flow.try_take()
            });
            assert!(admitted.count().abs_diff(expected) <= 1, "{limit}");
        }
    }

    #[test]
    fn waiters_pass_in_order_and_all_at_once_when_the_limit_goes() {
        let mut flow = flow(1_000, WHOLE);
        let tickets = [1_500, 1_000, 1].map(|bytes| flow.take(bytes));
        let waits = |flow: &Flow| tickets.map(|ticket| flow.wait_of(ticket).is_some());
        assert_eq!(waits(&flow), [false, true, true]);
        flow.earn(Duration::from_millis(500));
        assert_eq!(waits(&flow), [false, false, true]);
        flow.set_limit(0);
        assert_eq!(waits(&flow), [false; 3]);
    }
}
