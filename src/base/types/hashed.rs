//! Keys for a large `BTreeMap` that every request searches.

use std::hash::{DefaultHasher, Hash, Hasher};

/// A key that sorts by its hash first. Among 10,000 texts, a search would otherwise read about 25 of them, each from
/// another place in memory. Unlike in a hash map with a fixed function, a client gains nothing by provoking collisions.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Hashed<K> {
    hash: u64,
    key: K,
}

impl<K: Hash> Hashed<K> {
    pub fn new(key: K) -> Self {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        Self { hash: hasher.finish(), key }
    }

    pub fn key(&self) -> &K {
        &self.key
    }
}
