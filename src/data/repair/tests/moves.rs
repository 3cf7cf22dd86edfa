//! Tests of moving a place (one position in a placement group) to another disk, also while disks fail or a gateway
//! still has the old cluster map.
//!
//! In most tests, disk 2 is drained or removed, and the unused disk 4 takes over its place.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{CommandBody, SetDiskState};
use cairn_catalog::rows::{DiskState, FragmentSet, StagedRun};
use cairn_metadata::{EndangeredBlobs, Route};
use cairn_storage::{FragmentService, FragmentServices, ReadCells, StorageError, Traffic};
use cairn_types::{BlobId, DiskId, FragmentId, FragmentIndex, RunId};

use super::healing::{MINUTE, node_of};
use super::support::{Cluster, blob_place, body_of, on_cluster, start_sweep, three_copies};
use crate::limits::RESTORES_AT_ONCE;
use crate::{Collector, CollectorSettings};

/// The duration of a put at which a place gets two fragments per second.
const TWO_PUTS_A_SECOND: Duration = Duration::from_secs(RESTORES_AT_ONCE as u64 / 2);

/// The place that moves from disk 2 to disk 4.
fn place() -> FragmentIndex {
    three_copies().index(1).unwrap()
}

impl Cluster {
    /// Marks disk 2 as draining, so that another disk takes over its places.
    async fn empty_disk_2(&self) {
        let drain = SetDiskState { disk: DiskId(2), state: DiskState::Draining, ..SetDiskState::default() };
        self.client.submit(Route::ROOT, CommandBody::SetDiskState(drain), self.deadline(10)).await.unwrap();
    }

    /// Returns whether the place is whole. Asserts that the place is assigned to disk 4.
    pub(super) async fn is_whole(&self) -> bool {
        let group = self.group().await;
        assert_eq!(group.disks, [DiskId(1), DiskId(4), DiskId(3)]);
        group.filling.is_empty()
    }

    /// Writes an object like a gateway that still uses the initial map. The object is published only if enough disks
    /// accept its fragments.
    async fn put_with_old_map(&self, name: &str) {
        let ticket = self.session.next_blob();
        let (blob, mut refused) = (ticket.blob(), FragmentSet::EMPTY);
        for (disk, index) in (1..).zip(three_copies().indexes()) {
            match self.try_put_fragment(&self.label(name, blob), blob, disk).await {
                Ok(()) => {}
                Err(StorageError::StaleEpoch) => refused.insert(index),
                Err(error) => panic!("disk {disk}: {error}"),
            }
        }
        if three_copies().fragments() - refused.count() >= three_copies().write_floor() {
            let blobs = vec![blob_place(blob, refused)];
            self.publish(name, &StagedRun { run: RunId(blob), blobs, ..StagedRun::default() }).await;
        }
    }

    /// Checks that every blob has all of its fragments, and that the healer reports no endangered blobs.
    async fn nothing_is_lacking(&self) {
        let verified = self.collector.verify_redundancy(self.deadline(60)).await.unwrap();
        assert_eq!((verified.unreadable, verified.can_lose), (0, BTreeMap::new()), "no blob lacks a fragment");
        assert_eq!(self.endangered().await, EndangeredBlobs::default());
    }

    pub(super) async fn remove_disk(&self, disk: u64) {
        self.faults(disk).down = true;
        let remove = SetDiskState { disk: DiskId(disk), state: DiskState::Removed, ..SetDiskState::default() };
        self.client.submit(Route::ROOT, CommandBody::SetDiskState(remove), self.deadline(10)).await.unwrap();
    }

    async fn delete_from(&self, disk: u64, blobs: &[BlobId]) {
        let names = blobs.iter().map(|blob| FragmentId::new(*blob, place())).collect();
        self.node(DiskId(disk)).delete(DiskId(disk), names, self.deadline(10)).await.unwrap();
    }
}

#[test]
pub(super) fn a_disk_is_released_only_when_the_new_one_has_read_its_copies_back() {
    on_cluster(31, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.faults(4).corrupts_writes = true;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert!(!cluster.is_whole().await, "disk 4 has only damaged copies");
        cluster.clear_faults(4);
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        let names = cluster.blobs_on(1).await.into_iter().map(|blob| FragmentId::new(blob, place())).collect();
        let good = cluster.node(DiskId(4)).verify(DiskId(4), names, cluster.deadline(10)).await.unwrap();
        assert_eq!(good, [true; 5]);
    });
}

#[test]
pub(super) fn disks_take_no_blob_under_an_older_epoch_once_a_place_has_moved() {
    on_cluster(32, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        cluster.put_with_old_map("late").await;
        cluster.nothing_is_lacking().await;
    });
}

#[test]
pub(super) fn a_place_waits_until_no_blob_can_be_added_under_an_older_epoch() {
    on_cluster(33, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        // Disks 2 and 3 keep accepting writes under the old epoch. Two of three fragments are enough to publish a blob,
        // so a gateway with the old map can still add one.
        cluster.faults(2).keeps_epochs = true;
        cluster.faults(3).keeps_epochs = true;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        cluster.put_with_old_map("late").await;
        cluster.clear_faults(2);
        cluster.clear_faults(3);
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        assert_eq!(cluster.blobs_on(4).await.len(), 6, "the blob of the old map came before the last comparison");
        cluster.nothing_is_lacking().await;
    });
}

#[test]
pub(super) fn a_damaged_cell_is_not_copied() {
    on_cluster(34, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.faults(2).corrupts_reads = true;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        for blob in cluster.blobs_on(4).await {
            let cells = ReadCells { blob, index: place(), first_stripe: 0, stripes: 1, traffic: Traffic::Client };
            let read = cluster.node(DiskId(4)).read_cells(DiskId(4), cells, cluster.deadline(10)).await.unwrap();
            assert_eq!(read.payload, body_of(blob), "the rebuilt fragment has the bytes of its blob");
        }
    });
}

#[test]
pub(super) fn a_moved_copy_stays_if_the_new_disk_lacks_the_fragment() {
    on_cluster(35, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        let lost = cluster.blobs_on(4).await.split_off(3);
        cluster.delete_from(4, &lost).await;
        cluster.collect().await;
        assert_eq!(cluster.blobs_on(2).await, lost, "disk 2 keeps the copies that disk 4 lacks");
    });
}

#[test]
fn a_node_deletes_its_moved_copies_soon_after_the_place_is_whole() {
    on_cluster(36, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        start_sweep(&cluster.collector, node_of(2));
        cluster.sleep(MINUTE).await;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert_eq!((cluster.blobs_on(2).await.len(), cluster.blobs_on(4).await.len()), (0, 5));
    });
}

#[test]
fn a_disk_that_gets_another_place_before_its_sweep_loses_only_the_old_copies() {
    on_cluster(46, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        // Both moves happen between two turns of the sweep. Only the first turn is a complete sweep.
        let (interval, sweep_interval) = (Duration::from_secs(10 * MINUTE), Duration::from_secs(600 * MINUTE));
        let settings = CollectorSettings { interval, sweep_interval, ..CollectorSettings::default() };
        let services = Arc::clone(&cluster.disks) as Arc<dyn FragmentServices>;
        let collector = Collector::new(cluster.context.clone(), cluster.client.clone(), services, settings);
        start_sweep(&collector, node_of(2));
        // When this orphan is deleted, the test knows that the sweep's first turn has run.
        drop(cluster.stage(&cluster.session, "orphan", 1).await);
        cluster.put("b", 1).await;
        let latest = cluster.deadline(20 * MINUTE);
        while cluster.blobs_on(2).await.len() > 6 {
            assert!(cluster.context.clock.now() < latest, "the first turn deletes the orphan");
            cluster.sleep(10).await;
        }

        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        let admit = SetDiskState { disk: DiskId(2), state: DiskState::Active, ..SetDiskState::default() };
        cluster.client.submit(Route::ROOT, CommandBody::SetDiskState(admit), cluster.deadline(10)).await.unwrap();
        cluster.remove_disk(1).await;
        cluster.sleep(MINUTE).await;
        let group = cluster.group().await;
        assert_eq!((&group.disks[..], group.filling.len()), (&[2, 4, 3].map(DiskId)[..], 0));
        assert_eq!(cluster.blobs_on(2).await.len(), 12, "disk 2 has two fragments of each blob");

        cluster.sleep(20 * MINUTE).await;
        assert_eq!(cluster.blobs_on(2).await.len(), 6);
        cluster.nothing_is_lacking().await;
    });
}

#[test]
fn a_blob_that_cannot_be_rebuilt_is_named_and_holds_up_no_other() {
    on_cluster(37, |cluster| async move {
        (1..=3).for_each(|disk| cluster.faults(disk).corrupts_writes = true);
        cluster.put("rotten", 1).await;
        (1..=3).for_each(|disk| cluster.clear_faults(disk));
        cluster.put("good", 5).await;
        cluster.heal().await;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 5);
        let stuck = cluster.health().await.stuck;
        let names: Vec<_> =
            stuck.iter().map(|blob| (&blob.bucket[..], blob.label.key.as_bytes(), blob.version.as_deref())).collect();
        assert_eq!(names, [("bucket", &b"rotten"[..], Some("null"))]);
        cluster.delete("rotten").await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.health().await.stuck, []);
        assert!(cluster.is_whole().await);
    });
}

#[test]
fn bytes_left_are_known_from_the_start_and_the_time_left_after_the_first_tenth() {
    on_cluster(38, |cluster| async move {
        for name in ["a", "b", "c", "d"] {
            cluster.put(name, 200).await;
        }
        cluster.heal().await;
        cluster.sleep(10).await;
        cluster.faults(4).put_delay = Duration::from_secs(1);
        cluster.empty_disk_2().await;
        while cluster.group().await.filling.is_empty() {
            cluster.sleep(1).await;
        }
        // One entry for each second.
        let mut shown = Vec::new();
        while let Some(progress) = cluster.health().await.rebuild {
            shown.push(progress);
            cluster.sleep(1).await;
        }
        assert_eq!((shown[0].done_bytes, shown[0].left_bytes), (0, 80_000), "no node has begun the place yet");
        // The estimate must be within a quarter of the true time left. Skip the last 20 seconds: there, the interval
        // between the nodes' reports alone can cause a larger error.
        for (seconds, progress) in (1..).zip(shown.iter().rev()).skip(20).filter(|(_, shown)| shown.done_bytes > 8_000)
        {
            assert!(4 * progress.left_seconds.unwrap().abs_diff(seconds) <= seconds, "{seconds} s: {progress:?}");
        }
    });
}

#[test]
fn copies_that_an_earlier_attempt_could_not_read_back_do_not_count() {
    on_cluster(41, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.faults(4).verifies_fail = true;
        cluster.empty_disk_2().await;
        cluster.sleep(MINUTE).await;
        assert_eq!((cluster.blobs_on(4).await.len(), cluster.is_whole().await), (5, false));
        cluster.clear_faults(4);
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
    });
}

#[test]
fn fragments_that_vanished_without_a_trace_are_rebuilt_after_a_verification() {
    on_cluster(42, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        cluster.delete_from(2, &cluster.blobs_on(2).await).await;
        let verified = cluster.collector.verify_redundancy(cluster.deadline(60)).await.unwrap();
        assert_eq!(verified.can_lose, [(1, 5)].into());
        cluster.sleep(MINUTE).await;
        cluster.nothing_is_lacking().await;
    });
}

#[test]
fn a_blob_that_is_lost_for_good_is_counted_and_lets_its_place_become_whole() {
    on_cluster(43, |cluster| async move {
        (1..=3).for_each(|disk| cluster.faults(disk).corrupts_writes = true);
        cluster.put("rotten", 1).await;
        let rotten = cluster.blobs_on(1).await[0];
        for (disk, index) in (1..).zip(three_copies().indexes()) {
            cluster.clear_faults(disk);
            let service = cluster.node(DiskId(disk));
            service.verify(DiskId(disk), vec![FragmentId::new(rotten, index)], cluster.deadline(10)).await.unwrap();
        }
        cluster.put("good", 5).await;
        cluster.heal().await;
        cluster.remove_disk(2).await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.is_whole().await);
        assert_eq!((cluster.degraded().await, cluster.health().await.stuck.len()), (1, 1));
    });
}

#[test]
fn blobs_stay_unreadable_in_the_count_after_all_their_disks_were_removed() {
    on_cluster(44, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.heal().await;
        for disk in 1..=3 {
            cluster.remove_disk(disk).await;
        }
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.endangered().await.unreadable, 5);
    });
}

#[test]
fn a_place_that_is_being_filled_leaves_its_disk_only_after_a_long_stall() {
    on_cluster(45, |cluster| async move {
        cluster.put("a", 200).await;
        cluster.heal().await;
        cluster.faults(4).put_delay = TWO_PUTS_A_SECOND;
        cluster.empty_disk_2().await;
        cluster.sleep(10).await;
        // No other disk could take the place. So as soon as the healer wants to move the place away from disk 4, it
        // shows a notice that asks for more hardware. No notice means that the healer still waits for disk 4.
        for stalled in [true, false, true] {
            cluster.faults(4).stalled = stalled;
            cluster.sleep(40).await;
            assert_eq!(cluster.health().await.notices, []);
        }
        cluster.sleep(30).await;
        assert_ne!(cluster.health().await.notices, []);
    });
}
