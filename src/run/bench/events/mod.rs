//! Measures notification rules against their goals (docs/internals/benchmarks-features.md).

mod webhook;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use cairn_types::MIB;

use self::webhook::{Taken, Webhook};
use crate::arguments::{EventsArguments, IdentityArguments};
use crate::drive::{checked, run_request};
use crate::figure::Figure;
use crate::identity::{ROUNDS, Side, compare};
use crate::load::{Load, Pace, Stop, Workload};
use crate::outcome::Latencies;
use crate::payload::{LoadPayload, PayloadSigning};
use crate::replication::Regions;
use crate::server_process::ServerProcess;
use crate::size::ByteSize;
use crate::table::Plan;

const RULE: &str = "<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::hook</Queue>\
                    <Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>";
/// Writes per second while the lag is measured. The replicator has nothing to do between them.
const IDLE_PER_SECOND: f64 = 5.3;

/// Runs `cairn bench events` and prints its table.
pub(crate) fn run(arguments: &EventsArguments) -> Result<()> {
    let EventsArguments { comparison: IdentityArguments { dir, binary, seconds }, backlog } = arguments;
    fs::create_dir_all(dir).with_context(|| format!("could not create {}", dir.display()))?;
    let directory = || tempfile::Builder::new().prefix("events-").tempdir_in(dir);
    let binary = binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let plan = Plan { time: Duration::from_secs(*seconds) / ROUNDS, list_keys: 0, payload: PayloadSigning::Chunked };
    let bench = Bench { binary: &binary, plan, objects: *backlog, webhook: Webhook::start()? };
    Figure::print_head();
    bench.costs(directory()?.path())?;
    bench.lag(directory()?.path())?;
    let value = bench.peak_memory(directory()?.path(), *backlog)?;
    let base = bench.peak_memory(directory()?.path(), backlog / 100)?;
    Figure {
        name: "peak MiB with the whole backlog of events, and with a hundredth",
        value,
        base,
        goal: "at most 1.2",
    }
    .print();
    Ok(())
}

struct Bench<'a> {
    binary: &'a Path,
    plan: Plan,
    objects: u64,
    webhook: Webhook,
}

impl Bench<'_> {
    fn costs(&self, directory: &Path) -> Result<()> {
        let server = ServerProcess::start(self.binary, directory, 6)?;
        let (ruled, plain) =
            (self.ruled_bucket(&server, &self.webhook.paused_url)?, Side::new(&server, &self.plan, "plain")?);
        plain.fill()?;
        let [put, base] = compare(&server, [&ruled, &plain], Workload::Put)?;
        Figure {
            name: "CPU µs of PUT 4 KiB, with a rule whose target is paused and without",
            value: put,
            base,
            goal: "at most 1.05",
        }
        .print();

        let cpu = || server.probe()?.snapshot()?.cpu_seconds.context("the server's CPU time is unknown");
        let (events, before) = (ruled.puts.keys.made(), cpu()?);
        let taken = self.drain(&server, events)?;
        let value = (cpu()? - before) * 1e6 / events as f64;
        Figure { name: "CPU µs of one event to a webhook, and of its PUT", value, base: put, goal: "at most 0.5" }
            .print();
        let [value, base] = [taken.time, self.plan.time * ROUNDS].map(|time| events as f64 / time.as_secs_f64());
        Figure { name: "events/s of a backlog, drained and written", value, base, goal: "at least 1" }.print();
        Ok(())
    }

    /// Measures the events and the replicas of the same writes.
    fn lag(&self, directory: &Path) -> Result<()> {
        let regions = Regions::start(self.binary, directory)?;
        let ruled = self.ruled_bucket(&regions.source, &self.webhook.url)?;
        let (pace, stop) = (Pace::Open { per_second: IDLE_PER_SECOND }, Stop::After(self.plan.time * ROUNDS * 4));
        let load = Load { pace, stop, ..ruled.puts };
        let route = regions.replicate(&load)?;
        let events = self.webhook.wait_for(checked(&load, &route.source)?.operations)?.lags;
        route.wait_in_step()?;
        let mut replicas = Latencies::new();
        route.arrivals(&load)?.iter().for_each(|arrival| replicas.record(arrival.arrived.since(arrival.written)));
        let [value, base] = [events, replicas].map(|lags| lags.millis_at(0.99));
        Figure { name: "p99 ms of lag while idle, of events and of replicas", value, base, goal: "at most 1" }.print();
        Ok(())
    }

    /// Returns the peak MiB of a server that stores a number of objects. The events of the last `waiting` ones wait, and
    /// are then delivered. Both sides store as many objects, because the caches of the metadata grow with them.
    fn peak_memory(&self, directory: &Path, waiting: u64) -> Result<f64> {
        let server = ServerProcess::start(self.binary, directory, 1)?;
        let (ruled, plain) =
            (self.ruled_bucket(&server, &self.webhook.paused_url)?, Side::new(&server, &self.plan, "plain")?);
        for (side, count) in
            [(plain, self.objects - waiting), (ruled, waiting)].into_iter().filter(|(_, count)| *count > 0)
        {
            let payload = LoadPayload::new(ByteSize(1), PayloadSigning::Unsigned);
            checked(&Load { payload, connections: 64, stop: Stop::Operations(count), ..side.puts }, &side.target)?;
        }
        self.drain(&server, waiting)?;
        Ok(server.probe()?.snapshot()?.peak_bytes.context("the server's memory is unknown")? as f64 / MIB as f64)
    }

    fn ruled_bucket(&self, server: &ServerProcess, url: &str) -> Result<Side> {
        server.administer(&["target", "add", "hook", "--webhook", url])?;
        let side = Side::new(server, &self.plan, "ruled")?;
        let answer = run_request(&side.puts, &side.target, async |worker| {
            worker.configure("notification=", RULE.to_owned()).await
        })?;
        ensure!(answer.status == 200, "the notification rule got the status {}", answer.status);
        Ok(side)
    }

    fn drain(&self, server: &ServerProcess, events: u64) -> Result<Taken> {
        server.administer(&["target", "set", "hook", "--webhook", &self.webhook.url])?;
        self.webhook.wait_for(events)
    }
}
