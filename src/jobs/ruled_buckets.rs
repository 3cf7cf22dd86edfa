//! Finds the buckets that have lifecycle or inventory rules. The root shard keeps an index of them, so other buckets
//! cost nothing.

use cairn_catalog::command::BucketScope;
use cairn_catalog::query::ListRuledBuckets;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::BucketId;

use crate::{deadline, has_job_rows};

/// Returns the buckets with rules, sorted by id.
#[boxed]
pub async fn buckets_with_rules(client: &MetadataClient) -> Result<Vec<BucketScope>, MetadataError> {
    let (mut buckets, mut more) = (Vec::<BucketScope>::new(), has_job_rows(client).await?);
    while more {
        let query = ListRuledBuckets { after: buckets.last().map_or(BucketId(0), |last| last.bucket), max: u32::MAX };
        let page = client.query(Route::ROOT, query, deadline(client)).await?;
        buckets.extend(page.buckets);
        more = page.more;
    }
    Ok(buckets)
}

#[boxed]
pub async fn any_bucket_has_rules(client: &MetadataClient) -> Result<bool, MetadataError> {
    let first = ListRuledBuckets { after: BucketId(0), max: 1 };
    Ok(has_job_rows(client).await? && !client.query(Route::ROOT, first, deadline(client)).await?.buckets.is_empty())
}
