//! A bucket migrates while its clients switch from the source to Cairn. The source fails, replicators lose power, and
//! the clocks differ. `docs/internals/simulation.md` lists the checks.

#![allow(clippy::unwrap_used, reason = "a failed step fails the run, and the panic names its line")]

mod client;
pub(crate) mod misleading;
pub(crate) mod model;
pub(crate) mod source;

use std::cell::Cell;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use cairn_admin::remote::AddRemote;
use cairn_admin_listener::AdminOperation;
use cairn_migration::admin::{FinishMigration, RunMigration, ShowMigrations, StartMigration};
use cairn_runtime::Context;
use cairn_runtime::sim::{Outcome, SimWorld, log, seeds};
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join, join_all, join3};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::client::{COPY_DESTROYED, Client};
use self::model::{Body, Change, Versioning};
use self::source::{FakeSource, Fault};
use crate::checks::{self, assert_kept};
use crate::cluster::{ACCESS_KEY, PATIENCE, SECRET_KEY, Shape, SimCluster};
use crate::log_watch::LogWatch;
use crate::same_log::logs_are_equal;

/// The default seeds. `CAIRN_SIM_SEED` can replace them. With an even seed, the bucket has versioning.
const SEEDS: Range<u64> = 1..13;

const SHAPE: Shape = Shape { metadata: 1, data_shards: 2, storage: 1, replicators: 2, ..Shape::WHOLE };
const BUCKET: &str = "photos";

/// Keys that nobody changes. With them, the deletes of the clients are too small a share to hold the migration.
const STEADY_KEYS: usize = 100;

/// Largest error of a clock in the cluster. The source's clock can be 100 times as wrong.
const SKEW_MAX_MS: u64 = 1_000;
/// A client rests this long when it switches. Otherwise its last write to the source could look like a conflict.
const SWITCH_PAUSE_MS: u64 = 4 * SKEW_MAX_MS;

const FAULTS: [Fault; 7] = [
    Fault::Down,
    Fault::Hang,
    Fault::KeyRevoked,
    Fault::Overloaded,
    Fault::WrongRoute,
    Fault::FlakyDownloads,
    Fault::CorruptBodies,
];

struct Stage {
    cluster: SimCluster,
    source: FakeSource,
}

pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    run_and_show_failure(watch, seed, |world| Box::pin(scenario(world)))
}

fn run_and_show_failure(watch: &LogWatch, seed: u64, scenario: fn(&SimWorld) -> LocalBoxFuture<'_, ()>) -> Outcome<()> {
    let outcome = SimWorld::run(seed, |world| async move {
        let ended = AssertUnwindSafe(scenario(&world)).catch_unwind().await;
        if let Err(panic) = ended {
            world.events().iter().for_each(|event| println!("seed {seed}: {event}"));
            std::panic::resume_unwind(panic);
        }
    });
    watch.no_unexpected_errors(seed);
    outcome
}

async fn scenario(world: &SimWorld) {
    let stage = Box::pin(Stage::start(world)).await;
    for number in 0..STEADY_KEYS {
        stage.source.change(&format!("steady-{number}"), Change::Put(Body("steady".into())));
    }
    let mut clients = Box::pin(stage.disturb_the_first_pass()).await;
    clients.extend(Box::pin(stage.switch_under_faults()).await);
    // From here on, Cairn must do without the source.
    stage.source.set_fault(Some(Fault::Down));
    for client in &mut clients {
        Box::pin(client.check_detached()).await;
    }
    assert_kept("E2", checks::runs_have_one_holder(&stage.cluster));
}

impl Stage {
    async fn start(world: &SimWorld) -> Self {
        let (cluster, host, mut random) =
            (SimCluster::start(world, SHAPE).await, world.add_node("source"), world.random());
        let mut skew = || random.below(2 * SKEW_MAX_MS) as i64 - SKEW_MAX_MS as i64;
        cluster.hosts().for_each(|host| host.set_clock_skew_ms(skew()));
        host.set_clock_skew_ms(100 * skew());
        let versioning = if world.seed().is_multiple_of(2) { Versioning::On } else { Versioning::Off };
        let stage = Self { cluster, source: FakeSource::start(&host, versioning, random).await };
        // The cluster knows this key too, as after an import of the source's users.
        let key = json!({"access_key": ACCESS_KEY, "secret_key": SECRET_KEY});
        let settings = json!({"endpoint": format!("http://{}", stage.source.address), "bucket": BUCKET, "key": key});
        stage.admin::<AddRemote>(json!({"name": "old", "settings": settings})).await;
        stage
    }

    /// Holds some downloads of the first pass. A client overtakes one half, and a crash interrupts the other.
    async fn disturb_the_first_pass(&self) -> Vec<Client> {
        let [mut raced, mut interrupted] = [self.client("held-raced-").await, self.client("held-long-").await];
        let mut idle = self.client("idle-").await;
        sleep_ms(SWITCH_PAUSE_MS).await;
        self.source.set_fault(Some(Fault::Withholds("held-")));
        self.admin::<StartMigration>(json!({"selection": {"source": format!("old/{BUCKET}")}})).await;
        self.wait_until("later keys are copied", |line| line["copied_versions"] != 0).await;
        raced.overwrite_and_delete().await;
        self.source.set_fault(Some(Fault::Withholds("held-long-")));
        sleep_ms(3_000).await;
        raced.read_all().await;

        let replicators = || (0..SHAPE.replicators).map(|index| self.cluster.replicator(index));
        join_all(replicators().map(|replicator| replicator.crash())).await;
        self.source.set_fault(Some(Fault::Down));
        interrupted.read_all().await;
        self.source.set_fault(None);
        join_all(replicators().map(|replicator| replicator.start())).await;
        self.wait_until("the first pass is complete", |line| line["complete_pass"] != 0).await;
        for client in [&mut interrupted, &mut idle] {
            client.check_stored_versions("a complete pass has left a key out").await;
        }
        vec![raced, interrupted, idle]
    }

    /// Lets clients with new keys switch one by one. They work on until the migration has finished.
    async fn switch_under_faults(&self) -> Vec<Client> {
        let (switched, is_over) = (Cell::new(0), Cell::new(false));
        let is_finishing = Cell::new(false);
        let step = async |client: &mut Client| {
            client.take_random_step().await;
            let destroyed = client.destroyed_copies().await;
            assert!(destroyed.is_empty() || is_finishing.get(), "{COPY_DESTROYED}: {destroyed:?}");
        };
        let work = async |prefix: &str, steps_max: u64| {
            let mut client = self.client(prefix).await;
            for _ in 0..self.cluster.world.random().below(steps_max) {
                step(&mut client).await;
            }
            sleep_ms(SWITCH_PAUSE_MS).await;
            client.has_switched = true;
            switched.set(switched.get() + 1);
            while !is_over.get() {
                step(&mut client).await;
            }
            client
        };
        let clients = [work("ann-", 1), work("bob-", 20), work("joe-", 40), work("sue-", 80)];
        let count = clients.len();
        let operate = async {
            let all_switch = self.wait_until("all clients have switched", |_| switched.get() == count);
            join3(self.fail_the_source(3), self.crash_replicators(4), all_switch).await;
            is_finishing.set(true);
            self.admin::<FinishMigration>(json!({"bucket": BUCKET})).await;
            self.crash_replicators(1).await;
            let line = self.wait_until("there is a proof", |line| !line["proof"].is_null()).await;
            assert_eq!(line["proof"]["equal"], true, "{line}");
            self.wait_until("the migration has finished", |line| line["state"] == "finished").await;
            is_over.set(true);
        };
        join(join_all(clients), operate).await.0
    }

    async fn fail_the_source(&self, times: usize) {
        let mut random = self.cluster.world.random();
        for _ in 0..times {
            sleep_ms(random.below(30_000)).await;
            self.source.set_fault(Some(FAULTS[random.index(FAULTS.len())]));
            sleep_ms(random.below(8_000)).await;
            self.source.set_fault(None);
        }
    }

    async fn crash_replicators(&self, times: usize) {
        let mut random = self.cluster.world.random();
        for round in 0..times {
            if round > 0 {
                sleep_ms(random.below(20_000)).await;
                self.admin::<RunMigration>(json!({"bucket": BUCKET})).await;
            }
            sleep_ms(random.below(5_000)).await;
            let victim = self.cluster.replicator(random.index(SHAPE.replicators));
            log(format!("fault: {} loses power", victim.host.name()));
            victim.crash().await;
            sleep_ms(random.below(3_000)).await;
            victim.start().await;
        }
    }

    async fn client(&self, prefix: &str) -> Client {
        Box::pin(Client::new(&self.cluster, &self.source, prefix)).await
    }

    /// Returns the first status of the migration that fits.
    async fn wait_until(&self, event: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let end = self.cluster.world.elapsed() + PATIENCE;
        loop {
            let line = self.admin::<ShowMigrations>(json!({"bucket": BUCKET})).await["migrations"][0].take();
            if fits(&line) {
                return line;
            }
            assert!(self.cluster.world.elapsed() < end, "it never happens that {event}: {line}");
            sleep_ms(2_000).await;
        }
    }

    async fn admin<O: AdminOperation + DeserializeOwned>(&self, request: Value) -> Value {
        json!(self.cluster.admin::<O>(&serde_json::from_value(request).unwrap()).await.unwrap())
    }
}

async fn sleep_ms(milliseconds: u64) {
    Context::current().clock.sleep(Duration::from_millis(milliseconds)).await;
}

#[test]
fn one_seed_keeps_every_promise_of_a_migration() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        watched_run(&LogWatch::install(), seed);
    }
}

#[test]
fn bodies_that_outlast_a_turn_arrive_while_other_buckets_wait() {
    // A thread without a watch makes `tracing` turn its warnings off, also for the tests that compare logs.
    let _watch = LogWatch::install();
    let watch = LogWatch::install();
    SimWorld::run(1, |world| async move {
        let stage = Box::pin(Stage::start(&world)).await;
        stage.cluster.replicator(1).crash().await;
        stage.source.change("slow", Change::Put(Body(vec![7; 150].into())));
        stage.source.set_fault(Some(Fault::SlowLine));
        for number in 0..5 {
            let selection = json!({"source": format!("old/{BUCKET}"), "target": format!("copy-{number}")});
            stage.admin::<StartMigration>(json!({"selection": selection})).await;
        }
        // Four buckets copy at once, and then the fifth.
        sleep_ms(400_000).await;
        let status = stage.admin::<ShowMigrations>(json!({})).await;
        assert!((0..5).all(|number| status["migrations"][number]["copied_versions"] == 1), "{status}");
    });
    watch.no_unexpected_errors(1);
}

/// Begins with a seed whose bucket has versioning.
#[test]
fn one_seed_gives_one_log_of_a_migration() {
    for seed in seeds(2..4) {
        let [first, second] = [seed; 2].map(|seed| watched_run(&LogWatch::install(), seed));
        if let Err(first_difference) = logs_are_equal(&first, &second) {
            panic!("seed {seed}: two runs gave two logs: {first_difference}");
        }
    }
}
