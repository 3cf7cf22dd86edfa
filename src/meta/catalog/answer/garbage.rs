//! Answers queries about garbage, missing fragments and the blobs of placement groups.

use bytes::Bytes;
use cairn_types::LogIndex;

use super::entry::{just_after, page, rest_of, rows};
use crate::apply::Halt;
use crate::keys::{ShardContext, Table, garbage_key, label_of_degraded, prefix_range, run_key, shard_prefix};
use crate::limits::{COUNTS_PER_ANSWER_MAX, ENTRIES_PER_QUERY_MAX};
use crate::query::{
    DegradedEntry, DegradedPage, GarbageEntry, GarbagePage, GroupCounts, GroupCountsPage, ListDegraded, ListGarbage,
};
use crate::rows::{DegradedRow, GarbageId, GarbageRow, GroupCountsRow, RunRow};
use crate::state::{CatalogRead, ReadError, contradiction, required_row};

/// Lists garbage rows. The entry for a run includes only the blobs in the run's own row. A long run lists its other
/// blobs in further rows ("pages"), which the caller must read separately.
pub(super) fn list(state: &dyn CatalogRead, shard: &ShardContext, query: &ListGarbage) -> Result<GarbagePage, Halt> {
    let all = prefix_range(shard_prefix(Table::Garbage, shard.shard));
    let end = match query.before {
        LogIndex(0) => all.end,
        before => garbage_key(shard.shard, GarbageId { index: before, ordinal: 0 }),
    };
    let start = just_after(&garbage_key(shard.shard, query.after));
    if start >= end {
        return Ok(GarbagePage::default());
    }
    let max = (query.max as usize).min(ENTRIES_PER_QUERY_MAX);
    let (rows, more) = page(state, &(start..end), max)?;
    let entries = rows.into_iter().map(|(key, row)| entry(state, &key, row)).collect::<Result<_, _>>()?;
    Ok(GarbagePage { entries, more, ..GarbagePage::default() })
}

fn entry(state: &dyn CatalogRead, key: &Bytes, row: GarbageRow) -> Result<GarbageEntry, ReadError> {
    let id = garbage_id(key).ok_or_else(|| contradiction(key, "the key is not that of a garbage row"))?;
    let run: Option<RunRow> = match &row {
        GarbageRow::Run(label) => Some(required_row(state, &run_key(label.bucket, &label.key, label.run))?),
        GarbageRow::Upload(_) | GarbageRow::Bucket(_) => None,
    };
    let (blobs, pages) = run.map_or((Vec::new(), 0), |run| (run.blobs, run.pages.len() as u32));
    Ok(GarbageEntry { id, row, blobs, pages, ..GarbageEntry::default() })
}

/// Parses a row key that consists of a table (1 byte), a shard (4 bytes), a log index (8) and an ordinal (4).
fn garbage_id(key: &[u8]) -> Option<GarbageId> {
    let index = u64::from_be_bytes(key.get(5..13)?.try_into().ok()?);
    let ordinal = u32::from_be_bytes(key.get(13..)?.try_into().ok()?);
    Some(GarbageId { index: LogIndex(index), ordinal })
}

/// Returns the number of blobs in each placement group, with a separate count for each set of missing fragments. For
/// example: group 17 has 900 complete blobs, and 4 blobs that lack fragment 3.
///
/// A caller that reads all pages counts each blob exactly once, even if the blob loses a fragment meanwhile. Such a
/// blob moves to another count, but that count is in the same row, and a row is never split across two pages.
pub(super) fn group_counts(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &GroupCounts,
) -> Result<GroupCountsPage, Halt> {
    let range = rest_of(prefix_range(shard_prefix(Table::GroupCounts, shard.shard)), &query.after);
    let max = (query.max as usize).clamp(1, COUNTS_PER_ANSWER_MAX);
    let mut page = GroupCountsPage::default();
    let mut last = Bytes::new();
    for row in rows::<GroupCountsRow>(state, &range) {
        let (key, row) = row?;
        if page.counts.len() >= max {
            page.next = last;
            break;
        }
        page.counts.extend(row.counts);
        last = key;
    }
    Ok(page)
}

/// Lists the runs with blobs that have missing fragments.
pub(super) fn degraded(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &ListDegraded,
) -> Result<DegradedPage, Halt> {
    let range = rest_of(prefix_range(shard_prefix(Table::Degraded, shard.shard)), &query.after);
    let max = (query.max as usize).clamp(1, ENTRIES_PER_QUERY_MAX);
    let (rows, more) = page::<DegradedRow>(state, &range, max)?;
    let last = rows.last().map(|(key, _)| key.clone());
    let next = last.filter(|_| more).unwrap_or_default();
    let labelled = |(key, row): (Bytes, DegradedRow)| {
        let label =
            label_of_degraded(&key).ok_or_else(|| contradiction(&key, "the key is not that of a degraded run"))?;
        Ok(DegradedEntry { label, blobs: row.blobs, ..DegradedEntry::default() })
    };
    let entries = rows.into_iter().map(labelled).collect::<Result<_, ReadError>>()?;
    Ok(DegradedPage { entries, next, ..DegradedPage::default() })
}
