//! Switches change feeds on and off, and trims them. A feed is the list of a bucket's changes in one shard, and its
//! readers are called followers.

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{SetFeed, TrimFeed};
use crate::keys::{feed_key, share_key};
use crate::limits::FEED_TRIM_STEP;
use crate::reply::{FeedSet, Refusal, Reply, Stepped};
use crate::rows::{FeedPosition, FeedState, ShareRow};
use crate::state::{CatalogRead, contradiction};

/// Switches a feed on or off. Changes that were recorded earlier stay until they are trimmed, and count against
/// `FEED_ROWS_MAX`.
pub(super) fn set<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &SetFeed) -> Result<Reply, Halt> {
    let key = share_key(draft.shard.shard, command.bucket);
    let Some(mut row) = draft.get::<ShareRow>(&key)? else {
        return refuse(Refusal::UnknownBucket);
    };
    let rows = row.feed.map_or(0, |feed| feed.rows);
    // A feed that is switched off but still has rows is marked as broken: it gets no new rows, and can be trimmed.
    row.feed = (command.on || rows > 0).then_some(FeedState { from: draft.index, rows, broken: !command.on });
    draft.put(key, &row);
    Ok(Reply::FeedSet(FeedSet { at: draft.index, ..FeedSet::default() }))
}

/// Removes the changes before `command.below`, which every follower has read. One command removes at most
/// `FEED_TRIM_STEP` changes.
pub(super) fn trim<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &TrimFeed) -> Result<Reply, Halt> {
    let shard = draft.shard.shard;
    let key = share_key(shard, command.bucket);
    let Some(mut row) = draft.get::<ShareRow>(&key)? else {
        return refuse(Refusal::UnknownBucket);
    };
    let Some(mut feed) = row.feed else { return Ok(Reply::Stepped(Stepped::default())) };
    let start = feed_key(shard, command.bucket, FeedPosition::default());
    let end = feed_key(shard, command.bucket, command.below);
    let mut rows: Vec<_> = draft.state.scan(&start[..]..&end[..]).take(FEED_TRIM_STEP + 1).collect::<Result<_, _>>()?;
    let more = rows.len() > FEED_TRIM_STEP;
    rows.truncate(FEED_TRIM_STEP);
    let trimmed = rows.len() as u64;
    rows.into_iter().for_each(|(key, _)| draft.delete(key));
    feed.rows = feed
        .rows
        .checked_sub(trimmed)
        .ok_or_else(|| contradiction(&key, "the share counts fewer changes than its feed has"))?;
    row.feed = Some(feed);
    draft.put(key, &row);
    Ok(Reply::Stepped(Stepped { more, ..Stepped::default() }))
}
