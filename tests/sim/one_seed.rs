//! Simulates a whole cluster, with all random choices taken from one seed. Clients work while nodes crash and network
//! links fail. Then every invariant is checked.

use std::ops::Range;
use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::sim::{Outcome, SimWorld, log, seeds};
use cairn_types::ShardId;
use futures::future::join_all;

use crate::checks;
use crate::client::S3Client;
use crate::cluster::{Shape, SimCluster, deadline};
use crate::faults::Faults;
use crate::log_watch::LogWatch;
use crate::same_log::logs_are_equal;
use crate::workload::{Actor, BUCKET, Bodies, CONTESTED, ETag, History, KEYS, list_all, read};

/// Number of clients in a run, and of operations per client.
const CLIENTS: usize = 4;
const OPERATIONS: usize = 40;

/// Longest allowed time from the last fault to the next successful write (invariant L1 in
/// `docs/internals/invariants.md`).
const RECOVERY_MAX: Duration = Duration::from_secs(30);

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
const SEEDS: Range<u64> = 1..8;

/// The checks read every key at the end. The history records these reads under this client id.
const READER: usize = CLIENTS;

/// Runs the simulation with one seed and checks every invariant.
fn run(seed: u64) -> Outcome<()> {
    let watch = LogWatch::install();
    let outcome = SimWorld::run(seed, |world| async move { scenario(&world).await });
    watch.no_unexpected_errors(seed);
    // Two processes that run the same seed must print the same line.
    println!("seed {seed}: {} events, digest {:016x}", outcome.events.len(), outcome.digest);
    outcome
}

async fn scenario(world: &SimWorld) {
    let cluster = SimCluster::start(world, Shape::for_faults(world.seed())).await;
    let (bodies, history) = (Bodies::default(), History::new(world));
    let s3 = S3Client::new(cluster.endpoints());
    let created = s3.create_bucket(0, BUCKET).await.expect("healthy clusters answer");
    assert_eq!(created.status(), 200, "{:?}", created.code());
    let workload_shard = shard_of_keys(&cluster).await;
    log("clients begin");
    let clients = (0..CLIENTS).map(|id| {
        let node = world.add_node(&format!("client-{id}"));
        let (endpoints, random) = (cluster.endpoints(), world.random());
        let (bodies, history) = (bodies.clone(), history.clone());
        node.spawn("client", async move {
            let s3 = S3Client::new(endpoints);
            Actor::new(id, s3, random, bodies, history).run(OPERATIONS).await;
        })
    });
    let working = join_all(clients.collect::<Vec<_>>());
    for client in Faults::new(&cluster, world.random(), workload_shard).during(working).await {
        client.expect("clients do not stop early");
    }
    recovers(&s3, &history).await;
    check(&cluster, &s3, &bodies, &history).await;
}

/// Returns the shard that holds the object keys that the clients write to.
async fn shard_of_keys(cluster: &SimCluster) -> ShardId {
    let bucket = checks::bucket_id(cluster, BUCKET).await;
    let map = cluster.catalog.shard_map(deadline()).await.expect("there is a map");
    map.shard_for(bucket, KEYS[0].as_bytes()).expect("every key has a shard").id
}

/// Waits until a write through each gateway succeeds; panics if that takes longer than [`RECOVERY_MAX`] (L1).
async fn recovers(s3: &S3Client, history: &History) {
    let end = history.now() + RECOVERY_MAX;
    for gateway in 0..s3.gateways() {
        loop {
            let answer = s3.put(gateway, BUCKET, "after all", "written".into()).await;
            if matches!(&answer, Ok(answer) if answer.is_success()) {
                break;
            }
            assert!(history.now() < end, "no write {RECOVERY_MAX:?} after the last fault: {answer:?} (L1)");
            Context::current().clock.sleep(Duration::from_millis(200)).await;
        }
        let deleted = s3.delete(gateway, BUCKET, "after all").await.expect("healthy clusters answer");
        assert_eq!(deleted.status(), 204);
    }
}

/// Checks every invariant. Ids such as D1 are explained in `docs/internals/invariants.md`. The clients must have
/// finished, and all nodes must be running.
pub(crate) async fn check(cluster: &SimCluster, s3: &S3Client, bodies: &Bodies, history: &History) {
    let mut ends = Vec::new();
    for gateway in 0..s3.gateways() {
        list_all(s3, history, (READER, gateway), 1_000).await;
        ends.push(read_all(s3, bodies, history, gateway).await);
    }
    assert_eq!(ends[0], ends[1], "two gateways read the same");
    let end = &ends[0];
    let contested: Vec<_> = end.iter().filter(|(key, _)| CONTESTED.contains(key)).cloned().collect();
    let (entries, pages) = (history.entries(), history.pages());
    let results = [
        ("D1 D2", checks::acknowledged_writes_survive(&entries, end)),
        ("C7", checks::clients_read_their_writes(&entries)),
        ("C2", checks::listings_are_complete_and_ordered(&entries, &pages)),
        ("C4", checks::creates_have_one_winner(&entries, &contested)),
        ("C1", checks::keys_are_linearizable(&entries, &pages)),
        ("E2", checks::runs_have_one_holder(cluster)),
        ("E8", checks::counters_equal_a_recount(cluster, bodies, end).await),
        ("D8", checks::nothing_is_left_when_all_is_deleted(cluster, s3).await),
    ];
    for (promise, result) in results {
        checks::assert_kept(promise, result);
    }
}

async fn read_all<'a>(
    s3: &S3Client,
    bodies: &Bodies,
    history: &History,
    gateway: usize,
) -> Vec<(&'a str, Option<ETag>)> {
    let mut found = Vec::new();
    for key in KEYS.iter().chain(CONTESTED) {
        found.push((*key, read(s3, bodies, history, (READER, gateway), key).await));
    }
    found
}

#[test]
fn one_seed_keeps_every_promise() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        run(seed);
    }
}

#[test]
fn one_seed_gives_one_log() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}, twice");
        let (first, second) = (run(seed), run(seed));
        assert!(first.events.len() > 100, "there is something to compare");
        if let Err(first_difference) = logs_are_equal(&first, &second) {
            panic!("seed {seed}: two runs gave two logs: {first_difference}");
        }
    }
}
