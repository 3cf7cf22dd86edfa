//! Limits the calls that are on their way to one target, much like TCP's congestion window.
//!
//! A receiver with one worker queues the calls of a backlog. If they time out in that queue, it still handles them, and
//! then their repeats, so that no event is ever acknowledged.

use std::time::Duration;

use cairn_runtime::Clock;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::limits::{ACKNOWLEDGEMENT_WAIT_MAX, QUICK_ANSWER, SLOW_ROUNDS_BEFORE_GROWTH, WINDOW_FIRST_CALLS};

/// The window grows only while it is full, so the number of callers bounds it.
pub struct Window {
    clock: Clock,
    free: Semaphore,
    state: Mutex<State>,
}

struct State {
    size: usize,
    /// Places beyond `size` that are still in use.
    excess: usize,
    /// Slow acknowledgements since `size` has changed.
    slow_answers: usize,
}

/// The right to make one call.
pub struct Place<'a>(&'a Window);

impl Window {
    pub fn new(clock: Clock) -> Self {
        let state = Mutex::new(State { size: WINDOW_FIRST_CALLS, excess: 0, slow_answers: 0 });
        Self { clock, free: Semaphore::new(WINDOW_FIRST_CALLS), state }
    }

    /// Waits for a place. Safe to cancel.
    pub async fn enter(&self) -> Place<'_> {
        self.free.acquire().await.expect("the semaphore is never closed").forget();
        Place(self)
    }

    fn acknowledged(&self, took: Duration) {
        if self.free.available_permits() > 0 {
            return;
        }
        let mut state = self.state.lock();
        state.slow_answers += 1;
        if took < QUICK_ANSWER || state.slow_answers >= SLOW_ROUNDS_BEFORE_GROWTH * state.size {
            (state.size, state.slow_answers) = (state.size + 1, 0);
            self.add_place(&mut state);
        }
    }

    fn halve(&self) {
        let mut state = self.state.lock();
        let cut = state.size / 2;
        (state.size, state.slow_answers) = (state.size - cut, 0);
        state.excess += cut - self.free.forget_permits(cut);
    }

    fn add_place(&self, state: &mut State) {
        match state.excess {
            0 => self.free.add_permits(1),
            _ => state.excess -= 1,
        }
    }
}

impl Place<'_> {
    /// Makes the call, and adjusts the window to its time.
    pub async fn call<E>(self, call: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        let began = self.0.clock.now();
        let result = call.await;
        match self.0.clock.now() - began {
            took if result.is_ok() => self.0.acknowledged(took),
            took if took >= ACKNOWLEDGEMENT_WAIT_MAX => self.0.halve(),
            _ => {}
        }
        result
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.0.add_place(&mut self.0.state.lock());
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;
    use futures::future::join_all;

    use super::{ACKNOWLEDGEMENT_WAIT_MAX, Duration, Mutex, Window};

    const LANES: u32 = 128;
    const EVENTS_PER_LANE: u32 = 20;

    /// Drains a backlog into a receiver that also handles the calls whose caller has left. Checks that this takes at most
    /// `factor` times as long as the work itself.
    fn drain(workers: u32, work: Duration, factor: f64) {
        SimWorld::run(1, |world| async move {
            let context = Context::current();
            let (clock, window) = (&context.clock, Window::new(context.clock.clone()));
            let free_at = Mutex::new(vec![clock.now(); workers as usize]);
            let enqueue = || {
                let mut free_at = free_at.lock();
                let first = free_at.iter_mut().min().unwrap();
                *first = clock.now().max(*first) + work;
                *first
            };
            let call = async || clock.within(ACKNOWLEDGEMENT_WAIT_MAX, clock.sleep_until(enqueue())).await;
            let lane = async |_| {
                for _ in 0..EVENTS_PER_LANE {
                    while window.enter().await.call(call()).await.is_err() {}
                }
            };
            let allowed = (work * LANES * EVENTS_PER_LANE / workers).mul_f64(factor);
            world.set_time_limit(2 * allowed);
            assert!(clock.within(allowed, join_all((0..LANES).map(lane))).await.is_ok(), "{workers} × {work:?}");
        });
    }

    #[test]
    fn a_receiver_with_few_workers_spends_little_time_on_repeats() {
        drain(1, Duration::from_millis(200), 1.05);
        drain(8, Duration::from_secs(1), 1.05);
        drain(1, Duration::from_millis(2_100), 1.2);
        drain(1, Duration::from_secs(7), 2.0);
    }

    #[test]
    fn a_receiver_with_many_workers_gets_the_calls_of_all_lanes() {
        drain(LANES, Duration::from_secs(1), 1.3);
    }
}
