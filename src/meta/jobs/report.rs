//! Collects a worker's report, and decides when the report is worth a write to the root shard.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::rows::{JobFailure, JobReportRow};
use cairn_types::UnixMillis;

use crate::JobError;
use crate::limits::{
    COUNTS_MAX, FAILED_BUCKETS_MAX, IDLE_REPORT_PAUSE, LONG_PASS, MESSAGE_BYTES_MAX, PROGRESS_REPORT_PAUSE,
    STATE_REPORT_PAUSE,
};

#[derive(Default)]
pub(crate) struct Report {
    /// The outcome of the passes that have ended.
    ended: JobReportRow,
    running: Option<Running>,
}

#[derive(Default)]
struct Running {
    since: UnixMillis,
    advanced: Option<UnixMillis>,
    request: Option<u64>,
    counts: BTreeMap<&'static str, u64>,
    failed_buckets: BTreeMap<String, String>,
}

impl Report {
    pub(crate) fn begin(&mut self, now: UnixMillis) {
        self.running = Some(Running { since: now, ..Running::default() });
    }

    pub(crate) fn request(&self) -> Option<u64> {
        self.running.as_ref()?.request
    }

    /// Returns the latest request that a pass has served or is serving.
    pub(crate) fn taken_request(&self) -> u64 {
        self.request().unwrap_or(self.ended.served)
    }

    pub(crate) fn take_request(&mut self, request: u64) {
        if let Some(running) = &mut self.running {
            running.request = Some(request);
        }
    }

    pub(crate) fn count(&mut self, what: &'static str, amount: u64, now: UnixMillis) {
        let Some(running) = self.running.as_mut().filter(|_| amount > 0) else { return };
        running.advanced = Some(now);
        if running.counts.len() < COUNTS_MAX || running.counts.contains_key(what) {
            *running.counts.entry(what).or_default() += amount;
        }
    }

    pub(crate) fn fail_bucket(&mut self, name: &str, message: &str) {
        let Some(running) = &mut self.running else { return };
        running.failed_buckets.insert(shortened(name), shortened(message));
        if running.failed_buckets.len() > FAILED_BUCKETS_MAX {
            running.failed_buckets.pop_last();
        }
    }

    pub(crate) fn clear_bucket(&mut self, name: &str) {
        self.ended.failed_buckets.retain(|(other, _)| other != name);
        if let Some(running) = &mut self.running {
            running.failed_buckets.remove(name);
        }
    }

    pub(crate) fn note_success(&mut self, now: UnixMillis) {
        (self.ended.last_success, self.ended.failing) = (Some(now), false);
    }

    pub(crate) fn settle(&mut self, served: Option<u64>, now: UnixMillis) {
        self.note_success(now);
        self.ended.served = served.unwrap_or(self.ended.served);
        if let Some(running) = &mut self.running {
            self.ended.failed_buckets = std::mem::take(&mut running.failed_buckets).into_iter().collect();
        }
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.ended.failing
    }

    pub(crate) fn end(&mut self, outcome: &Result<(), JobError>, now: UnixMillis) {
        self.ended.served = self.taken_request();
        match outcome {
            Ok(()) => {
                self.note_success(now);
                // Only a whole pass shows that the buckets which failed earlier are well again.
                self.ended.failed_buckets.clear();
            }
            Err(error) => {
                self.ended.last_failure = Some(JobFailure { at: now, message: shortened(&error.to_string()) });
                self.ended.failing = true;
            }
        }
        self.stop();
    }

    /// Ends the pass without an outcome. Its request stays open.
    pub(crate) fn stop(&mut self) {
        self.ended = JobReportRow { running_since: None, advanced: None, ..self.row_with_pass() };
        self.running = None;
    }

    /// Returns the report as it is stored.
    pub(crate) fn row(&self, now: UnixMillis) -> JobReportRow {
        let is_long = self.running.as_ref().is_some_and(|running| now.since(running.since) >= LONG_PASS);
        if is_long { self.row_with_pass() } else { self.ended.clone() }
    }

    pub(crate) fn row_with_pass(&self) -> JobReportRow {
        let mut row = self.ended.clone();
        let Some(running) = &self.running else { return row };
        (row.running_since, row.advanced) = (Some(running.since), running.advanced);
        if !running.counts.is_empty() {
            row.counts = running.counts.iter().map(|(what, count)| ((*what).to_owned(), *count)).collect();
        }
        let failed: BTreeMap<_, _> = row.failed_buckets.into_iter().chain(running.failed_buckets.clone()).collect();
        row.failed_buckets = failed.into_iter().take(FAILED_BUCKETS_MAX).collect();
        row
    }
}

/// Returns how long after the `stored` report the `new` one is due; `None` if there is nothing to say.
pub(crate) fn pause_between(stored: &JobReportRow, new: &JobReportRow) -> Option<Duration> {
    let state = |row: &JobReportRow| {
        let buckets: Vec<_> = row.failed_buckets.iter().map(|(name, _)| name.clone()).collect();
        (row.failing, row.running_since.is_some(), buckets)
    };
    if new.served != stored.served || new.last_success.is_some() != stored.last_success.is_some() {
        Some(Duration::ZERO)
    } else if state(new) != state(stored) {
        Some(STATE_REPORT_PAUSE)
    } else if new.running_since.is_some() || new.counts != stored.counts {
        Some(PROGRESS_REPORT_PAUSE)
    } else {
        (new != stored).then_some(IDLE_REPORT_PAUSE)
    }
}

/// Returns whether the `new` report only replaces the time of the `stored` success.
pub(crate) fn only_repeats_success(stored: &JobReportRow, new: &JobReportRow) -> bool {
    stored.last_success.is_some() && *new == JobReportRow { last_success: new.last_success, ..stored.clone() }
}

fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned()
}
