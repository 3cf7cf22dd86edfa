//! Moves, restores and recalls on a simulated cluster with faulty tiers.

mod losses;
mod owner;
mod support;

use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::RenameObject;
use cairn_catalog::reply::Restoring;
use cairn_catalog::rows::{TierRow, TierState};
use cairn_metadata::Route;
use cairn_objects::{ObjectError, StreamError};
use cairn_test_cluster::key;
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind};
use futures::{StreamExt, future, stream};

use self::support::{Cluster, crash_at, simulate};
use super::label::VersionLabel;
use super::{CheckPosition, MoveError, TierJob};
use crate::fake::Fault;
use crate::limits::{DAMAGED_RETRY_PAUSE, MOVE_SILENCE_MAX};

/// Two parts with one fragment each, and an inline part.
const PARTS: &[u64] = &[700, 20, 300];
const ARCHIVED: StreamError = StreamError::Archived(StorageClass::Glacier);

#[test]
fn a_crash_at_any_step_of_a_move_leaves_a_readable_version_and_no_orphan() {
    simulate(async |cluster| {
        let (mut names, mut moved) = (Vec::new(), 0);
        for step in 0.. {
            let (name, process) = (format!("key {step}"), cluster.another_process().await);
            cluster.write(&name, PARTS).await;
            let result = crash_at(step, cluster.move_by(&process, &name, "cold")).await;
            process.objects.session().close(process.deadline()).await.unwrap();
            names.push(name);
            if result.transpose().unwrap().is_some() {
                break;
            }
        }
        cluster.sleep(30).await;
        let (uploaded, left) = (cluster.cold.names().len(), cluster.collect().await);
        for name in &names {
            cluster.read(name).await.unwrap();
            moved += usize::from(cluster.row(name).await.body.tier().is_some());
        }
        assert!(moved < uploaded && uploaded < names.len(), "crashes came before and after the upload");
        assert_eq!(left, (2 * (names.len() - moved), moved));
    });
}

#[test]
fn a_crash_at_any_step_of_a_recall_is_finished_by_the_job() {
    simulate(async |cluster| {
        let mut names = Vec::new();
        for step in 0.. {
            let name = key(&format!("key {step}"));
            cluster.write(name.as_str(), PARTS).await;
            cluster.move_to(name.as_str(), "cold").await.unwrap();
            let row = cluster.row(name.as_str()).await;
            let result = crash_at(step, cluster.mover.objects.recall(cluster.bucket.id, &name, &row)).await;
            cluster.read(name.as_str()).await.unwrap();
            // A crash during the check of the room comes before the shard knows of the recall.
            if cluster.row(name.as_str()).await.body.tier().is_some_and(|place| !place.recalled) {
                cluster.mover.objects.recall(cluster.bucket.id, &name, &row).await.unwrap();
            }
            names.push(name);
            if result.transpose().unwrap().is_some() {
                break;
            }
        }
        cluster.sleep(MOVE_SILENCE_MAX.as_secs() + 1).await;
        assert_eq!(cluster.collect().await, (2 * names.len(), 0));
        for name in &names {
            cluster.read(name.as_str()).await.unwrap();
        }
    });
}

#[test]
fn a_tier_that_loses_or_changes_an_upload_gets_no_version() {
    simulate(async |cluster| {
        cluster.write("key", &[5_000]).await;
        for fault in [Fault::LoseWrites, Fault::DamageWrites, Fault::Down] {
            cluster.cold.set_fault(fault);
            assert!(!cluster.move_to("key", "cold").await.unwrap_err().is_overtaken());
            cluster.cold.set_fault(Fault::None);
            cluster.read("key").await.expect("the version is readable after a failed move");
            assert_eq!(cluster.collect().await, (1, 0));
        }
    });
}

#[test]
fn freeing_before_the_read_back_is_found() {
    Bug::FreedBeforeReadBack
        .assert_found_by(a_tier_that_loses_or_changes_an_upload_gets_no_version, "after a failed move");
}

#[test]
fn an_append_during_a_move_survives_and_one_after_it_brings_the_bytes_back() {
    simulate(async |cluster| {
        cluster.write("key", &[500]).await;
        let mut moving = Box::pin(cluster.move_to("key", "cold"));
        while cluster.cold.names().is_empty() {
            assert!(crash_at(1, &mut moving).await.is_none());
        }
        cluster.append("key", 500..700).await.unwrap();
        assert!(moving.await.unwrap_err().is_overtaken());
        assert_eq!(cluster.collect().await, (2, 0));
        cluster.move_to("key", "cold").await.unwrap();
        cluster.append("key", 700..900).await.unwrap();
        assert_eq!(cluster.collect().await, (3, 0));
        cluster.read("key").await.unwrap();
    });
}

#[test]
fn a_read_follows_its_version_to_a_tier_and_back() {
    simulate(async |cluster| {
        // More parts than one lookup returns.
        cluster.write("key", &[200; 20]).await;
        let (name, order) = (key("key"), cluster.row("key").await.order);
        let open = async || cluster.mover.objects.open_for_move(cluster.bucket.id, &name, order).await.unwrap();
        let local = open().await;
        cluster.move_to("key", "cold").await.unwrap();
        assert_eq!(cluster.collect().await, (0, 1));
        Cluster::read_open(local).await.unwrap();
        cluster.read("key").await.unwrap();
        let tiered = open().await;
        cluster.put_tier(TierRow { state: TierState::Recalling, ..cluster.cold_row() }).await;
        assert_eq!(cluster.collect().await, (20, 0));
        Cluster::read_open(tiered).await.unwrap();
        assert!(matches!(cluster.move_to("key", "cold").await, Err(MoveError::NotOpen(_))));
    });
}

#[test]
fn an_archived_version_is_readable_while_its_copy_lasts_also_after_a_rename() {
    simulate(async |cluster| {
        for (lengths, fragments) in [(&[1_020][..], 1), (PARTS, 2)] {
            cluster.write("old", lengths).await;
            cluster.move_to("old", "cold").await.unwrap();
            assert_eq!(cluster.restore("old", 600).await, Restoring::NotArchived);
            cluster.move_to("old", "deep").await.unwrap();
            assert_eq!(cluster.read("old").await, Err(ARCHIVED));
            assert_eq!(cluster.append("old", 1_020..1_021).await, Err(ObjectError::Tiered(ARCHIVED)));
            assert_eq!(cluster.restore("old", 600).await, Restoring::Started);
            assert_eq!(cluster.restore("old", 600).await, Restoring::InProgress);
            for (from, to) in [("old", "key"), ("key", "new")] {
                let scope = cluster.bucket.key_scope(&key(to));
                let rename = RenameObject { scope: scope.clone(), source: key(from), ..RenameObject::default() };
                cluster.mover.submit(Route::of_scope(&scope), rename).await.unwrap();
                assert_eq!(cluster.collect().await, (fragments, 1));
            }
            cluster.deep.set_fault(Fault::Down);
            cluster.read("new").await.unwrap();
            cluster.deep.set_fault(Fault::None);
            assert_eq!(cluster.restore("new", 1).await, Restoring::Extended);
            cluster.sleep(2).await;
            assert_eq!(cluster.collect().await, (0, 1));
            assert_eq!(cluster.read("new").await, Err(ARCHIVED));
            cluster.restore("new", 600).await;
            cluster.run_job().await;
            cluster.delete("new").await;
            assert_eq!(cluster.collect().await, (0, 0));
        }
    });
}

#[test]
fn a_deleted_version_and_a_late_upload_leave_the_tier_after_the_kept_time() {
    simulate(async |cluster| {
        cluster.put_tier(TierRow { keep_deleted_millis: 30_000, ..cluster.cold_row() }).await;
        cluster.write("key", PARTS).await;
        cluster.move_to("key", "cold").await.unwrap();
        let label = VersionLabel::of(cluster.bucket.id, &key("key"), &cluster.row("key").await, StorageClass::Glacier);
        let (tier, id) = (cluster.mover.store.get("cold").await.unwrap(), cluster.mover.store.new_object_id());
        // The row of an abandoned move stays for the kept time. Only an upload that is later still finds no row.
        cluster.sleep(30).await;
        tier.upload(&tier.permit_uploads().await.unwrap(), id, &label.encode(), 4, &|_| {
            stream::iter([Ok(Bytes::from("late"))]).boxed()
        })
        .await
        .unwrap();
        cluster.delete("key").await;
        assert_eq!(cluster.collect().await, (0, 2));
        cluster.sleep(30).await;
        assert_eq!(cluster.collect().await, (0, 0));
    });
}

#[test]
fn a_hung_tier_and_a_lost_object_delay_no_other_restore() {
    simulate(async |cluster| {
        for (name, tier) in [("lost", "deep"), ("good", "deep"), ("hung", "cold")] {
            cluster.write(name, &[500]).await;
            cluster.move_to(name, tier).await.unwrap();
        }
        cluster.deep.remove(&cluster.deep.names()[0]);
        cluster.cold.set_fault(Fault::Hang);
        assert_eq!(cluster.read("hung").await.unwrap_err().kind(), ErrorKind::Unavailable);
        let job = cluster.mover.context.clock.within(Duration::from_secs(5), cluster.run_job());
        let requests = async {
            cluster.mover.context.clock.sleep(Duration::from_millis(500)).await;
            cluster.restore("lost", 600).await;
            cluster.restore("good", 600).await;
        };
        assert!(future::join(job, requests).await.0.is_err(), "the job still waits for the hung tier");
        cluster.read("good").await.unwrap();

        cluster.cold.set_fault(Fault::None);
        let (mut next, mut lost) = (Some(CheckPosition::default()), Vec::new());
        while let Some(position) = next {
            let step = cluster.mover.check_restore(position).await.unwrap();
            lost.extend(step.lost.into_iter().map(|version| version.key));
            next = step.next;
        }
        assert_eq!(lost, [key("lost")]);
    });
}

#[test]
fn a_damaged_object_is_downloaded_again_only_after_an_hour() {
    simulate(async |cluster| {
        cluster.write("key", &[5_000]).await;
        cluster.move_to("key", "deep").await.unwrap();
        cluster.restore("key", 600).await;
        let job = TierJob::new(cluster.mover.clone());
        let read_after = async |seconds| {
            cluster.sleep(seconds).await;
            cluster.run_pass(&job).await;
            cluster.read("key").await
        };
        // The second change of the bit mends the object.
        for _ in 0..2 {
            cluster.deep.damage(&cluster.deep.names()[0]);
            assert_eq!(read_after(60).await, Err(ARCHIVED));
        }
        read_after(DAMAGED_RETRY_PAUSE.as_secs()).await.unwrap();
    });
}
