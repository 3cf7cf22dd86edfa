//! Spaces out transfers, so that they stay within the bandwidth and request limits of a peer. Each request costs
//! time: for example, 1 MB costs one second at a limit of 1 MB/s. A request is "paid for" once that time has passed.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::{Clock, Instant};
use parking_lot::Mutex;

use crate::limits::THROTTLE_BURST;

/// Upper limits for the traffic to one region, remote or source. `None` means unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Rates {
    pub bytes_per_second: Option<NonZeroU64>,
    pub requests_per_second: Option<NonZeroU64>,
}

/// Delays the calls to one peer. Clones share the limits. Callers are served in the order they came.
#[derive(Clone)]
pub struct Throttle {
    shared: Arc<Shared>,
    priority: Priority,
}

#[derive(Clone, Copy)]
enum Priority {
    /// Waits only for other urgent requests.
    Urgent,
    /// Waits until all earlier requests are paid for.
    Background,
}

struct Shared {
    clock: Clock,
    state: Mutex<State>,
    urgent_line: tokio::sync::Mutex<()>,
    background_line: tokio::sync::Mutex<()>,
}

struct State {
    rates: Rates,
    /// The number of processes that share the rates equally.
    sharers: usize,
    /// The time at which the urgent requests that were admitted so far are paid for.
    urgent_paid: Instant,
    /// The same for the requests of both priorities.
    all_paid: Instant,
}

impl Throttle {
    /// Creates a throttle that delays nothing until [`Throttle::set`] gives it limits.
    pub fn unlimited(clock: Clock) -> Self {
        let now = clock.now();
        let state = Mutex::new(State { rates: Rates::default(), sharers: 1, urgent_paid: now, all_paid: now });
        let shared = Shared {
            clock,
            state,
            urgent_line: tokio::sync::Mutex::new(()),
            background_line: tokio::sync::Mutex::new(()),
        };
        Self { shared: Arc::new(shared), priority: Priority::Urgent }
    }

    /// Returns a throttle of lower priority. That throttle gets only the bandwidth and requests that `self` does not
    /// use. So a backfill or a large object never delays new writes.
    #[must_use]
    pub fn background(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), priority: Priority::Background }
    }

    /// Limits this throttle to an equal share of `rates`, which `sharers` processes use together.
    pub fn set(&self, rates: Rates, sharers: usize) {
        let mut state = self.shared.state.lock();
        if state.rates != rates {
            let now = self.shared.clock.now();
            (state.urgent_paid, state.all_paid) = (now, now);
        }
        state.rates = rates;
        state.sharers = sharers.max(1);
    }

    /// Limits the bytes that are booked from now on. Unlike [`Throttle::set`], keeps the bytes that are booked already:
    /// the sleeping callers of [`Throttle::prepay`] will still send them.
    pub fn set_bandwidth(&self, bytes_per_second: Option<NonZeroU64>) {
        self.shared.state.lock().rates.bytes_per_second = bytes_per_second;
    }

    /// Waits until one request with a body of `bytes` may be sent. The wait depends only on the earlier requests and
    /// not on `bytes`, so a request of any size is admitted in the end.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn admit(&self, bytes: u64) {
        let Shared { clock, state, urgent_line, background_line } = &*self.shared;
        let _first_in_line = match self.priority {
            Priority::Urgent => urgent_line.lock().await,
            Priority::Background => background_line.lock().await,
        };
        loop {
            let now = clock.now();
            let Err(free_at) = state.lock().try_admit(self.priority, bytes, now) else { return };
            // Look again from time to time, because an administrator may raise the limits.
            clock.sleep_until(free_at.min(now + THROTTLE_BURST)).await;
        }
    }

    /// Adds `bytes` to the cost of a request that was admitted already, and waits until the earlier bytes are paid for.
    ///
    /// # Cancel safety
    /// Cancel-safe. The bytes count even if the call is cancelled, so later requests pay for them.
    pub async fn pace(&self, bytes: u64) {
        let now = self.shared.clock.now();
        let free_at = {
            let mut state = self.shared.state.lock();
            let (free_at, seconds) = (state.free_at(self.priority), seconds_for(bytes, state.rates.bytes_per_second));
            state.book(self.priority, seconds, with_burst(now));
            free_at
        };
        if free_at > now {
            self.shared.clock.sleep_until(free_at).await;
        }
    }

    /// Books `bytes`, and waits until they are paid for too. Unused time is not saved for this method. Instead a
    /// transfer may be up to `lead` ahead of the limit, so that a fast transfer does not sleep for each piece.
    ///
    /// # Cancel safety
    /// As for [`Throttle::pace`].
    pub async fn prepay(&self, bytes: u64, lead: Duration) {
        let now = self.shared.clock.now();
        let ahead = {
            let mut state = self.shared.state.lock();
            let Some(rate) = state.rates.bytes_per_second else { return };
            state.book(self.priority, seconds_for(bytes, Some(rate)), now);
            state.free_at(self.priority) - now
        };
        if ahead > lead {
            self.shared.clock.sleep(ahead.saturating_sub(lead / 2)).await;
        }
    }
}

impl State {
    /// Books one request. If it is too early for that, returns the earliest time at which the request can start.
    fn try_admit(&mut self, priority: Priority, bytes: u64, now: Instant) -> Result<(), Instant> {
        if self.free_at(priority) > now {
            return Err(self.free_at(priority));
        }
        let Rates { bytes_per_second, requests_per_second } = self.rates;
        self.book(
            priority,
            seconds_for(bytes, bytes_per_second).max(seconds_for(1, requests_per_second)),
            with_burst(now),
        );
        Ok(())
    }

    fn free_at(&self, priority: Priority) -> Instant {
        match priority {
            Priority::Urgent => self.urgent_paid,
            Priority::Background => self.all_paid,
        }
    }

    /// Books traffic that takes `seconds` at the peer's whole rate. Unused time before `earliest` is lost.
    fn book(&mut self, priority: Priority, seconds: f64, earliest: Instant) {
        let cost = Duration::from_secs_f64((seconds * self.sharers as f64).min(f64::from(u32::MAX)));
        self.all_paid = self.all_paid.max(earliest) + cost;
        if matches!(priority, Priority::Urgent) {
            self.urgent_paid = self.urgent_paid.max(earliest) + cost;
        }
    }
}

/// Returns the start of the unused time that is saved. That time is short, so that a burst after a pause stays small.
fn with_burst(now: Instant) -> Instant {
    now.checked_sub(THROTTLE_BURST).unwrap_or(now)
}

fn seconds_for(amount: u64, rate: Option<NonZeroU64>) -> f64 {
    rate.map_or(0.0, |rate| amount as f64 / rate.get() as f64)
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU64;
    use std::time::Duration;

    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;

    use super::{Rates, Throttle};

    /// Returns the milliseconds that eleven requests of 1,000 bytes need.
    async fn time_of_requests(rates: Rates, sharers: usize) -> u128 {
        let clock = Context::current().clock;
        let throttle = Throttle::unlimited(clock.clone());
        throttle.set(rates, sharers);
        let began = clock.now();
        futures::future::join_all((0..11).map(|_| throttle.admit(1_000))).await;
        (clock.now() - began).as_millis()
    }

    #[test]
    fn the_tighter_limit_decides_and_processes_share_it() {
        SimWorld::run(1, |_| async {
            let bytes = Rates { bytes_per_second: NonZeroU64::new(2_000), requests_per_second: None };
            assert_eq!(time_of_requests(Rates::default(), 1).await, 0);
            assert_eq!(time_of_requests(bytes, 1).await, 5_000);
            assert_eq!(time_of_requests(bytes, 3).await, 15_000);
            assert_eq!(time_of_requests(Rates { requests_per_second: NonZeroU64::new(1), ..bytes }, 1).await, 10_000);
        });
    }

    #[test]
    fn urgent_requests_overtake_the_background_which_then_pays_for_them() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            let (urgent, began) = (Throttle::unlimited(clock.clone()), clock.now());
            urgent.set(Rates { bytes_per_second: NonZeroU64::new(1_000), requests_per_second: None }, 1);
            let end_of = async |throttle: Throttle, bytes| {
                throttle.admit(bytes).await;
                (clock.now() - began).as_secs()
            };
            let requests =
                [(urgent.background(), 9_000), (urgent.background(), 1), (urgent.clone(), 1_000), (urgent, 1_000)];
            let ends = futures::future::join_all(requests.map(|(throttle, bytes)| end_of(throttle, bytes))).await;
            assert_eq!(ends, [0, 11, 0, 1]);
        });
    }

    #[test]
    fn a_prepaid_transfer_sleeps_only_when_it_is_more_than_its_lead_ahead() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            let throttle = Throttle::unlimited(clock.clone());
            throttle.set(Rates { bytes_per_second: NonZeroU64::new(1_000), requests_per_second: None }, 1);
            clock.sleep(Duration::from_secs(60)).await;
            let began = clock.now();
            for (bytes, millis) in [(40, 0), (40, 55), (1_000, 1_055)] {
                throttle.prepay(bytes, Duration::from_millis(50)).await;
                assert_eq!((clock.now() - began).as_millis(), millis);
            }
        });
    }

    #[test]
    fn the_next_request_pays_for_bytes_whose_wait_was_cancelled() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            let (throttle, began) = (Throttle::unlimited(clock.clone()), clock.now());
            throttle.set(Rates { bytes_per_second: NonZeroU64::new(1_000), requests_per_second: None }, 1);
            throttle.pace(5_000).await;
            assert!(clock.within(super::THROTTLE_BURST, throttle.pace(2_000)).await.is_err());
            throttle.admit(1).await;
            assert_eq!((clock.now() - began).as_secs(), 7);
        });
    }
}
