//! Budgets for memory. A caller takes a permit before it buffers anything; dropping the permit gives the bytes back. If
//! the budget is exhausted, the caller waits. If its deadline passes first, it answers `Busy`. So the buffered bytes
//! never exceed the budget.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::gauges;

/// Bytes per unit of the semaphore. A permit of tokio's semaphore holds at most `u32::MAX` units, so a unit of one byte
/// would limit a permit to 4 GiB.
const UNIT_BYTES: u64 = 1_024;

/// A budget of bytes. Cheap to clone. Waiting callers are served in the order they came.
#[derive(Clone)]
pub struct ByteBudget {
    semaphore: Arc<Semaphore>,
    units: u32,
}

/// Bytes taken from a budget. Dropping the permit gives them back.
#[derive(Debug)]
pub struct BytePermit(OwnedSemaphorePermit);

impl BytePermit {
    /// Gives back all bytes beyond `bytes`.
    pub fn shrink_to(&mut self, bytes: u64) {
        drop(self.0.split(self.0.num_permits().saturating_sub(bytes.div_ceil(UNIT_BYTES) as usize)));
    }
}

impl ByteBudget {
    /// Creates a budget of `bytes`, rounded up to whole KiB.
    pub fn new(bytes: u64) -> Self {
        let units = u32::try_from(bytes.div_ceil(UNIT_BYTES)).expect("a budget is below 4 TiB");
        Self { semaphore: Arc::new(Semaphore::new(units as usize)), units }
    }

    /// Shows the budget and its use in the metrics, as the limit `name`.
    #[must_use]
    pub fn shown_as(self, name: &'static str) -> Self {
        let bytes = u64::from(self.units) * UNIT_BYTES;
        gauges::limit(name, bytes, &self.semaphore, move |free| bytes - free.available_permits() as u64 * UNIT_BYTES);
        self
    }

    /// Takes `bytes` from the budget, waiting if necessary. A request larger than the whole budget takes all of it.
    ///
    /// # Cancel safety
    /// Cancel-safe, but the caller loses its position in the queue.
    pub async fn take(&self, bytes: u64) -> BytePermit {
        let permit = Arc::clone(&self.semaphore).acquire_many_owned(self.units_of(bytes)).await;
        BytePermit(permit.expect("the semaphore of a budget is never closed"))
    }

    /// Takes `bytes` if they are free now and nobody is waiting.
    pub fn try_take(&self, bytes: u64) -> Option<BytePermit> {
        Arc::clone(&self.semaphore).try_acquire_many_owned(self.units_of(bytes)).ok().map(BytePermit)
    }

    /// Returns the bytes that are free now.
    pub fn free_bytes(&self) -> u64 {
        self.semaphore.available_permits() as u64 * UNIT_BYTES
    }

    fn units_of(&self, bytes: u64) -> u32 {
        u32::try_from(bytes.div_ceil(UNIT_BYTES)).unwrap_or(u32::MAX).min(self.units)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::ByteBudget;

    #[tokio::test]
    async fn small_requests_do_not_overtake_a_large_one() {
        let budget = ByteBudget::new(10 * 1_024);
        let held = budget.take(8 * 1_024).await;
        let mut large = Box::pin(budget.take(10 * 1_024));
        assert!((&mut large).now_or_never().is_none());
        let mut small = Box::pin(budget.take(1));
        assert!((&mut small).now_or_never().is_none(), "2 KiB are free, but the large one is first in line");
        assert!(budget.try_take(1).is_none());
        drop(held);
        let large = (&mut large).now_or_never().expect("all is free");
        assert!((&mut small).now_or_never().is_none());
        drop(large);
        assert!((&mut small).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_request_over_the_budget_takes_all_of_it() {
        let budget = ByteBudget::new(4_000);
        let all = budget.take(1 << 50).await;
        assert_eq!(budget.free_bytes(), 0);
        drop(all);
        assert_eq!(budget.free_bytes(), 4_096);
    }

    #[tokio::test]
    async fn a_dropped_request_leaves_the_queue() {
        let budget = ByteBudget::new(2_048);
        let held = budget.take(2_048).await;
        let mut first = Box::pin(budget.take(2_048));
        assert!((&mut first).now_or_never().is_none());
        let mut second = Box::pin(budget.take(1));
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        drop(held);
        assert!((&mut second).now_or_never().is_some());
    }
}
