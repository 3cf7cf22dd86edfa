//! Simulates five metadata nodes in three zones. The oracle checks where the voters come to rest. Then each zone loses
//! its metadata nodes in turn.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::select::{Either, select};
use cairn_runtime::sim::{Outcome, SimWorld, seeds};
use futures::future::join_all;

use crate::checks::assert_kept;
use crate::cluster::{Shape, SimCluster};
use crate::log_watch::LogWatch;
use crate::oracle::Oracle;
use crate::workload::Writers;

/// The zones of the metadata nodes. The first three nodes found the shards, and two of them always share a zone.
const LAYOUTS: [[&str; 5]; 3] = [["a", "a", "b", "b", "c"], ["a", "b", "a", "c", "c"], ["a", "a", "a", "b", "c"]];

/// Time in which the three shards must have reached their places. Each of them moves at most twice.
const SETTLING: Duration = Duration::from_secs(60);

/// Time for the elections after a failure (L1), and for a restarted node to catch up.
const RECOVERY: Duration = Duration::from_secs(10);

/// Runs the simulation with one seed. The caller can read the logged errors from `watch` even after a panic.
pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    let shape = Shape {
        metadata: 5,
        metadata_zones: &LAYOUTS[(seed / 2 % 3) as usize],
        metadata_copies: if seed.is_multiple_of(2) { "5" } else { "auto" },
        data_shards: 2,
        storage: 1,
        gateways: 1,
        ..Shape::WHOLE
    };
    let outcome = SimWorld::run(seed, |world| async move { Box::pin(scenario(&world, shape)).await });
    watch.no_unexpected_errors(seed);
    outcome
}

async fn scenario(world: &SimWorld, shape: Shape) {
    let clock = Context::current().clock;
    let cluster = SimCluster::start(world, shape).await;
    let writers = Writers::new(&cluster).await;
    assert!(writers.put_one().await, "a healthy cluster takes writes");
    let oracle = Oracle::new(&cluster, writers.ledger()).await;
    let work = async {
        clock.sleep(SETTLING).await;
        for zone in ["a", "b", "c"] {
            oracle.check_zones(shape.metadata_zones);
            let lost = || (0..shape.metadata).filter(|index| shape.metadata_zones[*index] == zone);
            join_all(lost().map(|index| cluster.crash_metadata(index))).await;
            clock.sleep(RECOVERY).await;
            assert_kept("L4", writers.every_object_reads().await);
            assert!(writers.put_one().await, "L4 is broken: a write fails without zone {zone}");
            join_all(lost().map(|index| cluster.start_metadata(index))).await;
            clock.sleep(RECOVERY).await;
        }
    };
    let Either::Left(()) = select(Box::pin(work), Box::pin(oracle.watch())).await else {
        unreachable!("the oracle never ends")
    };
}

#[test]
fn one_seed_keeps_every_promise_while_zones_fail() {
    for seed in seeds(0..2) {
        drop(watched_run(&LogWatch::install(), seed));
    }
}
