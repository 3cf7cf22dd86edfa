//! Tests of steps that begin under one cluster map and end under another. The tests act as the healer.

use std::sync::Arc;
use std::time::Duration;

use cairn_metadata::PlaceName;
use cairn_placement::{ClusterMap, MappedDisk, MappedDiskState, MappedNode, PlacementGroup};
use cairn_runtime::OnExit;
use cairn_storage::{FragmentService, FragmentServices};
use cairn_types::{DiskId, Epoch, FragmentId, FragmentIndex, GroupId, NodeId};

use super::support::{Cluster, on_cluster_of, three_copies};
use crate::Filler;

fn place(number: u8) -> FragmentIndex {
    three_copies().index(number).unwrap()
}

fn add_disks(map: &mut ClusterMap) {
    for number in 4..=6 {
        map.put_node(MappedNode { id: NodeId(number), ..MappedNode::default() });
        map.put_disk(MappedDisk { id: DiskId(number), node: NodeId(number), ..MappedDisk::default() });
    }
}

impl Cluster {
    /// Copies the fragments of the object "a" in a place to the disk `to`, and declares the place whole there.
    async fn move_whole(&self, index: FragmentIndex, to: u64) {
        let blobs = self.blobs_on(u64::from(index.get()) + 1).await;
        for blob in &blobs {
            self.try_put_at(&self.label("a", blobs[0]), *blob, index, DiskId(to)).await.unwrap();
        }
        self.edit_map(|map| {
            let group = &mut map.groups[0];
            group.give_place(index, DiskId(to));
            group.finish_place(index, group.epoch);
        })
        .await;
    }

    /// Gives node 4 one place to fill, and waits until the node reports the place as whole.
    async fn have_filled(&self, name: PlaceName) {
        let (board, latest) = (self.metadata.health_board(), self.deadline(60));
        board.set_work(board.reports().unwrap().term, [(NodeId(4), vec![name])].into());
        while board.reports().unwrap().nodes.get(&NodeId(4)).is_none_or(|last| last.report.whole != [name]) {
            assert!(self.context.clock.now() < latest, "{name:?} does not become whole");
            self.context.clock.sleep(Duration::from_millis(100)).await;
        }
    }
}

#[test]
fn a_place_is_not_whole_because_the_disks_of_an_old_map_are_empty() {
    on_cluster_of(6, 101, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.faults(2).down = true;
        cluster
            .edit_map(|map| {
                add_disks(map);
                map.disks[1].state = MappedDiskState::Gone;
                map.groups[0].give_place(place(1), DiskId(4));
                map.put_group(PlacementGroup { id: GroupId(2), ..map.groups[0].clone() });
            })
            .await;
        let services = Arc::clone(&cluster.disks) as Arc<dyn FragmentServices>;
        let local = Arc::clone(cluster.node(DiskId(4))) as Arc<dyn FragmentService>;
        Filler::new(cluster.context.clone(), cluster.client.clone(), services, NodeId(4), local).start();
        // The filler keeps the map with which it has filled the empty group 2.
        cluster.have_filled(PlaceName { group: GroupId(2), index: 1, since: Epoch(2) }).await;
        cluster.move_whole(place(0), 5).await;
        cluster.move_whole(place(2), 6).await;
        for (disk, index) in [(1, place(0)), (3, place(2))] {
            let ids = cluster.blobs_on(disk).await.into_iter().map(|blob| FragmentId::new(blob, index)).collect();
            cluster.node(DiskId(disk)).delete(DiskId(disk), ids, cluster.deadline(10)).await.unwrap();
        }
        cluster.have_filled(PlaceName { group: GroupId(1), index: 1, since: Epoch(2) }).await;
        assert_eq!(cluster.blobs_on(4).await.len(), 5);
    });
}

#[test]
fn a_late_delete_of_the_sweep_spares_a_place_that_has_returned() {
    on_cluster_of(6, 102, |cluster| async move {
        cluster.put("a", 5).await;
        cluster.edit_map(add_disks).await;
        cluster.move_whole(place(1), 4).await;
        cluster.faults(2).delete_delay = Duration::from_secs(9);
        let (collector, deadline) = (cluster.collector.clone(), cluster.deadline(60));
        let sweep = async move { collector.collect_once(deadline).await };
        let sweep = cluster.context.tasks.spawn("sweep", OnExit::Ignore, sweep);
        while cluster.node(DiskId(2)).calls.lock().moved_deletes == 0 {
            assert!(cluster.context.clock.now() < deadline, "the sweep does not delete the moved copies");
            cluster.context.clock.sleep(Duration::from_millis(10)).await;
        }
        cluster.edit_map(|map| assert!(map.groups[0].give_place(place(1), DiskId(2)))).await;
        // A filler begins with this call. It then finds all fragments on the disk.
        let epochs = vec![(GroupId(1), cluster.group().await.epoch)];
        cluster.node(DiskId(2)).raise_epochs(DiskId(2), epochs, deadline).await.unwrap();
        let collected = sweep.await.unwrap();
        assert_eq!(cluster.blobs_on(2).await.len(), 5);
        assert_eq!((collected.orphans_deleted, collected.failures), (0, 0));
    });
}
