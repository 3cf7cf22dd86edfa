//! Counting blobs below full redundancy.

use std::collections::BTreeMap;

use cairn_metadata::MetadataError;

use crate::objects::Objects;

impl Objects {
    /// Returns the number of blobs with missing fragments, grouped by how many are missing. The result is exact: each
    /// shard counts its own blobs.
    pub async fn degraded_blobs(&self) -> Result<BTreeMap<u8, u64>, MetadataError> {
        let deadline = self.0.catalog_deadline();
        let map = self.metadata().shard_map(deadline).await?;
        let mut total = BTreeMap::new();
        for shard in &map.shards {
            let counts = self.metadata().group_counts(shard.id, deadline).await?;
            for count in counts.into_iter().filter(|count| !count.missing.is_empty()) {
                *total.entry(count.missing.count()).or_default() += count.blobs;
            }
        }
        Ok(total)
    }
}
