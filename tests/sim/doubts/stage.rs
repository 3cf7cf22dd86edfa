//! The world of a run. East has every feature, and meets every fault. West is its linked region, and never fails.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use cairn_admin::account::CreateAccount;
use cairn_admin::class::SetClass;
use cairn_admin::key::CreateKey;
use cairn_admin::policy::AttachPolicy;
use cairn_admin::quota::SetQuota;
use cairn_admin::remote::AddRemote;
use cairn_admin::tier::AddTier;
use cairn_admin::user::CreateUser;
use cairn_migration::admin::{ShowMigrations, StartMigration};
use cairn_model::admin::AccountReference;
use cairn_regions::admin::RuleOptions;
use cairn_regions::admin::replication::{EnableReplication, ReplicationMode, RouteChoice};
use cairn_runtime::sim::SimWorld;
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use cairn_tiers::fake::FakeTier;
use futures::future::join;
use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::objects::{BUCKETS, KINDS, LOGS, MIGRATED, Name, Object, Objects, PHOTOS, lifecycle_configuration};
use super::script::{SERVER, Script};
use super::{admin, now, wait_until};
use crate::client::{S3Client, S3Request, with_digest};
use crate::cluster::REGION;
use crate::lifecycle::rule::TIER_CLASS;
use crate::migration::model::{Body, Change, Versioning};
use crate::migration::source::FakeSource;
use crate::regions::Region;
use crate::webhook::{RULE, Webhook, put_rules};

pub(super) const TIER: &str = "far";

/// The carried account.
const ACCOUNT: &str = "shop";

/// The quota of that account, and of the bucket `LOGS`. The clients stay below it.
pub(super) const QUOTA_BYTES: usize = 600_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Side {
    East,
    West,
}

/// An access key of the carried account, with a client for each region.
pub(super) struct Key {
    pub(super) id: String,
    secret: String,
    east: S3Client,
    west: S3Client,
}

pub(super) struct Stage {
    pub(super) east: Region,
    pub(super) west: Region,
    pub(super) tier: FakeTier,
    pub(super) source: FakeSource,
    pub(super) webhook: Arc<Mutex<Webhook>>,
    pub(super) owner: Key,
    /// The key that the operator revokes.
    pub(super) worker: Key,
    pub(super) objects: RefCell<Objects>,
    /// The objects that the clients leave alone, so that every fault has something to destroy.
    pub(super) needed: RefCell<BTreeSet<Name>>,
    /// The regions that have refused the revoked key, and were not restored since.
    pub(super) refusing: RefCell<BTreeSet<Side>>,
}

impl Stage {
    pub(super) async fn start(world: &SimWorld, script: &Script) -> Self {
        let east = Box::pin(Region::start_as(world, "east", script.shape));
        let (east, west) = join(east, Box::pin(Region::start_as(world, "west", SERVER))).await;
        let [owner, worker] = create_account(&east).await.map(|pair| Key::new(&pair, &east, &west));
        east.link(&west, vec![AccountReference::parse(ACCOUNT).unwrap()]).await;
        let versioning = if script.has_versioned_source { Versioning::On } else { Versioning::Off };
        let stage = Self {
            tier: add_tier(&east, script).await,
            source: FakeSource::start(&world.add_node("source"), versioning, world.random()).await,
            webhook: Webhook::start(&east.cluster).await,
            east,
            west,
            owner,
            worker,
            objects: RefCell::default(),
            needed: RefCell::default(),
            refusing: RefCell::default(),
        };
        stage.start_migration().await;
        Box::pin(stage.set_up_buckets(script)).await;
        for bucket in [PHOTOS, LOGS] {
            for kind in KINDS {
                stage.put_for_good(bucket, kind).await;
            }
        }
        // Every backup must have the source's objects. Otherwise they would be writes after the backup.
        wait_until("the first pass is complete", async || stage.migration().await["complete_pass"] != 0).await;
        stage
    }

    /// Returns a client of the bucket's owner.
    pub(super) fn client(&self, side: Side, bucket: &str) -> &S3Client {
        match side {
            Side::East if bucket != PHOTOS => &self.east.s3,
            Side::East | Side::West => self.owner.at(side),
        }
    }

    /// Returns the migration's line of `migrate status`.
    pub(super) async fn migration(&self) -> Value {
        admin::<ShowMigrations>(&self.east, json!({"bucket": MIGRATED})).await["migrations"][0].take()
    }

    async fn start_migration(&self) {
        for kind in KINDS {
            let (name, body) = self.draw_object(MIGRATED, kind);
            self.source.change(&name.key, Change::Put(Body(body.clone())));
            // A copy keeps the time of the source, which HTTP rounds down to seconds.
            let sent = now() - std::time::Duration::from_secs(1);
            self.objects.borrow_mut().add(name.clone(), Object { kind, body, sent, acknowledged: now() });
            self.needed.borrow_mut().insert(name);
        }
        let key = json!({"access_key": "access", "secret_key": "secret"});
        let settings = json!({"endpoint": format!("http://{}", self.source.address), "bucket": MIGRATED, "key": key});
        admin::<AddRemote>(&self.east, json!({"name": "old", "settings": settings})).await;
        admin::<StartMigration>(&self.east, json!({"selection": {"source": format!("old/{MIGRATED}")}})).await;
    }

    async fn set_up_buckets(&self, script: &Script) {
        for (bucket, is_versioned) in [(PHOTOS, true), (LOGS, script.has_versioned_logs)] {
            self.configure(bucket, S3Request::bucket(Method::PUT, bucket)).await;
            if is_versioned {
                assert!(
                    self.client(Side::East, bucket).put_versioning(0, bucket, "Enabled").await.unwrap().is_success()
                );
            }
        }
        for bucket in BUCKETS {
            let request = S3Request::bucket(Method::PUT, bucket).query("lifecycle=");
            self.configure(bucket, with_digest(request, lifecycle_configuration())).await;
            self.configure(bucket, put_rules(bucket, RULE)).await;
        }
        admin::<SetQuota>(&self.east, json!({"account": ACCOUNT, "bytes": QUOTA_BYTES})).await;
        admin::<SetQuota>(&self.east, json!({"bucket": LOGS, "bytes": QUOTA_BYTES})).await;
        let enable = EnableReplication {
            route: RouteChoice { bucket: PHOTOS.to_owned(), region: Some(self.west.name()), other_bucket: None },
            mode: if script.has_one_writer { ReplicationMode::OneWriter } else { ReplicationMode::OneWay },
            options: RuleOptions { existing: true, deletes: script.replicates_deletes, ..RuleOptions::default() },
        };
        self.east.administer(enable).await.unwrap();
    }

    async fn configure(&self, bucket: &str, request: S3Request) {
        let answer = self.client(Side::East, bucket).send(0, request).await.unwrap();
        assert!(answer.is_success(), "{answer:?}");
    }
}

impl Key {
    /// `pair` is the answer of the operation that has made the key.
    fn new(pair: &Value, east: &Region, west: &Region) -> Self {
        let [id, secret] = ["access_key", "secret_key"].map(|field| pair[field].as_str().unwrap().to_owned());
        let [east, west] = [east, west].map(|region| client_of(region, &id, SecretKey::new(secret.clone())));
        Self { id, secret, east, west }
    }

    pub(super) fn at(&self, side: Side) -> &S3Client {
        match side {
            Side::East => &self.east,
            Side::West => &self.west,
        }
    }

    pub(super) fn client_of(&self, region: &Region) -> S3Client {
        client_of(region, &self.id, SecretKey::new(self.secret.clone()))
    }
}

fn client_of(region: &Region, id: &str, secret: SecretKey) -> S3Client {
    let signer = Signer::new(id.to_owned(), secret, REGION.to_owned());
    S3Client::signing(region.cluster.endpoints(), signer).with_clock(region.cluster.clock())
}

/// Creates the account and one user. Returns the answers with their keys.
async fn create_account(east: &Region) -> [Value; 2] {
    let owner = admin::<CreateAccount>(east, json!({"name": ACCOUNT, "email": "shop@example.com"})).await;
    admin::<CreateUser>(east, json!({"account": ACCOUNT, "name": "worker", "path": "/"})).await;
    admin::<AttachPolicy>(east, json!({"account": ACCOUNT, "name": "AmazonS3FullAccess", "user": "worker"})).await;
    [owner, admin::<CreateKey>(east, json!({"account": ACCOUNT, "user": "worker"})).await]
}

async fn add_tier(east: &Region, script: &Script) -> FakeTier {
    let host = east.cluster.world.add_node("tier");
    let address = SocketAddr::new(host.address(), 9_000);
    let tier = FakeTier::start(&host.context(), address).await;
    let settings = json!({
        "url": format!("http://{address}"),
        "bucket": "cold",
        "key": {"access_key": "access", "secret_key": "secret"},
        "keep_deleted_seconds": script.keep_deleted_seconds,
    });
    admin::<AddTier>(east, json!({"name": TIER, "settings": settings})).await;
    admin::<SetClass>(east, json!({"class": TIER_CLASS, "tier": TIER, "smallest_object": 0})).await;
    tier
}
