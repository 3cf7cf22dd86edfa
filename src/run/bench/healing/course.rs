//! Watches a server while it rebuilds or moves fragments. The progress is read from the server's metrics. The predicted
//! remaining time is read from the "summary", which is the output of `cairn admin heal status`.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::limits::{HEAL_TIMEOUT, START_TIMEOUT};
use crate::server_process::ServerProcess;

/// Pause between two polls of the server.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long the benchmark measures the latency of its S3 clients before a rebuild, for comparison.
const HEALTHY_TIME: Duration = Duration::from_secs(15);
/// A prediction is judged only if the rebuild goes on for at least this many seconds. Later predictions cannot be
/// exact, because the summary counts whole seconds and is up to 2 s old.
const JUDGED_SECONDS_MIN: f64 = 5.0;

/// The summary: the output of `cairn admin heal status --json`, without removed disks.
#[derive(Deserialize)]
pub(super) struct Page {
    pub(super) disks: Vec<Disk>,
    /// Number of places (positions in placement groups) whose disk still lacks fragments.
    pub(super) places_not_whole: u64,
    rebuilt_bytes: u64,
    left_seconds: Option<u64>,
}

#[derive(Deserialize)]
pub(super) struct Disk {
    pub(super) disk: u64,
    state: String,
    missing_minutes: Option<u64>,
    pub(super) used_bytes: u64,
    pub(super) capacity_bytes: u64,
}

impl Page {
    fn of(server: &ServerProcess) -> Result<Self> {
        let mut page: Self = serde_json::from_str(&server.administer(&["heal", "status", "--json"])?)?;
        page.disks.retain(|disk| disk.state != "removed");
        Ok(page)
    }

    pub(super) fn missing(&self) -> impl Iterator<Item = &Disk> {
        self.disks.iter().filter(|disk| disk.missing_minutes.is_some())
    }

    fn used_bytes(&self) -> u64 {
        self.disks.iter().map(|disk| disk.used_bytes).sum()
    }
}

/// Waits for a summary that `is_wanted` accepts. A server has no summary in its first seconds.
pub(super) fn wait_for_page(server: &ServerProcess, is_wanted: impl Fn(&Page) -> bool) -> Result<Page> {
    let start = Instant::now();
    loop {
        match Page::of(server) {
            Ok(page) if is_wanted(&page) => return Ok(page),
            Err(error) if start.elapsed() > START_TIMEOUT => return Err(error),
            _ => ensure!(start.elapsed() < HEAL_TIMEOUT, "timed out waiting for the server to heal"),
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Polls a healthy server and ignores the answers, while the latency of the S3 clients is measured.
///
/// During a rebuild, [`Course::watch`] polls in the same way. Each poll starts a `cairn admin` process, which slows the
/// clients down. Polling in both cases makes the two latencies comparable.
pub(super) fn watch_healthy(server: &ServerProcess) -> Result<()> {
    let start = Instant::now();
    while start.elapsed() < HEALTHY_TIME {
        Page::of(server)?;
        server.page("/metrics")?;
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// The progress of one rebuild or move of fragments over time.
#[derive(Default)]
pub(super) struct Course {
    polls: Vec<Poll>,
    /// Bytes that were rebuilt on each disk or moved to it, by disk id.
    pub(super) received: BTreeMap<u64, u64>,
    /// Bytes on all disks at the beginning.
    used_before: u64,
}

/// The result of one poll of the server.
struct Poll {
    /// Seconds from the first sign of the rebuild or move to this poll.
    seconds: f64,
    /// Bytes that all disks have received so far.
    bytes: u64,
    /// The seconds left, as predicted by the server. `None` if the summary has no prediction, or shows the same
    /// progress as at the previous poll.
    predicted: Option<u64>,
}

impl Course {
    /// Waits until a rebuild or move begins. Then polls until every place of every placement group has all its
    /// fragments (is "whole"). This must be the first rebuild after the start of the server, because this function
    /// assumes that the byte counters begin at 0.
    pub(super) fn watch(server: &ServerProcess) -> Result<Self> {
        let mut last = wait_for_page(server, |page| page.places_not_whole > 0)?;
        let (mut course, start) = (Self { used_before: last.used_bytes(), ..Self::default() }, Instant::now());
        while last.places_not_whole > 0 {
            ensure!(start.elapsed() < HEAL_TIMEOUT, "timed out: {} places lack data", last.places_not_whole);
            let (page, metrics) = (Page::of(server)?, server.page("/metrics")?);
            course.received = page.disks.iter().map(|disk| (disk.disk, received(&metrics, disk.disk))).collect();
            let predicted = page.left_seconds.filter(|_| page.rebuilt_bytes != last.rebuilt_bytes);
            let bytes = course.received.values().sum();
            course.polls.push(Poll { seconds: start.elapsed().as_secs_f64(), bytes, predicted });
            last = page;
            thread::sleep(POLL_INTERVAL);
        }
        ensure!(course.bytes() > 0, "no data has moved: pass a larger --objects");
        Ok(course)
    }

    /// Waits until the old copies of the moved fragments are deleted, so that the used space is about the same as
    /// before the move. Returns all disks.
    pub(super) fn wait_for_sweep(&self, server: &ServerProcess) -> Result<Vec<Disk>> {
        let page = wait_for_page(server, |page| page.used_bytes() <= self.used_before + self.bytes() / 100);
        Ok(page.context("the old copies of moved fragments were not deleted")?.disks)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.polls.last().map_or(0, |poll| poll.bytes)
    }

    /// Returns the seconds between the first and the last byte that the disks received.
    pub(super) fn seconds(&self) -> f64 {
        self.end() - self.polls.iter().rfind(|poll| poll.bytes == 0).map_or(0.0, |poll| poll.seconds)
    }

    /// Returns the time in seconds of the first poll at which all bytes had arrived.
    fn end(&self) -> f64 {
        self.polls.iter().find(|poll| poll.bytes == self.bytes()).map_or(0.0, |poll| poll.seconds)
    }

    /// Returns the largest relative error of the predicted time left: 0.25 if 12 s were predicted and 16 s remained.
    /// Ignores predictions that were made before a tenth of the bytes had arrived. Returns `None` if the rebuild was
    /// too short to judge any prediction.
    pub(super) fn prediction_error(&self) -> Option<f64> {
        let end = self.end();
        let judged = self
            .polls
            .iter()
            .filter(|poll| 10 * poll.bytes >= self.bytes() && end - poll.seconds >= JUDGED_SECONDS_MIN);
        judged.filter_map(|poll| Some((poll.predicted? as f64 / (end - poll.seconds) - 1.0).abs())).reduce(f64::max)
    }
}

fn received(metrics: &str, disk: u64) -> u64 {
    let name = format!("cairn_rebuilt_bytes_total{{disk=\"{disk}\"}} ");
    metrics.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::{Course, Poll, received};

    #[test]
    fn predictions_are_judged_from_the_first_tenth_until_shortly_before_the_end() {
        let polls = [(2, 0, 0), (3, 5, 99), (6, 20, 12), (12, 50, 11), (20, 90, 9), (22, 100, 1), (25, 100, 0)];
        let polls =
            polls.map(|(seconds, bytes, left)| Poll { seconds: f64::from(seconds), bytes, predicted: Some(left) });
        let course = Course { polls: polls.into(), ..Course::default() };
        assert_eq!((course.seconds(), course.prediction_error()), (20.0, Some(0.25)));
    }

    #[test]
    fn a_disk_without_a_metric_has_received_nothing() {
        let metrics = "cairn_rebuilt_bytes_total{disk=\"12\"} 700\n";
        assert_eq!([12, 1].map(|disk| received(metrics, disk)), [700, 0]);
    }
}
