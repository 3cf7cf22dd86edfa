use std::sync::Arc;

use async_trait::async_trait;
use cairn_fragments::{FragmentStore, StoreOptions};
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_runtime::{Context, OnExit};
use cairn_types::{BlobId, DiskId, GIB, MIB};
use parking_lot::Mutex;

use super::{
    DiskScrub, Duration, LostFragment, LostFragments, Noted, Position, SCRUB_BURST_BYTES, SCRUB_INTERVAL, SCRUB_ROUND,
    ScrubProgress, UnixMillis, time_for, until_due,
};
use crate::Maintenance;
use crate::limits::SCRUB_BYTES_PER_SECOND_MIN as RATE;
use crate::node::{MountedDisk, fragment_of};
use crate::tests::fragment;

const DISK: DiskId = DiskId(4);

#[test]
fn the_pauses_of_a_round_fit_its_time_limit_for_any_disk_size() {
    for held in [0, GIB, 16 << 40, 100 << 40] {
        let pauses = u32::try_from(held / SCRUB_BURST_BYTES).unwrap();
        assert!(time_for(SCRUB_BURST_BYTES, held, RATE) * pauses <= SCRUB_ROUND, "{held}");
    }
}

#[test]
fn a_round_is_due_an_interval_after_the_last_one_began() {
    let day = 24 * 3_600_000;
    let progress =
        |began, ended| ScrubProgress { began: UnixMillis(began), ended: UnixMillis(ended), ..ScrubProgress::default() };
    assert_eq!(until_due(ScrubProgress::default(), UnixMillis(day)), Duration::ZERO, "no round has run yet");
    assert_eq!(until_due(progress(day, 2 * day), UnixMillis(day)), SCRUB_INTERVAL);
    assert_eq!(until_due(progress(day, 2 * day), UnixMillis(30 * day)), Duration::ZERO);
    assert_eq!(until_due(progress(9 * day, 9 * day), UnixMillis(day)), Duration::ZERO, "the clock was set back");
}

/// Records lost fragments, but refuses the first `refused` reports.
#[derive(Default)]
struct Recorder {
    refused: Mutex<u32>,
    noted: Mutex<Vec<BlobId>>,
}

#[async_trait]
impl LostFragments for Recorder {
    async fn note(&self, lost: &LostFragment) -> Noted {
        assert_eq!(lost.disk, DISK);
        let mut refused = self.refused.lock();
        if *refused > 0 {
            *refused -= 1;
            return Noted::Later;
        }
        self.noted.lock().push(lost.id.blob);
        Noted::Yes
    }
}

async fn open(disk: &SimDisk, kv: &SimKv) -> Arc<FragmentStore> {
    let context = Context::current();
    let options = StoreOptions { segment_bytes: 4 * MIB, index_reserve_bytes: MIB, ..StoreOptions::new(DISK) };
    let opened = FragmentStore::open(disk.mount(), kv.mount(), context.entropy.clone(), &context.tasks, options).await;
    Arc::new(opened.unwrap().0)
}

async fn sleep(seconds: u64) {
    Context::current().clock.sleep(Duration::from_secs(seconds)).await;
}

#[test]
fn a_rotten_sector_is_found_and_its_fragment_is_reported_once_a_round() {
    SimWorld::run(1, |world| async move {
        world.set_time_limit(2 * SCRUB_INTERVAL);
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv).await;
        for sequence in 1..=3 {
            store.put(fragment_of(fragment(sequence, 0, 600_000))).await.unwrap();
        }
        let recorder = Arc::new(Recorder { refused: Mutex::new(3), ..Recorder::default() });
        disk.flip_bit("segments/0000000000000001.journal", 500_000, 3).unwrap();
        let mounted = MountedDisk { id: DISK, store: Arc::clone(&store), directory: disk.mount() };
        Maintenance::new(Context::current(), Arc::clone(&recorder) as _).start(&mounted);
        sleep(600).await;
        let rotten = fragment(2, 0, 1).blob;
        assert_eq!(*recorder.noted.lock(), [rotten]);
        let progress = store.scrub_progress();
        assert!(progress.next.is_none() && progress.ended > progress.began, "{progress:?}");
        sleep(6 * 24 * 3_600).await;
        assert_eq!(recorder.noted.lock().len(), 1, "the next round is not due");
        sleep(24 * 3_600).await;
        assert_eq!(*recorder.noted.lock(), [rotten, rotten], "the next round reports it again");
        assert!(store.scrub_progress().ended > progress.ended);
    });
}

#[test]
fn a_scrub_round_resumes_after_a_restart() {
    SimWorld::run(2, |_| async {
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let store = open(&disk, &kv).await;
        for sequence in 1..=30 {
            store.put(fragment_of(fragment(sequence, 0, 600_000))).await.unwrap();
        }
        let segments = store.scrub_segments();
        assert!(segments.len() > 2);
        let next = Position { file: segments[1], offset: 0 };
        let began = Context::current().clock.wall();
        store
            .set_scrub_progress(ScrubProgress { next: Some(next), began, bytes: 9, ..ScrubProgress::default() })
            .await
            .unwrap();
        // This damage lies before the saved position, so the rest of the round must not find it.
        disk.flip_bit("segments/0000000000000001.journal", 100_000, 3).unwrap();
        store.close().await.unwrap();
        drop(store);
        disk.unmount();
        let store = open(&disk, &kv).await;
        let recorder = Arc::new(Recorder::default());
        let context = Context::current();
        let scrub = DiskScrub::new(context.clone(), DISK, Arc::clone(&store), Arc::clone(&recorder) as _, RATE);
        context.tasks.spawn("scrub", OnExit::Report, scrub.run());
        sleep(600).await;
        let progress = store.scrub_progress();
        assert!(progress.next.is_none() && progress.ended > began, "{progress:?}");
        assert_eq!(progress.began, began);
        let read = progress.bytes - 9;
        let all = store.usage().live_bytes + store.usage().dead_bytes;
        assert!(read > all / 2 && read < all, "{read} of {all}");
        assert!(recorder.noted.lock().is_empty());
    });
}

/// Scrubs a failing device for a quarter of an hour. Returns two lists: the blobs that were reported as lost, and one
/// flag for each stored fragment. The flag says whether the disk still has the fragment.
async fn scrub_with_fault(fault: impl FnOnce(&SimDisk)) -> (Vec<BlobId>, Vec<bool>) {
    let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
    let store = open(&disk, &kv).await;
    let stored: Vec<_> = (1..=3).map(|sequence| fragment_of(fragment(sequence, 0, 600_000))).collect();
    for fragment in &stored {
        store.put(fragment.clone()).await.unwrap();
    }
    let recorder = Arc::new(Recorder::default());
    let context = Context::current();
    let scrub = DiskScrub::new(context.clone(), DISK, Arc::clone(&store), Arc::clone(&recorder) as _, RATE);
    fault(&disk);
    context.tasks.spawn("scrub", OnExit::Report, scrub.run());
    sleep(900).await;
    assert!(store.scrub_progress().ended > UnixMillis::default());
    let names: Vec<_> = stored.iter().map(|fragment| fragment.id()).collect();
    let reported = recorder.noted.lock().clone();
    (reported, store.contains(&names).await.unwrap())
}

#[test]
fn a_fragment_that_cannot_be_read_is_lost_only_if_the_error_lasts() {
    SimWorld::run(3, |_| async {
        // A short fault makes five reads fail: first the reads of the whole segment, then a read of only its first
        // fragment. That fragment is read again after a pause. This time the read works, so nothing is lost.
        assert_eq!(scrub_with_fault(|disk| disk.fail_reads(5)).await, (vec![], vec![true; 3]));
        let broken =
            scrub_with_fault(|disk| disk.break_sector("segments/0000000000000001.journal", 500_000).unwrap()).await;
        assert_eq!(broken, (vec![fragment(2, 0, 1).blob], vec![true, false, true]));
    });
}

/// Returns a `DiskScrub` for a disk that holds 9 MB in three segments.
async fn scrub_of(disk: &SimDisk, kv: &SimKv) -> DiskScrub {
    let store = open(disk, kv).await;
    for sequence in 1..=30 {
        store.put(fragment_of(fragment(sequence, 0, 600_000))).await.unwrap();
    }
    DiskScrub::new(Context::current(), DISK, store, Arc::new(Recorder::default()), RATE)
}

#[test]
fn the_saved_position_stays_before_everything_that_must_be_read_again() {
    SimWorld::run(4, |_| async {
        let disk = SimDisk::new("disk", 7);
        let mut scrub = scrub_of(&disk, &SimKv::new()).await;
        let starts: Vec<_> = scrub.store.scrub_segments().iter().map(|&file| Position { file, offset: 0 }).collect();
        disk.break_sector("segments/0000000000000001.journal", 500_000).unwrap();
        scrub.failed.insert(starts[1]);
        let mut progress = ScrubProgress { began: scrub.context.clock.wall(), ..ScrubProgress::default() };
        for begin in [starts[0], starts[2]] {
            assert!(scrub.segment(begin, &mut progress).await.is_ok());
        }
        scrub.save(progress).await;
        let saved = scrub.store.scrub_progress().next.unwrap();
        assert!(saved <= Position { offset: 500_000, ..starts[0] }, "{saved:?} is beyond the broken sector");
        assert!(scrub.recheck_all_suspects().await.is_ok());
        scrub.save(progress).await;
        assert_eq!(scrub.store.scrub_progress().next, Some(starts[1]));
        // Pretend that the round began two intervals ago (in milliseconds), so that it is overdue.
        progress.began = UnixMillis(progress.began.0.abs_diff(2_000 * SCRUB_INTERVAL.as_secs()));
        scrub.save(progress).await;
        assert_eq!(scrub.store.scrub_progress().next, progress.next, "an overdue round does not go back");
    });
}

#[test]
fn a_segment_that_keeps_failing_does_not_hold_up_the_next_round() {
    SimWorld::run(5, |world| async move {
        world.set_time_limit(2 * SCRUB_INTERVAL);
        let (disk, kv) = (SimDisk::new("disk", 7), SimKv::new());
        let mut scrub = scrub_of(&disk, &kv).await;
        // The scrub finds a damaged fragment, but cannot mark it as damaged in the index. So every attempt to scrub
        // this segment fails.
        disk.flip_bit("segments/0000000000000001.journal", 100_000, 3).unwrap();
        kv.fail_writes(u32::MAX);
        let clock = Context::current().clock;
        let began = clock.now();
        assert!(scrub.round(clock.wall()).await.is_ok());
        assert!(clock.now() >= began + SCRUB_INTERVAL, "the segment is tried until the next round is due");
        assert_eq!(until_due(scrub.store.scrub_progress(), clock.wall()), Duration::ZERO);
    });
}

#[test]
fn the_time_for_reading_shortens_the_pauses() {
    SimWorld::run(6, |_| async {
        let disk = SimDisk::new("disk", 7);
        let mut scrub = scrub_of(&disk, &SimKv::new()).await;
        disk.set_latency(Duration::from_millis(200)..Duration::from_millis(201));
        let clock = Context::current().clock;
        let began = clock.now();
        assert!(scrub.round(clock.wall()).await.is_ok());
        let took = clock.now() - began;
        let planned = time_for(scrub.store.scrub_progress().bytes, 0, RATE);
        assert!(took.abs_diff(planned) < Duration::from_secs(1), "{took:?} instead of {planned:?}");
    });
}

#[test]
fn a_higher_rate_ends_the_round_sooner() {
    SimWorld::run(6, |_| async {
        let mut scrub = scrub_of(&SimDisk::new("disk", 7), &SimKv::new()).await;
        scrub.rate_min *= 100;
        let clock = Context::current().clock;
        let began = clock.now();
        assert!(scrub.round(clock.wall()).await.is_ok());
        let took = clock.now() - began;
        let usual = time_for(scrub.store.scrub_progress().bytes, 0, RATE);
        assert!((usual / 200..usual / 50).contains(&took), "{took:?} of {usual:?}");
    });
}

#[test]
fn a_round_that_skipped_a_segment_is_incomplete_after_a_restart_too() {
    SimWorld::run(7, |_| async {
        let mut scrub = scrub_of(&SimDisk::new("disk", 7), &SimKv::new()).await;
        let (context, store) = (Context::current(), Arc::clone(&scrub.store));
        let starts: Vec<_> = store.scrub_segments().iter().map(|&file| Position { file, offset: 0 }).collect();
        // Pretend that the round began two intervals ago (in milliseconds), so that it is overdue.
        let long_ago = UnixMillis(context.clock.wall().0.abs_diff(2_000 * SCRUB_INTERVAL.as_secs()));
        scrub.failed.insert(starts[0]);
        scrub.save(ScrubProgress { began: long_ago, next: Some(starts[1]), ..ScrubProgress::default() }).await;

        let mut restarted = DiskScrub::new(context.clone(), DISK, Arc::clone(&store), scrub.lost, RATE);
        assert!(restarted.round(context.clock.wall()).await.is_ok());
        assert_eq!(store.scrub_progress().ended, UnixMillis::default());
        assert!(restarted.round(context.clock.wall()).await.is_ok());
        assert!(store.scrub_progress().ended > UnixMillis::default(), "the next round reads every segment");
    });
}
