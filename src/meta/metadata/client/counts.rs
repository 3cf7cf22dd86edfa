//! Asks the shards how many blobs they have in each placement group.

use cairn_catalog::query::GroupCounts;
use cairn_catalog::rows::GroupCount;
use cairn_runtime::{Instant, boxed};
use cairn_types::ShardId;

use super::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::limits::COUNTS_PER_QUERY;

impl MetadataClient {
    /// Returns the blob counts of all shards. Fails unless every shard answers.
    #[boxed]
    pub async fn all_group_counts(&self, deadline: Instant) -> Result<Vec<GroupCount>, MetadataError> {
        let map = self.shard_map(deadline).await?;
        let asked: Vec<_> = map.shards.iter().map(|shard| self.group_counts(shard.id, deadline)).collect();
        Ok(futures::future::try_join_all(asked).await?.concat())
    }

    /// Returns a shard's blob counts, broken down by placement group and by which fragments are missing.
    pub async fn group_counts(&self, shard: ShardId, deadline: Instant) -> Result<Vec<GroupCount>, MetadataError> {
        let (mut counts, mut query) = (Vec::new(), GroupCounts { max: COUNTS_PER_QUERY, ..GroupCounts::default() });
        loop {
            let page = self.query(Route::Shard(shard), query.clone(), deadline).await?;
            counts.extend(page.counts);
            query.after = page.next;
            if query.after.is_empty() {
                return Ok(counts);
            }
        }
    }
}
