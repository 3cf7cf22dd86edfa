//! Uploads whose disks leave the cluster between staging and publishing.

use std::time::Duration;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_placement::limits::MAP_AGE_MAX;
use cairn_placement::{ClusterMap, MappedDiskState};
use cairn_test_cluster::key;
use cairn_types::{DiskId, Geometry};

use super::support::{BLOB, Cluster, body, on_cluster, put};
use crate::{ObjectError, ReadRequest, Staged};

/// Enough time for the gateway to fetch a changed cluster map.
const MAP_KNOWN_MS: u64 = 3_000;

fn set_states(map: &mut ClusterMap, count: usize, state: MappedDiskState) {
    map.disks.iter_mut().take(count).for_each(|disk| disk.state = state);
}

impl Cluster {
    async fn assert_refuses(&self, staged: &Staged) {
        let result = self.objects.put(&self.bucket, put("key"), staged).await;
        assert_eq!(result.err(), Some(ObjectError::StagedLost), "an unreadable body must not be published");
        let request = ReadRequest { key: key("key"), target: LookupTarget::Latest, body: BodyRange::From(0) };
        assert!(matches!(self.objects.open(&self.bucket, request).await, Err(ObjectError::NoSuchKey)));
    }
}

#[test]
pub(super) fn an_upload_fails_if_too_many_of_its_disks_were_removed() {
    for (nodes, removed) in [(1, 1), (2, 2), (4, 3), (6, 3)] {
        on_cluster(nodes, |cluster| async move {
            let staged = cluster.stage("key", &body(2 * BLOB, 1)).await.unwrap();
            cluster.change_map(|map| set_states(map, removed, MappedDiskState::Gone)).await;
            cluster.sleep(MAP_KNOWN_MS).await;
            cluster.assert_refuses(&staged).await;
        });
    }
}

#[test]
fn an_upload_succeeds_if_enough_of_its_disks_are_left() {
    on_cluster(6, |cluster| async move {
        let body = body(2 * BLOB, 2);
        let staged = cluster.stage("key", &body).await.unwrap();
        cluster.change_map(|map| set_states(map, 2, MappedDiskState::Gone)).await;
        cluster.set_down(|place| place < 2);
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.objects.put(&cluster.bucket, put("key"), &staged).await.unwrap();
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_slow_upload_fails_if_its_disk_is_dead_although_the_map_does_not_say_so_yet() {
    on_cluster(1, |cluster| async move {
        let staged = cluster.stage("key", &body(BLOB, 3)).await.unwrap();
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.set_down(|_| true);
        cluster.assert_refuses(&staged).await;
    });
}

#[test]
fn an_upload_fails_if_its_group_became_whole_without_its_blobs() {
    on_cluster(4, |cluster| async move {
        let staged = cluster.stage("key", &body(BLOB, 4)).await.unwrap();
        // Each place goes to a disk that has another fragment of the blob, but not the fragment of this place.
        let change = cluster.change_map(|map| {
            for group in &mut map.groups {
                group.disks.rotate_left(1);
                group.epoch = group.epoch.next();
            }
        });
        change.await;
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.assert_refuses(&staged).await;
    });
}

/// Drains the only disk, and makes its groups outdated.
fn abandon_the_only_disk(map: &mut ClusterMap) {
    set_states(map, 1, MappedDiskState::Draining);
    map.target.geometry = Geometry::new(1, 1).unwrap();
}

#[test]
fn an_upload_fails_if_a_drain_does_not_wait_for_its_group() {
    on_cluster(1, |cluster| async move {
        let staged = cluster.stage("key", &body(BLOB, 5)).await.unwrap();
        cluster.change_map(abandon_the_only_disk).await;
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.assert_refuses(&staged).await;
        assert!(cluster.fragments().await.iter().any(|(disk, _)| *disk == DiskId(1)), "the disk is still there");
    });
}

#[test]
fn an_upload_is_not_acknowledged_if_its_disk_was_drained_during_the_commit() {
    on_cluster(1, |cluster| async move {
        let staged = cluster.stage("key", &body(BLOB, 6)).await.unwrap();
        cluster.objects.refresh_placement().await.unwrap();
        cluster.change_map(abandon_the_only_disk).await;
        cluster.metadata_disk.set_latency(Duration::from_millis(500)..Duration::from_millis(501));
        let learning = async {
            cluster.sleep(100).await;
            cluster.objects.refresh_placement().await.unwrap();
        };
        let (result, ()) = futures::join!(cluster.objects.put(&cluster.bucket, put("key"), &staged), learning);
        assert_eq!(result.err(), Some(ObjectError::Unconfirmed));
    });
}

#[test]
fn an_old_map_is_looked_up_again_before_a_body_is_published() {
    on_cluster(1, |cluster| async move {
        // No task keeps this view up to date.
        let (client, context) = (cluster.objects.metadata().clone(), &cluster.context);
        let view = crate::placement_view::PlacementView::new(client, cluster.directory.clone());
        view.recent(context).await.unwrap();
        cluster.change_map(abandon_the_only_disk).await;
        assert!(!view.recent(context).await.unwrap().map().is_draining(DiskId(1)), "a recent map needs no lookup");
        context.clock.sleep(MAP_AGE_MAX).await;
        assert!(view.recent(context).await.unwrap().map().is_draining(DiskId(1)));
    });
}
