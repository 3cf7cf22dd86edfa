//! Tests how the journal gets through a time without free space or file descriptors.

use std::time::Duration;

use bytes::Bytes;
use cairn_journal::{
    AppendError, Journal, JournalOptions, JournalRecord, RecordPayload, ReplayDepth, ReplayStep, Reserve,
};
use cairn_runtime::Context;
use cairn_runtime::sim::{CrashPolicy, SimDisk, SimWorld};
use cairn_types::{GIB, KIB};

async fn open(disk: &SimDisk) -> Journal {
    let (context, options) =
        (Context::current(), JournalOptions { file_bytes: 64 * KIB, ..JournalOptions::for_logs() });
    let (journal, found) = Journal::open(disk.mount(), context.entropy, &context.tasks, options).await.expect("opens");
    assert!(found.damage.is_empty() && !found.is_fenced, "{found:?}");
    journal
}

/// Returns one record, which `kinds_after_crash` lists as `kind`.
fn record(kind: u16, size: usize) -> Vec<JournalRecord> {
    let payload = RecordPayload::Plain(vec![vec![7; size].into()]);
    vec![JournalRecord { kind, head: Bytes::from_static(b"head"), payload }]
}

async fn leave_free(disk: &SimDisk, bytes: u64) {
    let space = disk.mount().space().await.expect("has power");
    disk.set_capacity(space.total_bytes - space.free_bytes + bytes);
}

async fn kinds_after_crash(disk: &SimDisk, seed: u64) -> Vec<u16> {
    disk.crash(CrashPolicy::Random(seed));
    disk.set_capacity(GIB);
    let journal = open(disk).await;
    let (mut replay, mut kinds) = (journal.replay(ReplayDepth::Whole), Vec::new());
    while let Some(step) = replay.next().await.expect("can be read") {
        match step {
            ReplayStep::Record(record) => kinds.push(record.kind),
            ReplayStep::Damage(damage) => panic!("{damage}"),
            ReplayStep::FlushEnd(_) | ReplayStep::FileEnd(_) => {}
        }
    }
    kinds
}

#[test]
fn a_write_that_finds_no_space_is_refused_and_fences_nothing() {
    for seed in 0..20 {
        SimWorld::run(seed, move |_| async move {
            let disk = SimDisk::new("disk", seed);
            disk.set_copy_on_write();
            let journal = open(&disk).await;
            journal.append(record(1, 5_000), Reserve::Use).await.expect("durable");
            leave_free(&disk, seed % 5 * 4 * KIB).await;
            for _ in 0..2 {
                let full = journal.append(record(2, 30_000), Reserve::Use).await;
                assert!(matches!(full, Err(AppendError::Full)), "{full:?}");
            }
            assert_eq!(kinds_after_crash(&disk.fork(), seed).await, [1]);
            disk.set_capacity(GIB);
            journal.append(record(3, 100), Reserve::Use).await.expect("there is space again");
            assert_eq!(kinds_after_crash(&disk, seed).await, [1, 3]);
        });
    }
}

#[test]
fn a_seal_that_finds_no_space_fences_nothing() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        disk.set_copy_on_write();
        let journal = open(&disk).await;
        journal.append(record(1, 5_000), Reserve::Use).await.expect("durable");
        leave_free(&disk, 0).await;
        assert!(journal.end_file().await.is_err());
        disk.set_capacity(GIB);
        journal.append(record(2, 100), Reserve::Use).await.expect("there is space again");
        journal.end_file().await.expect("there is space again");
        assert_eq!(kinds_after_crash(&disk, 1).await, [1, 2]);
    });
}

#[test]
fn appends_that_wait_out_a_shortage_are_written_in_order() {
    for seed in 0..20 {
        SimWorld::run(seed, move |_| async move {
            let disk = SimDisk::new("disk", seed);
            if seed % 2 == 0 {
                disk.set_copy_on_write();
            }
            let journal = open(&disk).await;
            journal.wait_out_shortages();
            journal.append(record(1, 20_000), Reserve::Use).await.expect("durable");
            leave_free(&disk, seed * 4 * KIB).await;
            disk.fail_creations(3);
            let waiting = [(2, 30_000), (3, 50_000), (4, 100)];
            let waiting = waiting.map(|(kind, size)| journal.append(record(kind, size), Reserve::Use));
            Context::current().clock.sleep(Duration::from_secs(10)).await;
            assert!([1, 2, 3, 4].starts_with(&kinds_after_crash(&disk.fork(), seed).await));
            disk.set_capacity(GIB);
            for append in waiting {
                append.await.expect("there is space again");
            }
            assert_eq!(kinds_after_crash(&disk, seed).await, [1, 2, 3, 4]);
        });
    }
}

#[test]
fn closing_ends_the_wait_and_leaves_no_gap() {
    SimWorld::run(1, |_| async {
        let disk = SimDisk::new("disk", 1);
        let journal = open(&disk).await;
        journal.wait_out_shortages();
        journal.append(record(1, 20_000), Reserve::Use).await.expect("durable");
        leave_free(&disk, 0).await;
        let large = journal.append(record(2, 50_000), Reserve::Use);
        Context::current().clock.sleep(Duration::from_secs(1)).await;
        let small = journal.append(record(3, 100), Reserve::Use);
        journal.close().await;
        assert!(large.await.is_err() && small.await.is_err());
        assert_eq!(kinds_after_crash(&disk, 1).await, [1]);
    });
}
