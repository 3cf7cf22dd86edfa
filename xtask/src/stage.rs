//! Prints the name and the duration of each step of a longer command, and remembers them for its summary.

use std::time::Instant;

use anyhow::{Context, Result};

use crate::tally::Timing;

#[derive(Default)]
pub(crate) struct Stages {
    pub timings: Vec<Timing>,
}

impl Stages {
    /// Runs a step, and prefixes any error with the step's name.
    pub(crate) fn run<T>(&mut self, name: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
        println!("== {name}");
        let start = Instant::now();
        let result = work();
        let (outcome, seconds) = (if result.is_ok() { "done" } else { "failed" }, start.elapsed().as_secs_f64());
        println!("== {name}: {outcome} in {seconds:.1} s");
        self.timings.push(Timing { name: name.to_owned(), seconds });
        result.with_context(|| name.to_owned())
    }
}
