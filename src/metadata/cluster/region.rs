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
/// The row of the cluster changes last. So after a crash, that row still shows the old number, and the caller calls
/// again, with the same number or with another one.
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
