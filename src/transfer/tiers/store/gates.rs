//! Bounds the calls and the bandwidth of one process to one tier.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use cairn_remotes::Breaker;
use cairn_remotes::throttle::Throttle;
use cairn_runtime::Clock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::{BACKGROUND_CALLS_MAX, BANDWIDTH_MIN, CLIENT_READS_MAX, TRANSFERS_PER_MOVE};

/// Each kind of call has its own places. So moves never delay clients, and an upload that reads from a tier cannot wait
/// for itself.
pub(super) struct Gates {
    pub(super) client_reads: Places,
    pub(super) uploads: Places,
    pub(super) downloads: Places,
    pub(super) other_calls: Places,
    pub(super) outbound: Throttle,
    pub(super) inbound: Throttle,
    pub(super) breaker: Breaker,
}

impl Gates {
    pub(super) fn new(clock: &Clock, moves_at_once: usize) -> Self {
        let transfers = (moves_at_once * TRANSFERS_PER_MOVE).max(BACKGROUND_CALLS_MAX);
        Self {
            client_reads: Places::new(CLIENT_READS_MAX),
            uploads: Places::new(transfers),
            downloads: Places::new(transfers),
            other_calls: Places::new(BACKGROUND_CALLS_MAX),
            outbound: Throttle::unlimited(clock.clone()),
            inbound: Throttle::unlimited(clock.clone()),
            breaker: Breaker::new(clock.now()),
        }
    }

    /// Limits this process to an equal share of `bandwidth`. 0 lifts the limit.
    pub(super) fn share_bandwidth(&self, bandwidth: u64, sharers: usize) {
        let share = (bandwidth > 0).then(|| (bandwidth / sharers.max(1) as u64).max(BANDWIDTH_MIN));
        self.outbound.set_bandwidth(share.and_then(NonZeroU64::new));
        self.inbound.set_bandwidth(share.and_then(NonZeroU64::new));
        // With more transfers, each would be idle for so long that the server closes its connection.
        let transfers = share.map_or(u64::MAX, |share| share / (BANDWIDTH_MIN / BACKGROUND_CALLS_MAX as u64));
        self.uploads.limit_to(transfers);
        self.downloads.limit_to(transfers);
    }
}

pub(super) struct Places {
    semaphore: Arc<Semaphore>,
    count: u64,
    /// The number of places that one call takes.
    weight: AtomicU32,
}

impl Places {
    fn new(count: usize) -> Self {
        Self { semaphore: Arc::new(Semaphore::new(count)), count: count as u64, weight: AtomicU32::new(1) }
    }

    /// Admits at most this many `calls` from now on.
    fn limit_to(&self, calls: u64) {
        self.weight.store(self.count.div_ceil(calls) as u32, Ordering::Relaxed);
    }

    pub(super) async fn take(&self) -> OwnedSemaphorePermit {
        let weight = self.weight.load(Ordering::Relaxed);
        Arc::clone(&self.semaphore).acquire_many_owned(weight).await.expect("the semaphore is never closed")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cairn_runtime::sim;
    use futures::FutureExt;
    use tokio::task::unconstrained;

    use super::Gates;
    use crate::limits::BANDWIDTH_BURST;

    #[test]
    fn two_replicators_get_half_of_the_bandwidth_each_and_idle_time_is_not_saved_up() {
        sim::run(1, |context| async move {
            let gates = Gates::new(&context.clock, 4);
            gates.share_bandwidth(2 << 20, 2);
            context.clock.sleep(Duration::from_secs(60)).await;
            let began = context.clock.now();
            for _ in 0..160 {
                gates.outbound.prepay(64 << 10, BANDWIDTH_BURST).await;
            }
            let millis = (context.clock.now() - began).as_millis();
            assert!((9_900..10_100).contains(&millis), "{millis}");
        });
    }

    #[test]
    fn a_new_share_keeps_the_bytes_that_are_booked_and_no_limit_ends_the_waits() {
        sim::run(1, |context| async move {
            let gates = Gates::new(&context.clock, 4);
            let piece = || gates.outbound.prepay(64 << 10, BANDWIDTH_BURST);
            let book_pieces = |count| (0..count).for_each(|_| assert!(piece().now_or_never().is_none()));
            let began = context.clock.now();
            gates.share_bandwidth(128 << 10, 1);
            book_pieces(16);
            gates.share_bandwidth(128 << 10, 2);
            piece().await;
            assert_eq!((context.clock.now() - began).as_millis(), 8_975);
            book_pieces(16);
            gates.share_bandwidth(0, 2);
            assert!(piece().now_or_never().is_some());
        });
    }

    #[test]
    fn many_moves_get_places_for_their_uploads_unless_the_bandwidth_would_starve_them() {
        sim::run(1, |context| async move {
            for (bandwidth, admitted) in [(0, 128), (64 << 10, 16), (256 << 10, 64)] {
                let gates = Gates::new(&context.clock, 64);
                gates.share_bandwidth(bandwidth, 1);
                let places: Vec<_> =
                    std::iter::from_fn(|| unconstrained(gates.uploads.take()).now_or_never()).take(200).collect();
                assert_eq!(places.len(), admitted);
            }
        });
    }

    #[test]
    fn one_slow_object_does_not_count_as_a_hung_tier() {
        sim::run(1, |context| async move {
            let (breaker, began) = (Gates::new(&context.clock, 4).breaker, context.clock.now());
            let admitted = || [breaker.admit(), breaker.admit()].iter().flatten().count();
            breaker.note_answer(began + Duration::from_secs(1));
            breaker.note_silence(began);
            assert_eq!(admitted(), 2);
            breaker.note_silence(began + Duration::from_secs(2));
            assert_eq!((admitted(), admitted()), (1, 1));
            breaker.note_answer(began + Duration::from_secs(9));
            assert_eq!(admitted(), 2);
        });
    }
}
