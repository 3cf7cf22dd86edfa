//! Completes bucket deletions that their caller has abandoned, for example by crashing. Also tells the shards to drop
//! their records of deleted buckets. Runs on the leader of the root shard.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::ForgetBuckets;
use cairn_catalog::query::{DeletedBuckets, ListDeletedBuckets};
use cairn_catalog::reply::Refusal;
use cairn_runtime::Instant;
use cairn_types::{BucketId, LogIndex, ShardId};

use crate::buckets::{Submitter, delete_with};
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;

/// Remembers which deletions were in progress at the last check. A deletion that is still in progress at the next check
/// counts as abandoned.
#[derive(Default)]
pub(super) struct BucketDeletions {
    seen: BTreeSet<BucketId>,
    /// The last deletion that was tried. The next check begins with the bucket after this one, so that a deletion that
    /// keeps failing does not block the others.
    tried: BucketId,
}

impl BucketDeletions {
    pub(super) async fn turn(&mut self, client: &MetadataClient, deadline: Instant) {
        match find_deletions(client, deadline).await {
            Ok(closing) => self.finish(client, closing, deadline).await,
            Err(error) => tracing::warn!(%error, "deleted buckets could not be listed; the next check tries again"),
        }
    }

    async fn finish(&mut self, client: &MetadataClient, closing: BTreeSet<BucketId>, deadline: Instant) {
        // Complete only the deletions that were already in progress at the last check. Begin after `tried`, and wrap
        // around.
        let (earlier, later): (Vec<BucketId>, _) =
            closing.intersection(&self.seen).partition(|bucket| **bucket <= self.tried);
        for bucket in later.into_iter().chain(earlier) {
            if client.context().clock.now() >= deadline {
                break;
            }
            self.tried = bucket;
            tracing::info!(%bucket, "completing an abandoned bucket deletion");
            match delete_with(Submitter::Internal(client), bucket, deadline).await {
                Ok(()) | Err(MetadataError::Refused(Refusal::BucketNotEmpty | Refusal::NoSuchBucket)) => {}
                Err(error) => {
                    tracing::warn!(
                        %bucket, %error,
                        "a bucket deletion could not be completed; the next check tries again"
                    );
                }
            }
        }
        self.seen = closing;
    }
}

/// Tells the shards to drop their records of deleted buckets. Returns the buckets whose deletion is in progress.
async fn find_deletions(client: &MetadataClient, deadline: Instant) -> Result<BTreeSet<BucketId>, MetadataError> {
    let mut closing = BTreeSet::new();
    let mut after = BucketId::default();
    loop {
        let page = deleted_buckets(client, after, deadline).await?;
        let mut deleted = BTreeMap::new();
        for entry in &page.entries {
            match entry.deleted {
                Some(at) => drop(deleted.insert(entry.bucket, at)),
                None => drop(closing.insert(entry.bucket)),
            }
        }
        forget(client, &deleted, deadline).await?;
        match page.entries.last() {
            Some(last) if page.more => after = last.bucket,
            _ => return Ok(closing),
        }
    }
}

async fn deleted_buckets(
    client: &MetadataClient,
    after: BucketId,
    deadline: Instant,
) -> Result<DeletedBuckets, MetadataError> {
    let query = ListDeletedBuckets { after };
    client.query(Route::ROOT, query, deadline).await
}

/// Tells the data shards, and then the root shard, to forget the deleted buckets. If a data shard does not answer, its
/// buckets stay in the root shard's list of deleted buckets, so the next check tries them again.
async fn forget(
    client: &MetadataClient,
    deleted: &BTreeMap<BucketId, LogIndex>,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let Some(last) = deleted.values().max().copied() else { return Ok(()) };
    let forget = |buckets: &BTreeSet<BucketId>| {
        let buckets = buckets.iter().copied().collect();
        ForgetBuckets { buckets, deleted: last, ..ForgetBuckets::default() }
    };
    let map = client.shard_map(deadline).await?;
    let mut by_shard: BTreeMap<ShardId, BTreeSet<BucketId>> = BTreeMap::new();
    for bucket in deleted.keys() {
        for shard in map.shards_of(*bucket) {
            by_shard.entry(shard.id).or_default().insert(*bucket);
        }
    }
    let mut forgotten: BTreeSet<BucketId> = deleted.keys().copied().collect();
    for (shard, buckets) in by_shard {
        if let Err(error) = client.submit(Route::Shard(shard), forget(&buckets), deadline).await {
            tracing::warn!(
                %shard, %error,
                "cannot remove the records of deleted buckets from a shard; the next check tries again"
            );
            forgotten.retain(|bucket| !buckets.contains(bucket));
        }
    }
    if forgotten.is_empty() {
        return Ok(());
    }
    client.submit(Route::ROOT, forget(&forgotten), deadline).await
}
