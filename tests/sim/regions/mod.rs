//! Two linked regions with a paired bucket. While clients write, an operator hands the bucket over, loses a region,
//! takes over and links a new region. An oracle checks each claim that Cairn makes meanwhile.

#![allow(clippy::unwrap_used, reason = "a failed step fails the run, and the panic names its line")]

mod clients;
mod deletions;
mod operator;
mod oracle;
mod region;

use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use cairn_runtime::select::{Either, select};
use cairn_runtime::sim::{Outcome, SimWorld, seeds};
use futures::FutureExt;
use futures::future::join;
use parking_lot::Mutex;

use self::clients::Client;
use self::operator::Operator;
use self::oracle::Ledger;
pub(crate) use self::region::Region;
use crate::log_watch::LogWatch;

const BUCKET: &str = "photos";

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
const SEEDS: Range<u64> = 1..101;

/// Number of versions that are written before the replication is enabled.
const EXISTING_VERSIONS: usize = 20;

/// The state that the operator and the clients share.
struct Stage {
    /// The region to which the clients send their requests.
    writer: Mutex<Arc<Region>>,
    ledger: Mutex<Ledger>,
    /// Whether the rules have the option `--deletes`.
    replicates_deletes: bool,
}

impl Stage {
    fn writer(&self) -> Arc<Region> {
        Arc::clone(&self.writer.lock())
    }
}

pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    let outcome = SimWorld::run(seed, |world| async move {
        let ended = AssertUnwindSafe(Box::pin(scenario(&world))).catch_unwind().await;
        if let Err(panic) = ended {
            world.events().iter().for_each(|event| println!("seed {seed}: {event}"));
            std::panic::resume_unwind(panic);
        }
    });
    watch.no_unexpected_errors(seed);
    outcome
}

async fn scenario(world: &SimWorld) {
    let (first, mut random) = (Arc::new(Region::start(world, "region-0").await), world.random());
    assert!(first.s3.create_bucket(0, BUCKET).await.unwrap().is_success());
    assert!(first.s3.put_versioning(0, BUCKET, "Enabled").await.unwrap().is_success());
    let stage = Stage {
        writer: Mutex::new(Arc::clone(&first)),
        ledger: Mutex::default(),
        replicates_deletes: random.chance(1, 2),
    };
    let [mut one, other] = [random.fork(), random.fork()].map(|random| Client { stage: &stage, random });
    for number in 0..EXISTING_VERSIONS {
        one.put(&first, &format!("old-{number}")).await;
    }
    let operator = async {
        let mut operator = Operator::start(world, &stage, random).await;
        operator.take_steps().await;
        operator
    };
    let load = join(Box::pin(one.work_for_ever()), Box::pin(other.work_for_ever()));
    let Either::Left(operator) = select(Box::pin(operator), load).await else {
        unreachable!("the clients work for ever")
    };
    Box::pin(operator.finish()).await;
}

#[test]
fn one_seed_keeps_every_promise_to_the_operator_of_regions() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        watched_run(&LogWatch::install(), seed);
    }
}
