//! Turns the measurements of replication into lines of a table, with the goal beside each figure.

use std::time::Duration;

use cairn_types::MIB;

use crate::limits::DIFFERENCES;
use crate::load::Pace;
use crate::outcome::{Latencies, LoadOutcome};

/// The text in the column of goals if a figure has no goal.
const NO_GOAL: &str = "–";

/// The CPU time that a server used, and the number of objects that it handled in that time.
#[derive(Clone, Copy)]
pub(super) struct Cpu {
    pub(super) seconds: f64,
    pub(super) objects: u64,
}

impl Cpu {
    pub(super) fn since(self, earlier: Self) -> Self {
        Self { seconds: self.seconds - earlier.seconds, objects: self.objects - earlier.objects }
    }

    pub(super) fn millis_per_object(self) -> f64 {
        1_000.0 * self.seconds / self.objects as f64
    }
}

/// The CPU cost of a feed (the list of a replicated bucket's changes). It is measured in several rounds of PUTs.
pub(super) struct Feed {
    pub(super) with_feed: Cpu,
    pub(super) without_feed: Cpu,
    /// For each round: the CPU time of a PUT to the bucket with a feed, divided by the CPU time of a PUT to the bucket
    /// without a feed.
    pub(super) ratios: Vec<f64>,
}

impl Feed {
    pub(super) fn render(&self, name: &str) -> String {
        let (with, without) = (self.with_feed.millis_per_object(), self.without_feed.millis_per_object());
        let percent = |ratio: f64| 100.0 * (ratio - 1.0);
        let rounds = || self.ratios.iter().copied().map(percent);
        let (low, high) = (rounds().fold(f64::INFINITY, f64::min), rounds().fold(f64::NEG_INFINITY, f64::max));
        let total = percent(with / without);
        let figure = format!("{total:+.1} % ({without:.3} to {with:.3} ms; single rounds {low:+.0} to {high:+.0} %)");
        line(&format!("{name}: CPU of a PUT of 4 KiB"), &figure, "at most 5 % more")
    }
}

/// The delivery of a backlog: objects that were written while replication was paused.
pub(super) struct Backlog {
    pub(super) written: LoadOutcome,
    /// The CPU time of the source while the objects were written.
    pub(super) puts: Cpu,
    /// Time from resuming replication until the first replica arrived.
    pub(super) first_after: Duration,
    /// Time from resuming replication until the last replica arrived.
    pub(super) last_after: Duration,
    pub(super) source: Cpu,
    pub(super) destination: Cpu,
}

impl Backlog {
    pub(super) fn render(&self, name: &str) -> String {
        let LoadOutcome { operations, bytes, .. } = self.written;
        let (first, seconds) = (self.first_after.as_secs_f64(), self.last_after.as_secs_f64());
        let (rate, mib) = (operations as f64 / seconds, bytes as f64 / MIB as f64 / seconds);
        let (source, destination) = (self.source.millis_per_object(), self.destination.millis_per_object());
        let writing = self.written.operations_per_second();
        let course = format!("{operations} in {seconds:.2} s, the first after {first:.2} s");
        let shipped = format!("{rate:.1} objects/s, {mib:.1} MiB/s ({course})");
        let cpu = format!("source {source:.3} ms, destination {destination:.3} ms");
        let put = self.puts.millis_per_object();
        let against_put = format!("{:.2} times ({put:.3} ms for a PUT)", (source + destination) / put);
        let compared = format!("{:.2} times (written at {writing:.1} objects/s)", rate / writing);
        line(&format!("{name}: shipped"), &shipped, NO_GOAL)
            + &line(&format!("{name}: CPU for one object"), &cpu, NO_GOAL)
            + &line(&format!("{name}: CPU of both regions against a PUT"), &against_put, "at most 1.3 times for 1 MiB")
            + &line(&format!("{name}: shipping against writing"), &compared, "at least 1 time")
    }
}

/// The time from the write of each object until its replica arrived.
pub(super) struct Lag {
    pub(super) written: LoadOutcome,
    pub(super) pace: Pace,
    pub(super) lags: Latencies,
}

impl Lag {
    pub(super) fn render(&self, name: &str, goal: &str) -> String {
        let [median, p99] = [0.5, 0.99].map(|share| self.lags.millis_at(share) / 1_000.0);
        let (count, rate) = (self.written.operations, self.written.operations_per_second());
        let wanted = match self.pace {
            Pace::Open { per_second } => format!(", wanted {per_second:.0}/s"),
            Pace::Closed => String::new(),
        };
        line(name, &format!("median {median:.3} s, p99 {p99:.3} s ({count} PUTs at {rate:.0}/s{wanted})"), goal)
    }
}

/// The time that `cairn admin replication verify` took to compare two buckets with this many versions.
pub(super) struct Verified {
    pub(super) versions: u64,
    pub(super) time: Duration,
}

impl Verified {
    pub(super) fn render(&self, name: &str) -> String {
        let (seconds, versions) = (self.time.as_secs_f64(), self.versions);
        let figure = format!("{seconds:.2} s for {versions} versions with {DIFFERENCES} differences");
        line(name, &figure, "under 10 s for 1,000,000")
    }
}

fn line(name: &str, figure: &str, goal: &str) -> String {
    format!("| {name} | {figure} | {goal} |\n")
}
