//! Lets accounts take turns in the queue for upload memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_types::AccountId;
use parking_lot::Mutex;

type Queue = tokio::sync::Mutex<()>;

/// One queue for each account with waiting uploads. Only the first upload of each queue waits for the budget itself. So
/// an account waits behind one upload of each other account, however many uploads those have.
#[derive(Default)]
pub(crate) struct Turns(Mutex<BTreeMap<Option<AccountId>, Weak<Queue>>>);

impl Turns {
    /// # Cancel safety
    /// Cancel-safe, but the caller loses its position in the queue.
    pub(super) async fn take(&self, budget: &ByteBudget, account: Option<AccountId>, bytes: u64) -> BytePermit {
        let queue = self.queue_of(account);
        let _turn = queue.lock().await;
        budget.take(bytes).await
    }

    fn queue_of(&self, account: Option<AccountId>) -> Arc<Queue> {
        let mut queues = self.0.lock();
        queues.get(&account).and_then(Weak::upgrade).unwrap_or_else(|| {
            let queue = Arc::default();
            queues.retain(|_, other| other.strong_count() > 0);
            queues.insert(account, Arc::downgrade(&queue));
            queue
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::{AccountId, ByteBudget, Turns};

    #[test]
    fn accounts_get_memory_in_turn_also_after_a_waiter_has_left() {
        let (turns, budget) = (Turns::default(), ByteBudget::new(1_024));
        let wait = |number| (number, Box::pin(turns.take(&budget, Some(AccountId { number }), 1_024)));
        let mut held = budget.try_take(1_024);
        let (mut waiting, mut order) = (Vec::from([3, 1, 1, 1, 1, 2, 2].map(wait)), Vec::new());
        assert!(waiting.iter_mut().all(|(_, take)| take.now_or_never().is_none()));
        drop(waiting.remove(0));
        while held.take().is_some() {
            waiting.retain_mut(|(number, take)| {
                let Some(permit) = take.now_or_never() else { return true };
                held = Some(permit);
                order.push(*number);
                false
            });
        }
        assert_eq!(order, [1, 2, 1, 2, 1, 1]);
    }
}
