//! Tests that a fragment is marked as missing in the metadata ("noted") when a read finds that it is lost.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_storage::FragmentService;
use cairn_types::{DiskId, FragmentId};

use super::support::{BLOB, Cluster, body, collect, on_cluster};
use crate::StreamError;

/// Enough time for the gateway's background task to mark all lost fragments as missing.
const NOTED_MS: u64 = 5_000;

/// Finds fragment 0 of a single-blob object. Returns the index of its node in `cluster.nodes`, its disk and its id.
async fn first_fragment(cluster: &Cluster, key: &str) -> (usize, DiskId, FragmentId) {
    let blob = cluster.open(key).await.first_blob().unwrap().blob;
    let fragments = cluster.fragments().await;
    let (disk, first) = fragments.iter().find(|(_, found)| found.id.blob == blob && found.id.index.get() == 0).unwrap();
    (usize::try_from(disk.0).unwrap() - 1, *disk, first.id)
}

fn verifies(cluster: &Cluster) -> u64 {
    cluster.nodes.iter().map(|node| node.calls.lock().verifies).sum()
}

#[test]
fn a_lost_fragment_is_noted_once() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 21);
        cluster.put("key", &body).await;
        let before = cluster.open("key").await;
        let (place, disk, name) = first_fragment(&cluster, "key").await;
        let deadline = cluster.context.clock.now() + Duration::from_secs(10);
        cluster.nodes[place].delete(disk, vec![name], deadline).await.unwrap();
        for _ in 0..3 {
            let stream = before.stream(0..body.len() as u64);
            assert!(collect(stream).await.unwrap() == body);
            cluster.sleep(NOTED_MS).await;
        }
        assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), BTreeMap::from([(1, 1)]));
        assert_eq!(verifies(&cluster), 1, "later reads with the old manifest do not verify the fragment again");
        let found = cluster.open("key").await;
        let missing = found.first_blob().unwrap().missing;
        assert_eq!(missing.numbers().collect::<Vec<_>>(), [0]);
        assert!(cluster.get("key").await.unwrap() == body);
        assert_eq!(verifies(&cluster), 1, "a fragment known to be missing is not asked for");
    });
}

#[test]
fn a_fragment_damaged_on_disk_is_noted_and_one_garbled_in_transit_is_not() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 22);
        cluster.put("key", &body).await;
        let (place, ..) = first_fragment(&cluster, "key").await;
        cluster.nodes[place].faults.lock().corrupts_reads = true;
        assert!(cluster.get("key").await.unwrap() == body);
        cluster.sleep(NOTED_MS).await;
        assert_eq!(verifies(&cluster), 1);
        assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), BTreeMap::new(), "the disk can read the fragment");
    });
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 22);
        cluster.put("key", &body).await;
        let (place, ..) = first_fragment(&cluster, "key").await;
        cluster.nodes[place].faults.lock().damaged = true;
        assert!(cluster.get("key").await.unwrap() == body);
        cluster.sleep(NOTED_MS).await;
        assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), BTreeMap::from([(1, 1)]));
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_bad_sector_is_noted_and_a_dead_device_is_not() {
    for is_dead in [false, true] {
        on_cluster(6, |cluster| async move {
            let body = body(BLOB, 25);
            cluster.put("key", &body).await;
            let (place, ..) = first_fragment(&cluster, "key").await;
            let device = &cluster.nodes[place].device;
            if is_dead {
                // The node probes its device by reading this file.
                cairn_runtime::disk::replace_file(&*device.mount(), "identity", "disk".into()).await.unwrap();
                device.fail_reads(u32::MAX);
            } else {
                device.break_sector("segments/0000000000000001.journal", 32_768).unwrap();
            }
            assert!(cluster.get("key").await.unwrap() == body);
            cluster.sleep(NOTED_MS).await;
            let noted = if is_dead { BTreeMap::new() } else { BTreeMap::from([(1, 1)]) };
            assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), noted);
        });
    }
}

#[test]
fn a_disk_that_is_down_or_slow_loses_nothing() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 23);
        cluster.put("key", &body).await;
        cluster.set_down(|place| place == 1);
        cluster.nodes[3].faults.lock().read_delay = Duration::from_secs(60);
        assert!(cluster.get("key").await.unwrap() == body);
        cluster.sleep(60_000).await;
        assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), BTreeMap::new());
        assert_eq!(verifies(&cluster), 0);
    });
}

#[test]
fn fragments_noted_as_missing_are_tried_before_a_read_fails() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 24);
        cluster.put("key", &body).await;
        cluster.nodes.iter().for_each(|node| node.faults.lock().damaged = true);
        let failed = cluster.get("key").await;
        assert!(matches!(failed, Err(StreamError::TooFewFragments { .. })), "{failed:?}");
        cluster.sleep(NOTED_MS).await;
        let noted = cluster.objects.degraded_blobs().await.unwrap();
        assert!(noted.keys().any(|missing| *missing > 2), "{noted:?}");
        cluster.nodes.iter().for_each(|node| node.faults.lock().damaged = false);
        assert!(cluster.get("key").await.unwrap() == body);
    });
}
