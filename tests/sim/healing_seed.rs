//! Simulates a whole cluster, with all random choices taken from one seed. While clients work, the test destroys all of
//! the cluster's original disks and metadata nodes, one after the other. The cluster must return to full redundancy
//! after each loss, and every object must still be readable.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_runtime::sim::{Outcome, Random, SimNode, SimWorld, log, seeds};

use crate::checks::{self, assert_kept};
use crate::client::S3Client;
use crate::cluster::{Shape, SimCluster};
use crate::faults::Losses;
use crate::log_watch::LogWatch;
use crate::one_seed::check;
use crate::same_log::logs_are_equal;
use crate::workload::{Actor, BUCKET, Bodies, History};

/// Number of clients in a run.
const CLIENTS: usize = 3;

/// A bucket whose objects stay as they are.
const KEPT: &str = "kept";
const KEPT_KEYS: &[&str] = &["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12"];

/// Length of each object in the `KEPT` bucket: long enough for two blobs.
const KEPT_LEN: usize = 300_000;

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
const SEEDS: Range<u64> = 1..3;

/// Runs the simulation with one seed and checks every invariant.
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
    let cluster = SimCluster::start(world, Shape::HEALING).await;
    let (bodies, history) = (Bodies::default(), History::new(world));
    let (s3, mut random) = (S3Client::new(cluster.endpoints()), world.random());
    for bucket in [BUCKET, KEPT] {
        let created = s3.create_bucket(0, bucket).await.expect("healthy clusters answer");
        assert_eq!(created.status(), 200, "{:?}", created.code());
    }
    put_kept_objects(&s3, &bodies, &mut random).await;
    let mut losses = Losses::new(&cluster, world.random(), checks::bucket_id(&cluster, KEPT).await);
    let mut clients = Clients::start(world, &cluster, &bodies, &history).await;
    let mut first_disks: Vec<usize> = (0..cluster.storage.len()).collect();
    while !first_disks.is_empty() {
        let index = first_disks.swap_remove(random.index(first_disks.len()));
        clients.work_during(losses.destroy(index)).await;
        losses.nothing_is_lacking().await;
        every_object_reads(&s3, &bodies).await;
    }
    let mut first_metadata: Vec<usize> = (0..Shape::HEALING.metadata).collect();
    while !first_metadata.is_empty() {
        let index = first_metadata.swap_remove(random.index(first_metadata.len()));
        clients.work_during(losses.destroy_metadata(index)).await;
        losses.nothing_is_lacking().await;
        every_object_reads(&s3, &bodies).await;
    }
    clients.work_during(losses.return_late(random.index(cluster.storage.len()))).await;
    losses.nothing_is_lacking().await;
    every_object_reads(&s3, &bodies).await;
    log("all losses are over");
    assert_kept("D8", checks::moved_copies_are_deleted(&cluster).await);
    for key in KEPT_KEYS {
        let deleted = s3.delete(0, KEPT, key).await.expect("healthy clusters answer");
        assert_eq!(deleted.status(), 204, "{:?}", deleted.code());
    }
    check(&cluster, &s3, &bodies, &history).await;
}

async fn put_kept_objects(s3: &S3Client, bodies: &Bodies, random: &mut Random) {
    for key in KEPT_KEYS {
        let (_, body) = bodies.draw(random, KEPT_LEN);
        let put = s3.put(0, KEPT, key, body).await.expect("healthy clusters answer");
        assert_eq!(put.status(), 200, "{:?}", put.code());
    }
}

async fn every_object_reads(s3: &S3Client, bodies: &Bodies) {
    for (bucket, least) in [(BUCKET, 0), (KEPT, KEPT_KEYS.len())] {
        let read = checks::every_object_reads(s3, bodies, bucket).await;
        assert!(read.as_ref().is_ok_and(|count| *count >= least), "D1 is broken in bucket {bucket}: {read:?}");
    }
}

/// Clients that work while disks are lost. They pause between losses, so that the checks see an idle cluster.
struct Clients {
    nodes: Vec<SimNode>,
    actors: Vec<Actor>,
}

impl Clients {
    async fn start(world: &SimWorld, cluster: &SimCluster, bodies: &Bodies, history: &History) -> Self {
        let mut clients = Self { nodes: Vec::new(), actors: Vec::new() };
        for id in 0..CLIENTS {
            let node = world.add_node(&format!("client-{id}"));
            let (endpoints, random) = (cluster.endpoints(), world.random());
            let (bodies, history) = (bodies.clone(), history.clone());
            // An `S3Client` sends from the simulated node that created it, so create it in a task of `node`.
            let actor = async move { Actor::new(id, S3Client::new(endpoints), random, bodies, history) };
            clients.actors.push(node.spawn("client", actor).await.expect("a client starts"));
            clients.nodes.push(node);
        }
        clients
    }

    /// Keeps all clients sending requests until `work` completes, then waits for their last requests to finish.
    async fn work_during(&mut self, work: impl Future<Output = ()>) {
        let is_over = Arc::new(AtomicBool::new(false));
        let actors = self.actors.drain(..);
        let begin = |(node, actor): (&SimNode, Actor)| node.spawn("client", actor.run_until(Arc::clone(&is_over)));
        let working: Vec<_> = self.nodes.iter().zip(actors).map(begin).collect();
        work.await;
        is_over.store(true, Ordering::Relaxed);
        for client in working {
            self.actors.push(client.await.expect("clients do not stop early"));
        }
    }
}

#[test]
fn one_seed_keeps_every_promise_while_all_disks_are_lost() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        run(seed);
    }
}

#[test]
fn one_seed_gives_one_log_while_all_disks_are_lost() {
    // Use only one seed: these runs are long, and `one_seed.rs` and `versioned_seed.rs` already test determinism with
    // several seeds.
    let seed = seeds(SEEDS).start;
    println!("seed {seed}, twice");
    let (first, second) = (run(seed), run(seed));
    if let Err(first_difference) = logs_are_equal(&first, &second) {
        panic!("seed {seed}: two runs gave two logs: {first_difference}");
    }
}
