//! Measures the rows of the table.
//!
//! A load ends when the benchmark's time is up, or earlier if it has reached a limit on the number of objects. The
//! limit is given for each second of that time, and is called the load's **share**. For example, with a share of 800
//! and a time of 10 s, the load ends after at most 8,000 objects. The shares keep a fast machine from writing many
//! gigabytes.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use cairn_types::{KIB, UnixMillis};

use super::figures::{Backlog, Cpu, Feed, Lag, Verified};
use super::regions::{Compared, Regions};
use crate::drive::{checked, make_bucket, run_request};
use crate::keys::{KeySet, PREFIXES};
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
/// Rounds for each of the two buckets of the row "feed".
const FEED_ROUNDS: u32 = 10;
/// The share (see the module's comment) of each bucket of the row "feed", for all its rounds together.
const FEED_SHARE: f64 = 1_000.0;
/// The share of the row "lag under load".
const LAG_SHARE: f64 = 1_200.0;
/// Writes per second in the row "lag idle". The replicator has nothing to do between them.
const IDLE_PER_SECOND: f64 = 3.0;
/// Connections that write the objects of the row "verify". Many writes then share each sync.
const FILL_CONNECTIONS: usize = 64;

#[derive(Clone, Copy)]
pub(super) struct BacklogPlan {
    pub(super) size: ByteSize,
    pub(super) share: f64,
}

pub(super) struct Bench<'a> {
    regions: &'a Regions,
    time: Duration,
    /// PUTs per second with which the backlog of small objects was written.
    top_rate: Option<f64>,
}

impl<'a> Bench<'a> {
    pub(super) fn new(regions: &'a Regions, time: Duration) -> Self {
        Self { regions, time, top_rate: None }
    }

    /// Measures the CPU time that a feed adds to a PUT. Writes alternately to a bucket whose replication is paused, and
    /// to a versioned bucket without a feed. The buckets are in different servers. In one server, the CPU time of each
    /// bucket would include flushes and compactions that the other bucket has caused.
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
            for index in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
                millis[index] = sides[index].round()?.millis_per_object();
            }
            ratios.push(millis[0] / millis[1]);
        }
        let (with_feed, without_feed) = (sides[0].so_far()?.since(before[0]), sides[1].so_far()?.since(before[1]));
        route.expect_waiting(&with)?;
        Ok(Feed { with_feed, without_feed, ratios })
    }

    /// Writes objects while replication is paused. Then resumes replication, and measures how long their delivery
    /// takes.
    pub(super) fn backlog(&mut self, BacklogPlan { size, share }: BacklogPlan) -> Result<Backlog> {
        let load = Load { stop: stop(self.time, share), ..self.puts(&format!("backlog-{}", size.0), size) };
        let route = self.regions.replicate(&load)?;
        route.pause()?;
        let written = checked(&load, &route.source)?;
        route.expect_waiting(&load)?;
        if size == SMALL {
            self.top_rate = Some(written.operations_per_second());
        }

        let Regions { source, destination } = self.regions;
        let before = [cpu_seconds(source)?, cpu_seconds(destination)?];
        let resumed = UnixMillis(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?);
        route.resume()?;
        route.wait_in_step()?;
        let objects = written.operations;
        let source = Cpu { seconds: cpu_seconds(source)? - before[0], objects };
        let destination = Cpu { seconds: cpu_seconds(destination)? - before[1], objects };

        // Take the times from the replicas. Their arrival times are more exact than the polls of the status.
        let times: Vec<_> = route.arrivals(&load)?.iter().map(|arrival| arrival.arrived).collect();
        let (first, last) = times.iter().min().zip(times.iter().max()).context("no object was written")?;
        ensure!(*first >= resumed, "a replica arrived while replication was paused");
        Ok(Backlog { written, first_after: first.since(resumed), last_after: last.since(resumed), source, destination })
    }

    pub(super) fn lag_idle(&self) -> Result<Lag> {
        self.lag(&Load { pace: Pace::Open { per_second: IDLE_PER_SECOND }, ..self.puts("lag-idle", SMALL) })
    }

    /// Measures the replication lag while objects are written at half of `top_rate`. If that rate is not known yet,
    /// first runs the backlog `small` to find it.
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

    /// Replicates `versions` tiny objects, deletes a few replicas, and times the comparison that finds them.
    pub(super) fn verify(&self, versions: u64) -> Result<Verified> {
        let stop = Stop::Operations(versions);
        let load = Load { stop, connections: FILL_CONNECTIONS, ..self.puts("verify", ByteSize(1)) };
        let route = self.regions.replicate(&load)?;
        checked(&load, &route.source)?;
        route.wait_in_step()?;
        // Spread the deleted keys evenly over the bucket. Keys sort by their prefix, and each of the first `PREFIXES`
        // keys has a different prefix. So it is enough to pick evenly spaced keys among those.
        let step = versions.min(PREFIXES) / DIFFERENCES;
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

    /// Returns a load of PUTs like those in the standard table. `name` must be a valid bucket name.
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

/// Returns the CPU time of a server so far. Does not ask for its metrics, because that would cost it CPU time.
fn cpu_seconds(server: &ServerProcess) -> Result<f64> {
    let probe = ServerProbe { metrics: None, ..server.probe()? };
    probe.snapshot()?.cpu_seconds.context("the CPU time of the server is unknown")
}
