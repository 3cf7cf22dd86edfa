//! Changes the two numbers that every shard stores: the format number and the region number.
//!
//! The region number is part of every version id. Linked clusters must have different numbers, because otherwise they
//! could give the same id to different versions.

use cairn_catalog::command::{RaiseFormat, RequireRelease, SetRegionNumber};
use cairn_catalog::query::GetFormat;
use cairn_catalog::rows::{FormatRow, ReleaseInfo};
use cairn_placement::ShardMap;
use cairn_runtime::{Context, Instant, boxed};
use cairn_types::{FormatNumber, RegionNumber, ShardId};

use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;

impl MetadataClient {
    /// Returns the format of a shard. The format of the root shard is the format of the cluster.
    #[boxed]
    pub async fn format(&self, shard: ShardId, deadline: Instant) -> Result<FormatRow, MetadataError> {
        self.query(Route::Shard(shard), GetFormat, deadline).await
    }

    /// Makes a rollback to an older release impossible: from now on, processes that do not know the format of `release`
    /// are refused.
    #[boxed]
    pub async fn require_release(&self, release: ReleaseInfo, deadline: Instant) -> Result<(), MetadataError> {
        self.submit(Route::ROOT, RequireRelease(release), deadline).await
    }

    /// Raises the format of all shards. Every metadata node must run a release that knows the format.
    ///
    /// # Crash
    /// Every step may be repeated. The root shard is raised last. So if the root shard has a format number, every data
    /// shard has reached that number too.
    #[boxed]
    pub async fn raise_format(&self, map: &ShardMap, to: FormatNumber, deadline: Instant) -> Result<(), MetadataError> {
        for shard in map.shards.iter().map(|shard| shard.id).chain([ShardId::ROOT]) {
            self.submit(Route::Shard(shard), RaiseFormat(to), deadline).await?;
        }
        Ok(())
    }
}

/// Returns a random region number. It is never 0.
pub fn draw_region_number(context: &Context) -> RegionNumber {
    RegionNumber(context.entropy.below(u16::MAX.into()) as u16 + 1)
}

/// Gives the cluster a new region number. Existing versions keep their ids.
///
/// # Crash
/// The cluster's row in the root shard changes last, so after a crash it still shows the old number. The caller must
/// then call again, and may pass a different number.
#[boxed]
pub async fn renumber_region(
    client: &MetadataClient,
    number: RegionNumber,
    deadline: Instant,
) -> Result<(), MetadataError> {
    for shard in client.data_shards(deadline).await? {
        client.submit(Route::Shard(shard), SetRegionNumber(number), deadline).await?;
    }
    client.submit(Route::ROOT, SetRegionNumber(number), deadline).await
}
