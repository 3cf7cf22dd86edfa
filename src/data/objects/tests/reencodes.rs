//! Blobs are re-encoded while their objects are read, overwritten and deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::rows::BlobPlace;
use cairn_placement::MappedDisk;
use cairn_storage::FragmentService;
use cairn_types::{BlobId, DiskId, Geometry, Label, MIB};
use futures::StreamExt;

use super::support::{Cluster, Plan, body, collect, on_cluster_with};
use crate::{BlobError, ReencodeError, StageError};

/// Length of the blobs, chosen so that a blob is read in several windows. A window is up to 1 MiB and ends at a stripe
/// boundary. Re-encoding from 4 + 2 to 3 + 2 moves these boundaries, so the bytes of one old window then lie in two new
/// windows.
const BLOB: usize = 3 * MIB as usize;

fn narrower() -> Geometry {
    Geometry::new(3, 2).unwrap()
}

fn on_large_blobs<F: Future<Output = ()>>(test: impl FnOnce(Cluster) -> F) {
    on_cluster_with(Plan { blob_bytes: BLOB as u64, ..Plan::of(6) }, test);
}

/// Makes 3 + 2 the geometry of new blobs, and waits until the gateway has the changed map.
async fn narrow(cluster: &Cluster) {
    cluster.change_map(|map| map.target.geometry = narrower()).await;
    cluster.objects.refresh_placement().await.unwrap();
}

/// Returns the label of an object's run, and the object's blobs.
async fn blobs_of(cluster: &Cluster, name: &str) -> (Label, Vec<BlobPlace>) {
    let blobs = cluster.open(name).await.blobs().to_vec();
    let fragments = cluster.fragments().await;
    let (_, found) = fragments.into_iter().find(|(_, found)| found.id.blob == blobs[0].blob).unwrap();
    (found.label, blobs)
}

/// Deletes all fragments of a blob, as the garbage collector does.
async fn delete_fragments(cluster: &Cluster, blob: BlobId) {
    for (disk, found) in cluster.fragments().await.into_iter().filter(|(_, found)| found.id.blob == blob) {
        cluster.node(disk).delete(disk, vec![found.id], cluster.deadline()).await.unwrap();
    }
}

#[test]
fn reencoding_keeps_the_bytes_and_does_not_disturb_running_reads() {
    on_large_blobs(|cluster| async move {
        let body = body(2 * BLOB + 5, 90);
        cluster.put("key", &body).await;
        narrow(&cluster).await;
        let before = cluster.open("key").await;
        let mut stream = before.stream(0..body.len() as u64);
        let mut got = stream.next().await.unwrap().unwrap().to_vec();
        let (label, blobs) = blobs_of(&cluster, "key").await;
        for old in &blobs {
            let new = cluster.objects.reencode(&label, old).await.unwrap();
            assert_eq!((new.geometry, new.length), (narrower(), old.length));
            delete_fragments(&cluster, old.blob).await;
        }
        assert!(cluster.get("key").await.unwrap() == body);
        let after = cluster.open("key").await;
        assert_eq!(after.version(), before.version(), "clients see no difference");
        assert!(after.blobs().iter().all(|place| place.geometry == narrower()));
        got.extend(collect(stream).await.unwrap());
        assert!(got == body);
        cluster.sleep(5_000).await;
        assert_eq!(cluster.objects.degraded_blobs().await.unwrap(), BTreeMap::new());
    });
}

#[test]
pub(super) fn a_blob_whose_object_was_overwritten_is_not_replaced() {
    on_large_blobs(|cluster| async move {
        cluster.put("key", &body(BLOB, 91)).await;
        let (label, blobs) = blobs_of(&cluster, "key").await;
        let second = body(BLOB, 92);
        cluster.put("key", &second).await;
        assert_eq!(cluster.objects.reencode(&label, &blobs[0]).await, Err(ReencodeError::NotUsed));
        assert!(cluster.get("key").await.unwrap() == second);
    });
}

#[test]
fn of_two_simultaneous_reencodes_of_a_blob_one_wins() {
    on_large_blobs(|cluster| async move {
        let body = body(BLOB, 93);
        cluster.put("key", &body).await;
        let (label, blobs) = blobs_of(&cluster, "key").await;
        let reencode = || cluster.objects.reencode(&label, &blobs[0]);
        let (first, second) = futures::future::join(reencode(), reencode()).await;
        assert!(matches!(
            (&first, &second),
            (Ok(_), Err(ReencodeError::NotUsed)) | (Err(ReencodeError::NotUsed), Ok(_))
        ));
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_blob_is_replaced_only_by_one_with_all_fragments() {
    on_large_blobs(|cluster| async move {
        let body = body(BLOB, 94);
        cluster.put("key", &body).await;
        let (label, blobs) = blobs_of(&cluster, "key").await;
        let no_place = Err(ReencodeError::Stage(StageError::Blob(BlobError::NoPlacement)));
        cluster.nodes[3].faults.lock().put_delay = Duration::from_secs(3);
        assert_eq!(cluster.objects.reencode(&label, &blobs[0]).await, no_place, "a disk is late");
        cluster.nodes[3].faults.lock().put_delay = Duration::ZERO;
        cluster.set_down(|place| place == 2);
        assert_eq!(cluster.objects.reencode(&label, &blobs[0]).await, no_place, "a disk is down");
        assert_eq!(blobs_of(&cluster, "key").await.1, blobs);
    });
}

#[test]
fn reencoding_pauses_while_more_than_a_third_of_the_disks_are_missing() {
    on_large_blobs(|cluster| async move {
        let (wasteful, target) = (Geometry::new(1, 2).unwrap(), Geometry::new(4, 2).unwrap());
        cluster.change_map(|map| map.target.geometry = wasteful).await;
        cluster.objects.refresh_placement().await.unwrap();
        cluster.put("key", &body(BLOB, 95)).await;
        // The first six disks stay up, so the blob can be read and written all the time.
        for (disks, expected) in [(10, wasteful), (9, target)] {
            let change = cluster.change_map(|map| {
                map.target.geometry = target;
                map.disks.truncate(6);
                (7..=disks).for_each(|id| map.put_disk(MappedDisk { id: DiskId(id), ..map.disks[0].clone() }));
            });
            change.await;
            cluster.objects.refresh_placement().await.unwrap();
            (7..=disks).for_each(|id| cluster.objects.0.services.note(DiskId(id), false));
            let job = cluster.objects.reencode_job();
            job.run(&cairn_jobs::Pass::alone(job.plan(), cluster.objects.session().clone())).await.unwrap();
            assert_eq!(cluster.open("key").await.blobs()[0].geometry, expected, "6 of {disks} disks are up");
        }
    });
}

#[test]
fn reencoding_waits_for_a_disk_that_is_slower_than_the_others() {
    on_large_blobs(|cluster| async move {
        cluster.put("key", &body(BLOB, 98)).await;
        let (label, blobs) = blobs_of(&cluster, "key").await;
        cluster.nodes[3].faults.lock().put_delay = Duration::from_millis(500);
        let new = cluster.objects.reencode(&label, &blobs[0]).await.unwrap();
        assert!(new.missing.is_empty());
    });
}
