//! The job `backup`, and its part of the status page.

use std::time::Duration;

use cairn_admin_listener::BackupLine;
use cairn_config::BackupTo;
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, JobState, Pass, Plan, Problem, ProblemKind, ProblemSource, RunsOn};
use cairn_runtime::{Instant, boxed};
use cairn_types::UnixMillis;

use super::limits::{AGE_MAX, FIRST_PAUSE, KEPT, PAUSE, RETRY_PAUSE, START_GRACE};
use super::list::BackupList;
use super::{Backups, JOB, Occasion, WRITTEN};

const KIND: ProblemKind = ProblemKind::BackupFailed;

impl Job for Backups {
    fn plan(&self) -> Plan {
        Plan {
            name: JOB,
            runs_on: RunsOn::OldestGateway,
            first_pause: FIRST_PAUSE,
            pause: PAUSE,
            retry_pause: RETRY_PAUSE,
            // An overdue job stops a rolling restart, which a full place for backups must not do. The job reports an
            // old backup itself.
            overdue_after: Duration::MAX,
            busy_percent: 50,
            in_doubt: InDoubt::Waits,
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(self.to != BackupTo::Off)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        let place = match &self.to {
            BackupTo::Off => return Ok(Vec::new()),
            BackupTo::DataDirectories => "the data directories".to_owned(),
            BackupTo::Place(_) => self.to.to_string(),
        };
        Ok(vec![format!("writes a backup to {place}, and keeps the last {KEPT} of its own")])
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let occasion = if pass.request().is_some() { Occasion::Request } else { Occasion::Schedule };
        match self.tend(occasion, Some(pass)).await.map_err(job_error)? {
            true => pass.count(WRITTEN, 1),
            // A pass without counts would keep those of an earlier pass.
            false if occasion == Occasion::Request => pass.count("requests skipped", 1),
            false => {}
        }
        Ok(())
    }
}

impl ProblemSource for Backups {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        if self.to == BackupTo::Off {
            let text = "the metadata gets no automatic backups: set `backup-to` to a folder or to a bucket of a remote";
            return Ok(vec![Problem::notice(KIND, text)]);
        }
        let listed = self.store.read(inquiry.deadline).await.map_err(job_error)?;
        if listed.is_restoring() {
            return Ok(vec![Problem::notice(KIND, "automatic backups wait until the restore is finished")]);
        }
        if self.has_named_place() && self.model.metadata().is_rehearsal(inquiry.deadline).await? {
            return Ok(vec![Problem::notice(
                KIND,
                "a rehearsal writes no backups to the place that `backup-to` names",
            )]);
        }
        let job = inquiry.job.as_ref();
        let of_job = job.filter(|job| job.is_failing).and_then(|job| Some(job.last_failure.as_ref()?.message.clone()));
        let failure = of_job.or_else(|| self.upgrade_attempt.lock().as_ref()?.1.clone());
        let mut found = Vec::from_iter(failure.map(|failure| {
            let advice = "Mend the cause, then run `cairn admin job run backup`";
            Problem::new(KIND, format!("the last backup of the metadata has failed: {failure}. {advice}"))
        }));
        let is_running = job.is_some_and(|job| job.state == JobState::Running);
        if !listed.is_stored() {
            found.push(Problem::notice(KIND, "daily backups of the metadata begin when the upgrade is finished"));
        } else if found.is_empty() && !is_running && self.clock().now() - self.started > START_GRACE {
            found.extend(of_age(&listed.list, inquiry.now));
        }
        found.extend(of_surplus(&listed.list));
        Ok(found)
    }
}

impl Backups {
    /// Describes the backups for the status page. Returns `None` if the root shard does not answer.
    pub(crate) async fn line(&self, deadline: Instant) -> Option<BackupLine> {
        let (listed, downloaded) = futures::join!(self.store.read(deadline), self.downloads.last(deadline));
        let listed = listed.ok()?;
        let downloaded = downloaded.ok().flatten();
        let last = listed.list.last();
        let files = last.iter().flat_map(|last| last.places.iter().map(|place| format!("{place}/{}", last.name)));
        Some(BackupLine {
            to: (self.to != BackupTo::Off).then(|| self.to.to_string()),
            taken: last.map(|last| last.taken.to_string()),
            age_seconds: last.map(|last| self.clock().wall().since(last.taken).as_secs()),
            bytes: last.map(|last| last.bytes).filter(|bytes| *bytes > 0),
            files: files.collect(),
            downloaded: downloaded.map(|time| time.to_string()),
            downloaded_age_seconds: downloaded.map(|time| self.clock().wall().since(time).as_secs()),
        })
    }
}

fn job_error(error: anyhow::Error) -> JobError {
    JobError::new(format!("{error:#}"))
}

fn of_age(list: &BackupList, now: UnixMillis) -> Option<Problem> {
    let state = match list.last().map(|last| now.since(last.taken)) {
        Some(age) if age < AGE_MAX => return None,
        Some(age) => format!("the last backup of the metadata is {} hours old", age.as_secs() / 3_600),
        None => "the metadata has no automatic backup".to_owned(),
    };
    let advice =
        "see whether `cairn admin job list` shows the job as paused, and give all gateways the same `backup-to`";
    Some(Problem::new(KIND, format!("{state}: {advice}")))
}

/// A lost disk leaves up to [`KEPT`] backups that cannot be removed. More of them mean that files pile up.
fn of_surplus(list: &BackupList) -> Option<Problem> {
    let surplus = list.surplus();
    let place = surplus.first()?.places.first()?;
    let text = format!("{} old backups could not be removed, the last one from {place}: see the log", surplus.len());
    (surplus.len() > KEPT).then(|| Problem::notice(KIND, text))
}

#[cfg(test)]
mod tests {
    use super::{BackupList, UnixMillis, of_age, of_surplus};
    use crate::backups::list::ListedBackup;

    const HOUR: u64 = 3_600_000;

    fn list(count: usize) -> BackupList {
        let places = vec!["/mnt".to_owned()];
        let backup = ListedBackup { taken: UnixMillis(HOUR), places, ..ListedBackup::default() };
        BackupList { backups: vec![backup; count], ..BackupList::default() }
    }

    #[test]
    fn a_missing_backup_and_one_of_two_days_are_problems() {
        assert_eq!(of_age(&list(1), UnixMillis(48 * HOUR)), None);
        let old = of_age(&list(1), UnixMillis(49 * HOUR)).unwrap();
        assert!(old.text.contains("48 hours old") && !old.is_notice(), "{old:?}");
        assert!(of_age(&list(0), UnixMillis(HOUR)).is_some_and(|problem| !problem.is_notice()));
    }

    #[test]
    fn files_that_pile_up_get_a_notice() {
        assert_eq!(of_surplus(&list(6)), None);
        assert!(of_surplus(&list(7)).unwrap().text.starts_with("4 old backups could not be removed"));
    }
}
