//! Many simultaneous uploads with little buffer memory, in the gateway or on the storage nodes.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::Clock;
use cairn_runtime::select::{Either, select};
use cairn_types::MIB;
use futures::future::join_all;
use futures::{Stream, stream};

use super::support::{BLOB, Plan, body, on_cluster_with, put};
use crate::limits::{REST_MEMORY_WAIT_MAX, STAGE_BYTES_DEFAULT, STAGE_BYTES_MIN};

#[test]
fn uploads_do_not_deadlock_on_room_or_memory() {
    // Every disk has buffer memory ("room") for two fragments, and the gateway has memory for three blobs.
    let plan = Plan { room_bytes: 2 * 64 * 1024, stage_bytes: 3 * 6 * 64 * 1024, ..Plan::of(6) };
    on_cluster_with(plan, |cluster| async move {
        let cluster = &cluster;
        let uploads = (0..64_u64).map(|number| async move {
            let (name, body) = (format!("key {number}"), body(2 * BLOB + 1_000 * number as usize, number));
            let staged = cluster.stage(&name, &body).await.unwrap();
            cluster.objects.put(&cluster.bucket, put(&name), &staged).await.unwrap();
            assert!(cluster.get(&name).await.unwrap() == body);
        });
        join_all(uploads).await;
    });
}

#[test]
fn uploads_wait_for_their_turn_when_disks_stay_busy() {
    // 64 uploads of two blobs each. The buffer memory suffices for one blob at a time: in the first case on the disks,
    // in the second case in the gateway. Each blob needs 450 ms, so all uploads take about a minute.
    let slow = Duration::from_millis(450);
    for (room_bytes, stage_bytes) in [(64 * 1024, 64 * 6 * 64 * 1024), (64 * 64 * 1024, 6 * 64 * 1024)] {
        let plan = Plan { room_bytes, stage_bytes, ..Plan::of(6) };
        on_cluster_with(plan, |cluster| async move {
            let cluster = &cluster;
            cluster.nodes.iter().for_each(|node| node.faults.lock().put_delay = slow);
            let began = cluster.context.clock.now();
            let uploads = (0..64_u64).map(|number| async move {
                let (name, body) = (format!("key {number}"), body(2 * BLOB, number));
                cluster.put(&name, &body).await;
            });
            join_all(uploads).await;
            assert!(
                cluster.context.clock.now() - began > Duration::from_secs(50),
                "the uploads were faster than the disks allow"
            );
        });
    }
}

/// Returns an endless body that sends `piece` bytes per second.
fn trickle(clock: Clock, piece: usize) -> impl Stream<Item = Result<Bytes, Infallible>> + Send {
    stream::unfold(clock, move |clock| async move {
        clock.sleep(Duration::from_secs(1)).await;
        Some((Ok(Bytes::from(vec![7; piece])), clock))
    })
}

#[test]
fn slow_uploads_leave_memory_for_a_fast_one() {
    // In the second case the slow uploads send more bytes per second, so 500 of them would store more than 1 GiB. To
    // keep the test small, that case has only a sixth of the uploads and a sixth of the memory.
    for (uploads, piece, stage_bytes) in [(500, 1_500, STAGE_BYTES_DEFAULT), (83, 40_000, STAGE_BYTES_DEFAULT / 6)] {
        let plan = Plan { stage_bytes, blob_bytes: 16 * MIB, ..Plan::of(6) };
        on_cluster_with(plan, |cluster| async move {
            let (cluster, clock) = (&cluster, &cluster.context.clock);
            let slow = (0..uploads).map(|number| {
                let target = cluster.target(&format!("slow {number}"), Some(1 << 30));
                cluster.objects.stage(target, trickle(clock.clone(), piece))
            });
            let fast = async {
                let body = body(20 * MIB as usize, 40);
                for _ in 0..3 {
                    clock.sleep(Duration::from_millis(14_500)).await;
                    let began = clock.now();
                    cluster.put("fast", &body).await;
                    let took = clock.now() - began;
                    assert!(took < Duration::from_secs(5), "{took:?} beside uploads of {piece} bytes a second");
                }
            };
            match select(join_all(slow), fast).await {
                Either::Left(_) => panic!("slow uploads take hours"),
                Either::Right(()) => {}
            }
        });
    }
}

#[test]
fn a_lone_upload_does_not_wait_for_itself_in_the_smallest_budget() {
    // Three nodes store blobs in 1 + 2, and six in 4 + 2.
    for nodes in [3, 6] {
        let plan = Plan { stage_bytes: STAGE_BYTES_MIN, blob_bytes: 16 * MIB, ..Plan::of(nodes) };
        on_cluster_with(plan, |cluster| async move {
            let body = body(17 * MIB as usize, 1);
            cluster.context.clock.within(REST_MEMORY_WAIT_MAX, cluster.put("key", &body)).await.unwrap();
        });
    }
}

#[test]
fn memory_is_given_back() {
    on_cluster_with(Plan::of(6), |cluster| async move {
        let before = cluster.objects.0.stage_budget.free_bytes();
        cluster.put("key", &body(5 * BLOB, 1)).await;
        drop(cluster.stage("other", &body(5 * BLOB, 2)).await.unwrap());
        cluster.get("key").await.unwrap();
        cluster.sleep(1_000).await;
        assert_eq!(cluster.objects.0.stage_budget.free_bytes(), before);
    });
}
