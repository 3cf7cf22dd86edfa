//! Simulates a cluster under an operator, with all random choices taken from one seed. The operator adds, takes away,
//! replaces and moves disks and nodes while clients write. The oracle compares each of Cairn's claims with the drives.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::select::{Either, select};
use cairn_runtime::sim::{Outcome, SimWorld, seeds};
use futures::FutureExt;

use crate::checks::assert_kept;
use crate::cluster::SimCluster;
use crate::log_watch::LogWatch;
use crate::operator::{Operator, Script};
use crate::oracle::Oracle;
use crate::same_log::logs_are_equal;
use crate::workload::Writers;

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
pub(crate) const SEEDS: Range<u64> = 0..300;

/// Number of objects that exist before the first step.
const FIRST_OBJECTS: usize = 8;

fn run(seed: u64) -> Outcome<()> {
    watched_run(&LogWatch::install(), seed)
}

/// Runs the simulation with one seed. The caller can read the logged errors from `watch` even after a panic.
pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    let script = Script::of(seed);
    println!("seed {seed}: {:?}", script.steps);
    let outcome = SimWorld::run(seed, |world| async move {
        let ended = AssertUnwindSafe(Box::pin(scenario(&world, &script))).catch_unwind().await;
        // The events hold the operator's steps, and the answers to its commands.
        if ended.is_err() || std::env::var_os("CAIRN_SIM_LOG").is_some() {
            world.events().iter().for_each(|event| println!("seed {seed}: {event}"));
        }
        println!("seed {seed}: ends after {} simulated seconds", world.elapsed().as_secs());
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    watch.no_unexpected_errors(seed);
    outcome
}

async fn scenario(world: &SimWorld, script: &Script) {
    operate(&SimCluster::start(world, script.shape).await, script).await;
}

/// Takes the steps of `script` on a healthy cluster, while the oracle watches the drives.
pub(crate) async fn operate(cluster: &SimCluster, script: &Script) {
    let writers = Writers::new(cluster).await;
    for _ in 0..FIRST_OBJECTS {
        assert!(writers.put_one().await, "a healthy cluster takes writes");
    }
    let oracle = Oracle::new(cluster, writers.ledger()).await;
    let operator = Operator::new(cluster, script.shape, &oracle, &writers);
    let work = async {
        select(Box::pin(operator.follow(&script.steps)), Box::pin(writers.write_steadily())).await;
        operator.wait_until_healed().await;
        oracle.check_at_rest().await;
        oracle.check_may_fail(&operator.read_may_fail().await).await;
    };
    let Either::Left(()) = select(work, Box::pin(oracle.watch())).await else { unreachable!("the oracle never ends") };
    assert_kept("D1", writers.every_object_reads().await);
    assert!(writers.put_one().await, "L1 is broken: a healed cluster refuses a write");
}

/// Runs the seeds on all cores, and names every seed that fails.
pub(crate) fn run_on_all_cores(seeds: &Range<u64>, run: fn(u64) -> Outcome<()>) {
    let next = AtomicU64::new(seeds.start);
    let failures = || -> Vec<u64> {
        let taken = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let taken = taken.take_while(|seed| seeds.contains(seed));
        taken.filter(|seed| catch_unwind(|| drop(run(*seed))).is_err()).collect()
    };
    let failed: Vec<u64> = std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(failures)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("the panics of runs are caught")).collect()
    });
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
}

#[test]
fn one_seed_keeps_every_promise_under_an_operator() {
    run_on_all_cores(&seeds(SEEDS), run);
}

#[test]
fn one_seed_gives_one_log_under_an_operator() {
    let seed = seeds(SEEDS).start;
    if let Err(first_difference) = logs_are_equal(&run(seed), &run(seed)) {
        panic!("seed {seed}: two runs gave two logs: {first_difference}");
    }
}
