//! Tests how the journal creates, enlarges, seals (ends) and reuses its files. A *spare* is a file that the caller has
//! released, and that the journal keeps for reuse.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_journal::{
    AppendError, FileId, Journal, JournalOptions, JournalRecord, OnFence, Position, RecordPayload, Reserve,
};
use cairn_runtime::production::ProductionRuntime;
use cairn_runtime::sim::{CrashPolicy, Random, SimDisk, SimWorld};
use cairn_runtime::{Context, OnExit};
use cairn_types::{KIB, MIB};

async fn open(disk: &SimDisk, options: JournalOptions) -> Journal {
    let context = Context::current();
    Journal::open(disk.mount(), context.entropy, &context.tasks, options).await.expect("opens").0
}

fn record(size: u64) -> JournalRecord {
    let payload = RecordPayload::Plain(vec![vec![7; size as usize].into()]);
    JournalRecord { kind: 2, head: Bytes::from_static(b"head"), payload }
}

async fn taken_bytes(disk: &SimDisk) -> u64 {
    let space = disk.mount().space().await.expect("has power");
    space.total_bytes - space.free_bytes
}

#[test]
fn a_journal_stays_writable_while_files_are_released_and_created_concurrently() {
    for seed in 0..200 {
        SimWorld::run(seed, |_| async move {
            let mut random = Random::new(seed);
            let disk = SimDisk::new("disk", seed);
            disk.set_latency(Duration::from_micros(10)..Duration::from_millis(2));
            let journal =
                Arc::new(open(&disk, JournalOptions { file_bytes: 64 * KIB, ..JournalOptions::for_logs() }).await);
            let releasing = {
                let (journal, context) = (Arc::clone(&journal), Context::current());
                let mut random = Random::new(seed + 1_000);
                context.tasks.clone().spawn("release", OnExit::Ignore, async move {
                    while journal.fenced().is_none() && journal.files().last().is_none_or(|last| last.0 < 60) {
                        // Release many at once, as after a mass delete.
                        context.clock.sleep(Duration::from_millis(random.below(80))).await;
                        let newest = journal.files().last().copied().unwrap_or_default();
                        let released = journal.release_below(Position { file: newest, offset: 0 }).await;
                        released.expect("every sealed file can be released");
                    }
                })
            };
            for _ in 0..90 {
                let size = 20_000 + random.below(30_000);
                journal.append(vec![record(size)], Reserve::Use).await.expect("the journal is open");
            }
            releasing.await.expect("ends");
            journal.append(vec![record(10)], Reserve::Use).await.expect("the journal is open");
        });
    }
}

#[test]
fn a_spare_that_is_gone_is_replaced() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        let journal = open(&disk, JournalOptions { file_bytes: 64 * KIB, ..JournalOptions::for_logs() }).await;
        for _ in 0..3 {
            journal.append(vec![record(50_000)], Reserve::Use).await.expect("durable");
        }
        journal.release(FileId(1)).await.expect("sealed");
        disk.mount().remove("log/0000000000000001.spare").await.expect("it is a spare");
        journal.append(vec![record(50_000)], Reserve::Use).await.expect("there is other space");
        assert_eq!(journal.files(), [FileId(2), FileId(3), FileId(4)]);
    });
}

#[test]
fn little_content_takes_little_space() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        let options = || JournalOptions::for_segments(Arc::new(|_, _, _| true));
        let mut written = 0;
        for _ in 0..3 {
            let journal = open(&disk, options()).await;
            for _ in 0..40 {
                journal.append(vec![record(100_000)], Reserve::Use).await.expect("durable");
                written += 100_000;
                let taken = taken_bytes(&disk).await;
                assert!(taken <= 2 * written + 2 * MIB, "{taken} bytes are taken for {written}");
            }
            journal.close().await;
            disk.unmount();
        }
        // A clean stop leaves unused space allocated. The next start frees it.
        let journal = open(&disk, options()).await;
        let taken = taken_bytes(&disk).await;
        assert!(taken <= written + written / 4, "{taken} bytes are taken for {written}");
        // An almost empty journal keeps no more spare files than it has files with records.
        let newest = journal.append(vec![record(10)], Reserve::Use).await.expect("durable")[0].position;
        journal.release_below(newest).await.expect("sealed");
        assert!(taken_bytes(&disk).await <= taken / 2 + MIB);
    });
}

#[test]
fn appends_are_refused_while_the_file_cannot_grow_and_resume_when_space_is_free() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        disk.set_capacity(3 * MIB);
        let journal = open(&disk, JournalOptions::for_logs()).await;
        disk.mount().create("other", 2 * MIB - 8 * KIB).await.expect("there is space");
        journal.append(vec![record(500_000)], Reserve::Use).await.expect("fits the file's initial size");
        let full = journal.append(vec![record(600_000)], Reserve::Use).await;
        assert!(matches!(full, Err(AppendError::Full)), "{full:?}");
        journal.append(vec![record(400_000)], Reserve::Use).await.expect("fits the file's present size");
        disk.mount().remove("other").await.expect("it is there");
        journal.append(vec![record(600_000)], Reserve::Use).await.expect("the file grows");
        assert_eq!(journal.files(), [FileId(1)]);
    });
}

#[test]
fn on_a_nearly_full_device_a_file_grows_only_as_much_as_an_append_needs() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        disk.set_capacity(20 * MIB);
        let options =
            JournalOptions { reserve_bytes: 4 * MIB, ..JournalOptions::for_segments(Arc::new(|_, _, _| true)) };
        let journal = open(&disk, options).await;
        while journal.append(vec![record(500_000)], Reserve::Keep).await.is_ok() {}
        let free = 20 * MIB - taken_bytes(&disk).await;
        assert!(free >= 4 * MIB, "only {free} bytes of the reserve are left");
        // Another program fills the device almost completely.
        disk.mount().create("other", free - 600 * KIB).await.expect("there is space");
        for _ in 0..50 {
            journal.append(vec![record(8_000)], Reserve::Use).await.expect("a small append still fits");
        }
    });
}

#[test]
fn spares_are_given_back_when_the_device_is_short_of_space() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        disk.set_capacity(20 * MIB);
        let options = JournalOptions {
            file_bytes: MIB,
            reserve_bytes: 4 * MIB,
            ..JournalOptions::for_segments(Arc::new(|_, _, _| true))
        };
        let journal = open(&disk, options).await;
        for _ in 0..8 {
            journal.append(vec![record(900_000)], Reserve::Keep).await.expect("there is space");
        }
        for id in 1..=4 {
            journal.release(FileId(id)).await.expect("sealed");
        }
        journal.give_back_spares().await.expect("the disk answers");
        let taken = taken_bytes(&disk).await;
        assert!(taken >= 8 * MIB, "four spares are kept while there is space: {taken}");
        disk.mount().create("other", 10 * MIB).await.expect("there is space");
        journal.give_back_spares().await.expect("the disk answers");
        assert_eq!(taken_bytes(&disk).await, taken + 10 * MIB - 4 * MIB);
        journal.append(vec![record(900_000)], Reserve::Keep).await.expect("the reserve is free again");
    });
}

#[test]
fn records_acknowledged_before_a_failure_survive_the_lifting_of_the_fence() {
    for seed in 0..100 {
        SimWorld::run(seed, |_| async move {
            let disk = SimDisk::new("disk", seed);
            let options = JournalOptions { file_bytes: 64 * KIB, ..JournalOptions::for_logs() };
            let journal = open(&disk, options.clone()).await;
            let mut acknowledged = 0;
            for _ in 0..1 + seed % 3 {
                journal.append(vec![record(9_000)], Reserve::Use).await.expect("durable");
                acknowledged += 1;
            }
            // The failed write may reach the disk only in part. Often even its header is lost.
            if seed % 2 == 0 {
                disk.fail_writes(1)
            } else {
                disk.fail_syncs(1)
            }
            // For some seeds this append needs a new file. The fault then hits while the journal switches files.
            let failed = journal.append(vec![record(9_000 + 1_000 * (seed % 40))], Reserve::Use).await;
            assert!(failed.is_err());
            journal.close().await;
            drop(journal);
            disk.crash(CrashPolicy::Random(seed));
            for on_fence in [OnFence::Keep, OnFence::Lift, OnFence::Keep] {
                let journal = open(&disk, JournalOptions { on_fence, ..options.clone() }).await;
                let mut replay = journal.replay(cairn_journal::ReplayDepth::Whole);
                let mut found = 0;
                while let Some(step) = replay.next().await.expect("reads") {
                    match step {
                        cairn_journal::ReplayStep::Record(_) => found += 1,
                        cairn_journal::ReplayStep::Damage(damage) => panic!("a failed write is not damage: {damage}"),
                        _ => {}
                    }
                }
                assert_eq!(found, acknowledged, "{on_fence:?}");
                drop(journal);
                disk.unmount();
            }
        });
    }
}

#[test]
fn a_journal_whose_writer_panicked_is_not_writable() {
    let runtime = ProductionRuntime::new(2).expect("threads");
    runtime.block_on(async {
        let disk = SimDisk::new("disk", 1);
        let journal = open(&disk, JournalOptions::for_logs()).await;
        let panics = |_| panic!("a bug in the caller");
        journal.append_with(vec![record(1)], Reserve::Use, panics).expect("the append is queued");
        let context = Context::current();
        let next = context.clock.within(Duration::from_secs(20), journal.append(vec![record(1)], Reserve::Use)).await;
        next.expect("gets an answer").expect_err("nobody writes it");
        // Callers learn of the panic first. The journal is marked as unwritable (fenced) only once the writer has
        // finished unwinding.
        let fenced = async {
            while journal.fenced().is_none() {
                context.clock.sleep(Duration::from_millis(1)).await;
            }
        };
        context.clock.within(Duration::from_secs(20), fenced).await.expect("the journal is not writable");
    });
}
