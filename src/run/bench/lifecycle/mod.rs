//! Measures the cost of lifecycle rules (docs/internals/benchmarks-features.md).
//! Each row is a ratio of two figures of one run.

mod actions;
mod bucket;
mod walk;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::ValueEnum;
use tempfile::TempDir;

use crate::arguments::LifecycleArguments;
use crate::server_use::ServerProbe;

/// The rows that `--only` can select.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    Memory,
    Walk,
    Latency,
    Expiration,
    Put,
    Tier,
}

const WALK_NOW: &[&str] = &["job", "run", "walk", "--wait", "--json"];

struct Bench<'a> {
    arguments: &'a LifecycleArguments,
    binary: PathBuf,
}

struct Ratio<'a> {
    name: &'a str,
    unit: &'a str,
    measured: f64,
    /// The figure with which `measured` is compared, and its name.
    base: f64,
    base_name: &'a str,
    goal: f64,
}

/// Runs `cairn bench lifecycle`, and prints each row as soon as it is measured.
pub(crate) fn run(arguments: &LifecycleArguments) -> Result<()> {
    fs::create_dir_all(&arguments.dir).with_context(|| format!("could not create {}", arguments.dir.display()))?;
    let bench = Bench { arguments, binary: arguments.binary.clone().map_or_else(std::env::current_exe, Ok)? };
    println!("| Lifecycle | Measured | Compared with | Ratio | Goal |\n|---|---|---|---|---|");
    if [Part::Memory, Part::Walk, Part::Latency].into_iter().any(|part| bench.wants(part)) {
        walk::measure(&bench).context("could not measure the walk")?;
    }
    if bench.wants(Part::Expiration) {
        actions::expiration(&bench).context("could not measure an expiration")?;
    }
    if bench.wants(Part::Put) {
        actions::put(&bench).context("could not measure a PUT under rules")?;
    }
    if bench.wants(Part::Tier) {
        actions::tier(&bench).context("could not measure a move to a tier")?;
    }
    Ok(())
}

impl Bench<'_> {
    fn wants(&self, part: Part) -> bool {
        self.arguments.only.is_empty() || self.arguments.only.contains(&part)
    }

    fn directory(&self) -> Result<TempDir> {
        Ok(tempfile::Builder::new().prefix("lifecycle-").tempdir_in(&self.arguments.dir)?)
    }
}

impl Ratio<'_> {
    fn print(&self) {
        let Self { name, unit, measured, base, base_name, goal } = self;
        // The kernel counts CPU time in ticks of 10 ms, so a tiny run can measure none.
        let ratio = if *base > 0.0 { format!("{:.2}", measured / base) } else { "too short".to_owned() };
        println!("| {name} | {measured:.2} {unit} | {base_name}: {base:.2} | {ratio} | at most {goal} |");
    }
}

/// Returns the CPU seconds that the processes use while `work` runs.
fn cpu_of(probes: &[ServerProbe], work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let used = |probe: &ServerProbe| probe.snapshot()?.cpu_seconds.context("the CPU time of the server is unknown");
    let before = probes.iter().map(used).sum::<Result<f64>>()?;
    work()?;
    Ok(probes.iter().map(used).sum::<Result<f64>>()? - before)
}
