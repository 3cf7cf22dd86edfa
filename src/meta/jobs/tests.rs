//! Tests of runners and the overview, against a real root shard in simulated time.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{JobOrder, OrderJob, ReportReplicator};
use cairn_catalog::format::{LIFECYCLE_FORMAT, PROBLEMS_FORMAT};
use cairn_catalog::query::ListJobReports;
use cairn_metadata::Route;
use cairn_runtime::sim::SimWorld;
use cairn_runtime::{Tasks, boxed};
use cairn_test_cluster::{StoreSizes, TestCluster};
use cairn_types::{BucketId, MIB};
use parking_lot::Mutex;

use crate::limits::FAILED_BUCKETS_MAX;
use crate::{
    Assignment, Inquiry, Job, JobError, JobState, JobStatus, Overview, Pass, Plan, Problem, ProblemSource, Runner,
    RunsOn, Scope, Seat, Successes, deadline,
};

const NAME: &str = "probe";

struct Probe {
    cluster: TestCluster,
    runs_on: RunsOn,
    state: Mutex<ProbeState>,
}

#[derive(Default)]
struct ProbeState {
    /// Length of a pass in seconds. Each second is counted as one step.
    length: u64,
    error: Option<&'static str>,
    bad_buckets: usize,
    is_unused: bool,
    steps: u64,
    passes: u64,
    /// The buckets that requested passes have owned.
    requested: Vec<u64>,
}

impl ProblemSource for Probe {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for Probe {
    fn plan(&self) -> Plan {
        let (pause, overdue_after, runs_on) = (Duration::from_secs(15), Duration::from_secs(60), self.runs_on);
        Plan {
            name: NAME,
            runs_on,
            first_pause: pause,
            pause,
            retry_pause: pause,
            overdue_after,
            busy_percent: 100,
            in_doubt: crate::InDoubt::Waits,
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!self.state.lock().is_unused)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let length = self.state.lock().length;
        for _ in 0..length {
            self.sleep(1).await;
            self.state.lock().steps += 1;
            pass.count("steps", 1);
        }
        let mut state = self.state.lock();
        state.passes += 1;
        state.requested.extend((0..20).filter(|id| pass.request().is_some() && pass.owns(BucketId(*id))));
        (0..state.bad_buckets).for_each(|number| pass.fail_bucket(&format!("b{number}"), &"€".repeat(5_000)));
        state.error.map_or(Ok(()), |error| Err(JobError::new(error)))
    }
}

impl Probe {
    /// Starts the job with a new runner, as a new process would.
    fn start(self: &Arc<Self>, seat: Seat) -> Tasks {
        let tasks = self.cluster.context.tasks.child();
        Runner::new(self.cluster.client.clone()).start(&tasks, seat, Arc::clone(self) as _);
        tasks
    }

    async fn finish_upgrade(&self) {
        let client = &self.cluster.client;
        let map = client.shard_map(deadline(client)).await.unwrap();
        client.raise_format(&map, LIFECYCLE_FORMAT, deadline(client)).await.unwrap();
    }

    fn gateway(&self) -> Seat {
        Seat::Gateway(self.cluster.session.clone())
    }

    async fn sleep(&self, seconds: u64) {
        self.cluster.context.clock.sleep(Duration::from_secs(seconds)).await;
    }

    async fn order(&self, order: JobOrder) -> u64 {
        let command = OrderJob { job: NAME.to_owned(), order, ..OrderJob::default() };
        self.cluster.session.submit(Route::ROOT, command, deadline(&self.cluster.client)).await.unwrap()
    }

    fn overview(self: &Arc<Self>) -> Overview {
        Overview::new(self.cluster.client.clone(), vec![Arc::clone(self) as _], "replicator")
    }

    /// Returns the status after some seconds, as a gateway that has just started sees it.
    async fn status_after(self: &Arc<Self>, seconds: u64) -> JobStatus {
        self.sleep(seconds).await;
        self.overview().list().await.unwrap().remove(0)
    }
}

fn with_probe<F: Future<Output = ()>>(runs_on: RunsOn, test: impl FnOnce(Arc<Probe>) -> F) {
    at_format_1(runs_on, |probe| async move {
        probe.finish_upgrade().await;
        test(probe).await;
    });
}

fn at_format_1<F: Future<Output = ()>>(runs_on: RunsOn, test: impl FnOnce(Arc<Probe>) -> F) {
    SimWorld::run(1, |world| async move {
        world.set_time_limit(Duration::from_secs(2 * 3_600));
        let cluster = TestCluster::start(0, StoreSizes { segment_bytes: MIB, room_bytes: MIB }).await;
        test(Arc::new(Probe { cluster, runs_on, state: Mutex::default() })).await;
    });
}

#[test]
fn a_job_runs_at_format_1_and_reports_once_the_upgrade_is_finished() {
    at_format_1(RunsOn::OldestGateway, |probe| async move {
        probe.start(probe.gateway());
        probe.sleep(31).await;
        assert!(probe.state.lock().passes >= 2);
        assert!(probe.overview().list().await.unwrap().is_empty());
        probe.finish_upgrade().await;
        assert!(probe.status_after(3).await.last_success.is_some());
    });
}

#[test]
fn a_pause_stops_the_pass_and_both_it_and_the_request_outlast_a_restart() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        probe.state.lock().length = 20;
        let process = probe.start(probe.gateway());
        let request = probe.order(JobOrder::Run).await;
        assert_eq!(probe.status_after(8).await.state, JobState::Running);
        probe.order(JobOrder::Pause).await;
        probe.sleep(3).await;
        let steps = probe.state.lock().steps;
        probe.sleep(5).await;
        process.shutdown(Duration::ZERO).await;
        let process = probe.start(probe.gateway());
        let status = probe.status_after(40).await;
        assert_eq!((status.state, status.served, probe.state.lock().steps), (JobState::Paused, 0, steps));

        probe.order(JobOrder::Resume).await;
        let status = probe.status_after(24).await;
        assert_eq!((status.state, status.served, status.counts["steps"]), (JobState::Waiting, request, 20));
        process.shutdown(Duration::ZERO).await;
        probe.start(probe.gateway());
        probe.sleep(40).await;
        assert_eq!(probe.state.lock().requested.len(), 20, "a request is served once");
    });
}

#[test]
fn idle_passes_write_one_report_and_a_job_that_nobody_runs_becomes_overdue() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        let (process, client) = (probe.start(probe.gateway()), &probe.cluster.client);
        let overview = probe.overview();
        let rows = || client.query(Route::ROOT, ListJobReports { job: NAME.to_owned(), from: 0 }, deadline(client));
        assert!(probe.status_after(16).await.last_success.is_some());
        let first = rows().await.unwrap();
        probe.sleep(500).await;
        assert!(!overview.list().await.unwrap()[0].is_overdue);
        assert!(probe.state.lock().passes > 30);
        assert_eq!(rows().await.unwrap(), first);
        process.shutdown(Duration::ZERO).await;
        assert!(!probe.status_after(200).await.is_overdue, "after a start, the job gets time for a pass");
        assert!(overview.list().await.unwrap()[0].is_overdue);

        for is_unused in [true, false] {
            probe.state.lock().is_unused = is_unused;
            assert!(!overview.list().await.unwrap()[0].is_overdue, "time without work is no delay");
        }
    });
}

#[test]
fn the_only_process_keeps_successes_in_memory_until_the_root_shard_changes_anyway() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        let client = &probe.cluster.client;
        let successes = Successes::default();
        let overview = probe.overview().with_successes(successes.clone());
        let process = probe.cluster.context.tasks.child();
        Runner::of_only_process(client.clone(), successes).start(&process, probe.gateway(), Arc::clone(&probe) as _);
        let first = probe.status_after(16).await.last_success.unwrap();
        assert_eq!(probe.status_after(700).await.last_success, Some(first), "nothing is stored");
        let status = overview.list().await.unwrap().remove(0);
        assert!(!status.is_overdue);
        assert!(client.context().clock.wall().since(status.last_success.unwrap()) < Duration::from_secs(20));

        probe.cluster.create_bucket().await;
        assert!(probe.status_after(5).await.last_success > Some(first));
        probe.sleep(20).await;
        probe.state.lock().error = Some("broken");
        assert_eq!(probe.status_after(20).await.state, JobState::Failed, "a failure is stored at once");

        process.shutdown(Duration::ZERO).await;
        probe.sleep(670).await;
        assert!(overview.list().await.unwrap()[0].is_overdue);
    });
}

#[test]
fn only_a_polled_overview_believes_for_a_while_that_a_job_is_unused() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        let (polled, fresh) = (probe.overview(), probe.overview());
        for (is_unused, state) in [(true, JobState::Unused), (false, JobState::Waiting)] {
            probe.state.lock().is_unused = is_unused;
            assert_eq!(polled.list_recent().await.unwrap()[0].state, JobState::Unused);
            assert_eq!(fresh.list().await.unwrap()[0].state, state);
            assert_eq!(fresh.list_recent().await.unwrap()[0].state, state);
            probe.sleep(20).await;
        }
        assert_eq!(polled.list_recent().await.unwrap()[0].state, JobState::Waiting);
    });
}

#[test]
fn failures_are_listed_within_bounds_until_a_pass_is_free_of_them() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        *probe.state.lock() = ProbeState { error: Some("broken"), bad_buckets: 100, ..ProbeState::default() };
        probe.start(probe.gateway());
        let status = probe.status_after(20).await;
        assert_eq!((status.state, status.failed_buckets.len()), (JobState::Failed, FAILED_BUCKETS_MAX));
        assert_eq!(status.last_success, None);
        *probe.state.lock() = ProbeState::default();
        let status = probe.status_after(20).await;
        assert_eq!((status.state, status.failed_buckets.len()), (JobState::Waiting, 0));
        assert_eq!(status.last_failure.unwrap().message, "broken");
    });
}

#[test]
fn a_failed_bucket_is_a_problem_after_an_hour_even_if_the_worker_restarts() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        let client = &probe.cluster.client;
        let map = client.shard_map(deadline(client)).await.unwrap();
        client.raise_format(&map, PROBLEMS_FORMAT, deadline(client)).await.unwrap();
        let scopes_after = async |seconds| {
            let jobs = [probe.status_after(seconds).await];
            let problems = probe.overview().problems(Some(&jobs), deadline(client)).await;
            problems.iter().map(|problem| problem.scope).collect::<Vec<_>>()
        };
        probe.state.lock().bad_buckets = 1;
        let first = probe.start(probe.gateway());
        assert_eq!(scopes_after(3_000).await, [Scope::Notice]);
        first.shutdown(Duration::from_secs(1)).await;
        probe.start(probe.gateway());
        assert_eq!(scopes_after(700).await, [Scope::Other]);
        probe.state.lock().bad_buckets = 0;
        assert_eq!(scopes_after(30).await, []);
        probe.state.lock().bad_buckets = 1;
        assert_eq!(scopes_after(30).await, [Scope::Notice]);
    });
}

#[test]
fn a_request_is_served_when_every_replicator_has_handled_its_buckets() {
    with_probe(RunsOn::EachReplicator, |probe| async move {
        let client = &probe.cluster.client;
        let join = |id| client.report_replicator(ReportReplicator { id, leaving: false }, deadline(client));
        join(1).await.unwrap();
        let roster = join(2).await.unwrap();
        let request = probe.order(JobOrder::Run).await;
        for (id, served) in [(1, 0), (2, request)] {
            probe.start(Seat::Replicator(probe.cluster.session.clone(), Assignment::of(&roster, id).unwrap()));
            assert_eq!(probe.status_after(20).await.served, served);
        }
        probe.state.lock().requested.sort_unstable();
        assert_eq!(probe.state.lock().requested, Vec::from_iter(0..20));
    });
}

#[test]
fn passes_go_on_while_the_root_shard_refuses_their_reports() {
    with_probe(RunsOn::Coordinator, |probe| async move {
        probe.start(Seat::Replicator(probe.cluster.session.clone(), Assignment { epoch: 7, place: 0, members: 1 }));
        assert_eq!(probe.status_after(61).await.last_success, None);
        assert!(probe.state.lock().passes >= 4);
    });
}

#[test]
fn a_former_owner_cannot_overwrite_a_place() {
    with_probe(RunsOn::OldestGateway, |probe| async move {
        let bucket = probe.cluster.create_bucket().await.bucket;
        let pass = Pass::alone(probe.plan(), probe.cluster.session.clone());
        let mut former = pass.place(bucket).await.unwrap();
        pass.store_place(&mut former, "a".into()).await.unwrap();
        let mut new = pass.place(bucket).await.unwrap();
        pass.store_place(&mut new, "b".into()).await.unwrap();
        assert!(pass.store_place(&mut former, "c".into()).await.is_err());
        assert_eq!(pass.place(bucket).await.unwrap().bytes, "b");
    });
}
