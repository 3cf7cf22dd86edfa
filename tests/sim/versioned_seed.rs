//! Simulates a whole cluster, with all random choices taken from one seed. Clients write, delete, lock and rename
//! versions. Meanwhile nodes crash, network links fail, clocks differ, and versioning is enabled and suspended. Then
//! every invariant about versions is checked.

use std::ops::Range;

use cairn_runtime::sim::{Outcome, Random, SimWorld, log, seeds};
use cairn_types::ShardId;
use futures::future::{join, join_all};

use crate::checks;
use crate::checks::versions::{broken, counters_equal_the_versions, retained_versions_are_left_when_all_is_deleted};
use crate::client::S3Client;
use crate::cluster::{Shape, SimCluster, deadline};
use crate::faults::Faults;
use crate::log_watch::LogWatch;
use crate::same_log::logs_are_equal;
use crate::workload::Bodies;
use crate::workload::versions::{
    BUCKETS, Condition, FAMILIES, ListedVersion, SWITCHED, Shared, VERSIONED, VersionAct, VersionActor, VersionHistory,
    VersionName, VersionOutcome, list_bucket, read_latest, read_version, set_versioning, switch,
};

/// Number of clients in a run, and of operations per client.
const CLIENTS: usize = 4;
const OPERATIONS: usize = 40;

/// Number of times that versioning is enabled or suspended in the bucket `SWITCHED` during a run.
const SWITCHES: usize = 5;

/// The checks read every version at the end. The history records these reads under this client id.
const READER: usize = CLIENTS;

/// Maximum error of a metadata node's clock. An election takes less time than this. So a new leader's clock can still
/// be behind the timestamp of the old leader's last write.
const SKEW_MAX_MS: u64 = 30_000;

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
const SEEDS: Range<u64> = 1..8;

/// Runs the simulation with one seed and checks every invariant about versions.
fn run(seed: u64) -> Outcome<()> {
    watched_run(&LogWatch::install(), seed)
}

/// Like [`run`], but uses the caller's `watch`, so that the caller can read the logged errors even after a panic.
pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    let outcome = SimWorld::run(seed, |world| async move { scenario(&world).await });
    watch.no_unexpected_errors(seed);
    println!("seed {seed}: {} events, digest {:016x}", outcome.events.len(), outcome.digest);
    outcome
}

async fn scenario(world: &SimWorld) {
    let cluster = SimCluster::start(world, Shape::for_faults(world.seed())).await;
    let mut random = world.random();
    for metadata in &cluster.metadata {
        let skew = random.below(2 * SKEW_MAX_MS + 1);
        metadata.set_clock_skew_ms(i64::try_from(skew).expect("it is small") - SKEW_MAX_MS as i64);
    }
    let history = VersionHistory::new(world);
    let shared = Shared { bodies: Bodies::default(), history };
    let s3 = S3Client::new(cluster.endpoints());
    make_buckets(&s3, &shared, &mut random).await;
    let workload_shard = shard_of(&cluster, SWITCHED).await;
    log("clients begin");
    let clients = (0..CLIENTS).map(|id| {
        let node = world.add_node(&format!("client-{id}"));
        let (endpoints, random, shared) = (cluster.endpoints(), world.random(), shared.clone());
        node.spawn("client", async move {
            VersionActor::new(id, S3Client::new(endpoints), random, shared).run(OPERATIONS).await;
        })
    });
    let switching = switch(&s3, world.random(), &shared.history, SWITCHES);
    let working = join(join_all(clients.collect::<Vec<_>>()), switching);
    for client in Faults::new(&cluster, world.random(), workload_shard).during(working).await.0 {
        client.expect("clients do not stop early");
    }
    check(&cluster, &s3, &shared).await;
}

/// Creates the buckets. The bucket with object lock gets an object before versioning is enabled, so that it contains a
/// version with the id `null`.
async fn make_buckets(s3: &S3Client, shared: &Shared, random: &mut Random) {
    for bucket in BUCKETS {
        let created = s3.create_bucket(0, bucket).await.expect("healthy clusters answer");
        assert_eq!(created.status(), 200, "{:?}", created.code());
    }
    let (etag, body) = shared.bodies.draw(random, 1_000);
    let family = FAMILIES.iter().position(|family| family.bucket == VERSIONED).expect("it has families");
    let began = shared.history.now();
    let put = s3.put(0, VERSIONED, FAMILIES[family].keys[0], body).await.expect("healthy clusters answer");
    assert_eq!(put.status(), 200, "{:?}", put.code());
    let act = VersionAct::Write { body: etag, condition: Condition::Unconditional, name: Some(VersionName::Null) };
    shared.history.note(READER, (family, 0), act, VersionOutcome::Done, began);
    let enabled = s3.put_versioning(0, VERSIONED, "Enabled").await.expect("healthy clusters answer");
    assert_eq!(enabled.status(), 200, "{:?}", enabled.code());
    let locks = s3.enable_locks(0, VERSIONED).await.expect("healthy clusters answer");
    assert_eq!(locks.status(), 200, "{:?}", locks.code());
    assert_eq!(set_versioning(s3, &shared.history, 0, true).await, VersionOutcome::Done);
}

/// Returns the shard that holds the keys of a bucket.
async fn shard_of(cluster: &SimCluster, bucket: &str) -> ShardId {
    let bucket = checks::bucket_id(cluster, bucket).await;
    let map = cluster.catalog.shard_map(deadline()).await.expect("there is a map");
    map.shard_for(bucket, b"").expect("every key has a shard").id
}

async fn check(cluster: &SimCluster, s3: &S3Client, shared: &Shared) {
    let mut listed = Vec::new();
    for bucket in BUCKETS {
        let mut ends = Vec::new();
        for gateway in 0..s3.gateways() {
            let end = list_bucket(s3, shared, (READER, gateway), bucket).await;
            ends.push(end.expect("healthy clusters answer"));
            read_all(s3, shared, gateway, (bucket, &ends[gateway])).await;
        }
        assert_eq!(ends[0], ends[1], "two gateways list the same");
        listed.push((bucket, ends.swap_remove(0)));
    }
    let mut broken = broken(&shared.history.entries(), &shared.history.switches());
    for (bucket, listed) in &listed {
        let counted = counters_equal_the_versions(cluster, &shared.bodies, (bucket, listed)).await;
        broken.extend(counted.err().map(|how| ("E8", how)));
    }
    broken.extend(checks::runs_have_one_holder(cluster).err().map(|how| ("E2", how)));
    let broken: Vec<String> = broken.iter().map(|(promise, how)| format!("{promise} is broken: {how}")).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    if let Err(error) = retained_versions_are_left_when_all_is_deleted(s3, shared).await {
        panic!("locks is broken: {error}");
    }
    if let Err(error) = checks::nothing_is_left(cluster).await {
        panic!("D8 is broken: {error}");
    }
}

/// Reads every listed version, and the latest version of each key.
async fn read_all(s3: &S3Client, shared: &Shared, gateway: usize, (bucket, listed): (&str, &[ListedVersion])) {
    for (place, family) in FAMILIES.iter().enumerate().filter(|(_, family)| family.bucket == bucket) {
        for (key, text) in family.keys.iter().enumerate() {
            read_latest(s3, shared, (READER, gateway), (place, key)).await.expect("healthy clusters answer");
            for entry in listed.iter().filter(|entry| entry.key == *text) {
                let name = entry.seen.name().expect("it is a version");
                let read = read_version(s3, shared, (READER, gateway), ((place, key), name)).await;
                read.expect("healthy clusters answer");
            }
        }
    }
}

#[test]
fn one_seed_keeps_every_promise_of_versions() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        run(seed);
    }
}

#[test]
fn one_seed_gives_one_log_of_versions() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}, twice");
        let (first, second) = (run(seed), run(seed));
        assert!(first.events.len() > 100, "there is something to compare");
        if let Err(first_difference) = logs_are_equal(&first, &second) {
            panic!("seed {seed}: two runs gave two logs: {first_difference}");
        }
    }
}
