//! Checks invariant E8: the usage counters of a bucket, summed over its shards, equal a recount of its objects.

use cairn_catalog::query::{BucketUsage, FindBucket};
use cairn_catalog::rows::Usage;
use cairn_metadata::Route;
use cairn_types::BucketId;

use crate::cluster::{SimCluster, deadline};
use crate::workload::{BUCKET, Bodies, ETag};

/// Compares the counters of the workload's bucket with `end`, which lists each key with its final ETag.
pub(crate) async fn counters_equal_a_recount(
    cluster: &SimCluster,
    bodies: &Bodies,
    end: &[(&str, Option<ETag>)],
) -> Result<(), String> {
    let usage = usage(cluster, bucket_id(cluster, BUCKET).await).await;
    let present = end.iter().filter_map(|(_, etag)| etag.as_deref());
    let lens: Vec<u64> = present.map(|etag| bodies.get(etag).map_or(0, |body| body.len() as u64)).collect();
    let (objects, bytes) = (lens.len() as u64, lens.iter().sum::<u64>());
    let counted = (usage.objects, usage.versions, usage.markers, usage.bytes.values().sum::<u64>());
    if counted == (objects, objects, 0, bytes) {
        return Ok(());
    }
    Err(format!("{objects} objects with {bytes} bytes are counted as {usage:?}"))
}

/// Returns the id of a bucket.
pub(crate) async fn bucket_id(cluster: &SimCluster, name: &str) -> BucketId {
    let find = FindBucket { name: name.to_owned(), ..FindBucket::default() };
    let found = cluster.catalog.query(Route::ROOT, find, deadline()).await.expect("the bucket exists");
    found.bucket
}

/// Adds up the usage counters that the shards keep for a bucket.
pub(super) async fn usage(cluster: &SimCluster, bucket: BucketId) -> Usage {
    let map = cluster.catalog.shard_map(deadline()).await.expect("there is a map");
    let mut sum = Usage::default();
    for shard in map.shards_of(bucket) {
        let query = BucketUsage { bucket };
        let found = cluster.catalog.query(Route::Shard(shard.id), query, deadline()).await.expect("the shard answers");
        let Some(share) = found.share else { continue };
        sum.objects += share.usage.objects;
        sum.versions += share.usage.versions;
        sum.markers += share.usage.markers;
        for (class, bytes) in share.usage.bytes {
            *sum.bytes.entry(class).or_default() += bytes;
        }
    }
    sum
}
