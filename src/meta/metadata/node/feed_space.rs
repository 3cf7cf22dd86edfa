//! Limits the disk space that feeds take. A feed is the list of a bucket's changes, which replication reads. A feed
//! grows while one of its readers makes no progress, for example while the link to another region is down. When the
//! feeds take too much space, the leader of a shard drops the oldest changes of its largest feed. A reader that had not
//! read those changes is marked as having a *gap*, and a later comparison of the two buckets finds the missed versions.
//!
//! # Limits
//! Each leader computes the limit from its own disk size and its own setting, so all metadata nodes should have the
//! same disk size and the same setting. A shard gets a part of the space only if it has feed rows on this node. So if
//! only one bucket has a feed, that feed can use all the space.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use cairn_catalog::answer::answer;
use cairn_catalog::command::CutFeed;
use cairn_catalog::query::{Answer, BucketNews, ListNews, Query};
use cairn_catalog::state::ReadError;
use cairn_runtime::kv;
use cairn_runtime::select::{Either, select};
use cairn_types::{BucketId, ShardId, UnixMillis};

use super::{Node, Shard};
use crate::client::{MetadataClient, Route};
use crate::limits::{BACKGROUND_TIMEOUT, FEED_CHECK_INTERVAL, FEED_SHARE_OF_DISK};
use crate::state::Blocking;

/// Runs on every node until shutdown.
pub(super) async fn run(node: Arc<Node>) {
    let context = node.context.clone();
    let client = MetadataClient::new(context.clone(), node.directory.clone());
    loop {
        let pause = context.clock.sleep_about(FEED_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        if let Err(error) = check(&node, &client).await {
            tracing::warn!(%error, "cannot check the size of the replication feeds; the next check tries again");
        }
    }
}

/// If the node's feeds take too much space, drops old changes from the feeds of the shards that this node leads.
async fn check(node: &Node, client: &MetadataClient) -> io::Result<()> {
    let mut shards = node.all_shards();
    shards.retain(|shard| shard.id != ShardId::ROOT);
    if !shards.iter().any(|shard| shard.is_leader()) {
        return Ok(());
    }
    let feeds = read_feeds(node, &shards).await?;
    for (shard, feeds) in shards.iter().zip(&feeds).filter(|(shard, _)| shard.is_leader()) {
        let clock = &node.context.clock;
        for feed in feeds.iter().filter(|feed| feed.first_expiry.is_some_and(|expiry| expiry <= clock.wall())) {
            // A cut of no rows only removes the expired subscribers.
            let (cut, deadline) = (CutFeed { bucket: feed.bucket, through: 0 }, clock.now() + BACKGROUND_TIMEOUT);
            client.submit(Route::Shard(shard.id), cut, deadline).await.map_err(io::Error::other)?;
        }
    }
    let sizes: Vec<u64> = feeds.iter().map(|feeds| feeds.iter().map(|feed| feed.bytes).sum()).collect();
    if sizes.iter().all(|size| *size == 0) {
        return Ok(());
    }
    let space = match node.settings.feed_bytes_max {
        Some(bytes) => bytes,
        None => node.disk.space().await?.total_bytes / FEED_SHARE_OF_DISK,
    };
    let Some(allowed) = bytes_per_shard(sizes, space) else { return Ok(()) };
    for (shard, feeds) in shards.iter().zip(feeds).filter(|(shard, _)| shard.is_leader()) {
        for cut in plan_cuts(feeds, allowed) {
            let deadline = node.context.clock.now() + BACKGROUND_TIMEOUT;
            client.submit(Route::Shard(shard.id), cut, deadline).await.map_err(io::Error::other)?;
            tracing::warn!(
                shard = %shard.id, bucket = %cut.bucket,
                "a bucket's feed outgrew its space and was cut; a comparison will bring its replication up to date, \
                 but the events and journal lines that waited in the removed part are lost"
            );
        }
    }
    Ok(())
}

/// The stored rows of one feed.
#[derive(Clone, Copy)]
struct FeedSize {
    bucket: BucketId,
    /// Sequence number of the last row that is removed already.
    trimmed: u64,
    rows: u64,
    bytes: u64,
    /// The earliest time at which one of the feed's subscribers expires.
    first_expiry: Option<UnixMillis>,
}

impl FeedSize {
    fn of(news: &BucketNews) -> Self {
        let feed = &news.feed;
        Self {
            bucket: news.bucket,
            trimmed: feed.trimmed.sequence,
            rows: feed.rows(),
            bytes: feed.stored_bytes(),
            first_expiry: feed.subscribers.iter().filter_map(|subscriber| subscriber.expires).min(),
        }
    }
}

/// Returns the feeds of each shard, as this member has applied them.
async fn read_feeds(node: &Node, shards: &[Arc<Shard>]) -> io::Result<Vec<Vec<FeedSize>>> {
    let parts: Vec<_> = shards.iter().map(|shard| shard.state.parts.clone()).collect();
    let read = kv::read(node.kv.as_ref(), move |view| {
        let rows = Blocking(view);
        let mut all = Vec::new();
        for parts in &parts {
            let context = parts.context(&rows)?;
            let (mut feeds, mut after) = (Vec::new(), None);
            while let Answer::News(page) = answer(&rows, &context, &Query::ListNews(ListNews { after }))? {
                feeds.extend(page.buckets.iter().map(FeedSize::of));
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
            all.push(feeds);
        }
        Ok::<_, ReadError>(all)
    });
    read.await?.map_err(io::Error::other)
}

/// Returns how many bytes each shard may keep; `None` if all shards fit into `space`. The space is divided equally. If
/// a shard needs less than its part, the other shards share the remainder.
fn bytes_per_shard(mut sizes: Vec<u64>, mut space: u64) -> Option<u64> {
    sizes.sort_unstable();
    for (fitted, size) in sizes.iter().enumerate() {
        let part = space / (sizes.len() - fitted) as u64;
        if *size > part {
            return Some(part);
        }
        space -= size;
    }
    None
}

/// Halves the largest feed until all feeds fit into `allowed` bytes. The newer half stays, so a reader that keeps up
/// loses nothing. Assumes that all rows of a feed have the same size; if too little is cut as a result, the next check
/// cuts again.
fn plan_cuts(mut feeds: Vec<FeedSize>, allowed: u64) -> Vec<CutFeed> {
    let mut cuts = BTreeMap::new();
    while feeds.iter().map(|feed| feed.bytes).sum::<u64>() > allowed
        && let Some(feed) = feeds.iter_mut().max_by_key(|feed| feed.bytes)
    {
        let kept = feed.rows / 2;
        feed.bytes = feed.bytes.checked_div(feed.rows).unwrap_or(0) * kept;
        feed.trimmed += feed.rows - kept;
        feed.rows = kept;
        cuts.insert(feed.bucket, feed.trimmed);
    }
    cuts.into_iter().map(|(bucket, through)| CutFeed { bucket, through }).collect()
}

#[cfg(test)]
mod tests {
    use super::{BucketId, CutFeed, FeedSize, bytes_per_shard, plan_cuts};

    #[test]
    fn a_busy_shard_gets_the_space_that_the_others_do_not_need() {
        assert_eq!(bytes_per_shard(vec![0, 90, 10], 100), None);
        assert_eq!(bytes_per_shard(vec![0, 95, 10], 100), Some(90));
        assert_eq!(bytes_per_shard(vec![70, 95, 10], 100), Some(45));
    }

    #[test]
    fn the_largest_feed_is_halved_until_all_fit() {
        let feed = |bucket, rows| FeedSize {
            bucket: BucketId(bucket),
            trimmed: 7,
            rows,
            bytes: rows * 10,
            first_expiry: None,
        };
        let feeds = vec![feed(1, 10), feed(2, 100)];
        assert_eq!(plan_cuts(feeds.clone(), 1_100), []);
        assert_eq!(plan_cuts(feeds.clone(), 400), [CutFeed { bucket: BucketId(2), through: 7 + 75 }]);
        assert_eq!(plan_cuts(feeds, 0).iter().map(|cut| cut.through).collect::<Vec<_>>(), [17, 107]);
    }
}
