//! Measures a walk that finds nothing due: its memory, its CPU time, and its effect on clients.
//!
//! These rows use a cluster with one process for each role. In `cairn server`, the caches of the metadata would hide
//! the memory of the walk.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use cairn_types::{KIB, MIB};

use super::bucket::Bucket;
use super::{Bench, Part, Ratio, WALK_NOW, cpu_of};
use crate::drive::{checked, run_request};
use crate::load::{Load, Pace, Stop, Workload};
use crate::outcome::LoadOutcome;
use crate::server_process::ClusterProcesses;
use crate::size::ByteSize;

/// The two sides of a ratio take turns this many times.
const ROUNDS: u32 = 3;
/// GETs per second in the row "latency", and as many PUTs.
const CLIENT_RATE: f64 = 200.0;
/// Pause between two requests for a walk. A walk of the default size takes longer, so one is always under way.
const REQUEST_PAUSE: Duration = Duration::from_secs(1);

pub(super) fn measure(bench: &Bench<'_>) -> Result<()> {
    let (directory, versions) = (bench.directory()?, bench.arguments.versions);
    let shape = ["--metadata", "1", "--storage", "1", "--gateways", "1", "--replicators", "1"];
    let cluster = ClusterProcesses::start_shaped(&bench.binary, directory.path(), &shape)?;
    let (small, large) = (filled(&cluster, "small", versions / 100)?, filled(&cluster, "large", versions)?);
    let base = peak_mib(&cluster, &small)?;
    small.set_rules("")?;
    let measured = peak_mib(&cluster, &large)?;
    if bench.wants(Part::Memory) {
        let (name, base_name) = (&format!("peak memory, {versions} versions"), &format!("{} versions", versions / 100));
        Ratio { name, unit: "MiB", measured, base, base_name, goal: 1.2 }.print();
    }
    if bench.wants(Part::Walk) {
        let (probes, mut measured, mut base) = (cluster.probes(), 0.0, 0.0);
        for _ in 0..ROUNDS {
            base += cpu_of(&probes, || large.expect_versions(versions))? / f64::from(ROUNDS);
            measured += cpu_of(&probes, || walk(&cluster, &large))? / f64::from(ROUNDS);
        }
        let name = &format!("walk of {versions} versions, 1000 rules");
        Ratio { name, unit: "CPU s", measured, base, base_name: "ListObjectVersions", goal: 2.0 }.print();
    }
    if bench.wants(Part::Latency) {
        latency(&cluster, &large, bench.arguments.seconds / ROUNDS)?;
    }
    Ok(())
}

fn filled(cluster: &ClusterProcesses, name: &str, versions: u64) -> Result<Bucket> {
    let bucket = Bucket::create(cluster.target(0)?, name, ByteSize(1))?;
    run_request(&bucket.puts, &bucket.target, async |worker| worker.enable_versioning().await)?;
    bucket.fill(versions)?;
    Ok(bucket)
}

/// Runs a walk, and checks that it has read the whole bucket.
fn walk(cluster: &ClusterProcesses, bucket: &Bucket) -> Result<()> {
    let job: serde_json::Value = serde_json::from_str(&cluster.administer(WALK_NOW)?)?;
    let (progress, versions) = (&job["progress"], bucket.puts.keys.made());
    ensure!(progress["versions read"].as_u64() >= Some(versions), "the walk of {versions} versions reports {progress}");
    Ok(())
}

/// Gives the bucket its rules, and returns the replicator's peak memory during the first walk.
fn peak_mib(cluster: &ClusterProcesses, bucket: &Bucket) -> Result<f64> {
    let replicator = cluster.with_role("replicator").next().context("the cluster has no replicator")?.probe();
    replicator.reset_peak();
    bucket.set_distant_rules()?;
    walk(cluster, bucket)?;
    Ok(replicator.snapshot()?.peak_bytes.context("the replicator's memory is unknown")? as f64 / MIB as f64)
}

fn latency(cluster: &ClusterProcesses, walked: &Bucket, round: Duration) -> Result<()> {
    let written = Bucket::create(cluster.target(0)?, "written", ByteSize(4 * KIB))?;
    let clients = [(Workload::Get, walked), (Workload::Put, &written)];
    let mut quiet = ["GET", "PUT"].map(LoadOutcome::new);
    let mut walking = quiet.clone();
    for _ in 0..ROUNDS {
        // The quiet side runs a command too, so that both sides pay for starting it. The clients begin two pauses
        // later, when the replicator has seen the request.
        for (totals, command) in [(&mut quiet, &["job", "list"][..]), (&mut walking, &["job", "run", "walk"])] {
            cluster.administer(command)?;
            thread::sleep(REQUEST_PAUSE.min(round) * 2);
            thread::scope(|scope| {
                let loads = clients.map(|(workload, bucket)| {
                    let (pace, stop) = (Pace::Open { per_second: CLIENT_RATE }, Stop::After(round));
                    scope.spawn(move || checked(&Load { workload, pace, stop, ..bucket.puts.clone() }, &bucket.target))
                });
                while !loads.iter().all(|load| load.is_finished()) {
                    cluster.administer(command)?;
                    thread::sleep(REQUEST_PAUSE.min(round));
                }
                totals.iter_mut().zip(loads).try_for_each(|(total, load)| {
                    total.add(load.join().map_err(|_| anyhow!("a thread of the client panicked"))??)
                })
            })?;
        }
        walk(cluster, walked)?;
    }
    for (quiet, walking) in quiet.iter().zip(&walking) {
        let (measured, base) = (walking.millis_at(0.99), quiet.millis_at(0.99));
        let name = &format!("p99 of {} during a walk", quiet.name);
        Ratio { name, unit: "ms", measured, base, base_name: "no walk", goal: 1.5 }.print();
    }
    Ok(())
}
