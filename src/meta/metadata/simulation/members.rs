//! Tests that members of shards are replaced, moved and spread over the nodes while clients write.
//!
//! A new member first receives a *copy* (snapshot) of the shard's rows, and then the log entries that follow. Once it
//! is up to date, it becomes a *voter* and counts for the majority.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::{BucketScope, CommandBody, DeleteObject, PutRegionDocument, TypedCommand};
use cairn_catalog::format::Release;
use cairn_runtime::select::select;
use cairn_runtime::sim::{SimWorld, seeds};
use cairn_runtime::{Context, OnExit, TaskHandle};
use cairn_types::planted::Bug;
use cairn_types::s3::Precondition;
use cairn_types::{KIB, MIB, NodeId, ShardId};

use super::full_disks::{arrivals, assert_arrivals_wait, fill_disk, submit_at};
use super::support::{CLUSTER, TestCluster, id, new_cluster, publish, scope, seconds, small_settings};
use crate::limits::{CATCH_UP_BURST_ENTRIES, LOG_RESERVE_BYTES, REPLACE_AFTER};
use crate::log::STRETCH_BYTES;
use crate::raft::LogIdRecord;
use crate::service::{HostCall, ServiceError};
use crate::{
    ChangeMembersCall, MemberChange, MemberError, MetadataError, NodeSettings, NodeStatus, RecoverError, Route,
    ShardStatus, VoterChange, WriterSession, add_member, create_cluster, examine_member, recover, remove_member,
    remove_member_keeping,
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

    /// Stops writing, and checks that every acknowledged key can be read. Returns the number of these keys.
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

/// Counts the shards of each node. A shard is included only if `counts` returns true.
fn count(statuses: &[NodeStatus], counts: impl Fn(&NodeStatus, &ShardStatus) -> bool) -> BTreeMap<NodeId, usize> {
    let of = |status: &NodeStatus| status.shards.iter().filter(|shard| counts(status, shard)).count();
    statuses.iter().map(|status| (status.node, of(status))).collect()
}

/// Starts `hosts` nodes, and creates a cluster on the first `founders` of them. The other nodes stay empty.
async fn cluster_with_spares(world: &SimWorld, hosts: usize, founders: usize) -> TestCluster {
    let cluster = TestCluster::vacant_with(world, hosts, small_settings()).await;
    create_cluster(&cluster.client, new_cluster(founders), cluster.deadline(60)).await.unwrap();
    cluster
}

#[test]
fn a_wiped_member_is_replaced_under_load_and_then_another_may_fail() {
    for seed in seeds(301..304) {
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
    for seed in seeds(311..314) {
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
    for seed in seeds(321..326) {
        SimWorld::run(seed, |world| async move {
            let mut cluster = cluster_with_spares(&world, 4, 3).await;
            let session = cluster.session().await;
            let bucket = cluster.bucket(&session, "first").await;
            cluster.put(&session, bucket, "a", "kept").await.unwrap();
            let shard = cluster.shard_of(bucket).await;
            add_member(&cluster.client, id(3), cluster.deadline(60)).await.unwrap();
            let leader = begin_change(&mut cluster, shard).await;
            assert!(is_joint(&cluster, shard).await, "the killed leader should leave an unfinished change");
            cluster.sleep(seconds(60)).await;
            assert!(!is_joint(&cluster, shard).await, "the change of voters is unfinished");
            assert_eq!(cluster.get(bucket, "a").await.unwrap(), "kept");
            cluster.boot(leader).await;
            wait_for_voters(&cluster).await;
        });
    }
}

#[test]
fn a_joint_configuration_that_is_left_unfinished_is_found() {
    let test = a_voter_change_is_finished_after_the_leader_is_killed_halfway;
    Bug::JointConfigurationKept.assert_found_by(test, "the change of voters is unfinished");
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
        // The cluster spreads its members at the same time, and may just have deleted the copy on the new node.
        cluster.sleep(std::time::Duration::from_millis(50)).await;
        if !cluster.node(new.0 as usize - 1).status().shards.iter().any(|status| status.shard == shard) {
            continue;
        }
        let stays = from.iter().copied().find(|node| *node != id(leader));
        let to: Vec<NodeId> = [id(leader), new].into_iter().chain(stays).collect();
        let voters = VoterChange { from, to, ..VoterChange::default() };
        // A voter change takes two log entries. Drop the call after the first one is written.
        let call = service.change_members(change(MemberChange::SetVoters(voters)), cluster.deadline(5));
        let has_begun = async {
            while !is_joint(cluster, shard).await {
                cluster.sleep(std::time::Duration::from_micros(100)).await;
            }
        };
        select(call, has_begun).await;
        cluster.sleep(std::time::Duration::from_millis(5)).await;
        if is_joint(cluster, shard).await {
            cluster.crash(leader).await;
            return leader;
        }
        cluster.sleep(seconds(1)).await;
    }
}

/// Creates a cluster of two nodes and starts writing to it. Then adds a third node, which has a slow network link.
async fn begin_slow_copy(world: &SimWorld) -> (TestCluster, Load) {
    begin_slow_copy_with(world, small_settings()).await
}

async fn begin_slow_copy_with(world: &SimWorld, settings: NodeSettings) -> (TestCluster, Load) {
    // Every second, the node flushes its rows and deletes all log entries that it no longer needs.
    let settings = NodeSettings { entries_kept: 0, flush_interval: seconds(1), ..settings };
    let cluster = TestCluster::vacant_with(world, 3, settings).await;
    create_cluster(&cluster.client, new_cluster(2), cluster.deadline(60)).await.unwrap();
    let load = Load::start(&cluster).await;
    let session = cluster.session().await;
    let body = "x".repeat(600 * KIB as usize);
    for number in 0..50 {
        cluster.put(&session, load.bucket, &format!("large{number}"), &body).await.unwrap();
    }
    // With this latency, sending the snapshot takes 30 calls of 200 ms each.
    let latency = std::time::Duration::from_millis(100)..std::time::Duration::from_millis(101);
    for place in 0..2 {
        let (from, to) = (cluster.hosts[place].address(), cluster.hosts[2].address());
        world.net().set_link_latency(from, to, latency.clone());
        world.net().set_link_latency(to, from, latency.clone());
    }
    add_member(&cluster.client, id(2), cluster.deadline(60)).await.unwrap();
    (cluster, load)
}

/// Waits until the member of `shard` on host number `place` has a status for which `is_so` returns true.
async fn wait_for_member(
    cluster: &TestCluster,
    place: usize,
    shard: ShardId,
    is_so: impl Fn(&ShardStatus) -> bool,
) -> ShardStatus {
    let deadline = cluster.deadline(60);
    loop {
        let mut members = cluster.node(place).status().shards.into_iter();
        if let Some(member) = members.find(|member| member.shard == shard && is_so(member)) {
            return member;
        }
        assert!(Context::current().clock.now() < deadline, "{:?}", cluster.node(place).status());
        cluster.sleep(std::time::Duration::from_millis(20)).await;
    }
}

/// Waits until the leader of `shard` has begun to send its rows.
async fn wait_for_copy(cluster: &TestCluster, shard: ShardId) {
    let leader = cluster.node(cluster.leader(shard).await).member(shard);
    while leader.copies.oldest(Context::current().clock.now()).is_none() {
        cluster.sleep(std::time::Duration::from_millis(20)).await;
    }
}

/// Waits until the third node has installed the snapshot of `shard`. Then asserts that the leader's log still has all
/// entries that follow the snapshot.
async fn assert_log_outlasts_copy(cluster: &TestCluster, shard: ShardId) {
    let copied = wait_for_member(cluster, 2, shard, |member| member.applied.0 > 0).await.applied;
    let leader = wait_for_member(cluster, cluster.leader(shard).await, shard, |_| true).await;
    assert!(copied < leader.last, "nothing was written during the copy");
    assert!(leader.purged <= copied, "the log was cut during the copy");
}

#[test]
fn a_member_catches_up_under_load_although_the_log_is_cut_faster_than_rows_are_copied() {
    for seed in seeds(351..354) {
        SimWorld::run(seed, |world| async move {
            let (cluster, load) = begin_slow_copy(&world).await;
            let added = Context::current().clock.now();
            assert_log_outlasts_copy(&cluster, cluster.shard_of(load.bucket).await).await;
            wait_for_voters(&cluster).await;
            assert!(Context::current().clock.now() < added + seconds(60), "the copy took too long");
            load.finish(&cluster).await;
        });
    }
}

#[test]
fn a_log_that_is_cut_while_a_member_still_copies_is_found() {
    let test = a_member_catches_up_under_load_although_the_log_is_cut_faster_than_rows_are_copied;
    Bug::LogCutDuringCopy.assert_found_by(test, "the log was cut during the copy");
}

#[test]
fn a_leader_that_runs_short_of_space_slows_writers_and_keeps_the_log_for_a_copy() {
    SimWorld::run(361, |world| async move {
        let (cluster, load) = begin_slow_copy(&world).await;
        let (session, shard) = (cluster.session().await, cluster.shard_of(load.bucket).await);
        wait_for_member(&cluster, 2, shard, |_| true).await;
        cluster.sleep(seconds(1)).await;
        fill_disk(&cluster, cluster.leader(shard).await, LOG_RESERVE_BYTES * 2 / 3).await;
        let body = publish(load.bucket, "more", "x", Precondition::default());
        let refused = session.submit(Route::Shard(shard), body, cluster.deadline(1)).await;
        assert_eq!(refused, Err(MetadataError::Busy { shard }));
        assert_log_outlasts_copy(&cluster, shard).await;
        wait_for_voters(&cluster).await;
        load.finish(&cluster).await;
    });
}

#[test]
fn writes_go_on_during_a_copy_although_their_entries_do_not_fit_into_memory() {
    SimWorld::run(364, |world| async move {
        // The budget is enough for 100 entries, even without their commands.
        let budget = 20_000;
        let settings = NodeSettings { log_bytes_before_flush: budget, ..small_settings() };
        let (cluster, load) = begin_slow_copy_with(&world, settings).await;
        let (session, shard) = (cluster.session().await, cluster.shard_of(load.bucket).await);
        wait_for_copy(&cluster, shard).await;
        for number in 0..300 {
            let body = publish(load.bucket, &format!("more{number}"), "x", Precondition::default());
            session.submit(Route::Shard(shard), body, cluster.deadline(1)).await.unwrap();
        }
        let leader = cluster.leader(shard).await;
        while cluster.node(leader).log_bytes() > budget {
            cluster.sleep(std::time::Duration::from_millis(20)).await;
        }
        assert_eq!(wait_for_member(&cluster, 2, shard, |_| true).await.applied.0, 0, "the copy ended too early");
        assert_log_outlasts_copy(&cluster, shard).await;
        wait_for_voters(&cluster).await;
        load.finish(&cluster).await;
    });
}

/// In the following tests, the index of the log has memory for only this many stretches.
const STRETCHES_IN_BUDGET: u64 = 4;

/// Returns a body that is so large that no two entries with it share a stretch.
fn stretch_body() -> String {
    "x".repeat(600 * KIB as usize)
}

/// Begins a slow copy, then writes until the index of the new log entries has used up the leader's memory. The leader
/// must keep these entries until the copy ends.
async fn fill_memory_during_copy(world: &SimWorld) -> (TestCluster, Load, WriterSession) {
    let settings = NodeSettings { log_bytes_before_flush: STRETCHES_IN_BUDGET * STRETCH_BYTES, ..small_settings() };
    let (cluster, load) = begin_slow_copy_with(world, settings).await;
    let (session, shard) = (cluster.session().await, cluster.shard_of(load.bucket).await);
    wait_for_copy(&cluster, shard).await;
    let leader = cluster.leader(shard).await;
    for _ in 0..=2 * STRETCHES_IN_BUDGET {
        cluster.node(leader).fold_log();
        let body = publish(load.bucket, "more", &stretch_body(), Precondition::default());
        if let Err(error) = submit_at(&cluster, leader, shard, body.into_body()).await {
            assert_eq!(error, ServiceError::Busy);
            return (cluster, load, session);
        }
    }
    panic!("the log has outgrown its memory, and writers go on");
}

async fn delete(cluster: &TestCluster, session: &WriterSession, bucket: BucketScope) {
    let delete = DeleteObject { scope: scope(bucket, "more"), ..DeleteObject::default() };
    let body = CommandBody::DeleteObject(Box::new(delete));
    session.submit(Route::Key(bucket.bucket, b"more"), body, cluster.deadline(1)).await.unwrap();
}

#[test]
fn a_leader_that_runs_short_of_memory_slows_writers_and_keeps_the_log_for_a_copy() {
    SimWorld::run(362, |world| async move {
        let (cluster, load, session) = fill_memory_during_copy(&world).await;
        assert_arrivals_wait(&cluster, load.bucket).await;
        delete(&cluster, &session, load.bucket).await;
        assert_log_outlasts_copy(&cluster, cluster.shard_of(load.bucket).await).await;
        wait_for_voters(&cluster).await;
        cluster.put(&session, load.bucket, "more", "x").await.unwrap();
        load.finish(&cluster).await;
    });
}

#[test]
fn a_copy_starts_again_if_deletes_alone_would_fill_the_memory_of_the_leader() {
    SimWorld::run(363, |world| async move {
        let (cluster, load, session) = fill_memory_during_copy(&world).await;
        let shard = cluster.shard_of(load.bucket).await;
        let leader = cluster.leader(shard).await;
        let before = wait_for_member(&cluster, leader, shard, |_| true).await.last;
        // Large entries of another shard lie between the deletes, so at least every second delete begins a stretch.
        let other = (1..3).map(ShardId).find(|other| *other != shard).unwrap();
        for _ in 0..3 * STRETCHES_IN_BUDGET {
            // That shard is being copied too, so the command must be one that the brakes let pass.
            let large = PutRegionDocument { document: Some(stretch_body().into()), ..PutRegionDocument::default() };
            submit_at(&cluster, cluster.leader(other).await, other, large.into_body()).await.unwrap();
            delete(&cluster, &session, load.bucket).await;
        }
        let is_purged = |leader: &ShardStatus| leader.purged >= before;
        wait_for_member(&cluster, leader, shard, is_purged).await;
        assert_eq!(wait_for_member(&cluster, 2, shard, |_| true).await.applied.0, 0, "the copy ended too early");
        wait_for_voters(&cluster).await;
        load.finish(&cluster).await;
    });
}

#[test]
fn arrivals_wait_for_a_member_that_catches_up_too_slowly() {
    SimWorld::run(365, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let bucket = cluster.bucket(&cluster.session().await, "first").await;
        let shard = cluster.shard_of(bucket).await;
        // Imitate a member that has just received the rows.
        let member = cluster.node(0).member(shard);
        let (rows, now) = (member.log.last().unwrap(), Context::current().clock.now());
        member.copies.begin(id(1), rows, now);
        member.copies.rows_sent(id(1), rows.index(), now);
        let [body, ..] = arrivals(bucket);
        let arrive = || submit_at(&cluster, 0, shard, body.clone());
        for _ in 0..CATCH_UP_BURST_ENTRIES / 500 {
            futures::future::try_join_all((0..500).map(|_| arrive())).await.unwrap();
        }
        let _ = arrive().await;
        assert_arrivals_wait(&cluster, bucket).await;

        let last = member.log.last().unwrap().index();
        member.copies.entries_sent(id(1), rows.index() + 100, last, Context::current().clock.now());
        arrive().await.unwrap();
    });
}

#[test]
fn a_removed_node_that_returns_after_its_peers_have_left_drops_its_copies_and_can_be_added_again() {
    SimWorld::run(371, |world| async move {
        let mut cluster = cluster_with_spares(&world, 6, 3).await;
        for old in 0..3 {
            cluster.crash(old).await;
            while add_member(&cluster.client, id(old + 3), cluster.deadline(60)).await.is_err() {}
            remove_member(&cluster.client, id(old), cluster.deadline(300)).await.unwrap();
            wait_for_voters(&cluster).await;
        }
        cluster.boot(0).await;
        cluster.sleep(seconds(60)).await;
        assert_eq!(cluster.node(0).status().hosted, []);
        add_member(&cluster.client, id(0), cluster.deadline(60)).await.unwrap();
        cluster.sleep(seconds(120)).await;
        assert_eq!(cluster.node(0).status().shards.len(), 2, "nine members on four nodes");
    });
}

#[test]
fn five_nodes_share_nine_shards_evenly() {
    for seed in seeds(331..333) {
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

#[test]
fn a_node_is_not_removed_while_one_of_the_two_others_is_down() {
    SimWorld::run(342, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.crash(2).await;
        let refused = remove_member(&cluster.client, id(1), cluster.deadline(60)).await.unwrap_err();
        assert_eq!(refused.to_string(), "shard 0 would be left with too few voters: add a node first");
        assert_eq!(cluster.client.refresh_shard_map(cluster.deadline(60)).await.unwrap().hosts.len(), 3);
    });
}

#[test]
fn the_only_member_moves_to_another_node_where_one_voter_is_allowed() {
    SimWorld::run(381, |world| async move {
        let mut cluster = cluster_with_spares(&world, 2, 1).await;
        let load = Load::start(&cluster).await;
        cluster.nodes.iter().flatten().for_each(|node| node.set_server_shape(crate::ShardShape::Single));
        add_member(&cluster.client, id(1), cluster.deadline(60)).await.unwrap();
        remove_member_keeping(&cluster.client, id(0), 1, cluster.deadline(120)).await.unwrap();
        cluster.crash(0).await;
        assert!(load.finish(&cluster).await > 0);
    });
}

#[test]
fn a_voter_starts_although_both_other_voters_were_replaced_while_it_was_away() {
    SimWorld::run(382, |world| async move {
        let mut cluster = cluster_with_spares(&world, 5, 3).await;
        cluster.sleep(seconds(5)).await;
        cluster.crash(0).await;
        for old in 1..3 {
            while add_member(&cluster.client, id(old + 2), cluster.deadline(60)).await.is_err() {}
            remove_member(&cluster.client, id(old), cluster.deadline(120)).await.unwrap();
            cluster.crash(old).await;
        }
        cluster.boot(0).await;
        cluster.node(0).started(cluster.deadline(60)).await.unwrap();
        wait_for_voters(&cluster).await;
    });
}

#[test]
fn a_voter_with_a_full_device_is_lacking_until_it_has_room_again() {
    SimWorld::run(383, |world| async move {
        let settings = NodeSettings { log_reserve_bytes: 32 * MIB, ..small_settings() };
        let cluster = TestCluster::created_with(&world, 3, settings).await;
        wait_for_voters(&cluster).await;
        let leader = cluster.leader(ShardId::ROOT).await;
        let full = (leader + 1) % 3;
        fill_disk(&cluster, full, 4 * MIB).await;
        cluster.sleep(seconds(7)).await;
        let lacks = cluster.node(leader).health_board().lacking_voters().unwrap();
        assert_eq!(lacks.iter().map(|lack| lack.live).collect::<Vec<_>>(), [Some(2); 3]);
        cluster.hosts[full].disk("meta").set_capacity(1 << 40);
        wait_for_voters(&cluster).await;
    });
}

/// Makes a cluster whose fourth node hosts the root shard but was never added as a member. This happens if the node's
/// answer to the leader's `HostCall` is lost.
async fn cluster_with_an_empty_copy(world: &SimWorld) -> TestCluster {
    let cluster = cluster_with_spares(world, 4, 3).await;
    let service = cluster.node(3).service();
    let join = crate::JoinClusterCall { cluster: CLUSTER, node: id(3), ..crate::JoinClusterCall::default() };
    service.join(join, cluster.deadline(5)).await.unwrap();
    cluster.node(3).started(cluster.deadline(5)).await.unwrap();
    let root = wait_for_member(&cluster, cluster.leader(ShardId::ROOT).await, ShardId::ROOT, |_| true).await;
    let at = Some(LogIdRecord { term: root.term, index_plus_1: root.applied.0 + 1 });
    let call =
        HostCall { cluster: CLUSTER, recipient: id(3), shard: ShardId::ROOT, is_host: true, at, ..HostCall::default() };
    service.host(call, cluster.deadline(5)).await.unwrap();
    cluster
}

#[test]
fn a_node_that_took_a_shard_on_and_was_never_added_gives_it_up() {
    SimWorld::run(384, |world| async move {
        let cluster = cluster_with_an_empty_copy(&world).await;
        cluster.sleep(seconds(30)).await;
        assert_eq!(cluster.node(3).status().hosted, []);
    });
}

#[test]
fn a_member_that_has_not_copied_its_rows_is_not_recovered() {
    SimWorld::run(385, |world| async move {
        let mut cluster = cluster_with_an_empty_copy(&world).await;
        cluster.crash(3).await;
        let host = &cluster.hosts[3];
        let context = host.restart();
        let stopped = examine_member(&context, host.disk("meta").mount()).await.unwrap().unwrap();
        assert_eq!((stopped.identity.shards.len(), stopped.copied.len()), (1, 0));
        let refused = recover(&context, host.disk("meta").mount(), host.kv("meta").mount(), Release::Current).await;
        assert!(matches!(refused, Err(RecoverError::Incomplete { .. })), "{refused:?}");
    });
}

#[test]
fn a_node_that_stops_slowly_leaves_its_successor_in_the_directory() {
    SimWorld::run(386, |world| async move {
        let cluster = cluster_with_spares(&world, 2, 1).await;
        let directory = cluster.directories[0].clone().unwrap();
        let succeed = async { directory.put(id(0), cluster.node(1).service()) };
        futures::future::join(cluster.node(0).stop(), succeed).await;
        assert!(directory.get(id(0)).is_some());
    });
}
