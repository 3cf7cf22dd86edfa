//! Lists a shard's objects on a tier.

use bytes::Bytes;
use cairn_types::{TierObjectId, UnixMillis};

use super::entry::{just_after, page};
use crate::apply::Halt;
use crate::keys::{ShardContext, tier_counts_key, tier_object_key, tier_queue_key};
use crate::limits::ENTRIES_PER_QUERY_MAX;
use crate::query::{ListTierObjects, TierObjectPage};
use crate::state::{CatalogRead, read_row};

pub(super) fn list(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &ListTierObjects,
) -> Result<TierObjectPage, Halt> {
    let key = |time, id| -> Bytes {
        match query.queue {
            Some(queue) => tier_queue_key(shard.shard, &query.tier, queue, time, id),
            None => tier_object_key(shard.shard, &query.tier, id),
        }
    };
    let last = key(query.until_time.unwrap_or(UnixMillis(u64::MAX)), query.until.unwrap_or(TierObjectId([0xff; 16])));
    let range = just_after(&key(query.after_time, query.after))..just_after(&last);
    let (rows, more) = match range.is_empty() {
        true => (Vec::new(), false),
        false => page(state, &range, (query.max as usize).min(ENTRIES_PER_QUERY_MAX))?,
    };
    let counts = read_row(state, &tier_counts_key(shard.shard, &query.tier))?.unwrap_or_default();
    Ok(TierObjectPage {
        rows: rows.into_iter().map(|(_, row)| row).collect(),
        more,
        counts,
        ..TierObjectPage::default()
    })
}
