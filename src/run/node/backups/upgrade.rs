//! Takes a backup before an upgrade is finished.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_catalog::command::{JobOrder, OrderJob};
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::query::{GetJobOrders, GetOpenSessions, ListJobReports};
use cairn_catalog::rows::JobReportRow;
use cairn_metadata::{Doubt, MetadataClient, Partner, Route, SessionOwner, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::ShardId;

use super::limits::{ANSWER_WAIT_MAX, PROGRESS_WAIT_MAX, REPORT_PAUSE, RETRY_PAUSE, UPGRADE_DELAY_MAX};
use super::{Backups, JOB, Occasion, WRITTEN};
use crate::register;
use crate::s3_edge::SESSION_PURPOSE;

impl Backups {
    /// Takes the backup before `cairn server` finishes its upgrade, and returns whether the upgrade may go on. The
    /// server has run the new release for `waited`.
    ///
    /// Failing backups delay the upgrade only for some time, because fixes wait for the new format and nobody may be
    /// watching. The delay is at most `finish_after`, so the value `0s` still means "at once".
    #[boxed]
    pub(crate) async fn before_upgrade(&self, waited: Duration, finish_after: Duration) -> bool {
        let gives_up = waited >= finish_after.saturating_add(finish_after.min(UPGRADE_DELAY_MAX));
        let attempt = self.upgrade_attempt.lock().clone();
        match attempt {
            Some((ended, None)) if self.clock().now() < ended + UPGRADE_DELAY_MAX => return true,
            Some((ended, Some(_))) if self.clock().now() < ended + RETRY_PAUSE => return gives_up,
            _ => {}
        }
        let failure = self.back_up_for_upgrade().await.err().map(|error| format!("{error:#}"));
        *self.upgrade_attempt.lock() = Some((self.clock().now(), failure.clone()));
        let Some(failure) = failure else { return true };
        let next = if gives_up { "is finished without a backup" } else { "waits for up to an hour" };
        tracing::warn!("the backup before the upgrade has failed, and the upgrade {next}: {failure}");
        gives_up
    }

    async fn back_up_for_upgrade(&self) -> Result<()> {
        if !self.tend(Occasion::Request, None).await? && self.has_named_place() {
            refuse_contest(self.model.metadata(), self.deadline()).await?;
        }
        Ok(())
    }
}

/// Fails if the backup was skipped because another cluster has used its place.
async fn refuse_contest(client: &MetadataClient, deadline: Instant) -> Result<()> {
    match client.doubts(deadline).await?.about(&Partner::Backups) {
        Some(doubt @ Doubt::Contested(_)) => bail!("{doubt}"),
        _ => Ok(()),
    }
}

/// The outcome of [`order_backup`].
pub enum UpgradeBackup {
    Written,
    /// No backup can be expected, for this reason.
    Skipped(&'static str),
}

/// Asks the gateways for a backup, and waits until it is complete. An operator has no cluster key, so it cannot write
/// the backup itself. Fails if a backup is expected, but was not written.
#[boxed]
pub async fn order_backup(client: &MetadataClient) -> Result<UpgradeBackup> {
    let clock = &client.context().clock;
    let deadline = || clock.now() + ANSWER_WAIT_MAX;
    let doubts = client.doubts(deadline()).await?;
    if doubts.has_unfinished_restore {
        return Ok(UpgradeBackup::Skipped("a restore is unfinished"));
    }
    if doubts.is_rehearsal {
        return Ok(UpgradeBackup::Skipped("this cluster is a rehearsal"));
    }
    if client.format(ShardId::ROOT, deadline()).await?.format < LIFECYCLE_FORMAT {
        return Ok(UpgradeBackup::Skipped("a cluster of format 1 cannot order a job"));
    }
    let mut request = None;
    let mut seen = JobReportRow::default();
    let mut end = clock.now() + PROGRESS_WAIT_MAX;
    while has_gateway(client, deadline()).await? {
        let orders = client.query(Route::ROOT, GetJobOrders, deadline()).await?.of(JOB);
        ensure!(!orders.paused, "the job is paused: run `cairn admin job resume {JOB}`");
        let number = match request {
            Some(number) => number,
            None => *request.insert(request_pass(client, deadline()).await?),
        };
        let page = client.query(Route::ROOT, ListJobReports { job: JOB.to_owned(), from: 0 }, deadline()).await?;
        let report = page.reports.into_iter().next().unwrap_or_default().1;
        if report.served >= number {
            refuse_contest(client, deadline()).await?;
            return outcome(report);
        }
        if report.advanced != seen.advanced {
            end = clock.now() + PROGRESS_WAIT_MAX;
        }
        ensure!(clock.now() < end, "no gateway makes progress with the backup: see `cairn admin job list`");
        seen = report;
        clock.sleep(REPORT_PAUSE).await;
    }
    Ok(UpgradeBackup::Skipped("no gateway runs"))
}

async fn has_gateway(client: &MetadataClient, deadline: Instant) -> Result<bool> {
    let open = client.query(Route::ROOT, GetOpenSessions, deadline).await?;
    Ok(open.sessions.iter().any(|session| session.row.purpose == SESSION_PURPOSE))
}

/// Returns the number of the request.
async fn request_pass(client: &MetadataClient, deadline: Instant) -> Result<u64> {
    let members = register::members(client, deadline).await?;
    // A session under the id of a gateway would count as a running gateway.
    let node = members.nodes.iter().rfind(|node| register::is_metadata(node)).context("the cluster has no node")?.node;
    let owner = SessionOwner { node, purpose: JOB.to_owned(), release: cairn_directories::release::own() };
    let session = WriterSession::open(client.clone(), owner, deadline).await.context("cannot open a session")?;
    let order = OrderJob { job: JOB.to_owned(), order: JobOrder::Run, ..OrderJob::default() };
    let request = session.submit(Route::ROOT, order, deadline).await;
    crate::s3_edge::close_session(client.context(), &session).await;
    Ok(request?)
}

fn outcome(report: JobReportRow) -> Result<UpgradeBackup> {
    match report.last_failure {
        Some(failure) if report.failing => bail!(failure.message),
        _ if report.counts.iter().any(|(what, _)| what == WRITTEN) => Ok(UpgradeBackup::Written),
        _ => Ok(UpgradeBackup::Skipped("the gateway that runs the jobs has no `backup-to`")),
    }
}
