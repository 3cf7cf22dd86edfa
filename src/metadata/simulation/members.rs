//! Members of shards are replaced, moved and spread while clients write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::{BucketScope, Precondition};
use cairn_runtime::sim::SimWorld;
use cairn_runtime::{Context, OnExit, TaskHandle};
use cairn_types::{KIB, NodeId, ShardId};

use super::support::{TestCluster, id, new_cluster, publish, seconds, small_settings};
use crate::limits::REPLACE_AFTER;
use crate::{
    ChangeMembersCall, MemberChange, MemberError, NodeSettings, NodeStatus, Route, VoterChange, WriterSession,
    add_member, create_cluster, remove_member,
};

/// Writes one key after the other until it is stopped.
struct Load {
    bucket: BucketScope,
    is_over: Arc<AtomicBool>,
    writer: TaskHandle<Vec<String>>,
}

impl Load {
    async fn start(cluster: &TestCluster) -> Self {
        let session = Arc::new(cluster.session().await);
        let bucket = cluster.bucket(&session, "load").await;
        let is_over = Arc::new(AtomicBool::new(false));
        let writer = write_until(session, bucket, Arc::clone(&is_over));
        Self { bucket, is_over, writer: Context::current().tasks.spawn("load", OnExit::Ignore, writer) }
    }

    /// Stops writing, and checks that every acknowledged key can be read. Returns their number.
    async fn finish(self, cluster: &TestCluster) -> usize {
        self.is_over.store(true, Ordering::Relaxed);
        let written = self.writer.await.expect("the writer ends");
        for key in &written {
            assert_eq!(cluster.get(self.bucket, key).await.unwrap().len(), BODY_BYTES, "{key}");
        }
        written.len()
    }
}

const BODY_BYTES: usize = 2_000;

async fn write_until(session: Arc<WriterSession>, bucket: BucketScope, is_over: Arc<AtomicBool>) -> Vec<String> {
    let clock = Context::current().clock;
    let (mut written, mut number) = (Vec::new(), 0);
    while !is_over.load(Ordering::Relaxed) {
        let key = format!("k{number}");
        let body = publish(bucket, &key, &"x".repeat(BODY_BYTES), Precondition::default());
        let deadline = clock.now() + seconds(10);
        if session.submit(Route::Key(bucket.bucket, key.as_bytes()), body, deadline).await.is_ok() {
            written.push(key);
        }
        number += 1;
        clock.sleep(std::time::Duration::from_millis(50)).await;
    }
    written
}

async fn statuses(cluster: &TestCluster) -> Vec<NodeStatus> {
    let mut statuses = Vec::new();
    for node in cluster.nodes.iter().flatten() {
        statuses.push(node.service().status(cluster.deadline(5)).await.unwrap());
    }
    statuses
}

/// Waits until the root's leader finds three live voters in each shard.
async fn wait_for_voters(cluster: &TestCluster) {
    for _ in 0..600 {
        let mut nodes = cluster.nodes.iter().flatten();
        if nodes.any(|node| node.health_board().lacking_voters().is_some_and(|lacks| lacks.is_empty())) {
            return;
        }
        cluster.sleep(seconds(1)).await;
    }
    panic!("shards lack voters for ten minutes: {:#?}", statuses(cluster).await);
}

/// Counts, for each node, how many of its shards satisfy `counts`.
fn count(
    statuses: &[NodeStatus],
    counts: impl Fn(&NodeStatus, &crate::ShardStatus) -> bool,
) -> BTreeMap<NodeId, usize> {
    let of = |status: &NodeStatus| status.shards.iter().filter(|shard| counts(status, shard)).count();
    statuses.iter().map(|status| (status.node, of(status))).collect()
}

/// Starts `hosts` nodes and creates a cluster on the first `founders` of them.
async fn cluster_with_spares(world: &SimWorld, hosts: usize, founders: usize) -> TestCluster {
    let cluster = TestCluster::vacant_with(world, hosts, small_settings()).await;
    create_cluster(&cluster.client, new_cluster(founders), cluster.deadline(60)).await.unwrap();
    cluster
}

#[test]
fn a_wiped_member_is_replaced_under_load_and_then_another_may_fail() {
    for seed in 301..304 {
        SimWorld::run(seed, |world| async move {
            let mut cluster = TestCluster::created(&world, 3).await;
            let load = Load::start(&cluster).await;
            cluster.sleep(seconds(20)).await;
            cluster.crash(2).await;
            cluster.hosts[2].disk("meta").wipe();
            cluster.hosts[2].kv("meta").wipe();
            cluster.boot(2).await;
            let new = NodeId(13);
            let service = cluster.client.directory().get(id(2)).unwrap();
            cluster.client.directory().remove(id(2));
            cluster.client.directory().put(new, service);
            cluster.rename(2, new);
            add_member(&cluster.client, new, cluster.deadline(60)).await.unwrap();
            remove_member(&cluster.client, id(2), cluster.deadline(120)).await.unwrap();
            wait_for_voters(&cluster).await;

            cluster.crash(0).await;
            let killed = Context::current().clock.now();
            let session = cluster.session().await;
            let bucket = cluster.bucket(&session, "after").await;
            cluster.put(&session, bucket, "a", "served").await.unwrap();
            assert!(Context::current().clock.now() < killed + seconds(10));
            assert!(load.finish(&cluster).await > 200);
        });
    }
}

#[test]
fn a_voter_that_stays_away_is_replaced_by_a_free_node_and_gives_up_its_copies_when_it_returns() {
    for seed in 311..314 {
        SimWorld::run(seed, |world| async move {
            let mut cluster = cluster_with_spares(&world, 4, 3).await;
            add_member(&cluster.client, id(3), cluster.deadline(60)).await.unwrap();
            let load = Load::start(&cluster).await;
            cluster.sleep(seconds(60)).await;
            let away = (cluster.leader(ShardId::ROOT).await + 1) % 4;
            cluster.crash(away).await;
            cluster.sleep(REPLACE_AFTER / 2).await;
            let mut nodes = cluster.nodes.iter().flatten();
            let lacks = nodes.find_map(|node| node.health_board().lacking_voters()).unwrap();
            assert!(lacks.iter().any(|lack| lack.live == Some(2)), "{lacks:?}");
            wait_for_voters(&cluster).await;

            cluster.boot(away).await;
            cluster.sleep(seconds(60)).await;
            assert_eq!(cluster.node(away).quarantine(), None);
            let statuses = statuses(&cluster).await;
            let held = count(&statuses, |_, _| true);
            assert_eq!(held.values().sum::<usize>(), 9, "three copies of three shards: {held:?}");
            // Rebalancing has given the returning node new members.
            assert!(held[&id(away)] >= 2, "{held:?}");
            load.finish(&cluster).await;
        });
    }
}

#[test]
fn a_voter_change_is_finished_after_the_leader_is_killed_halfway() {
    for seed in 321..326 {
        SimWorld::run(seed, |world| async move {
            let mut cluster = cluster_with_spares(&world, 4, 3).await;
            let session = cluster.session().await;
            let bucket = cluster.bucket(&session, "first").await;
            cluster.put(&session, bucket, "a", "kept").await.unwrap();
            let shard = cluster.shard_of(bucket).await;
            add_member(&cluster.client, id(3), cluster.deadline(60)).await.unwrap();
            let leader = begin_change(&mut cluster, shard).await;
            assert!(is_joint(&cluster, shard).await, "the killed leader left an unfinished change");
            cluster.sleep(seconds(60)).await;
            assert!(!is_joint(&cluster, shard).await);
            assert_eq!(cluster.get(bucket, "a").await.unwrap(), "kept");
            cluster.boot(leader).await;
            wait_for_voters(&cluster).await;
        });
    }
}

async fn is_joint(cluster: &TestCluster, shard: ShardId) -> bool {
    let statuses = statuses(cluster).await;
    statuses.iter().flat_map(|status| &status.shards).any(|status| status.shard == shard && status.is_joint)
}

/// Kills the leader of a shard in the middle of a change of the voters; returns the index of its host.
async fn begin_change(cluster: &mut TestCluster, shard: ShardId) -> usize {
    loop {
        let leader = cluster.leader(shard).await;
        let service = cluster.node(leader).service();
        let status = service.status(cluster.deadline(5)).await.unwrap();
        let status = status.shards.into_iter().find(|status| status.shard == shard).unwrap();
        let from: Vec<NodeId> =
            status.members.iter().filter(|member| member.is_voter).map(|member| member.node).collect();
        let Some(new) = (0..4).map(id).find(|node| !from.contains(node)) else {
            // The cluster is changing the voters by itself.
            cluster.sleep(seconds(1)).await;
            continue;
        };
        let change = |change| ChangeMembersCall { shard, change, ..ChangeMembersCall::default() };
        let _ = service.change_members(change(MemberChange::Add(new)), cluster.deadline(5)).await;
        let stays = from.iter().copied().find(|node| *node != id(leader));
        let to: Vec<NodeId> = [id(leader), new].into_iter().chain(stays).collect();
        let voters = VoterChange { from, to, ..VoterChange::default() };
        // A voter change takes two log entries. This deadline ends the call before the second is written.
        let until = Context::current().clock.now() + std::time::Duration::from_micros(300);
        let _ = service.change_members(change(MemberChange::SetVoters(voters)), until).await;
        cluster.sleep(std::time::Duration::from_millis(5)).await;
        if is_joint(cluster, shard).await {
            cluster.crash(leader).await;
            return leader;
        }
        cluster.sleep(seconds(1)).await;
    }
}

#[test]
fn a_member_catches_up_under_load_although_the_log_is_cut_faster_than_rows_are_copied() {
    for seed in 351..354 {
        SimWorld::run(seed, |world| async move {
            // Every second, all flushed entries are purged from the log.
            let settings = NodeSettings { entries_kept: 0, flush_interval: seconds(1), ..small_settings() };
            let cluster = TestCluster::vacant_with(&world, 3, settings).await;
            create_cluster(&cluster.client, new_cluster(2), cluster.deadline(60)).await.unwrap();
            let load = Load::start(&cluster).await;
            let session = cluster.session().await;
            let body = "x".repeat(600 * KIB as usize);
            for number in 0..50 {
                cluster.put(&session, load.bucket, &format!("large{number}"), &body).await.unwrap();
            }
            // The copy takes 30 calls of a fifth of a second each.
            let latency = std::time::Duration::from_millis(100)..std::time::Duration::from_millis(101);
            for place in 0..2 {
                let (from, to) = (cluster.hosts[place].address(), cluster.hosts[2].address());
                world.net().set_link_latency(from, to, latency.clone());
                world.net().set_link_latency(to, from, latency.clone());
            }
            add_member(&cluster.client, id(2), cluster.deadline(60)).await.unwrap();
            let added = Context::current().clock.now();
            wait_for_voters(&cluster).await;
            assert!(Context::current().clock.now() < added + seconds(60), "the copy was not started again");
            load.finish(&cluster).await;
        });
    }
}

#[test]
fn five_nodes_share_nine_shards_evenly() {
    for seed in 331..333 {
        SimWorld::run(seed, |world| async move {
            let cluster = TestCluster::vacant_with(&world, 5, small_settings()).await;
            let new = crate::NewCluster { data_shards: 8, ..new_cluster(3) };
            create_cluster(&cluster.client, new, cluster.deadline(60)).await.unwrap();
            let load = Load::start(&cluster).await;
            for place in 3..5 {
                add_member(&cluster.client, id(place), cluster.deadline(60)).await.unwrap();
            }
            cluster.sleep(seconds(300)).await;
            let statuses = statuses(&cluster).await;
            let held = count(&statuses, |_, _| true);
            assert!(held.values().all(|held| (5..=6).contains(held)), "27 members on 5 nodes: {held:?}");
            let led = count(&statuses, |status, shard| shard.leader == Some(status.node));
            assert!(led.values().all(|led| (1..=3).contains(led)), "9 leaders on 5 nodes: {led:?}");
            assert!(statuses.iter().flat_map(|status| &status.shards).all(|shard| shard.members.len() == 3));
            load.finish(&cluster).await;
        });
    }
}

#[test]
fn a_node_is_not_removed_if_a_shard_would_be_left_with_one_voter() {
    SimWorld::run(341, |world| async move {
        let cluster = TestCluster::created(&world, 2).await;
        let refused = remove_member(&cluster.client, id(1), cluster.deadline(60)).await;
        assert!(matches!(refused, Err(MemberError::LastVoters { .. })), "{refused:?}");
    });
}
