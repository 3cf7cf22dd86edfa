//! Tests that the healer's summary stays true while an operator drains, moves and adds disks.

use bytes::Bytes;
use cairn_catalog::command::{FragmentNote, MarkDegraded, RegisterNode, SetDiskState};
use cairn_catalog::rows::{DiskState, NodeProfile};
use cairn_metadata::{EndangeredBlobs, MetadataError, Route, WaitReason};
use cairn_placement::limits::MAP_AGE_MAX;
use cairn_placement::{ClusterMap, FailureDomain, fitting_target};
use cairn_storage::FragmentService;
use cairn_test_cluster::cluster_id;
use cairn_types::{DiskId, FragmentId};

use super::healing::{MINUTE, node_of};
use super::support::{Cluster, on_cluster, three_copies};
use crate::change_map;

impl Cluster {
    async fn start_draining(&self, disk: u64) {
        let drain = SetDiskState { disk: DiskId(disk), state: DiskState::Draining, ..SetDiskState::default() };
        self.client.submit(Route::ROOT, drain, self.deadline(10)).await.unwrap();
    }

    async fn shows_drained(&self, disk: u64) -> bool {
        let lines = self.health().await.disks;
        lines.iter().any(|line| line.disk == DiskId(disk) && line.places == 0 && line.successors == 0)
    }

    /// Returns the disks whose places wait for this reason.
    async fn disks_waiting_for(&self, reason: WaitReason) -> Vec<u64> {
        let waits = self.health().await.waits.into_iter().filter(|wait| wait.reason == reason);
        waits.flat_map(|wait| wait.disks).map(|disk| disk.0).collect()
    }

    /// Registers the node of `disk` again, as the node does when it starts with another zone.
    async fn set_zone(&self, disk: u64, zone: &str) {
        let (cluster, claim) = (cluster_id(1), Bytes::from(format!("storage {disk}")));
        let profile = NodeProfile { roles: vec!["storage".into()], zone: zone.into(), ..NodeProfile::default() };
        let node = RegisterNode { cluster, claim, node: node_of(disk), profile, ..RegisterNode::default() };
        self.client.submit(Route::ROOT, node, self.deadline(10)).await.unwrap();
    }

    async fn change_stored_map(&self, edit: impl Fn(&mut ClusterMap)) {
        let edit = |map: &mut ClusterMap| {
            edit(map);
            Ok::<_, MetadataError>(())
        };
        change_map(&self.client, self.deadline(10), edit).await.unwrap();
    }
}

#[test]
pub(super) fn a_drain_moves_the_staged_blobs_of_an_outdated_group() {
    on_cluster(81, |cluster| async move {
        // With four nodes the target is 2 + 2, so the group of three copies is outdated.
        let staged = cluster.stage(&cluster.session, "slow", 3).await;
        cluster.heal().await;
        cluster.sleep(10).await;
        cluster.start_draining(2).await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3, "the staged blobs have left the draining disk");
        drop(staged);
    });
}

#[test]
fn a_disk_with_abandoned_places_is_drained_only_when_all_gateways_know_about_the_drain() {
    on_cluster(82, |cluster| async move {
        cluster.heal().await;
        cluster.sleep(10).await;
        // The empty 2 + 2 groups cannot do without a fourth disk.
        cluster.start_draining(4).await;
        cluster.change_stored_map(|map| map.target = fitting_target(map).unwrap()).await;
        cluster.sleep(MAP_AGE_MAX.as_secs()).await;
        assert!(!cluster.shows_drained(4).await);
        assert_eq!(cluster.disks_waiting_for(WaitReason::Uploads).await, [4]);
        cluster.sleep(10).await;
        assert!(cluster.shows_drained(4).await);
        let health = cluster.health().await;
        assert_eq!((health.notices, health.waits), (Vec::new(), Vec::new()));
    });
}

#[test]
pub(super) fn a_disk_that_moved_into_the_zone_of_another_is_counted_and_healed() {
    on_cluster(83, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.faults(4).stalled = true;
        cluster.heal().await;
        for (disk, zone) in (1..).zip(["a", "b", "c", "d"]) {
            cluster.set_zone(disk, zone).await;
        }
        cluster.change_stored_map(|map| map.groups[0].domain = FailureDomain::Zone).await;
        cluster.sleep(10).await;
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
        cluster.set_zone(3, "b").await;
        cluster.sleep(20).await;
        let counted = cluster.endangered().await.by_spare_fragments;
        assert_eq!(counted, [(1, 3)].into(), "two of three copies are in one zone");
        assert_eq!(cluster.collector.verify_redundancy(cluster.deadline(60)).await.unwrap().can_lose, counted);
        assert_eq!(cluster.disks_waiting_for(WaitReason::SharedDomain).await, [2, 3]);
        cluster.clear_faults(4);
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.group().await.disks, [1, 2, 4].map(DiskId));
        assert_eq!((cluster.blobs_on(4).await.len(), cluster.endangered().await), (3, EndangeredBlobs::default()));
    });
}

#[test]
fn a_place_that_lacks_a_fragment_leaves_a_disk_that_refuses_writes() {
    on_cluster(84, |cluster| async move {
        cluster.put("a", 3).await;
        let (blob, index) = (cluster.blobs_on(2).await[0], three_copies().index(1).unwrap());
        let ids = vec![FragmentId::new(blob, index)];
        cluster.node(DiskId(2)).delete(DiskId(2), ids, cluster.deadline(10)).await.unwrap();
        let label = cluster.label("a", blob);
        let note = FragmentNote { label: label.clone(), blob, index: 1, ..FragmentNote::default() };
        cluster.client.submit(Route::of_label(&label), MarkDegraded(note), cluster.deadline(10)).await.unwrap();
        cluster.faults(2).stalled = true;
        cluster.heal().await;
        cluster.sleep(40).await;
        assert_eq!(cluster.group().await.disks, [1, 2, 3].map(DiskId), "the disk may recover");
        assert_eq!(cluster.disks_waiting_for(WaitReason::WritesRefused).await, [2]);
        cluster.sleep(MINUTE).await;
        assert_eq!((cluster.blobs_on(4).await.len(), cluster.endangered().await), (3, EndangeredBlobs::default()));
    });
}
