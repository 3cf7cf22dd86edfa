//! Adds, removes and lists the readers of a bucket's feed (its list of changes), in every shard of the bucket. A feed
//! has one reader for each destination of replication. Each call may be repeated after a failure.

use cairn_catalog::command::{AddReader, OpenGap, RemoveReader};
use cairn_catalog::query::ListedReader;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::ReaderKind;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ShardId};

use super::configure::look_up;
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;

impl MetadataClient {
    /// Adds a reader. When the call returns, every later change of the bucket is recorded for the reader. The caller
    /// need not set `add.known_at`: this function overwrites it.
    #[boxed]
    pub async fn add_reader(&self, mut add: AddReader, deadline: Instant) -> Result<(), MetadataError> {
        add.known_at = look_up(self, add.bucket, deadline).await?.at;
        for shard in self.shards_of_bucket(add.bucket, deadline).await? {
            loop {
                match self.submit(Route::Shard(shard), add.clone(), deadline).await {
                    Ok(()) => break,
                    Err(MetadataError::Refused(Refusal::LookupTooOld(_))) => {
                        add.known_at = look_up(self, add.bucket, deadline).await?.at;
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Removes a reader and the changes that it has set aside. Succeeds even if the reader does not exist.
    #[boxed]
    pub async fn remove_reader(&self, remove: RemoveReader, deadline: Instant) -> Result<(), MetadataError> {
        for shard in self.shards_of_bucket(remove.bucket, deadline).await? {
            loop {
                match self.submit(Route::Shard(shard), remove, deadline).await {
                    Ok(step) if step.more => {}
                    Ok(_) | Err(MetadataError::Refused(Refusal::NoSuchReader | Refusal::UnknownBucket)) => break,
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Marks a reader as having a *gap*: the feed alone cannot bring the reader's destination up to date. The source
    /// bucket must then be compared with the destination.
    #[boxed]
    pub async fn open_gap(&self, open: OpenGap, deadline: Instant) -> Result<(), MetadataError> {
        for shard in self.shards_of_bucket(open.bucket, deadline).await? {
            self.submit(Route::Shard(shard), open, deadline).await?;
        }
        Ok(())
    }

    /// Returns the readers that replicate a bucket. A reader appears once for each shard of the bucket.
    #[boxed]
    pub async fn readers_of(
        &self,
        bucket: BucketId,
        deadline: Instant,
    ) -> Result<Vec<(ShardId, ListedReader)>, MetadataError> {
        self.readers_of_kind(ReaderKind::Replication, Some(bucket), deadline).await
    }

    /// Returns the readers of one kind, of one bucket or of all. A reader appears once for each shard of its bucket.
    #[boxed]
    pub async fn readers_of_kind(
        &self,
        kind: ReaderKind,
        bucket: Option<BucketId>,
        deadline: Instant,
    ) -> Result<Vec<(ShardId, ListedReader)>, MetadataError> {
        let shards = match bucket {
            Some(bucket) => self.shards_of_bucket(bucket, deadline).await?,
            None => self.data_shards(deadline).await?,
        };
        let mut readers = Vec::new();
        for shard in shards {
            let listed = self.readers_of_kind_in(kind, shard, bucket, deadline).await?;
            readers.extend(listed.into_iter().map(|reader| (shard, reader)));
        }
        Ok(readers)
    }
}
