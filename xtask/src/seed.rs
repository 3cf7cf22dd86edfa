//! The seeds of simulations and tests.

use std::hash::{BuildHasher, RandomState};

use anyhow::{Context, Result};

/// Returns a new seed that is short enough to type.
pub(crate) fn random() -> u64 {
    1 + RandomState::new().hash_one(()) % 1_000_000_000
}

pub(crate) fn parse(text: &str) -> Result<u64> {
    text.parse().with_context(|| format!("{text:?} is not a seed: it must be a whole number"))
}
