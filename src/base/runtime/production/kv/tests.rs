use std::path::Path;

use bytes::Bytes;
use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::{KvBudget, KvProfile, OpenKvError, RocksKv};
use crate::kv::{CachedRead, Kv, KvRow, KvWrite, conformance};
use crate::limits::KV_REPLACE_FILE_BYTES;

fn open(path: &Path) -> RocksKv {
    RocksKv::open(path, KvProfile::Index, &KvBudget::new(8 << 20, 16 << 20)).expect("the folder is free")
}

fn put(key: &'static str, value: &'static str) -> Vec<KvWrite> {
    vec![KvWrite::Put(Bytes::from(key), Bytes::from(value))]
}

fn value(kv: &dyn Kv, key: &str) -> Option<Bytes> {
    kv.snapshot().get(key.as_bytes()).expect("a snapshot can be read")
}

#[tokio::test]
async fn rocksdb_keeps_the_contract_also_after_reopening() {
    for seed in 0..6 {
        let folder = tempfile::tempdir().unwrap();
        let kv = open(folder.path());
        let rows = conformance::check(&kv, seed, 250).await;
        kv.flush().await.unwrap();
        kv.close().await;
        drop(kv);
        let kv = open(folder.path());
        for (key, expected) in &rows {
            match kv.get_cached(key).unwrap() {
                CachedRead::Found(value) => assert_eq!(value, expected),
                CachedRead::Missing => panic!("a row is missing"),
                CachedRead::NotCached => {}
            }
        }
        conformance::compare(&kv, &rows).await;
    }
}

#[tokio::test]
async fn a_row_on_disk_is_not_cached_before_its_first_read() {
    let folder = tempfile::tempdir().unwrap();
    let kv = open(folder.path());
    let large = Bytes::from(vec![7; 10_000]);
    kv.write(vec![KvWrite::Put(Bytes::from("blob"), large.clone())]).await.unwrap();
    kv.write(put("small", "1")).await.unwrap();
    kv.flush().await.unwrap();
    kv.close().await;
    drop(kv);
    let kv = open(folder.path());
    for key in ["blob", "small"] {
        assert_eq!(kv.get_cached(key.as_bytes()).unwrap(), CachedRead::NotCached, "{key}");
    }
    for (key, expected) in [("blob", large), ("small", Bytes::from("1"))] {
        assert_eq!(value(&kv, key), Some(expected.clone()));
        assert_eq!(kv.get_cached(key.as_bytes()).unwrap(), CachedRead::Found(expected), "{key}");
    }
    assert_eq!(kv.get_cached(b"none").unwrap(), CachedRead::Missing);
}

const MANY_ROWS: u32 = 200_000;
const SMALL_CACHE_BYTES: usize = 128 << 10;

/// Returns a row of [`larger_than_its_cache`], which has those with even numbers.
fn numbered(number: u32) -> KvRow {
    (Bytes::from(format!("row-{number:012}")), Bytes::from(format!("{number:0100}")))
}

/// Returns an engine with one data file, whose filter alone is larger than the cache.
async fn larger_than_its_cache(path: &Path) -> RocksKv {
    let kv = RocksKv::open(path, KvProfile::Metadata, &KvBudget::new(SMALL_CACHE_BYTES, 64 << 20)).unwrap();
    let rows = (0..MANY_ROWS).map(|number| numbered(2 * number));
    kv.write(rows.map(|(key, value)| KvWrite::Put(key, value)).collect()).await.unwrap();
    flush_and_compact(&kv).await;
    kv
}

/// Rewrites all files. Their index and filter are then not pinned in memory, unlike those of a newly flushed file.
pub(super) async fn flush_and_compact(kv: &RocksKv) {
    kv.flush().await.unwrap();
    let mut options = rocksdb::CompactOptions::default();
    options.set_bottommost_level_compaction(rocksdb::BottommostLevelCompaction::Force);
    kv.0.db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &options);
}

#[tokio::test]
async fn a_look_up_reads_only_a_few_blocks_if_the_cache_is_too_small() {
    let folder = tempfile::tempdir().unwrap();
    let kv = larger_than_its_cache(folder.path()).await;
    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counters = PerfContext::default();
    let reads = (0..2 * MANY_ROWS).step_by(2_002).map(|number| {
        let (key, expected) = numbered(number);
        counters.reset();
        assert_eq!(kv.snapshot().get(&key).unwrap(), Some(expected));
        counters.metric(PerfMetric::BlockReadByte)
    });
    let most = reads.max().unwrap();
    assert!((1..=16 << 10).contains(&most), "one look-up read {most} bytes");
}

#[tokio::test]
async fn a_row_is_not_called_missing_because_its_part_of_the_index_is_not_cached() {
    let folder = tempfile::tempdir().unwrap();
    let kv = larger_than_its_cache(folder.path()).await;
    let (view, mut cached, mut uncached) = (kv.snapshot(), 0, 0);
    for number in (0..2 * MANY_ROWS).step_by(101) {
        let (key, value) = numbered(number);
        let expected = number.is_multiple_of(2).then_some(value);
        // Loads the blocks of some rows, so that their neighbours find only some of theirs in the cache.
        if number.is_multiple_of(101 * 37) {
            assert_eq!(view.get(&key).unwrap(), expected, "row {number}");
        }
        match view.get_cached(&key).unwrap() {
            CachedRead::Found(found) => {
                assert_eq!(Some(found), expected, "row {number}");
                cached += 1;
            }
            CachedRead::Missing => assert_eq!(None, expected, "row {number}"),
            CachedRead::NotCached => uncached += 1,
        }
    }
    assert!(cached > 10 && uncached > 1_000, "{cached} rows were cached, and {uncached} were not");
}

#[tokio::test]
async fn the_index_of_long_keys_is_not_pinned_beyond_the_budget() {
    let folder = tempfile::tempdir().unwrap();
    let budget = KvBudget::new(SMALL_CACHE_BYTES, 64 << 20);
    let kv = RocksKv::open(folder.path(), KvProfile::Metadata, &budget).unwrap();
    let row = |number| KvWrite::Put(Bytes::from(format!("{number:01000}")), Bytes::from(vec![7; 1_000]));
    kv.write((0..20_000).map(row).collect()).await.unwrap();
    flush_and_compact(&kv).await;
    let pinned = budget.cache.get_pinned_usage();
    assert!(pinned < SMALL_CACHE_BYTES, "{pinned} bytes are pinned");
}

/// Copies the engine's files as they are on disk now, which is the state that a crash would leave.
fn copy_of(folder: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_file() && entry.file_name() != "LOCK" {
            std::fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
        }
    }
    copy
}

#[tokio::test]
async fn a_crash_loses_only_unflushed_writes() {
    let folder = tempfile::tempdir().unwrap();
    let kv = open(folder.path());
    kv.write(put("a", "1")).await.unwrap();
    kv.flush().await.unwrap();
    kv.write(put("b", "2")).await.unwrap();
    let copy = copy_of(folder.path());
    let crashed = open(copy.path());
    assert_eq!((value(&crashed, "a"), value(&crashed, "b")), (Some(Bytes::from("1")), None));
}

#[tokio::test]
async fn a_committed_replacement_is_durable_with_all_writes_before_it() {
    let folder = tempfile::tempdir().unwrap();
    let kv = open(folder.path());
    kv.write(put("a", "1")).await.unwrap();
    kv.write(put("m", "old")).await.unwrap();
    let mut replace = kv.begin_replace(vec![Bytes::from("m")..Bytes::from("n")]).await.unwrap();
    replace.append(vec![(Bytes::from("m1"), Bytes::from("new"))]).await.unwrap();
    replace.commit().await.unwrap();
    let copy = copy_of(folder.path());
    let crashed = open(copy.path());
    assert_eq!(value(&crashed, "a"), Some(Bytes::from("1")));
    assert_eq!(value(&crashed, "m"), None);
    assert_eq!(value(&crashed, "m1"), Some(Bytes::from("new")));
}

#[tokio::test]
async fn a_dropped_replacement_changes_nothing_and_leaves_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let kv = open(folder.path());
    kv.write(put("m", "old")).await.unwrap();
    let mut replace = kv.begin_replace(vec![Bytes::from("m")..Bytes::from("n")]).await.unwrap();
    replace.append(vec![(Bytes::from("m1"), Bytes::from("new"))]).await.unwrap();
    drop(replace);
    assert_eq!((value(&kv, "m"), value(&kv, "m1")), (Some(Bytes::from("old")), None));
    let deleted = async {
        while std::fs::read_dir(folder.path().join("replace")).unwrap().count() > 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(60), deleted).await.expect("the files are deleted");
}

#[tokio::test]
async fn a_replacement_can_span_several_files_and_ranges() {
    let folder = tempfile::tempdir().unwrap();
    let kv = open(folder.path());
    let row = |prefix: char, i: u32, byte: u8| -> KvRow {
        (Bytes::from(format!("{prefix}{i:06}")), Bytes::from(vec![byte; 64 * 1024]))
    };
    for prefix in ['a', 'b', 'c'] {
        let old: Vec<_> = (0..40).map(|i| row(prefix, i * 7, 1)).map(|(key, value)| KvWrite::Put(key, value)).collect();
        kv.write(old).await.unwrap();
    }
    let before = kv.snapshot();
    let ranges = ["c", "a"].map(|start| Bytes::from(start)..Bytes::from(format!("{start}~")));
    let mut replace = kv.begin_replace(ranges.to_vec()).await.unwrap();
    let count = (2 * KV_REPLACE_FILE_BYTES / (64 * 1024)) as u32;
    for prefix in ['a', 'c'] {
        for i in 0..count {
            replace.append(vec![row(prefix, i, 2)]).await.unwrap();
        }
    }
    replace.commit().await.unwrap();
    let after = kv.snapshot();
    let rows = |view: &dyn crate::kv::KvRead, start: &str, end: &str, byte: u8| {
        let rows = view.scan(start.as_bytes()..end.as_bytes()).map(Result::unwrap);
        rows.inspect(|(_, value)| assert_eq!(value[0], byte)).count()
    };
    assert_eq!(rows(&*after, "a", "b", 2), count as usize);
    assert_eq!(rows(&*after, "b", "c", 1), 40);
    assert_eq!(rows(&*after, "c", "d", 2), count as usize);
    assert_eq!(rows(&*before, "a", "d", 1), 120, "an earlier view does not change");
}

#[tokio::test]
async fn a_folder_in_use_is_refused_and_a_destroyed_engine_is_empty() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kv");
    let kv = open(&path);
    kv.write(put("a", "1")).await.unwrap();
    kv.flush().await.unwrap();
    let second = RocksKv::open(&path, KvProfile::Index, &KvBudget::new(1 << 20, 1 << 20));
    assert!(matches!(second, Err(OpenKvError::Engine { .. })));
    kv.close().await;
    drop(kv);
    std::fs::remove_dir_all(&path).unwrap();
    assert_eq!(value(&open(&path), "a"), None);
}

#[tokio::test]
async fn an_index_that_is_damaged_or_condemned_is_opened_empty() {
    for is_condemned in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let kv = open(folder.path());
        kv.write(put("a", "1")).await.unwrap();
        kv.flush().await.unwrap();
        if is_condemned {
            kv.condemn().await.unwrap();
        }
        kv.close().await;
        drop(kv);
        if !is_condemned {
            let entries = std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap());
            let manifest = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("MANIFEST"));
            manifest.for_each(|manifest| std::fs::write(manifest.path(), vec![0xa5; 10_000]).unwrap());
            let refused = RocksKv::open(folder.path(), KvProfile::Metadata, &KvBudget::new(1 << 20, 1 << 20));
            assert!(matches!(refused, Err(OpenKvError::Engine { .. })), "the state of shards must never be deleted");
        }
        let kv = open(folder.path());
        assert_eq!(value(&kv, "a"), None);
        kv.write(put("b", "2")).await.unwrap();
        kv.flush().await.unwrap();
        kv.close().await;
        drop(kv);
        assert_eq!(value(&open(folder.path()), "b"), Some(Bytes::from("2")), "the second opening keeps the data");
    }
}

#[tokio::test]
async fn a_file_in_place_of_the_folder_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kv");
    std::fs::write(&path, b"x").unwrap();
    let opened = RocksKv::open(&path, KvProfile::Metadata, &KvBudget::new(1 << 20, 1 << 20));
    assert!(matches!(opened, Err(OpenKvError::Folder { .. })));
}
