//! Health data that the leader of the root shard keeps in memory: the reports of the storage nodes, the work assigned
//! to them, the healer's summary, and the list of shards with too few live voters (members that count for the
//! majority).
//!
//! # Invariants
//! All content belongs to one Raft term (the period from one election to the next). When the term ends, the content is
//! gone, even if the same node leads again. A node counts as silent only if it sent no report for a full `SILENCE_MAX`
//! while this leader was reachable.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_runtime::{Clock, Instant};
use cairn_types::NodeId;
use cairn_types::record::Record;
use parking_lot::Mutex;

use super::plan::{VoterCount, VoterLack};
use crate::limits::{
    REPORT_BYTES_MAX, REPORT_PLACES_MAX, REPORTING_NODES_MAX, SILENCE_MAX, STUCK_BLOBS_MAX, SUMMARY_AGE_MAX,
};
use crate::service::{Health, PlaceName, ReportAnswer, ReportCall, ServiceError};

/// State shared by the metadata service and the healer. The healer reads the reports of the storage nodes here, and
/// stores two results: the work for each node, and a summary of the cluster's health.
pub struct HealthBoard {
    clock: Clock,
    led_term: Box<dyn Fn() -> Option<u64> + Send + Sync>,
    /// The data of the current term. `None` if this node was not the leader at the last access.
    content: Mutex<Option<Content>>,
}

/// The last report of each storage node.
#[derive(Clone, Debug)]
pub struct Reports {
    /// The term in which this node leads the root shard.
    pub term: u64,
    /// When this leader started listening for reports. Silence before this time does not count.
    pub since: Instant,
    pub nodes: BTreeMap<NodeId, Arc<ReceivedReport>>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct ReceivedReport {
    pub received: Instant,
    pub report: ReportCall,
}

struct Content {
    reports: Reports,
    /// When the last report from any node arrived; initially the start of the term.
    heard: Instant,
    /// Places that each node must fill; `None` until the healer has planned.
    work: Option<BTreeMap<NodeId, Vec<PlaceName>>>,
    /// The healer's last summary, and when it was made.
    health: Option<(Instant, Health)>,
    /// Shards with too few live voters. `None` until this leader has asked the metadata nodes for their status.
    voters: Option<VoterCount>,
}

impl HealthBoard {
    /// Creates an empty board. `led_term` returns the term in which this node leads the root shard, or `None` if it
    /// does not lead.
    pub fn new(clock: Clock, led_term: impl Fn() -> Option<u64> + Send + Sync + 'static) -> Self {
        Self { clock, led_term: Box::new(led_term), content: Mutex::default() }
    }

    /// Returns whether this node believes that it leads the root shard. This is a cheap, local check.
    pub fn is_leading(&self) -> bool {
        (self.led_term)().is_some()
    }

    /// Returns the reports of this term; `None` if this node does not lead.
    pub fn reports(&self) -> Option<Reports> {
        self.with_content(|content| content.reports.clone())
    }

    /// Sets the places that each node must fill, the most endangered first. Changes nothing if `term` is over.
    pub fn set_work(&self, term: u64, mut work: BTreeMap<NodeId, Vec<PlaceName>>) {
        work.values_mut().for_each(|places| places.truncate(REPORT_PLACES_MAX));
        self.update(term, |content| content.work = Some(work));
    }

    /// Sets the summary. Changes nothing if `term` is over.
    pub fn set_health(&self, term: u64, mut health: Health) {
        health.stuck.truncate(STUCK_BLOBS_MAX);
        let now = self.clock.now();
        self.update(term, |content| content.health = Some((now, health)));
    }

    /// Notes which shards lack live voters. Changes nothing if `term` is over.
    pub(crate) fn set_voters(&self, term: u64, count: VoterCount) {
        self.update(term, |content| content.voters = Some(count));
    }

    /// Returns the last count of the voters. `None` if this node does not lead the root shard, or has not asked the
    /// other metadata nodes yet.
    pub fn voters(&self) -> Option<VoterCount> {
        self.with_content(|content| content.voters.clone()).flatten()
    }

    /// Returns the shards that lacked live members in the last count.
    pub fn lacking_voters(&self) -> Option<Vec<VoterLack>> {
        self.voters().map(|count| count.lacks)
    }

    /// Forgets which shards lack voters. The next check of the members finds that out again. Call this when a member
    /// has just stopped.
    pub fn forget_voters(&self) {
        self.with_content(|content| content.voters = None);
    }

    /// Stores the report of a storage node, and returns the places that the storage node must fill.
    pub fn take_report(&self, report: ReportCall) -> Result<ReportAnswer, ServiceError> {
        if report.encode().len() > REPORT_BYTES_MAX {
            return Err(ServiceError::Invalid);
        }
        let now = self.clock.now();
        self.with_content(|content| content.take_report(report, now)).ok_or(NOT_LEADER)?
    }

    /// Returns the healer's summary.
    ///
    /// # Errors
    /// `Busy` if the healer has made no summary in this term, or if the last summary is too old. This error makes
    /// callers wait for this leader instead of looking for another.
    pub fn health(&self) -> Result<Health, ServiceError> {
        let health = self.with_content(|content| content.health.clone()).ok_or(NOT_LEADER)?;
        let fresh = health.filter(|(made, _)| self.clock.now() < *made + SUMMARY_AGE_MAX);
        fresh.map(|(_, health)| health).ok_or(ServiceError::Busy)
    }

    fn update(&self, term: u64, change: impl FnOnce(&mut Content)) {
        self.with_content(|content| {
            if content.reports.term == term {
                change(content);
            }
        });
    }

    /// Runs `use_it` on the content of the present term; returns `None` if this node does not lead. The term is read
    /// under the lock. Otherwise a slow caller with an outdated term could replace the content of the present term.
    fn with_content<T>(&self, use_it: impl FnOnce(&mut Content) -> T) -> Option<T> {
        let mut content = self.content.lock();
        let Some(term) = (self.led_term)() else {
            *content = None;
            return None;
        };
        let present = content.take().filter(|content| content.reports.term == term);
        Some(use_it(content.insert(present.unwrap_or_else(|| Content::new(term, self.clock.now())))))
    }
}

const NOT_LEADER: ServiceError = ServiceError::NotLeader { hint: None };

impl Reports {
    /// Returns whether the node has not reported for so long that its disks count as missing.
    pub fn is_silent(&self, node: NodeId, now: Instant) -> bool {
        let received = self.nodes.get(&node).map_or(self.since, |report| report.received);
        now >= received.max(self.since) + SILENCE_MAX
    }
}

impl Content {
    fn new(term: u64, now: Instant) -> Self {
        let reports = Reports { term, since: now, nodes: BTreeMap::new() };
        Self { reports, heard: now, work: None, health: None, voters: None }
    }

    fn take_report(&mut self, mut report: ReportCall, now: Instant) -> Result<ReportAnswer, ServiceError> {
        if now >= self.heard + SILENCE_MAX {
            // All nodes were silent. Most likely this leader was cut off or paused, so restart the silence timer for
            // all nodes and drop the outdated reports.
            self.reports.since = now;
            self.reports.nodes.clear();
        }
        self.heard = now;
        let node = report.node;
        self.make_room(node, now)?;
        // A new process begins at 0, and checks its disks anyway.
        let went_back =
            self.reports.nodes.get(&node).is_some_and(|last| (1..last.report.answered).contains(&report.answered));
        for disk in report.disks.iter_mut().filter(|_| went_back) {
            (disk.is_unchecked, disk.awaits_audit) = (true, true);
        }
        self.reports.nodes.insert(node, Arc::new(ReceivedReport { received: now, report }));
        let places = self.work.as_ref().and_then(|work| work.get(&node)).cloned().unwrap_or_default();
        Ok(ReportAnswer { places, is_planned: self.work.is_some(), went_back, ..ReportAnswer::default() })
    }

    /// Makes sure that the report of `node` fits within `REPORTING_NODES_MAX`. At the limit, drops the reports of
    /// silent nodes; [`Reports::is_silent`] still returns `true` for them. Fails with `Busy` if no node is silent.
    fn make_room(&mut self, node: NodeId, now: Instant) -> Result<(), ServiceError> {
        let is_full = |nodes: &BTreeMap<_, _>| nodes.len() >= REPORTING_NODES_MAX && !nodes.contains_key(&node);
        if is_full(&self.reports.nodes) {
            self.reports.nodes.retain(|_, report| now < report.received + SILENCE_MAX);
        }
        if is_full(&self.reports.nodes) { Err(ServiceError::Busy) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    use cairn_runtime::sim::SimWorld;
    use cairn_runtime::{Clock, Context};
    use cairn_types::{BucketId, GroupId, KIB, Label, NodeId, ObjectKey};

    use super::{HealthBoard, NOT_LEADER};
    use crate::limits::{
        REPORT_INTERVAL, REPORT_PLACES_MAX, REPORTING_NODES_MAX, SILENCE_MAX, STUCK_BLOBS_MAX, STUCK_REASON_BYTES_MAX,
    };
    use crate::service::{DiskReport, FillReport, Health, PlaceName, ReportCall, ServiceError, StuckBlob};

    const SOON: Duration = Duration::from_millis(1);

    /// A board whose term the test controls. Term 0 means that another node is the leader.
    struct Case {
        board: HealthBoard,
        term: Arc<AtomicU64>,
        clock: Clock,
    }

    impl Case {
        /// Runs `test` on the board of a node that leads in term 1.
        fn run<F: Future<Output = ()> + 'static>(test: impl FnOnce(Self) -> F + 'static) {
            SimWorld::run(1, |_| async move {
                let (term, clock) = (Arc::new(AtomicU64::new(1)), Context::current().clock);
                let led = Arc::clone(&term);
                let led_term = move || Some(led.load(Ordering::Relaxed)).filter(|term| *term > 0);
                test(Self { board: HealthBoard::new(clock.clone(), led_term), term, clock }).await;
            });
        }

        fn lead_in(&self, term: u64) {
            self.term.store(term, Ordering::Relaxed);
        }

        fn is_silent(&self, node: u64) -> bool {
            self.board.reports().expect("the node leads").is_silent(NodeId(node), self.clock.now())
        }
    }

    fn report(node: u64) -> ReportCall {
        ReportCall { node: NodeId(node), ..ReportCall::default() }
    }

    fn places(count: usize) -> Vec<PlaceName> {
        (0..count).map(|group| PlaceName { group: GroupId(group as u32), ..PlaceName::default() }).collect()
    }

    #[test]
    fn a_report_is_answered_with_the_work_of_its_node() {
        Case::run(|case| async move {
            let unplanned = case.board.take_report(report(1)).unwrap();
            assert!(!unplanned.is_planned);
            case.board.set_work(1, [(NodeId(1), places(3))].into());
            let answer = case.board.take_report(report(1)).unwrap();
            assert_eq!((answer.places, answer.is_planned), (places(3), true));
            let idle = case.board.take_report(report(2)).unwrap();
            assert_eq!((idle.places, idle.is_planned), (Vec::new(), true));
        });
    }

    #[test]
    fn a_process_that_was_reset_to_a_snapshot_is_told_so() {
        Case::run(|case| async move {
            let went_back = |answered| {
                let report = ReportCall { answered, disks: vec![DiskReport::default()], ..report(1) };
                let went_back = case.board.take_report(report).unwrap().went_back;
                assert_eq!(case.board.reports().unwrap().nodes[&NodeId(1)].report.disks[0].is_unchecked, went_back);
                went_back
            };
            assert_eq!([7, 7, 8, 3, 4, 0, 1].map(went_back), [false, false, false, true, false, false, false]);
        });
    }

    #[test]
    fn the_board_is_cleared_when_the_term_changes() {
        Case::run(|case| async move {
            case.board.take_report(report(1)).unwrap();
            case.board.set_work(1, BTreeMap::new());
            case.board.set_health(1, Health::default());
            assert_eq!(case.board.health(), Ok(Health::default()));
            case.board.set_voters(1, super::VoterCount { shape: crate::ShardShape::Three, lacks: Vec::new() });
            assert_eq!(case.board.lacking_voters(), Some(Vec::new()));
            case.lead_in(3);
            assert!(case.board.reports().unwrap().nodes.is_empty());
            assert_eq!(case.board.health(), Err(ServiceError::Busy));
            assert_eq!(case.board.lacking_voters(), None);
            // The healer has computed these from the reports of the first term.
            case.board.set_work(1, BTreeMap::new());
            case.board.set_health(1, Health::default());
            assert!(!case.board.take_report(report(1)).unwrap().is_planned);
            assert_eq!(case.board.health(), Err(ServiceError::Busy));
        });
    }

    #[test]
    fn a_follower_refuses_reports_and_health_queries() {
        Case::run(|case| async move {
            case.board.take_report(report(1)).unwrap();
            case.lead_in(0);
            assert!(!case.board.is_leading());
            assert!(case.board.reports().is_none());
            assert_eq!(case.board.take_report(report(1)), Err(NOT_LEADER));
            assert_eq!(case.board.health(), Err(NOT_LEADER));
        });
    }

    #[test]
    fn a_node_is_silent_after_a_whole_interval_without_a_report() {
        Case::run(|case| async move {
            assert!(!case.is_silent(1), "the term has just begun");
            case.clock.sleep(SILENCE_MAX - SOON).await;
            case.board.take_report(report(2)).unwrap();
            assert!(!case.is_silent(1));
            case.clock.sleep(SOON).await;
            assert!(case.is_silent(1));
            assert!(!case.is_silent(2));
            case.board.take_report(report(1)).unwrap();
            assert!(!case.is_silent(1));
        });
    }

    #[test]
    fn after_a_leader_heard_nobody_all_nodes_get_a_whole_interval_again() {
        Case::run(|case| async move {
            case.board.take_report(report(1)).unwrap();
            case.board.take_report(report(2)).unwrap();
            case.clock.sleep(2 * SILENCE_MAX).await;
            assert!(case.is_silent(1) && case.is_silent(2));
            case.board.take_report(report(1)).unwrap();
            assert!(!case.is_silent(2), "the leader may have been cut off");
            case.clock.sleep(REPORT_INTERVAL).await;
            case.board.take_report(report(1)).unwrap();
            case.clock.sleep(SILENCE_MAX - REPORT_INTERVAL).await;
            assert!(case.is_silent(2));
        });
    }

    #[test]
    fn a_full_board_forgets_silent_nodes_and_refuses_further_ones() {
        Case::run(|case| async move {
            let most = REPORTING_NODES_MAX as u64;
            (1..=most).for_each(|node| drop(case.board.take_report(report(node)).unwrap()));
            assert_eq!(case.board.take_report(report(most + 1)), Err(ServiceError::Busy));
            case.board.take_report(report(1)).unwrap();
            case.clock.sleep(SILENCE_MAX - SOON).await;
            case.board.take_report(report(2)).unwrap();
            case.clock.sleep(SOON).await;
            case.board.take_report(report(most + 1)).unwrap();
            let left: Vec<NodeId> = case.board.reports().unwrap().nodes.into_keys().collect();
            assert_eq!(left, [NodeId(2), NodeId(most + 1)]);
        });
    }

    /// Returns a report in which every list is too long.
    fn longest_report() -> ReportCall {
        let place = PlaceName { group: GroupId(u32::MAX), index: 31, since: cairn_types::Epoch(u64::MAX) };
        let filling = FillReport { place, left_blobs: u64::MAX, left_bytes: u64::MAX, ..FillReport::default() };
        let key = ObjectKey::parse(vec![b'k'; KIB as usize]).unwrap();
        let label = Label { bucket: BucketId(u64::MAX), key, ..Label::default() };
        let stuck = StuckBlob { label, reason: "ö".repeat(STUCK_REASON_BYTES_MAX), ..StuckBlob::default() };
        ReportCall {
            whole: vec![place; 2 * REPORT_PLACES_MAX],
            filling: vec![filling; 2 * REPORT_PLACES_MAX],
            stuck: vec![stuck; 2 * STUCK_BLOBS_MAX],
            disks: vec![DiskReport { free_bytes: u64::MAX, used_bytes: u64::MAX, ..DiskReport::default() }; 500],
            ..report(1)
        }
    }

    #[test]
    fn an_oversized_report_is_accepted_after_it_is_shortened() {
        Case::run(|case| async move {
            let mut report = longest_report();
            assert_eq!(case.board.take_report(report.clone()), Err(ServiceError::Invalid));
            report.shorten();
            assert_eq!(report.disks.len(), 500);
            case.board.take_report(report).unwrap();
        });
    }

    #[test]
    fn lists_of_the_healer_are_cut_to_the_most_urgent() {
        Case::run(|case| async move {
            case.board.set_work(1, [(NodeId(1), places(REPORT_PLACES_MAX + 1))].into());
            assert_eq!(case.board.take_report(report(1)).unwrap().places, places(REPORT_PLACES_MAX));
            let stuck = vec![StuckBlob::default(); STUCK_BLOBS_MAX + 1];
            case.board.set_health(1, Health { stuck, ..Health::default() });
            assert_eq!(case.board.health().unwrap().stuck.len(), STUCK_BLOBS_MAX);
        });
    }
}
