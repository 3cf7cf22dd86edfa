//! Runs the job on a simulated cluster with real days, whose wall clock the tests set.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cairn_catalog::command::{
    Body, BucketScope, KeyScope, PublishVersion, RaiseFormat, RemoveReader, SetBucketDocument,
};
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::query::{BucketUsage, FindBucket, VersionCursor};
use cairn_catalog::rows::{BodyFacts, BucketAddress, BucketSettings, ObjectLock, ReaderId, Replica, Retentions};
use cairn_jobs::{Job, Pass};
use cairn_metadata::{HostCall, LogIdRecord, NewBucket, Route, create_bucket, set_bucket_document};
use cairn_model::fake_root::no_directory;
use cairn_model::{ClusterKey, Components, Model, ModelSettings};
use cairn_objects::{Objects, Settings};
use cairn_placement::{ClassHome, ClassMapping, ClusterMap};
use cairn_regions::{LinkedRegions, http_link};
use cairn_replication::rules::{BaseConfiguration, NewRule, Rules, store};
use cairn_runtime::clock::WallClock;
use cairn_runtime::sim::SimWorld;
use cairn_runtime::{Clock, Context};
use cairn_storage::StorageDirectory;
use cairn_test_cluster::{NoTransport, StoreSizes, TestCluster, cluster_id, key, map_of_nodes, owner, set_map};
use cairn_types::s3::{Retention, RetentionMode, StorageClass};
use cairn_types::{BucketId, BucketName, ConfigVersion, Epoch, MIB, NodeId, ShardId, UnixMillis};
use futures::future::{join, join_all};

use super::WalkJob;
use crate::buckets::Reasons;
use crate::pages::deadline;
use crate::schedule::{MoveReport, Schedule};
use crate::turn::{Loaded, Turns};
use crate::walk::take_turn;

const MINUTE: u64 = 60_000;
const DAY: u64 = 1_440 * MINUTE;
const MIDNIGHT: u64 = 20_000 * DAY;
const PAST: &str = "<Date>2020-01-01T00:00:00Z</Date>";

struct SetClock(AtomicU64);

impl WallClock for SetClock {
    fn wall(&self) -> UnixMillis {
        UnixMillis(self.0.load(Ordering::Relaxed))
    }

    /// Follows the wall clock, so the time really passes.
    fn since_boot(&self) -> std::time::Duration {
        std::time::Duration::from_millis(self.wall().0)
    }

    fn is_synchronised(&self) -> bool {
        false
    }
}

struct Cluster {
    base: TestCluster,
    shard_clock: Arc<SetClock>,
    job_clock: Arc<SetClock>,
    job: WalkJob,
}

/// Returns a context whose wall clock stands at noon before [`MIDNIGHT`].
fn with_own_clock() -> (Context, Arc<SetClock>) {
    let wall = Arc::new(SetClock((MIDNIGHT - DAY / 2).into()));
    (Context { clock: Clock::new(Arc::clone(&wall) as _), ..Context::current() }, wall)
}

fn simulate(test: impl AsyncFnOnce(&Cluster)) {
    SimWorld::run(7, |_| async move { Box::pin(test(&Box::pin(Cluster::start()).await)).await });
}

fn expiry(prefix: &str, when: &str) -> String {
    let rule = format!("<ID>r</ID><Status>Enabled</Status><Prefix>{prefix}</Prefix><Expiration>{when}</Expiration>");
    format!("<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>")
}

impl Cluster {
    async fn start() -> Self {
        let (context, shard_clock) = with_own_clock();
        let base = context.scope(TestCluster::start(0, StoreSizes { segment_bytes: MIB, room_bytes: MIB })).await;
        let client = &base.client;
        set_map(client, Epoch(0), map_of_nodes(1)).await;
        for shard in client.data_shards(deadline(client)).await.unwrap().into_iter().chain([ShardId::ROOT]) {
            client.submit(Route::Shard(shard), RaiseFormat(LIFECYCLE_FORMAT), deadline(client)).await.unwrap();
        }
        let (context, job_clock) = with_own_clock();
        let disks = Arc::new(StorageDirectory::new(context.clone(), Arc::new(NoTransport), [].into()));
        let settings = Settings::small_for_tests(100, MIB, 64 * MIB);
        let objects = Objects::new(context.clone(), base.another_session().await, disks, settings);
        let cluster_key = ClusterKey::parse(&ClusterKey::generate(&context.entropy), context.entropy.clone()).unwrap();
        let components = Components { context, cluster: cluster_id(1), objects, cluster_key };
        let model = Model::new(components, ModelSettings::new("test"), http_link, no_directory);
        let regions = Arc::new(LinkedRegions::new(model.clone()));
        let logs = super::BucketLogs::new(model.clone(), regions.clone());
        Self { base, shard_clock, job_clock, job: WalkJob::new(model, regions, logs) }
    }

    /// Creates a bucket with the keys `0000`, `0001` and so on.
    async fn bucket(&self, name: &str, keys: u32, rules: String) -> BucketId {
        let (session, deadline) = (&self.base.session, deadline(&self.base.client));
        let new = NewBucket {
            name: BucketName::parse(name).unwrap(),
            namespace: String::new(),
            owner: owner(),
            region: "test".into(),
            settings: BucketSettings::default(),
            documents: Vec::new(),
        };
        let BucketScope { bucket, config_version } = create_bucket(session, new, deadline).await.unwrap();
        let put = async |number| {
            let scope = KeyScope { bucket, config_version, key: key(&format!("{number:04}")), ..KeyScope::default() };
            let (facts, body) = (BodyFacts { size: 1, ..BodyFacts::default() }, Body::Inline("x".into()));
            let command = PublishVersion { scope: scope.clone(), facts, body, ..PublishVersion::default() };
            session.submit(Route::of_scope(&scope), command, deadline).await.unwrap();
        };
        for first in (0..keys).step_by(50) {
            join_all((first..keys).take(50).map(&put)).await;
        }
        self.set_rules(bucket, rules).await;
        bucket
    }

    async fn set_rules(&self, bucket: BucketId, rules: String) {
        let (sub_resource, document) = ("lifecycle".into(), Some(rules.into()));
        let change = SetBucketDocument { bucket, sub_resource, document, ..SetBucketDocument::default() };
        set_bucket_document(&self.base.session, change, deadline(&self.base.client)).await.unwrap();
    }

    async fn keys(&self, bucket: BucketId) -> u64 {
        let client = &self.base.client;
        let found = client.query(Route::Key(bucket, b"0"), BucketUsage { bucket }, deadline(client)).await.unwrap();
        found.share.unwrap().usage.objects
    }

    fn set_clocks(&self, time: u64) {
        self.shard_clock.0.store(time, Ordering::Relaxed);
        self.job_clock.0.store(time, Ordering::Relaxed);
    }

    async fn pass(&self) -> Pass {
        let pass = Pass::alone(self.job.plan(), self.base.session.clone());
        self.job.run(&pass).await.unwrap();
        pass
    }
}

#[test]
fn an_object_expires_a_minute_after_its_midnight_although_the_clock_was_years_ahead() {
    simulate(async |cluster| {
        let bucket = cluster.bucket("bucket", 1, expiry("", "<Days>1</Days>")).await;
        cluster.job_clock.0.store(MIDNIGHT + 999 * DAY, Ordering::Relaxed);
        cluster.pass().await;
        let date = MIDNIGHT + DAY;
        for (time, keys) in [(MIDNIGHT + MINUTE, 1), (date - 1, 1), (date + MINUTE, 0)] {
            cluster.set_clocks(time);
            cluster.pass().await;
            assert_eq!(cluster.keys(bucket).await, keys);
            assert_eq!(cluster.job.schedule.lock().oldest_action(), (keys > 0).then_some(UnixMillis(date)));
        }
    });
}

#[test]
fn unreadable_rules_stop_only_their_bucket_and_are_named_until_they_are_replaced() {
    simulate(async |cluster| {
        let broken = cluster.bucket("broken", 1, expiry("", "<Weeks>1</Weeks>")).await;
        let sound = cluster.bucket("sound", 1, expiry("", PAST)).await;
        let standing = || cluster.job.schedule.lock().standing(broken).unwrap();
        cluster.pass().await;
        assert_eq!((cluster.keys(broken).await, cluster.keys(sound).await), (1, 0));
        assert!(standing().1.unwrap().contains("set the rules again"));
        cluster.set_rules(broken, expiry("", PAST)).await;
        cluster.pass().await;
        assert_eq!((cluster.keys(broken).await, standing()), (0, ("broken".to_owned(), None)));
    });
}

#[test]
fn a_pass_reports_that_a_shard_could_not_name_its_buckets_for_tiers() {
    simulate(async |cluster| {
        let (client, home) = (&cluster.base.client, ClassHome::Tier("cold".into()));
        let mut map = ClusterMap::clone(&cluster.job.model.objects().cluster_map().await.unwrap());
        map.classes.push(ClassMapping { class: StorageClass::Glacier, home, ..ClassMapping::default() });
        let expected = map.epoch;
        set_map(client, expected, ClusterMap { epoch: Epoch(expected.0 + 1), ..map }).await;
        assert!(cluster.pass().await.failed_buckets().is_empty());

        let (shard, at) = (client.data_shards(deadline(client)).await.unwrap()[0], Some(LogIdRecord::default()));
        let leave = HostCall { cluster: cluster_id(1), recipient: NodeId(1), shard, at, ..HostCall::default() };
        cluster.base.metadata.service().host(leave, deadline(client)).await.unwrap();
        assert_eq!(cluster.pass().await.failed_buckets(), ["buckets with objects for tiers"]);
    });
}

#[test]
fn moves_go_on_from_their_cursor_after_a_crash() {
    simulate(async |cluster| {
        let rules = expiry("", &format!("{PAST}<StorageClass>GLACIER</StorageClass>"))
            .replace("Expiration", "Transition")
            .replace("<Prefix></Prefix>", "<Filter><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter>");
        let bucket = cluster.bucket("bucket", 3, rules).await;
        let WalkJob { model, inventory, logs, schedule, timing, .. } = &cluster.job;
        let pass = &Pass::alone(cluster.job.plan(), cluster.base.session.clone());
        let turns = Turns { model, inventory, logs, pass, schedule, timing: *timing, walking: 0.into() };
        let now = turns.clock().wall();
        let walk = async || {
            schedule.lock().look(&[(bucket, Reasons::default())].into(), None, now);
            let order = schedule.lock().next_walk().unwrap();
            let report = take_turn(&turns, order).await;
            schedule.lock().walked(order, report, now);
            schedule.lock().next_moves().unwrap()
        };
        let (order, next) = (walk().await, VersionCursor { raw: "0002".into() });
        schedule.lock().moved(&order, MoveReport { next, moved: 2, ..MoveReport::default() }, now);
        walk().await;
        *schedule.lock() = Schedule::default();
        assert_eq!(walk().await.from.raw, "0002");
    });
}

#[test]
fn a_replica_is_held_until_both_of_its_retentions_have_ended() {
    simulate(async |cluster| {
        let rules = expiry("", "<NoncurrentDays>1</NoncurrentDays>").replace("Exp", "NoncurrentVersionExp");
        let (bucket, model) = (cluster.bucket("bucket", 1, rules).await, &cluster.job.model);
        let loaded = Loaded::find(model, FindBucket { bucket, ..FindBucket::default() }).await.unwrap();
        let ruled = loaded.ruled(model);
        let mut version = ruled.version_pages(&[]).versions(&VersionCursor::start()).await.unwrap().entries.remove(0);
        version.successor = Some(version.row.order);
        let (early, late) = (UnixMillis(MIDNIGHT + 8 * DAY), UnixMillis(MIDNIGHT + 9 * DAY));
        let shared = Some(Retention { mode: RetentionMode::Compliance, until: early });
        let by_default = Retention { mode: RetentionMode::Governance, until: late };
        let retentions = Some(Retentions { shared, by_default, ..Retentions::default() });
        version.row.meta.lock = Some(ObjectLock { retention: shared, ..ObjectLock::default() });
        version.row.replica = Some(Box::new(Replica { retentions, ..Replica::default() }));
        for (now, is_held) in [(early, true), (late, false)] {
            assert_eq!(ruled.verdict(&version, now).held.is_some(), is_held);
        }
    });
}

#[test]
fn a_rule_that_changes_in_mid_walk_stops_at_once_and_its_successor_reaches_the_passed_keys() {
    simulate(async |cluster| {
        let bucket = cluster.bucket("bucket", 2_000, expiry("1", PAST)).await;
        let change = async {
            while cluster.keys(bucket).await == 2_000 {
                cluster.base.context.clock.sleep(Duration::from_millis(1)).await;
            }
            cluster.set_rules(bucket, expiry("000", PAST)).await;
            cluster.keys(bucket).await
        };
        let (_, left) = join(cluster.pass(), change).await;
        assert!(left > 1_000, "the rule must change before the walk ends");
        // One pass ends the interrupted walk, and the next begins another.
        cluster.pass().await;
        cluster.pass().await;
        assert_eq!(cluster.keys(bucket).await, left - 10);
    });
}

#[test]
fn rules_that_are_deleted_and_set_again_get_a_walk_at_once() {
    simulate(async |cluster| {
        let rules = || expiry("", "<Days>1</Days>");
        let (bucket, date) = (cluster.bucket("bucket", 1, rules()).await, MIDNIGHT + DAY);
        cluster.set_clocks(date - MINUTE);
        cluster.pass().await;
        let delete = SetBucketDocument { bucket, sub_resource: "lifecycle".into(), ..SetBucketDocument::default() };
        set_bucket_document(&cluster.base.session, delete, deadline(&cluster.base.client)).await.unwrap();
        // The next regular walk is still a minute away.
        cluster.set_clocks(date);
        cluster.set_rules(bucket, rules()).await;
        cluster.pass().await;
        assert_eq!(cluster.keys(bucket).await, 0);
    });
}

#[test]
fn a_version_waits_for_a_destination_whose_reader_a_recovery_has_lost() {
    simulate(async |cluster| {
        let (bucket, client) = (cluster.bucket("bucket", 2, expiry("", PAST)).await, &cluster.base.client);
        let destination = BucketAddress { cluster: cluster_id(2), namespace: String::new(), name: "copy".into() };
        let lose = RemoveReader { bucket, reader: ReaderId::of(&destination), unused_in: ConfigVersion(u64::MAX) };
        let mut rules = Rules::default();
        rules
            .add(NewRule { destination, existing: true, prefixes: vec!["0001".into()], ..NewRule::default() })
            .unwrap();
        let query = FindBucket { bucket, ..FindBucket::default() };
        let found = client.query(Route::ROOT, query, deadline(client)).await.unwrap();
        store(&cluster.base.session, BaseConfiguration::of(&found), rules, deadline(client)).await.unwrap();
        client.remove_reader(lose, deadline(client)).await.unwrap();
        cluster.pass().await;
        assert_eq!(cluster.keys(bucket).await, 1);
    });
}
