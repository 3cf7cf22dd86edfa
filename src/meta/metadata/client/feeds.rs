//! The calls about feeds and their readers, used by replication. A feed is the list of a bucket's changes, and has one
//! reader for each destination. Each call goes to a single shard.

use bytes::Bytes;
use cairn_catalog::command::{AdvanceReader, NoteComparison};
use cairn_catalog::query::{
    BucketNews, FeedPage, FollowFeed, ListNews, ListReaders, ListSetAside, ListUntidyShares, ListedReader, ListedShare,
    SetAsidePage,
};
use cairn_catalog::rows::ReaderKind;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ShardId};

use super::{MetadataClient, Route};
use crate::error::MetadataError;

impl MetadataClient {
    /// Returns all shards except the root shard.
    pub async fn data_shards(&self, deadline: Instant) -> Result<Vec<ShardId>, MetadataError> {
        Ok(self.shard_map(deadline).await?.shards.iter().map(|shard| shard.id).collect())
    }

    /// Returns the shards that may hold keys of a bucket.
    pub async fn shards_of_bucket(&self, bucket: BucketId, deadline: Instant) -> Result<Vec<ShardId>, MetadataError> {
        Ok(self.shard_map(deadline).await?.shards_of(bucket).map(|shard| shard.id).collect())
    }

    /// Asks a shard which of its buckets have a reader with work to do.
    pub async fn news(&self, shard: ShardId, deadline: Instant) -> Result<Vec<BucketNews>, MetadataError> {
        let (mut buckets, mut after) = (Vec::new(), None);
        loop {
            let page = self.query(Route::Shard(shard), ListNews { after }, deadline).await?;
            buckets.extend(page.buckets);
            after = page.next;
            if after.is_none() {
                return Ok(buckets);
            }
        }
    }

    pub async fn follow_feed(
        &self,
        shard: ShardId,
        follow: FollowFeed,
        deadline: Instant,
    ) -> Result<FeedPage, MetadataError> {
        self.query(Route::Shard(shard), follow, deadline).await
    }

    /// Returns the readers of replication that a shard has for one bucket, or for all buckets.
    pub async fn readers_in(
        &self,
        shard: ShardId,
        bucket: Option<BucketId>,
        deadline: Instant,
    ) -> Result<Vec<ListedReader>, MetadataError> {
        self.readers_of_kind_in(ReaderKind::Replication, shard, bucket, deadline).await
    }

    /// Returns the readers of one kind that a shard has for one bucket, or for all buckets.
    #[boxed]
    pub async fn readers_of_kind_in(
        &self,
        kind: ReaderKind,
        shard: ShardId,
        bucket: Option<BucketId>,
        deadline: Instant,
    ) -> Result<Vec<ListedReader>, MetadataError> {
        let (mut readers, mut after) = (Vec::new(), Bytes::new());
        loop {
            let query = ListReaders { bucket, after };
            let page = self.query(Route::Shard(shard), query, deadline).await?;
            readers.extend(page.readers.into_iter().filter(|reader| reader.row.kind == kind));
            let Some(next) = page.next else { return Ok(readers) };
            after = next;
        }
    }

    /// Returns whether any bucket has a reader of this kind in a shard.
    #[boxed]
    pub async fn has_reader(&self, kind: ReaderKind, shard: ShardId, deadline: Instant) -> Result<bool, MetadataError> {
        let mut next = Some(Bytes::new());
        while let Some(after) = next {
            let page = self.query(Route::Shard(shard), ListReaders { bucket: None, after }, deadline).await?;
            if page.readers.iter().any(|reader| reader.row.kind == kind) {
                return Ok(true);
            }
            next = page.next;
        }
        Ok(false)
    }

    pub async fn advance_reader(
        &self,
        shard: ShardId,
        advance: AdvanceReader,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        self.submit(Route::Shard(shard), advance, deadline).await
    }

    pub async fn note_comparison(
        &self,
        shard: ShardId,
        note: NoteComparison,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        self.submit(Route::Shard(shard), note, deadline).await
    }

    /// Returns a page of the changes that a reader has set aside.
    pub async fn set_aside(
        &self,
        shard: ShardId,
        list: ListSetAside,
        deadline: Instant,
    ) -> Result<SetAsidePage, MetadataError> {
        self.query(Route::Shard(shard), list, deadline).await
    }

    /// Returns the *shares* of a shard that might need cleaning up. A share is the shard's record of one bucket. It is
    /// listed if the bucket has removal rows, or unfinished transfers from another bucket.
    pub async fn untidy_shares(&self, shard: ShardId, deadline: Instant) -> Result<Vec<ListedShare>, MetadataError> {
        let (mut shares, mut after) = (Vec::new(), None);
        loop {
            let query = ListUntidyShares { after };
            let page = self.query(Route::Shard(shard), query, deadline).await?;
            shares.extend(page.shares);
            after = page.next;
            if after.is_none() {
                return Ok(shares);
            }
        }
    }
}
