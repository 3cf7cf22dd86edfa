//! Tests of the garbage collection that runs in background tasks.

use std::sync::Arc;
use std::time::Duration;

use cairn_jobs::{Runner, Seat};
use cairn_placement::MappedDiskState;
use cairn_storage::FragmentServices;
use cairn_test_cluster::set_map;
use cairn_types::{Epoch, NodeId};

use super::support::{cluster_map, on_cluster, start_sweep};
use crate::sweep::OwnDisks;
use crate::{Collector, CollectorSettings};

#[test]
fn only_the_oldest_session_collects_and_the_next_one_takes_over() {
    on_cluster(22, |cluster| async move {
        let younger = cluster.another_session().await;
        let job = cluster.collector.garbage_job();
        Runner::new(cluster.client.clone()).start(&cluster.context.tasks, Seat::Gateway(younger), job);
        cluster.put("gone", 1).await;
        cluster.delete("gone").await;
        cluster.sleep(600).await;
        assert_eq!(cluster.fragments().await, 3);
        cluster.session.close(cluster.deadline(10)).await.unwrap();
        cluster.sleep(600).await;
        assert_eq!(cluster.fragments().await, 0);
    });
}

#[test]
fn a_node_sweeps_all_of_its_disks_in_every_round_and_no_others() {
    on_cluster(23, |cluster| async move {
        let mut map = cluster_map();
        map.disks[1].node = NodeId(1);
        set_map(&cluster.client, Epoch(1), map).await;
        let settings = CollectorSettings { sweep_interval: Duration::from_secs(60), ..CollectorSettings::default() };
        let services = Arc::clone(&cluster.disks) as Arc<dyn FragmentServices>;
        let collector = Collector::new(cluster.context.clone(), cluster.client.clone(), services, settings);
        start_sweep(&collector, NodeId(1));
        for round in 1..=2 {
            let writer = cluster.another_session().await;
            drop(cluster.stage(&writer, "never published", 1).await);
            writer.close(cluster.deadline(10)).await.unwrap();
            cluster.sleep(120).await;
            assert_eq!((cluster.fragments().await, cluster.blobs_on(3).await.len()), (round, round));
        }
    });
}

#[test]
fn the_only_disk_is_swept_again_only_while_it_changes_or_has_undecided_fragments() {
    on_cluster(24, |cluster| async move {
        let mut map = cluster_map();
        map.disks[1..].iter_mut().for_each(|disk| disk.state = MappedDiskState::Fenced);
        set_map(&cluster.client, Epoch(1), map).await;
        let settings = CollectorSettings { sweep_interval: Duration::ZERO, ..CollectorSettings::default() };
        let services = Arc::clone(&cluster.disks) as Arc<dyn FragmentServices>;
        let collector = Collector::new(cluster.context.clone(), cluster.client.clone(), services, settings);
        let mut disks = OwnDisks::new(NodeId(1));
        let mut sweep = async || collector.sweep_turn(&mut disks).await.fragments_swept;
        cluster.put("kept", 1).await;
        assert_eq!([sweep().await, sweep().await], [1, 0]);

        let writer = cluster.another_session().await;
        let staged = cluster.stage(&writer, "never published", 1).await;
        assert_eq!([sweep().await, sweep().await], [2, 2]);
        drop(staged);
        writer.close(cluster.deadline(10)).await.unwrap();
        cluster.sleep(10).await;
        assert_eq!([sweep().await, sweep().await, sweep().await], [2, 1, 0]);
        assert_eq!(cluster.blobs_on(1).await.len(), 1);
    });
}
