use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::command::AdvanceReader;
use cairn_catalog::limits::LANES;
use cairn_catalog::query::{FeedPage, FollowedChange};
use cairn_catalog::rows::{BucketAddress, FeedEvent, FeedPosition, FeedRow, ReaderId, SetAsideReason, lane_of};
use cairn_runtime::sim::SimWorld;
use cairn_runtime::{Context, Instant};
use cairn_types::planted::Bug;
use cairn_types::{ObjectKey, UnixMillis, VersionOrder};

use super::{Schedule, Shipment};
use crate::limits::{
    BATCH_BYTES_WANTED, BATCH_CHANGES_MAX, BATCH_FAILURES_MAX, BATCH_SLOW_AFTER, BATCHES_PER_FEED_MAX,
};
use crate::ship::{ChangeKind, ShipOutcome};
use crate::site::SiteRefusal;

const DELIVERED: ShipOutcome = ShipOutcome::Delivered { bytes: 1 };

/// A test bench around a schedule for all lanes. It imitates the feed, the clock, and a shard that stores progress at
/// once.
struct Bench {
    schedule: Schedule,
    head: u64,
    now: Instant,
    cursor: u64,
}

fn with_bench(seed: u64, test: impl FnOnce(Bench) + Send + 'static) {
    SimWorld::run(seed, |_| async {
        let schedule = Schedule::new(reader(), (0..LANES).map(|lane| (lane, FeedPosition::default())).collect());
        test(Bench { schedule, head: 0, now: Context::current().clock.now(), cursor: 0 });
    });
}

fn reader() -> ReaderId {
    ReaderId::of(&BucketAddress::default())
}

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text.as_bytes().to_vec()).unwrap()
}

fn position(sequence: u64) -> FeedPosition {
    FeedPosition { sequence, time: UnixMillis(sequence) }
}

fn put(name: &str, version: u64) -> FeedRow {
    let order = VersionOrder { index: version, ..VersionOrder::default() };
    FeedRow { key: key(name), order, event: FeedEvent::Published, size: 1, ..FeedRow::default() }
}

fn versions(shipment: &Shipment) -> Vec<u64> {
    shipment.changes.iter().map(|change| change.order.index).collect()
}

impl Bench {
    fn write(&mut self, rows: impl IntoIterator<Item = FeedRow>) {
        let mut page = FeedPage::default();
        for row in rows {
            self.head += 1;
            page.changes.push(FollowedChange { position: position(self.head), row, ..FollowedChange::default() });
        }
        self.schedule.add_page(FeedPage { reached: position(self.head), ..page });
    }

    fn next(&mut self) -> Option<Shipment> {
        self.schedule.next_shipment(self.now)
    }

    fn send(&mut self, row: FeedRow) -> Shipment {
        self.write([row]);
        self.next().unwrap()
    }

    fn answer(&mut self, shipment: &Shipment, outcome: &ShipOutcome) {
        self.schedule.answered(shipment.id, vec![outcome.clone(); shipment.changes.len()], UnixMillis(0));
    }

    fn store(&mut self) -> AdvanceReader {
        let progress = self.schedule.progress();
        self.schedule.stored(&progress);
        self.cursor = progress.cursors.first().map_or(self.cursor, |moved| moved.to.sequence);
        progress
    }

    fn stored_cursor(&mut self) -> u64 {
        self.store();
        self.cursor
    }
}

#[test]
fn the_cursor_waits_for_the_oldest_unanswered_change() {
    let test = || {
        with_bench(1, |mut bench| {
            let [first, second, third] =
                [("a", 1), ("b", 2), ("c", 3)].map(|(name, version)| bench.send(put(name, version)));
            bench.answer(&second, &DELIVERED);
            assert_eq!(bench.stored_cursor(), 0, "the cursor has passed an unanswered change");
            bench.answer(&first, &ShipOutcome::NothingToDo);
            assert_eq!(bench.stored_cursor(), 2);
            bench.answer(&third, &DELIVERED);
            assert_eq!(bench.stored_cursor(), 3);
            assert!(bench.schedule.is_settled() && !bench.schedule.has_progress());
        });
    };
    test();
    Bug::CursorBeforeAck.assert_found_by(test, "passed an unanswered change");
}

#[test]
fn arrivals_are_skipped_and_the_cursor_passes_them() {
    let test = || {
        with_bench(1, |mut bench| {
            bench.write([FeedRow { origin: Some(BucketAddress::default()), ..put("a", 1) }]);
            assert!(bench.next().is_none(), "an arrival is shipped back");
            assert_eq!(bench.stored_cursor(), 1);
        });
    };
    test();
    Bug::ReplicaShippedBack.assert_found_by(test, "shipped back");
}

#[test]
fn a_change_from_another_destination_is_passed_on() {
    with_bench(1, |mut bench| {
        let origin = Some(BucketAddress { name: "third".to_owned(), ..BucketAddress::default() });
        bench.write([FeedRow { origin, event: FeedEvent::Changed, ..put("a", 1) }]);
        assert_eq!(bench.next().as_ref().map(versions), Some(vec![1]));
    });
}

#[test]
fn the_versions_of_a_key_wait_for_its_batch_and_then_travel_together() {
    with_bench(1, |mut bench| {
        let first = bench.send(put("hot", 1));
        bench.write([put("hot", 2), put("other", 3), put("hot", 4)]);
        assert_eq!(versions(&bench.next().unwrap()), [3]);
        assert!(bench.next().is_none());
        bench.answer(&first, &DELIVERED);
        assert_eq!(versions(&bench.next().unwrap()), [2, 4]);
    });
}

#[test]
fn the_changes_of_one_version_travel_as_one() {
    with_bench(1, |mut bench| {
        let tagged = |version| FeedRow { event: FeedEvent::Changed, ..put("a", version) };
        bench.write([put("a", 2), tagged(2), tagged(1), tagged(2)]);
        let shipment = bench.next().unwrap();
        assert_eq!(versions(&shipment), [1, 2]);
        assert!(matches!(
            (&shipment.changes[0].kind, &shipment.changes[1].kind),
            (ChangeKind::Changed, ChangeKind::Created)
        ));
        bench.answer(&shipment, &DELIVERED);
        assert_eq!(bench.stored_cursor(), 4);
    });
}

#[test]
fn a_lane_that_is_ahead_repeats_nothing_and_other_lanes_are_left_alone() {
    with_bench(1, |mut bench| {
        let in_lane = |lane| (0..).map(|number| format!("{number}")).find(|name| lane_of(&key(name)) == lane).unwrap();
        bench.schedule = Schedule::new(reader(), BTreeMap::from([(0, position(0)), (1, position(4))]));
        bench.write([put(&in_lane(0), 1), put(&in_lane(1), 2), put(&in_lane(2), 3)]);
        let shipment = bench.next().unwrap();
        assert_eq!(versions(&shipment), [1]);
        bench.answer(&shipment, &DELIVERED);
        let moves = bench.store().cursors;
        assert_eq!((moves.len(), moves[0].lane, moves[0].to), (1, 0, position(3)));
    });
}

#[test]
fn the_cursor_passes_a_refused_or_large_version_only_after_its_row_is_stored() {
    with_bench(1, |mut bench| {
        let (refused, large) = (bench.send(put("a", 1)), bench.send(put("b", 2)));
        bench.answer(&refused, &ShipOutcome::Refused(SiteRefusal::new("DstBucketNotFound", "gone")));
        bench.answer(&large, &ShipOutcome::TooLarge);
        assert_eq!(bench.schedule.progress(), bench.schedule.progress(), "a lost command is sent again");
        let progress = bench.store();
        assert_eq!(bench.cursor, 0);
        let [refused, large] = [0, 1].map(|index| &progress.set_aside[index].row);
        assert_eq!(
            (&refused.reason, refused.next_try),
            (&SetAsideReason::Failed("DstBucketNotFound: gone".into()), UnixMillis(1_000))
        );
        assert_eq!((large.has_failed(), large.sequence, large.next_try), (false, 2, UnixMillis(0)));
        assert_eq!(bench.stored_cursor(), 2);
    });
}

#[test]
fn a_slow_batch_is_set_aside_only_if_a_later_one_has_arrived() {
    with_bench(1, |mut bench| {
        let (slow, later) = (bench.send(put("a", 1)), bench.send(put("b", 2)));
        bench.schedule.set_slow_batches_aside(bench.now + 10 * BATCH_SLOW_AFTER);
        assert!(!bench.schedule.has_progress() && bench.schedule.next_timer().is_none());
        bench.answer(&later, &DELIVERED);
        assert_eq!(bench.schedule.next_timer(), Some(bench.now + BATCH_SLOW_AFTER));
        bench.schedule.set_slow_batches_aside(bench.now + BATCH_SLOW_AFTER);
        assert!(!bench.schedule.awaits(slow.id));
        assert_eq!(bench.store().set_aside[0].key, key("a"));
        assert_eq!(bench.stored_cursor(), 2);
    });
}

#[test]
fn an_outage_holds_the_cursor_sets_nothing_aside_and_bounds_the_memory() {
    with_bench(1, |mut bench| {
        for _ in 0..1_000 {
            if bench.schedule.has_room() {
                bench.write((bench.head..bench.head + 100).map(|number| put(&format!("{number}"), number)));
            }
            let sent: Vec<_> = std::iter::from_fn(|| bench.next()).collect();
            assert!(sent.len() <= 2 * BATCHES_PER_FEED_MAX);
            sent.iter().for_each(|shipment| bench.schedule.failed(shipment.id, bench.now));
            assert!(!bench.schedule.has_progress());
            bench.now = bench.schedule.next_timer().unwrap();
        }
        assert!(bench.head < 5_000);
        bench.now += Duration::from_secs(3);
        while let Some(shipment) = bench.next() {
            bench.answer(&shipment, &DELIVERED);
        }
        assert_eq!(bench.store().set_aside, []);
        assert_eq!(bench.cursor, bench.head);
    });
}

#[test]
fn a_version_that_breaks_every_batch_is_set_aside_and_the_others_arrive() {
    for bad in 0..16 {
        with_bench(1, move |mut bench| {
            bench.write((0..16).map(|number| put(&format!("{number}"), number)));
            let mut set_aside = Vec::new();
            for _ in 0..BATCH_FAILURES_MAX {
                while let Some(shipment) = bench.next() {
                    if versions(&shipment).contains(&bad) {
                        bench.schedule.failed(shipment.id, bench.now);
                    } else {
                        bench.answer(&shipment, &DELIVERED);
                    }
                }
                set_aside.extend(bench.store().set_aside.iter().map(|change| change.order.index));
                bench.now += Duration::from_secs(3);
            }
            assert_eq!((set_aside, bench.stored_cursor()), (vec![bad], 16));
        });
    }
}

#[test]
fn a_batch_is_bounded_in_changes_and_bytes() {
    with_bench(1, |mut bench| {
        bench.write((0..300).map(|number| put("hot", number)));
        assert_eq!(bench.next().unwrap().changes.len(), BATCH_CHANGES_MAX);
        bench.write((0..9).map(|number| FeedRow { size: BATCH_BYTES_WANTED / 8, ..put(&format!("{number}"), number) }));
        assert_eq!(bench.next().unwrap().changes.len(), 8);
    });
}

#[test]
fn with_random_answers_no_change_is_lost_and_no_key_travels_twice_at_once() {
    for seed in 0..40 {
        with_bench(seed, |mut bench| {
            let entropy = Context::current().entropy;
            let (mut travelling, mut safe) = (Vec::<Shipment>::new(), BTreeSet::new());
            for step in 0.. {
                if step < 200 {
                    bench.write([put(&format!("{}", entropy.below(12)), bench.head + 1)]);
                } else if bench.cursor == bench.head {
                    break;
                }
                assert!(step < 5_000, "the schedule is stuck");
                bench.now += Duration::from_millis(entropy.below(900));
                bench.schedule.set_slow_batches_aside(bench.now);
                travelling.retain(|shipment| bench.schedule.awaits(shipment.id));
                while let Some(shipment) = bench.next() {
                    let mut others = travelling.iter().flat_map(|other| &other.changes);
                    assert!(others.all(|other| shipment.changes.iter().all(|own| own.key != other.key)));
                    travelling.push(shipment);
                }
                if !travelling.is_empty() && entropy.below(3) > 0 {
                    let shipment = travelling.swap_remove(entropy.below(travelling.len() as u64) as usize);
                    match entropy.below(4) {
                        0 => bench.schedule.failed(shipment.id, bench.now),
                        1 => bench.answer(&shipment, &ShipOutcome::TooLarge),
                        _ => {
                            safe.extend(versions(&shipment));
                            bench.answer(&shipment, &DELIVERED);
                        }
                    }
                }
                let progress = bench.store();
                assert!((1..=bench.cursor).all(|version| safe.contains(&version)), "a change is lost");
                safe.extend(progress.set_aside.iter().map(|change| change.order.index));
            }
        });
    }
}
