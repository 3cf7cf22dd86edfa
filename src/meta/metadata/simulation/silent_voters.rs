//! Tests that no shard comes to depend on a member that does not answer.

use cairn_catalog::command::CommandBody;
use cairn_catalog::keys::head_key;
use cairn_runtime::kv::KvWrite;
use cairn_runtime::sim::SimWorld;
use cairn_types::planted::Bug;
use cairn_types::{ObjectKey, ShardId};

use super::support::{TestCluster, id, seconds};
use crate::{ChangeMembersCall, MemberChange, MemberError, Route, ServiceError, VoterChange, remove_member};

async fn assert_shards_commit(cluster: &TestCluster) {
    for shard in (0..3).map(ShardId) {
        let committed = cluster.client.submit(Route::Shard(shard), CommandBody::Noop, cluster.deadline(20)).await;
        assert!(committed.is_ok(), "shard {shard} has stopped although two of its three nodes run: {committed:?}");
    }
}

/// The node leads some shards and follows in others. In both roles it sees no sign of its lag.
#[test]
fn a_node_that_its_peers_cannot_reach_says_that_it_is_cut_off() {
    SimWorld::run(390, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        cluster.sleep(seconds(30)).await;
        let cut_off = |place| cluster.node(place).status().shards.iter().filter(|shard| shard.is_cut_off).count();
        let addresses: Vec<_> = cluster.hosts.iter().map(|host| host.address()).collect();
        for place in 0..3 {
            let others: Vec<_> = addresses.iter().copied().filter(|other| *other != addresses[place]).collect();
            world.net().partition(&[addresses[place]], &others);
            cluster.sleep(seconds(15)).await;
            assert_eq!([0, 1, 2].map(cut_off), [0, 1, 2].map(|one| if one == place { 3 } else { 0 }));
            world.net().heal_all();
            cluster.sleep(seconds(20)).await;
            assert_eq!([0, 1, 2].map(cut_off), [0; 3]);
        }
    });
}

#[test]
fn shards_go_on_if_a_node_dies_just_after_another_was_removed() {
    SimWorld::run(391, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.sleep(seconds(10)).await;
        let leader = cluster.leader(ShardId::ROOT).await;
        let (removed, dead) = ((leader + 1) % 3, (leader + 2) % 3);
        let begun = remove_member(&cluster.client, id(removed), cluster.deadline(1)).await;
        assert!(matches!(begun, Err(MemberError::Unfinished { .. })), "{begun:?}");
        cluster.crash(dead).await;
        cluster.sleep(seconds(20)).await;
        assert_shards_commit(&cluster).await;

        cluster.boot(dead).await;
        cluster.node(dead).started(cluster.deadline(60)).await.unwrap();
        remove_member(&cluster.client, id(removed), cluster.deadline(60)).await.unwrap();
    });
}

#[test]
fn a_shard_that_shrinks_onto_a_dead_node_is_found() {
    let test = shards_go_on_if_a_node_dies_just_after_another_was_removed;
    Bug::SilentVotersTrusted.assert_found_by(test, "has stopped although two of its three nodes run");
}

#[test]
fn a_leader_refuses_a_step_onto_a_node_that_died_after_the_step_was_planned() {
    SimWorld::run(392, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.sleep(seconds(5)).await;
        let shard = ShardId(1);
        let leader = cluster.leader(shard).await;
        let dead = (leader + 1) % 3;
        cluster.crash(dead).await;
        let (from, to) = ((0..3).map(id).collect(), vec![id(leader), id(dead)]);
        let shrink = MemberChange::SetVoters(VoterChange { from, to, ..VoterChange::default() });
        for change in [shrink, MemberChange::Lead(id(dead))] {
            let call = ChangeMembersCall { shard, change, ..ChangeMembersCall::default() };
            let answer = cluster.node(leader).service().change_members(call, cluster.deadline(5)).await;
            assert_eq!(answer, Err(ServiceError::Busy));
        }
        assert_shards_commit(&cluster).await;
    });
}

#[test]
fn a_node_is_not_removed_while_a_shard_has_stopped_on_one_of_the_two_others() {
    SimWorld::run(393, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.leader(shard).await;
        let (broken, removed) = ((leader + 1) % 3, (leader + 2) % 3);
        let key = head_key(bucket.bucket, &ObjectKey::parse(b"a".to_vec()).unwrap());
        cluster.hosts[broken].kv("meta").mount().write(vec![KvWrite::Put(key, "damaged".into())]).await.unwrap();
        cluster.put(&session, bucket, "a", "stops one member").await.unwrap();
        cluster.sleep(seconds(3)).await;
        let refused = remove_member(&cluster.client, id(removed), cluster.deadline(20)).await;
        assert!(matches!(refused, Err(MemberError::LastVoters { shard: named }) if named == shard), "{refused:?}");
    });
}
