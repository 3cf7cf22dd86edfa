//! Versions move between pools. Disks 1 to 6 form the default pool, and disks 7 to 10 that of `STANDARD_IA`.

use cairn_catalog::command::{ClassChange, Decision, HeadPosition};
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::reply::ActionOutcome;
use cairn_catalog::rows::BlobPlace;
use cairn_placement::{ClassRequest, ClusterMap, Narrowing};
use cairn_types::s3::StorageClass::{Standard, StandardIa};
use cairn_types::{DiskId, Geometry, UnixMillis};

use super::support::{BLOB, Cluster, body, on_cluster, pieces};
use crate::{DueTransition, StageTarget, TransitionError};

const HOT: [u64; 6] = [1, 2, 3, 4, 5, 6];
const COLD: [u64; 4] = [7, 8, 9, 10];

fn stored() -> Vec<u8> {
    body(2 * BLOB + 5, 7)
}

/// Runs a test on a cluster with two pools, in which the `STANDARD` object "key" has three blobs.
fn on_two_pools<F: Future<Output = ()>>(test: impl FnOnce(Cluster) -> F) {
    on_cluster(10, |cluster| async move {
        let shards = cluster.client.shard_map(cluster.deadline()).await.unwrap();
        cluster.client.raise_format(&shards, LIFECYCLE_FORMAT, cluster.deadline()).await.unwrap();
        let split = |map: &mut ClusterMap| {
            map.label_disks(&COLD.map(DiskId), "hdd", Narrowing::Refused).unwrap();
            let pool = ClassRequest::Pool { label: "hdd".into(), geometry: Geometry::new(3, 1).ok() };
            map.set_class(StandardIa, pool, None).unwrap();
        };
        cluster.change_map(split).await;
        cluster.objects.refresh_placement().await.unwrap();
        cluster.put("key", &stored()).await;
        test(cluster).await;
    });
}

async fn to_cold(cluster: &Cluster, name: &str) -> ClassChange {
    let found = cluster.open(name).await;
    let position = HeadPosition { latest: found.version().order, ..HeadPosition::default() };
    let scope = cluster.bucket.key_scope(&cluster.target(name, None).key);
    ClassChange { decision: Decision::on(scope, found.version(), position, UnixMillis(0)), class: StandardIa }
}

async fn transition(cluster: &Cluster, change: ClassChange) -> Result<ActionOutcome, TransitionError> {
    cluster.objects.transition(&mut DueTransition::new((&cluster.bucket).into(), change, None)).await
}

async fn blobs(cluster: &Cluster) -> Vec<BlobPlace> {
    cluster.open("key").await.blobs().to_vec()
}

/// Checks the object's bytes, and that exactly `disks` have fragments of its blobs.
async fn assert_on(cluster: &Cluster, disks: &[u64]) {
    let fragments = cluster.fragments().await;
    for blob in blobs(cluster).await {
        let holders = fragments.iter().filter(|(_, found)| found.id.blob == blob.blob).map(|(disk, _)| disk.0);
        assert_eq!(holders.collect::<Vec<_>>(), disks);
    }
    assert!(cluster.get("key").await.unwrap() == stored());
}

#[test]
fn a_transition_goes_on_after_a_crash_and_changes_only_blobs_and_class() {
    on_two_pools(|cluster| async move {
        assert_on(&cluster, &HOT).await;
        let (before, change) = (cluster.open("key").await.version().clone(), to_cold(&cluster, "key").await);
        let label = cluster.fragments().await.remove(0).1.label;
        let first = cluster.objects.reencode_as(&label, &blobs(&cluster).await[0], StandardIa, None).await.unwrap();

        assert_eq!(transition(&cluster, change.clone()).await, Ok(ActionOutcome::Moved));
        assert_on(&cluster, &COLD).await;
        let (after, moved) = (cluster.open("key").await.version().clone(), blobs(&cluster).await);
        assert_eq!((after.meta.class, after.order, after.facts), (StandardIa, before.order, before.facts));
        assert_eq!(moved[0], first, "no blob moves twice");

        assert_eq!(transition(&cluster, change).await, Ok(ActionOutcome::Changed));
        assert_eq!(blobs(&cluster).await, moved);
        cluster.objects.reencode(&label, &first).await.unwrap();
        assert_on(&cluster, &COLD).await;
    });
}

#[test]
fn blobs_return_if_the_shard_refuses_the_new_class() {
    on_two_pools(|cluster| async move {
        let mut change = to_cold(&cluster, "key").await;
        change.decision.due = UnixMillis(u64::MAX);
        assert_eq!(transition(&cluster, change).await, Ok(ActionOutcome::NotDue));
        assert_on(&cluster, &HOT).await;
    });
}

#[test]
fn a_newer_object_is_not_moved_in_place_of_an_overwritten_one() {
    on_two_pools(|cluster| async move {
        let change = to_cold(&cluster, "key").await;
        cluster.put("key", &stored()).await;
        assert_eq!(transition(&cluster, change).await, Ok(ActionOutcome::Changed));
        assert!(cluster.fragments().await.iter().all(|(disk, _)| HOT.contains(&disk.0)));
    });
}

#[test]
fn a_pool_that_is_down_refuses_writes_and_transitions_of_all_but_inline_bodies() {
    on_two_pools(|cluster| async move {
        cluster.set_down(|place| place >= HOT.len());
        let target = StageTarget { class: StandardIa, ..cluster.target("new", None) };
        assert!(cluster.objects.stage(target, pieces(&stored())).await.is_err());
        assert!(transition(&cluster, to_cold(&cluster, "key").await).await.is_err());
        assert_eq!(cluster.open("key").await.version().meta.class, Standard);
        assert_eq!(cluster.fragments().await.len(), 3 * HOT.len(), "nothing has spilled");

        cluster.put("small", b"inline").await;
        let change = to_cold(&cluster, "small").await;
        assert_eq!(transition(&cluster, change).await, Ok(ActionOutcome::Moved));
    });
}
