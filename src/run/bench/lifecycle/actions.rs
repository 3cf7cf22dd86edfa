//! Measures the CPU time of an expiration, of a PUT under rules, and of a move to a tier.
//!
//! The two sides of the first two ratios have a server each. On a shared server, one side would cause background work
//! in RocksDB while the other is being measured.

use anyhow::{Result, ensure};
use cairn_types::{GIB, KIB};
use tempfile::TempDir;

use super::bucket::{Bucket, rule};
use super::{Bench, Ratio, WALK_NOW, cpu_of};
use crate::drive::checked;
use crate::limits::DELETE_KEYS;
use crate::load::{Load, Stop, Workload};
use crate::server_process::ServerProcess;
use crate::server_use::ServerProbe;
use crate::size::ByteSize;

const DISKS: usize = 6;
const PUT_ROUNDS: u32 = 10;
const TIER_OBJECTS: u64 = 16;
const PAST: &str = "<Date>2020-01-01T00:00:00Z</Date>";

/// A server with one bucket.
struct Side {
    server: ServerProcess,
    bucket: Bucket,
    _directory: TempDir,
}

impl Side {
    fn start(bench: &Bench<'_>, object_size: ByteSize) -> Result<Self> {
        let directory = bench.directory()?;
        let server = ServerProcess::start(&bench.binary, directory.path(), DISKS)?;
        let bucket = Bucket::create(server.target(), "benchmark", object_size)?;
        Ok(Self { server, bucket, _directory: directory })
    }

    fn cpu_of(&self, work: impl FnOnce() -> Result<()>) -> Result<f64> {
        // Reading the metrics would cost the server CPU time.
        cpu_of(&[ServerProbe { metrics: None, ..self.server.probe()? }], work)
    }

    /// Returns the CPU seconds from setting a rule for all objects until the walk has obeyed it.
    fn cpu_of_rule(&self, action: &str) -> Result<f64> {
        self.cpu_of(|| {
            self.bucket.set_rules(&rule("", action))?;
            self.server.administer(WALK_NOW).map(drop)
        })
    }
}

pub(super) fn expiration(bench: &Bench<'_>) -> Result<()> {
    let objects = bench.arguments.versions / 10;
    let micros = |remove: &dyn Fn(&Side) -> Result<f64>| -> Result<f64> {
        let side = Side::start(bench, ByteSize(1))?;
        side.bucket.fill(objects)?;
        let seconds = remove(&side)?;
        side.bucket.expect_versions(0)?;
        Ok(seconds * 1e6 / objects as f64)
    };
    let requests = objects.div_ceil(DELETE_KEYS);
    let base = micros(&|side| side.cpu_of(|| side.bucket.send(Workload::DeleteObjects, requests)))?;
    let measured = micros(&|side| side.cpu_of_rule(&format!("<Expiration>{PAST}</Expiration>")))?;
    let base_name = "a key in DeleteObjects";
    Ratio { name: "one expiration", unit: "CPU µs", measured, base, base_name, goal: 1.0 }.print();
    Ok(())
}

pub(super) fn put(bench: &Bench<'_>) -> Result<()> {
    let sides = [Side::start(bench, ByteSize(4 * KIB))?, Side::start(bench, ByteSize(4 * KIB))?];
    sides[0].bucket.set_distant_rules()?;
    sides[0].server.administer(WALK_NOW)?;
    let round = |Side { bucket, .. }: &Side, stop| checked(&Load { stop, ..bucket.puts.clone() }, &bucket.target);
    // The first round of a new server is slow, and does not count. It gives the size of the others: both sides write
    // equally many objects, so that they flush and compact equally often.
    let objects = round(&sides[0], Stop::After(bench.arguments.seconds / PUT_ROUNDS))?.operations;
    round(&sides[1], Stop::Operations(objects))?;
    sides[0].bucket.header(0, "x-amz-expiration")?;
    // Alternate which side goes first, so that the order favours neither.
    let mut turns = (0..PUT_ROUNDS).flat_map(|number| if number % 2 == 0 { [0, 1] } else { [1, 0] });
    let all_rounds = || turns.try_for_each(|index: usize| round(&sides[index], Stop::Operations(objects)).map(drop));
    let mut without = 0.0;
    let with = sides[0].cpu_of(|| sides[1].cpu_of(all_rounds).map(|seconds| without = seconds))?;
    let [measured, base] = [with, without].map(|seconds| seconds * 1e6 / objects as f64 / f64::from(PUT_ROUNDS));
    let name = "PUT 4 KiB under 1000 rules";
    Ratio { name, unit: "CPU µs", measured, base, base_name: "no rules", goal: 1.05 }.print();
    Ok(())
}

pub(super) fn tier(bench: &Bench<'_>) -> Result<()> {
    let (size, class) = (bench.arguments.tier_object, "GLACIER_IR");
    let (tier, own) = (Side::start(bench, size)?, Side::start(bench, size)?);
    let url = format!("http://{}", tier.bucket.target.endpoint.address());
    own.server.administer(&["tier", "add", "cold", "--url", &url, "--bucket", &tier.bucket.target.bucket])?;
    own.server.administer(&["class", "set", class, "--tier", "cold"])?;
    let by_client = own.cpu_of(|| {
        own.bucket.send(Workload::Put, TIER_OBJECTS)?;
        own.bucket.send(Workload::Get, 2 * TIER_OBJECTS)
    })?;
    let moved = own.cpu_of_rule(&format!("<Transition>{PAST}<StorageClass>{class}</StorageClass></Transition>"))?;
    tier.bucket.expect_versions(TIER_OBJECTS)?;
    for object in 0..TIER_OBJECTS {
        ensure!(own.bucket.header(object, "x-amz-storage-class")? == class, "object {object} has not moved");
    }
    let [measured, base] = [moved, by_client].map(|seconds| seconds * GIB as f64 / (size.0 * TIER_OBJECTS) as f64);
    let base_name = "one PUT and two GETs";
    Ratio { name: "one GiB to a tier", unit: "CPU s", measured, base, base_name, goal: 1.5 }.print();
    Ok(())
}
