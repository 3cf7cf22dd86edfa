//! Compares merged pages with the versions of a bucket in which everything has arrived.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use cairn_catalog::query::{KeyState, ListPosition, ListedVersion, VersionCursor, VersionPosition};
use cairn_catalog::rows::{HeadRow, Imported, TombstoneRow, VersionRow};
use cairn_model::buckets::Migration;
use cairn_objects::{ListPage, ListRequest};
use cairn_remotes::BucketIdentity;
use cairn_runtime::boxed;
use cairn_sources::{Cursor, Entry, EntryKind, ListQuery, Page};
use cairn_types::{BucketId, ClusterId, ObjectKey, RegionNumber, UnixMillis, VersionId, VersionOrder};
use futures::FutureExt;
use proptest::collection::btree_map;
use proptest::prelude::{ProptestConfig, Strategy, prop_assert, prop_assert_eq, proptest};
use proptest::sample::select;
use proptest::test_runner::TestCaseResult;

use super::key::{Absent, after_marker, planned_versions};
use super::pages::{Histories, Stretch, merge_versions};
use crate::plan::{Clues, Rules};
use crate::through::ThroughError;
use crate::through::merge::Sides;
use crate::{KeySides, id_of};

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text.to_owned()).unwrap()
}

/// The version of the source from the time `time`.
fn entry(time: u64) -> Entry {
    let version_id = Some(format!("{time:x>24}"));
    Entry { version_id, is_latest: true, size: Some(0), modified: Some(UnixMillis(time)), ..Entry::default() }
}

fn written(time: u64) -> VersionRow {
    VersionRow { order: VersionOrder { time, ..VersionOrder::default() }, ..VersionRow::default() }
}

fn described(entry: &Entry) -> VersionRow {
    let VersionId::Foreign(id) = id_of(entry) else { panic!("{entry:?} has an id of a Cairn") };
    VersionRow { reserved_id: Some(id.handle()), foreign_id: Some(id), ..written(entry.modified.unwrap().0) }
}

fn copy(time: u64) -> VersionRow {
    VersionRow { imported: Some(Box::new(Imported::default())), ..described(&entry(time)) }
}

fn tombstone(time: u64) -> TombstoneRow {
    TombstoneRow { id: id_of(&entry(time)).handle(), deleted: UnixMillis(900), ..TombstoneRow::default() }
}

fn listed(migration: &Migration, sides: &KeySides, absent: Absent) -> Vec<ListedVersion> {
    let rules = Rules {
        migration,
        bucket: BucketIdentity { cluster: ClusterId::default(), bucket: BucketId(1) },
        is_versioned: true,
        region: RegionNumber(7),
        now: UnixMillis(1_000),
        clock_offset: 0,
    };
    let key = ObjectKey::parse(sides.key.clone()).unwrap();
    planned_versions(&key, sides, &rules.plan(sides, &Clues::default()), absent, &described)
}

fn sides(entries: &[u64], rows: Vec<VersionRow>) -> KeySides {
    KeySides { key: "k".into(), entries: entries.iter().copied().map(entry).collect(), rows, ..KeySides::default() }
}

/// Returns the time of each version, and whether it is the latest.
fn times(versions: &[ListedVersion]) -> Vec<(u64, bool)> {
    versions.iter().map(|version| (version.order.time, version.latest)).collect()
}

#[test]
fn the_history_of_the_source_stands_below_a_version_of_a_client_without_the_deleted_versions() {
    let sides = KeySides { tombstones: vec![tombstone(20)], ..sides(&[30, 20, 10], vec![written(50), copy(10)]) };
    let versions = listed(&Migration::default(), &sides, Absent::Hidden);
    assert_eq!(times(&versions), [(50, true), (30, false), (10, false)]);
    assert_eq!(versions[1].id(), id_of(&entry(30)));
}

#[test]
fn the_options_leave_versions_out() {
    let sides = sides(&[30, 20, 10], Vec::new());
    let since = Migration { since: Some(UnixMillis(15)), ..Migration::default() };
    assert_eq!(times(&listed(&since, &sides, Absent::Hidden)), [(30, true), (20, false)]);
    let latest_only = Migration { latest_only: true, ..Migration::default() };
    assert_eq!(times(&listed(&latest_only, &sides, Absent::Hidden)), [(30, true)]);
}

#[test]
fn a_copy_without_its_original_is_listed_only_during_a_hold() {
    let sides = sides(&[10], vec![copy(20), copy(10)]);
    assert_eq!(times(&listed(&Migration::default(), &sides, Absent::Hidden)), [(10, true)]);
    assert_eq!(times(&listed(&Migration::default(), &sides, Absent::Shown)), [(20, true), (10, false)]);
}

#[test]
fn a_version_that_cannot_be_copied_is_listed_in_its_place() {
    let mut set_aside = sides(&[5, 10], vec![copy(10)]);
    set_aside.entries[0].kind = EntryKind::Unreadable("archived".into());
    assert_eq!(times(&listed(&Migration::default(), &set_aside, Absent::Hidden)), [(11, true), (10, false)]);
    let blocked = KeySides { tombstones: vec![tombstone(20)], ..sides(&[950, 20, 10], vec![copy(10)]) };
    let versions = listed(&Migration::default(), &blocked, Absent::Hidden);
    assert_eq!(times(&versions), [(10, true), (9, false)]);
    assert_eq!(versions[1].id(), id_of(&entry(950)));
}

#[test]
fn a_marker_is_an_id_or_an_order_and_an_unknown_id_begins_the_key_again() {
    let versions = listed(&Migration::default(), &sides(&[30, 20, 10], Vec::new()), Absent::Hidden);
    let rest = |order| after_marker(versions.clone(), &VersionPosition { order, ..VersionPosition::default() }).len();
    assert_eq!(rest(id_of(&entry(20)).handle()), 1);
    assert_eq!(rest(Some(versions[0].order)), 2);
    assert_eq!(rest(Some(written(25).order)), 2);
    assert_eq!([rest(id_of(&entry(25)).handle()), rest(None)], [3, 3]);
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Local {
    /// Of the oldest version, whether the source has the key or not.
    Copy,
    Written,
    /// A client has deleted all versions of the source.
    Erased,
}

#[derive(Debug)]
struct World {
    migration: Migration,
    here: BTreeMap<String, Local>,
    /// The number of versions of each key. Their times are 10, 20 and 30.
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

impl World {
    fn entries(&self, key: &str) -> Vec<Entry> {
        let numbers = (1..=self.source.get(key).copied().unwrap_or(0)).rev();
        numbers.map(|number| Entry { key: key.to_owned().into(), ..entry(number * 10) }).collect()
    }

    fn local(&self, key: &str) -> KeySides {
        match self.here.get(key) {
            None => KeySides::default(),
            Some(Local::Copy) => sides(&[], vec![copy(10)]),
            Some(Local::Written) => sides(&[], vec![written(50)]),
            Some(Local::Erased) => KeySides { tombstones: [10, 20, 30].map(tombstone).into(), ..KeySides::default() },
        }
    }

    /// Returns each key with the time of a version, and each common prefix with 0.
    fn expected(&self, prefix: &str, delimiter: &str) -> Vec<(Bytes, u64)> {
        let mut expected = Vec::new();
        for key in self.here.keys().chain(self.source.keys()).collect::<BTreeSet<_>>() {
            let Some((name, is_prefix)) = name_of(key, prefix, delimiter) else { continue };
            let local = self.here.get(key).copied();
            let mut times = Vec::from_iter((local == Some(Local::Written)).then_some(50));
            for (at, entry) in self.entries(key).iter().enumerate().filter(|_| local != Some(Local::Erased)) {
                let follows_copy = local == Some(Local::Copy) && (at == 0 || entry.modified == Some(UnixMillis(10)));
                times.extend(
                    entry.modified.filter(|_| entry.modified >= self.migration.since || follows_copy).map(|at| at.0),
                );
            }
            expected.extend(times.into_iter().map(|time| (name.clone(), if is_prefix { 0 } else { time })));
        }
        expected.dedup();
        expected
    }

    fn pages(&self, prefix: &str, delimiter: &str, max: u32) -> Vec<Vec<(Bytes, u64)>> {
        let mut pages = Vec::new();
        let mut next = Some(ListPosition::Start);
        while let Some(after) = next {
            let request =
                ListRequest { prefix: prefix.to_owned().into(), delimiter: delimiter.to_owned().into(), after, max };
            let page = merge_versions(self, request).now_or_never().unwrap().unwrap();
            assert!(self.calls.swap(0, Ordering::Relaxed) <= self.calls_max + 2 && pages.len() < 200);
            let versions = page.entries.iter().map(|one| (Bytes::copy_from_slice(one.key.as_bytes()), one.order.time));
            let mut names: Vec<_> = versions.chain(page.prefixes.into_iter().map(|name| (name, 0))).collect();
            names.sort_by(|left, right| left.0.cmp(&right.0));
            pages.push(names);
            next = page.next;
        }
        pages
    }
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
            let state = states.entry(name.clone()).or_insert(KeyState { name, is_prefix, ..KeyState::default() });
            state.has_tombstone |= *local == Local::Erased;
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
        let named = self.source.keys().filter_map(|key| name_of(key, query.prefix, query.delimiter));
        let names: BTreeSet<_> = named.filter(|(name, _)| &name[..] > query.after).collect();
        let next = (names.len() > self.page_size).then(|| Cursor::Token(Bytes::new()));
        let mut page = Page { next, ..Page::default() };
        for (name, is_prefix) in names.into_iter().take(self.page_size) {
            match is_prefix {
                true => page.prefixes.push(name),
                false => page.entries.extend(self.entries(str::from_utf8(&name).unwrap())),
            }
        }
        Ok(page)
    }

    fn is_covered(&self, _: &[u8]) -> bool {
        false
    }

    #[boxed]
    async fn unhidden(&self, _: &ObjectKey, _: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        unreachable!("a listing of versions reads no heads")
    }

    #[boxed]
    async fn unlisted(&self, _: &ObjectKey, _: HeadRow) -> Result<Option<HeadRow>, ThroughError> {
        unreachable!("a listing of versions reads no heads")
    }

    #[boxed]
    async fn may_hide_markers(&self) -> bool {
        false
    }

    fn is_spent(&self) -> bool {
        self.calls.load(Ordering::Relaxed) >= self.calls_max
    }
}

impl Histories for World {
    fn names(&self) -> &dyn Sides {
        self
    }

    /// Reads two keys at a time.
    #[boxed]
    async fn stretch(&self, first: &ObjectKey, last: &ObjectKey) -> Result<Stretch, ThroughError> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let names = self.here.keys().filter(|name| (first.as_str()..=last.as_str()).contains(&name.as_str())).take(2);
        let keys: BTreeMap<_, _> = names.map(|name| (key(name), self.local(name))).collect();
        Ok(Stretch { until: VersionCursor::after_key(keys.keys().next_back().unwrap()), keys })
    }

    #[boxed]
    async fn of_key(&self, key: &ObjectKey) -> Result<Vec<ListedVersion>, ThroughError> {
        self.of_sides(key, KeySides { entries: self.entries(key.as_str()), ..self.local(key.as_str()) }).await
    }

    #[boxed]
    async fn of_sides(&self, key: &ObjectKey, sides: KeySides) -> Result<Vec<ListedVersion>, ThroughError> {
        Ok(listed(&self.migration, &KeySides { key: key.as_str().to_owned().into(), ..sides }, Absent::Hidden))
    }
}

fn worlds(calls_max: usize) -> impl Strategy<Value = World> {
    let here = btree_map("[ab/]{1,4}", select(vec![Local::Copy, Local::Written, Local::Erased]), 0..30);
    let source = btree_map("[ab/]{1,4}", 1..=3u64, 0..30);
    let since = select(vec![None, Some(UnixMillis(15))]);
    (here, source, since, 1..6usize).prop_map(move |(here, source, since, page_size)| {
        let migration = Migration { since, ..Migration::default() };
        World { migration, here, source, page_size, calls: AtomicUsize::new(0), calls_max }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn pages_are_those_of_a_bucket_in_which_everything_has_arrived(
        world in worlds(10_000), prefix in "[ab/]{0,2}", delimiter in "(|/|a|b/)", max in 1..6u32,
    ) {
        let expected = world.expected(&prefix, &delimiter);
        let mut pages: Vec<_> = expected.chunks(max as usize).map(<[_]>::to_vec).collect();
        pages.resize(pages.len().max(1), Vec::new());
        prop_assert_eq!(world.pages(&prefix, &delimiter, max), pages);
    }

    #[test]
    fn pages_that_run_out_of_work_skip_nothing_and_add_only_empty_folders(
        world in worlds(5), prefix in "[ab/]?", delimiter in "(|/|a|b/)", max in 1..6u32,
    ) {
        check_short_pages(&world, &prefix, &delimiter, max)?;
    }
}

#[test]
fn a_page_that_begins_with_a_common_prefix_keeps_its_bound_on_work() -> TestCaseResult {
    let here =
        [("//", Local::Copy), ("//a", Local::Written), ("/a", Local::Copy), ("/b", Local::Copy), ("a", Local::Copy)];
    let source = [("/", 3), ("//", 3), ("/a", 1)];
    let world = World {
        migration: Migration { since: Some(UnixMillis(15)), ..Migration::default() },
        here: here.map(|(key, local)| (key.to_owned(), local)).into(),
        source: source.map(|(key, versions)| (key.to_owned(), versions)).into(),
        page_size: 3,
        calls: AtomicUsize::new(0),
        calls_max: 5,
    };
    check_short_pages(&world, "", "a", 4)
}

/// Checks pages that may run out of work. `World::pages` checks the bound on their calls.
fn check_short_pages(world: &World, prefix: &str, delimiter: &str, max: u32) -> TestCaseResult {
    let expected = world.expected(prefix, delimiter);
    let mut listed = world.pages(prefix, delimiter, max).concat();
    prop_assert!(listed.is_sorted_by(|left, right| left.0 <= right.0));
    listed.retain(|name| name.1 != 0 || expected.contains(name));
    prop_assert_eq!(listed, expected);
    Ok(())
}
