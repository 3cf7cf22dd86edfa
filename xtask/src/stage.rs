//! Prints the name and the duration of a step of a longer command.

use std::time::Instant;

use anyhow::{Context, Result};

/// Runs a step, and prefixes any error with the step's name.
pub(crate) fn stage<T>(name: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    println!("== {name}");
    let start = Instant::now();
    let result = work();
    let outcome = if result.is_ok() { "done" } else { "failed" };
    println!("== {name}: {outcome} in {:.1} s", start.elapsed().as_secs_f64());
    result.with_context(|| name.to_owned())
}
