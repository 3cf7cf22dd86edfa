//! Measures the work of a replicator, for the status and for the metrics.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use cairn_catalog::rows::ReaderId;
use cairn_runtime::{Clock, Instant, gauges};
use cairn_types::{BucketId, ClusterId, UnixMillis};
use parking_lot::Mutex;

use super::peers::{PeerCluster, THIS_CLUSTER};
use crate::announcement::Backlog;
use crate::limits::{PROBLEM_SHOWN_FOR, REPORTED_ROUTES_MAX};
use crate::regions::Region;
use crate::reports::RouteReport;
use crate::ship::ShipOutcome;
use crate::site::{SiteError, printable};
use crate::status::Undelivered;

/// Names a route: a bucket of this cluster, and the reader for one of its destinations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct RouteName {
    pub(super) bucket: BucketId,
    pub(super) reader: ReaderId,
}

/// The recent rates and errors of one replicator's routes. A route that has neither is forgotten.
pub(super) struct Meter {
    clock: Clock,
    state: Mutex<MeterState>,
}

struct MeterState {
    /// When the rates were last computed.
    since: Instant,
    routes: BTreeMap<RouteName, RouteMeter>,
}

#[derive(Default)]
struct RouteMeter {
    /// The versions that were delivered after the rates were last computed.
    versions: u64,
    bytes: u64,
    versions_per_second: f64,
    bytes_per_second: f64,
    problem: Option<Problem>,
}

struct Problem {
    text: String,
    shown_until: Instant,
}

impl Meter {
    pub(super) fn new(clock: Clock) -> Self {
        Self { state: Mutex::new(MeterState { since: clock.now(), routes: BTreeMap::new() }), clock }
    }

    pub(super) fn shipped(&self, route: RouteName, peer: &PeerCluster, outcomes: &[ShipOutcome]) {
        let (mut versions, mut bytes, mut refused) = (0, 0, 0);
        for outcome in outcomes {
            match outcome {
                ShipOutcome::Delivered { bytes: size } => (versions, bytes) = (versions + 1, bytes + size),
                ShipOutcome::Refused(_) => refused += 1,
                ShipOutcome::NothingToDo | ShipOutcome::TooLarge => {}
            }
        }
        let region = peer.name();
        metrics::counter!("cairn_replication_shipped_versions_total", "region" => region.clone()).increment(versions);
        metrics::counter!("cairn_replication_shipped_bytes_total", "region" => region.clone()).increment(bytes);
        metrics::counter!("cairn_replication_refusals_total", "region" => region).increment(refused);
        let mut state = self.state.lock();
        let meter = state.routes.entry(route).or_default();
        meter.versions += versions;
        meter.bytes += bytes;
        meter.problem = None;
    }

    /// Notes the error for the status. The caller tries again.
    pub(super) fn failed(&self, route: RouteName, error: &SiteError) {
        if matches!(error, SiteError::SourceChanged | SiteError::Replaced | SiteError::Waits(_)) {
            return;
        }
        let problem =
            Problem { text: printable(&error.to_string()), shown_until: self.clock.now() + PROBLEM_SHOWN_FOR };
        let before = self.state.lock().routes.entry(route).or_default().problem.replace(problem);
        // An unreachable region is logged once, and not for each of its routes.
        if before.is_none() && !matches!(error, SiteError::Link(_)) {
            tracing::warn!(bucket = %route.bucket, %error, "versions could not be replicated; trying again");
        }
    }

    /// Computes the rates for the time between the previous call and now. Returns the rates and the errors.
    pub(super) fn take_rates(&self) -> Vec<RouteReport> {
        let (now, mut state) = (self.clock.now(), self.state.lock());
        let seconds = (now - std::mem::replace(&mut state.since, now)).as_secs_f64().max(1.0);
        state.routes.retain(|_, meter| {
            // Average with the earlier rate, because a large version counts only when its transfer ends.
            let smooth = |rate: f64, amount: u64| f64::midpoint(rate, amount as f64 / seconds);
            meter.versions_per_second = smooth(meter.versions_per_second, std::mem::take(&mut meter.versions));
            meter.bytes_per_second = smooth(meter.bytes_per_second, std::mem::take(&mut meter.bytes));
            meter.problem.take_if(|problem| problem.shown_until <= now);
            meter.versions_per_second >= 0.01 || meter.problem.is_some()
        });
        let mut reports: Vec<_> = state.routes.iter().map(|(name, meter)| meter.report(*name)).collect();
        reports.sort_by_key(|report| report.problem.is_none());
        reports.truncate(REPORTED_ROUTES_MAX);
        reports
    }
}

impl RouteMeter {
    fn report(&self, RouteName { bucket, reader }: RouteName) -> RouteReport {
        RouteReport {
            bucket,
            reader,
            versions_per_hour: (self.versions_per_second * 3_600.0) as u64,
            bytes_per_second: self.bytes_per_second as u64,
            problem: self.problem.as_ref().map(|problem| problem.text.clone()),
            ..RouteReport::default()
        }
    }
}

/// The backlog for each region, as the metrics show it. Only the coordinator (the first of the running replicators)
/// fills it in.
#[derive(Default)]
pub(super) struct Backlogs(Mutex<BTreeMap<String, ShownBacklog>>);

#[derive(Clone, Copy, Default)]
struct ShownBacklog {
    undelivered: Undelivered,
    lag_seconds: u64,
}

impl Backlogs {
    pub(super) fn shown_in_metrics() -> Arc<Self> {
        let backlogs = Arc::new(Self::default());
        backlogs.clear();
        gauges::register(&backlogs, |backlogs, samples| {
            for (region, ShownBacklog { undelivered, lag_seconds }) in &*backlogs.0.lock() {
                let labels: [(_, &dyn Display); 1] = [("region", region)];
                samples.add("cairn_replication_lag_seconds", &labels, *lag_seconds);
                samples.add("cairn_replication_lag_versions", &labels, undelivered.versions);
                samples.add("cairn_replication_lag_bytes", &labels, undelivered.bytes);
                samples.add("cairn_replication_set_aside_versions", &labels, undelivered.set_aside);
                samples.add("cairn_replication_failed_versions", &labels, undelivered.failed);
                samples.add("cairn_replication_gaps", &labels, undelivered.gaps);
            }
        });
        backlogs
    }

    /// Resets the backlogs to one entry of zeros for this cluster. That entry is kept so that the metrics always exist.
    pub(super) fn clear(&self) {
        *self.0.lock() = BTreeMap::from([(THIS_CLUSTER.to_owned(), ShownBacklog::default())]);
    }

    pub(super) fn set(
        &self,
        Backlog { running: found, remotes, .. }: &Backlog,
        own: ClusterId,
        regions: &[Arc<Region>],
        wall: UnixMillis,
    ) {
        // A rule may still exist after its region was removed. The cluster's id is then used as the region's name.
        let mut names: BTreeMap<_, _> = found.keys().map(|cluster| (*cluster, cluster.to_string())).collect();
        names.extend(regions.iter().map(|region| (region.cluster, region.name.clone())));
        names.extend(remotes.clone());
        names.insert(own, THIS_CLUSTER.to_owned());
        let shown = |(cluster, name)| {
            let undelivered = found.get(&cluster).copied().unwrap_or_default();
            (name, ShownBacklog { undelivered, lag_seconds: undelivered.lag(wall).as_secs() })
        };
        *self.0.lock() = names.into_iter().map(shown).collect();
    }
}
