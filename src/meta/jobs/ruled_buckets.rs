//! Finds the buckets that have lifecycle rules, inventories, logs or a migration. The root shard keeps an index of them,
//! so other buckets cost nothing.

use cairn_catalog::command::BucketScope;
use cairn_catalog::query::ListRuledBuckets;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::BucketId;

use crate::{deadline, has_job_rows};

/// Returns the buckets with rules, sorted by id.
#[boxed]
pub async fn buckets_with_rules(client: &MetadataClient) -> Result<Vec<BucketScope>, MetadataError> {
    list(client, None, usize::MAX).await
}

#[boxed]
pub async fn any_bucket_has_rules(client: &MetadataClient) -> Result<bool, MetadataError> {
    Ok(!list(client, None, 1).await?.is_empty())
}

/// Returns the buckets with access logs or a journal, sorted by id.
#[boxed]
pub async fn buckets_with_logs(client: &MetadataClient) -> Result<Vec<BucketScope>, MetadataError> {
    list(client, Some("logging"), usize::MAX).await
}

/// Returns the buckets with a document of this name, sorted by id. The root shard indexes only some names.
#[boxed]
pub async fn buckets_with_document(client: &MetadataClient, name: &str) -> Result<Vec<BucketScope>, MetadataError> {
    list(client, Some(name), usize::MAX).await
}

/// Reads pages until `enough` buckets are found.
async fn list(
    client: &MetadataClient,
    document: Option<&str>,
    enough: usize,
) -> Result<Vec<BucketScope>, MetadataError> {
    let (mut buckets, mut next) = (Vec::new(), has_job_rows(client).await?.then_some(BucketId(0)));
    let mut max = u32::try_from(enough).unwrap_or(u32::MAX);
    while let Some(after) = next.filter(|_| buckets.len() < enough) {
        let query = ListRuledBuckets { after, max, document: document.map(str::to_owned) };
        let page = client.query(Route::ROOT, query, deadline(client)).await?;
        buckets.extend(page.buckets);
        (next, max) = (page.next, u32::MAX);
    }
    Ok(buckets)
}
