//! Comparisons between two simulated clusters. No replicator runs, so the tests decide which changes are delivered.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{
    AddReader, AdvanceReader, ArrivalSender, ComparisonNote, CursorMove, Mended, OpenGap, RemoveReader, SenderAccess,
};
use cairn_catalog::limits::LANES;
use cairn_catalog::query::{ListedReader, VersionCursor};
use cairn_catalog::rows::{GapCause, RecoveryMarks, VersionName, VersionState};
use cairn_objects::{Arrival, ArrivingBytes, ArrivingVersion};
use cairn_types::planted::Bug;
use cairn_types::{ConfigVersion, ShardId, UnixMillis};
use futures::future::join_all;

use super::{Comparison, ComparisonOptions, DifferenceKind, Progress, Tally, is_due, mend_route, run_janitor};
use crate::limits::{BATCHED_BODY_BYTES_MAX, COMPARISON_PERIOD, FETCH_BACK_PAUSE};
use crate::rules::NewRule;
use crate::ship::Shipper;
use crate::site::{LocalBucket, SiteError};
use crate::status::{RouteState, route_status};
use crate::tests::support::{Bucket, INLINE, World, body, changed, created, in_two_regions, rule_to};

const REPAIR: ComparisonOptions = ComparisonOptions { deep: false, repair: true, fetch_back: false };
const DEEP: ComparisonOptions = ComparisonOptions { deep: true, repair: false, fetch_back: false };

async fn comparison(source: &Bucket, destination: &Bucket, options: ComparisonOptions) -> Comparison {
    let started = Comparison::start(&source.cluster.replication, &source.address, &destination.address, options).await;
    let comparison = started.unwrap().expect("the source has a rule");
    // No replicator runs, so the comparison's epoch is lower than the epoch of the tests' shipper. The destination
    // would refuse that lower epoch. Use the tests' shipper instead.
    Comparison { shipper: source.shipper(destination).await, ..comparison }
}

async fn compare(source: &Bucket, destination: &Bucket, options: ComparisonOptions) -> Tally {
    let mut progress = Progress::default();
    while !progress.is_done {
        comparison(source, destination, options).await.step(&mut progress).await.unwrap();
    }
    progress.tally
}

async fn verify(source: &Bucket, destination: &Bucket) -> Tally {
    compare(source, destination, ComparisonOptions::default()).await
}

async fn mend(source: &Bucket, destination: &Bucket) -> Tally {
    mend_route(&source.shipper(destination).await).await.unwrap()
}

fn named(tally: &Tally) -> Vec<(&str, DifferenceKind)> {
    tally.differences.iter().map(|difference| (difference.key.as_str(), difference.kind)).collect()
}

async fn reader(bucket: &Bucket) -> (ShardId, ListedReader) {
    let readers = bucket.objects().metadata().readers_of(bucket.local().await.view.id, bucket.cluster.deadline()).await;
    readers.unwrap().pop().expect("the bucket has a reader")
}

/// Moves the cursors past all changes, whether or not they were delivered.
async fn pass_changes(bucket: &Bucket) {
    let (shard, reader) = reader(bucket).await;
    let cursors = (0..LANES).map(|lane| CursorMove { lane, to: reader.head }).collect();
    let advance = AdvanceReader { bucket: reader.bucket, reader: reader.id, cursors, ..AdvanceReader::default() };
    bucket.objects().metadata().advance_reader(shard, advance, bucket.cluster.deadline()).await.unwrap();
    // Let the clock advance: the comparison decides by a removal's time whether the cursors have passed that removal.
    bucket.cluster.replication.context.clock.sleep(Duration::from_millis(5)).await;
}

/// Marks the reader as having missed changes of the feed, so that a comparison is due.
async fn open_gap(bucket: &Bucket) {
    let (_, reader) = reader(bucket).await;
    let gap = OpenGap {
        bucket: reader.bucket,
        reader: reader.id,
        cause: GapCause::Cut,
        after_config: ConfigVersion::default(),
    };
    bucket.objects().metadata().open_gap(gap, bucket.cluster.deadline()).await.unwrap();
}

/// Writes a version and delivers it.
async fn replicated(source: &Bucket, destination: &Bucket, key: &str) -> VersionName {
    let name = source.put(key, key.as_bytes()).await;
    source.shipper(destination).await.ship(&[created(&name)]).await.unwrap();
    name
}

async fn put_many(bucket: &Bucket, count: usize) -> Vec<VersionName> {
    let mut names = Vec::new();
    for first in (0..count).step_by(100) {
        let put = async |number| bucket.put(&format!("{number:05}"), b"body").await;
        names.extend(join_all((first..count.min(first + 100)).map(put)).await);
    }
    names
}

/// Gives the destination a replica that seems to come from `source`. So it looks as if `source` had lost the version.
async fn lost_version(world: &World, source: &Bucket, destination: &Bucket, key: &str) -> VersionName {
    let double = world.east.bucket(&format!("double-{key}")).await;
    double.add_rule(destination).await;
    let name = double.put(key, &body(INLINE * 3, 1)).await;
    let shipper = double.shipper(destination).await;
    let source = Arc::new(LocalBucket { address: source.address.clone(), ..LocalBucket::clone(&shipper.source) });
    Shipper { source, ..shipper }.ship(&[created(&name)]).await.unwrap();
    assert!(destination.row(&name).await.is_some());
    name
}

#[test]
fn verify_names_each_difference_and_repair_mends_those_it_may() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        replicated(&east, &west, "a-same").await;
        east.put("b-missing", b"body").await;
        east.tag(&replicated(&east, &west, "c-tagged").await, "red").await;
        east.remove(&replicated(&east, &west, "d-removed").await).await;
        let extra = lost_version(&world, &east, &west, "e-extra").await;
        let gone = replicated(&east, &west, "f-gone").await;
        west.remove(&gone).await;
        let retagged = replicated(&east, &west, "g-retagged").await;
        west.tag(&retagged, "blue").await;
        west.put("h-own", b"not a replica").await;
        pass_changes(&east).await;

        let mendable = [
            ("b-missing", DifferenceKind::Missing),
            ("c-tagged", DifferenceKind::Different),
            ("d-removed", DifferenceKind::NotRemoved),
        ];
        let kept = [
            ("e-extra", DifferenceKind::Extra),
            ("f-gone", DifferenceKind::RemovedAtDestination),
            ("g-retagged", DifferenceKind::ChangedAtDestination),
        ];
        for _ in 0..2 {
            let found = verify(&east, &west).await;
            assert_eq!(named(&found), [mendable, kept].concat());
            assert_eq!((found.versions, found.unequal, found.repaired, found.in_flight), (5, 6, 0, 0));
        }
        let repaired = compare(&east, &west, REPAIR).await;
        assert_eq!((repaired.unequal, repaired.repaired, repaired.is_equal()), (6, 3, false));
        assert_eq!(named(&verify(&east, &west).await), kept);
        assert!(west.row(&extra).await.is_some() && east.row(&extra).await.is_none());
        assert!(west.row(&gone).await.is_none());
        assert_eq!(west.row(&retagged).await.unwrap().meta.tags[0].1, "blue");
        assert_eq!(reader(&east).await.1.row.proven_equal_at, UnixMillis(0));
    });
}

#[test]
fn undelivered_changes_of_both_sides_are_in_flight_until_the_cursors_pass_them() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        let mut names = Vec::new();
        for key in ["a", "b", "c", "d"] {
            names.push(replicated(&east, &west, key).await);
        }
        pass_changes(&east).await;
        let before = world.context.clock.wall();
        east.tag(&names[0], "red").await;
        let oldest = world.context.clock.wall();
        east.remove(&names[1]).await;
        west.tag(&names[2], "blue").await;
        west.remove(&names[3]).await;
        east.put("e", b"new").await;
        world.context.clock.sleep(Duration::from_secs(5)).await;

        let found = verify(&east, &west).await;
        assert_eq!((found.in_flight, found.unequal, found.noted), (5, 0, 0));
        let proven = reader(&east).await.1.row.proven_equal_at;
        assert!(before.0 - 1_000 < proven.0 && proven <= oldest, "the proof ends at the oldest change in flight");

        pass_changes(&east).await;
        pass_changes(&west).await;
        let found = verify(&east, &west).await;
        assert_eq!((found.in_flight, found.unequal), (0, 5));
    });
}

#[test]
fn a_delete_that_stays_local_is_named_and_leaves_the_buckets_equal() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let name = replicated(&east, &west, "a").await;
        east.remove(&name).await;
        pass_changes(&east).await;
        let found = compare(&east, &west, REPAIR).await;
        assert_eq!((named(&found), found.is_equal()), (vec![("a", DifferenceKind::RemovedAtSource)], true));
        assert!(west.row(&name).await.is_some());
    });
}

#[test]
fn turning_deletes_on_removes_nothing_that_was_deleted_before() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (copy, original) = (replicated(&east, &west, "a").await, replicated(&east, &west, "b").await);
        east.remove(&copy).await;
        west.remove(&original).await;
        pass_changes(&east).await;
        east.add_rule(&west).await;
        east.accept(&west).await;
        west.add(NewRule { existing: true, ..rule_to(&east) }).await;
        mend(&east, &west).await;
        mend(&west, &east).await;
        assert_eq!((west.row(&copy).await.is_some(), east.row(&original).await.is_some()), (true, true));
    });
}

#[test]
fn a_removal_from_one_destination_reaches_the_other() {
    in_two_regions(async |world| {
        let ((east, west), third) = (world.two_way().await, world.west.bucket("third").await);
        third.accept(&east).await;
        east.add_rule(&third).await;
        let name = replicated(&east, &west, "a").await;
        east.shipper(&third).await.ship(&[created(&name)]).await.unwrap();
        west.remove(&name).await;
        west.shipper(&east).await.ship(&[changed(&name)]).await.unwrap();
        let found = verify(&east, &third).await;
        assert_eq!((found.in_flight, found.noted), (1, 0));
        let back = east.shipper(&west).await.ship(&[changed(&name)]).await.unwrap();
        assert_eq!(back, [crate::ship::ShipOutcome::NothingToDo]);
        east.shipper(&third).await.ship(&[changed(&name)]).await.unwrap();
        assert!(third.row(&name).await.is_none());
    });
}

#[test]
fn only_the_ranges_that_differ_are_listed() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let names = put_many(&east, 2_100).await;
        let delivered: Vec<_> = names.iter().filter(|name| **name != names[1_300]).map(created).collect();
        east.shipper(&west).await.ship(&delivered).await.unwrap();
        pass_changes(&east).await;

        let stretches =
            comparison(&east, &west, ComparisonOptions::default()).await.scan(VersionCursor::start()).await.unwrap();
        let skipped = stretches.iter().map(|stretch| match stretch {
            super::Stretch::Equal { versions, .. } => *versions,
            super::Stretch::Unknown { .. } => 0,
        });
        assert_eq!(skipped.sum::<u64>(), 2_100 - 512);
        let found = verify(&east, &west).await;
        assert_eq!((found.versions, named(&found)), (2_100, vec![("01300", DifferenceKind::Missing)]));
    });
}

#[test]
fn a_backfill_resumes_where_it_was_dropped_and_closes_the_gap() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        west.accept(&east).await;
        put_many(&east, 2_100).await;
        let large = east.put("large", &body(BATCHED_BODY_BYTES_MAX as usize + 1, 3)).await;
        east.add(NewRule { existing: true, ..rule_to(&west) }).await;
        world.network.set_delay(Duration::from_secs(1));

        let shipper = east.shipper(&west).await;
        let first_step = async {
            let mut notes = std::collections::BTreeSet::new();
            while notes.len() < 2 {
                notes.extend(reader(&east).await.1.row.resume);
                world.context.clock.sleep(Duration::from_millis(100)).await;
            }
        };
        cairn_runtime::select::select(first_step, Box::pin(mend_route(&shipper))).await;
        assert!(reader(&east).await.1.row.gap.is_some());

        let rest = mend(&east, &west).await;
        assert!(0 < rest.versions && rest.versions < 2_101, "{rest:?}");
        let row = reader(&east).await.1.row;
        assert_eq!((row.gap, row.resume.clone(), row.proven_equal_at), (None, None, UnixMillis(0)));
        assert!(!is_due(&row, RecoveryMarks::default(), world.context.clock.wall()));
        assert_eq!(west.get(&large).await, east.get(&large).await);
        let found = verify(&east, &west).await;
        assert_eq!((found.versions, found.unequal), (2_101, 0));
    });
}

#[test]
fn a_gap_that_opens_during_a_comparison_stays_open() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        open_gap(&east).await;
        world.network.set_delay(Duration::from_secs(1));
        let widen = async {
            while reader(&east).await.1.row.resume.is_none() {
                world.context.clock.sleep(Duration::from_millis(10)).await;
            }
            open_gap(&east).await;
        };
        let (mended, ()) = futures::join!(async { mend_route(&east.shipper(&west).await).await }, widen);
        assert!(mended.is_err() && reader(&east).await.1.row.gap.is_some());
        mend(&east, &west).await;
        assert!(reader(&east).await.1.row.gap.is_none());
    });
}

#[test]
fn the_gap_of_a_rule_that_was_never_stored_is_closed_in_the_end() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let view = east.local().await.view.clone();
        let (destination, gap) = (west.address.clone(), Some(GapCause::Backfill));
        let add =
            AddReader { bucket: view.id, destination, added_under: view.config_version, gap, ..Default::default() };
        east.objects().metadata().add_reader(add, east.cluster.deadline()).await.unwrap();
        assert!(matches!(mend_route(&east.shipper(&west).await).await, Err(SiteError::SourceChanged)));
        mend(&east, &west).await;
        assert!(reader(&east).await.1.row.gap.is_none());
    });
}

#[test]
fn refused_versions_are_set_aside_and_a_later_repair_clears_them() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        east.put("a", b"old").await;
        east.put("b", b"old").await;
        east.add(NewRule { existing: true, ..rule_to(&west) }).await;
        assert_eq!(mend(&east, &west).await.repaired, 0);
        let row = reader(&east).await.1.row;
        assert_eq!((row.gap, row.failed), (None, 2));
        let reasons: Vec<_> = verify(&east, &west).await.differences.into_iter().map(|one| one.reason).collect();
        let reason = "DstPutObjectNotPermitted: allow s3:ReplicateObject in the policy of the destination, \
                      or run `cairn admin replication accept` there";
        assert_eq!(reasons, vec![Some(reason.to_owned()); 2]);

        west.accept(&east).await;
        assert!(compare(&east, &west, REPAIR).await.is_equal());
        assert_eq!(reader(&east).await.1.row.set_aside, 0);
    });
}

#[test]
fn changes_of_replicas_that_were_lost_in_a_gap_go_back_to_their_source() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        let (tagged, removed) = (replicated(&east, &west, "a").await, replicated(&east, &west, "b").await);
        west.tag(&tagged, "blue").await;
        west.remove(&removed).await;
        pass_changes(&west).await;
        open_gap(&west).await;
        mend(&west, &east).await;
        assert_eq!(east.row(&tagged).await.unwrap().meta.tags[0].1, "blue");
        assert!(east.row(&removed).await.is_none());
    });
}

#[test]
fn after_a_recovery_lost_versions_come_back_and_removed_ones_do_not() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        let removed = replicated(&east, &west, "removed").await;
        east.remove(&removed).await;
        pass_changes(&east).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_none());

        fake_recovery(&east, &west).await;
        assert!(is_due(&reader(&east).await.1.row, RecoveryMarks::default(), world.context.clock.wall()));
        mend(&east, &west).await;
        assert_eq!(east.get(&lost).await, body(INLINE * 3, 1));
        assert!(east.row(&removed).await.is_none());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::RemovedAtSource)]);
    });
}

/// Makes it look as if the source's metadata was recovered from an old copy. The sign of that is a reader whose
/// recovery mark differs from the cluster's.
async fn fake_recovery(source: &Bucket, destination: &Bucket) {
    let marks = RecoveryMarks { source: 5, destination: 0 };
    let note = ComparisonNote::Mended(Mended { config_version: ConfigVersion(1), marks, equal: false });
    comparison(source, destination, REPAIR).await.note(&[reader(source).await], note).await.unwrap();
}

#[test]
fn a_lost_version_comes_back_although_the_reader_was_lost_too() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        world.context.clock.sleep(Duration::from_secs(1)).await;
        let (_, old) = reader(&east).await;
        let remove = RemoveReader { bucket: old.bucket, reader: old.id, unused_in: ConfigVersion(u64::MAX) };
        east.objects().metadata().remove_reader(remove, east.cluster.deadline()).await.unwrap();
        east.add_rule(&west).await;
        assert!(reader(&east).await.1.row.added.0 > lost.order.time);
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_some());
    });
}

#[test]
fn a_version_that_was_removed_without_a_reader_stays_removed_when_a_recovery_brings_the_rule_back() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let removed = replicated(&east, &west, "removed").await;
        world.context.clock.sleep(Duration::from_secs(1)).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        // The data shard remembers that the rule was deleted, but the root shard has the rule again, with its old date.
        let (_, old) = reader(&east).await;
        let remove = RemoveReader { bucket: old.bucket, reader: old.id, unused_in: ConfigVersion(u64::MAX) };
        east.objects().metadata().remove_reader(remove, east.cluster.deadline()).await.unwrap();
        east.remove(&removed).await;
        east.add_rule(&west).await;
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&removed).await.is_none() && east.row(&lost).await.is_some());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::Extra)]);
    });
}

#[test]
fn a_repair_long_after_a_recovery_takes_no_change_that_the_destination_made() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        pass_changes(&east).await;
        west.tag(&lost, "blue").await;
        let repair = Comparison { is_recovered: true, ..comparison(&east, &west, REPAIR).await };
        let mut progress = Progress::default();
        repair.step(&mut progress).await.unwrap();
        assert_eq!(named(&progress.tally), [("lost", DifferenceKind::ChangedAtDestination)]);
        assert!(east.row(&lost).await.unwrap().meta.tags.is_empty());
    });
}

async fn state(source: &Bucket) -> RouteState {
    let local = source.local().await;
    route_status(&source.cluster.replication, &local, &local.routes[0]).await.unwrap().state
}

#[test]
fn a_refused_fetch_back_is_shown_and_tried_again() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        fake_recovery(&east, &west).await;
        world.east.host.refuse_bodies(true);
        mend(&east, &west).await;
        verify(&east, &west).await;
        assert!(east.row(&lost).await.is_none());
        assert_eq!(state(&east).await, RouteState::Differs);
        let (row, now) = (reader(&east).await.1.row, world.context.clock.wall());
        assert!(!is_due(&row, RecoveryMarks::default(), now));
        assert!(is_due(&row, RecoveryMarks::default(), UnixMillis(now.0 + FETCH_BACK_PAUSE.as_millis() as u64)));

        world.east.host.refuse_bodies(false);
        mend(&east, &west).await;
        assert_eq!(east.get(&lost).await, body(INLINE * 3, 1));
        pass_changes(&east).await;
        assert_eq!(state(&east).await, RouteState::InStep);
    });
}

#[test]
fn a_difference_that_remains_is_shown_until_a_comparison_finds_none() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let name = replicated(&east, &west, "gone").await;
        east.put("missing", b"body").await;
        pass_changes(&east).await;
        assert_eq!((mend(&east, &west).await.repaired, state(&east).await), (1, RouteState::InStep));
        west.remove(&name).await;
        mend(&east, &west).await;
        assert_eq!(state(&east).await, RouteState::Differs);
        east.remove(&name).await;
        pass_changes(&east).await;
        verify(&east, &west).await;
        assert_eq!(state(&east).await, RouteState::InStep);
    });
}

#[test]
fn a_repair_that_the_destination_asks_for_fetches_nothing_back() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let invented = lost_version(&world, &east, &west, "invented").await;
        let options = ComparisonOptions { fetch_back: true, ..REPAIR };
        let mut recovered = Comparison { is_recovered: true, ..comparison(&east, &west, options).await };
        recovered.never_fetch_back();
        let mut progress = Progress::default();
        recovered.step(&mut progress).await.unwrap();
        assert_eq!(named(&progress.tally), [("invented", DifferenceKind::Extra)]);
        assert!(east.row(&invented).await.is_none());
    });
}

#[test]
fn a_resync_keeps_a_version_that_the_source_has_not_seen() {
    let test = || {
        in_two_regions(async |world| {
            let (east, west) = world.one_way().await;
            let name = lost_version(&world, &east, &west, "unseen").await;
            mend(&east, &west).await;
            assert!(west.row(&name).await.is_some(), "the version was removed");
        });
    };
    test();
    assert!(Bug::ResyncRemovesUnsent.failure_of(test).is_some_and(|message| message.contains("was removed")));
}

fn arrival(source: &Bucket, name: &VersionName) -> Arrival {
    let sent = source.cluster.replication.context.clock.wall();
    let sender = ArrivalSender { source: source.address.clone(), epoch: 1, sent, ..ArrivalSender::default() };
    Arrival { key: name.key.clone(), sender, access: SenderAccess::Replicas }
}

#[test]
fn only_a_deep_comparison_sees_another_body() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        replicated(&east, &west, "good").await;
        let marker = east.hide("good").await;
        east.shipper(&west).await.ship(&[changed(&marker)]).await.unwrap();
        // The destination checks the CRC-64 of the bytes that it was given, so give it bytes with the same CRC.
        let (polynomial, mut other) = (0x1_92d8_af2b_af0e_1e85_u128.to_le_bytes(), *b"nine byte");
        other.iter_mut().zip(polynomial).for_each(|(byte, term)| *byte ^= term);
        let name = east.put("swapped", b"nine byte").await;
        let (view, bytes) = (&west.local().await.view, Ok::<_, std::convert::Infallible>(other.to_vec().into()));
        let staged = west.objects().stage_stored(view, &name.key, 9, futures::stream::iter([bytes])).await.unwrap();
        let state = VersionState::of(east.row(&name).await.unwrap());
        let version = ArrivingVersion { state, replacements: Default::default() };
        west.objects().arrive(view, &arrival(&east, &name), version, ArrivingBytes::Staged(&staged)).await.unwrap();
        pass_changes(&east).await;

        assert!(verify(&east, &west).await.is_equal());
        let found = compare(&east, &west, DEEP).await;
        assert_eq!((found.versions, named(&found)), (3, vec![("swapped", DifferenceKind::DifferentBody)]));
    });
}

#[test]
fn a_comparison_is_due_every_day() {
    let reader = cairn_catalog::rows::ReaderRow { added: UnixMillis(1_000), ..Default::default() };
    let after = |time: Duration| is_due(&reader, RecoveryMarks::default(), UnixMillis(1_000 + time.as_millis() as u64));
    assert!(!after(COMPARISON_PERIOD / 2) && after(Duration::from_secs(24 * 3_600)));
}

/// Returns the keys of a bucket's removal rows, each with whether the janitor has marked the row as unneeded.
async fn removals(bucket: &Bucket) -> Vec<(String, bool)> {
    let page = bucket.objects().list_removals(&bucket.local().await.view, &VersionCursor::start()).await.unwrap();
    page.entries.iter().map(|entry| (entry.name.key.as_str().to_owned(), entry.row.unneeded_since.is_some())).collect()
}

#[test]
fn the_janitor_keeps_a_removal_row_while_the_other_bucket_may_hold_the_version() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        let names = [replicated(&east, &west, "held").await, replicated(&east, &west, "unheld").await];
        let replica = replicated(&west, &east, "replica").await;
        for name in names.iter().chain([&replica]) {
            east.remove(name).await;
        }
        east.shipper(&west).await.ship(&[changed(&names[1])]).await.unwrap();

        world.network.cut(true);
        assert!(run_janitor(&east.cluster.replication).await.is_err());
        assert!(removals(&east).await.iter().all(|(_, is_marked)| !is_marked));
        world.network.cut(false);
        run_janitor(&east.cluster.replication).await.unwrap();
        let marked = [("held", false), ("replica", false), ("unheld", true)];
        assert_eq!(removals(&east).await, marked.map(|(key, is_marked)| (key.to_owned(), is_marked)));
    });
}

#[test]
fn the_janitor_keeps_a_removal_row_while_the_rule_is_disabled_and_clears_a_wrong_mark() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let name = replicated(&east, &west, "a").await;
        west.remove(&name).await;
        west.objects().forget_removal(&west.local().await.view, &name).await.unwrap();
        let disable = |rules: &mut crate::rules::Rules| {
            rules.rules[0].s3.status = cairn_s3::replication::Switch::Disabled;
            Ok(())
        };
        let id = east.local().await.view.id;
        crate::rules::change(east.objects().session(), id, east.cluster.deadline(), disable).await.unwrap();
        world.context.clock.sleep(Duration::from_secs(60)).await;
        run_janitor(&west.cluster.replication).await.unwrap();
        assert_eq!(removals(&west).await, [("a".to_owned(), false)]);
    });
}

#[test]
fn the_janitor_keeps_the_removal_rows_for_a_region_that_is_not_linked_for_30_days() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let (name, view) = (east.put("a", b"body").await, west.local().await.view.clone());
        let mut arrival = arrival(&east, &name);
        arrival.sender.source.cluster = cairn_types::ClusterId([99; 16]);
        west.objects().arrive_removal(&view, &arrival, name.order, Default::default()).await.unwrap();
        run_janitor(&west.cluster.replication).await.unwrap();
        let row = west.objects().list_removals(&view, &VersionCursor::start()).await.unwrap().entries.remove(0).row;
        let waits =
            |days: u64| super::janitor::awaits_link(&row, UnixMillis(world.context.clock.wall().0 + days * DAY));
        assert_eq!([0, 29, 30].map(waits), [true, true, false]);
    });
}

const DAY: u64 = 24 * 3_600_000;

async fn finish_upgrade(bucket: &Bucket) {
    let (client, deadline) = (bucket.objects().metadata(), bucket.cluster.deadline());
    let map = client.shard_map(deadline).await.unwrap();
    client.raise_format(&map, cairn_catalog::format::SHARED_REMOVALS_FORMAT, deadline).await.unwrap();
}

#[test]
fn a_marked_replica_takes_the_place_of_the_removal_row_once_both_regions_have_format_2() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let name = replicated(&east, &west, "a").await;
        east.remove(&name).await;
        finish_upgrade(&east).await;
        east.shipper(&west).await.ship(&[changed(&name)]).await.unwrap();
        pass_changes(&east).await;
        run_janitor(&east.cluster.replication).await.unwrap();
        assert_eq!(removals(&east).await, [("a".to_owned(), false)]);

        finish_upgrade(&west).await;
        mend(&east, &west).await;
        run_janitor(&east.cluster.replication).await.unwrap();
        assert_eq!(removals(&east).await, [("a".to_owned(), true)]);
        assert_eq!(west.get(&name).await, b"a");
    });
}

#[test]
fn a_recovery_does_not_fetch_back_a_version_whose_removal_it_has_lost() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        finish_upgrade(&west).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        let removed = lost_version(&world, &east, &west, "removed").await;
        west.objects().note_removal(&west.local().await.view, &arrival(&east, &removed), removed.order).await.unwrap();
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_some() && east.row(&removed).await.is_none());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::RemovedAtSource)]);
    });
}

#[test]
fn without_deletes_only_the_removal_of_a_marker_travels_and_the_others_count_alike_in_both_directions() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        west.add(NewRule { removals: false, ..rule_to(&east) }).await;
        for (remover, other, key) in [(&east, &west, "a"), (&west, &east, "b")] {
            let (old, new) = (replicated(&east, &west, key).await, replicated(&east, &west, key).await);
            let (latest, marker) = (replicated(&east, &west, key).await, east.hide(key).await);
            east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
            for name in [&old, &latest, &marker] {
                remover.remove(name).await;
                remover.shipper(other).await.ship(&[changed(name)]).await.unwrap();
            }
            assert_eq!((remover.latest(&new.key).await, other.latest(&new.key).await), (new, latest));
        }
        pass_changes(&east).await;
        let found = verify(&east, &west).await;
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 4, 2));
        let local = west.local().await;
        let found = super::compare_replicas(&west.cluster.replication, &local, &local.routes[0]).await.unwrap();
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 2, 1));
    });
}

#[test]
fn a_comparison_does_not_uncover_a_key_that_was_purged_before_removals_of_markers_travelled() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (purged, undeleted) = (replicated(&east, &west, "purged").await, replicated(&east, &west, "back").await);
        let markers = [east.hide("purged").await, east.hide("back").await];
        east.shipper(&west).await.ship(&markers.each_ref().map(created)).await.unwrap();
        for name in markers.iter().chain([&purged]) {
            east.remove(name).await;
        }
        pass_changes(&east).await;
        mend(&east, &west).await;
        assert_eq!(
            (west.latest(&purged.key).await, west.latest(&undeleted.key).await),
            (markers[0].clone(), undeleted)
        );
        let found = verify(&east, &west).await;
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 2, 0));
    });
}

#[test]
fn a_purged_key_stays_hidden_if_a_page_ends_between_its_marker_and_its_version() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (version, marker) = (replicated(&east, &west, "purged").await, east.hide("purged").await);
        east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
        for name in [&marker, &version] {
            east.remove(name).await;
        }
        pass_changes(&east).await;
        let (repair, mut progress) = (comparison(&east, &west, REPAIR).await, Progress::default());
        repair.examine_page(&mut progress, &VersionCursor::before(&version.key, version.order)).await.unwrap();
        assert_eq!((progress.tally.noted, west.latest(&marker.key).await), (1, marker));
    });
}

#[test]
fn the_janitor_aborts_only_old_arriving_uploads() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let (name, bucket) = (east.put("large", b"body").await, west.local().await);
        west.objects().begin_arriving_upload(&bucket.view, &arrival(&east, &name), name.order).await.unwrap();
        let uploads = async || {
            west.objects().list_arriving_uploads(&bucket.view, &VersionCursor::start()).await.unwrap().entries.len()
        };
        run_janitor(&west.cluster.replication).await.unwrap();
        assert_eq!(uploads().await, 1);
        let next_week = UnixMillis(world.context.clock.wall().0 + 7 * 24 * 3_600_000);
        super::janitor::abort_old_uploads(&west.cluster.replication, &bucket, next_week).await.unwrap();
        assert_eq!(uploads().await, 0);
    });
}
