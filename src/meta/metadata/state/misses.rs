//! Notices that the rows of objects are rarely in the cache, as in a bucket of millions of keys that is read at random.
//!
//! A lookup first tries the cache, and after a miss begins again on a thread that may block. The engine searches its
//! filters and indexes both times. So after several misses in a row, most lookups go to the thread at once.

use std::sync::atomic::{AtomicU32, Ordering};

use crate::limits::{LOOKUPS_PER_CACHE_TRY, MISSES_BEFORE_SKIPPING};

/// Counts the lookups since the last one that the cache has answered. The count is only a hint, so it needs no ordering.
#[derive(Default)]
pub(super) struct Misses(AtomicU32);

impl Misses {
    /// Returns whether the next lookup should try the cache. Counts it as a miss until `note_hit` is called.
    pub(super) fn should_try_cache(&self) -> bool {
        let misses = self.0.fetch_add(1, Ordering::Relaxed);
        misses < MISSES_BEFORE_SKIPPING || misses.is_multiple_of(LOOKUPS_PER_CACHE_TRY)
    }

    pub(super) fn note_hit(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::Misses;

    /// Returns how many of 1,000 lookups try the cache, if it has the rows of those for which `is_cached` is true.
    fn tries(misses: &Misses, is_cached: impl Fn(u32) -> bool) -> usize {
        let mut tries = 0;
        for number in (0..1_000).filter(|_| misses.should_try_cache()) {
            tries += 1;
            if is_cached(number) {
                misses.note_hit();
            }
        }
        tries
    }

    #[test]
    fn every_lookup_tries_a_cache_that_answers_one_in_four() {
        assert_eq!(tries(&Misses::default(), |number| number % 4 == 0), 1_000);
    }

    #[test]
    fn few_lookups_try_a_cache_that_always_misses_and_nearly_all_do_once_it_answers_again() {
        let misses = Misses::default();
        assert!((50..100).contains(&tries(&misses, |_| false)));
        assert!(tries(&misses, |_| true) > 980);
    }
}
