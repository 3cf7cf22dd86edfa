//! Tests that lost fragments are rebuilt. The healer decides which disk gets each place of a placement group, and the
//! storage nodes fill those places with fragments.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{CommandBody, HoldNode, RegisterDisk, RegisterNode};
use cairn_catalog::rows::{DiskState, NodeProfile};
use cairn_metadata::{EndangeredBlobs, Health, Notice, Redundancy, Route};
use cairn_placement::PlacementGroup;
use cairn_storage::{FragmentService, FragmentServices};
use cairn_test_cluster::cluster_id;
use cairn_types::{DiskId, GroupId, NodeId, UnixMillis};

use super::support::{Cluster, on_cluster};
use crate::{Filler, Healer, HealerSettings};

pub(super) const MINUTE: u64 = 60;

/// Id of the storage node with the disk `number`. The metadata node is node 1.
pub(super) fn node_of(number: u64) -> NodeId {
    NodeId(10 + number)
}

impl Cluster {
    /// Registers four storage nodes with a disk each, and starts their fillers and the healer. The fourth disk is in no
    /// placement group, so it can replace another disk.
    pub(super) async fn heal(&self) {
        for number in 1..=self.nodes.len() as u64 {
            self.register(number).await;
            let services = Arc::clone(&self.disks) as Arc<dyn FragmentServices>;
            let local = Arc::clone(self.node(DiskId(number))) as Arc<dyn FragmentService>;
            Filler::new(self.context.clone(), self.client.clone(), services, node_of(number), local).start();
        }
        let board = self.metadata.health_board();
        let leading_board = Box::new(move || Some(Arc::clone(&board)));
        let settings = HealerSettings::default();
        Healer::new(self.context.clone(), self.client.clone(), leading_board, settings).start();
    }

    async fn register(&self, number: u64) {
        let (cluster, claim) = (cluster_id(1), Bytes::from(format!("storage {number}")));
        let profile = NodeProfile { roles: vec!["storage".into()], ..NodeProfile::default() };
        let node = RegisterNode { cluster, claim, node: node_of(number), profile, ..RegisterNode::default() };
        self.client.submit(Route::ROOT, CommandBody::RegisterNode(Box::new(node)), self.deadline(10)).await.unwrap();
        let disk = RegisterDisk {
            cluster,
            claim: Bytes::from(format!("disk {number}")),
            disk: DiskId(number),
            node: node_of(number),
            capacity: 1 << 40,
            ..RegisterDisk::default()
        };
        self.client.submit(Route::ROOT, CommandBody::RegisterDisk(Box::new(disk)), self.deadline(10)).await.unwrap();
    }

    pub(super) async fn health(&self) -> Health {
        self.client.health(self.deadline(10)).await.unwrap()
    }

    pub(super) async fn endangered(&self) -> EndangeredBlobs {
        match self.health().await.redundancy {
            Redundancy::Known(endangered) => endangered,
            Redundancy::Unknown(silent) => panic!("shards did not answer: {silent:?}"),
        }
    }

    pub(super) async fn group(&self) -> PlacementGroup {
        let (_, map) = self.client.cluster_map(self.deadline(10)).await.unwrap().unwrap();
        map.group(GroupId(1)).unwrap().clone()
    }
}

#[test]
fn a_disk_that_is_away_for_long_is_rebuilt_on_another_one() {
    on_cluster(1, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.put("b", 70).await;
        cluster.heal().await;
        cluster.sleep(20).await;
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
        let health = cluster.health().await;
        assert_eq!((health.fewest_voters, health.notices), (Some(1), Vec::new()), "there is one metadata node");

        cluster.faults(2).down = true;
        cluster.sleep(10).await;
        let after_the_failure = cluster.endangered().await;
        assert_eq!(after_the_failure.by_spare_fragments, [(1, 73)].into(), "each blob can lose one more fragment");
        cluster.sleep(10 * MINUTE).await;
        assert!(cluster.group().await.disks.contains(&DiskId(2)), "the disk may come back");
        cluster.sleep(10 * MINUTE).await;
        let group = cluster.group().await;
        assert_eq!((&group.disks[..], group.filling.len()), (&[DiskId(1), DiskId(4), DiskId(3)][..], 0));
        assert_eq!(cluster.blobs_on(4).await, cluster.blobs_on(1).await);
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
    });
}

#[test]
fn the_summary_reports_a_rebuild_as_finished_only_after_the_map_is_stored() {
    on_cluster(70, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.heal().await;
        cluster.remove_disk(2).await;
        cluster.metadata_disk.set_latency(Duration::from_millis(100)..Duration::from_millis(101));
        let (board, deadline) = (cluster.metadata.health_board(), cluster.deadline(MINUTE));
        let healed = Redundancy::Known(EndangeredBlobs::default());
        while !board.health().is_ok_and(|health| health.redundancy == healed) {
            assert!(cluster.context.clock.now() < deadline, "the rebuild does not finish");
            cluster.context.clock.sleep(Duration::from_millis(10)).await;
        }
        let group = cluster.group().await;
        assert_eq!((group.disks[1], group.filling), (DiskId(4), Vec::new()));
    });
}

#[test]
fn a_disk_that_returns_catches_up_and_the_catalog_is_told() {
    on_cluster(2, |cluster| async move {
        cluster.heal().await;
        cluster.faults(2).down = true;
        let staged = cluster.stage_but(&cluster.session, "missed", 5, Some(2)).await;
        cluster.publish("missed", &staged.run).await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.degraded().await, 5);
        cluster.clear_faults(2);
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.blobs_on(2).await, cluster.blobs_on(1).await);
        assert_eq!(cluster.degraded().await, 0);
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
    });
}

#[test]
fn only_copies_that_another_disk_took_over_are_deleted() {
    on_cluster(3, |cluster| async move {
        cluster.put("a", 10).await;
        cluster.heal().await;
        cluster.faults(2).down = true;
        cluster.sleep(20 * MINUTE).await;
        cluster.clear_faults(2);
        assert_eq!(cluster.blobs_on(2).await.len(), 10);
        cluster.collect().await;
        assert_eq!(cluster.blobs_on(2).await.len(), 0, "disk 4 has them");
        for disk in [1, 3, 4] {
            assert_eq!(cluster.blobs_on(disk).await.len(), 10);
        }
    });
}

#[test]
fn a_removed_disk_is_rebuilt_at_once() {
    on_cluster(4, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.heal().await;
        cluster.remove_disk(2).await;
        cluster.sleep(20).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3);
    });
}

#[test]
fn a_missing_disk_is_not_waited_for_if_a_blob_can_lose_no_more() {
    on_cluster(5, |cluster| async move {
        let staged = cluster.stage_but(&cluster.session, "a", 3, Some(3)).await;
        cluster.publish("a", &staged.run).await;
        cluster.faults(2).down = true;
        cluster.heal().await;
        cluster.sleep(30).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3);
    });
}

#[test]
fn nothing_moves_while_more_than_a_third_of_the_disks_are_missing() {
    on_cluster(6, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.faults(2).down = true;
        cluster.faults(3).down = true;
        cluster.heal().await;
        cluster.sleep(MINUTE).await;
        assert_eq!(cluster.endangered().await.by_spare_fragments, [(0, 3)].into());
        assert_eq!(cluster.group().await.disks, [1, 2, 3].map(DiskId));
        let notices = cluster.health().await.notices;
        assert!(matches!(&notices[..], [Notice::TooManyMissing(notice)] if notice.missing == 2), "{notices:?}");
    });
}

#[test]
fn a_fenced_disk_is_emptied_unless_it_takes_writes_again_in_time() {
    on_cluster(7, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.heal().await;
        for (fenced, minutes) in [(true, 2), (false, 1), (true, 14)] {
            cluster.faults(2).fenced = fenced;
            cluster.sleep(minutes * MINUTE).await;
            assert_eq!(cluster.group().await.disks, [1, 2, 3].map(DiskId));
            let shown = cluster.health().await.disks.into_iter().find(|disk| disk.disk == DiskId(2)).unwrap().state;
            assert_eq!(shown, if fenced { DiskState::Fenced } else { DiskState::Active });
        }
        assert_eq!(cluster.endangered().await, EndangeredBlobs::default(), "a fenced disk serves reads");
        cluster.sleep(2 * MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3);
    });
}

#[test]
fn a_device_that_hangs_is_shown_within_ten_seconds() {
    on_cluster(8, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.heal().await;
        let device = &cluster.node(DiskId(2)).device;
        // The node reports on its disks at fixed intervals. Each hang begins at a different moment of that interval.
        for round in 0..8 {
            cluster.context.clock.sleep(Duration::from_millis(20_000 + 300 * round)).await;
            assert_eq!(cluster.endangered().await, EndangeredBlobs::default());
            device.set_latency(Duration::from_secs(15)..Duration::from_secs(16));
            cluster.sleep(10).await;
            assert_eq!(cluster.endangered().await.by_spare_fragments, [(1, 3)].into(), "round {round}");
            let hanging = cluster.health().await.disks.into_iter().filter(|disk| disk.hangs_briefly);
            assert!(hanging.map(|disk| disk.disk).eq([DiskId(2)]), "`disk remove` relies on this flag");
            device.set_latency(Duration::ZERO..Duration::from_millis(1));
        }
    });
}

#[test]
fn the_disks_of_a_held_node_are_rebuilt_only_after_the_hold() {
    on_cluster(9, |cluster| async move {
        cluster.put("a", 3).await;
        cluster.heal().await;
        let until = UnixMillis(cluster.context.clock.wall().0 + 20 * MINUTE * 1_000);
        let hold = CommandBody::HoldNode(HoldNode { node: node_of(2), until });
        cluster.client.submit(Route::ROOT, hold, cluster.deadline(10)).await.unwrap();
        cluster.faults(2).down = true;
        cluster.sleep(19 * MINUTE).await;
        assert_eq!(cluster.group().await.disks, [1, 2, 3].map(DiskId));
        cluster.sleep(2 * MINUTE).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 3);
    });
}
