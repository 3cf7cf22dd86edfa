//! The state of replication, as administrators see it.
//!
//! A *route* is the set of enabled rules from one bucket to one destination. A cluster's *recovery mark* is a number
//! that changes whenever its metadata is recovered or restored. A reader has a *gap* if the feed lacks changes that the
//! destination needs, so that the buckets must be compared.
//!
//! The lag comes from the readers' rows, so it is right even if no replicator runs. Rates and errors come from the
//! reports that the replicators store in the root shard. Before it says "in step", the status also asks the destination
//! whether it was recovered or created again.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::limits::SET_ASIDE_PER_READER_MAX;
use cairn_catalog::query::{ListSetAside, ListedReader};
use cairn_catalog::rows::{GapCause, RecoveryMarks, ReplicatorRoster, SetAsideReason, SetAsideRow};
use cairn_metadata::MetadataError;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ShardId, UnixMillis};
use serde::{Deserialize, Serialize};

use crate::Replication;
use crate::announcement::Backlog;
use crate::coverage::explain_different_bodies;
use crate::limits::{
    BACKLOG_QUERIES_MAX, REPLICATOR_SILENCE_MAX, REPLICATOR_WAIT_MAX, STATUS_CALL_WAIT_MAX, STATUS_ROWS_MAX,
};
use crate::link::LinkError;
use crate::remote::held_because;
use crate::reports::{RouteReport, reports};
use crate::rules::ReplicationRoute;
use crate::site::{LocalBucket, RegionBacklog, SiteError};

/// The state of the replication from one bucket to one destination. If several apply, the first one counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RouteState {
    Paused,
    /// There is work, and no replicator is running.
    NoReplicator,
    /// The destination's region does not answer.
    Unreachable,
    /// The destination refuses some versions, or currently accepts no versions at all.
    Failing,
    /// The versions from before the rule are being copied.
    Backfill,
    /// A comparison is running, or must run before the destination is complete.
    Comparing,
    CatchingUp,
    /// Every change is delivered, but the destination is known to differ from the source.
    Differs,
    /// Every change that the rules select is delivered. The reason counts the skipped replicas, if there are any.
    InStep,
}

impl fmt::Display for RouteState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Paused => "paused",
            Self::NoReplicator => "no replicator",
            Self::Unreachable => "unreachable",
            Self::Failing => "failing",
            Self::Backfill => "backfill",
            Self::Comparing => "comparing",
            Self::CatchingUp => "catching up",
            Self::Differs => "differs",
            Self::InStep => "in step",
        })
    }
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RouteStatus {
    pub state: RouteState,
    /// Explains the state.
    pub reason: Option<String>,
    /// Age of the oldest undelivered change.
    pub lag_seconds: f64,
    /// The undelivered changes, including those that are set aside.
    pub lag_versions: u64,
    pub lag_bytes: u64,
    pub versions_per_second: f64,
    pub bytes_per_second: f64,
    /// Time needed to deliver the remaining changes at the present rate. `None` if that rate is zero, or if a
    /// comparison must first find out how much is missing.
    pub catch_up_seconds: Option<f64>,
    pub set_aside: u64,
    /// Whether a write-back holds changes for the operator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_held: bool,
    /// When a comparison last ended, in milliseconds since 1970.
    pub compared_at_ms: Option<u64>,
    /// When a comparison last found no difference.
    pub proven_equal_at_ms: Option<u64>,
}

/// The remaining work of several readers, added up.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Undelivered {
    /// Includes the versions that are set aside.
    pub(crate) versions: u64,
    pub(crate) bytes: u64,
    pub(crate) oldest: Option<UnixMillis>,
    pub(crate) set_aside: u64,
    pub(crate) failed: u64,
    pub(crate) gaps: u64,
}

impl Undelivered {
    /// Adds a reader. `set_aside` holds some of the reader's set-aside rows.
    fn add(&mut self, ListedReader { row, lag, .. }: &ListedReader, set_aside: &[SetAsideRow]) {
        self.versions += lag.changes + row.set_aside;
        self.bytes = self.bytes.saturating_add(lag.bytes).saturating_add(row.set_aside_bytes);
        // Skip the rows that a comparison has made (sequence 0). Their versions may be very old, and must not count as
        // lag.
        let set_aside = set_aside.iter().filter(|row| row.sequence != 0).map(|row| row.time);
        self.oldest = set_aside.chain(lag.oldest).chain(self.oldest).min();
        self.set_aside += row.set_aside;
        self.failed += row.failed;
        self.gaps += u64::from(row.gap.is_some());
    }

    pub(crate) fn lag(&self, wall: UnixMillis) -> Duration {
        Duration::from_millis(self.oldest.map_or(0, |oldest| wall.0.saturating_sub(oldest.0)))
    }

    pub(crate) fn announced(&self) -> RegionBacklog {
        RegionBacklog { versions: self.versions, bytes: self.bytes, oldest: self.oldest }
    }
}

/// Returns the undelivered work. Buckets whose readers have no work cause no query.
pub(crate) async fn backlogs(replication: &Replication) -> Result<Backlog, MetadataError> {
    let (client, deadline) = (replication.metadata(), deadline(replication));
    let mut found = Backlog::default();
    for shard in client.data_shards(deadline).await? {
        let mut news = client.news(shard, deadline).await?;
        // `news` lists the buckets whose readers have work. A sealed bucket is being deleted.
        news.retain(|news| !news.sealed);
        let mut readers = Vec::new();
        if news.len() > BACKLOG_QUERIES_MAX {
            readers = client.readers_in(shard, None, deadline).await?;
        } else {
            for news in news {
                readers.extend(client.readers_in(shard, Some(news.bucket), deadline).await?);
            }
        }
        // Only the first `BACKLOG_QUERIES_MAX` readers are queried, so put the readers with set-aside rows first.
        readers.sort_by_key(|reader| reader.row.set_aside == 0);
        for (index, reader) in readers.iter().enumerate() {
            let rows = if index < BACKLOG_QUERIES_MAX {
                set_aside_rows(replication, shard, reader).await?
            } else {
                Vec::new()
            };
            found.undelivered.entry(reader.row.destination.cluster).or_default().add(reader, &rows);
            let has_work = reader.lag.changes + reader.row.set_aside > 0 || reader.row.gap.is_some();
            if has_work && !replication.is_of_disabled_account(reader.bucket).await {
                found.running.entry(reader.row.destination.cluster).or_default().add(reader, &rows);
            }
            found.note(&reader.row);
        }
    }
    Ok(found)
}

/// Returns the state of the replication from `source` along one of its routes.
#[boxed]
pub async fn route_status(
    replication: &Replication,
    source: &LocalBucket,
    route: &ReplicationRoute,
) -> Result<RouteStatus, MetadataError> {
    let mut facts = stored_facts(replication, source.view.id, route).await?;
    // No replicator polls a remote, so only a call tells whether a failing remote is unreachable.
    let state = facts.status().state;
    let is_remote = route.remote().is_some();
    if matches!(state, RouteState::InStep | RouteState::Differs) || (is_remote && state == RouteState::Failing) {
        facts.ask_destination(replication, route, STATUS_CALL_WAIT_MAX).await?;
    }
    Ok(facts.status())
}

/// Does the same as [`route_status`] without a call to the destination.
#[boxed]
pub async fn stored_route_status(
    replication: &Replication,
    source: BucketId,
    route: &ReplicationRoute,
) -> Result<RouteStatus, MetadataError> {
    Ok(stored_facts(replication, source, route).await?.status())
}

/// Reads all that this cluster's metadata says about a route.
pub(crate) async fn stored_facts(
    replication: &Replication,
    bucket: BucketId,
    route: &ReplicationRoute,
) -> Result<Facts, MetadataError> {
    let (client, deadline) = (replication.metadata(), deadline(replication));
    let mut shares = Vec::new();
    for (shard, reader) in client.readers_of(bucket, deadline).await? {
        if reader.id == route.reader {
            shares.push(Share { set_aside: set_aside_rows(replication, shard, &reader).await?, reader });
        }
    }
    // A recovery can lose the reader in some of the bucket's shards. Their changes are then missing from the lag.
    if shares.len() < client.shards_of_bucket(bucket, deadline).await?.len() {
        shares.clear();
    }
    let mut roster = client.replicators(deadline).await?;
    if let Some(own) = replication.unstored_report.lock().as_ref() {
        roster.members.iter_mut().filter(|member| member.id == own.id).for_each(|member| member.seen = own.seen);
    }
    let reports = reports(client, &roster, deadline).await?;

    let cluster = route.destination.cluster;
    let mut problems = reports.iter().flat_map(|report| &report.regions);
    let mut region_problem = problems.find(|one| one.cluster == cluster).map(|one| one.problem.clone());
    let is_remote = route.remote().is_some();
    if !is_remote && cluster != replication.cluster && replication.regions.find(cluster).await?.is_none() {
        region_problem = Some(LinkError::NotLinked.to_string());
    }
    let routes = reports.into_iter().flat_map(|report| report.routes);
    let reports = routes.filter(|report| report.bucket == bucket && report.reader == route.reader).collect();
    let wall = replication.context.clock.wall();
    let is_disabled = replication.is_of_disabled_account(bucket).await;
    Ok(Facts { is_paused: route.paused, is_disabled, shares, roster, reports, region_problem, present: None, wall })
}

/// Returns the first set-aside rows of a reader.
async fn set_aside_rows(
    replication: &Replication,
    shard: ShardId,
    reader: &ListedReader,
) -> Result<Vec<SetAsideRow>, MetadataError> {
    if reader.row.set_aside == 0 {
        return Ok(Vec::new());
    }
    let query = ListSetAside { bucket: reader.bucket, reader: reader.id, after: Bytes::new(), max: STATUS_ROWS_MAX };
    let page = replication.metadata().set_aside(shard, query, deadline(replication)).await?;
    Ok(page.changes.into_iter().map(|change| change.row).collect())
}

fn deadline(replication: &Replication) -> Instant {
    replication.context.clock.now() + REPLICATOR_WAIT_MAX
}

/// All that is known about one route.
#[derive(Default)]
pub(crate) struct Facts {
    is_paused: bool,
    /// Whether the source's account is disabled.
    is_disabled: bool,
    shares: Vec<Share>,
    roster: ReplicatorRoster,
    /// One for each replicator that has lately worked on the route.
    reports: Vec<RouteReport>,
    region_problem: Option<String>,
    /// Fetched only if all other facts say that every change is delivered.
    present: Option<Present>,
    wall: UnixMillis,
}

/// Facts that are fetched anew for each status, because they can change without a trace in the readers' rows.
#[derive(Clone, Copy)]
struct Present {
    marks: RecoveryMarks,
    /// The destination's id; `None` if the bucket does not exist.
    destination: Option<BucketId>,
}

/// A route's reader in one shard, with the first page of its set-aside rows.
#[derive(Default)]
struct Share {
    reader: ListedReader,
    set_aside: Vec<SetAsideRow>,
}

impl Facts {
    /// Asks the destination whether it exists, and whether it was recovered or created again.
    pub(crate) async fn ask_destination(
        &mut self,
        replication: &Replication,
        route: &ReplicationRoute,
        wait_max: Duration,
    ) -> Result<(), MetadataError> {
        let address = &route.destination;
        let source = replication.metadata().recovery_mark(deadline(replication)).await?;
        let calls =
            futures::future::try_join(replication.destination_mark(address), replication.destination_id(address));
        let answer = replication.context.clock.within(wait_max, calls).await;
        match answer.unwrap_or(Err(SiteError::Link(LinkError::TimedOut))) {
            Ok((destination, found)) => {
                let marks = RecoveryMarks { source, destination };
                self.present = Some(Present { marks, destination: found });
            }
            Err(SiteError::Link(_)) if route.remote().is_some() => {
                self.region_problem = Some("the remote does not answer".into());
            }
            Err(error) => self.region_problem = Some(error.to_string()),
        }
        Ok(())
    }

    /// Returns why the destination stays incomplete until somebody acts. The state can hide this: the route of a busy
    /// bucket is always catching up.
    pub(crate) fn lasting_difference(&self) -> Option<String> {
        let failed: u64 = self.shares.iter().map(|share| share.reader.row.failed).sum();
        if self.present.is_some_and(|present| present.destination.is_none()) {
            Some("the destination bucket does not exist".into())
        } else if failed > 0 {
            Some(self.explain_refusals(failed))
        } else {
            self.explain_difference()
        }
    }

    /// Returns the age of a rule whose gap is open. A gap has no date, and may cover any change since the rule began.
    pub(crate) fn gap_age(&self) -> Duration {
        let rows = self.shares.iter().map(|share| &share.reader.row).filter(|row| row.gap.is_some());
        rows.map(|row| self.wall.since(row.added)).max().unwrap_or_default()
    }

    pub(crate) fn status(&self) -> RouteStatus {
        let mut left = Undelivered::default();
        self.shares.iter().for_each(|share| left.add(&share.reader, &share.set_aside));
        let versions_per_second = self
            .reports
            .iter()
            .map(|report| report.versions_per_hour as f64 / 3_600.0)
            .fold(0.0, |sum, rate| sum + rate);
        let bytes_per_second = self.reports.iter().map(|report| report.bytes_per_second).sum::<u64>() as f64;
        let seconds = |amount: u64, rate: f64| if amount == 0 { 0.0 } else { amount as f64 / rate };
        let catch_up = seconds(left.versions, versions_per_second).max(seconds(left.bytes, bytes_per_second));
        // Each shard of the bucket stores its own time. Show the oldest; 0 means never.
        let earliest = |time: fn(&ListedReader) -> UnixMillis| {
            self.shares.iter().map(|share| time(&share.reader).0).min().filter(|time| *time != 0)
        };
        let (state, reason) = self.state(&left);
        RouteStatus {
            state,
            reason,
            lag_seconds: left.lag(self.wall).as_secs_f64(),
            lag_versions: left.versions,
            lag_bytes: left.bytes,
            versions_per_second,
            bytes_per_second,
            catch_up_seconds: Some(catch_up)
                .filter(|seconds| seconds.is_finite() && left.gaps == 0 && !self.is_recovered()),
            set_aside: left.set_aside,
            is_held: self.held_because().is_some(),
            compared_at_ms: earliest(|reader| reader.row.compared_at),
            proven_equal_at_ms: earliest(|reader| reader.row.proven_equal_at),
        }
    }

    /// Returns the state and its reason.
    fn state(&self, left: &Undelivered) -> (RouteState, Option<String>) {
        let rows = || self.shares.iter().map(|share| &share.reader.row);
        let is_recovered = self.is_recovered();
        let is_comparing = left.gaps > 0 || is_recovered || rows().any(|row| row.resume.is_some());
        let has_work = left.versions > 0 || is_comparing;
        if self.is_paused || self.is_disabled {
            return (RouteState::Paused, self.is_disabled.then(|| "the bucket's account is disabled".into()));
        }
        if self.shares.is_empty() {
            return (
                RouteState::Failing,
                Some("the bucket records no changes for this rule: store the rule again".into()),
            );
        }
        if has_work && self.lacks_replicator() {
            return (RouteState::NoReplicator, Some("no replicator is running: start `cairn replicator`".into()));
        }
        if let Some(problem) = &self.region_problem {
            return (RouteState::Unreachable, Some(problem.clone()));
        }
        if let Some(problem) = self.reports.iter().find_map(|report| report.problem.clone()).filter(|_| has_work) {
            return (RouteState::Failing, Some(problem));
        }
        if left.failed > 0 {
            return (RouteState::Failing, Some(self.explain_refusals(left.failed)));
        }
        if self.present.is_some_and(|present| present.destination.is_none()) {
            return (RouteState::Failing, Some("the destination bucket does not exist".into()));
        }
        let gap = rows().filter_map(|row| row.gap).map(|gap| gap.cause).next();
        match gap.or_else(|| is_recovered.then_some(GapCause::Recovery)) {
            Some(GapCause::Backfill) => (RouteState::Backfill, None),
            Some(GapCause::Cut) => (
                RouteState::Comparing,
                Some("the queue of changes to replicate ran out of space, and lost changes".into()),
            ),
            Some(GapCause::Overflow) => {
                (RouteState::Comparing, Some("too many versions were set aside as refused or slow".into()))
            }
            Some(GapCause::Recovery) => (RouteState::Comparing, Some("the metadata of one side was recovered".into())),
            _ if is_comparing => (RouteState::Comparing, None),
            _ if has_work => (RouteState::CatchingUp, None),
            _ => match self.explain_difference() {
                Some(reason) => (RouteState::Differs, Some(reason)),
                None => (RouteState::InStep, self.explain_skipped_replicas()),
            },
        }
    }

    /// Returns whether the source or the destination was recovered after the last comparison.
    fn is_recovered(&self) -> bool {
        self.present.is_some_and(|present| self.shares.iter().any(|share| share.reader.row.marks != present.marks))
    }

    /// Returns why the destination differs from the source although every change is delivered. Returns `None` if there
    /// is no sign of a difference.
    fn explain_difference(&self) -> Option<String> {
        let bodies = self.shares.iter().map(|share| share.reader.row.different_bodies).max().unwrap_or(0);
        let findings = || self.shares.iter().map(|share| share.reader.row.findings);
        let present = self.present.and_then(|present| present.destination);
        let is_replaced = |known: BucketId| known != BucketId::default() && present.is_some_and(|id| id != known);
        if findings().any(|found| is_replaced(found.destination)) {
            Some("the destination bucket was created again: `cairn admin replication resync` fills it".into())
        } else if findings().any(|found| found.must_fetch_back) {
            Some(
                "lost versions could not be fetched back yet: `cairn admin replication verify --repair` says why"
                    .into(),
            )
        } else if bodies > 0 {
            Some(explain_different_bodies(bodies))
        } else if findings().any(|found| found.differs) {
            Some("the last comparison found differences: `cairn admin replication verify` names them".into())
        } else {
            None
        }
    }

    fn explain_skipped_replicas(&self) -> Option<String> {
        let skipped = self.shares.iter().filter_map(|share| share.reader.row.skipped_replicas).max()?;
        (skipped > 0).then(|| {
            format!("but the last comparison counted {skipped} replicas from other buckets that are not sent on")
        })
    }

    /// Returns `true` if no replicator has reported lately. A recently added reader counts like a report, because an
    /// idle replicator needs a moment to notice the first rule.
    fn lacks_replicator(&self) -> bool {
        let added = self.shares.iter().map(|share| share.reader.row.added);
        let last_sign = self.roster.members.iter().map(|member| member.seen).chain(added).max().unwrap_or_default();
        Duration::from_millis(self.wall.0.saturating_sub(last_sign.0)) > REPLICATOR_SILENCE_MAX
    }

    fn held_because(&self) -> Option<&str> {
        self.shares.iter().flat_map(|share| &share.set_aside).find_map(held_because)
    }

    fn explain_refusals(&self, failed: u64) -> String {
        if let Some(cause) = self.held_because() {
            return format!("{failed} changes wait for the operator, because {cause}");
        }
        let mut rows = self.shares.iter().flat_map(|share| &share.set_aside);
        let reason = rows.find_map(|row| match &row.reason {
            SetAsideReason::Failed(reason) if reason.starts_with(crate::site::reason::TOO_EARLY) => {
                Some(format!(" ({reason}; this region's clock may be ahead, or a retention has not ended)"))
            }
            SetAsideReason::Failed(reason) => Some(format!(" ({reason})")),
            SetAsideReason::Slow => None,
        });
        let mut readers = self.shares.iter().map(|share| &share.reader.row);
        let unlisted = match readers.any(|row| row.gap.is_some() && row.failed >= SET_ASIDE_PER_READER_MAX) {
            true => ". There may be more, because the list is full: `cairn admin replication verify` counts all",
            false => "",
        };
        let reason = reason.unwrap_or_default();
        format!("refused versions: {failed}{reason}; `cairn admin replication failures` lists them{unlisted}")
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::Lag;
    use cairn_catalog::rows::{Gap, ReplicatorEntry};

    use super::{Bytes, Facts, GapCause, RouteReport, RouteState, SetAsideReason, SetAsideRow, Share, UnixMillis};

    const NOW: UnixMillis = UnixMillis(100_000);

    fn quiet() -> Facts {
        let mut facts = Facts { shares: vec![Share::default(), Share::default()], wall: NOW, ..Facts::default() };
        facts.roster.members.push(ReplicatorEntry { id: 1, seen: NOW });
        facts
    }

    fn behind() -> Facts {
        let mut facts = quiet();
        facts.shares[1].reader.lag = Lag { changes: 30, bytes: 8_000, oldest: Some(UnixMillis(97_500)) };
        facts
    }

    #[test]
    fn the_lag_and_the_rates_of_all_replicators_give_the_time_to_catch_up() {
        assert_eq!((quiet().status().state, quiet().status().catch_up_seconds), (RouteState::InStep, Some(0.0)));
        let mut facts = behind();
        assert_eq!(facts.status().catch_up_seconds, None);
        let report = RouteReport { versions_per_hour: 18_000, bytes_per_second: 1_000, ..RouteReport::default() };
        facts.reports = vec![report.clone(), report];
        let status = facts.status();
        assert_eq!((status.state, status.lag_seconds, status.lag_versions), (RouteState::CatchingUp, 2.5, 30));
        assert_eq!((status.versions_per_second, status.catch_up_seconds), (10.0, Some(4.0)));
    }

    #[test]
    fn a_route_is_never_in_step_during_a_backfill_or_a_comparison() {
        for (cause, state) in [(GapCause::Backfill, RouteState::Backfill), (GapCause::Cut, RouteState::Comparing)] {
            let mut facts = quiet();
            facts.shares[1].reader.row.gap = Some(Gap { id: 1, cause, ..Gap::default() });
            assert_eq!((facts.status().state, facts.status().catch_up_seconds), (state, None));
        }
        let mut facts = quiet();
        facts.shares[0].reader.row.resume = Some(Bytes::new());
        assert_eq!(facts.status().state, RouteState::Comparing);
    }

    #[test]
    fn versions_that_are_set_aside_count_as_lag_and_a_refusal_is_named() {
        let mut facts = quiet();
        let share = &mut facts.shares[0];
        (share.reader.row.set_aside, share.reader.row.set_aside_bytes) = (1, 500);
        share.set_aside.push(SetAsideRow { sequence: 4, time: UnixMillis(40_000), ..SetAsideRow::default() });
        let status = facts.status();
        assert_eq!((status.state, status.lag_seconds, status.lag_bytes), (RouteState::CatchingUp, 60.0, 500));
        facts.shares[0].reader.row.failed = 1;
        facts.shares[0].set_aside[0].reason = SetAsideReason::Failed("DstBucketNotFound".into());
        assert_eq!(facts.status().state, RouteState::Failing);
        assert!(facts.status().reason.unwrap().contains("DstBucketNotFound"));
    }

    #[test]
    fn a_missing_replicator_and_a_silent_region_are_named() {
        let mut facts = behind();
        facts.region_problem = Some("wrong CA".into());
        assert_eq!((facts.status().state, facts.status().reason), (RouteState::Unreachable, Some("wrong CA".into())));
        facts.roster.members[0].seen = UnixMillis(80_000);
        assert_eq!(facts.status().state, RouteState::NoReplicator);
        facts.is_paused = true;
        assert_eq!(facts.status().state, RouteState::Paused);
    }

    #[test]
    fn a_bucket_is_proven_equal_only_if_every_share_is() {
        let mut facts = quiet();
        facts.shares[0].reader.row.proven_equal_at = UnixMillis(9);
        assert_eq!(facts.status().proven_equal_at_ms, None);
        facts.shares[1].reader.row.proven_equal_at = UnixMillis(7);
        assert_eq!(facts.status().proven_equal_at_ms, Some(7));
    }
}
