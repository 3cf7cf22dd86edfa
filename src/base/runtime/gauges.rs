//! Gauges whose values are computed at the moment when Prometheus asks for them (a "scrape"). They add no work to
//! requests and need no timer.

use std::fmt::Display;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;

/// Adds the samples of one object that was passed to `register`. Returns `false` once that object has been dropped.
type Reader = Box<dyn Fn(&mut Samples) -> bool + Send>;

/// All registered readers. Unset in simulations, where nobody reads gauges.
static READERS: OnceLock<Mutex<Vec<Reader>>> = OnceLock::new();

/// The present value of a metric for one set of labels.
#[derive(Clone, Debug)]
pub struct Sample {
    pub name: &'static str,
    pub labels: Vec<(&'static str, String)>,
    pub value: f64,
}

#[derive(Clone, Default, Debug)]
pub struct Samples(pub Vec<Sample>);

impl Samples {
    pub fn add(&mut self, name: &'static str, labels: &[(&'static str, &dyn Display)], value: u64) {
        let labels = labels.iter().map(|(name, value)| (*name, value.to_string())).collect();
        self.0.push(Sample { name, labels, value: value as f64 });
    }
}

/// Turns the gauges on. Until then, [`register`] does nothing. A real process calls this before it builds its
/// components.
pub fn enable() {
    READERS.get_or_init(Mutex::default);
}

/// Calls `read` at each scrape for as long as `owner` lives. `read` must return at once.
pub fn register<T: Send + Sync + 'static>(owner: &Arc<T>, read: impl Fn(&T, &mut Samples) + Send + 'static) {
    let Some(readers) = READERS.get() else { return };
    let owner: Weak<T> = Arc::downgrade(owner);
    readers.lock().push(Box::new(move |samples| owner.upgrade().map(|owner| read(&owner, samples)).is_some()));
}

/// Registers two gauges for the limit `name`: its capacity, and how much of it is used. `docs/reference/metrics.md`
/// lists the names.
pub fn limit<T: Send + Sync + 'static>(
    name: &'static str,
    capacity: u64,
    owner: &Arc<T>,
    used: impl Fn(&T) -> u64 + Send + 'static,
) {
    register(owner, move |owner, samples| {
        samples.add("cairn_limit_capacity", &[("limit", &name)], capacity);
        samples.add("cairn_limit_used", &[("limit", &name)], used(owner));
    });
}

/// Reads all registered gauges.
pub fn read() -> Samples {
    static SCRAPE: Mutex<()> = Mutex::new(());
    let mut samples = Samples::default();
    let Some(readers) = READERS.get() else { return samples };
    // A reader may take a lock of its owner, and an owner may call `register` while it holds that lock. To avoid a
    // deadlock, take the readers out of the list, and run them without the list's lock.
    let _one_at_a_time = SCRAPE.lock();
    let mut taken = std::mem::take(&mut *readers.lock());
    taken.retain(|read| read(&mut samples));
    readers.lock().append(&mut taken);
    samples
}

#[cfg(test)]
mod tests {
    use crate::permits::ByteBudget;

    #[test]
    fn a_budget_shows_its_use_until_it_is_dropped() {
        super::enable();
        let values = || -> Vec<f64> {
            let samples = super::read().0.into_iter();
            samples.filter(|sample| sample.labels[0].1 == "test_bytes").map(|sample| sample.value).collect()
        };
        let budget = ByteBudget::new(4_096).shown_as("test_bytes");
        let permit = budget.try_take(1_024);
        assert_eq!(values(), [4_096.0, 1_024.0]);
        drop((permit, budget));
        assert!(values().is_empty());
    }
}
