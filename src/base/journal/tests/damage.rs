//! Failures other than crashes: bit rot, failed syncs, full devices, foreign files.

use std::sync::Arc;

use bytes::Bytes;
use cairn_journal::{
    AppendError, Damage, FileId, Journal, JournalOptions, JournalRecord, OnFence, OpenJournalError, Position,
    ReadJournalError, RecordPayload, ReleaseError, ReplayDepth, ReplayStep, Reserve,
};
use cairn_runtime::Context;
use cairn_runtime::disk::ReadMode;
use cairn_runtime::sim::{CrashPolicy, Random, SimDisk, SimWorld};

fn options() -> JournalOptions {
    JournalOptions { file_bytes: 128 * 1_024, on_fence: OnFence::Keep, ..JournalOptions::for_logs() }
}

async fn open(disk: &SimDisk, options: JournalOptions) -> (Journal, cairn_journal::JournalRecovered) {
    let context = Context::current();
    Journal::open(disk.mount(), context.entropy, &context.tasks, options).await.expect("opens")
}

fn record(size: usize) -> JournalRecord {
    JournalRecord {
        kind: 2,
        head: Bytes::from_static(b"head"),
        payload: RecordPayload::Plain(vec![vec![7; size].into()]),
    }
}

fn sim<T, F: Future<Output = T>>(seed: u64, main: impl FnOnce() -> F) -> T {
    SimWorld::run(seed, |_| async move { main().await }).value
}

/// Opens the journal and reads everything. Returns the damage found and the number of undamaged records.
async fn look(disk: &SimDisk) -> (Vec<Damage>, usize) {
    let (journal, recovered) = open(disk, options()).await;
    let mut damage = recovered.damage;
    let mut whole = 0;
    let mut replay = journal.replay(ReplayDepth::Whole);
    while let Some(step) = replay.next().await.expect("reads") {
        match step {
            ReplayStep::Record(record) if record.payload.is_some() => whole += 1,
            ReplayStep::Damage(found) => damage.push(found),
            _ => {}
        }
    }
    (damage, whole)
}

#[test]
fn bit_rot_in_a_flush_that_is_known_to_be_synced_is_reported() {
    for seed in 0..400 {
        sim(seed, || async move {
            let mut random = Random::new(seed);
            let disk = SimDisk::new("disk", seed);
            let (journal, _) = open(&disk, options()).await;
            let sizes: Vec<usize> = (0..6).map(|_| random.below(70_000) as usize).collect();
            let mut places = Vec::new();
            for size in &sizes {
                places.extend(journal.append(vec![record(*size)], Reserve::Use).await.expect("durable"));
            }
            drop(journal);
            disk.crash(CrashPolicy::LoseUnsynced);
            // Damage a random byte in any record except the last. Such a record is known to be synced, because the
            // journal began another write after it.
            let place = places[random.index(places.len() - 1)];
            // The journal's own record header has 48 bytes, and `head` has 4. Padding can follow them, and no digest
            // covers it.
            let at = place.position.offset + random.below(48 + 4 + u64::from(place.payload_len));
            let in_padding = at >= place.position.offset + 52 && at < place.payload_offset;
            let name = format!("log/{:016x}.journal", place.position.file.0);
            disk.flip_bit(&name, at, random.below(8) as u8).expect("the file is there");
            let (damage, whole) = look(&disk).await;
            assert_eq!(damage.is_empty(), in_padding, "{damage:?} for a flip at {at} of {place:?}");
            assert!(whole >= sizes.len() - 1);
        });
    }
}

#[test]
fn a_damaged_flush_header_before_the_last_flush_is_reported() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, options()).await;
        let mut starts = Vec::new();
        for _ in 0..4 {
            let places = journal.append(vec![record(5_000)], Reserve::Use).await.expect("durable");
            // Each write begins with a header of 64 bytes, just before its first record.
            starts.push(places[0].position.offset - 64);
        }
        drop(journal);
        disk.crash(CrashPolicy::LoseUnsynced);
        for (index, start) in starts.iter().enumerate() {
            let disk = disk.fork();
            disk.flip_bit("log/0000000000000001.journal", *start + 9, 0).expect("the file is there");
            let (damage, whole) = look(&disk).await;
            assert_eq!(whole, 3);
            // A damaged header of the very last flush (synced write) looks like a write that a crash interrupted. So
            // the journal reports no damage, and only the calling code can notice the loss.
            assert_eq!(damage.is_empty(), index == 3, "{damage:?}");
        }
    });
}

#[test]
fn a_rotten_or_foreign_file_header_is_reported() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, options()).await;
        journal.append(vec![record(1)], Reserve::Use).await.expect("durable");
        journal.close().await;
        drop(journal);
        disk.unmount();
        let (_, recovered) = open(&disk, JournalOptions { purpose: 77, ..options() }).await;
        assert_eq!(recovered.damage, [Damage::Purpose(FileId(1), 2)]);
        disk.flip_bit("log/0000000000000001.journal", 40, 3).expect("the file is there");
        let (damage, whole) = look(&disk).await;
        assert_eq!((damage, whole), (vec![Damage::FileHeader(FileId(1))], 0));
    });
}

#[test]
fn after_a_failed_sync_nothing_is_acknowledged_until_the_fence_is_lifted() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, options()).await;
        journal.append(vec![record(10)], Reserve::Use).await.expect("durable");
        disk.fail_syncs(1);
        let failed = journal.append(vec![record(20)], Reserve::Use);
        let waiting = journal.append(vec![record(30)], Reserve::Use);
        assert!(matches!(failed.await, Err(AppendError::Failed(_))));
        assert!(waiting.await.is_err());
        assert!(matches!(journal.append(vec![record(40)], Reserve::Use).await, Err(AppendError::Fenced(_))));
        journal.close().await;
        drop(journal);
        for _ in 0..2 {
            disk.unmount();
            let (journal, recovered) = open(&disk, options()).await;
            assert!(recovered.is_fenced);
            assert!(matches!(journal.append(vec![record(1)], Reserve::Use).await, Err(AppendError::Fenced(_))));
        }
        let (_, whole) = look(&disk).await;
        assert_eq!(whole, 1, "a fenced journal still reads what was acknowledged");
        let (journal, recovered) = open(&disk, JournalOptions { on_fence: OnFence::Lift, ..options() }).await;
        assert!(!recovered.is_fenced && recovered.damage.is_empty());
        journal.append(vec![record(50)], Reserve::Use).await.expect("admitted again");
        drop(journal);
        // The record whose sync failed was discarded. That is allowed, because it was never acknowledged.
        disk.crash(CrashPolicy::LoseUnsynced);
        assert_eq!(look(&disk).await, (vec![], 2));
    });
}

#[test]
fn a_full_device_refuses_appends_that_may_not_use_the_reserve() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        disk.set_capacity(3 * 128 * 1_024 + 64 * 1_024);
        let (journal, _) = open(&disk, JournalOptions { reserve_bytes: 2 * 128 * 1_024, ..options() }).await;
        journal.append(vec![record(60_000)], Reserve::Keep).await.expect("fits the first file");
        let full = journal.append(vec![record(70_000)], Reserve::Keep).await;
        assert!(matches!(full, Err(AppendError::Full)), "the next file would come from the reserve");
        journal.append(vec![record(100)], Reserve::Keep).await.expect("the first file has room");
        journal.append(vec![record(70_000)], Reserve::Use).await.expect("this append may use the reserve");
        let full = journal.append(vec![record(100)], Reserve::Keep).await;
        assert!(matches!(full, Err(AppendError::Full)), "free space is below the reserve");
        journal.append(vec![record(118_000)], Reserve::Use).await.expect("one more file fits on the device");
        let full = journal.append(vec![record(118_000)], Reserve::Use).await;
        assert!(matches!(full, Err(AppendError::Full)));
        journal.release(FileId(1)).await.expect("sealed");
        journal.append(vec![record(118_000)], Reserve::Use).await.expect("recycles the released file");
        assert_eq!(journal.files(), [FileId(2), FileId(3), FileId(4)]);
    });
}

#[test]
fn reused_space_never_shows_old_records() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, options()).await;
        for _ in 0..2 {
            journal.append(vec![record(40_000); 2], Reserve::Use).await.expect("durable");
        }
        journal.release(FileId(1)).await.expect("sealed");
        journal.append(vec![record(90_000)], Reserve::Use).await.expect("in the old space");
        drop(journal);
        disk.crash(CrashPolicy::LoseUnsynced);
        assert_eq!(look(&disk).await, (vec![], 3));
    });
}

#[test]
fn requests_that_cannot_be_met_say_why() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let context = Context::current();
        let small = JournalOptions { file_bytes: 8_192, ..options() };
        let opened = Journal::open(disk.mount(), context.entropy.clone(), &context.tasks, small).await;
        assert!(matches!(opened, Err(OpenJournalError::FileBytes { .. })));
        let (journal, _) = open(&disk, options()).await;
        let large = journal.append(vec![record(128 * 1_024)], Reserve::Use).await;
        assert!(matches!(large, Err(AppendError::TooLarge { .. })));
        let place = journal.append(vec![record(10)], Reserve::Use).await.expect("durable")[0];
        let (head, payload) = journal.read_record(place, ReadMode::Cached).await.expect("reads");
        assert_eq!((head.kind, &head.head[..], &payload[..]), (2, &b"head"[..], &[7; 10][..]));
        assert!(matches!(journal.release(FileId(1)).await, Err(ReleaseError::InUse(_))));
        assert!(matches!(journal.release(FileId(9)).await, Err(ReleaseError::NoSuchFile(_))));
        let mut elsewhere = place;
        elsewhere.position = Position { file: FileId(9), offset: 4_096 };
        assert!(matches!(journal.read_head(elsewhere, ReadMode::Cached).await, Err(ReadJournalError::NoSuchFile(_))));
        disk.flip_bit("log/0000000000000001.journal", place.payload_offset, 0).expect("the file is there");
        let read = journal.read_record(place, ReadMode::Cached).await;
        assert!(matches!(read, Err(ReadJournalError::Corrupt(_))));
        disk.fail_reads(1);
        assert!(matches!(journal.read_head(place, ReadMode::Cached).await, Err(ReadJournalError::Io { .. })));
        journal.close().await;
        assert!(matches!(journal.append(vec![record(1)], Reserve::Use).await, Err(AppendError::Closed)));
        disk.mount().create("log/notes.txt", 0).await.expect("made");
        let opened = Journal::open(disk.mount(), context.entropy.clone(), &context.tasks, options()).await;
        assert!(matches!(opened, Err(OpenJournalError::ForeignFile(_))));
    });
}

#[test]
fn a_full_queue_refuses_appends_as_busy() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, JournalOptions { file_bytes: 1 << 28, ..options() }).await;
        let journal = Arc::new(journal);
        let payload = Bytes::from(vec![1; 60 << 20]);
        let large =
            || JournalRecord { kind: 1, head: Bytes::new(), payload: RecordPayload::Covered(vec![payload.clone()]) };
        let pending: Vec<_> = (0..8).map(|_| journal.append(vec![large()], Reserve::Use)).collect();
        assert!(matches!(journal.append(vec![large()], Reserve::Use).await, Err(AppendError::Busy)));
        drop(pending);
    });
}

/// Like [`look`], but continues past unreadable bytes. The journal must also accept another record afterwards.
async fn look_past(disk: &SimDisk) -> (Vec<Damage>, usize) {
    let (journal, recovered) = open(disk, options()).await;
    let mut whole = 0;
    let mut replay = journal.replay(ReplayDepth::Whole).past_unreadable();
    while let Some(step) = replay.next().await.expect("continues past unreadable bytes") {
        whole += usize::from(matches!(step, ReplayStep::Record(record) if record.payload.is_some()));
    }
    journal.append(vec![record(1)], Reserve::Use).await.expect("the journal still accepts appends");
    (recovered.damage, whole)
}

#[test]
fn an_unreadable_sector_is_damage_and_the_rest_is_read() {
    sim(1, || async {
        let disk = SimDisk::new("disk", 1);
        let (journal, _) = open(&disk, options()).await;
        let mut flushes = Vec::new();
        for size in [100_000, 30_000, 5_000, 5_000, 5_000] {
            let place = journal.append(vec![record(size)], Reserve::Use).await.expect("durable")[0];
            flushes.push((place.position.file, place.flush_offset));
        }
        drop(journal);
        disk.crash(CrashPolicy::LoseUnsynced);
        let newest = FileId(2);
        assert_eq!(flushes.iter().map(|(file, _)| file.0).collect::<Vec<_>>(), [1, 2, 2, 2, 2]);
        let (first, second, last) = (flushes[1].1, flushes[2].1, flushes[4].1);
        let flushes = |range| vec![Damage::Flushes { file: newest, range }];
        let len = disk.mount().open("log/0000000000000002.journal").await.expect("there").len().await.expect("known");
        let cases = [
            (FileId(1), 0, vec![Damage::FileHeader(FileId(1))], 4),
            (newest, 0, vec![Damage::FileHeader(newest)], 1),
            (newest, first, flushes(first..second), 4),
            // Unreadable bytes at the end of the file, or in a part of its last flush, must be reported as damage. They
            // must not be mistaken for an interrupted write.
            (newest, last, flushes(last..len), 4),
            (newest, last + 4_096, flushes(last..last + 8_192), 4),
        ];
        for (file, offset, damage, whole) in cases {
            let disk = disk.fork();
            disk.break_sector(&format!("log/{:016x}.journal", file.0), offset).expect("the file is there");
            assert_eq!(look_past(&disk).await, (damage, whole), "{file} {offset}");
            disk.crash(CrashPolicy::LoseUnsynced);
            assert_eq!(look_past(&disk).await.1, whole + 1, "nothing is lost by a restart: {file} {offset}");
        }
    });
}

#[test]
fn a_failure_that_endangers_no_record_refuses_one_append_and_sets_no_fence() {
    type Fault = fn(&SimDisk);
    let faults: [Fault; 3] = [|disk| disk.fail_creations(1), |disk| disk.fail_writes(1), |disk| disk.fail_syncs(1)];
    for fault in faults {
        sim(1, || async move {
            let disk = SimDisk::new("disk", 1);
            let (journal, _) = open(&disk, options()).await;
            // Each append needs a new file.
            for _ in 0..3 {
                fault(&disk);
                let refused = journal.append(vec![record(90_000)], Reserve::Use).await;
                assert!(matches!(refused, Err(AppendError::Unprepared(_))), "{refused:?}");
                journal.append(vec![record(90_000)], Reserve::Use).await.expect("the failure has passed");
            }
            drop(journal);
            disk.crash(CrashPolicy::LoseUnsynced);
            let (_, recovered) = open(&disk, options()).await;
            assert!(!recovered.is_fenced);
            disk.unmount();
            assert_eq!(look(&disk).await, (vec![], 3));
        });
    }
}
