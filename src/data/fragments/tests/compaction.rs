//! Tests compaction while the index lags behind, and on a device with unreadable sectors. Also tests writes after the
//! index task has panicked.

use std::sync::Arc;
use std::time::Duration;

use cairn_fragments::{CompactError, FragmentStore};
use cairn_journal::FileId;
use cairn_runtime::production::ProductionRuntime;
use cairn_runtime::sim::{SimDisk, SimKv};
use cairn_runtime::watch;
use cairn_runtime::{Context, OnExit, TaskHandle};

use crate::support::hooked_kv::{HookedKv, Writes};
use crate::support::{assert_reads, blob, clock, fragment, fragment_id, open, options, sim};

async fn open_hooked(disk: &SimDisk, kv: &SimKv) -> (Arc<FragmentStore>, watch::Sender<Writes>) {
    let (sender, writes) = watch::channel(Writes::Happen);
    let engine = Arc::new(HookedKv { inner: kv.mount(), writes });
    let context = Context::current();
    let opened = FragmentStore::open(disk.mount(), engine, context.entropy.clone(), &context.tasks, options()).await;
    (Arc::new(opened.expect("opens").0), sender)
}

fn put_in_background(store: &Arc<FragmentStore>, sequence: u64) -> TaskHandle<()> {
    let store = Arc::clone(store);
    Context::current().tasks.spawn("put", OnExit::Ignore, async move {
        store.put(fragment(blob(1, sequence), 70_000)).await.expect("stored");
    })
}

#[test]
fn a_segment_is_not_freed_before_the_index_has_all_of_it() {
    sim(1, || async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let (store, writes) = open_hooked(&disk, &kv).await;
        writes.send_replace(Writes::Stall);
        let puts: Vec<_> = (1..=6).map(|sequence| put_in_background(&store, sequence)).collect();
        while store.segments().len() < 3 {
            clock().sleep(Duration::from_millis(1)).await;
        }
        let compacting = {
            let store = Arc::clone(&store);
            Context::current().tasks.spawn("compact", OnExit::Ignore, async move {
                let seen = store.compaction_candidates().await;
                (seen, store.compact(FileId(1), &clock()).await)
            })
        };
        clock().sleep(Duration::from_millis(100)).await;
        writes.send_replace(Writes::Happen);
        let (candidates, compacted) = compacting.await.expect("ends");
        assert_eq!(candidates, [], "the index knows none of the segments yet");
        assert!(matches!(compacted, Err(CompactError::NotSettled(FileId(1)))), "{compacted:?}");
        for put in puts {
            put.await.expect("stored");
        }
        for sequence in 1..=6 {
            assert_reads(&store, &fragment(blob(1, sequence), 70_000)).await;
        }
        store.compact(FileId(1), &clock()).await.expect("now the index has all of it");
        for sequence in 1..=6 {
            assert_reads(&store, &fragment(blob(1, sequence), 70_000)).await;
        }
    });
}

#[test]
fn callers_get_an_error_when_the_index_task_panics() {
    // A panic ends a simulation, so this test runs on real threads.
    let runtime = ProductionRuntime::new(2).expect("threads");
    runtime.block_on(async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let (store, writes) = open_hooked(&disk, &kv).await;
        assert!(store.is_writable());
        writes.send_replace(Writes::Panic);
        for sequence in 1..=2 {
            let put = store.put(fragment(blob(1, sequence), 1_000));
            let put = clock().within(Duration::from_secs(20), put).await.expect("gets an answer");
            put.expect_err("the index does not have it");
            assert!(!store.is_writable() && store.fenced().is_some());
        }
        store.close().await.expect("closes");
    });
}

#[test]
fn compaction_moves_the_readable_records_of_a_segment_with_a_broken_sector() {
    sim(1, || async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv).await;
        // The first segment begins with the fragment of blob 1. The test will break a sector of that fragment.
        store.put(fragment(blob(1, 1), 60_000)).await.expect("stored");
        store.put(fragment(blob(1, 2), 60_000)).await.expect("stored");
        store.put(fragment(blob(1, 3), 40_000)).await.expect("stored");
        for sequence in 4..=6 {
            store.put(fragment(blob(1, sequence), 70_000)).await.expect("stored");
        }
        disk.break_sector("segments/0000000000000001.journal", 30_000).expect("the file is there");
        let compacted = store.compact(FileId(1), &clock()).await;
        assert!(matches!(compacted, Err(CompactError::Read(_))), "{compacted:?}");
        let intact = store.contains(&[fragment_id(1, 1), fragment_id(1, 2)]).await.expect("the index is read");
        assert_eq!(intact, [false, true], "the unreadable fragment is marked as damaged");
        let usage = store.segments()[0];
        assert!(usage.live_bytes < 70_000, "only the unreadable record is left: {usage:?}");
        for sequence in 2..=6 {
            assert_reads(
                &store,
                &fragment(
                    blob(1, sequence),
                    if sequence == 2 {
                        60_000
                    } else if sequence == 3 {
                        40_000
                    } else {
                        70_000
                    },
                ),
            )
            .await;
        }
        // After the unreadable fragment is deleted, the segment can be freed.
        store.delete(&[fragment_id(1, 1)]).await.expect("durable");
        assert_eq!(store.compaction_candidates().await.first(), Some(&FileId(1)));
        store.compact(FileId(1), &clock()).await.expect("no live record is left");
        assert!(store.segments().iter().all(|segment| segment.segment != FileId(1)));
    });
}

#[test]
fn compaction_marks_the_only_live_fragment_of_a_segment_unless_the_whole_device_is_away() {
    sim(1, || async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv).await;
        for sequence in 1..=6 {
            store.put(fragment(blob(1, sequence), 70_000)).await.expect("stored");
        }
        let others: Vec<_> = (2..=6).map(|sequence| fragment_id(1, sequence)).collect();
        store.delete(&others).await.expect("durable");
        disk.break_sector("segments/0000000000000001.journal", 30_000).expect("the file is there");
        for (failing_reads, is_intact) in [(u32::MAX, true), (0, false)] {
            disk.fail_reads(failing_reads);
            let compacted = store.compact(FileId(1), &clock()).await;
            assert!(matches!(compacted, Err(CompactError::Read(_))), "{compacted:?}");
            assert_eq!(store.contains(&[fragment_id(1, 1)]).await.expect("the index is read"), [is_intact]);
        }
    });
}
