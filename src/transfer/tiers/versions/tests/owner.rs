//! The owner record under crashes, late writes, a full tier and a copy of the cluster.

use cairn_catalog::rows::TierRow;
use cairn_types::planted::Bug;
use futures::future::join_all;

use super::support::{Cluster, crash_at, simulate};
use crate::Ownership;
use crate::fake::Fault;

async fn ownership(cluster: &Cluster) -> Ownership {
    cluster.mover.store.get("cold").await.unwrap().ownership().await.unwrap()
}

/// Writes a stamp in the first term, as a copy of the cluster would.
fn stamp_as_copy(cluster: &Cluster, counter: u64) {
    let object = cluster.cold.names().remove(0);
    let folder = object.rsplit_once('/').unwrap().0;
    cluster.cold.put_name(&format!("{folder}/owner/{:016x}-{counter:016x}-{:016x}", 0, 1));
}

async fn move_new(cluster: &Cluster, name: &str) {
    cluster.write(name, &[500]).await;
    cluster.move_to(name, "cold").await.unwrap();
    cluster.sleep(5).await;
}

#[test]
fn a_crash_at_any_step_of_a_raise_and_several_replicators_raise_no_alarm() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        let new_tier = async || cluster.mover.store.candidate(cluster.cold_row());
        for step in 0.. {
            let result = crash_at(step, new_tier().await.permit_uploads()).await;
            assert_eq!(ownership(cluster).await, Ownership::Ours);
            if result.transpose().unwrap().is_some() {
                break;
            }
        }
        let replicators = join_all([new_tier(), new_tier(), new_tier(), new_tier()]).await;
        for _ in 0..5 {
            cluster.sleep(5).await;
            let permits = join_all(replicators.iter().map(crate::Tier::permit_uploads)).await;
            assert!(permits.iter().all(Result::is_ok));
        }
        assert_eq!(cluster.cold.owner_names().len(), 1);
    });
}

#[test]
fn a_stamp_that_arrives_late_is_deleted_without_an_alarm() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        move_new(cluster, "first").await;
        let late = cluster.cold.owner_names().remove(0);
        move_new(cluster, "second").await;
        cluster.cold.put_name(&late);
        move_new(cluster, "third").await;
        assert_eq!((ownership(cluster).await, cluster.cold.owner_names().len()), (Ownership::Ours, 1));
    });
}

#[test]
fn a_full_tier_takes_deletes_but_no_moves() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        move_new(cluster, "old").await;
        cluster.cold.set_fault(Fault::Full);
        cluster.write("new", &[500]).await;
        assert!(!cluster.move_to("new", "cold").await.unwrap_err().is_waiting());
        cluster.delete("old").await;
        assert_eq!(cluster.collect().await, (1, 0));
        cluster.cold.set_fault(Fault::None);
        cluster.move_to("new", "cold").await.unwrap();
    });
}

#[test]
fn a_foreign_stamp_stops_moves_and_deletes_until_the_tier_is_reclaimed() {
    simulate(async |cluster| {
        cluster.finish_upgrade().await;
        move_new(cluster, "old").await;
        stamp_as_copy(cluster, 100);
        cluster.delete("old").await;
        // The mark cannot be written at first.
        cluster.cold.set_fault(Fault::Full);
        assert_eq!(cluster.collect().await.1, 1, "the object stays on a contested tier");
        cluster.cold.set_fault(Fault::None);
        cluster.run_job().await;
        assert_eq!(ownership(cluster).await, Ownership::Contested);
        cluster.write("new", &[500]).await;
        assert!(cluster.move_to("new", "cold").await.unwrap_err().is_waiting());

        cluster.mover.store.get("cold").await.unwrap().reclaim().await.unwrap();
        cluster.move_to("new", "cold").await.unwrap();
        assert_eq!((cluster.collect().await, cluster.cold.owner_names().len()), ((0, 1), 1));
    });
}

#[test]
fn ignoring_the_owner_record_is_found() {
    Bug::TierOwnerIgnored
        .assert_found_by(a_foreign_stamp_stops_moves_and_deletes_until_the_tier_is_reclaimed, "on a contested tier");
}

#[test]
fn before_format_3_no_record_is_written_but_that_of_an_upgraded_copy_is_obeyed() {
    simulate(async |cluster| {
        move_new(cluster, "old").await;
        assert_eq!(cluster.cold.owner_names(), [""; 0]);
        stamp_as_copy(cluster, 1);
        cluster.delete("old").await;
        assert_eq!((cluster.collect().await.1, ownership(cluster).await), (1, Ownership::Contested));
    });
}

#[test]
fn an_abandoned_upload_stays_for_the_kept_time() {
    simulate(async |cluster| {
        cluster.put_tier(TierRow { keep_deleted_millis: 100_000, ..cluster.cold_row() }).await;
        cluster.write("key", &[500]).await;
        let process = cluster.another_process().await;
        let mut moving = Box::pin(cluster.move_by(&process, "key", "cold"));
        while cluster.cold.names().is_empty() {
            assert!(crash_at(1, &mut moving).await.is_none());
        }
        drop(moving);
        process.objects.session().close(process.deadline()).await.unwrap();
        cluster.sleep(30).await;
        assert_eq!(cluster.collect().await, (1, 1));
        cluster.sleep(100).await;
        assert_eq!(cluster.collect().await, (1, 0));
    });
}
