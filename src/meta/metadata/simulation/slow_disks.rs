//! Slow syncs delay commands. They fail no command, delay no read, and cause no election.

use std::time::Duration;

use cairn_catalog::command::BucketScope;
use cairn_runtime::Context;
use cairn_runtime::limits::{DURABLE_WAIT_MAX, SLOW_SYNC_MAX};
use cairn_runtime::select::{Either, select};
use cairn_runtime::sim::SimWorld;
use cairn_types::s3::Precondition;
use cairn_types::{NodeId, ShardId};
use futures::future::join_all;

use super::support::{TestCluster, new_bucket, publish, seconds};
use crate::limits::LEADERLESS_MAX;
use crate::{MetadataError, Route, SessionOwner, ShardStatus, WriterSession, create_bucket, delete_bucket};

const FOREVER: Duration = Duration::from_secs(100_000);

/// A cluster with a bucket that holds the key `old`.
struct Case {
    cluster: TestCluster,
    session: WriterSession,
    bucket: BucketScope,
    shard: ShardId,
}

impl Case {
    async fn start(world: &SimWorld, nodes: usize) -> Self {
        let cluster = TestCluster::created(world, nodes).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "old", "text").await.unwrap();
        let shard = cluster.shard_of(bucket).await;
        Self { cluster, session, bucket, shard }
    }

    /// Delays all syncs. The delays differ a little, so that the disks do not stay in step.
    fn delay_syncs(&self, delay: Duration) {
        for (number, host) in (0..).zip(&self.cluster.hosts) {
            host.disk("meta").delay_syncs(delay - delay * number / 10);
        }
    }

    /// Publishes an object with the deadline that a gateway uses.
    async fn put(&self, key: &str) -> Result<(), MetadataError> {
        let command = publish(self.bucket, key, "text", Precondition::Absent);
        self.session.submit(Route::Shard(self.shard), command, self.cluster.deadline(20)).await.map(drop)
    }

    /// Runs `work`, and checks meanwhile that reads are quick.
    async fn while_reading<T>(&self, work: impl Future<Output = T>) -> T {
        let reads = async {
            loop {
                let took = time_of(async { self.cluster.get(self.bucket, "old").await.unwrap() }).await;
                assert!(took < seconds(1), "a read took {took:?}");
                self.cluster.sleep(Duration::from_millis(700)).await;
            }
        };
        match select(Box::pin(work), Box::pin(reads)).await {
            Either::Left(result) => result,
            Either::Right(()) => unreachable!("the reads never end"),
        }
    }

    async fn leader_status(&self) -> ShardStatus {
        let status = self.cluster.node(self.cluster.leader(self.shard).await).status();
        status.shards.into_iter().find(|status| status.shard == self.shard).unwrap()
    }
}

async fn time_of<T>(work: impl Future<Output = T>) -> Duration {
    let clock = Context::current().clock;
    let began = clock.now();
    Box::pin(work).await;
    clock.now() - began
}

#[test]
fn commands_wait_for_slow_syncs_while_reads_go_on() {
    for (nodes, delay) in [(3, Duration::from_millis(1_600)), (3, SLOW_SYNC_MAX), (1, SLOW_SYNC_MAX)] {
        SimWorld::run(301, move |world| async move {
            let case = &Case::start(&world, nodes).await;
            let (before, session) = (case.leader_status().await, case.session.id());
            case.delay_syncs(delay);
            let writers = (0..4).map(|writer| async move {
                case.cluster.sleep(delay * writer / 3).await;
                for turn in 0..3 {
                    let took = time_of(async { case.put(&format!("{writer}/{turn}")).await.unwrap() }).await;
                    assert!((delay / 2..2 * delay + seconds(2)).contains(&took), "{took:?} with syncs of {delay:?}");
                }
            });
            case.while_reading(join_all(writers)).await;
            let after = case.leader_status().await;
            assert_eq!(after.last.0, before.last.0 + 12, "no command is proposed twice, and nobody is elected");
            assert_eq!(case.session.id(), session);
            assert!((0..nodes).all(|place| case.cluster.node(place).status().is_log_slow));
        });
    }
}

#[test]
fn sessions_and_buckets_come_and_go_while_syncs_are_slow() {
    SimWorld::run(302, |world| async move {
        let case = Case::start(&world, 3).await;
        let cluster = &case.cluster;
        case.delay_syncs(SLOW_SYNC_MAX);
        let owner = SessionOwner::new(NodeId(98), "late");
        let session = WriterSession::open(cluster.client.clone(), owner, cluster.deadline(10)).await.unwrap();
        let bucket = create_bucket(&session, new_bucket("second"), cluster.deadline(10)).await.unwrap();
        delete_bucket(&session, bucket.bucket, cluster.deadline(10)).await.unwrap();
    });
}

#[test]
fn a_dead_leader_is_replaced_and_can_return_while_syncs_are_slow() {
    for (seed, delay) in [(303, Duration::from_millis(1_600)), (304, SLOW_SYNC_MAX)] {
        SimWorld::run(seed, move |world| async move {
            let mut case = Case::start(&world, 3).await;
            case.delay_syncs(delay);
            case.put("before").await.unwrap();
            let leader = case.cluster.leader(case.shard).await;
            case.cluster.crash(leader).await;
            case.put("after").await.unwrap();
            case.cluster.boot(leader).await;
            case.cluster.node(leader).started(case.cluster.deadline(300)).await.unwrap();
        });
    }
}

#[test]
fn a_leader_hands_over_while_syncs_are_slow() {
    SimWorld::run(305, |world| async move {
        let case = Case::start(&world, 3).await;
        let leader = case.cluster.leader(case.shard).await;
        case.delay_syncs(SLOW_SYNC_MAX);
        case.cluster.node(leader).hand_over().await;
        case.put("after").await.unwrap();
        assert_ne!(case.cluster.leader(case.shard).await, leader);
    });
}

#[test]
fn one_hanging_disk_delays_nothing() {
    for distance_from_leader in [0, 1] {
        SimWorld::run(306, move |world| async move {
            let case = Case::start(&world, 3).await;
            let place = (case.cluster.leader(case.shard).await + distance_from_leader) % 3;
            case.cluster.hosts[place].disk("meta").delay_syncs(FOREVER);
            for turn in 0..15 {
                let took = time_of(async { case.put(&turn.to_string()).await.unwrap() }).await;
                assert!(took < seconds(1), "{took:?}");
                case.cluster.sleep(seconds(10)).await;
            }
            let stuck: Vec<usize> = (0..3).filter(|other| case.cluster.node(*other).status().is_log_stuck).collect();
            assert_eq!(stuck, [place]);
        });
    }
}

#[test]
fn a_command_ends_if_all_disks_hang_and_reads_go_on() {
    SimWorld::run(307, |world| async move {
        let case = Case::start(&world, 3).await;
        case.delay_syncs(FOREVER);
        let put = async { assert_eq!(case.put("new").await, Err(MetadataError::Unknown { shard: case.shard })) };
        let took = case.while_reading(time_of(put)).await;
        assert!(took <= DURABLE_WAIT_MAX + seconds(1), "{took:?}");
        case.while_reading(case.cluster.sleep(seconds(10))).await;
    });
}

#[test]
fn a_command_does_not_wait_for_a_leader_that_has_lost_its_majority() {
    SimWorld::run(308, |world| async move {
        let mut case = Case::start(&world, 3).await;
        let leader = case.cluster.leader(case.shard).await;
        for other in [1, 2] {
            case.cluster.crash((leader + other) % 3).await;
        }
        let took = time_of(async { case.put("new").await.unwrap_err() }).await;
        assert!(took < 2 * LEADERLESS_MAX, "{took:?}");
    });
}
