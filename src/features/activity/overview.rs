//! Adds up the histories of all gateway processes. Every time is an age, so no wall clock matters.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_runtime::Instant;
use serde::{Deserialize, Serialize};

use crate::activity::Peers;
use crate::counts::{ActivityFigures, Counts};
use crate::history::History;
use crate::limits::{SILENT_AFTER, STEP, STEP_AGE_MIN, WINDOW};

#[derive(Serialize, Deserialize)]
pub struct ActivityPage {
    /// The sum of the last 15 minutes.
    pub total: ActivityFigures,
    /// The same time in equal steps, the oldest first.
    pub steps: Vec<ActivityFigures>,
    pub step_seconds: u64,
    /// The time since the end of the last step.
    pub last_step_age_ms: u64,
    pub gateways: Vec<GatewayActivity>,
}

/// The part of one gateway. Gateways that share a name count as one.
#[derive(Serialize, Deserialize)]
pub struct GatewayActivity {
    pub node: u64,
    pub name: String,
    pub state: GatewayState,
    /// The time since its last known start.
    pub started_seconds_ago: Option<u64>,
    /// The time since its last report.
    pub reported_seconds_ago: Option<u64>,
    /// The sum of the last 15 minutes. `None` if it has reported nothing in that time.
    pub total: Option<ActivityFigures>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GatewayState {
    /// Its requests are counted.
    Reporting,
    /// It may be serving requests, which are not counted.
    Silent,
    /// It has no session, so it serves no requests.
    Stopped,
    /// It cannot report until the upgrade of the cluster is finished.
    Unknown,
}

/// One gateway process, from its start to its last report.
pub(crate) struct Run {
    pub(crate) node: u64,
    pub(crate) name: String,
    pub(crate) history: History,
    /// Whether the process has sent the samples from before its first report to this board.
    pub(crate) has_history: bool,
    /// The arrival of the newest sample.
    pub(crate) heard: Instant,
}

impl Run {
    pub(crate) fn is_reporting(&self, now: Instant) -> bool {
        now - self.heard < SILENT_AFTER
    }

    fn uptime(&self, now: Instant) -> Duration {
        self.history.end().saturating_add(now - self.heard)
    }

    /// Returns the counts of the `length` that has ended `age` ago.
    fn counts(&self, now: Instant, Span { age, length }: Span) -> Counts {
        let end = self.uptime(now).saturating_sub(age);
        self.history.at(end).combine(&self.history.at(end.saturating_sub(length)), u64::saturating_sub)
    }
}

#[derive(Clone, Copy)]
struct Span {
    age: Duration,
    length: Duration,
}

const WHOLE: Span = Span { age: Duration::ZERO, length: WINDOW };

impl ActivityPage {
    /// The steps begin at multiples of [`STEP`] after `origin`, so that a graph keeps its shape from read to read.
    pub(crate) fn of(runs: &[&Run], origin: Instant, now: Instant) -> Self {
        let sum = |runs: &[&Run], span| Counts::sum(runs.iter().map(|run| run.counts(now, span))).figures();
        let shifted = (now - origin + STEP).saturating_sub(STEP_AGE_MIN);
        let last_age = STEP_AGE_MIN + Duration::from_millis((shifted.as_millis() % STEP.as_millis()) as u64);
        let step_count = (WINDOW.as_secs() / STEP.as_secs()) as u32;
        let steps = (0..step_count).rev().map(|back| sum(runs, Span { age: last_age + STEP * back, length: STEP }));

        let mut by_node = BTreeMap::<u64, Vec<&Run>>::new();
        for run in runs {
            by_node.entry(run.node).or_default().push(run);
        }
        let gateways = by_node.into_iter().map(|(node, runs)| GatewayActivity {
            node,
            name: runs[0].name.clone(),
            state: if runs.iter().any(|run| run.is_reporting(now)) {
                GatewayState::Reporting
            } else {
                GatewayState::Silent
            },
            started_seconds_ago: runs.iter().map(|run| run.uptime(now).as_secs()).min(),
            reported_seconds_ago: runs.iter().map(|run| (now - run.heard).as_secs()).min(),
            total: Some(sum(&runs, WHOLE)),
        });
        Self {
            total: sum(runs, WHOLE),
            steps: steps.collect(),
            step_seconds: STEP.as_secs(),
            last_step_age_ms: last_age.as_millis() as u64,
            gateways: gateways.collect(),
        }
    }

    /// Adds the registered gateways that the board has not heard, and tells why a gateway is not reporting.
    pub(crate) fn complete(&mut self, peers: &Peers) {
        for registered in &peers.gateways {
            let state = match (registered.has_session, peers.is_upgrading) {
                (false, _) => GatewayState::Stopped,
                (true, true) => GatewayState::Unknown,
                (true, false) => GatewayState::Silent,
            };
            match self.gateways.iter_mut().find(|gateway| gateway.node == registered.node.0) {
                Some(gateway) if gateway.state == GatewayState::Reporting => {}
                Some(gateway) => gateway.state = state,
                None => self.gateways.push(GatewayActivity {
                    node: registered.node.0,
                    name: registered.name.clone(),
                    state,
                    started_seconds_ago: None,
                    reported_seconds_ago: None,
                    total: None,
                }),
            }
        }
        self.gateways.sort_by_key(|gateway| gateway.node);
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;
    use cairn_types::NodeId;

    use super::{ActivityPage, Counts, Duration, GatewayState, History, Instant, Peers, Run};
    use crate::RegisteredGateway;
    use crate::history::Sample;

    /// Returns a process that has answered one request in each of its `seconds`.
    fn run(node: u64, seconds: u64, heard: Instant) -> Run {
        let mut history = History::default();
        for second in 0..=seconds {
            history
                .add(Sample { uptime_ms: second * 1_000, counts: Counts { successes: second, ..Counts::default() } });
        }
        Run { node, name: format!("gateway-{node}"), history, has_history: true, heard }
    }

    #[test]
    fn the_steps_add_up_gateways_of_any_uptime_and_keep_the_part_of_one_that_has_ended() {
        sim::run(1, |context| async move {
            let origin = context.clock.now();
            let after = |seconds| origin + Duration::from_secs(seconds);
            let now = after(1_003);
            let runs = [run(1, 5_000, now), run(2, 100, after(500)), run(2, 23, now), run(3, 10, after(900))];
            let page = ActivityPage::of(&runs.each_ref(), origin, now);

            assert_eq!((page.total.requests, page.last_step_age_ms), (900 + 100 + 23 + 10, 3_000));
            let steps: Vec<_> = page.steps.iter().map(|step| step.requests).collect();
            let expected: Vec<_> = (100..1_000)
                .step_by(10)
                .map(|second| if matches!(second, 400..500 | 890 | 980..) { 20 } else { 10 })
                .collect();
            assert_eq!(steps, expected);
            let gateways: Vec<_> = page.gateways.iter().map(|one| (one.state, one.started_seconds_ago)).collect();
            let (reporting, silent) = (GatewayState::Reporting, GatewayState::Silent);
            assert_eq!(gateways, [(reporting, Some(5_000)), (reporting, Some(23)), (silent, Some(113))]);
        });
    }

    #[test]
    fn a_gateway_without_reports_is_silent_stopped_or_unknown_but_never_idle() {
        sim::run(1, |context| async move {
            let now = context.clock.now();
            let registered =
                |node, has_session| RegisteredGateway { node: NodeId(node), name: String::new(), has_session };
            for (is_upgrading, state) in [(false, GatewayState::Silent), (true, GatewayState::Unknown)] {
                let gateways = vec![registered(1, true), registered(2, true), registered(3, false)];
                let mut page = ActivityPage::of(&[&run(2, 5, now)], now, now);
                page.complete(&Peers { boards: Vec::new(), gateways, is_upgrading });
                let found: Vec<_> = page.gateways.iter().map(|one| (one.state, one.total.is_some())).collect();
                assert_eq!(found, [(state, false), (GatewayState::Reporting, true), (GatewayState::Stopped, false)]);
            }
        });
    }
}
