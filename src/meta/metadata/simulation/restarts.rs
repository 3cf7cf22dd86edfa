//! Tests that clients see no pause if a node hands its shards to other leaders before it stops.

use cairn_runtime::Context;
use cairn_runtime::sim::{SimWorld, seeds};
use cairn_types::ShardId;

use super::support::{TestCluster, seconds};
use crate::limits::{ELECTION_MIN, LEADERS_SETTLE};

#[test]
fn no_write_waits_for_an_election_after_a_node_has_handed_over() {
    for seed in seeds(0..6) {
        SimWorld::run(seed, |world| async move {
            let mut cluster = TestCluster::created(&world, 3).await;
            let (session, clock) = (cluster.session().await, Context::current().clock);
            let bucket = cluster.bucket(&session, "first").await;
            // Wait until the leader of the root shard begins to rebalance the other leaders. It must not give a shard
            // to the node that is stopped below.
            cluster.sleep(LEADERS_SETTLE + seconds(10)).await;
            let leader = cluster.leader(cluster.shard_of(bucket).await).await;
            cluster.node(leader).hand_over().await;
            // End the process, which closes its connections. A power cut would leave them open, and a client would have
            // to wait for a timeout.
            cluster.nodes[leader] = None;
            cluster.hosts[leader].kill().await;
            for _ in 0..20 {
                let began = clock.now();
                cluster.put(&session, bucket, "a", "hello").await.unwrap();
                assert!(clock.now() - began < ELECTION_MIN / 2, "a write took {:?}", clock.now() - began);
                cluster.sleep(seconds(1) / 2).await;
            }
        });
    }
}

#[test]
fn a_node_has_caught_up_only_after_it_has_heard_from_the_leaders() {
    SimWorld::run(4, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let leader = cluster.leader(ShardId::ROOT).await;
        cluster.crash(leader).await;
        cluster.boot(leader).await;
        cluster.node(leader).started(cluster.deadline(5)).await.unwrap();
        assert!(!cluster.node(leader).has_caught_up());
        cluster.sleep(seconds(10)).await;
        assert!(cluster.node(leader).has_caught_up());
    });
}
