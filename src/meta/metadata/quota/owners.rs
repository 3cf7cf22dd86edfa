//! Tells the data shards which buckets belong to an account.

use cairn_catalog::command::{NameOwner, OpenSlice};
use cairn_catalog::query::{FindAccount, FindBucket, ListBuckets};
use cairn_catalog::rows::RESERVED_NAMESPACE;
use cairn_runtime::Instant;
use cairn_types::{BucketId, CanonicalId, ShardId};
use futures::future::try_join_all;

use super::step_deadline;
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::limits::{OWNED_BUCKETS_PER_QUERY, QUOTA_CALLS_AT_ONCE};
use crate::session::WriterSession;

/// Makes `shards` count all present and future buckets of an account.
pub(super) async fn count_account(
    session: &WriterSession,
    account: &CanonicalId,
    shards: &[ShardId],
) -> Result<(), MetadataError> {
    let client = session.client();
    let open = OpenSlice { account: account.clone(), ..OpenSlice::default() };
    try_join_all(shards.iter().map(|shard| session.submit(Route::Shard(*shard), open.clone(), step_deadline(client))))
        .await?;
    // A bucket that this list misses is younger than the slices, so its shard asks for the owner.
    for buckets in buckets_of(client, account).await?.chunks(QUOTA_CALLS_AT_ONCE) {
        try_join_all(buckets.iter().map(|bucket| name_owner(session, *bucket, account, step_deadline(client)))).await?;
    }
    Ok(())
}

/// Answers a shard's question for the owner of a bucket.
pub(super) async fn look_up_and_name(
    session: &WriterSession,
    bucket: BucketId,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let found = session.client().query(Route::ROOT, FindBucket { bucket, ..FindBucket::default() }, deadline).await?;
    // The empty id never has a slice, so a reserved bucket counts for nobody.
    let owner = if found.row.namespace == RESERVED_NAMESPACE { CanonicalId::default() } else { found.row.owner };
    name_owner(session, bucket, &owner, deadline).await
}

pub(super) async fn buckets_of(client: &MetadataClient, account: &CanonicalId) -> Result<Vec<BucketId>, MetadataError> {
    let find = FindAccount { id: account.clone(), ..FindAccount::default() };
    let namespace = client.query(Route::ROOT, find, step_deadline(client)).await?.row.namespace;
    let mut list =
        ListBuckets { namespace, owner: Some(account.clone()), max: OWNED_BUCKETS_PER_QUERY, ..ListBuckets::default() };
    let mut buckets = Vec::new();
    loop {
        let page = client.query(Route::ROOT, list.clone(), step_deadline(client)).await?;
        buckets.extend(page.entries.iter().map(|entry| entry.bucket));
        let Some(after) = page.next else { return Ok(buckets) };
        list.after = after;
    }
}

async fn name_owner(
    session: &WriterSession,
    bucket: BucketId,
    owner: &CanonicalId,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let map = session.client().shard_map(deadline).await?;
    for shard in map.shards_of(bucket) {
        let name = NameOwner { bucket, owner: owner.clone(), ..NameOwner::default() };
        session.submit(Route::Shard(shard.id), name, deadline).await?;
    }
    Ok(())
}
