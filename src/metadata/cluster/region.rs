//! The cluster's region number, which is part of every version id. Linked clusters must have different numbers, or
//! both could give the same id to different versions.

use cairn_catalog::command::CommandBody;
use cairn_runtime::{Context, Instant};
use cairn_types::RegionNumber;

use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;

/// Returns a random region number. It is never 0.
pub fn draw_region_number(context: &Context) -> RegionNumber {
    RegionNumber(context.entropy.below(u16::MAX.into()) as u16 + 1)
}

/// Gives the cluster a new region number. Existing versions keep their ids.
///
/// # Crash
/// The cluster's row in the root shard changes last, so after a crash it still shows the old number. The caller must
/// then call again, and may pass a different number.
pub async fn renumber_region(
    client: &MetadataClient,
    number: RegionNumber,
    deadline: Instant,
) -> Result<(), MetadataError> {
    for shard in client.data_shards(deadline).await? {
        client.submit(Route::Shard(shard), CommandBody::SetRegionNumber(number), deadline).await?;
    }
    client.submit(Route::ROOT, CommandBody::SetRegionNumber(number), deadline).await.map(drop)
}
