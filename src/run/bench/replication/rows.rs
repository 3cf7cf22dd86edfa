//! Takes the measurements for the table that `cairn bench replication` prints, one row at a time.
//!
//! A load (a stream of PUTs) runs for the time in `--seconds`. A fast machine could write many gigabytes in that time,
//! so most loads also have a limit on the number of objects. The limit is a number called `share`, multiplied by
//! `--seconds`. For example, with a `share` of 800 and a time of 10 s, a load writes at most 8,000 objects.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use cairn_types::{KIB, UnixMillis};

use super::figures::{Backlog, Cpu, Feed, Lag, Verified};
use super::regions::{Compared, Regions};
use crate::drive::{checked, make_bucket, run_request};
use crate::keys::{FOLDERS, KeySet};
use crate::limits::DIFFERENCES;
use crate::load::{Load, Pace, Stop, Workload};
use crate::outcome::Latencies;
use crate::payload::PayloadSigning;
use crate::server_process::ServerProcess;
use crate::server_use::ServerProbe;
use crate::size::ByteSize;
use crate::table::{Plan, row};
use crate::target::BenchTarget;

const SMALL: ByteSize = ByteSize(4 * KIB);
/// The row "feed" writes to two buckets. This is the number of rounds for each bucket.
const FEED_ROUNDS: u32 = 10;
/// The `share` (see the module's comment) for one bucket in the row "feed". It covers all rounds together.
const FEED_SHARE: f64 = 1_000.0;
/// The share of the row "lag under load".
const LAG_SHARE: f64 = 1_200.0;
/// Writes per second in the row "lag idle". The replicator has nothing to do between them.
const IDLE_PER_SECOND: f64 = 3.0;
/// Number of connections that write the objects of the row "verify". It is high, so that many writes share each sync.
const FILL_CONNECTIONS: usize = 64;

#[derive(Clone, Copy)]
pub(super) struct BacklogPlan {
    pub(super) size: ByteSize,
    pub(super) share: f64,
}

pub(super) struct Bench<'a> {
    regions: &'a Regions,
    time: Duration,
    /// The highest rate of small PUTs, per second. `backlog` measures it while it writes small objects.
    top_rate: Option<f64>,
}

impl<'a> Bench<'a> {
    pub(super) fn new(regions: &'a Regions, time: Duration) -> Self {
        Self { regions, time, top_rate: None }
    }

    /// Measures the CPU time that a feed adds to a PUT. Writes alternately to two versioned buckets. One has a feed,
    /// but its replication is paused. The other has no feed.
    ///
    /// The buckets are on different servers. On a shared server, writes to one bucket would cause background work in
    /// RocksDB while the other bucket is being measured.
    pub(super) fn feed(&self) -> Result<Feed> {
        let stop = stop(self.time / FEED_ROUNDS, FEED_SHARE);
        let [with, without] = ["feed", "none"].map(|name| Load { stop, ..self.puts(name, SMALL) });
        let route = self.regions.replicate(&with)?;
        route.pause()?;
        let plain = BenchTarget { bucket: without.name.clone(), ..self.regions.destination.target() };
        make_bucket(&without, &plain)?;
        run_request(&without, &plain, async |worker| worker.enable_versioning().await)?;

        let sides = [
            Side { server: &self.regions.source, load: &with, target: &route.source },
            Side { server: &self.regions.destination, load: &without, target: &plain },
        ];
        // The first round of a new server is slow, and does not count.
        sides.iter().try_for_each(|side| side.round().map(drop))?;
        let before = [sides[0].so_far()?, sides[1].so_far()?];
        let mut ratios = Vec::new();
        for round in 0..FEED_ROUNDS {
            let mut millis = [0.0; 2];
            // Alternate which bucket goes first, so that the order favours neither.
            for index in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
                millis[index] = sides[index].round()?.millis_per_object();
            }
            ratios.push(millis[0] / millis[1]);
        }
        let (with_feed, without_feed) = (sides[0].so_far()?.since(before[0]), sides[1].so_far()?.since(before[1]));
        route.expect_waiting(&with)?;
        Ok(Feed { with_feed, without_feed, ratios })
    }

    /// Writes objects while replication is paused. Then resumes replication, and measures how long the delivery of
    /// these objects takes.
    pub(super) fn backlog(&mut self, BacklogPlan { size, share }: BacklogPlan) -> Result<Backlog> {
        let load = Load { stop: stop(self.time, share), ..self.puts(&format!("backlog-{}", size.0), size) };
        let route = self.regions.replicate(&load)?;
        route.pause()?;
        let Regions { source, destination } = self.regions;
        let before = cpu_seconds(source)?;
        let written = checked(&load, &route.source)?;
        let puts = Cpu { seconds: cpu_seconds(source)? - before, objects: written.operations };
        route.expect_waiting(&load)?;
        if size == SMALL {
            self.top_rate = Some(written.operations_per_second());
        }

        let before = [cpu_seconds(source)?, cpu_seconds(destination)?];
        let resumed = UnixMillis(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?);
        route.resume()?;
        route.wait_in_step()?;
        let objects = written.operations;
        let source = Cpu { seconds: cpu_seconds(source)? - before[0], objects };
        let destination = Cpu { seconds: cpu_seconds(destination)? - before[1], objects };

        // Each replica records when it arrived. Use these times: they are more exact than polling the status.
        let times: Vec<_> = route.arrivals(&load)?.iter().map(|arrival| arrival.arrived).collect();
        let (first, last) = times.iter().min().zip(times.iter().max()).context("no object was written")?;
        ensure!(*first >= resumed, "a replica arrived while replication was paused");
        let (first_after, last_after) = (first.since(resumed), last.since(resumed));
        Ok(Backlog { written, puts, first_after, last_after, source, destination })
    }

    pub(super) fn lag_idle(&self) -> Result<Lag> {
        self.lag(&Load { pace: Pace::Open { per_second: IDLE_PER_SECOND }, ..self.puts("lag-idle", SMALL) })
    }

    /// Measures the replication lag while objects are written at half of `top_rate`, the highest rate of small PUTs. If
    /// that rate is not known yet, first calls `backlog` with the plan `small` to measure it.
    pub(super) fn lag_under_load(&mut self, small: BacklogPlan) -> Result<Lag> {
        let top_rate = match self.top_rate {
            Some(rate) => rate,
            None => self.backlog(small)?.written.operations_per_second(),
        };
        let pace = Pace::Open { per_second: top_rate / 2.0 };
        self.lag(&Load { pace, stop: stop(self.time, LAG_SHARE), ..self.puts("lag-under-load", SMALL) })
    }

    fn lag(&self, load: &Load) -> Result<Lag> {
        let route = self.regions.replicate(load)?;
        let written = checked(load, &route.source)?;
        route.wait_in_step()?;
        let mut lags = Latencies::new();
        route.arrivals(load)?.iter().for_each(|arrival| lags.record(arrival.arrived.since(arrival.written)));
        Ok(Lag { written, pace: load.pace, lags })
    }

    /// Replicates `versions` tiny objects, deletes a few replicas, and measures how long `verify` takes to find the
    /// differences.
    pub(super) fn verify(&self, versions: u64) -> Result<Verified> {
        let stop = Stop::Operations(versions);
        let load = Load { stop, connections: FILL_CONNECTIONS, ..self.puts("verify", ByteSize(1)) };
        let route = self.regions.replicate(&load)?;
        checked(&load, &route.source)?;
        route.wait_in_step()?;
        // Spread the deleted keys evenly over the bucket. Key number n has the prefix n % `FOLDERS`, and keys sort by
        // prefix. So the numbers 0, 100, 200, …, 900 give evenly spaced keys, even in a bucket with a million keys.
        let step = versions.min(FOLDERS) / DIFFERENCES;
        run_request(&load, &route.destination, async |worker| {
            for index in 0..DIFFERENCES {
                worker.delete_version(index * step).await?;
            }
            Ok(())
        })?;

        let start = Instant::now();
        let found = route.verify()?;
        let time = start.elapsed();
        let expected = Compared { versions, in_flight: 0, unequal: DIFFERENCES };
        ensure!(found == expected, "`verify` found {found:?} instead of {expected:?}");
        Ok(Verified { versions, time })
    }

    /// Returns a load of PUTs like those of `cairn bench table`. `name` must be a valid bucket name.
    fn puts(&self, name: &str, size: ByteSize) -> Load {
        let plan = Plan { time: self.time, list_keys: 0, payload: PayloadSigning::Chunked };
        row(&plan, name, Workload::Put, size, KeySet::new(name))
    }
}

fn stop(time: Duration, share: f64) -> Stop {
    Stop::Either { time, operations: (time.as_secs_f64() * share).ceil() as u64 }
}

/// One of the two buckets of the row "feed".
struct Side<'a> {
    server: &'a ServerProcess,
    load: &'a Load,
    target: &'a BenchTarget,
}

impl Side<'_> {
    fn round(&self) -> Result<Cpu> {
        let before = self.so_far()?;
        checked(self.load, self.target)?;
        Ok(self.so_far()?.since(before))
    }

    fn so_far(&self) -> Result<Cpu> {
        Ok(Cpu { seconds: cpu_seconds(self.server)?, objects: self.load.keys.made() })
    }
}

/// Returns the CPU time of a server so far. Does not fetch the metrics, because that request would use some of the
/// server's CPU time.
fn cpu_seconds(server: &ServerProcess) -> Result<f64> {
    let probe = ServerProbe { metrics: None, ..server.probe()? };
    probe.snapshot()?.cpu_seconds.context("the CPU time of the server is unknown")
}
