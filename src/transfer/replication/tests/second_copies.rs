//! Every version gets a second copy again after a loss, and the claims about that copy count what it lacks.

use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{AdvanceReader, OpenGap, SetAsideChange};
use cairn_catalog::limits::SET_ASIDE_PER_READER_MAX;
use cairn_catalog::query::ListedReader;
use cairn_catalog::rows::{EncryptionMode, GapCause, ObjectMeta, RecoveryMarks, SetAsideReason, SetAsideRow};
use cairn_metadata::MetadataError;
use cairn_runtime::disk::ReadMode;
use cairn_test_cluster::key;
use cairn_types::planted::Bug;
use cairn_types::{MIB, ShardId, UnixMillis};
use futures::TryStreamExt;

use super::fakes::BLOCKED_ACL;
use super::replicator::{put_many, start_replicator, status};
use super::shipping::{get_encrypted, put_encrypted, put_in_parts};
use super::support::{Bucket, World, body, created, in_two_regions, rule_to, shared_account};
use crate::announcement::announce_now;
use crate::compare::{Comparison, ComparisonOptions, Progress, Tally, is_due, mend_route, run_janitor};
use crate::coverage::{adopting, missing_copies};
use crate::limits::OVERFLOW_PAUSE;
use crate::rules::NewRule;
use crate::ship::{ShipOutcome, Side};
use crate::site::{Announced, VersionName, announced};
use crate::status::RouteState;

const SECOND: Duration = Duration::from_secs(1);
const PLAIN: ComparisonOptions = ComparisonOptions { deep: false, repair: false, fetch_back: false };
pub(super) const DEEP: ComparisonOptions = ComparisonOptions { deep: true, repair: false, fetch_back: false };
pub(super) const DEEP_REPAIR: ComparisonOptions = ComparisonOptions { deep: true, repair: true, fetch_back: false };

pub(super) async fn compare(source: &Bucket, destination: &Bucket, options: ComparisonOptions) -> Tally {
    let mut progress = Progress::default();
    while !progress.is_done {
        let started = Comparison::start(&source.cluster.replication, &source.address, &destination.address, options);
        started.await.unwrap().unwrap().step(&mut progress).await.unwrap();
    }
    progress.tally
}

async fn obstacles(source: &Bucket, destination: &Bucket) -> Vec<String> {
    missing_copies(&compare(source, destination, PLAIN).await).into_iter().map(|missing| missing.words).collect()
}

async fn reader(bucket: &Bucket) -> (ShardId, ListedReader) {
    let readers = bucket.objects().metadata().readers_of(bucket.local().await.view.id, bucket.cluster.deadline()).await;
    readers.unwrap().pop().unwrap()
}

/// Does the same as `replication enable --existing`.
pub(super) async fn enable(source: &Bucket, destination: &Bucket) {
    let rule = NewRule { existing: true, ..rule_to(destination) };
    source.add(adopting(&source.cluster.replication, &*source.local().await, rule).await.unwrap()).await;
}

/// Replicates three versions from east to west, and removes east. Returns the buckets of west and north.
pub(super) async fn lose_east(world: &World) -> (Bucket, Bucket, Vec<VersionName>) {
    let (east, west) = world.one_way().await;
    let names = put_many(&east, 3, 5_000).await;
    let replicator = start_replicator(&world.east);
    world.wait_for(&east, RouteState::InStep).await;
    world.sleep(5 * SECOND).await;
    replicator.shutdown(5 * SECOND).await;
    let own = &world.west.replication;
    let remove = |links: &mut crate::regions::Links| {
        links.regions.clear();
        Ok::<_, MetadataError>(())
    };
    own.regions.change(own.session(), remove).await.unwrap();
    let north = world.add_north().await.bucket("photos").await;
    north.accept(&west).await;
    west.accept(&north).await;
    west.put("own", b"written in west").await;
    (west, north, names)
}

#[test]
fn the_replicas_of_a_removed_region_get_a_second_copy_and_behave_like_own_versions() {
    let test = || {
        in_two_regions(async |world| {
            world.west.raise_format().await;
            let (west, north, names) = lose_east(&world).await;
            enable(&west, &north).await;
            north.add_rule(&west).await;
            let _replicators = [&west.cluster, &north.cluster].map(start_replicator);
            world.wait_for(&west, RouteState::InStep).await;
            let found = compare(&west, &north, DEEP).await;
            assert_eq!(
                (found.is_equal(), found.skipped_replicas, obstacles(&west, &north).await),
                (true, Some(0), vec![])
            );
            assert_eq!(found.versions, 4, "the replicas have no second copy");
            assert_eq!(north.get(&names[0]).await, body(5_000, 1));

            north.tag(&names[0], "blue").await;
            west.remove(&names[1]).await;
            north.remove(&names[2]).await;
            world.wait_for(&west, RouteState::InStep).await;
            world.wait_for(&north, RouteState::InStep).await;
            assert_eq!(west.row(&names[0]).await.unwrap().meta.tags[0].1, "blue");
            assert!(north.row(&names[1]).await.is_none() && west.row(&names[2]).await.is_none());
            run_janitor(&north.cluster.replication).await.unwrap();
            assert!(compare(&west, &north, PLAIN).await.is_equal() && compare(&north, &west, PLAIN).await.is_equal());
        });
    };
    test();
    Bug::OrphanedReplicasIgnored.assert_found_by(test, "no second copy");
}

#[test]
fn replicas_that_no_rule_can_adopt_yet_are_counted_and_stop_a_handover() {
    in_two_regions(async |world| {
        let (west, north, _) = lose_east(&world).await;
        enable(&west, &north).await;
        let _replicator = start_replicator(&west.cluster);
        world.wait_for(&west, RouteState::InStep).await;
        for options in [PLAIN, DEEP] {
            let found = compare(&west, &north, options).await;
            assert_eq!((found.versions, found.skipped_replicas), (1, Some(3)));
        }
        assert!(obstacles(&west, &north).await[0].starts_with("3 replicas from other buckets"));

        world.west.raise_format().await;
        compare(&west, &north, PLAIN).await;
        assert!(status(&west).await.reason.unwrap().contains("3 replicas"));
        enable(&west, &north).await;
        world.wait_for(&west, RouteState::InStep).await;
        assert_eq!((status(&west).await.reason, compare(&west, &north, PLAIN).await.versions), (None, 4));
    });
}

/// Flips a bit at the start of each version's body on the disk. The cluster has one disk, so the body is then lost.
pub(super) async fn damage<const N: usize>(bucket: &Bucket, names: [&VersionName; N]) {
    let (view, disk) = (&bucket.local().await.view, bucket.cluster.disk.fork().mount());
    let mut segments = Vec::new();
    for name in disk.list("segments").await.unwrap() {
        let path = format!("segments/{name}");
        let file = disk.open(&path).await.unwrap();
        let length = file.len().await.unwrap().min(6 * MIB) as usize;
        segments.push((path, file.read_at(0, length, ReadMode::Cached).await.unwrap()));
    }
    for name in names {
        let stored = bucket.objects().open_stored(view, name, 0).await.unwrap();
        let start = stored.stream_stored(0..64).try_collect::<Vec<_>>().await.unwrap().concat();
        for (path, bytes) in &segments {
            if let Some(offset) = bytes.windows(64).position(|window| window[0] == start[0] && window == start) {
                bucket.cluster.disk.flip_bit(path, offset as u64, 0).unwrap();
            }
        }
    }
}

#[test]
fn a_body_that_one_side_has_lost_is_copied_from_the_other_and_only_a_deep_comparison_clears_the_finding() {
    for side in [Side::Source, Side::Destination] {
        in_two_regions(async |world| {
            world.east.raise_format().await;
            world.west.raise_format().await;
            let (east, west) = world.one_way().await;
            let parts = [body(5 * MIB as usize, 2), body(5_000, 3)];
            let plain = east.put("plain", &body(5_000, 1)).await;
            let in_parts = put_in_parts(&east, "parts", &parts).await;
            let secret = put_encrypted(&east, EncryptionMode::Managed, &body(5_000, 4)).await;
            let _replicator = start_replicator(&world.east);
            world.wait_for(&east, RouteState::InStep).await;
            let damaged = if side == Side::Source { &east } else { &west };
            damage(damaged, [&plain, &in_parts, &secret]).await;

            assert_eq!(compare(&east, &west, DEEP).await.different_bodies, 3);
            assert!(!compare(&east, &west, PLAIN).await.is_equal());
            let local = east.local().await;
            let resync = OpenGap { bucket: local.view.id, reader: local.routes[0].reader, ..OpenGap::default() };
            east.objects().metadata().open_gap(resync, east.cluster.deadline()).await.unwrap();
            world.wait_for(&east, RouteState::Differs).await;
            assert_eq!((status(&east).await.proven_equal_at_ms, obstacles(&east, &west).await.len()), (None, 1));

            let repaired = compare(&east, &west, DEEP_REPAIR).await;
            assert_eq!((repaired.repaired, repaired.is_equal()), (3, true), "{repaired:?}");
            assert!(damaged.get(&plain).await == body(5_000, 1) && damaged.get(&in_parts).await == parts.concat());
            assert!(get_encrypted(damaged, damaged, &secret).await == body(5_000, 4));
            assert_eq!((status(&east).await.state, obstacles(&east, &west).await), (RouteState::InStep, vec![]));
        });
    }
}

#[test]
fn a_body_that_can_be_read_is_not_replaced_at_the_request_of_the_source() {
    in_two_regions(async |world| {
        world.west.raise_format().await;
        let (east, west) = world.one_way().await;
        let (name, shipper) = (east.put("key", &body(5_000, 1)).await, east.shipper(&west).await);
        shipper.ship(&[created(&name)]).await.unwrap();
        let before = west.row(&name).await;
        let outcome = shipper.mend_body(&name, Side::Destination, 0).await.unwrap();
        assert_eq!((outcome, west.row(&name).await), (ShipOutcome::Delivered { bytes: 0 }, before));
    });
}

async fn heard(world: &World) -> Announced {
    announced(&world.west.replication.sites, world.east.replication.cluster).await.unwrap().unwrap()
}

#[test]
fn a_backfill_and_a_cut_feed_are_announced_until_they_are_mended() {
    let test = || {
        in_two_regions(async |world| {
            world.west.raise_format().await;
            let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
            west.accept(&east).await;
            put_many(&east, 3, 100).await;
            enable(&east, &west).await;
            announce_now(&world.east.replication, west.address.cluster).await.unwrap();
            assert!(!heard(&world).await.is_nothing_waiting(), "the backfill is not announced");
            assert_eq!(heard(&world).await.incomplete.unwrap().buckets[0].name, "photos");

            let replicator = start_replicator(&world.east);
            world.wait_for(&east, RouteState::InStep).await;
            world.sleep(10 * SECOND).await;
            assert!(heard(&world).await.is_nothing_waiting());
            replicator.shutdown(5 * SECOND).await;
            let (_, reader) = reader(&east).await;
            let cut = OpenGap { bucket: reader.bucket, reader: reader.id, cause: GapCause::Cut, ..OpenGap::default() };
            east.objects().metadata().open_gap(cut, east.cluster.deadline()).await.unwrap();
            announce_now(&world.east.replication, west.address.cluster).await.unwrap();
            assert!(heard(&world).await.incomplete.unwrap().buckets[0].cause.contains("out of space"));
        });
    };
    test();
    Bug::GapsNotAnnounced.assert_found_by(test, "not announced");
}

#[test]
fn a_region_of_format_1_cannot_say_that_nothing_is_waiting() {
    in_two_regions(async |world| {
        announce_now(&world.east.replication, world.west.replication.cluster).await.unwrap();
        let heard = heard(&world).await;
        assert_eq!((heard.is_nothing_waiting(), heard.incomplete), (false, None));
    });
}

async fn set_aside(bucket: &Bucket, names: impl Iterator<Item = String>, reason: SetAsideReason) {
    let (shard, reader) = reader(bucket).await;
    let row = SetAsideRow { reason, ..SetAsideRow::default() };
    let set_aside =
        names.map(|name| SetAsideChange { key: key(&name), row: row.clone(), ..Default::default() }).collect();
    let advance = AdvanceReader { bucket: reader.bucket, reader: reader.id, set_aside, ..AdvanceReader::default() };
    bucket.objects().metadata().advance_reader(shard, advance, bucket.cluster.deadline()).await.unwrap();
}

#[test]
fn a_full_table_of_refused_versions_stops_neither_a_comparison_nor_a_large_version() {
    in_two_regions(async |world| {
        world.east.raise_format().await;
        world.west.host.carry(shared_account());
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        west.accept(&east).await;
        let acl = Some(Bytes::from_static(BLOCKED_ACL));
        let public = ObjectMeta { owner: shared_account(), acl, ..ObjectMeta::default() };
        let refused = east.put_with(east.target("a").await, public, b"refused").await;
        let large = east.put("z", &body(3 * MIB as usize, 1)).await;
        enable(&east, &west).await;
        for first in (0..SET_ASIDE_PER_READER_MAX).step_by(1_000) {
            let names = (first..first + 1_000).map(|number| number.to_string());
            set_aside(&east, names, SetAsideReason::Failed(String::new())).await;
        }

        mend_route(&east.shipper(&west).await).await.unwrap();
        assert!(west.row(&refused).await.is_none() && west.row(&large).await.is_some());
        let (row, now) = (reader(&east).await.1.row, world.context.clock.wall());
        assert_eq!(row.gap.map(|gap| gap.cause), Some(GapCause::Overflow), "the refused version is forgotten");
        let later = UnixMillis(now.0 + OVERFLOW_PAUSE.as_millis() as u64);
        assert!(!is_due(&row, RecoveryMarks::default(), now) && is_due(&row, RecoveryMarks::default(), later));

        set_aside(&east, ["large".to_owned()].into_iter(), SetAsideReason::Slow).await;
        assert_eq!(reader(&east).await.1.row.set_aside, SET_ASIDE_PER_READER_MAX + 1);
    });
}
