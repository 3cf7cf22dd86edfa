//! Tests metadata nodes under crashes, network partitions and damaged logs. `place` is the index of a node's host.

use std::sync::Arc;

use cairn_catalog::format::{CURRENT_FORMAT, Release};
use cairn_catalog::query::{GetCluster, TypedQuery};
use cairn_runtime::Context;
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_types::{Generation, ShardId};

use super::support::{TestCluster, id, seconds, small_settings};
use crate::raft::{AppendCall, LogIdRecord, SenderStart, VoteCall, VoteRecord};
use crate::{
    MetadataClient, MetadataError, MetadataNode, NodeParts, NodeSettings, Route, ServiceError, ShardStatus, StartError,
};

async fn shard_status(cluster: &TestCluster, place: usize, shard: ShardId) -> ShardStatus {
    let status = cluster.node(place).service().status(cluster.deadline(5)).await.unwrap();
    status.shards.into_iter().find(|status| status.shard == shard).unwrap_or_default()
}

#[test]
fn acknowledged_writes_survive_the_loss_of_the_leader() {
    SimWorld::run(31, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        for round in 0..3 {
            for number in 0..10 {
                cluster.put(&session, bucket, &format!("k{round}.{number}"), "kept").await.unwrap();
            }
            let leader = cluster.leader(shard).await;
            cluster.crash(leader).await;
            cluster.put(&session, bucket, &format!("k{round}.10"), "kept").await.unwrap();
            cluster.boot(leader).await;
        }
        for round in 0..3 {
            for number in 0..=10 {
                assert_eq!(cluster.get(bucket, &format!("k{round}.{number}")).await.unwrap(), "kept");
            }
        }
    });
}

#[test]
fn a_leader_without_a_majority_answers_nothing_and_the_others_go_on() {
    SimWorld::run(32, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "a", "old").await.unwrap();
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.leader(shard).await;
        let others: Vec<_> =
            (0..3).filter(|place| *place != leader).map(|place| cluster.hosts[place].address()).collect();
        let mut majority = others.clone();
        majority.push(world.node("test").unwrap().address());
        world.net().partition(&[cluster.hosts[leader].address()], &majority);
        cluster.put(&session, bucket, "a", "new").await.unwrap();
        let query = Arc::new(super::support::lookup(bucket, "a").into_query());
        let stale = cluster.node(leader).service().query(shard, query, cluster.deadline(10)).await;
        assert!(stale.is_err(), "{stale:?}");
        world.net().heal_all();
        assert_eq!(cluster.get(bucket, "a").await.unwrap(), "new");
        cluster.sleep(seconds(10)).await;
        let last = shard_status(&cluster, cluster.leader(shard).await, shard).await.applied;
        assert_eq!(shard_status(&cluster, leader, shard).await.applied, last);
    });
}

#[test]
fn a_power_cut_of_all_nodes_loses_nothing_acknowledged() {
    SimWorld::run(33, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        for number in 0..30 {
            cluster.put(&session, bucket, &format!("k{number}"), "kept").await.unwrap();
        }
        for place in 0..3 {
            cluster.crash(place).await;
        }
        for place in 0..3 {
            cluster.boot(place).await;
        }
        for number in 0..30 {
            assert_eq!(cluster.get(bucket, &format!("k{number}")).await.unwrap(), "kept");
        }
        let generation = cluster.node(0).identity().unwrap().generation;
        assert_eq!(generation.0, 2);
    });
}

#[test]
fn a_member_that_was_away_while_the_log_was_cut_catches_up() {
    SimWorld::run(34, |world| async move {
        let settings = NodeSettings { entries_kept: 0, flush_interval: seconds(2), ..small_settings() };
        let mut cluster = TestCluster::created_with(&world, 3, settings).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let away = (cluster.leader(shard).await + 1) % 3;
        cluster.crash(away).await;
        for number in 0..400 {
            cluster.put(&session, bucket, &format!("k{number}"), &"x".repeat(9_000)).await.unwrap();
        }
        cluster.sleep(seconds(10)).await;
        let leader = cluster.leader(shard).await;
        let before = shard_status(&cluster, leader, shard).await;
        assert!(before.purged.0 > 400, "{before:?}");
        cluster.boot(away).await;
        cluster.sleep(seconds(20)).await;
        let caught_up = shard_status(&cluster, away, shard).await;
        assert_eq!(caught_up.applied, shard_status(&cluster, leader, shard).await.applied);
        assert!(caught_up.purged >= before.purged, "{caught_up:?}");
        // Crash the leader, so that the member that caught up is needed for a majority.
        cluster.crash(leader).await;
        assert_eq!(cluster.get(bucket, "k0").await.unwrap().len(), 9_000);
        cluster.put(&session, bucket, "after", "all").await.unwrap();
    });
}

#[test]
fn nodes_with_empty_directories_wait_to_be_invited() {
    SimWorld::run(35, |world| async move {
        let cluster = TestCluster::vacant(&world, 3).await;
        cluster.sleep(seconds(120)).await;
        for place in 0..3 {
            assert_eq!(cluster.node(place).identity(), None);
            assert_eq!(cluster.node(place).started(cluster.deadline(1)).await, Err(StartError::NotInvited));
        }
        let asked = cluster.client.query(Route::ROOT, GetCluster, cluster.deadline(5)).await;
        assert_eq!(asked.err(), Some(MetadataError::Unavailable { shard: ShardId::ROOT }));
    });
}

#[test]
fn an_old_copy_of_a_directory_is_refused_for_good() {
    SimWorld::run(36, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.crash(0).await;
        let (disk, kv) = (cluster.hosts[0].disk("meta").fork(), cluster.hosts[0].kv("meta").fork());
        cluster.boot(0).await;
        cluster.node(0).started(cluster.deadline(60)).await.unwrap();
        cluster.crash(0).await;
        for _ in 0..2 {
            let copy = start_copy(&cluster, 0, &(disk.clone(), kv.clone())).await;
            let started = copy.started(cluster.deadline(20)).await;
            assert!(matches!(started, Err(StartError::Quarantined(_))), "{started:?}");
            let query = Arc::new(GetCluster.into_query());
            let answer = copy.service().query(ShardId::ROOT, query, cluster.deadline(1)).await;
            assert_eq!(answer.err(), Some(ServiceError::Quarantined));
            copy.stop().await;
            disk.unmount();
            kv.crash(cairn_runtime::sim::KvCrash::KeepUnflushed);
        }
    });
}

/// Starts a node on the host at `place`, with a copy of its directory.
async fn start_copy(cluster: &TestCluster, place: usize, (disk, kv): &(SimDisk, SimKv)) -> MetadataNode {
    let context = cluster.hosts[place].restart();
    let directory = cluster.client.directory().clone();
    let parts = NodeParts { context, disk: disk.mount(), kv: kv.mount(), directory };
    MetadataNode::open(parts, small_settings()).await.unwrap()
}

#[test]
fn a_snapshot_of_a_running_node_is_refused_also_after_its_peers_have_restarted() {
    SimWorld::run(38, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.client.require_release(Release::Current.info(), cluster.deadline(60)).await.unwrap();
        let map = cluster.client.shard_map(cluster.deadline(60)).await.unwrap();
        cluster.client.raise_format(&map, CURRENT_FORMAT, cluster.deadline(60)).await.unwrap();
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let snapshot = (cluster.hosts[0].disk("meta").fork(), cluster.hosts[0].kv("meta").fork());
        cluster.put(&session, bucket, "later", "kept").await.unwrap();
        cluster.sleep(seconds(2)).await;
        // A crash is no reason for a refusal.
        for place in [1, 2] {
            cluster.reboot_with(place, small_settings()).await;
        }
        cluster.crash(0).await;
        // The peers refuse Raft's calls of the copy too, in case its hello is late.
        let start = Some(SenderStart { id: "copy".into(), ..SenderStart::default() });
        let (shard, generation) = (ShardId::ROOT, Generation(1_000));
        let call = VoteCall { shard, from: id(0), generation, recipient: id(1), start, ..VoteCall::default() };
        let answer = cluster.node(1).service().vote(call, cluster.deadline(5)).await;
        assert_eq!(answer.err(), Some(ServiceError::StaleGeneration));
        let started = start_copy(&cluster, 0, &snapshot).await.started(cluster.deadline(20)).await;
        assert!(matches!(started, Err(StartError::Quarantined(_))), "{started:?}");
        assert_eq!(cluster.get(bucket, "later").await.unwrap(), "kept");
    });
}

#[test]
fn no_task_delays_the_stop_of_a_node() {
    SimWorld::run(40, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let latest = cluster.deadline(1);
        cluster.node(0).stop().await;
        assert!(cluster.deadline(0) < latest, "the stop has waited for a task");
    });
}

#[test]
fn a_member_keeps_its_rows_from_a_leader_that_has_lost_committed_entries() {
    SimWorld::run(39, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let follower = (cluster.leader(ShardId::ROOT).await + 1) % 3;
        cluster.sleep(seconds(2)).await;
        let member = cluster.node(follower).member(ShardId::ROOT);
        let applied = LogIdRecord::of(member.state.applied().unwrap());
        let from = id((follower + 1) % 3);
        let call = AppendCall {
            shard: ShardId::ROOT,
            from,
            generation: Generation(1_000),
            vote: VoteRecord { term: applied.term + 10, node: from, committed: true },
            previous: Some(LogIdRecord { term: applied.term + 10, ..applied }),
            recipient: id(follower),
            ..AppendCall::default()
        };
        let answer = cluster.node(follower).service().append(call, cluster.deadline(5)).await;
        assert_eq!(answer.err(), Some(ServiceError::Quarantined));
        assert!(shard_status(&cluster, follower, ShardId::ROOT).await.failure.contains("metadata recover"));
        assert_eq!(member.log.last().map(LogIdRecord::of), Some(applied));
    });
}

#[test]
fn damage_below_the_synced_end_of_the_log_quarantines_the_node() {
    SimWorld::run(37, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        for number in 0..20 {
            cluster.put(&session, bucket, &format!("k{number}"), "kept").await.unwrap();
        }
        cluster.crash(0).await;
        let disk = cluster.hosts[0].disk("meta");
        let name = disk.mount().list("log").await.unwrap().into_iter().find(|name| name.ends_with(".journal")).unwrap();
        disk.flip_bit(&format!("log/{name}"), 3 * 4_096 + 80, 3).unwrap();
        cluster.boot(0).await;
        assert!(cluster.node(0).quarantine().is_some());
        let call = crate::VoteCall { from: id(1), recipient: id(0), ..crate::VoteCall::default() };
        let vote = cluster.node(0).service().vote(call, cluster.deadline(1)).await;
        assert_eq!(vote.err(), Some(ServiceError::Quarantined));
        // The other two nodes keep serving.
        assert_eq!(cluster.get(bucket, "k7").await.unwrap(), "kept");
    });
}

#[test]
fn without_a_majority_a_call_fails_within_five_seconds_also_in_a_shard_that_was_never_asked() {
    SimWorld::run(38, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let bucket = cluster.bucket(&cluster.session().await, "first").await;
        cluster.client = MetadataClient::new(Context::current(), cluster.client.directory().clone());
        let _session = cluster.session().await;
        cluster.shard_of(bucket).await;
        cluster.crash(0).await;
        cluster.crash(1).await;
        cluster.sleep(seconds(5)).await;
        let began = world.elapsed();
        assert!(cluster.get(bucket, "a").await.is_err());
        assert!(world.elapsed() - began <= seconds(5), "{:?}", world.elapsed() - began);
    });
}

#[test]
fn every_shard_has_a_leader_within_ten_seconds_after_a_long_network_outage() {
    SimWorld::run(39, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let map = cluster.client.shard_map(cluster.deadline(5)).await.unwrap();
        for (a, b) in [(0, 1), (0, 2), (1, 2)] {
            world.net().cut(cluster.hosts[a].address(), cluster.hosts[b].address());
        }
        cluster.sleep(seconds(90)).await;
        world.net().heal_all();
        cluster.sleep(seconds(9)).await;
        let deadline = cluster.deadline(1);
        cluster.client.refresh_shard_map(deadline).await.unwrap();
        for shard in &map.shards {
            cluster.client.group_counts(shard.id, deadline).await.unwrap();
        }
    });
}
