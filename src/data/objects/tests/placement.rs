//! The placement of blobs while disks are down.

use std::time::Duration;

use cairn_catalog::query::BodyRange;
use cairn_storage::FragmentServices;
use cairn_types::{DiskId, GIB, Geometry, MIB};

use super::support::{BLOB, Cluster, INLINE, Plan, body, on_cluster, on_cluster_with, put};
use crate::{BlobError, StageError};

async fn geometry_of(cluster: &Cluster, name: &str) -> Geometry {
    let read = cluster.open_from(name, BodyRange::From(0)).await;
    read.first_blob().expect("not inline").geometry
}

async fn degraded(cluster: &Cluster) -> u64 {
    cluster.objects.degraded_blobs().await.unwrap().values().sum()
}

#[test]
fn with_a_node_down_blobs_take_a_smaller_geometry_at_full_redundancy() {
    on_cluster(6, |cluster| async move {
        let body = body(2 * BLOB + 1, 20);
        cluster.put("before", &body).await;
        assert_eq!(geometry_of(&cluster, "before").await, Geometry::new(4, 2).unwrap());
        cluster.set_down(|place| place == 2);
        cluster.put("during", &body).await;
        assert_eq!(geometry_of(&cluster, "during").await.parity(), 2);
        assert_eq!(degraded(&cluster).await, 0);
        cluster.set_down(|place| place == 2 || place == 4);
        cluster.put("later", &body).await;
        assert_eq!(degraded(&cluster).await, 0);
        for name in ["before", "during", "later"] {
            assert!(cluster.get(name).await.unwrap() == body, "{name}");
        }
    });
}

#[test]
fn a_disk_that_refuses_a_short_fragment_sends_the_blob_elsewhere() {
    on_cluster(6, |cluster| async move {
        cluster.nodes.iter().for_each(|node| node.faults.lock().reserves_nothing = true);
        let body = body(2 * BLOB + 1, 29);
        cluster.put("before", &body).await;
        assert_eq!(geometry_of(&cluster, "before").await, Geometry::new(4, 2).unwrap());
        cluster.set_down(|place| place == 2);
        cluster.put("during", &body).await;
        assert_eq!(degraded(&cluster).await, 0);
        assert!(cluster.get("during").await.unwrap() == body);
    });
}

#[test]
fn below_the_floor_nothing_is_staged() {
    on_cluster(6, |cluster| async move {
        cluster.set_down(|place| place < 4);
        let failed = cluster.stage("key", &body(BLOB, 21)).await.err();
        let expected = matches!(failed, Some(StageError::Blob(BlobError::BelowFloor { .. } | BlobError::NoPlacement)));
        assert!(expected, "{failed:?}");
        // Inline bodies need no disk.
        cluster.put("small", b"small").await;
        cluster.set_down(|_| false);
        cluster.sleep(5_000).await;
        cluster.put("key", &body(BLOB, 21)).await;
    });
}

#[test]
fn a_blob_moves_to_another_group_if_its_puts_fail() {
    on_cluster(6, |cluster| async move {
        for node in &cluster.nodes[..2] {
            node.faults.lock().puts_fail = true;
        }
        let body = body(3 * BLOB + 5, 22);
        cluster.put("key", &body).await;
        for node in &cluster.nodes[..2] {
            node.faults.lock().down = true;
        }
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_late_fragment_is_published_as_missing_and_cleared_when_it_comes() {
    on_cluster(6, |cluster| async move {
        cluster.nodes[3].faults.lock().put_delay = Duration::from_secs(3);
        let body = body(BLOB, 23);
        let began = cluster.context.clock.now();
        cluster.put("key", &body).await;
        assert!(cluster.context.clock.now() - began < Duration::from_secs(2));
        assert_eq!(degraded(&cluster).await, 1);
        assert!(cluster.get("key").await.unwrap() == body);
        cluster.sleep(10_000).await;
        assert_eq!(degraded(&cluster).await, 0);
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn late_fragments_hold_no_memory_while_the_body_goes_on() {
    let plan = Plan { stage_bytes: 4 * 6 * 64 * 1024, ..Plan::of(6) };
    on_cluster_with(plan, |cluster| async move {
        cluster.nodes[3].faults.lock().put_delay = Duration::from_secs(2);
        let body = body(12 * BLOB, 28);
        cluster.put("key", &body).await;
        cluster.nodes[3].faults.lock().put_delay = Duration::ZERO;
        cluster.sleep(10_000).await;
        assert_eq!(degraded(&cluster).await, 0);
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_fragment_that_never_comes_is_given_up_and_its_disk_is_avoided() {
    on_cluster(6, |cluster| async move {
        cluster.nodes[3].faults.lock().put_delay = Duration::from_secs(3_000);
        let before = cluster.objects.0.stage_budget.free_bytes();
        cluster.put("key", &body(BLOB, 27)).await;
        assert_eq!(degraded(&cluster).await, 1);
        cluster.sleep(6_000).await;
        assert_eq!(degraded(&cluster).await, 1);
        assert_eq!(cluster.objects.0.stage_budget.free_bytes(), before);
        assert!(!cluster.directory.is_up(DiskId(4)));
    });
}

#[test]
fn a_late_fragment_of_a_body_that_was_given_up_changes_nothing() {
    on_cluster(6, |cluster| async move {
        cluster.nodes[3].faults.lock().put_delay = Duration::from_secs(3);
        let staged = cluster.stage("key", &body(BLOB, 24)).await.unwrap();
        drop(staged);
        cluster.sleep(10_000).await;
        assert_eq!(degraded(&cluster).await, 0);
    });
}

#[test]
fn one_node_of_three_down_does_not_stop_writes() {
    on_cluster(3, |cluster| async move {
        let body = body(BLOB + 9, 25);
        cluster.set_down(|place| place == 0);
        cluster.put("key", &body).await;
        assert_ne!(degraded(&cluster).await, 0, "there is no smaller geometry than 1+2");
        cluster.set_down(|place| place == 1);
        cluster.forget_failures();
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_cluster_of_one_disk_stores_and_reads() {
    on_cluster(1, |cluster| async move {
        let body = body(2 * BLOB + 3, 26);
        cluster.put("key", &body).await;
        assert!(cluster.get("key").await.unwrap() == body);
        let staged = cluster.stage("other", &body).await.unwrap();
        cluster.objects.put(&cluster.bucket, put("other"), &staged).await.unwrap();
        assert!(cluster.get("other").await.unwrap() == body);
    });
}

#[test]
fn a_disk_that_turns_out_to_be_full_sends_the_blob_elsewhere() {
    on_cluster(6, |cluster| async move {
        cluster.nodes[2].device.set_capacity(4 * MIB);
        cluster.put("a", &body(8 * BLOB, 1)).await;
        assert_eq!(degraded(&cluster).await, 0);
    });
}

#[test]
fn writes_prefer_disks_with_free_space() {
    on_cluster(11, |cluster| async move {
        cluster.nodes.iter().for_each(|node| node.device.set_capacity(GIB));
        cluster.nodes[0].device.mount().create("other data", GIB / 2).await.unwrap();
        cluster.objects.refresh_placement().await.unwrap();
        cluster.directory.watch();
        for number in 0..200 {
            cluster.put(&number.to_string(), &body(INLINE + 1, 1)).await;
        }
        let puts: Vec<u64> = cluster.nodes.iter().map(|node| node.calls.lock().puts).collect();
        assert!(puts[1..].iter().all(|others| 4 * puts[0] < 3 * others), "{puts:?}");
    });
}
