use std::ops::RangeInclusive;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_fragments::{FragmentStore, StoreOptions};
use cairn_journal::FileId;
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_runtime::{Context, OnExit};
use cairn_types::{DiskId, FragmentId, MIB};
use metrics_exporter_prometheus::PrometheusBuilder;

use super::{DiskCompaction, Maintenance, Turn};
use crate::node::{MountedDisk, fragment_of};
use crate::scrub::{LostFragment, LostFragments, Noted};
use crate::tests::fragment;

const DISK: DiskId = DiskId(4);

async fn open(disk: &SimDisk, kv: &SimKv, segment_bytes: u64) -> Arc<FragmentStore> {
    let context = Context::current();
    let options = StoreOptions { segment_bytes, index_reserve_bytes: MIB, ..StoreOptions::new(DISK) };
    let opened = FragmentStore::open(disk.mount(), kv.mount(), context.entropy.clone(), &context.tasks, options).await;
    Arc::new(opened.unwrap().0)
}

fn names(sequences: RangeInclusive<u64>) -> Vec<FragmentId> {
    sequences.map(|sequence| fragment(sequence, 0, 1)).map(|fragment| fragment.id()).collect()
}

struct NothingLost;

#[async_trait]
impl LostFragments for NothingLost {
    async fn note(&self, lost: &LostFragment) -> Noted {
        panic!("{lost:?} is not lost")
    }
}

#[test]
fn an_unreadable_segment_is_reported_and_does_not_block_compaction_of_others() {
    let recorder = PrometheusBuilder::new().build_recorder();
    let (_recording, recorded) = (metrics::set_default_local_recorder(&recorder), recorder.handle());
    SimWorld::run(1, |world| async move {
        world.set_time_limit(2 * crate::limits::COMPACTION_RETRY);
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv, 2 * MIB).await;
        for sequence in 1..=16 {
            store.put(fragment_of(fragment(sequence, 0, 600_000))).await.unwrap();
        }
        let segments = store.segments().len();
        assert!(segments >= 3, "{segments}");
        // Only the first fragment of the first segment is left, and it cannot be read.
        store.delete(&names(2..=16)).await.unwrap();
        disk.break_sector("segments/0000000000000001.journal", 100_000).unwrap();
        let context = Context::current();
        let mut compaction = DiskCompaction::new(context.clone(), DISK, Arc::clone(&store), Arc::default());
        compaction.compact_all().await;
        let left: Vec<FileId> = store.segments().iter().map(|segment| segment.segment).collect();
        assert!(left.contains(&FileId(1)), "segment 1 still holds a live fragment");
        assert!(!left.contains(&FileId(2)), "the other segments are freed: {left:?}");
        let page = recorded.render();
        assert!(page.contains("cairn_compaction_failures_total{disk=\"4\"} 1\n"), "{page}");
        // The broken segment is skipped for a while, and then tried again.
        assert_eq!(compaction.next().await, None);
        context.clock.sleep(crate::limits::COMPACTION_RETRY).await;
        assert_eq!(compaction.next().await, Some(FileId(1)));
    });
}

#[test]
fn a_disk_that_was_emptied_gives_its_space_back_although_nobody_writes() {
    SimWorld::run(1, |_| async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv, 64 * MIB).await;
        for sequence in 1..=30 {
            store.put(fragment_of(fragment(sequence, 0, 1_200_000))).await.unwrap();
        }
        store.delete(&names(1..=30)).await.unwrap();
        let context = Context::current();
        let mounted = MountedDisk { id: DISK, store, directory: disk.mount() };
        Maintenance::new(context.clone(), Arc::new(NothingLost)).start(&mounted);
        context.clock.sleep(5 * crate::limits::MAINTENANCE_INTERVAL).await;
        let space = disk.mount().space().await.unwrap();
        let taken = space.total_bytes - space.free_bytes;
        assert!(taken <= 2 * MIB, "{taken} bytes are still in use on an empty disk");
    });
}

#[test]
fn a_disk_waits_while_another_one_on_its_device_compacts() {
    SimWorld::run(1, |_| async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv, 2 * MIB).await;
        for sequence in 1..=8 {
            store.put(fragment_of(fragment(sequence, 0, 600_000))).await.unwrap();
        }
        store.delete(&names(1..=8)).await.unwrap();
        let (context, turn, segments) = (Context::current(), Turn::default(), store.segments().len());
        let other = turn.lock().await;
        let mut compaction = DiskCompaction::new(context.clone(), DISK, Arc::clone(&store), Arc::clone(&turn));
        let compacting =
            context.tasks.spawn("compaction", OnExit::Ignore, async move { compaction.compact_all().await });
        context.clock.sleep(crate::limits::MAINTENANCE_INTERVAL).await;
        assert_eq!(store.segments().len(), segments);
        drop(other);
        compacting.await.unwrap();
        assert!(store.segments().len() < segments);
    });
}

#[test]
fn mostly_live_segments_are_compacted_only_when_space_is_short() {
    SimWorld::run(1, |_| async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv, 2 * MIB).await;
        for sequence in 1..=100 {
            store.put(fragment_of(fragment(sequence, 0, 200_000))).await.unwrap();
        }
        let every_third: Vec<_> = names(1..=100).into_iter().step_by(3).collect();
        store.delete(&every_third).await.unwrap();
        let mut compaction = DiskCompaction::new(Context::current(), DISK, Arc::clone(&store), Arc::default());
        assert_eq!(compaction.next().await, None);

        let space = async || disk.mount().space().await.unwrap();
        let taken = space().await.total_bytes - space().await.free_bytes;
        // Only the reserve is free: two segments, and 1 MiB for the index.
        disk.set_capacity(taken + 5 * MIB);
        assert!(store.missing_bytes(space().await.free_bytes) > 0);
        compaction.compact_all().await;
        assert_eq!(store.missing_bytes(space().await.free_bytes), 0);
        assert_eq!(store.usage().fragments, 66);
    });
}
