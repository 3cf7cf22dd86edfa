//! Whole replicators between two simulated clusters. Times are simulated, so they are exact.

use std::time::Duration;

use cairn_catalog::command::{AddReader, ComparisonNote, Mended, NoteComparison, OpenGap, RemoveReader};
use cairn_catalog::rows::{GapCause, RecoveryMarks};
use cairn_runtime::{OnExit, Tasks};
use cairn_types::{ConfigVersion, MIB};
use futures::future::join_all;

use super::support::{Bucket, Cluster, World, body, in_two_regions, new_replicator, rule_to};
use crate::regions::Region;
use crate::replicator::add_lost_readers;
use crate::rules::{self, NewRule};
use crate::site::{VersionName, announced};
use crate::status::{RouteState, RouteStatus, route_status};

const SECOND: Duration = Duration::from_secs(1);

/// Starts a replicator. Shutting the returned tasks down stops it.
pub(super) fn start_replicator(cluster: &Cluster) -> Tasks {
    let (replicator, tasks) = (new_replicator(cluster.replication.clone()), cluster.replication.context.tasks.child());
    let own = tasks.clone();
    tasks.spawn("replicator", OnExit::Report, async move { replicator.run(&own).await });
    tasks
}

pub(super) async fn status(source: &Bucket) -> RouteStatus {
    let local = source.local().await;
    route_status(&source.cluster.replication, &local, &local.routes[0]).await.unwrap()
}

impl World {
    pub(super) async fn sleep(&self, duration: Duration) {
        self.context.clock.sleep(duration).await;
    }

    /// Waits until the route from `source` has this state. Returns the waiting time. The last status call is not
    /// counted, because it may need a round trip of its own.
    pub(super) async fn wait_for(&self, source: &Bucket, state: RouteState) -> Duration {
        let (began, mut took) = (self.context.clock.now(), Duration::ZERO);
        while status(source).await.state != state {
            assert!(self.context.clock.now() - began < 120 * SECOND, "not {state}: {:?}", status(source).await);
            self.sleep(SECOND / 20).await;
            took = self.context.clock.now() - began;
        }
        took
    }

    pub(super) async fn limit_bandwidth(&self, bytes_per_second: u64) {
        let (cluster, east) = (self.west.replication.cluster, &self.east.replication);
        let region =
            Region { name: "west".into(), cluster, bytes_per_second: Some(bytes_per_second), ..Region::default() };
        east.regions.add(east.session(), region).await.unwrap();
    }
}

pub(super) async fn put_many(bucket: &Bucket, count: usize, length: usize) -> Vec<VersionName> {
    let mut names = Vec::new();
    for number in 0..count {
        names.push(bucket.put(&format!("key {number}"), &body(length, 1)).await);
    }
    names
}

async fn assert_holds(bucket: &Bucket, names: &[VersionName]) {
    for name in names {
        assert!(bucket.row(name).await.is_some(), "{name:?} has not arrived");
    }
}

#[test]
fn an_idle_replicator_delivers_a_new_version_within_a_second_and_never_back() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        world.network.set_delay(SECOND / 20);
        let _replicators = [&world.east, &world.west].map(start_replicator);
        world.sleep(5 * SECOND).await;
        for length in [10, 100_000, 3 * MIB as usize] {
            let name = east.put("cat", &body(length, 1)).await;
            world.sleep(SECOND * 9 / 10).await;
            assert_eq!(west.get(&name).await, body(length, 1));
        }
        world.wait_for(&east, RouteState::InStep).await;
        assert_eq!(status(&west).await.versions_per_second, 0.0);
        let (client, deadline) = (world.east.replication.metadata(), world.east.deadline());
        for shard in client.data_shards(deadline).await.unwrap() {
            assert_eq!(client.news(shard, deadline).await.unwrap(), [], "the feed is trimmed");
        }
    });
}

#[test]
fn five_hundred_overwrites_a_second_keep_up_over_a_round_trip_of_100_ms() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        world.network.set_delay(SECOND / 20);
        let _replicator = start_replicator(&world.east);
        world.sleep(2 * SECOND).await;
        let overwrite = async |number: u32| {
            world.sleep(SECOND * number / 500).await;
            east.put("hot", b"body").await
        };
        let names = join_all((0..1_500).map(|number| Box::pin(overwrite(number)))).await;
        assert!(world.wait_for(&east, RouteState::InStep).await < SECOND);
        assert_eq!(west.latest(&names[0].key).await, east.latest(&names[0].key).await);
    });
}

#[test]
fn an_outage_is_shown_sets_nothing_aside_and_ends_by_itself() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let _replicator = start_replicator(&world.east);
        world.network.cut(true);
        let names = put_many(&east, 20, 100).await;
        world.sleep(60 * SECOND).await;
        let cut = status(&east).await;
        assert_eq!(
            (cut.state, cut.lag_versions, cut.lag_bytes, cut.set_aside),
            (RouteState::Unreachable, 20, 2_000, 0)
        );
        assert!(cut.lag_seconds >= 60.0 && cut.catch_up_seconds.is_none());
        world.network.cut(false);
        assert!(world.wait_for(&east, RouteState::InStep).await < 6 * SECOND);
        assert_holds(&west, &names).await;
    });
}

#[test]
fn a_dead_region_delays_no_other_destination() {
    in_two_regions(async |world| {
        let (east, _) = world.one_way().await;
        let near = world.east.bucket("near").await;
        east.add_rule(&near).await;
        world.network.set_delay(3_600 * SECOND);
        let _replicator = start_replicator(&world.east);
        let names = put_many(&east, 20, 100).await;
        world.sleep(2 * SECOND).await;
        assert_holds(&near, &names).await;
    });
}

#[test]
fn refused_versions_free_the_feed_and_arrive_once_they_are_admitted() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        east.add_rule(&west).await;
        let _replicator = start_replicator(&world.east);
        let names = put_many(&east, 5, 100).await;
        world.sleep(20 * SECOND).await;
        let refused = status(&east).await;
        assert_eq!((refused.state, refused.set_aside, refused.lag_versions), (RouteState::Failing, 5, 5));
        west.accept(&east).await;
        world.wait_for(&east, RouteState::InStep).await;
        assert_holds(&west, &names).await;
    });
}

#[test]
fn the_bandwidth_limit_holds_for_two_replicators_together() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        world.limit_bandwidth(MIB).await;
        let _replicators = [&world.east, &world.east].map(start_replicator);
        world.sleep(3 * SECOND).await;
        let began = world.context.clock.now();
        let names = put_many(&east, 30, MIB as usize).await;
        world.wait_for(&east, RouteState::InStep).await;
        // The throttle makes each batch wait for the earlier ones, so a replicator's last batch adds no waiting time.
        let seconds = (world.context.clock.now() - began).as_secs();
        assert!((25..45).contains(&seconds), "30 MiB took {seconds} s");
        assert_holds(&west, &names).await;
    });
}

#[test]
fn a_slow_large_version_delays_no_small_one_and_is_announced() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        world.limit_bandwidth(MIB).await;
        let _replicator = start_replicator(&world.east);
        let large = east.put("large", &body(20 * MIB as usize, 1)).await;
        world.sleep(6 * SECOND).await;
        let small = east.put("small", b"body").await;
        world.sleep(SECOND).await;
        assert!(west.row(&small).await.is_some() && west.row(&large).await.is_none());
        let heard = announced(&world.west.replication.sites, world.east.replication.cluster).await.unwrap().unwrap();
        assert!(heard.backlog.bytes >= 20 * MIB);
        world.wait_for(&east, RouteState::InStep).await;
        assert_holds(&west, &[large]).await;
    });
}

#[test]
fn two_replicators_ship_a_backlog_over_a_long_distance_nearly_twice_as_fast() {
    let time_of = |replicators: usize| {
        let mut took = Duration::ZERO;
        in_two_regions(async |world| {
            let (east, _) = world.one_way().await;
            let (id, deadline) = (east.local().await.view.id, || world.east.deadline());
            let pause = async |is_paused: bool| {
                let edit = |rules: &mut rules::Rules| {
                    rules.paused =
                        rules.routes().into_iter().filter(|_| is_paused).map(|route| route.destination).collect();
                    Ok(())
                };
                rules::change(east.objects().session(), id, deadline(), edit).await.unwrap();
            };
            pause(true).await;
            let _replicators: Vec<_> = (0..replicators).map(|_| start_replicator(&world.east)).collect();
            put_many(&east, 96, MIB as usize).await;
            world.sleep(3 * SECOND).await;
            assert_eq!((status(&east).await.state, status(&east).await.lag_versions), (RouteState::Paused, 96));
            world.network.set_delay(SECOND / 2);
            pause(false).await;
            took = world.wait_for(&east, RouteState::InStep).await;
        });
        took.as_secs_f64()
    };
    let (one, two) = (time_of(1), time_of(2));
    assert!(one / two > 1.4, "one replicator took {one} s, and two took {two} s");
}

#[test]
fn the_remaining_replicator_takes_over_and_a_backfill_ends_in_step() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        west.accept(&east).await;
        let old = put_many(&east, 10, 100).await;
        east.add(NewRule { existing: true, ..rule_to(&west) }).await;
        assert_eq!(status(&east).await.state, RouteState::Backfill);
        let [first, second] = [&world.east, &world.east].map(start_replicator);
        world.wait_for(&east, RouteState::InStep).await;
        first.shutdown(5 * SECOND).await;
        let new = put_many(&east, 20, 100).await;
        assert!(world.wait_for(&east, RouteState::InStep).await < 3 * SECOND);
        assert_holds(&west, &[old, new].concat()).await;
        second.shutdown(5 * SECOND).await;
        put_many(&east, 1, 100).await;
        world.wait_for(&east, RouteState::NoReplicator).await;
    });
}

#[test]
fn a_reader_whose_rule_never_came_is_removed_after_a_minute() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        let (client, view) = (world.east.replication.metadata(), east.local().await.view.clone());
        let add = AddReader {
            bucket: view.id,
            destination: west.address,
            added_under: view.config_version,
            ..AddReader::default()
        };
        client.add_reader(add, world.east.deadline()).await.unwrap();
        let _replicator = start_replicator(&world.east);
        put_many(&east, 1, 100).await;
        for (wait, readers) in [(50, 1), (25, 0)] {
            world.sleep(wait * SECOND).await;
            assert_eq!(client.readers_of(view.id, world.east.deadline()).await.unwrap().len(), readers);
        }
    });
}

#[test]
fn a_recovery_ends_the_state_in_step_before_the_comparison_begins() {
    in_two_regions(async |world| {
        let (east, _west) = world.one_way().await;
        let (client, bucket) = (world.east.replication.metadata(), east.local().await.view.id);
        let reader = async || client.readers_of(bucket, world.east.deadline()).await.unwrap().remove(0);
        assert_eq!(status(&east).await.state, RouteState::InStep);
        // If the reader's stored mark differs from the destination's mark, the destination counts as recovered.
        let marks = RecoveryMarks { source: 0, destination: 5 };
        let (note, (shard, listed)) = (ComparisonNote::Mended(Mended { marks, ..Mended::default() }), reader().await);
        let note = NoteComparison { bucket, reader: listed.id, note, ..NoteComparison::default() };
        client.note_comparison(shard, note, world.east.deadline()).await.unwrap();
        assert_eq!(status(&east).await.state, RouteState::Comparing);
        world.sleep(60 * SECOND).await;
        assert_eq!(status(&east).await.state, RouteState::NoReplicator);

        world.network.set_delay(SECOND);
        let _replicator = start_replicator(&world.east);
        let began = world.context.clock.now();
        while reader().await.1.row.gap.is_none_or(|gap| gap.cause != GapCause::Recovery) {
            assert!(world.context.clock.now() - began < 30 * SECOND, "no gap was opened");
            world.sleep(SECOND / 10).await;
        }
        world.wait_for(&east, RouteState::InStep).await;
    });
}

#[test]
fn a_destination_that_was_created_again_is_not_in_step_until_a_resync() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let _replicator = start_replicator(&world.east);
        let names = put_many(&east, 2, 100).await;
        world.wait_for(&east, RouteState::InStep).await;
        let west = west.emptied(&names).await;
        west.accept(&east).await;
        let differs = status(&east).await;
        assert!(differs.state == RouteState::Differs && differs.reason.unwrap().contains("created again"));

        let local = east.local().await;
        let (bucket, reader) = (local.view.id, local.routes[0].reader);
        let resync = OpenGap { bucket, reader, cause: GapCause::Resync, ..OpenGap::default() };
        world.east.replication.metadata().open_gap(resync, world.east.deadline()).await.unwrap();
        world.wait_for(&east, RouteState::InStep).await;
        assert_holds(&west, &names).await;
    });
}

#[test]
fn a_rule_that_has_lost_its_reader_gets_it_back() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let local = east.local().await;
        let (bucket, reader) = (local.view.id, local.routes[0].reader);
        let remove = RemoveReader { bucket, reader, unused_in: ConfigVersion(u64::MAX) };
        world.east.replication.metadata().remove_reader(remove, world.east.deadline()).await.unwrap();
        assert_eq!(status(&east).await.state, RouteState::Failing);
        add_lost_readers(&world.east.replication, None).await.unwrap();
        let _replicator = start_replicator(&world.east);
        let names = put_many(&east, 2, 100).await;
        assert!(world.wait_for(&east, RouteState::InStep).await < 5 * SECOND);
        assert_holds(&west, &names).await;
    });
}
