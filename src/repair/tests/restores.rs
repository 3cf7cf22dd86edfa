//! The metadata is older than the disks, as after a restore from a backup.

use async_trait::async_trait;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::EndangeredBlobs;
use cairn_storage::FragmentService;
use cairn_types::{DiskId, Label};

use super::faulty::Behavior;
use super::healing::MINUTE;
use super::support::{Cluster, on_cluster, three_copies};
use crate::{BlobStore, CheckPosition, RestoreCheck};

/// No test here has a blob that was encoded again.
struct NoStore;

#[async_trait]
impl BlobStore for NoStore {
    async fn store_again(&self, label: &Label, _: &BlobPlace, _: &[u8]) -> Result<(), String> {
        panic!("{label:?} has no successor")
    }
}

impl Cluster {
    /// Runs a whole check, which may take `seconds`.
    async fn check_restore(&self, seconds: u64) -> RestoreCheck {
        let deadline = self.deadline(seconds);
        let check = self.collector.check_restore(CheckPosition::default(), &NoStore, deadline).await.unwrap();
        assert!(check.next.is_none(), "one step is enough");
        check
    }

    /// Deletes all fragments from the disks 1 to 3.
    async fn lose_all_fragments(&self) {
        for (disk, index) in (1..).zip(three_copies().indexes()) {
            let names = self.blobs_on(disk).await.into_iter().map(|blob| (blob, index)).collect();
            self.disks.0[&DiskId(disk)].delete(DiskId(disk), names, self.deadline(10)).await.unwrap();
        }
    }
}

#[test]
fn the_check_does_not_record_the_fragments_of_a_silent_disk_as_missing() {
    on_cluster(61, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.set_behavior(2, Behavior::Down);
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
