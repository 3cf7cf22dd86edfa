//! A client deletes an empty bucket, and an object arrives in that moment. The bucket is "being deleted" until Cairn
//! refuses. The commands of an operator must count the bucket during that time too.

use std::time::Duration;

use bytes::Bytes;
use cairn_admin::account::CreateAccount;
use cairn_admin_listener::ShowStatus;
use cairn_catalog::command::CommandBody;
use cairn_model::admin::AccountReference;
use cairn_regions::admin::RuleOptions;
use cairn_regions::admin::failover::{HandOver, TakeOver};
use cairn_regions::admin::replication::{
    ChangeReplication, EnableReplication, ReplicationMode, RouteAction, RouteChoice, ShowReplication,
};
use cairn_regions::limits::MOVE_ASK_WAIT_MAX;
use cairn_replication::status::RouteState;
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use futures::future::{Either, join, select};
use serde_json::json;

use super::BUCKET;
use super::region::{PROCESSES, Region};
use crate::client::S3Client;
use crate::cluster::{Breakpoint, CommandFilter, Moment, REGION};

const PAUSE: Duration = Duration::from_millis(500);
const STATUS_PAUSE: Duration = Duration::from_secs(20);
const KEY: &str = "object";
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

    /// Links two regions, and replicates an empty bucket.
    async fn with_a_bucket(world: &SimWorld, mode: ReplicationMode) -> Self {
        let pair = Box::pin(Self::start(world)).await;
        pair.writer.link(&pair.standby, Vec::new()).await;
        pair.add(BUCKET, mode).await;
        // The first comparison has ended then, so a later object arrives at once.
        let status = || ShowReplication { bucket: Some(BUCKET.to_owned()), after: None };
        while pair.writer.administer(status()).await.unwrap().routes[0].status.state != RouteState::InStep {
            Context::current().clock.sleep(PAUSE).await;
        }
        pair
    }

    /// Writes an object, and waits for its replica.
    async fn replicate_an_object(&self) {
        write(&self.writer.s3, BUCKET).await;
        while !self.standby.s3.get(0, BUCKET, KEY).await.unwrap().is_success() {
            Context::current().clock.sleep(PAUSE).await;
        }
    }

    fn route(&self, bucket: &str) -> RouteChoice {
        RouteChoice { bucket: bucket.to_owned(), region: Some(self.standby.name()), other_bucket: None }
    }

    async fn add(&self, bucket: &str, mode: ReplicationMode) {
        assert!(self.writer.s3.create_bucket(0, bucket).await.unwrap().is_success());
        assert!(self.writer.s3.put_versioning(0, bucket, "Enabled").await.unwrap().is_success());
        let enable = EnableReplication { route: self.route(bucket), mode, options: RuleOptions::default() };
        self.writer.administer(enable).await.unwrap();
    }

    async fn disable(&self) {
        let change = ChangeReplication { routes: self.route(BUCKET), action: RouteAction::Disable };
        assert!(self.writer.administer(change).await.unwrap().routes.is_empty());
    }

    /// Destroys the writer, takes over, and checks that the bucket has moved.
    async fn take_over(&self) {
        self.writer.crash().await;
        let took_over = self.standby.administer(TakeOver { region: self.writer.name() }).await.unwrap();
        assert!(took_over.buckets.iter().any(|name| name == BUCKET), "only {:?} have moved", took_over.buckets);
        assert_eq!(took_over.without_rule, [""; 0]);
    }
}

async fn write(client: &S3Client, bucket: &str) {
    let answer = client.put(0, bucket, KEY, BODY).await.unwrap();
    assert!(answer.is_success(), "{:?}", answer.code());
}

/// Holds the two steps of a `DeleteBucket` that has found its bucket empty.
struct HeldDeletion {
    start: Breakpoint,
    seals: Breakpoint,
}

impl HeldDeletion {
    fn in_region(region: &Region) -> Self {
        let hold = |kind| region.cluster.hold_every(Moment::BeforeProposal, CommandFilter::of_kind(kind));
        let start = hold(|command| matches!(command, CommandBody::SetBucketState(_)));
        Self { start, seals: hold(|command| matches!(command, CommandBody::SealBucket(_))) }
    }

    /// Runs `fill` just before the deletion starts. Returns when the bucket is being deleted.
    async fn start_after(&self, fill: impl Future<Output = ()>) {
        self.start.reached().await;
        fill.await;
        self.start.release();
        self.seals.reached().await;
    }
}

/// Sends `DeleteBucket`, lets `fill` add an object, and starts `work` while the bucket is being deleted.
async fn during_a_refused_deletion(
    region: &Region,
    client: &S3Client,
    fill: impl Future<Output = ()>,
    work: impl Future<Output = ()>,
) {
    let held = HeldDeletion::in_region(region);
    let release = async {
        // A takeover first waits for an answer of the lost region. After 5 s, the gateway would give up.
        Context::current().clock.sleep(MOVE_ASK_WAIT_MAX + PAUSE).await;
        held.seals.release();
    };
    let meanwhile = async {
        held.start_after(Box::pin(fill)).await;
        join(Box::pin(work), release).await;
    };
    let (answer, ()) = join(Box::pin(client.delete_bucket(0, BUCKET)), Box::pin(meanwhile)).await;
    assert_eq!(answer.unwrap().code().as_deref(), Some("BucketNotEmpty"));
}

/// Leaves the bucket with an object and a deletion, which lasts until the root shard ends it after at least 30 s.
async fn abandon_a_deletion(region: &Region) {
    let held = HeldDeletion::in_region(region);
    let start = Box::pin(held.start_after(write(&region.s3, BUCKET)));
    let first = select(Box::pin(region.s3.delete_bucket(0, BUCKET)), start).await;
    assert!(matches!(first, Either::Right(_)), "the request has ended before its deletion started");
}

#[test]
fn no_deletion_starts_for_a_bucket_with_an_object_or_a_delete_marker() {
    SimWorld::run(1, |world| async move {
        let region = Region::start_as(&world, "writer", PROCESSES).await;
        let _held = HeldDeletion::in_region(&region);
        for bucket in ["object", "marker"] {
            assert!(region.s3.create_bucket(0, bucket).await.unwrap().is_success());
            assert!(region.s3.put_versioning(0, bucket, "Enabled").await.unwrap().is_success());
        }
        write(&region.s3, "object").await;
        assert!(region.s3.delete(0, "marker", KEY).await.unwrap().is_success());
        for bucket in ["object", "marker"] {
            assert_eq!(region.s3.delete_bucket(0, bucket).await.unwrap().code().as_deref(), Some("BucketNotEmpty"));
        }
    });
}

#[test]
fn a_bucket_stays_paired_if_another_is_paired_during_its_refused_deletion() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWriter)).await;
        let add = Box::pin(pair.add("other", ReplicationMode::OneWriter));
        during_a_refused_deletion(&pair.standby, &pair.standby.s3, Box::pin(pair.replicate_an_object()), add).await;
        pair.take_over().await;
        write(&pair.standby.s3, BUCKET).await;
    });
}

#[test]
fn a_takeover_during_a_refused_deletion_moves_the_bucket() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWriter)).await;
        let (fill, take_over) = (Box::pin(pair.replicate_an_object()), Box::pin(pair.take_over()));
        during_a_refused_deletion(&pair.standby, &pair.standby.s3, fill, take_over).await;
        write(&pair.standby.s3, BUCKET).await;
    });
}

#[test]
fn a_takeover_adds_the_rule_for_the_way_back_if_a_refused_deletion_overtakes_it() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWay)).await;
        let documents = CommandFilter::of_kind(|command| matches!(command, CommandBody::SetBucketDocument(_)));
        let rule = pair.standby.cluster.hold_every(Moment::BeforeProposal, documents);
        let delete = async {
            rule.reached().await;
            let fill = Box::pin(write(&pair.standby.s3, BUCKET));
            during_a_refused_deletion(&pair.standby, &pair.standby.s3, fill, async { rule.release() }).await;
        };
        join(Box::pin(pair.take_over()), Box::pin(delete)).await;
    });
}

#[test]
fn a_pair_that_ends_during_a_refused_deletion_ends_in_both_regions() {
    for is_in_standby in [true, false] {
        SimWorld::run(1, move |world| async move {
            let pair = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWriter)).await;
            let region = if is_in_standby { &pair.standby } else { &pair.writer };
            let (fill, disable) = (Box::pin(pair.replicate_an_object()), Box::pin(pair.disable()));
            during_a_refused_deletion(region, &region.s3, fill, disable).await;
            write(&pair.standby.s3, BUCKET).await;
        });
    }
}

#[test]
fn the_status_shows_a_rule_and_its_problem_while_the_bucket_is_being_deleted() {
    SimWorld::run(1, |world| async move {
        let Pair { writer, standby } = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWay)).await;
        standby.crash().await;
        let has_problem = async || {
            let problems = writer.administer(ShowStatus).await.unwrap().problems;
            problems.iter().any(|problem| problem.text.contains("the replication of photos"))
        };
        while !has_problem().await {
            Context::current().clock.sleep(STATUS_PAUSE).await;
        }
        Box::pin(abandon_a_deletion(&writer)).await;
        let listed = writer.administer(ShowReplication { bucket: None, after: None }).await.unwrap();
        assert_eq!(listed.routes.len(), 1);
        // The status may be a few seconds old.
        Context::current().clock.sleep(STATUS_PAUSE).await;
        assert!(has_problem().await);
    });
}

#[test]
fn a_handover_freezes_no_bucket_while_it_waits_for_a_deletion() {
    SimWorld::run(1, |world| async move {
        let pair = Box::pin(Pair::with_a_bucket(&world, ReplicationMode::OneWriter)).await;
        pair.add("other", ReplicationMode::OneWriter).await;
        Box::pin(abandon_a_deletion(&pair.writer)).await;
        let request = HandOver { region: pair.standby.name(), wait_seconds: 10, accept: None };
        let keep_writing = async {
            for _ in 0..20 {
                write(&pair.writer.s3, "other").await;
                Context::current().clock.sleep(PAUSE).await;
            }
        };
        let first = select(Box::pin(pair.writer.administer(request)), Box::pin(keep_writing)).await;
        assert!(matches!(first, Either::Right(_)), "the handover has not waited");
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
        during_a_refused_deletion(&writer, &shop, Box::pin(write(&shop, BUCKET)), Box::pin(hand_over)).await;
    });
}
