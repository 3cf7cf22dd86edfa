//! Tests of garbage collection while disks are down, busy or unresponsive, or the metadata is unavailable.

use std::sync::Arc;

use cairn_catalog::command::{CommandBody, ReplaceBlob};
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::{Directory, MetadataClient};
use cairn_placement::ClusterMap;
use cairn_storage::{FragmentServices, StorageError};
use cairn_test_cluster::set_map;
use cairn_types::{DiskId, Epoch, GroupId, ShardId};

use super::support::{cluster_map, on_cluster};
use crate::{CollectError, Collector, CollectorSettings, DiskStep, ShardStep};

#[test]
fn a_disk_that_is_down_delays_nothing_and_is_swept_when_it_is_back() {
    on_cluster(11, |cluster| async move {
        cluster.put("kept", 1).await;
        cluster.put("gone", 2).await;
        cluster.delete("gone").await;
        cluster.session.raise_floors(cluster.deadline(10)).await.unwrap();
        cluster.faults(2).down = true;
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.fragments_deleted), (1, 4));
        assert_eq!(collected.disks_down, [DiskId(2)].into());
        assert!(collected.is_complete(), "{collected:?}");
        assert_eq!(cluster.garbage().await.0, 0);

        cluster.clear_faults(2);
        assert_eq!(cluster.blobs_on(2).await.len(), 3);
        assert_eq!(cluster.collect().await.orphans_deleted, 2);
        assert_eq!(cluster.fragments().await, 3);
    });
}

#[test]
fn a_replaced_blob_is_collected_also_from_a_disk_that_was_down() {
    on_cluster(23, |cluster| async move {
        let staged = cluster.stage(&cluster.session, "a", 2).await;
        cluster.publish("a", &staged.run).await;
        let (label, old) = (cluster.label("a", staged.run.run.0), &staged.run.blobs[0]);
        let ticket = cluster.session.next_blob();
        for disk in 1..=3 {
            cluster.put_fragment(&label, ticket.blob(), disk).await;
        }
        let new = BlobPlace { blob: ticket.blob(), ..old.clone() };
        let replace = ReplaceBlob { label, old: old.blob, new, ..ReplaceBlob::default() };
        cluster.submit("a", CommandBody::ReplaceBlob(Box::new(replace))).await;
        drop((staged.tickets, ticket));
        cluster.session.raise_floors(cluster.deadline(10)).await.unwrap();
        cluster.faults(2).down = true;
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.fragments_deleted, collected.orphans_deleted), (1, 2, 0));

        cluster.clear_faults(2);
        assert_eq!(cluster.collect().await.orphans_deleted, 1);
        assert_eq!(cluster.fragments().await, 2 * 3, "the new blob and the other one stay");
    });
}

#[test]
fn a_disk_that_does_not_answer_counts_as_down() {
    on_cluster(12, |cluster| async move {
        cluster.put("gone", 1).await;
        cluster.delete("gone").await;
        cluster.faults(3).deletes_hang = true;
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.disks_down), (1, [DiskId(3)].into()));
    });
}

#[test]
fn a_run_keeps_its_row_until_a_busy_disk_has_deleted_its_fragments() {
    on_cluster(13, |cluster| async move {
        cluster.put("gone", 1).await;
        cluster.delete("gone").await;
        cluster.faults(1).deletes_are_busy = true;
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.runs_kept), (0, 1));
        let busy = CollectError::Disk { disk: DiskId(1), step: DiskStep::Delete, source: StorageError::Busy };
        assert_eq!(collected.failed, [busy]);
        assert_eq!(cluster.garbage().await.0, 1);

        cluster.clear_faults(1);
        assert_eq!(cluster.collect().await.runs, 1);
        assert_eq!((cluster.fragments().await, cluster.garbage().await.0), (0, 0));
    });
}

#[test]
fn garbage_is_kept_while_the_oldest_open_reads_are_unknown() {
    on_cluster(15, |cluster| async move {
        cluster.put("gone", 1).await;
        cluster.delete("gone").await;
        // The collector must know the oldest read that any session still has open. A new leader knows this only after
        // one full session lease (30 seconds), and the deadline here is shorter.
        let collected = cluster.collector.collect_once(cluster.deadline(20)).await;
        assert_eq!(collected.runs, 0);
        assert!(matches!(collected.failed[..], [CollectError::OldestReads(_), ..]), "{collected:?}");
    });
}

#[test]
fn a_run_whose_group_is_not_on_the_map_stays() {
    on_cluster(16, |cluster| async move {
        let mut staged = cluster.stage(&cluster.session, "odd", 1).await;
        staged.run.blobs[0].group = GroupId(9);
        cluster.publish("odd", &staged.run).await;
        cluster.delete("odd").await;
        cluster.put("gone", 1).await;
        cluster.delete("gone").await;
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.runs_kept), (1, 1));
        assert_eq!(collected.failed, [CollectError::UnknownGroup { group: GroupId(9), epoch: Epoch(1) }]);
    });
}

#[test]
fn a_run_whose_group_was_lost_in_a_recovery_is_collected() {
    on_cluster(16, |cluster| async move {
        let mut staged = cluster.stage(&cluster.session, "odd", 1).await;
        staged.run.blobs[0].group = GroupId(9);
        cluster.publish("odd", &staged.run).await;
        cluster.delete("odd").await;
        let recover = |map: &mut cairn_placement::ClusterMap| {
            map.restored_epoch = Epoch(1_000);
            Ok::<_, cairn_metadata::MetadataError>(())
        };
        crate::change_map(&cluster.client, cluster.deadline(60), recover).await.unwrap();
        let collected = cluster.collect().await;
        assert_eq!((collected.runs, collected.runs_kept, collected.failed), (1, 0, vec![]));
    });
}

#[test]
fn without_maps_nothing_is_done() {
    on_cluster(17, |cluster| async move {
        let nobody = MetadataClient::new(cluster.context.clone(), Directory::new());
        let services = Arc::clone(&cluster.disks) as Arc<dyn FragmentServices>;
        let collector = Collector::new(cluster.context.clone(), nobody, services, CollectorSettings::default());
        let collected = collector.collect_once(cluster.deadline(60)).await;
        assert!(matches!(collected.failed[..], [CollectError::Maps(_)]), "{collected:?}");
    });
}

#[test]
fn a_fenced_disk_and_one_that_is_gone_are_left_alone() {
    on_cluster(18, |cluster| async move {
        let staged = cluster.stage(&cluster.session, "a", 1).await;
        drop(staged);
        cluster.session.raise_floors(cluster.deadline(10)).await.unwrap();
        let mut map = ClusterMap { epoch: Epoch(2), ..cluster_map() };
        map.disks[0].state = cairn_placement::MappedDiskState::Fenced;
        map.disks[1].state = cairn_placement::MappedDiskState::Gone;
        set_map(&cluster.client, Epoch(1), map).await;
        let collected = cluster.collect().await;
        assert_eq!((collected.fragments_swept, collected.orphans_deleted), (1, 1));
        assert_eq!(cluster.fragments().await, 2);
    });
}

#[test]
fn failures_name_the_step_and_the_shard_or_disk() {
    let source = cairn_metadata::MetadataError::Busy { shard: ShardId(3) };
    let shard = CollectError::Shard { shard: ShardId(3), step: ShardStep::Unroll, source };
    assert_eq!(
        shard.to_string(),
        "could not split a deleted upload or bucket into smaller pieces of garbage in shard s3"
    );
    let disk = CollectError::Disk { disk: DiskId(2), step: DiskStep::List, source: StorageError::Corrupt };
    assert_eq!(disk.to_string(), "could not list fragments on disk d2");
    use cairn_types::{ErrorKind, HasKind};
    assert_eq!((shard.kind(), disk.kind()), (ErrorKind::Busy, ErrorKind::Corrupt));
}
