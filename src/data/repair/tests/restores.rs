//! Tests of `check_restore`, which compares the metadata with the disks after a restore from a backup. In these tests,
//! the metadata is older than the contents of the disks.

use async_trait::async_trait;
use cairn_catalog::command::{CommandBody, FinishRestore, RegisterDisk, SetDiskState};
use cairn_catalog::keys::cluster_key;
use cairn_catalog::rows::{BlobPlace, ClusterRestore, DiskState, GarbageId, Row};
use cairn_metadata::{EndangeredBlobs, MetadataError, Route};
use cairn_placement::ClusterMap;
use cairn_runtime::kv::KvWrite;
use cairn_storage::FragmentService;
use cairn_test_cluster::{cluster_id, key};
use cairn_types::{Digest128, DiskId, Epoch, FragmentId, GroupId, Label};

use super::healing::{MINUTE, node_of};
use super::rounds::{abort_an_upload, rename};
use super::support::{Cluster, body_of, on_cluster, three_copies};
use crate::{BlobStore, CheckPosition, RestoreCheck, change_map};

/// The group's disks at the time of the backup. Later, the disks 1 to 3 replaced them.
const OLD_DISKS: [DiskId; 3] = [DiskId(5), DiskId(6), DiskId(7)];

/// A store that panics when it is used. `check_restore` uses the store only for blobs that the map cannot locate.
struct NoStore;

#[async_trait]
impl BlobStore for NoStore {
    async fn store_again(&self, label: &Label, _: &BlobPlace, _: &[u8]) -> Result<(), String> {
        panic!("{label:?} has no successor")
    }
}

/// A store that accepts every blob, and keeps none.
struct WillingStore;

#[async_trait]
impl BlobStore for WillingStore {
    async fn store_again(&self, _: &Label, _: &BlobPlace, _: &[u8]) -> Result<(), String> {
        Ok(())
    }
}

impl Cluster {
    /// Runs a whole check, with a time limit of `seconds`.
    async fn check_restore(&self, seconds: u64) -> RestoreCheck {
        let deadline = self.deadline(seconds);
        let check = self.collector.check_restore(CheckPosition::default(), &NoStore, deadline).await.unwrap();
        assert!(check.next.is_none(), "one step is enough");
        check
    }

    pub(super) async fn edit_map(&self, edit: impl Fn(&mut ClusterMap)) {
        let change = |map: &mut ClusterMap| {
            edit(map);
            Ok::<_, MetadataError>(())
        };
        change_map(&self.client, self.deadline(10), change).await.unwrap();
    }

    /// Imitates a restore: starts the healing, and gives the group to [`OLD_DISKS`], which are unplugged.
    async fn go_back_to_old_disks(&self) {
        let mut row = self.client.cluster_row(self.deadline(10)).await.unwrap().unwrap();
        row.restore = Some(ClusterRestore::default());
        self.metadata_rows.mount().write(vec![KvWrite::Put(cluster_key(), row.to_value())]).await.unwrap();
        self.heal().await;
        for (node, disk) in (1..).map(node_of).zip(OLD_DISKS) {
            let (cluster, claim) = (cluster_id(1), format!("old disk {disk}").into());
            let disk = RegisterDisk { cluster, claim, disk, node, capacity: 1 << 40, ..RegisterDisk::default() };
            let register = CommandBody::RegisterDisk(Box::new(disk));
            self.client.submit(Route::ROOT, register, self.deadline(10)).await.unwrap();
        }
        self.edit_map(|map| (map.groups[0].disks, map.restored_epoch) = (OLD_DISKS.to_vec(), map.epoch)).await;
    }

    async fn remove_old_disks(&self) {
        for disk in OLD_DISKS {
            let remove = SetDiskState { disk, state: DiskState::Removed, ..SetDiskState::default() };
            self.client.submit(Route::ROOT, CommandBody::SetDiskState(remove), self.deadline(10)).await.unwrap();
        }
    }

    /// Checks that all places are whole, and that no readable blob lacks a fragment. `unreadable` is the expected
    /// number of unreadable blobs.
    async fn assert_healed(&self, unreadable: u64) {
        assert_eq!(self.group().await.filling, []);
        assert_eq!(self.endangered().await, EndangeredBlobs { unreadable, ..EndangeredBlobs::default() });
        let verified = self.collector.verify_redundancy(self.deadline(60)).await.unwrap();
        assert_eq!((verified.unreadable, verified.can_lose.len()), (unreadable, 0));
    }

    /// Deletes all fragments from the disks 1 to 3.
    async fn lose_all_fragments(&self) {
        for (disk, index) in (1..).zip(three_copies().indexes()) {
            let names = self.blobs_on(disk).await.into_iter().map(|blob| FragmentId::new(blob, index)).collect();
            self.node(DiskId(disk)).delete(DiskId(disk), names, self.deadline(10)).await.unwrap();
        }
    }
}

#[test]
fn the_check_does_not_record_the_fragments_of_a_silent_disk_as_missing() {
    on_cluster(61, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.faults(2).down = true;
        assert_eq!(cluster.check_restore(60 * MINUTE).await.disks_down, [DiskId(2)].into());
        assert_eq!(cluster.degraded().await, 0);
    });
}

#[test]
fn the_blobs_of_a_lost_object_count_as_unreadable_until_it_is_deleted() {
    on_cluster(62, |cluster| async move {
        cluster.put("lost", 2).await;
        cluster.lose_all_fragments().await;
        cluster.put("kept", 3).await;
        cluster.heal().await;
        assert_eq!(cluster.check_restore(60 * MINUTE).await.lost.len(), 1);
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.endangered().await.unreadable, 2);
        cluster.delete("lost").await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
    });
}

#[test]
fn a_group_whose_disks_were_all_replaced_heals_if_they_are_removed_after_a_first_check() {
    on_cluster(63, |cluster| async move {
        cluster.put("lost", 2).await;
        cluster.lose_all_fragments().await;
        cluster.put("kept", 3).await;
        cluster.go_back_to_old_disks().await;
        assert_eq!(cluster.check_restore(60 * MINUTE).await.moved_fragments, 9);
        cluster.remove_old_disks().await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.check_restore(60 * MINUTE).await.lost.len(), 1);
        cluster.sleep(2 * MINUTE).await;
        cluster.assert_healed(2).await;
    });
}

#[test]
fn a_group_whose_disks_were_all_replaced_heals_if_they_are_removed_before_the_check() {
    on_cluster(64, |cluster| async move {
        cluster.put("kept", 3).await;
        cluster.go_back_to_old_disks().await;
        // Imitate an unlucky choice of the healer, which does not know where the fragments are. The healer moves at
        // most two places of this group at once, and gives the first place to disk 3. But disk 3 has the fragments of
        // the last place, and one disk cannot hold two places of a group.
        let choose_disks = cluster.edit_map(|map| {
            for (index, disk) in three_copies().indexes().zip([3, 1]) {
                map.groups[0].give_place(index, DiskId(disk));
            }
        });
        choose_disks.await;
        cluster.remove_old_disks().await;
        cluster.sleep(MINUTE).await;
        assert!(cluster.check_restore(60 * MINUTE).await.lost.is_empty());
        cluster.sleep(2 * MINUTE).await;
        cluster.assert_healed(0).await;
    });
}

#[test]
fn the_check_keeps_the_removed_disks_of_a_broken_group_in_a_cluster_that_was_never_restored() {
    on_cluster(68, |cluster| async move {
        cluster.put("kept", 3).await;
        cluster.go_back_to_old_disks().await;
        cluster.edit_map(|map| map.restored_epoch = Epoch::default()).await;
        cluster.check_restore(60 * MINUTE).await;
        cluster.remove_old_disks().await;
        cluster.sleep(MINUTE).await;
        cluster.check_restore(60 * MINUTE).await;
        let former: Vec<_> = cluster.group().await.filling.into_iter().flat_map(|filling| filling.former).collect();
        assert!(OLD_DISKS.iter().all(|disk| former.contains(disk)), "{former:?}");
    });
}

#[test]
fn the_check_keeps_the_removed_disks_of_a_broken_group_once_the_restore_is_finished() {
    on_cluster(70, |cluster| async move {
        cluster.put("kept", 3).await;
        cluster.go_back_to_old_disks().await;
        cluster.client.submit(Route::ROOT, FinishRestore, cluster.deadline(10)).await.unwrap();
        cluster.check_restore(60 * MINUTE).await;
        cluster.remove_old_disks().await;
        cluster.sleep(MINUTE).await;
        cluster.check_restore(60 * MINUTE).await;
        let former: Vec<_> = cluster.group().await.filling.into_iter().flat_map(|filling| filling.former).collect();
        assert!(OLD_DISKS.iter().all(|disk| former.contains(disk)), "{former:?}");
    });
}

#[test]
fn the_check_stores_a_blob_again_whose_group_the_recovered_map_lacks() {
    on_cluster(71, |cluster| async move {
        let mut staged = cluster.stage(&cluster.session, "open", 1).await;
        let place = &mut staged.run.blobs[0];
        (place.group, place.digest) = (GroupId(9), Digest128::of(place.blob.digest_seed(), &body_of(place.blob)));
        cluster.publish("open", &staged.run).await;
        let check = cluster.collector.check_restore(CheckPosition::default(), &WillingStore, cluster.deadline(600));
        let check = check.await.unwrap();
        assert_eq!((check.reencoded_blobs, check.lost.len()), (1, 0));
    });
}

#[test]
fn the_check_skips_the_parts_of_an_upload_that_was_deleted_a_moment_ago() {
    on_cluster(65, |cluster| async move {
        abort_an_upload(&cluster, "deleted").await;
        cluster.lose_all_fragments().await;
        let check = cluster.check_restore(60 * MINUTE).await;
        assert_eq!((check.blobs, check.lost.len()), (0, 0));
    });
}

#[test]
fn a_renamed_object_is_reported_under_its_earlier_key_if_the_search_has_no_time_left() {
    on_cluster(66, |cluster| async move {
        cluster.put("earlier", 1).await;
        rename(&cluster, "earlier", "present").await;
        cluster.lose_all_fragments().await;
        for (seconds, name, has_version) in [(60 * MINUTE, "present", true), (MINUTE, "earlier", false)] {
            let lost = cluster.check_restore(seconds).await.lost;
            let lost: Vec<_> = lost.into_iter().map(|lost| (lost.key, lost.version.is_some())).collect();
            assert_eq!(lost, [(key(name), has_version)]);
        }
    });
}

#[test]
fn objects_that_were_renamed_from_the_same_key_can_be_told_apart() {
    on_cluster(69, |cluster| async move {
        for name in ["first", "second"] {
            cluster.put("temporary", 1).await;
            rename(&cluster, "temporary", name).await;
        }
        cluster.lose_all_fragments().await;
        let lost = cluster.check_restore(MINUTE).await.lost;
        assert!(matches!(&lost[..], [one, other] if one.run != other.run), "{lost:?}");
    });
}

#[test]
fn a_collector_that_runs_on_through_a_restore_collects_the_garbage_of_the_backup() {
    on_cluster(67, |cluster| async move {
        abort_an_upload(&cluster, "deleted").await;
        // Before the restore, the collector's position was already past this upload's garbage row.
        let later = GarbageId { index: cluster.garbage().await.1.next(), ordinal: 0 };
        cluster.collector.0.progress(cluster.shard().await, |progress| progress.unrolled_to = later);
        cluster.edit_map(|map| map.restored_epoch = map.epoch).await;
        cluster.collect().await;
        assert_eq!((cluster.garbage().await.0, cluster.fragments().await), (0, 0));
    });
}
