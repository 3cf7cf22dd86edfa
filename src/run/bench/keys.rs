//! Keeps track of the object keys that the benchmark has created and deleted. The keys are numbered, so two counters
//! are enough to describe even a million keys.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::random::Random;

/// By default the keys are spread over this many folders, so that a listing with a delimiter returns a full page.
pub(crate) const FOLDERS: u64 = 1_000;

/// A set of numbered keys with the prefix `name`. Keys `0..made` were created, and keys `0..taken` were handed out for
/// deletion, or for their only read.
#[derive(Debug)]
pub(crate) struct KeySet {
    name: String,
    folders: u64,
    made: AtomicU64,
    taken: AtomicU64,
    copies: AtomicU64,
    /// Numbers of the keys that a load with `Workload::Mixed` created and has not deleted yet.
    remembered: Mutex<VecDeque<u64>>,
}

impl KeySet {
    /// Creates an empty set of keys with the prefix `name`.
    pub(crate) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            folders: FOLDERS,
            made: AtomicU64::default(),
            taken: AtomicU64::default(),
            copies: AtomicU64::default(),
            remembered: Mutex::default(),
        }
    }

    /// Spreads the keys over this many folders. Some servers make a directory for each, which adds to the cost of the
    /// first PUT in a folder.
    pub(crate) fn in_folders(self, folders: u64) -> Self {
        Self { folders, ..self }
    }

    /// Creates the set of the first `count` keys with the prefix `name`, which an earlier run has stored.
    pub(crate) fn stored(name: &str, count: u64) -> Self {
        Self { made: AtomicU64::new(count), ..Self::new(name) }
    }

    /// Returns the common prefix of all keys.
    pub(crate) fn prefix(&self) -> String {
        format!("{}/", self.name)
    }

    /// Returns the key with this number. The key needs no URL encoding.
    pub(crate) fn key(&self, number: u64) -> String {
        format!("{}/{:04}/{number:010}", self.name, number % self.folders)
    }

    /// Returns a new key for a copy. It lies outside the set's prefix, and differs from those of earlier runs.
    pub(crate) fn key_for_copy(&self) -> String {
        format!("copy-{}-{}", std::process::id(), self.key(self.copies.fetch_add(1, Ordering::Relaxed)))
    }

    /// Returns the number of folders in which keys were created.
    pub(crate) fn used_folders(&self) -> u64 {
        self.made().min(self.folders)
    }

    /// Returns the number of keys that were created.
    pub(crate) fn made(&self) -> u64 {
        self.made.load(Ordering::Relaxed)
    }

    /// Returns the number of keys that were not given out for deletion.
    #[cfg(test)]
    fn left(&self) -> u64 {
        self.made().saturating_sub(self.taken.load(Ordering::Relaxed))
    }

    /// Allocates a new key and returns its number.
    pub(crate) fn make(&self) -> u64 {
        self.made.fetch_add(1, Ordering::Relaxed)
    }

    /// Picks a random key and returns its number. Do not call this while keys are being deleted: the key may be gone.
    pub(crate) fn any(&self, random: &mut Random) -> Option<u64> {
        let made = self.made();
        (made > 0).then(|| random.below(made))
    }

    /// Returns the numbers of up to `count` keys, or `None` if no key is left. Each key is handed out only once.
    pub(crate) fn take(&self, count: u64) -> Option<std::ops::Range<u64>> {
        let made = self.made();
        let first = self.taken.fetch_add(count, Ordering::Relaxed);
        (first < made).then(|| first..made.min(first + count))
    }

    /// Remembers a key that a load with `Workload::Mixed` created, so that the load can delete it later.
    pub(crate) fn remember(&self, number: u64) {
        self.remembered.lock().expect("no thread panics while it holds this lock").push_back(number);
    }

    /// Removes and returns the oldest remembered key.
    pub(crate) fn recall(&self) -> Option<u64> {
        self.remembered.lock().expect("no thread panics while it holds this lock").pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn take_hands_out_each_created_key_exactly_once() {
        let keys = KeySet::new("a");
        (0..5).for_each(|_| {
            keys.make();
        });
        assert_eq!((keys.take(3), keys.take(3), keys.take(3)), (Some(0..3), Some(3..5), None));
        assert_eq!(keys.left(), 0);
    }

    #[test]
    fn new_keys_follow_the_stored_ones() {
        let keys = KeySet::stored("a", 5);
        assert_eq!((keys.made(), keys.make()), (5, 5));
    }

    #[test]
    fn keys_are_spread_over_the_folders() {
        let keys = KeySet::new("list");
        assert_eq!(keys.key(0), "list/0000/0000000000");
        assert_eq!(keys.key(1_001), "list/0001/0000001001");
        assert_eq!(keys.in_folders(16).key(1_001), "list/0009/0000001001");
    }
}
