//! Tests of disks that lose fragments without any sign of damage, like a disk that is restored from an old snapshot.

use std::time::Duration;

use cairn_metadata::{EndangeredBlobs, Redundancy};
use cairn_storage::{FragmentService, StorageError};
use cairn_types::{BlobId, DiskId, FragmentId};

use super::healing::MINUTE;
use super::support::{Cluster, on_cluster, three_copies};
use crate::limits::AUDIT_INTERVAL;

impl Cluster {
    /// Deletes the fragments of `blobs` from one of the disks 1 to 3.
    pub(super) async fn forget_blobs(&self, disk: u64, blobs: &[BlobId]) {
        let index = three_copies().index(u8::try_from(disk - 1).unwrap()).unwrap();
        let ids = blobs.iter().map(|blob| FragmentId::new(*blob, index)).collect();
        self.node(DiskId(disk)).delete(DiskId(disk), ids, self.deadline(10)).await.unwrap();
    }

    /// Waits until the summary says that no blob is in danger.
    pub(super) async fn wait_for_zero(&self) {
        let (board, latest) = (self.metadata.health_board(), self.deadline(MINUTE));
        while !board.health().is_ok_and(|health| health.redundancy == Redundancy::Known(EndangeredBlobs::default())) {
            assert!(self.context.clock.now() < latest, "the count does not reach 0: {:?}", board.health());
            self.context.clock.sleep(Duration::from_millis(50)).await;
        }
    }

    async fn assert_verified(&self) {
        let verified = self.collector.verify_redundancy(self.deadline(60)).await.unwrap();
        assert_eq!((verified.unreadable, verified.can_lose.len()), (0, 0), "the count is 0 although fragments lack");
    }
}

#[test]
pub(super) fn the_count_is_not_zero_until_an_old_copy_of_a_disk_is_healed() {
    for has_no_digests in [false, true] {
        on_cluster(81, |cluster| async move {
            cluster.put("old", 3).await;
            cluster.put("new", 30).await;
            cluster.forget_blobs(2, &cluster.blobs_on(2).await[3..]).await;
            [1, 3].into_iter().for_each(|disk| cluster.faults(disk).has_no_digests = has_no_digests);
            cluster.metadata_disk.set_latency(Duration::from_millis(400)..Duration::from_millis(401));
            cluster.heal().await;
            cluster.wait_for_zero().await;
            cluster.assert_verified().await;
        });
    }
}

#[test]
fn a_disk_that_is_opened_again_is_compared_again() {
    on_cluster(82, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.wait_for_zero().await;
        cluster.forget_blobs(2, &cluster.blobs_on(2).await[1..]).await;
        cluster.faults(2).reopenings = 1;
        cluster.sleep(5).await;
        cluster.wait_for_zero().await;
        cluster.assert_verified().await;
    });
}

#[test]
fn a_regular_audit_lists_nothing_while_digests_agree_and_finds_a_loss() {
    on_cluster(83, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.sleep(MINUTE).await;
        let lists = || cluster.nodes.iter().map(|node| node.calls.lock().lists).sum::<u64>();
        let before = lists();
        cluster.sleep(AUDIT_INTERVAL.as_secs()).await;
        assert_eq!(lists(), before);
        cluster.forget_blobs(2, &cluster.blobs_on(2).await[1..]).await;
        cluster.sleep(AUDIT_INTERVAL.as_secs()).await;
        assert_eq!(cluster.blobs_on(2).await.len(), 5);
    });
}

#[test]
fn blobs_that_all_disks_have_forgotten_count_as_unreadable() {
    on_cluster(84, |cluster| async move {
        cluster.put("old", 3).await;
        cluster.put("new", 2).await;
        for disk in 1..=3 {
            cluster.forget_blobs(disk, &cluster.blobs_on(disk).await[3..]).await;
        }
        cluster.heal().await;
        cluster.sleep(30).await;
        assert_eq!(cluster.endangered().await.unreadable, 2);
    });
}

#[test]
fn an_old_copy_gets_the_fragments_of_an_upload_that_is_published_later() {
    on_cluster(85, |cluster| async move {
        let staged = cluster.stage(&cluster.session, "slow", 3).await;
        cluster.forget_blobs(2, &cluster.blobs_on(2).await).await;
        cluster.heal().await;
        cluster.wait_for_zero().await;
        cluster.publish("slow", &staged.run).await;
        cluster.assert_verified().await;
    });
}

#[test]
fn a_fragment_of_an_open_upload_is_rebuilt_although_the_first_attempts_fail() {
    on_cluster(87, |cluster| async move {
        let staged = cluster.stage(&cluster.session, "slow", 3).await;
        cluster.forget_blobs(2, &cluster.blobs_on(2).await).await;
        cluster.faults(2).stalled = true;
        cluster.heal().await;
        cluster.sleep(20).await;
        cluster.faults(2).stalled = false;
        cluster.wait_for_zero().await;
        cluster.publish("slow", &staged.run).await;
        cluster.assert_verified().await;
    });
}

#[test]
fn an_old_copy_from_another_place_of_the_group_is_not_trusted() {
    on_cluster(86, |cluster| async move {
        cluster.put("a", 5).await;
        // The disks 1 and 2 have all blobs, but each has the fragments of the other's place.
        cluster
            .edit_map(|map| {
                map.groups[0].disks.swap(0, 1);
                map.groups[0].epoch = map.groups[0].epoch.next();
            })
            .await;
        cluster.heal().await;
        cluster.wait_for_zero().await;
        cluster.assert_verified().await;
        let late = cluster.session.next_blob();
        let put = cluster.try_put_fragment(&cluster.label("late", late.blob()), late.blob(), 3).await;
        assert_eq!(put, Err(StorageError::StaleEpoch));
    });
}
