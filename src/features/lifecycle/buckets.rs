//! Finds the buckets that need a walk.

use std::collections::BTreeMap;

use cairn_catalog::query::ListSharesWithClasses;
use cairn_jobs::{JobError, buckets_with_rules};
use cairn_metadata::{MetadataClient, MetadataError, NoPermit, Route};
use cairn_model::Model;
use cairn_types::s3::StorageClass;
use cairn_types::{BucketId, ConfigVersion, ShardId};
use futures::future::join_all;

use crate::pages::deadline;

/// Why a bucket needs walks.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Reasons {
    /// Set if the bucket has lifecycle or inventory documents. The number changes with them.
    pub(crate) documents: Option<ConfigVersion>,
    /// Whether the bucket has local bytes in the class of a tier. They may lie under any key.
    pub(crate) has_bytes_for_tiers: bool,
}

pub(crate) struct BucketList {
    pub(crate) buckets: BTreeMap<BucketId, Reasons>,
    /// Set if a data shard has not answered. The list may then lack buckets that have bytes for tiers.
    pub(crate) failure: Option<JobError>,
}

/// Returns `None` while nothing may expire or move.
pub(crate) async fn buckets_to_walk(model: &Model) -> Result<Option<BucketList>, JobError> {
    let client = model.metadata();
    match client.permit_deletion(deadline(client)).await {
        Ok(_) => {}
        Err(NoPermit::Doubt(_)) => return Ok(None),
        Err(NoPermit::Unknown(error)) => return Err(error.into()),
    }
    let mut buckets = BTreeMap::<BucketId, Reasons>::new();
    for scope in buckets_with_rules(client).await? {
        buckets.entry(scope.bucket).or_default().documents = Some(scope.config_version);
    }
    let classes = classes_of_tiers(model).await?;
    if classes.is_empty() {
        return Ok(Some(BucketList { buckets, failure: None }));
    }
    let shards = client.data_shards(deadline(client)).await?;
    let answers = join_all(shards.into_iter().map(|shard| with_local_bytes(client, shard, &classes))).await;
    let failure = answers.iter().find_map(|answer| answer.as_ref().err()).map(JobError::from);
    // A shard that is down must not stop the buckets of other shards.
    for bucket in answers.into_iter().flat_map(Result::unwrap_or_default) {
        buckets.entry(bucket).or_default().has_bytes_for_tiers = true;
    }
    Ok(Some(BucketList { buckets, failure }))
}

pub(crate) async fn classes_of_tiers(model: &Model) -> Result<Vec<StorageClass>, MetadataError> {
    let map = model.objects().cluster_map().await?;
    Ok(StorageClass::ACCEPTED.into_iter().filter(|class| map.tier_of(*class).is_some()).collect())
}

/// Returns the buckets that have bytes in one of `classes` which are on no tier.
async fn with_local_bytes(
    client: &MetadataClient,
    shard: ShardId,
    classes: &[StorageClass],
) -> Result<Vec<BucketId>, MetadataError> {
    let (mut buckets, mut next) = (Vec::new(), Some(BucketId(0)));
    while let Some(after) = next {
        let query = ListSharesWithClasses { classes: classes.to_vec(), after, ..ListSharesWithClasses::default() };
        let page = client.query(Route::Shard(shard), query, deadline(client)).await?;
        for share in page.shares {
            let usage = share.row.usage;
            let is_local = |class| usage.bytes.get(class).unwrap_or(&0) > usage.tiered_bytes.get(class).unwrap_or(&0);
            buckets.extend(classes.iter().any(is_local).then_some(share.bucket));
        }
        next = page.next;
    }
    Ok(buckets)
}
