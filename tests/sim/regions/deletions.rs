//! A client tries to delete a paired bucket that has objects. The bucket is "being deleted" until Cairn refuses. A
//! failover must move the bucket, whatever happens during that time.

use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::CommandBody;
use cairn_regions::admin::RuleOptions;
use cairn_regions::admin::failover::TakeOver;
use cairn_regions::admin::replication::{EnableReplication, ReplicationMode, RouteChoice};
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use futures::future::join;

use super::BUCKET;
use super::region::{PROCESSES, Region};
use crate::cluster::{Breakpoint, CommandFilter, Moment};

const PAUSE: Duration = Duration::from_secs(2);

struct Pair {
    writer: Region,
    standby: Region,
}

impl Pair {
    /// Starts two regions, and waits until the standby's bucket has an object.
    async fn start(world: &SimWorld) -> Self {
        let writer = Region::start_as(world, "writer", PROCESSES).await;
        let standby = Region::start_as(world, "standby", PROCESSES).await;
        writer.link(&standby, Vec::new()).await;
        let pair = Self { writer, standby };
        pair.add(BUCKET).await;
        assert!(pair.writer.s3.put(0, BUCKET, "old", Bytes::from_static(b"old")).await.unwrap().is_success());
        while !pair.standby.s3.get(0, BUCKET, "old").await.unwrap().is_success() {
            Context::current().clock.sleep(PAUSE).await;
        }
        pair
    }

    async fn add(&self, bucket: &str) {
        assert!(self.writer.s3.create_bucket(0, bucket).await.unwrap().is_success());
        assert!(self.writer.s3.put_versioning(0, bucket, "Enabled").await.unwrap().is_success());
        let route = RouteChoice { bucket: bucket.to_owned(), region: Some(self.standby.name()), other_bucket: None };
        let enable = EnableReplication { route, mode: ReplicationMode::OneWriter, options: RuleOptions::default() };
        self.writer.administer(enable).await.unwrap();
    }

    /// Sends `DeleteBucket` to the standby. Holds the deletion until `meanwhile` releases the breakpoint.
    async fn during_a_refused_deletion(&self, meanwhile: impl AsyncFnOnce(&Breakpoint)) {
        let seals = CommandFilter::of_kind(|command| matches!(command, CommandBody::SealBucket(_)));
        let held = self.standby.cluster.hold_every(Moment::BeforeProposal, seals);
        let work = async {
            held.reached().await;
            meanwhile(&held).await;
        };
        let (answer, ()) = join(Box::pin(self.standby.s3.delete_bucket(0, BUCKET)), Box::pin(work)).await;
        assert_eq!(answer.unwrap().code().as_deref(), Some("BucketNotEmpty"));
    }

    /// Destroys the writer, takes over, and checks that the bucket has moved.
    async fn take_over(&self) {
        self.writer.crash().await;
        let took_over = self.standby.administer(TakeOver { region: self.writer.name() }).await.unwrap();
        assert!(took_over.buckets.iter().any(|name| name == BUCKET), "only {:?} have moved", took_over.buckets);
        assert_eq!(took_over.without_rule, [""; 0]);
    }

    async fn check_that_the_standby_takes_writes(&self) {
        let answer = self.standby.s3.put(0, BUCKET, "new", Bytes::from_static(b"new")).await.unwrap();
        assert!(answer.is_success(), "{:?}", answer.code());
    }
}

#[test]
fn a_bucket_stays_paired_if_another_is_paired_during_its_refused_deletion() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::start(&world)).await;
        let pair_another = async |held: &Breakpoint| {
            pair.add("other").await;
            held.release();
        };
        pair.during_a_refused_deletion(pair_another).await;
        pair.take_over().await;
        pair.check_that_the_standby_takes_writes().await;
    });
}

#[test]
fn a_takeover_during_a_refused_deletion_moves_the_bucket() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::start(&world)).await;
        let take_over = async |held: &Breakpoint| {
            let release = async {
                // A takeover first waits for an answer of the lost region.
                Context::current().clock.sleep(cairn_regions::limits::MOVE_ASK_WAIT_MAX + PAUSE).await;
                held.release();
            };
            join(pair.take_over(), release).await;
        };
        pair.during_a_refused_deletion(take_over).await;
        pair.check_that_the_standby_takes_writes().await;
    });
}
