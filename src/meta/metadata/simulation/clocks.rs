//! Clocks that jump, in a cluster of three. A locked null version shows the time that its shard trusts: a write can
//! replace it only after the end of its retention.

use std::time::Duration;

use cairn_catalog::command::{BucketScope, RaiseFormat};
use cairn_catalog::format::{DOUBTS_FORMAT, LIFECYCLE_FORMAT};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::ObjectLock;
use cairn_runtime::sim::SimWorld;
use cairn_types::planted::Bug;
use cairn_types::s3::{Precondition, Retention, RetentionMode};
use cairn_types::{FormatNumber, ShardId, UnixMillis};

use super::support::{TestCluster, publish, seconds};
use crate::{MetadataError, Route, WriterSession};

const DAY_MS: i64 = 86_400_000;

struct Locked {
    cluster: TestCluster,
    session: WriterSession,
    bucket: BucketScope,
    /// The end of the retention, two days after the start.
    until: UnixMillis,
}

impl Locked {
    async fn new(world: SimWorld, format: FormatNumber) -> Self {
        let cluster = TestCluster::created(&world, 3).await;
        for shard in [ShardId(1), ShardId(2), ShardId::ROOT] {
            cluster.client.submit(Route::Shard(shard), RaiseFormat(format), cluster.deadline(60)).await.unwrap();
        }
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let until = UnixMillis(cluster.client.context().clock.wall().0.saturating_add_signed(2 * DAY_MS));
        let mut command = publish(bucket, "a", "locked", Precondition::default());
        let retention = Some(Retention { mode: RetentionMode::Compliance, until });
        command.meta.lock = Some(ObjectLock { retention, ..ObjectLock::default() });
        session.submit(Route::Key(bucket.bucket, b"a"), command, cluster.deadline(60)).await.unwrap();
        cluster.sleep(seconds(10)).await;
        Self { cluster, session, bucket, until }
    }

    fn set_all_ahead(&self, days: i64) {
        self.cluster.hosts.iter().for_each(|host| host.set_clock_skew_ms(days * DAY_MS));
        self.cluster.world.node("test").unwrap().set_clock_skew_ms(days * DAY_MS);
    }

    async fn is_protected(&self) -> bool {
        match self.cluster.put(&self.session, self.bucket, "a", "other").await {
            Ok(_) => false,
            Err(MetadataError::Refused(Refusal::Locked)) => true,
            Err(error) => panic!("{error}"),
        }
    }

    async fn is_due_by_permit(&self) -> bool {
        self.cluster.client.permit_deletion(self.cluster.deadline(60)).await.unwrap().now() >= self.until
    }

    async fn has_doubt(&self) -> bool {
        self.cluster.client.clock_doubt(self.cluster.deadline(60)).await.unwrap().is_some()
    }

    async fn restart_all(&mut self, days_ahead: i64) {
        for place in 0..3 {
            self.cluster.crash(place).await;
        }
        self.set_all_ahead(days_ahead);
        for place in 0..3 {
            self.cluster.boot(place).await;
        }
    }
}

fn jump_restart_and_accept() {
    SimWorld::run(1, |world| async move {
        let mut locked = Locked::new(world, DOUBTS_FORMAT).await;
        locked.set_all_ahead(3);
        assert!(locked.is_protected().await, "the retention has ended early");
        assert!(!locked.is_due_by_permit().await);
        locked.cluster.sleep(seconds(10)).await;
        locked.restart_all(3).await;
        assert!(locked.is_protected().await && locked.has_doubt().await);
        assert_eq!(locked.cluster.client.accept_clock(locked.cluster.deadline(60)).await, Ok(None));
        assert!(locked.is_due_by_permit().await && !locked.is_protected().await);
    });
}

#[test]
fn a_jump_ends_no_retention_until_it_is_accepted_also_across_a_restart() {
    jump_restart_and_accept();
    Bug::ClockJumpTrusted.assert_found_by(jump_restart_and_accept, "ended early");
}

#[test]
fn the_first_command_after_a_start_with_a_long_gap_respects_the_retention() {
    SimWorld::run(2, |world| async move {
        let mut locked = Locked::new(world, DOUBTS_FORMAT).await;
        locked.restart_all(700).await;
        assert!(locked.is_protected().await && !locked.is_due_by_permit().await);
        locked.set_all_ahead(0);
        assert!(!locked.has_doubt().await);
        let published = locked.cluster.put(&locked.session, locked.bucket, "b", "new").await.unwrap();
        assert!(published.order.time < locked.until.0, "new versions are dated by the clock that has returned");
    });
}

#[test]
fn followers_whose_clocks_have_jumped_doubt_them_when_they_lead() {
    SimWorld::run(3, |world| async move {
        let mut locked = Locked::new(world, DOUBTS_FORMAT).await;
        let leader = locked.cluster.leader(locked.cluster.shard_of(locked.bucket).await).await;
        for place in (0..3).filter(|place| *place != leader) {
            locked.cluster.hosts[place].set_clock_skew_ms(3 * DAY_MS);
        }
        locked.cluster.sleep(seconds(10)).await;
        locked.cluster.crash(leader).await;
        locked.cluster.sleep(seconds(15)).await;
        assert!(locked.is_protected().await);
        let left = locked.cluster.client.accept_clock(locked.cluster.deadline(60)).await.unwrap();
        assert!(left.is_some() && locked.is_protected().await, "a right clock vouches for no wrong one");
    });
}

#[test]
fn a_jump_on_the_machine_that_asks_for_a_permit_makes_nothing_due() {
    SimWorld::run(4, |world| async move {
        let locked = Locked::new(world, DOUBTS_FORMAT).await;
        locked.cluster.world.node("test").unwrap().set_clock_skew_ms(3 * DAY_MS);
        assert!(!locked.is_due_by_permit().await);
    });
}

#[test]
fn a_retention_ends_while_the_machines_sleep() {
    SimWorld::run(5, |world| async move {
        let locked = Locked::new(world, DOUBTS_FORMAT).await;
        locked.cluster.hosts.iter().for_each(|host| host.skip_time(Duration::from_hours(30 * 24)));
        assert!(!locked.has_doubt().await && !locked.is_protected().await);
    });
}

#[test]
fn in_an_older_format_a_follower_that_started_with_a_wrong_clock_leads_by_the_corrected_one() {
    SimWorld::run(7, |world| async move {
        let mut locked = Locked::new(world, LIFECYCLE_FORMAT).await;
        let leader = locked.cluster.leader(locked.cluster.shard_of(locked.bucket).await).await;
        for place in (0..3).filter(|place| *place != leader) {
            locked.cluster.crash(place).await;
            locked.cluster.hosts[place].set_clock_skew_ms(400 * DAY_MS);
            locked.cluster.boot(place).await;
            locked.cluster.sleep(seconds(1)).await;
            locked.cluster.hosts[place].set_clock_skew_ms(0);
            locked.cluster.sleep(seconds(5)).await;
        }
        locked.cluster.crash(leader).await;
        locked.cluster.sleep(seconds(15)).await;
        assert!(locked.is_protected().await);
    });
}

#[test]
fn an_older_format_has_no_doubt() {
    SimWorld::run(6, |world| async move {
        let locked = Locked::new(world, LIFECYCLE_FORMAT).await;
        locked.set_all_ahead(700);
        assert!(!locked.has_doubt().await && !locked.is_protected().await);
    });
}
