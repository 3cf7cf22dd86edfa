//! The marks of lost objects, and the problems that follow from them.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_jobs::{Inquiry, Job, JobState, JobStatus, ProblemKind, ProblemSource};
use cairn_types::UnixMillis;

use super::support::{Cluster, simulate};
use crate::fake::Fault;
use crate::{TierJob, VerifyDepth, usage};

async fn lost(cluster: &Cluster, tier: &str) -> u64 {
    // A read removes a mark in the background.
    cluster.sleep(1).await;
    usage(cluster.mover.metadata(), tier, cluster.mover.deadline()).await.unwrap().lost
}

async fn check(cluster: &Cluster, depth: VerifyDepth) -> usize {
    let tier = cluster.mover.store.get("cold").await.unwrap();
    cluster.mover.verify(&tier, None, depth).await.unwrap().lost.len()
}

/// Returns the kinds of the problems, if the job has reported `failures` for `age`.
async fn problems(cluster: &Cluster, failures: &[(&str, &str)], age: Duration) -> Vec<ProblemKind> {
    let job = TierJob::new(cluster.mover.clone());
    let status = JobStatus {
        plan: job.plan(),
        state: JobState::Failed,
        is_overdue: false,
        is_failing: false,
        running_since: None,
        counts: BTreeMap::new(),
        last_success: None,
        last_failure: None,
        failed_buckets: failures.iter().map(|(title, text)| ((*title).to_owned(), (*text).to_owned())).collect(),
        troubled_since: Some(UnixMillis(0)),
        requested: 0,
        served: 0,
    };
    let now = UnixMillis(age.as_millis() as u64);
    let found = job.problems(&Inquiry { now, deadline: cluster.mover.deadline(), job: Some(status) }).await.unwrap();
    found.iter().filter(|problem| !problem.is_notice()).map(|problem| problem.kind).collect()
}

#[test]
fn a_damaged_object_stays_marked_until_a_read_of_every_byte() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        cluster.write("key", &[5_000]).await;
        cluster.move_to("key", "cold").await.unwrap();
        cluster.cold.set_fault(Fault::Down);
        cluster.read("key").await.unwrap_err();
        cluster.run_job().await;
        cluster.cold.set_fault(Fault::None);
        assert_eq!(lost(cluster, "cold").await, 0, "an outage is no loss");

        let name = &cluster.cold.names()[0];
        cluster.cold.damage(name);
        cluster.read("key").await.unwrap_err();
        cluster.run_job().await;
        assert_eq!(check(cluster, VerifyDepth::Names).await, 1);
        assert_eq!(problems(cluster, &[], Duration::ZERO).await, [ProblemKind::TierLostObject]);

        // The second change of the bit mends the object.
        cluster.cold.damage(name);
        assert_eq!(check(cluster, VerifyDepth::Candidate).await, 0);
        assert_eq!(lost(cluster, "cold").await, 1);
        cluster.read("key").await.unwrap();
        assert_eq!(lost(cluster, "cold").await, 0);
    });
}

#[test]
fn a_restore_and_the_comparison_mark_a_loss_and_a_delete_ends_it() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        for (name, tier) in [("missing", "cold"), ("damaged", "deep")] {
            cluster.write(name, &[5_000]).await;
            cluster.move_to(name, tier).await.unwrap();
        }
        cluster.cold.remove(&cluster.cold.names()[0]);
        cluster.deep.damage(&cluster.deep.names()[0]);
        assert_eq!(check(cluster, VerifyDepth::Candidate).await, 1);
        assert_eq!(lost(cluster, "cold").await, 0);
        cluster.restore("damaged", 600).await;
        cluster.run_job().await;
        assert_eq!([lost(cluster, "cold").await, lost(cluster, "deep").await], [1, 1]);
        cluster.delete("missing").await;
        cluster.delete("damaged").await;
        assert_eq!([lost(cluster, "cold").await, lost(cluster, "deep").await], [0, 0]);
    });
}

#[test]
fn before_format_3_the_report_of_the_job_makes_a_loss_a_problem() {
    simulate(async |cluster| {
        cluster.write("key", &[5_000]).await;
        cluster.move_to("key", "cold").await.unwrap();
        cluster.cold.remove(&cluster.cold.names()[0]);
        assert_eq!(check(cluster, VerifyDepth::Names).await, 1);
        assert_eq!(lost(cluster, "cold").await, 0);
        let reported =
            [("tier cold (comparison)", "the tier has lost 1 objects, among them a; the log names them all")];
        assert_eq!(problems(cluster, &reported, Duration::ZERO).await, [ProblemKind::TierLostObject]);
    });
}

#[test]
fn a_tier_that_is_down_becomes_a_problem_when_its_alert_would_fire() {
    simulate(async |cluster| {
        let reported = [("tier cold (connection)", "tier 'cold' is unavailable")];
        let patience = ProblemKind::TierUnavailable.patience();
        assert_eq!(problems(cluster, &reported, patience - Duration::from_secs(1)).await, []);
        assert_eq!(problems(cluster, &reported, patience).await, [ProblemKind::TierUnavailable]);
    });
}
