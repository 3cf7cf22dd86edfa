//! Reports the problems of replication rules and backup rules, from the facts behind `cairn admin replication status`.
//!
//! One listing of the readers shows which routes have signs of trouble, and only these are examined. A destination can
//! also vanish while no change waits for it, and no stored row shows that. So each inquiry asks a few destinations, in
//! turn and with a short time limit.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::query::ListedReader;
use cairn_catalog::rows::{BucketAddress, ReaderId};
use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind, ProblemSource};
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, UnixMillis};
use futures::future::try_join_all;
use parking_lot::Mutex;

use crate::Replication;
use crate::limits::{PROBLEM_CALL_WAIT_MAX, QUIET_ROUTE_PAUSE, QUIET_ROUTES_MAX, TROUBLED_ROUTES_MAX};
use crate::remote::{held_advice, remote_of};
use crate::reports::{Report, reports};
use crate::status::{RouteState, RouteStatus, stored_facts};

pub struct ReplicationProblems {
    replication: Replication,
    /// Has at most one entry for each route of the cluster.
    looks: Mutex<BTreeMap<RouteId, Look>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RouteId {
    bucket: BucketId,
    reader: ReaderId,
}

/// This process's last examination of a route.
#[derive(Clone, Copy)]
struct Look {
    at: Instant,
    /// The first of the examinations in a row that found trouble.
    troubled_since: Option<Instant>,
}

/// A sign of trouble. A later variant is worse.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    None,
    MayFail,
    Late,
    Differs,
}

/// The facts from which the problem of one route follows.
struct Examined {
    /// The source, as commands name it.
    bucket: String,
    /// Names the rule, such as "the replication of photos to backup/photos".
    rule: String,
    status: RouteStatus,
    difference: Option<String>,
    is_region_dead: bool,
    /// Time for which the rule has had trouble, apart from its lag.
    troubled_for: Duration,
}

impl ProblemSource for ReplicationProblems {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        let client = self.replication.metadata();
        let mut listings = Vec::new();
        for shard in client.data_shards(inquiry.deadline).await? {
            listings.push(client.readers_in(shard, None, inquiry.deadline));
        }
        let readers: Vec<_> = try_join_all(listings).await?.into_iter().flatten().collect();
        let reports = reports(client, &client.replicators(inquiry.deadline).await?, inquiry.deadline).await?;
        let mut signs = signs_of(&readers, &reports, inquiry.now);
        // The routes of disabled accounts are late by design, and must not use up the examinations.
        for (route, sign) in &mut signs {
            if *sign != Sign::None && self.replication.is_of_disabled_account(route.bucket).await {
                *sign = Sign::None;
            }
        }
        let mut examinations = Vec::new();
        for route in self.choose(signs) {
            examinations.push(self.examine(route, &reports));
        }
        let mut problems = self.of_regions(&reports).await?;
        problems.extend(self.of_older_regions().await?);
        problems.extend(try_join_all(examinations).await?.into_iter().flatten());
        Ok(problems)
    }
}

impl ReplicationProblems {
    pub fn new(replication: Replication) -> Self {
        Self { replication, looks: Mutex::default() }
    }

    /// Reports the linked regions that did not answer the last call of a replicator.
    async fn of_regions(&self, reports: &[Report]) -> Result<Vec<Problem>, JobError> {
        let mut problems = Vec::new();
        for region in self.replication.regions.all().await? {
            let mut silent = reports.iter().flat_map(|report| &report.regions);
            if let Some(found) = silent.find(|found| found.cluster == region.cluster) {
                let text = format!(
                    "the region {} does not answer ({}): `cairn admin replication status` shows what waits for it",
                    region.name, found.problem
                );
                problems.push(Problem::new(ProblemKind::ReplicationLate, text));
            }
        }
        Ok(problems)
    }

    /// Reports the linked regions in whose name an older cluster calls.
    async fn of_older_regions(&self) -> Result<Vec<Problem>, JobError> {
        let mut problems = Vec::new();
        for region in self.replication.regions.all().await? {
            let seen = self.replication.sites.seen_stamps(region.cluster).await?;
            if seen.has_older_caller(self.replication.context.clock.wall()) {
                let text = format!(
                    "an older state of the region {} runs, and this cluster takes no changes from it: stop it if it is \
                     a copy. If it is the real region, run `cairn admin region reclaim` there",
                    region.name
                );
                problems.push(Problem::new(ProblemKind::Contested, text));
            }
        }
        Ok(problems)
    }

    /// Returns the routes with the worst signs, and the quiet routes that were not examined for the longest time.
    fn choose(&self, signs: BTreeMap<RouteId, Sign>) -> Vec<RouteId> {
        let now = self.replication.context.clock.now();
        let mut looks = self.looks.lock();
        looks.retain(|route, _| signs.contains_key(route));
        let mut troubled = Vec::new();
        let mut quiet = Vec::new();
        for (route, sign) in signs {
            let look = looks.get(&route);
            if sign != Sign::None || look.is_some_and(|look| look.troubled_since.is_some()) {
                troubled.push((Reverse(sign), route));
            } else if look.is_none_or(|look| look.at + QUIET_ROUTE_PAUSE <= now) {
                quiet.push((look.map(|look| look.at), route));
            }
        }
        troubled.sort();
        quiet.sort();
        let troubled = troubled.into_iter().map(|(_, route)| route).take(TROUBLED_ROUTES_MAX);
        troubled.chain(quiet.into_iter().map(|(_, route)| route).take(QUIET_ROUTES_MAX)).collect()
    }

    async fn examine(&self, route: RouteId, reports: &[Report]) -> Result<Option<Problem>, JobError> {
        let now = self.replication.context.clock.now();
        let since = self.looks.lock().get(&route).and_then(|look| look.troubled_since).unwrap_or(now);
        let problem = self.gather(route, reports, now.max(since) - since).await?.and_then(Examined::judge);
        self.looks.lock().insert(route, Look { at: now, troubled_since: problem.as_ref().map(|_| since) });
        Ok(problem)
    }

    /// Returns `None` if the bucket or its rule has gone, or if the bucket's account is disabled.
    #[boxed]
    async fn gather(&self, id: RouteId, reports: &[Report], seen_for: Duration) -> Result<Option<Examined>, JobError> {
        let replication = &self.replication;
        let Some(source) = replication.bucket_by_id(id.bucket).await? else { return Ok(None) };
        let Some(route) = source.routes.iter().find(|route| route.reader == id.reader) else { return Ok(None) };
        if replication.is_of_disabled_account(id.bucket).await {
            return Ok(None);
        }
        let mut facts = stored_facts(replication, id.bucket, route).await?;
        if facts.status().state == RouteState::InStep {
            facts.ask_destination(replication, route, PROBLEM_CALL_WAIT_MAX).await?;
        }
        let bucket = qualified_name(&source.address);
        let noun = if route.write_back.is_some() { "write-back" } else { "replication" };
        let rule = format!("the {noun} of {bucket} to {}", self.name_of(&route.destination).await?);
        let mut silent = reports.iter().flat_map(|report| &report.regions);
        Ok(Some(Examined {
            bucket,
            rule,
            status: facts.status(),
            difference: facts.lasting_difference(),
            is_region_dead: silent.any(|found| found.cluster == route.destination.cluster),
            troubled_for: seen_for.max(facts.gap_age()),
        }))
    }

    async fn name_of(&self, destination: &BucketAddress) -> Result<String, JobError> {
        if let Some(remote) = remote_of(destination) {
            return Ok(format!("{remote}/{}", destination.name));
        }
        let bucket = qualified_name(destination);
        if destination.cluster == self.replication.cluster {
            return Ok(bucket);
        }
        let region = self.replication.regions.find(destination.cluster).await?;
        let region = region.map_or_else(|| destination.cluster.to_string(), |region| region.name.clone());
        Ok(format!("{bucket} in {region}"))
    }
}

fn qualified_name(address: &BucketAddress) -> String {
    match address.namespace.as_str() {
        "" => address.name.clone(),
        namespace => format!("{namespace}:{}", address.name),
    }
}

/// Returns the worst sign of each route, over all shards.
fn signs_of(readers: &[ListedReader], reports: &[Report], now: UnixMillis) -> BTreeMap<RouteId, Sign> {
    let mut signs = BTreeMap::new();
    for ListedReader { bucket, id, row, lag, .. } in readers {
        let is_silent =
            || reports.iter().flat_map(|report| &report.regions).any(|one| one.cluster == row.destination.cluster);
        let sign = if row.failed > 0 || row.different_bodies > 0 || row.findings.differs || row.findings.must_fetch_back
        {
            Sign::Differs
        } else if lag.oldest.is_some_and(|oldest| now.since(oldest) >= ProblemKind::ReplicationLate.patience()) {
            Sign::Late
        } else if row.set_aside > 0 || row.gap.is_some() || is_silent() {
            Sign::MayFail
        } else {
            Sign::None
        };
        let worst = signs.entry(RouteId { bucket: *bucket, reader: *id }).or_insert(sign);
        *worst = sign.max(*worst);
    }
    for report in reports.iter().flat_map(|report| &report.routes).filter(|report| report.problem.is_some()) {
        if let Some(worst) = signs.get_mut(&RouteId { bucket: report.bucket, reader: report.reader }) {
            *worst = Sign::MayFail.max(*worst);
        }
    }
    signs
}

impl Examined {
    fn judge(self) -> Option<Problem> {
        let Self { bucket, rule, status, .. } = &self;
        let advice = format!("See `cairn admin replication status {bucket}`");
        if let Some(cause) = self.difference.as_ref().filter(|_| status.is_held) {
            let text = format!("{rule} is held: {cause}. {}", held_advice(bucket));
            return Some(Problem::new(ProblemKind::MigrationHeld, text));
        }
        if let Some(difference) = &self.difference {
            let text = format!("{rule} has left an incomplete copy: {difference}. {advice}");
            return Some(Problem::new(ProblemKind::ReplicasDiffer, text));
        }
        let kind = ProblemKind::ReplicationLate;
        let lag = Duration::from_secs_f64(status.lag_seconds);
        let reason = status.reason.as_deref().unwrap_or_default();
        match status.state {
            RouteState::Unreachable | RouteState::Failing | RouteState::NoReplicator => {
                let text = format!("{rule} fails: {reason}. {advice}");
                let age = lag.max(self.troubled_for);
                Some(if self.is_region_dead { Problem::new(kind, text) } else { Problem::lasting(kind, age, text) })
            }
            _ if lag >= kind.patience() => {
                let text = format!("{rule} is {} s behind ({}). {advice}", lag.as_secs(), status.state);
                Some(Problem::new(kind, text))
            }
            RouteState::Paused
            | RouteState::Backfill
            | RouteState::Comparing
            | RouteState::CatchingUp
            | RouteState::Differs
            | RouteState::InStep => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Examined, ProblemKind, RouteState, RouteStatus};
    use crate::status::Facts;

    const PATIENCE: u64 = 120;

    fn route(state: RouteState, lag_seconds: u64) -> Examined {
        Examined {
            bucket: "photos".into(),
            rule: "the replication of photos to backup/photos".into(),
            status: RouteStatus { state, lag_seconds: lag_seconds as f64, ..Facts::default().status() },
            difference: None,
            is_region_dead: false,
            troubled_for: Duration::ZERO,
        }
    }

    /// Returns `None` without trouble, and otherwise whether `--check` fails.
    fn fails(route: Examined) -> Option<bool> {
        route.judge().map(|problem| !problem.is_notice())
    }

    #[test]
    fn a_late_or_failing_rule_becomes_a_problem_when_its_alert_would_fire() {
        assert_eq!(ProblemKind::ReplicationLate.patience().as_secs(), PATIENCE);
        for state in [RouteState::CatchingUp, RouteState::Paused] {
            assert_eq!([PATIENCE - 1, PATIENCE].map(|lag| fails(route(state, lag))), [None, Some(true)]);
        }
        for state in [RouteState::Failing, RouteState::Unreachable] {
            assert_eq!([PATIENCE - 1, PATIENCE].map(|lag| fails(route(state, lag))), [Some(false), Some(true)]);
            assert_eq!(fails(Examined { troubled_for: Duration::from_secs(PATIENCE), ..route(state, 0) }), Some(true));
        }
    }

    #[test]
    fn a_long_backfill_is_no_problem() {
        assert_eq!(
            fails(Examined { troubled_for: Duration::from_secs(86_400), ..route(RouteState::Backfill, 0) }),
            None
        );
    }

    #[test]
    fn a_dead_region_and_a_difference_are_problems_at_once_also_on_a_busy_bucket() {
        assert_eq!(fails(Examined { is_region_dead: true, ..route(RouteState::Unreachable, 0) }), Some(true));
        let busy = Examined { difference: Some("differences".into()), ..route(RouteState::CatchingUp, 1) };
        assert_eq!(busy.judge().unwrap().kind, ProblemKind::ReplicasDiffer);
    }
}
