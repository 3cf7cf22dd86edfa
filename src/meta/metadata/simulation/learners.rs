//! Tests a sole voter with its learner: waiting, falling behind, returning, and continuing from either.

use std::time::Duration;

use cairn_catalog::command::BucketScope;
use cairn_catalog::format::{CURRENT_FORMAT, Release};
use cairn_runtime::Context;
use cairn_runtime::sim::{SimDisk, SimKv, SimWorld};
use cairn_types::{MIB, ShardId};
use futures::future::{join, join_all};

use super::full_disks::fill_disk;
use super::support::{TestCluster, id, new_cluster, seconds, small_settings};
use crate::limits::{LEARNER_REST, LEARNER_WAIT_MAX};
use crate::{MetadataNode, NodeParts, NodeSettings, Recovered, WriterSession, add_member, create_cluster};

const VOTER: usize = 0;
const LEARNER: usize = 1;

struct Pair {
    cluster: TestCluster,
    session: WriterSession,
    bucket: BucketScope,
    shard: ShardId,
}

impl Pair {
    /// Returns once the learner is in step.
    async fn start(world: &SimWorld) -> Self {
        let settings = NodeSettings { log_reserve_bytes: 32 * MIB, ..small_settings() };
        let cluster = TestCluster::vacant_with(world, 2, settings).await;
        create_cluster(&cluster.client, new_cluster(1), cluster.deadline(60)).await.unwrap();
        cluster.client.require_release(Release::Current.info(), cluster.deadline(60)).await.unwrap();
        let map = cluster.client.shard_map(cluster.deadline(60)).await.unwrap();
        cluster.client.raise_format(&map, CURRENT_FORMAT, cluster.deadline(60)).await.unwrap();
        add_member(&cluster.client, id(LEARNER), cluster.deadline(60)).await.unwrap();
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let shard = cluster.shard_of(bucket).await;
        let pair = Self { cluster, session, bucket, shard };
        pair.wait_until_in_step().await;
        // Let the shard map name the learner, so that clients find it after a recovery.
        pair.cluster.sleep(seconds(5)).await;
        pair
    }

    /// Returns the shards in which the voter says that its learner is in step.
    fn shards_in_step(&self) -> Vec<ShardId> {
        let shards = self.cluster.node(VOTER).status().shards.into_iter();
        shards.filter(|one| one.members.iter().any(|member| member.is_in_step)).map(|one| one.shard).collect()
    }

    fn is_in_step(&self) -> bool {
        self.shards_in_step().contains(&self.shard)
    }

    async fn wait_until_in_step(&self) {
        let deadline = self.cluster.deadline(60);
        while self.shards_in_step().len() < 3 {
            assert!(self.cluster.deadline(0) < deadline, "{:?}", self.cluster.node(VOTER).status());
            self.cluster.sleep(Duration::from_millis(10)).await;
        }
    }

    /// Writes an object, and returns how long that took.
    async fn put(&self, key: &str, text: &str) -> Duration {
        let began = self.cluster.deadline(0);
        self.cluster.put(&self.session, self.bucket, key, text).await.unwrap();
        self.cluster.deadline(0) - began
    }

    /// Waits until the client has noticed that its connections to a restarted voter are dead.
    async fn wait_until_served(&self) {
        let deadline = self.cluster.deadline(30);
        while let Err(error) = self.cluster.get(self.bucket, "key").await {
            assert!(self.cluster.deadline(0) < deadline, "{error}");
        }
    }

    fn delay_learner(&self, delay: Duration) {
        self.cluster.hosts[LEARNER].disk("meta").delay_syncs(delay);
    }

    /// Cuts the power of both hosts, and continues from the learner.
    async fn lose_voter(&mut self) -> Recovered {
        self.cluster.crash(LEARNER).await;
        self.cluster.crash(VOTER).await;
        self.delay_learner(Duration::ZERO);
        let recovered = self.cluster.recover(LEARNER).await;
        assert!(recovered.shards.iter().all(|shard| shard.was_learner && shard.lost_members == [id(VOTER)]));
        recovered
    }

    /// Starts a node on the voter's host, with a copy of its directory.
    async fn start_copy(&self, disk: &SimDisk, kv: &SimKv) -> MetadataNode {
        let context = self.cluster.hosts[VOTER].restart();
        let directory = self.cluster.client.directory().clone();
        let parts = NodeParts { context, disk: disk.mount(), kv: kv.mount(), directory };
        MetadataNode::open(parts, small_settings()).await.unwrap()
    }
}

fn lacked_entries(recovered: &Recovered) -> u64 {
    recovered.shards.iter().map(|shard| shard.lacked_entries).sum()
}

#[test]
fn the_learner_has_every_write_at_the_moment_of_its_acknowledgement() {
    for seed in 0..4 {
        SimWorld::run(seed, |world| async move {
            let mut pair = Pair::start(&world).await;
            pair.delay_learner(Duration::from_millis(300));
            let keys: Vec<String> = (0..20).map(|number| format!("k{number}")).collect();
            join_all(keys.iter().map(|key| pair.put(key, "kept"))).await;
            assert!(pair.is_in_step());
            assert_eq!(lacked_entries(&pair.lose_voter().await), 0);
            for key in &keys {
                assert_eq!(pair.cluster.get(pair.bucket, key).await.unwrap(), "kept");
            }
            pair.put("later", "new").await;
        });
    }
}

/// The collector learns of garbage through queries. A retried command gets its stored reply through the log.
#[test]
fn no_query_shows_a_change_that_the_learner_lacks() {
    SimWorld::run(5, |world| async move {
        let pair = Pair::start(&world).await;
        pair.put("key", "old").await;
        // Only the first read of a sole voter waits for the committed entries.
        assert_eq!(pair.cluster.get(pair.bucket, "key").await.unwrap(), "old");
        pair.delay_learner(seconds(1));
        let read = async {
            pair.cluster.sleep(Duration::from_millis(500)).await;
            let status = pair.cluster.node(VOTER).status();
            let shard = status.shards.iter().find(|one| one.shard == pair.shard).unwrap();
            assert!(shard.committed > shard.applied, "Raft has committed the change");
            pair.cluster.get(pair.bucket, "key").await.unwrap()
        };
        let (took, seen) = join(pair.put("key", "new"), read).await;
        assert_eq!(seen, "old");
        assert!(took >= seconds(1) && pair.is_in_step(), "{took:?}");
    });
}

#[test]
fn the_voter_goes_on_without_a_slow_full_or_dead_learner_which_returns_by_itself() {
    for trouble in ["slow", "full", "dead"] {
        SimWorld::run(6, move |world| async move {
            let mut pair = Pair::start(&world).await;
            match trouble {
                "slow" => pair.delay_learner(seconds(20)),
                "full" => fill_disk(&pair.cluster, LEARNER, MIB).await,
                _ => pair.cluster.crash(LEARNER).await,
            }
            assert!(pair.put("first", "alone").await < LEARNER_WAIT_MAX + seconds(1), "{trouble}");
            assert!(!pair.is_in_step(), "{trouble}");
            for _ in 0..15 {
                assert!(pair.put("more", "alone").await < seconds(1), "{trouble}");
                pair.cluster.sleep(seconds(1)).await;
                assert!(!pair.is_in_step(), "{trouble}");
            }
            match trouble {
                "slow" => pair.delay_learner(Duration::ZERO),
                "full" => pair.cluster.hosts[LEARNER].disk("meta").set_capacity(1 << 40),
                _ => pair.cluster.boot(LEARNER).await,
            }
            pair.wait_until_in_step().await;
            assert_eq!(lacked_entries(&pair.lose_voter().await), 0, "{trouble}");
            assert_eq!(pair.cluster.get(pair.bucket, "more").await.unwrap(), "alone");
        });
    }
}

#[test]
fn a_learner_returns_into_step_under_steady_load() {
    SimWorld::run(7, |world| async move {
        let pair = Pair::start(&world).await;
        pair.delay_learner(seconds(3));
        pair.put("key", "alone").await;
        pair.delay_learner(Duration::from_millis(100));
        let deadline = Context::current().clock.now() + 3 * LEARNER_REST;
        while !pair.is_in_step() {
            assert!(pair.cluster.deadline(0) < deadline);
            pair.put("key", "again").await;
            pair.cluster.sleep(Duration::from_millis(20)).await;
        }
    });
}

#[test]
fn a_restarted_voter_waits_for_its_learner_and_claims_nothing_for_one_that_is_behind() {
    SimWorld::run(8, |world| async move {
        let mut pair = Pair::start(&world).await;
        pair.cluster.crash(LEARNER).await;
        pair.put("key", "alone").await;
        pair.cluster.reboot_with(VOTER, small_settings()).await;
        assert_eq!(pair.shards_in_step(), []);
        pair.wait_until_served().await;
        assert_eq!(pair.cluster.get(pair.bucket, "key").await.unwrap(), "alone");
        assert_eq!(pair.shards_in_step(), []);

        pair.cluster.boot(LEARNER).await;
        pair.wait_until_in_step().await;
        pair.delay_learner(Duration::from_millis(200));
        pair.cluster.reboot_with(VOTER, small_settings()).await;
        pair.wait_until_served().await;
        pair.put("key", "after the restart").await;
        pair.lose_voter().await;
        assert_eq!(pair.cluster.get(pair.bucket, "key").await.unwrap(), "after the restart");
    });
}

#[test]
fn a_learner_that_heard_of_its_lag_reports_the_loss() {
    SimWorld::run(9, |world| async move {
        let mut pair = Pair::start(&world).await;
        pair.put("key", "old").await;
        fill_disk(&pair.cluster, LEARNER, 8 * MIB).await;
        for _ in 0..3 {
            pair.put("key", "lost").await;
        }
        pair.cluster.sleep(seconds(3)).await;
        pair.cluster.hosts[LEARNER].disk("meta").set_capacity(1 << 40);
        assert!(lacked_entries(&pair.lose_voter().await) >= 3);
        assert_eq!(pair.cluster.get(pair.bucket, "key").await.unwrap(), "old");
    });
}

#[test]
fn the_old_voter_is_refused_after_a_recovery() {
    SimWorld::run(10, |world| async move {
        let mut pair = Pair::start(&world).await;
        pair.put("key", "old").await;
        pair.lose_voter().await;
        pair.put("key", "new").await;
        pair.cluster.boot(VOTER).await;
        pair.cluster.sleep(LEARNER_WAIT_MAX / 2).await;
        assert!(pair.cluster.node(VOTER).quarantine().is_some());
        assert_eq!(pair.cluster.get(pair.bucket, "key").await.unwrap(), "new");
    });
}

#[test]
fn a_voter_that_ran_during_the_recovery_stops_as_soon_as_it_reaches_its_learner() {
    SimWorld::run(12, |world| async move {
        let mut pair = Pair::start(&world).await;
        pair.cluster.crash(LEARNER).await;
        pair.cluster.recover(LEARNER).await;
        pair.cluster.sleep(2 * LEARNER_WAIT_MAX).await;
        assert!(pair.cluster.node(VOTER).quarantine().is_some());
    });
}

#[test]
fn the_learner_refuses_an_old_copy_of_the_voter_and_keeps_the_later_writes() {
    SimWorld::run(11, |world| async move {
        let mut pair = Pair::start(&world).await;
        let disk = pair.cluster.hosts[VOTER].disk("meta").fork();
        let kv = pair.cluster.hosts[VOTER].kv("meta").fork();
        pair.put("later", "kept").await;
        pair.cluster.sleep(seconds(2)).await;
        pair.cluster.crash(VOTER).await;
        let copy = pair.start_copy(&disk, &kv).await;
        pair.cluster.sleep(LEARNER_WAIT_MAX / 2).await;
        assert!(copy.quarantine().is_some());
        pair.lose_voter().await;
        assert_eq!(pair.cluster.get(pair.bucket, "later").await.unwrap(), "kept");
    });
}
