//! Tests that the other members continue when a member has a full disk, is broken or is slow. `place` is the index of a
//! node's host.

use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{
    ArrivalTerms, Arrive, ArrivePart, BeginArrivingUpload, BucketScope, Command, CommandBody, DeleteObject,
};
use cairn_catalog::keys::head_key;
use cairn_runtime::Context;
use cairn_runtime::kv::KvWrite;
use cairn_runtime::sim::{KvCrash, SimWorld};
use cairn_types::s3::VersionSelector;
use cairn_types::{KIB, MIB, ObjectKey, ShardId};

use super::support::{TestCluster, id, scope, seconds, small_settings};
use crate::limits::{LEADERS_SETTLE, LOG_RESERVE_BYTES};
use crate::{MetadataError, NodeSettings, Route, ServiceError, ShardStatus};

async fn shard_status(cluster: &TestCluster, place: usize, shard: ShardId) -> ShardStatus {
    let status = cluster.node(place).service().status(cluster.deadline(5)).await.unwrap();
    status.shards.into_iter().find(|status| status.shard == shard).expect("the node holds a member")
}

/// Shrinks the disk of a node until only `free` bytes are free, and gives the node time to notice.
pub(super) async fn fill_disk(cluster: &TestCluster, place: usize, free: u64) {
    let disk = cluster.hosts[place].disk("meta");
    let space = disk.mount().space().await.unwrap();
    disk.set_capacity(space.total_bytes - space.free_bytes + free);
    cluster.sleep(seconds(3)).await;
}

#[test]
fn full_disks_refuse_new_data_but_stop_no_member() {
    SimWorld::run(81, |world| async move {
        let settings = NodeSettings { log_reserve_bytes: 32 * MIB, ..small_settings() };
        let cluster = TestCluster::created_with(&world, 3, settings).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.leader(shard).await;
        let followers: Vec<usize> = (0..3).filter(|place| *place != leader).collect();
        for number in 0..20 {
            cluster.put(&session, bucket, &format!("k{number}"), "x").await.unwrap();
        }

        fill_disk(&cluster, followers[0], 0).await;
        for number in 0..200 {
            cluster.put(&session, bucket, &format!("large{number}"), &"x".repeat(20_000)).await.unwrap();
        }

        fill_disk(&cluster, followers[1], 20 * MIB).await;
        let refused = cluster.put(&session, bucket, "more", "x").await;
        assert_eq!(refused, Err(MetadataError::Busy { shard }));
        for number in 0..20 {
            let delete = DeleteObject {
                scope: scope(bucket, &format!("k{number}")),
                target: VersionSelector::default(),
                ..DeleteObject::default()
            };
            let body = CommandBody::DeleteObject(Box::new(delete));
            session.submit(Route::Key(bucket.bucket, b"k"), body, cluster.deadline(30)).await.unwrap();
        }
        for place in 0..3 {
            assert_eq!(cluster.node(place).quarantine(), None);
            assert_eq!(shard_status(&cluster, place, shard).await.failure, "");
        }

        for follower in followers {
            cluster.hosts[follower].disk("meta").set_capacity(1 << 40);
        }
        cluster.sleep(seconds(20)).await;
        cluster.put(&session, bucket, "more", "x").await.unwrap();
        cluster.sleep(seconds(10)).await;
        let applied = shard_status(&cluster, leader, shard).await.applied;
        for place in 0..3 {
            assert_eq!(shard_status(&cluster, place, shard).await.applied, applied);
        }
    });
}

/// Returns the commands by which a replica adds data.
pub(super) fn arrivals(bucket: BucketScope) -> [CommandBody; 3] {
    let terms = || ArrivalTerms { scope: scope(bucket, "k"), ..ArrivalTerms::default() };
    [
        CommandBody::Arrive(Arrive { terms: terms(), ..Default::default() }.into()),
        CommandBody::BeginArrivingUpload(BeginArrivingUpload { terms: terms(), ..Default::default() }.into()),
        CommandBody::ArrivePart(ArrivePart { terms: terms(), ..Default::default() }.into()),
    ]
}

/// Submits a command without a session, once, to the node at `place`.
pub(super) async fn submit_at(
    cluster: &TestCluster,
    place: usize,
    shard: ShardId,
    body: CommandBody,
) -> Result<(), ServiceError> {
    let command = Command { body, ..Command::default() };
    cluster.node(place).service().submit(shard, command.into(), cluster.deadline(1)).await.map(drop)
}

/// Asserts that the leader of the bucket's shard tells all arriving replicas to wait.
pub(super) async fn assert_arrivals_wait(cluster: &TestCluster, bucket: BucketScope) {
    let shard = cluster.shard_of(bucket).await;
    let leader = cluster.leader(shard).await;
    for body in arrivals(bucket) {
        assert_eq!(submit_at(cluster, leader, shard, body).await, Err(ServiceError::Busy));
    }
}

#[test]
fn replicas_are_refused_like_other_new_data_while_space_is_short() {
    SimWorld::run(82, |world| async move {
        let settings = NodeSettings { log_reserve_bytes: 32 * MIB, ..small_settings() };
        let cluster = TestCluster::created_with(&world, 1, settings).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        fill_disk(&cluster, 0, 20 * MIB).await;

        for body in arrivals(bucket) {
            let submitted = session.submit(Route::Key(bucket.bucket, b"k"), body, cluster.deadline(30)).await;
            assert_eq!(submitted.err(), Some(MetadataError::Busy { shard }));
        }
    });
}

/// Waits long enough for the leader of the root shard to rebalance the other leaders, and checks that no shard has held
/// an election meanwhile.
async fn assert_leaders_stay(cluster: &TestCluster) {
    let terms = || cluster.node(0).status().shards.iter().map(|shard| shard.term).collect::<Vec<_>>();
    let before = terms();
    cluster.sleep(2 * LEADERS_SETTLE).await;
    assert_eq!(terms(), before, "no shard should have held an election");
}

#[test]
fn a_leader_that_is_short_of_space_hands_its_shards_over_and_gets_none_back() {
    for free in [LOG_RESERVE_BYTES * 3 / 4, LOG_RESERVE_BYTES / 4] {
        for is_root in [false, true] {
            SimWorld::run(86, move |world| async move {
                let cluster = TestCluster::created(&world, 3).await;
                let bucket = cluster.bucket(&cluster.session().await, "first").await;
                let shard = if is_root { ShardId::ROOT } else { cluster.shard_of(bucket).await };
                let short = cluster.leader(shard).await;
                fill_disk(&cluster, short, free).await;
                let session = cluster.session().await;
                cluster.put(&session, bucket, "a", "written").await.unwrap();
                cluster.bucket(&session, "second").await;

                cluster.sleep(2 * LEADERS_SETTLE).await;
                assert_leaders_stay(&cluster).await;
                assert!(cluster.node(short).status().shards.iter().all(|shard| shard.leader != Some(id(short))));
            });
        }
    }
}

#[test]
fn leaders_stay_if_all_nodes_are_short_of_space() {
    SimWorld::run(87, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        for place in 0..3 {
            fill_disk(&cluster, place, LOG_RESERVE_BYTES * 3 / 4).await;
        }
        assert_leaders_stay(&cluster).await;
    });
}

#[test]
fn a_leader_that_cannot_apply_hands_over_and_counts_as_missing() {
    for is_root in [false, true] {
        SimWorld::run(88, move |world| async move {
            let cluster = TestCluster::created(&world, 3).await;
            let bucket = cluster.bucket(&cluster.session().await, "first").await;
            let shard = if is_root { ShardId::ROOT } else { cluster.shard_of(bucket).await };
            let stalled = cluster.leader(shard).await;
            cluster.hosts[stalled].kv("meta").set_full(true);
            let deadline = cluster.deadline(10);
            let noop = || CommandBody::Noop;
            while cluster.client.submit(Route::Shard(shard), noop(), deadline).await.is_err() {
                assert!(Context::current().clock.now() < deadline, "the shard answers no command");
                cluster.sleep(Duration::from_millis(100)).await;
            }

            // The other shards of the node stall too when they get an entry.
            for other in (0..3).map(ShardId) {
                let _ = cluster.client.submit(Route::Shard(other), noop(), cluster.deadline(1)).await;
            }
            cluster.sleep(2 * LEADERS_SETTLE).await;
            assert_leaders_stay(&cluster).await;
            cluster.put(&cluster.session().await, bucket, "a", "written").await.unwrap();
            assert!(shard_status(&cluster, stalled, shard).await.is_behind);
            let lacks = cluster.node(cluster.leader(ShardId::ROOT).await).health_board().lacking_voters().unwrap();
            assert!(lacks.iter().any(|lack| lack.shard == shard && lack.live == Some(2)), "{lacks:?}");

            cluster.hosts[stalled].kv("meta").set_full(false);
            cluster.sleep(seconds(5)).await;
            assert!(!shard_status(&cluster, stalled, shard).await.is_behind);
        });
    }
}

#[test]
fn leaders_stay_if_no_member_can_apply() {
    SimWorld::run(89, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        cluster.sleep(2 * LEADERS_SETTLE).await;
        cluster.hosts.iter().for_each(|host| host.kv("meta").set_full(true));
        let noop = CommandBody::Noop;
        assert!(cluster.client.submit(Route::Shard(ShardId(1)), noop, cluster.deadline(1)).await.is_err());
        assert_leaders_stay(&cluster).await;
    });
}

#[test]
fn an_engine_without_space_delays_its_shards_but_stops_none() {
    SimWorld::run(84, |world| async move {
        let settings = NodeSettings { flush_interval: seconds(2), ..small_settings() };
        let cluster = TestCluster::created_with(&world, 1, settings).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        cluster.put(&session, bucket, "a", "before").await.unwrap();
        let engine = cluster.hosts[0].kv("meta");
        engine.set_full(true);
        // Flushes fail during this time.
        cluster.sleep(seconds(10)).await;
        assert!(cluster.put(&session, bucket, "b", "meanwhile").await.is_err());
        engine.set_full(false);
        cluster.sleep(seconds(2)).await;
        cluster.put(&session, bucket, "c", "after").await.unwrap();
        for (key, text) in [("a", "before"), ("b", "meanwhile"), ("c", "after")] {
            assert_eq!(cluster.get(bucket, key).await.unwrap(), text);
        }
        cluster.sleep(seconds(10)).await;
        let status = shard_status(&cluster, 0, shard).await;
        assert_eq!((status.failure.as_str(), status.flushed), ("", status.applied));
    });
}

#[test]
fn a_command_that_cannot_be_applied_stops_its_shard_alone() {
    SimWorld::run(82, |world| async move {
        let settings = NodeSettings { flush_interval: seconds(2), entries_kept: 0, ..small_settings() };
        let mut cluster = TestCluster::created_with(&world, 1, settings).await;
        let session = cluster.session().await;
        let mut buckets = Vec::new();
        for number in 0..8 {
            let bucket = cluster.bucket(&session, &format!("bucket-{number}")).await;
            buckets.push((cluster.shard_of(bucket).await, bucket));
        }
        let (broken, bad) = buckets[0];
        let (_, good) = *buckets.iter().find(|(shard, _)| *shard != broken).expect("another shard has a bucket");
        cluster.put(&session, bad, "a", "one").await.unwrap();
        cluster.put(&session, good, "a", "one").await.unwrap();
        let key = head_key(bad.bucket, &ObjectKey::parse(b"a".to_vec()).unwrap());
        let damage = vec![KvWrite::Put(key, Bytes::from_static(b"damaged"))];
        cluster.hosts[0].kv("meta").mount().write(damage).await.unwrap();

        assert!(cluster.put(&session, bad, "a", "two").await.is_err());
        cluster.sleep(seconds(3)).await;
        assert_eq!(cluster.node(0).quarantine(), None);
        let failure = shard_status(&cluster, 0, broken).await.failure;
        assert!(failure.contains("is broken"), "{failure}");
        // The other shards continue. Old log files can still be deleted, although the broken shard has entries in them.
        for number in 0..1_500 {
            cluster.put(&session, good, &format!("k{number}"), &"x".repeat(10_000)).await.unwrap();
        }
        cluster.sleep(seconds(10)).await;
        let names = cluster.hosts[0].disk("meta").mount().list("log").await.unwrap();
        let files = names.iter().filter(|name| name.ends_with(".journal")).count();
        assert!(files <= 9, "{names:?}");

        // To free old files, the node has rewritten the broken shard's entries at the end of the log. Check that the
        // node can replay such a log after a crash.
        cluster.hosts[0].kv("meta").crash(KvCrash::KeepUnflushed);
        cluster.crash(0).await;
        cluster.boot(0).await;
        cluster.node(0).started(cluster.deadline(30)).await.unwrap();
        assert_eq!(cluster.get(good, "a").await.unwrap(), "one");
        assert_eq!(cluster.node(0).quarantine(), None);
    });
}

#[test]
fn a_member_that_always_lags_does_not_fill_the_memory_of_the_leader() {
    SimWorld::run(83, |world| async move {
        let settings =
            NodeSettings { log_file_bytes: 16 * MIB, log_bytes_before_flush: 4 * MIB, ..NodeSettings::default() };
        let cluster = TestCluster::created_with(&world, 3, settings).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.leader(shard).await;
        let slow = (leader + 1) % 3;
        let (from, to) = (cluster.hosts[leader].address(), cluster.hosts[slow].address());
        let latency = Duration::from_millis(100)..Duration::from_millis(110);
        world.net().set_link_latency(from, to, latency);
        let body = "x".repeat(600 * KIB as usize);
        for number in 0..120 {
            cluster.put(&session, bucket, &format!("k{}", number % 4), &body).await.unwrap();
            cluster.sleep(Duration::from_millis(40)).await;
            let bytes = cluster.node(leader).log_bytes();
            assert!(bytes < 24 * MIB, "the log takes {bytes} bytes after {number} commands");
        }
        assert_eq!(cluster.leader(shard).await, leader, "the leader should not have changed");
    });
}

#[test]
fn a_member_behind_a_slow_link_receives_large_entries() {
    SimWorld::run(85, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.leader(shard).await;
        let slow = (leader + 1) % 3;
        // A simulated stream has at most 256 KiB in transit. With this latency, sending the entry takes 600 ms, which
        // is longer than the time limit for a heartbeat.
        let (from, to) = (cluster.hosts[leader].address(), cluster.hosts[slow].address());
        world.net().set_link_latency(from, to, Duration::from_millis(150)..Duration::from_millis(151));
        cluster.put(&session, bucket, "large", &"x".repeat(900 * KIB as usize)).await.unwrap();
        let written = shard_status(&cluster, leader, shard).await.last;
        cluster.sleep(seconds(5)).await;
        let members = shard_status(&cluster, leader, shard).await.members;
        assert!(members.iter().any(|member| member.node == id(slow) && member.matched >= written), "{members:?}");
    });
}

#[test]
fn a_log_that_is_briefly_without_space_or_descriptors_stops_no_shard() {
    SimWorld::run(90, |world| async move {
        let cluster = TestCluster::created_with(&world, 1, small_settings()).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let disk = cluster.hosts[0].disk("meta");
        disk.set_copy_on_write();
        disk.fail_creations(2);
        for number in 0..120 {
            cluster.put(&session, bucket, &format!("k{number}"), &"x".repeat(10_000)).await.unwrap();
        }
        // The command reaches the log before the node has noticed the full device.
        disk.set_capacity(0);
        let free_again = async {
            cluster.sleep(seconds(2)).await;
            disk.set_capacity(1 << 40);
        };
        let _ = futures::join!(cluster.put(&session, bucket, "b", "meanwhile"), free_again);
        cluster.sleep(seconds(3)).await;
        cluster.put(&session, bucket, "c", "after").await.unwrap();
        assert_eq!(cluster.node(0).quarantine(), None);
        assert!(cluster.node(0).status().shards.iter().all(|shard| shard.failure.is_empty()));
    });
}
