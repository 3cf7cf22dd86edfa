//! Measures rate limits and metering against their goals (docs/internals/benchmarks-features.md).

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, anyhow, ensure};
use cairn_s3::auth::SecretKey;
use cairn_types::{KIB, MIB};

use crate::arguments::TenantsArguments;
use crate::drive::{checked, drive, make_bucket};
use crate::figure::Figure;
use crate::keys::KeySet;
use crate::load::{Load, Pace, Stop, Workload};
use crate::outcome::LoadOutcome;
use crate::payload::PayloadSigning;
use crate::server_process::{ClusterProcesses, ServerProcess};
use crate::size::ByteSize;
use crate::table::{Plan, row};
use crate::target::BenchTarget;

const REQUESTS_PER_SECOND: f64 = 100.0;
const BYTES_PER_SECOND: u64 = 4 * MIB;
/// A new limit reaches every gateway within this time.
const SPREAD: Duration = Duration::from_secs(5);
/// Whether each round of PUTs has limits. In this order, a server that slows down as it fills burdens both sides alike.
const ROUNDS: [bool; 8] = [false, true, true, false, true, false, false, true];

/// Runs `cairn bench tenants` and prints its table.
pub(crate) fn run(arguments: &TenantsArguments) -> Result<()> {
    let TenantsArguments { dir, binary, seconds } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let binary = binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let plan = Plan { time: Duration::from_secs(*seconds), list_keys: 0, payload: PayloadSigning::Unsigned };
    let directory = || tempfile::Builder::new().prefix("tenants-").tempdir_in(dir);
    Figure::print_head();
    put_cost(&plan, &binary, directory()?.path())?;
    let directory = directory()?;
    let cluster = ClusterProcesses::start(&binary, directory.path(), 2)?;
    flood(&plan, &cluster)?;
    byte_limit(&plan, &cluster)
}

fn put_cost(plan: &Plan, binary: &Path, directory: &Path) -> Result<()> {
    let server = ServerProcess::start(binary, directory, 6)?;
    let (target, probe) = (server.target(), server.probe()?);
    let cpu_seconds = || probe.snapshot()?.cpu_seconds.context("the CPU time of the server is unknown");
    let load = Load { stop: Stop::After(plan.time / ROUNDS.len() as u32), ..puts(plan, ByteSize(4 * KIB)) };
    make_bucket(&load, &target)?;
    checked(&load, &target)?;
    let mut sums = [(0.0, 0); 2];
    for is_bounded in ROUNDS {
        match is_bounded {
            true => server.administer(&["limit", "set", "--account=root", "--requests=10000000", "--bytes=100GiB"])?,
            false => server.administer(&["limit", "unset", "--account=root"])?,
        };
        match is_bounded {
            true => server.administer(&["quota", "set", "--account=root", "--bytes=1TiB"])?,
            false => server.administer(&["quota", "unset", "--account=root"])?,
        };
        let (before, (seconds, operations)) = (cpu_seconds()?, &mut sums[usize::from(is_bounded)]);
        *operations += checked(&load, &target)?.operations;
        *seconds += cpu_seconds()? - before;
    }
    let [base, value] = sums.map(|(seconds, operations)| seconds * 1e6 / operations as f64);
    Figure {
        name: "CPU µs of a metered PUT 4 KiB, with and without quota and limit",
        value,
        base,
        goal: "at most 1.05",
    }
    .print();
    Ok(())
}

fn flood(plan: &Plan, cluster: &ClusterProcesses) -> Result<()> {
    let (flooder, neighbour) = (new_account(cluster, "flooder")?, cluster.target(0)?);
    let at =
        |times: f64, load: &Load| Load { pace: Pace::Open { per_second: times * REQUESTS_PER_SECOND }, ..load.clone() };
    let floods = gets(plan, ByteSize(4 * KIB), &flooder[0])?;
    let steady = at(1.0, &gets(plan, ByteSize(4 * KIB), &neighbour)?);
    cluster.administer(&["limit", "set", "--account=flooder", &format!("--requests={REQUESTS_PER_SECOND}")])?;
    thread::sleep(SPREAD);
    let alone = checked(&steady, &neighbour)?;
    // The second gateway needs less than half of the limit, so even shares would miss the goal.
    let outcomes = together(&[(steady, &neighbour), (at(9.8, &floods), &flooder[0]), (at(0.2, &floods), &flooder[1])])?;
    ensure!(outcomes[0].errors + outcomes[0].missed == 0, "the neighbour failed: {:?}", outcomes[0].first_error);
    for error in outcomes.iter().filter_map(|outcome| outcome.first_error.as_ref()) {
        ensure!(error.contains("503"), "the flood failed: {error}");
    }
    let value = outcomes[1..].iter().map(LoadOutcome::operations_per_second).sum();
    Figure {
        name: "requests/s on two gateways, and their limit",
        value,
        base: REQUESTS_PER_SECOND,
        goal: "0.9 to 1.1",
    }
    .print();
    let (value, base) = (outcomes[0].millis_at(0.99), alone.millis_at(0.99));
    Figure { name: "p99 ms of GET 4 KiB, beside a tenfold flood and alone", value, base, goal: "at most 2" }.print();
    Ok(())
}

fn byte_limit(plan: &Plan, cluster: &ClusterProcesses) -> Result<()> {
    let (targets, size) = (new_account(cluster, "mover")?, ByteSize(256 * KIB));
    let downloads = Load { connections: 4, ..gets(plan, size, &targets[0])? };
    let uploads = Load { connections: 4, ..puts(plan, size) };
    cluster.administer(&["limit", "set", "--account=mover", &format!("--bytes={BYTES_PER_SECOND}")])?;
    thread::sleep(SPREAD);
    let outcomes = together(&[(downloads, &targets[0]), (uploads, &targets[1])])?;
    for outcome in &outcomes {
        ensure!(outcome.errors == 0, "a slowed transfer failed: {:?}", outcome.first_error);
    }
    let (value, base) = (outcomes.iter().map(LoadOutcome::mib_per_second).sum(), (BYTES_PER_SECOND / MIB) as f64);
    Figure { name: "MiB/s up and down on two gateways, and their limit", value, base, goal: "0.9 to 1.1" }.print();
    Ok(())
}

/// Returns the new account's target at each gateway.
fn new_account(cluster: &ClusterProcesses, name: &str) -> Result<[BenchTarget; 2]> {
    #[derive(serde::Deserialize)]
    struct Keys {
        access_key: String,
        secret_key: String,
    }

    let created = cluster.administer(&["account", "create", name, &format!("--email={name}@example.org"), "--json"])?;
    let Keys { access_key, secret_key } = serde_json::from_str(&created)?;
    let first = BenchTarget {
        bucket: name.to_owned(),
        access_key,
        secret_key: SecretKey::new(secret_key),
        ..cluster.target(0)?
    };
    Ok([first.clone(), BenchTarget { endpoint: cluster.target(1)?.endpoint, ..first }])
}

fn puts(plan: &Plan, size: ByteSize) -> Load {
    row(plan, "tenant", Workload::Put, size, KeySet::new("tenant"))
}

/// Stores some objects, and returns a load that reads them.
fn gets(plan: &Plan, size: ByteSize, target: &BenchTarget) -> Result<Load> {
    let load = puts(plan, size);
    make_bucket(&load, target)?;
    checked(&Load { stop: Stop::Operations(32), ..load.clone() }, target)?;
    Ok(Load { workload: Workload::Get, ..load })
}

fn together(loads: &[(Load, &BenchTarget)]) -> Result<Vec<LoadOutcome>> {
    thread::scope(|scope| {
        let running: Vec<_> = loads.iter().map(|(load, target)| scope.spawn(|| drive(load, target))).collect();
        running.into_iter().map(|load| load.join().map_err(|_| anyhow!("a thread of the client panicked"))?).collect()
    })
}
