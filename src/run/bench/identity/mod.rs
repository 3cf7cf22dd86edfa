//! Measures tokens, groups and transit keys against their goals (docs/internals/benchmarks-features.md).

mod credentials;
mod transit;

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use cairn_types::KIB;

use crate::arguments::IdentityArguments;
use crate::drive::{checked, make_bucket};
use crate::figure::Figure;
use crate::keys::KeySet;
use crate::load::{Load, Workload};
use crate::payload::PayloadSigning;
use crate::server_process::ServerProcess;
use crate::size::ByteSize;
use crate::table::{Plan, row};
use crate::target::BenchTarget;

/// The two sides take turns, so that the machine's changing speed favours neither.
pub(crate) const ROUNDS: u32 = 8;

/// One side of a comparison: a bucket, and the credentials for it.
pub(crate) struct Side {
    pub(crate) target: BenchTarget,
    pub(crate) puts: Load,
}

/// Runs `cairn bench identity` and prints its table.
pub(crate) fn run(arguments: &IdentityArguments) -> Result<()> {
    let IdentityArguments { dir, binary, seconds } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let directory = tempfile::Builder::new().prefix("identity-").tempdir_in(dir)?;
    let server = ServerProcess::start(&binary.clone().map_or_else(std::env::current_exe, Ok)?, directory.path(), 6)?;
    let plan = Plan { time: Duration::from_secs(*seconds) / ROUNDS, list_keys: 0, payload: PayloadSigning::Chunked };
    Figure::print_head();
    credentials::measure(&server, &plan, directory.path())?;
    transit::measure(&server, &plan)
}

impl Side {
    pub(crate) fn new(server: &ServerProcess, plan: &Plan, bucket: &str) -> Result<Self> {
        let target = BenchTarget { bucket: bucket.to_owned(), ..server.target() };
        let puts = row(plan, bucket, Workload::Put, ByteSize(4 * KIB), KeySet::new("keys"));
        make_bucket(&puts, &target)?;
        Ok(Self { target, puts })
    }

    /// Runs one round of PUTs that does not count.
    pub(crate) fn fill(&self) -> Result<()> {
        checked(&self.puts, &self.target).map(drop)
    }
}

/// Returns the server's CPU microseconds for one request of each side.
pub(crate) fn compare(server: &ServerProcess, sides: [&Side; 2], workload: Workload) -> Result<[f64; 2]> {
    let cpu = || server.probe()?.snapshot()?.cpu_seconds.context("the server's CPU time is unknown");
    let (mut seconds, mut operations) = ([0.0; 2], [0; 2]);
    for index in (0..ROUNDS).flat_map(|round| if round % 2 == 0 { [0, 1] } else { [1, 0] }) {
        let (Side { target, puts }, before) = (sides[index], cpu()?);
        operations[index] += checked(&Load { workload, ..puts.clone() }, target)?.operations;
        seconds[index] += cpu()? - before;
    }
    Ok([0, 1].map(|index| seconds[index] * 1e6 / operations[index] as f64))
}
