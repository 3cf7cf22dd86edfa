//! The operator and the oracle, with all features at once: lifecycle with a tier, a migration, replication with a
//! carried account, an event target and quotas. The operator restores an old backup, starts a copy of the cluster, and
//! moves the clock. Cairn must destroy nothing meanwhile. `docs/internals/simulation.md` lists the checks.

#![allow(clippy::unwrap_used, reason = "a failed step fails the run, and the panic names its line")]

mod clients;
mod objects;
mod operator;
mod oracle;
mod script;
mod stage;

use std::fmt::Debug;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use cairn_admin_listener::AdminOperation;
use cairn_runtime::select::{Either, select};
use cairn_runtime::sim::{Outcome, SimWorld, seeds};
use cairn_runtime::{Context, Instant};
use futures::FutureExt;
use futures::future::join;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::operator::Operator;
pub(crate) use self::script::{CopyStart, Script, Step};
use self::stage::Stage;
use crate::log_watch::LogWatch;
use crate::operator_seed::{operate, run_on_all_cores};
use crate::regions::Region;

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
pub(crate) const SEEDS: Range<u64> = 1..101;

/// Longest wait for anything that the manual promises.
const PATIENCE: Duration = Duration::from_secs(90);

/// Pause before a command or a look is repeated.
const PAUSE: Duration = Duration::from_millis(500);

pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    let script = Script::of(seed);
    println!("seed {seed}: {:?}", script.steps);
    let outcome = SimWorld::run(seed, |world| async move {
        let ended = AssertUnwindSafe(Box::pin(scenario(&world, &script))).catch_unwind().await;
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
    let stage = Box::pin(Stage::start(world, script)).await;
    let work = async {
        Box::pin(stage.check_features()).await;
        Operator::new(&stage).follow(&script.steps).await;
        Box::pin(stage.check_features()).await;
    };
    let background = join(Box::pin(stage.work_for_ever()), Box::pin(stage.watch_revoked_key()));
    let Either::Left(()) = select(Box::pin(work), background).await else { unreachable!("the clients work for ever") };
    if let Some(step) = script.disk_step {
        let disks = crate::operator::Script { shape: script.shape, steps: vec![step] };
        Box::pin(operate(&stage.east.cluster, &disks)).await;
    }
    stage.check_objects_in_east().await;
}

/// Repeats an operation of the admin API until it succeeds.
async fn admin<O: AdminOperation + DeserializeOwned>(region: &Region, request: Value) -> Value {
    let operation: O = serde_json::from_value(request).unwrap();
    json!(repeat(O::PATH, async || region.cluster.admin(&operation).await).await)
}

async fn wait_until(event: &str, has_happened: impl AsyncFn() -> bool) {
    repeat(&format!("the wait until {event}"), async || has_happened().await.then_some(()).ok_or("not yet")).await;
}

async fn repeat<T, E: Debug>(what: &str, attempt: impl AsyncFn() -> Result<T, E>) -> T {
    let end = now() + PATIENCE;
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(last) => assert!(now() < end, "progress is broken: {what} takes too long: {last:?}"),
        }
        sleep(PAUSE).await;
    }
}

async fn sleep(duration: Duration) {
    Context::current().clock.sleep(duration).await;
}

/// Returns the true time. No step moves the monotonic clock.
fn now() -> Instant {
    Context::current().clock.now()
}

#[test]
fn one_seed_keeps_every_promise_in_doubt() {
    run_on_all_cores(&seeds(SEEDS), |seed| watched_run(&LogWatch::install(), seed));
}
