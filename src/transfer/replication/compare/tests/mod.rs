//! Comparisons between two simulated clusters. No replicator runs, so the tests decide which changes are delivered.

mod expirations;
mod in_flight;
mod recoveries;
mod removals;

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{AddReader, AdvanceReader, ArrivalSender, CursorMove, OpenGap, SenderAccess};
use cairn_catalog::limits::LANES;
use cairn_catalog::query::{ListedReader, VersionCursor};
use cairn_catalog::rows::{GapCause, RecoveryMarks, VersionName, VersionState};
use cairn_objects::{Arrival, ArrivingBytes, ArrivingVersion};
use cairn_types::planted::Bug;
use cairn_types::s3::StorageClass;
use cairn_types::{ConfigVersion, ShardId, UnixMillis};
use futures::future::join_all;

use super::{Comparison, ComparisonOptions, DifferenceKind, Progress, Tally, is_due, mend_route, run_janitor};
use crate::limits::{BATCHED_BODY_BYTES_MAX, COMPARISON_PERIOD};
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

async fn state(source: &Bucket) -> RouteState {
    let local = source.local().await;
    route_status(&source.cluster.replication, &local, &local.routes[0]).await.unwrap().state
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
        let staged = west
            .objects()
            .stage_stored(view, &name.key, StorageClass::Standard, 9, None, futures::stream::iter([bytes]))
            .await
            .unwrap();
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

const DAY: u64 = 24 * 3_600_000;

async fn finish_upgrade(bucket: &Bucket) {
    let (client, deadline) = (bucket.objects().metadata(), bucket.cluster.deadline());
    let map = client.shard_map(deadline).await.unwrap();
    client.raise_format(&map, cairn_catalog::format::SHARED_REMOVALS_FORMAT, deadline).await.unwrap();
}

#[test]
fn the_janitor_aborts_only_old_arriving_uploads() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let (name, bucket) = (east.put("large", b"body").await, west.local().await);
        west.objects().begin_arriving_upload(&bucket.view, &arrival(&east, &name), name.order, None).await.unwrap();
        let uploads = async || {
            west.objects().list_arriving_uploads(&bucket.view, &VersionCursor::start()).await.unwrap().entries.len()
        };
        run_janitor(&west.cluster.replication).await.unwrap();
        assert_eq!(uploads().await, 1);
        let permit =
            west.cluster.replication.metadata().permit_deletion(super::deadline(&west.cluster.replication)).await;
        super::janitor::abort_old_uploads(&west.cluster.replication, &permit.unwrap(), &bucket, Duration::ZERO)
            .await
            .unwrap();
        assert_eq!(uploads().await, 0);
    });
}
