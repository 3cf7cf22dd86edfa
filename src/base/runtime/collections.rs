//! Hash maps with a fixed hash function. They iterate in the same order in every simulation run with the same seed. If
//! clients can choose the keys, use a `BTreeMap` instead: a client could provoke hash collisions.

#![allow(clippy::disallowed_types, reason = "this module defines the replacement for the banned `HashMap`")]

use std::collections::HashMap;

use xxhash_rust::xxh3::Xxh3DefaultBuilder;

/// A hash map that iterates in the same order in every run.
pub type FixedMap<K, V> = HashMap<K, V, Xxh3DefaultBuilder>;
