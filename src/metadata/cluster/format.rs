//! Reads and raises the format numbers of the shards.
//!
//! # Crash
//! Every step may be repeated. The root shard is raised last. So if the root shard has a format number, every data
//! shard has reached that number too.

use cairn_catalog::command::CommandBody;
use cairn_catalog::query::{Answer, Query};
use cairn_catalog::rows::{FormatRow, Nothing, ReleaseInfo};
use cairn_placement::ShardMap;
use cairn_runtime::Instant;
use cairn_types::{FormatNumber, ShardId};

use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;

impl MetadataClient {
    /// Returns the format of a shard. The format of the root shard is the format of the cluster.
    pub async fn format(&self, shard: ShardId, deadline: Instant) -> Result<FormatRow, MetadataError> {
        match self.query(Route::Shard(shard), Query::Format(Nothing::default()), deadline).await? {
            Answer::Format(row) => Ok(row),
            _ => Err(MetadataError::UnexpectedAnswer { shard }),
        }
    }

    /// Rules out a rollback: from now on, processes that do not know the format of `release` are refused.
    pub async fn require_release(&self, release: ReleaseInfo, deadline: Instant) -> Result<(), MetadataError> {
        self.submit(Route::ROOT, CommandBody::RequireRelease(release), deadline).await.map(drop)
    }

    /// Raises the format of all shards. Every metadata node must run a release that knows the format.
    pub async fn raise_format(&self, map: &ShardMap, to: FormatNumber, deadline: Instant) -> Result<(), MetadataError> {
        for shard in map.shards.iter().map(|shard| shard.id).chain([ShardId::ROOT]) {
            self.submit(Route::Shard(shard), CommandBody::RaiseFormat(to), deadline).await?;
        }
        Ok(())
    }
}
