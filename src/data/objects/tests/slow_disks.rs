//! Uploads avoid stalled disks if they can, and otherwise wait for them.

use std::time::Duration;

use cairn_runtime::limits::{DURABLE_WAIT_MAX, SLOW_SYNC_MAX};
use futures::future::join_all;

use super::support::{BLOB, Cluster, body, on_cluster};
use crate::limits::FRAGMENT_PUT_MAX;
use crate::{BlobError, StageError};

const FOREVER: Duration = Duration::from_secs(100_000);

/// Delays the syncs of the first `disks` disks. The delays differ a little, so that the disks do not stay in step.
fn delay_syncs(cluster: &Cluster, disks: usize, delay: Duration) {
    cluster.directory.watch();
    for (number, node) in (0..).zip(&cluster.nodes[..disks]) {
        node.device.delay_syncs(delay - delay * number / 20);
    }
}

/// Uploads an object, reads it back, and returns how long the upload took.
async fn timed_put(cluster: &Cluster, number: u64) -> Duration {
    let (name, body, began) = (format!("key {number}"), body(BLOB / 4, number), cluster.context.clock.now());
    cluster.put(&name, &body).await;
    let took = cluster.context.clock.now() - began;
    assert!(cluster.get(&name).await.unwrap() == body);
    took
}

#[test]
fn uploads_wait_for_slow_disks_if_there_are_too_few_others() {
    for (nodes, slow) in [(1, 1), (6, 4), (6, 6)] {
        on_cluster(nodes, |cluster| async move {
            let cluster = &cluster;
            // The disks are empty, so the first upload also waits for the syncs that begin a journal file.
            delay_syncs(cluster, slow, SLOW_SYNC_MAX);
            let uploads = (0..12).map(|number| async move {
                cluster.sleep(number * 7_000).await;
                assert!(timed_put(cluster, number).await > Duration::from_secs(5));
            });
            join_all(uploads).await;
        });
    }
}

#[test]
fn an_upload_that_waits_long_for_slow_disks_is_not_sent_again() {
    for nodes in [1, 6] {
        on_cluster(nodes, |cluster| async move {
            timed_put(&cluster, 1).await;
            delay_syncs(&cluster, cluster.nodes.len(), FRAGMENT_PUT_MAX + SLOW_SYNC_MAX);
            // The run takes one blob id, and each attempt to write its only blob takes another.
            let next_id = || cluster.session.next_blob().blob().sequence.0;
            let before = next_id();
            assert!(timed_put(&cluster, 2).await > FRAGMENT_PUT_MAX);
            let taken = next_id() - before - 1;
            assert_eq!(taken, 2, "the blob was sent again");
        });
    }
}

#[test]
fn uploads_leave_hanging_disks_for_quick_ones() {
    on_cluster(6, |cluster| async move {
        delay_syncs(&cluster, 2, FOREVER);
        assert!(timed_put(&cluster, 1).await < FRAGMENT_PUT_MAX + Duration::from_secs(2));
        assert!(timed_put(&cluster, 2).await < Duration::from_secs(1));
    });
}

#[test]
fn uploads_are_told_to_slow_down_if_all_disks_hang() {
    on_cluster(6, |cluster| async move {
        delay_syncs(&cluster, 6, FOREVER);
        // The first upload finds out that the disks hang. The second one need not wait.
        for wait_max in [DURABLE_WAIT_MAX, Duration::ZERO] {
            let began = cluster.context.clock.now();
            let failed = cluster.stage("key", &body(BLOB, 1)).await.err().expect("no disk stores anything");
            assert_eq!(failed, StageError::Blob(BlobError::Busy));
            assert!(cluster.context.clock.now() - began < wait_max + Duration::from_secs(1));
            cluster.sleep(5_000).await;
        }
    });
}
