//! Notices that a device is slow to make writes durable.
//!
//! A *wait* is a time in which writes are pending and none ends. So a long queue on a device that keeps finishing
//! writes is no wait.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::clock::{Clock, Instant};
use crate::limits::{SLOW_WAIT_MIN, SLOW_WAITS_KEPT, SLOW_WAITS_TOTAL, SPIN_UP_MAX};

/// Watches the durable writes of one device. Clones share their state.
#[derive(Clone)]
pub struct WriteWatch {
    clock: Clock,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    pending: usize,
    /// Start of the current wait; `None` if no write is pending.
    waiting_since: Option<Instant>,
    /// The sum of the recent long waits, and the end of the last one.
    long_waits: Option<(Duration, Instant)>,
    /// Set by [`WriteWatch::expect_spin_up`], until a write ends.
    may_be_asleep: bool,
}

/// A write that is not durable yet. Dropping the value ends the write.
pub struct PendingWrite(WriteWatch);

impl WriteWatch {
    pub fn new(clock: Clock) -> Self {
        Self { clock, state: Arc::default() }
    }

    pub fn begin(&self) -> PendingWrite {
        let mut state = self.state.lock();
        state.pending += 1;
        state.waiting_since.get_or_insert_with(|| self.clock.now());
        PendingWrite(self.clone())
    }

    /// Notes that the device may be asleep. Its next wait counts as long only if it reaches [`SPIN_UP_MAX`].
    pub fn expect_spin_up(&self) {
        self.state.lock().may_be_asleep = true;
    }

    /// Returns the length of the current wait; zero if no write is pending.
    pub fn current_wait(&self) -> Duration {
        self.state.lock().current_wait(self.clock.now())
    }

    /// Returns whether the recent long waits, including the current one, add up to [`SLOW_WAITS_TOTAL`].
    pub fn is_slow(&self) -> bool {
        self.state.lock().long_waits_total(self.clock.now()) >= SLOW_WAITS_TOTAL
    }
}

impl State {
    fn current_wait(&self, now: Instant) -> Duration {
        self.waiting_since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }

    fn current_long_wait(&self, now: Instant) -> Option<Duration> {
        let shortest = if self.may_be_asleep { SPIN_UP_MAX } else { SLOW_WAIT_MIN };
        Some(self.current_wait(now)).filter(|wait| *wait >= shortest)
    }

    fn long_waits_total(&self, now: Instant) -> Duration {
        let earlier = self.long_waits.filter(|(_, ended)| now < *ended + SLOW_WAITS_KEPT).map(|(total, _)| total);
        earlier.into_iter().chain(self.current_long_wait(now)).sum()
    }
}

impl Drop for PendingWrite {
    fn drop(&mut self) {
        let (mut state, now) = (self.0.state.lock(), self.0.clock.now());
        if state.current_long_wait(now).is_some() {
            state.long_waits = Some((state.long_waits_total(now), now));
        }
        state.may_be_asleep = false;
        state.pending -= 1;
        state.waiting_since = (state.pending > 0).then_some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, SLOW_WAITS_KEPT, WriteWatch};
    use crate::sim;

    #[test]
    fn a_device_is_slow_after_several_long_waits_and_recovers_by_itself() {
        sim::run(1, |context| async move {
            let watch = WriteWatch::new(context.clock.clone());
            for expected in [false, false, true] {
                let write = watch.begin();
                context.clock.sleep(Duration::from_secs(2)).await;
                drop(write);
                assert_eq!(watch.is_slow(), expected);
            }
            context.clock.sleep(SLOW_WAITS_KEPT).await;
            assert!(!watch.is_slow());
        });
    }

    #[test]
    fn only_the_first_wait_of_a_sleeping_device_is_excused_and_only_for_a_spin_up() {
        sim::run(1, |context| async move {
            let watch = WriteWatch::new(context.clock.clone());
            for waits in [&[(29, false), (5, true)][..], &[(30, true)]] {
                context.clock.sleep(SLOW_WAITS_KEPT).await;
                watch.expect_spin_up();
                for (seconds, expected) in waits {
                    let write = watch.begin();
                    context.clock.sleep(Duration::from_secs(*seconds)).await;
                    assert_eq!(watch.is_slow(), *expected);
                    drop(write);
                    assert_eq!(watch.is_slow(), *expected);
                }
            }
        });
    }

    #[test]
    fn a_long_queue_is_not_slow_while_its_writes_keep_ending() {
        sim::run(1, |context| async move {
            let watch = WriteWatch::new(context.clock.clone());
            let queue: Vec<_> = (0..100).map(|_| watch.begin()).collect();
            for write in queue {
                context.clock.sleep(Duration::from_millis(500)).await;
                assert!(!watch.is_slow());
                drop(write);
            }
        });
    }
}
