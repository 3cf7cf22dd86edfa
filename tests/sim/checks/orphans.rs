//! Checks invariant D8: once all objects are deleted and garbage collection has run, no disk holds a fragment. When a
//! fragment moves to another disk, its old copy is collected as well.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_storage::FragmentService;

use crate::client::S3Client;
use crate::cluster::{SimCluster, deadline};
use crate::workload::{BUCKET, CONTESTED, KEYS};

/// Maximum number of passes of the garbage collector. Several are needed, because a gateway can leave unpublished blobs
/// behind. While the gateway's session is open, these blobs can be deleted only after a delay.
const ROUNDS_MAX: usize = 12;

/// Deletes all objects and uploads of the workload, then checks that garbage collection empties every disk.
pub(crate) async fn nothing_is_left_when_all_is_deleted(cluster: &SimCluster, s3: &S3Client) -> Result<(), String> {
    for key in KEYS.iter().chain(CONTESTED) {
        let deleted = s3.delete(0, BUCKET, key).await.expect("healthy clusters answer");
        assert_eq!(deleted.status(), 204, "{:?}", deleted.code());
    }
    s3.abort_all_uploads(0, BUCKET).await;
    nothing_is_left(cluster).await
}

/// Runs garbage collection until no disk holds a fragment.
pub(crate) async fn nothing_is_left(cluster: &SimCluster) -> Result<(), String> {
    collect_until_none_is_left(cluster, fragments).await
}

/// Runs garbage collection until each disk holds only the fragments that the cluster map assigns to it.
pub(crate) async fn moved_copies_are_deleted(cluster: &SimCluster) -> Result<(), String> {
    collect_until_none_is_left(cluster, moved_copies).await
}

/// Runs garbage collection until `count` finds no fragment on any storage node; returns an error if some are left after
/// [`ROUNDS_MAX`] passes.
async fn collect_until_none_is_left(
    cluster: &SimCluster,
    count: impl AsyncFn(&SimCluster) -> Vec<u64>,
) -> Result<(), String> {
    let mut left = Vec::new();
    for _ in 0..ROUNDS_MAX {
        cluster.collect().await;
        left = count(cluster).await;
        if left.iter().all(|fragments| *fragments == 0) {
            return Ok(());
        }
        Context::current().clock.sleep(Duration::from_secs(10)).await;
    }
    Err(format!("fragments left on the disks: {left:?}"))
}

/// Returns the number of fragments on each storage node.
async fn fragments(cluster: &SimCluster) -> Vec<u64> {
    let mut counts = Vec::new();
    for index in 0..cluster.storage.len() {
        let disks = cluster.storage_service(index).status(deadline()).await.expect("every storage node runs");
        counts.push(disks.iter().map(|disk| disk.fragments).sum());
    }
    counts
}

/// Counts, for each storage node, the stored fragments that the cluster map assigns to another disk.
async fn moved_copies(cluster: &SimCluster) -> Vec<u64> {
    let mut counts = Vec::new();
    for index in 0..cluster.storage.len() {
        let fragments = cluster.fragments_of(index).await;
        counts.push(fragments.iter().filter(|stored| !stored.is_in_place).count() as u64);
    }
    counts
}
