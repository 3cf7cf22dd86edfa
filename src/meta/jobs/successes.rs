//! Keeps the last successes of jobs in memory, for a process that both runs and judges all jobs: `cairn server`.
//!
//! Such a process need not wake its disk for a report that only has a newer time.
//!
//! # Crash
//! The stored time can be older than the last success. To the next process, that looks like a longer downtime, and
//! `START_GRACE` gives each job time for a pass.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::rows::JobReportRow;
use cairn_types::UnixMillis;
use parking_lot::Mutex;

/// The last success of each job and worker. Clones share their state.
#[derive(Clone, Default)]
pub struct Successes(Arc<Mutex<BTreeMap<(&'static str, u64), UnixMillis>>>);

impl Successes {
    /// Notes the last success in `report`. The rest of the report must be stored already.
    pub(crate) fn note(&self, job: &'static str, worker: u64, report: &JobReportRow) {
        self.0.lock().extend(report.last_success.map(|at| ((job, worker), at)));
    }

    /// Brings the stored reports of a job up to date.
    pub(crate) fn update(&self, job: &'static str, stored: &mut BTreeMap<u64, JobReportRow>) {
        let known = self.0.lock();
        for (worker, report) in stored {
            report.last_success = known.get(&(job, *worker)).copied().or(report.last_success);
        }
    }
}
