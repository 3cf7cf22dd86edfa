//! Answers the queries of migrations.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::comparison::Scan;
use super::entry::enter_bucket;
use super::list::read_page;
use crate::apply::Halt;
use crate::keys::{ShardContext, Table};
use crate::limits::ENTRIES_PER_QUERY_MAX;
use crate::query::{CursorRange, KeyState, KeyStatePage, ListPosition, ListedTombstone, PagedList, TombstonePage};
use crate::state::{CatalogRead, decode_row};

/// Reads a page of each of three tables, and joins them as far as the shortest page reaches.
pub(super) fn key_states(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    list: &PagedList,
) -> Result<KeyStatePage, Halt> {
    enter_bucket(state, shard, list.scope)?;
    let max = (list.max as usize).clamp(1, ENTRIES_PER_QUERY_MAX);
    let list = &PagedList { max: max as u32, ..list.clone() };
    let first_key_after = |after: &ListPosition| PagedList { after: after.clone(), ..list.clone() }.first_key();
    let mut joined = BTreeMap::<Bytes, KeyState>::new();
    let (mut complete, mut cut, mut shard_end) = (Vec::new(), Vec::new(), None);
    for table in [Table::Head, Table::MarkedHead, Table::Tombstone] {
        let page = read_page(state, shard, list, table, None, |row, raw, value| {
            let name = Bytes::copy_from_slice(row.key);
            let head = (table != Table::Tombstone).then(|| decode_row(raw, value)).transpose()?;
            Ok((ListPosition::AfterKey(name.clone()), Some(KeyState { name, head, ..KeyState::default() })))
        })?;
        let prefixes = page.prefixes.into_iter().map(|name| KeyState { name, is_prefix: true, ..KeyState::default() });
        for found in page.entries.into_iter().chain(prefixes) {
            let entry = joined.entry(found.name.clone()).or_insert(found);
            entry.has_object |= table == Table::Head;
            entry.has_marker |= table == Table::MarkedHead;
            entry.has_tombstone |= table == Table::Tombstone;
        }
        if page.ended { &mut complete } else { &mut cut }.push(page.covered_to);
        shard_end = page.shard_end;
    }
    let mut entries: Vec<KeyState> = joined.into_values().collect();
    if entries.len() > max {
        let KeyState { name, is_prefix, .. } = entries[max - 1].clone();
        cut.push(if is_prefix { ListPosition::AfterPrefix(name) } else { ListPosition::AfterKey(name) });
    }
    let ended = cut.is_empty();
    let earliest_cut = cut.into_iter().min_by_key(first_key_after);
    let covered_to = earliest_cut.or_else(|| complete.into_iter().max_by_key(first_key_after)).unwrap_or_default();
    let end = first_key_after(&covered_to);
    entries.retain(|entry| entry.name < end);
    Ok(KeyStatePage { entries, covered_to, ended, shard_end, ..KeyStatePage::default() })
}

pub(super) fn tombstones(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    range: &CursorRange,
) -> Result<TombstonePage, Halt> {
    let mut scan = Scan::begin(state, shard, Table::Tombstone, range)?;
    let entries = scan.page(|name, row| Some(ListedTombstone { key: name.key, row, ..ListedTombstone::default() }))?;
    Ok(TombstonePage { entries, next: scan.reached()?, ..TombstonePage::default() })
}
