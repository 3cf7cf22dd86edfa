//! Compares merged pages with the listing of a bucket in which everything has arrived.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use cairn_catalog::query::{KeyState, ListPosition};
use cairn_catalog::rows::{HeadRow, HeadSummary, VersionKind};
use cairn_model::buckets::Migration;
use cairn_objects::{ListPage, ListRequest};
use cairn_runtime::boxed;
use cairn_sources::{Cursor, Entry, ListQuery, Page};
use cairn_types::UnixMillis;
use futures::FutureExt;
use proptest::collection::btree_map;
use proptest::prelude::{ProptestConfig, Strategy, prop_assert, prop_assert_eq, proptest};
use proptest::sample::select;

use super::{Shown, Sides, ThroughError, merge};

#[derive(Clone, Copy, PartialEq, Debug)]
enum Local {
    Copy,
    CopiedMarker,
    Written,
    Marker,
    Tombstone,
}

#[derive(Debug)]
struct World {
    migration: Migration,
    here: BTreeMap<String, Local>,
    /// The time of each key.
    source: BTreeMap<String, u64>,
    page_size: usize,
    calls: AtomicUsize,
    calls_max: usize,
}

/// Returns the name under which a key is listed, and whether that name is a common prefix.
fn name_of(key: &str, prefix: &str, delimiter: &str) -> Option<(Bytes, bool)> {
    let found = key.strip_prefix(prefix)?.find(delimiter).filter(|_| !delimiter.is_empty());
    let end = found.map_or(key.len(), |position| prefix.len() + position + delimiter.len());
    Some((key[..end].to_owned().into(), found.is_some()))
}

impl Sides for World {
    fn migration(&self) -> &Migration {
        &self.migration
    }

    #[boxed]
    async fn here(&self, request: ListRequest) -> Result<ListPage<KeyState>, ThroughError> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let [prefix, delimiter] = [&request.prefix, &request.delimiter].map(|bytes| str::from_utf8(bytes).unwrap());
        let mut states = BTreeMap::new();
        for (key, local) in &self.here {
            let Some((name, is_prefix)) = name_of(key, prefix, delimiter) else { continue };
            let state =
                states.entry(name.clone()).or_insert_with(|| KeyState { name, is_prefix, ..KeyState::default() });
            state.has_object |= matches!(local, Local::Copy | Local::Written);
            state.has_marker |= matches!(local, Local::CopiedMarker | Local::Marker);
            state.has_tombstone |= *local == Local::Tombstone;
            let summary = HeadSummary {
                kind: if state.has_marker { VersionKind::DeleteMarker } else { VersionKind::Object },
                migration: matches!(local, Local::Copy | Local::CopiedMarker).then_some(self.migration.id),
                ..HeadSummary::default()
            };
            state.head = (!is_prefix && !state.has_tombstone).then(|| HeadRow { summary, ..HeadRow::default() });
        }
        if let ListPosition::AfterKey(after) | ListPosition::AfterPrefix(after) = &request.after {
            states.retain(|name, _| name > after);
        }
        let entries: Vec<_> = states.values().take(self.page_size).cloned().collect();
        let last = entries.last().filter(|_| states.len() > self.page_size);
        Ok(ListPage { next: last.map(|last| ListPosition::AfterKey(last.name.clone())), entries, prefixes: Vec::new() })
    }

    #[boxed]
    async fn at_source(&self, query: ListQuery<'_>) -> Result<Page, ThroughError> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let named =
            self.source.iter().filter_map(|(key, time)| Some((name_of(key, query.prefix, query.delimiter)?, *time)));
        let names: BTreeMap<_, _> = named.filter(|((name, _), _)| &name[..] > query.after).collect();
        let mut page =
            Page { next: (names.len() > self.page_size).then(|| Cursor::Token(Bytes::new())), ..Page::default() };
        for ((key, is_prefix), time) in names.into_iter().take(self.page_size) {
            match is_prefix {
                true => page.prefixes.push(key),
                false => page.entries.push(Entry {
                    key,
                    modified: Some(UnixMillis(time)),
                    is_latest: true,
                    ..Entry::default()
                }),
            }
        }
        Ok(page)
    }

    fn is_covered(&self, _: &[u8]) -> bool {
        false
    }

    #[boxed]
    async fn unhidden(&self, _: &cairn_types::ObjectKey, head: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        Ok(Some(head))
    }

    #[boxed]
    async fn unlisted(&self, _: &cairn_types::ObjectKey, _: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        Ok(None)
    }

    #[boxed]
    async fn may_hide_markers(&self) -> bool {
        false
    }

    fn is_spent(&self) -> bool {
        self.calls.load(Ordering::Relaxed) >= self.calls_max
    }
}

/// Names, each with "here", "source" or "prefix".
type Names = Vec<(Bytes, &'static str)>;

impl World {
    fn expected(&self, prefix: &str, delimiter: &str) -> Names {
        let Migration { source_prefix, prefix: own_prefix, since, .. } = &self.migration;
        let recent = self.source.iter().filter(|(_, time)| since.is_none_or(|since| **time > since.0));
        let mapped = recent.filter_map(|(key, _)| Some([own_prefix, key.strip_prefix(source_prefix)?].concat()));
        let mut keys: BTreeMap<_, _> = mapped.filter(|key| !key.is_empty()).map(|key| (key, "source")).collect();
        for (key, local) in &self.here {
            match local {
                Local::Copy | Local::CopiedMarker if key.starts_with(own_prefix) => None,
                Local::Copy | Local::Written => keys.insert(key.clone(), "here"),
                Local::CopiedMarker | Local::Marker | Local::Tombstone => keys.remove(key),
            };
        }
        let named = keys.iter().filter_map(|(key, side)| Some((name_of(key, prefix, delimiter)?, *side)));
        let mut names: Names =
            named.map(|((name, is_prefix), side)| (name, if is_prefix { "prefix" } else { side })).collect();
        names.dedup();
        names
    }

    fn pages(&self, prefix: &str, delimiter: &str, max: u32) -> Vec<Names> {
        let (mut pages, mut next) = (Vec::new(), Some(ListPosition::Start));
        while let Some(after) = next {
            let request =
                ListRequest { prefix: prefix.to_owned().into(), delimiter: delimiter.to_owned().into(), after, max };
            let page = merge(self, request).now_or_never().unwrap().unwrap();
            assert!(self.calls.swap(0, Ordering::Relaxed) <= self.calls_max + 1 && pages.len() < 100);
            let side = |shown| if matches!(shown, Shown::Stored(_)) { "here" } else { "source" };
            let keys =
                page.entries.into_iter().map(|(key, shown)| (Bytes::copy_from_slice(key.as_bytes()), side(shown)));
            let mut names: Names = keys.chain(page.prefixes.into_iter().map(|name| (name, "prefix"))).collect();
            names.sort();
            pages.push(names);
            next = page.next;
        }
        pages
    }
}

fn worlds(calls_max: usize) -> impl Strategy<Value = World> {
    let local = select(vec![Local::Copy, Local::CopiedMarker, Local::Written, Local::Marker, Local::Tombstone]);
    let keys = (btree_map("[ab/]{1,4}", local, 0..30), btree_map("[ab/]{1,4}", select(vec![1u64, 9]), 0..30));
    let options = ("[ab/]?", "[ab/]{0,2}", select(vec![None, Some(UnixMillis(5))]));
    (keys, options, 1..6usize).prop_map(move |((here, source), (source_prefix, prefix, since), page_size)| {
        let migration = Migration { source_prefix, prefix, since, ..Migration::default() };
        World { migration, here, source, page_size, calls: AtomicUsize::new(0), calls_max }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn pages_are_those_of_a_bucket_in_which_everything_has_arrived(
        world in worlds(10_000), prefix in "[ab/]{0,2}", delimiter in "(|/|a|b/)", max in 1..6u32,
    ) {
        let expected = world.expected(&prefix, &delimiter);
        let mut pages: Vec<Names> = expected.chunks(max as usize).map(<[_]>::to_vec).collect();
        pages.resize(pages.len().max(1), Vec::new());
        prop_assert_eq!(world.pages(&prefix, &delimiter, max), pages);
    }

    #[test]
    fn pages_that_run_out_of_work_skip_nothing_and_add_only_empty_folders(
        world in worlds(5), prefix in "[ab/]?", delimiter in "(|/|a|b/)", max in 1..6u32,
    ) {
        let expected = world.expected(&prefix, &delimiter);
        let mut listed = world.pages(&prefix, &delimiter, max).concat();
        prop_assert!(listed.is_sorted_by(|left, right| left.0 < right.0));
        listed.retain(|name| name.1 != "prefix" || expected.contains(name));
        prop_assert_eq!(listed, expected);
    }
}
