//! A client tries to delete a bucket that has objects. The bucket is "being deleted" until Cairn refuses. The commands
//! of an operator must count the bucket during that time too.

use std::time::Duration;

use bytes::Bytes;
use cairn_admin::account::CreateAccount;
use cairn_catalog::command::CommandBody;
use cairn_model::admin::AccountReference;
use cairn_regions::admin::RuleOptions;
use cairn_regions::admin::failover::{HandOver, TakeOver};
use cairn_regions::admin::replication::{
    ChangeReplication, EnableReplication, ReplicationMode, RouteAction, RouteChoice,
};
use cairn_regions::limits::MOVE_ASK_WAIT_MAX;
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use futures::future::join;
use serde_json::json;

use super::BUCKET;
use super::region::{PROCESSES, Region};
use crate::client::S3Client;
use crate::cluster::{CommandFilter, Moment, REGION};

const PAUSE: Duration = Duration::from_millis(500);
const BODY: Bytes = Bytes::from_static(b"body");

struct Pair {
    writer: Region,
    standby: Region,
}

impl Pair {
    async fn start(world: &SimWorld) -> Self {
        let writer = Region::start_as(world, "writer", PROCESSES).await;
        Self { writer, standby: Region::start_as(world, "standby", PROCESSES).await }
    }

    /// Links two regions, and waits until the standby's bucket has an object.
    async fn with_a_replica(world: &SimWorld) -> Self {
        let pair = Box::pin(Self::start(world)).await;
        pair.writer.link(&pair.standby, Vec::new()).await;
        pair.add(BUCKET).await;
        assert!(pair.writer.s3.put(0, BUCKET, "old", BODY).await.unwrap().is_success());
        while !pair.standby.s3.get(0, BUCKET, "old").await.unwrap().is_success() {
            Context::current().clock.sleep(PAUSE).await;
        }
        pair
    }

    fn route(&self, bucket: &str) -> RouteChoice {
        RouteChoice { bucket: bucket.to_owned(), region: Some(self.standby.name()), other_bucket: None }
    }

    async fn add(&self, bucket: &str) {
        assert!(self.writer.s3.create_bucket(0, bucket).await.unwrap().is_success());
        assert!(self.writer.s3.put_versioning(0, bucket, "Enabled").await.unwrap().is_success());
        let route = self.route(bucket);
        let enable = EnableReplication { route, mode: ReplicationMode::OneWriter, options: RuleOptions::default() };
        self.writer.administer(enable).await.unwrap();
    }

    /// Destroys the writer, takes over, and checks that the bucket has moved.
    async fn take_over(&self) {
        self.writer.crash().await;
        let took_over = self.standby.administer(TakeOver { region: self.writer.name() }).await.unwrap();
        assert!(took_over.buckets.iter().any(|name| name == BUCKET), "only {:?} have moved", took_over.buckets);
        assert_eq!(took_over.without_rule, [""; 0]);
    }

    async fn check_that_the_standby_takes_writes(&self) {
        let answer = self.standby.s3.put(0, BUCKET, "new", BODY).await.unwrap();
        assert!(answer.is_success(), "{:?}", answer.code());
    }
}

/// Sends `DeleteBucket`, and starts `work` while the bucket is being deleted.
async fn during_a_refused_deletion(region: &Region, client: &S3Client, work: impl Future<Output = ()>) {
    let seals = CommandFilter::of_kind(|command| matches!(command, CommandBody::SealBucket(_)));
    let held = region.cluster.hold_every(Moment::BeforeProposal, seals);
    let release = async {
        // A takeover first waits for an answer of the lost region. After 5 s, the gateway would give up.
        Context::current().clock.sleep(MOVE_ASK_WAIT_MAX + PAUSE).await;
        held.release();
    };
    let meanwhile = async {
        held.reached().await;
        join(work, release).await;
    };
    let (answer, ()) = join(Box::pin(client.delete_bucket(0, BUCKET)), Box::pin(meanwhile)).await;
    assert_eq!(answer.unwrap().code().as_deref(), Some("BucketNotEmpty"));
}

#[test]
fn a_bucket_stays_paired_if_another_is_paired_during_its_refused_deletion() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_replica(&world)).await;
        during_a_refused_deletion(&pair.standby, &pair.standby.s3, Box::pin(pair.add("other"))).await;
        pair.take_over().await;
        pair.check_that_the_standby_takes_writes().await;
    });
}

#[test]
fn a_takeover_during_a_refused_deletion_moves_the_bucket() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_replica(&world)).await;
        during_a_refused_deletion(&pair.standby, &pair.standby.s3, Box::pin(pair.take_over())).await;
        pair.check_that_the_standby_takes_writes().await;
    });
}

#[test]
fn a_pair_that_ends_during_a_refused_deletion_ends_in_both_regions() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_replica(&world)).await;
        let disable = async {
            let change = ChangeReplication { routes: pair.route(BUCKET), action: RouteAction::Disable };
            pair.writer.administer(change).await.unwrap();
        };
        during_a_refused_deletion(&pair.standby, &pair.standby.s3, Box::pin(disable)).await;
        pair.check_that_the_standby_takes_writes().await;
    });
}

#[test]
fn a_handover_during_a_refused_deletion_names_the_bucket_that_stays_behind() {
    SimWorld::run(1, |world| async move {
        let Pair { writer, standby } = Box::pin(Pair::start(&world)).await;
        let create: CreateAccount = serde_json::from_value(json!({"name": "shop", "email": "a@example.com"})).unwrap();
        let account = json!(writer.administer(create).await.unwrap());
        let [id, secret] = ["access_key", "secret_key"].map(|field| account[field].as_str().unwrap().to_owned());
        let signer = Signer::new(id, SecretKey::new(secret), REGION.to_owned());
        let shop = S3Client::signing(writer.cluster.endpoints(), signer).with_clock(writer.cluster.clock());
        writer.link(&standby, vec![AccountReference::parse("shop").unwrap()]).await;
        assert!(shop.create_bucket(0, BUCKET).await.unwrap().is_success());
        assert!(shop.put(0, BUCKET, "only-copy", BODY).await.unwrap().is_success());
        let hand_over = async {
            let request = HandOver { region: standby.name(), wait_seconds: 10, accept: None };
            let handed_over = writer.administer(request).await.unwrap();
            assert!(handed_over.leaves_data);
            assert!(
                handed_over.stays.iter().any(|line| line.ends_with("photos: all of it")),
                "{:?}",
                handed_over.stays
            );
        };
        during_a_refused_deletion(&writer, &shop, Box::pin(hand_over)).await;
    });
}
