//! Clients that pause while they read.

use std::time::Duration;

use futures::future::join;
use futures::{StreamExt, TryStreamExt};

use super::support::{BLOB, Cluster, body, on_cluster, put};
use crate::limits::FRAGMENT_READ_MAX;

/// Longer than the time limit of any call to a disk.
const PAUSE: Duration = Duration::from_secs(50);

/// Stores an object that is too large to be read in one step, and makes the disks slow. Returns the object's body.
async fn slow_object(cluster: &Cluster) -> Vec<u8> {
    let body = body(8 * BLOB, 60);
    cluster.put("key", &body).await;
    cluster.nodes.iter().for_each(|node| node.faults.lock().read_delay = Duration::from_millis(500));
    assert!(PAUSE > FRAGMENT_READ_MAX);
    body
}

#[test]
fn a_client_can_resume_reading_after_a_pause_and_no_disk_is_marked_down() {
    on_cluster(6, |cluster| async move {
        let body = slow_object(&cluster).await;
        let mut stream = cluster.open("key").await.stream(0..body.len() as u64);
        let mut got = Vec::new();
        while let Some(piece) = stream.next().await {
            got.extend_from_slice(&piece.unwrap());
            if got.len() % BLOB == 0 {
                cluster.context.clock.sleep(PAUSE).await;
                assert!(cluster.all_up(), "after {} bytes", got.len());
            }
        }
        assert!(got == body);
    });
}

#[test]
fn a_copy_resumes_reading_after_waiting_for_memory() {
    on_cluster(6, |cluster| async move {
        let body = slow_object(&cluster).await;
        let source = cluster.open("key").await;
        let memory = cluster.objects.0.stage_budget.take(u64::MAX).await;
        let copy = cluster.objects.stage_copy(cluster.target("copy", None), &source, 0..body.len() as u64);
        let wait = async {
            cluster.context.clock.sleep(PAUSE).await;
            drop(memory);
        };
        let (staged, ()) = join(copy, wait).await;
        cluster.objects.put(&cluster.bucket, put("copy"), &staged.unwrap()).await.unwrap();
        assert!(cluster.get("copy").await.unwrap() == body);
    });
}

#[test]
fn a_body_that_is_dropped_stops_its_reads() {
    on_cluster(6, |cluster| async move {
        let body = slow_object(&cluster).await;
        let reads = || cluster.nodes.iter().map(|node| node.calls.lock().reads).sum::<u64>();
        let mut stream = cluster.open("key").await.stream(0..body.len() as u64);
        stream.try_next().await.unwrap();
        drop(stream);
        cluster.sleep(1).await;
        let after = reads();
        cluster.sleep(10_000).await;
        assert_eq!(reads(), after, "nothing is read for a client that is gone");
    });
}
