//! Two regions under load and faults, all drawn from one seed. `tests/sim/README.md` lists the faults and the checks.
//!
//! The buckets `photos` of east and west replicate to each other, and clients write to both. East's bucket also
//! replicates to west's bucket `archive`, over a slower path. All three rules are added while the clients write.
//!
//! `CAIRN_SIM_SEED=n` runs one seed, and `CAIRN_SIM_SEED=n..m` runs many. `CAIRN_SIM_LOG=1` prints the events of a run.

mod checks;
mod clients;
mod faults;
mod history;
mod link;
mod planted;
mod recovery;
mod region;
mod speed;

use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_runtime::select::select;
use cairn_runtime::sim::{Outcome, Random, SimWorld, log, seeds};
use cairn_runtime::{Context, Instant};
use cairn_s3::S3Error;
use futures::FutureExt;
use futures::future::{join_all, join3};

use self::clients::Client;
use self::history::{SharedHistory, Written};
use self::link::{LATE_MAX, Wan};
use self::region::{SimRegion, deadline};
use super::support::{Bucket, created, rule_to};
use crate::limits::PLANTED_READER_DELAY;
use crate::regions::Region;
use crate::rules::{self, NewRule, Rules};
use crate::status::{RouteState, RouteStatus, route_status};

/// The default seeds. `CAIRN_SIM_SEED` can replace them.
const SEEDS: Range<u64> = 1..6;

/// Time for which the clients write.
const LOAD: Duration = Duration::from_secs(15);

const CLIENTS_PER_REGION: usize = 2;

/// Pause between two audits of a bucket or a route.
const AUDIT_PAUSE: Duration = Duration::from_millis(400);

/// Longest time from the last fault until every change is delivered. It is far shorter than a day, so the daily
/// comparison cannot hide a lost change.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// At the end of a run, the test checks for this long that no further batch is sent.
const SILENCE: Duration = Duration::from_secs(2);

/// The clock of a metadata node is ahead or behind by at most this many milliseconds.
const SKEW_MAX_MS: u64 = 1_500;

/// The two regions, their buckets, and all that has happened to them.
struct Stage {
    regions: [SimRegion; 2],
    wan: Wan,
    history: SharedHistory,
    east: Bucket,
    west: Bucket,
    archive: Bucket,
}

#[test]
fn two_regions_keep_every_promise() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        run(seed);
    }
}

#[test]
fn two_regions_give_one_log_for_one_seed() {
    let (first, second) = (run(seeds(SEEDS).start), run(seeds(SEEDS).start));
    for (first, second) in first.events.iter().zip(&second.events) {
        assert_eq!(first.to_string(), second.to_string());
    }
    assert_eq!(first.digest, second.digest);
}

/// Runs the simulation with one seed and checks every invariant.
fn run(seed: u64) -> Outcome<()> {
    on_stage(seed, async |stage, random| {
        Box::pin(stage.strand_a_replica()).await;
        Box::pin(stage.play(random)).await;
    })
}

/// Runs `test` with two linked regions.
fn on_stage<T>(seed: u64, test: impl AsyncFnOnce(&mut Stage, Random) -> T) -> Outcome<T> {
    SimWorld::run(seed, async |world| {
        let mut stage = Box::pin(Stage::start(&world)).await;
        let result = AssertUnwindSafe(Box::pin(test(&mut stage, world.random()))).catch_unwind().await;
        stage.wan.close();
        if std::env::var_os("CAIRN_SIM_LOG").is_some() {
            world.events().iter().for_each(|event| println!("{event}"));
        }
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

impl Stage {
    /// Starts and links both regions, without rules and replicators.
    async fn start(world: &SimWorld) -> Self {
        let history = SharedHistory::default();
        let wan = Wan::new(world.random(), SharedHistory::clone(&history));
        let regions = [SimRegion::start(world, &wan, "east", 1).await, SimRegion::start(world, &wan, "west", 2).await];
        let [east, west] = &regions;
        for (own, other) in [(east, west), (west, east)] {
            let (own, cluster) = (&own.gateway.replication, other.gateway.replication.cluster);
            own.regions
                .add(own.session(), Region { name: "other".into(), cluster, ..Region::default() })
                .await
                .unwrap();
        }
        let (east, archive, west) =
            (new_bucket(east, "photos").await, new_bucket(west, "archive").await, new_bucket(west, "photos").await);
        Self { regions, wan, history, east, west, archive }
    }

    fn routes(&self) -> [(&Bucket, &Bucket); 3] {
        [(&self.east, &self.west), (&self.west, &self.east), (&self.east, &self.archive)]
    }

    /// Gives the archive a replica that east knows nothing about, as if east had lost its data. To do so, deletes
    /// east's bucket and creates it again. A comparison must never remove this replica.
    async fn strand_a_replica(&mut self) {
        let (east, archive) = (&self.east, &self.archive);
        east.add_rule(archive).await;
        // The deliberate bug `WriteMissedAfterEnable` adds the rule's reader late. Wait for the reader, so that this
        // bug shows later in the run, and not during this setup.
        Context::current().clock.sleep(2 * PLANTED_READER_DELAY).await;
        let name = east.put("stranded", b"the only copy").await;
        east.shipper(archive).await.ship(&[created(&name)]).await.unwrap();
        east.remove(&name).await;
        let (session, id) = (east.objects().session(), east.local().await.view.id);
        cairn_metadata::delete_bucket(session, id, deadline()).await.unwrap();
        self.east = new_bucket(&self.regions[0], "photos").await;
        let mut history = self.history.lock();
        history.of(&self.archive.address).held.insert(name.clone());
        history.written.insert(name, Written { body: Some(b"the only copy".to_vec()), promised_to: [].into() });
    }

    async fn play(&self, mut random: Random) {
        let clock = Context::current().clock;
        self.wan.change(|conditions| {
            conditions.delay = Duration::from_millis(1 + random.below(100));
            conditions.jitter = Duration::from_millis(random.below(100));
            conditions.slow_bucket = Some(("archive", Duration::from_millis(200 + random.below(800))));
        });
        for region in &self.regions {
            region.metadata.set_clock_skew_ms(random.below(2 * SKEW_MAX_MS) as i64 - SKEW_MAX_MS as i64);
            for place in 0..=random.index(2) {
                region.replace_replicator(place).await;
            }
        }
        let until = clock.now() + LOAD;
        let story = async {
            let (clients, rules) = (self.run_clients(random.fork(), until), self.add_rules(random.fork()));
            join3(clients, rules, faults::inject(self, random.fork(), until)).await;
            log("the load and the faults have ended");
            clock.sleep(LATE_MAX).await;
            for (source, destination) in self.routes() {
                wait_until_in_step(source, destination, Duration::from_millis(500)).await;
            }
        };
        select(Box::pin(story), Box::pin(self.audit_for_ever())).await;
        for bucket in [&self.east, &self.west, &self.archive] {
            checks::audit_bucket(bucket, &self.history).await.unwrap();
        }
        for (source, destination) in self.routes() {
            checks::audit_route(source, destination, &self.history).await.unwrap();
        }
        Box::pin(checks::check_end(self)).await;
        let batches = self.history.lock().batches;
        clock.sleep(SILENCE).await;
        assert_eq!(self.history.lock().batches, batches, "G4 is broken: batches travel although all is in step");
    }

    async fn run_clients(&self, mut random: Random, until: Instant) {
        let buckets = [&self.east, &self.west].repeat(CLIENTS_PER_REGION);
        let client = |bucket| Client { bucket, history: &self.history, random: random.fork() }.run(until);
        join_all(buckets.into_iter().map(client)).await;
    }

    /// Adds the three rules at random times. East and west must be equal at the end, so their rules cover existing
    /// versions.
    async fn add_rules(&self, mut random: Random) {
        let rules = self.routes().map(|(source, destination)| {
            let existing = destination.address != self.archive.address || random.chance(1, 3);
            let pause = Duration::from_millis(random.below(3_000));
            async move {
                Context::current().clock.sleep(pause).await;
                change_rules(source, |rules| rules.add(NewRule { existing, ..rule_to(destination) })).await;
                log(format!("{:?} has a rule to {:?}", source.address, destination.address));
                self.history.lock().of(&source.address).rules.insert(destination.address.clone(), existing);
            }
        });
        join_all(rules).await;
    }

    /// Audits every bucket and every route, each at its own pace, so that a region that is down delays no other audit.
    async fn audit_for_ever(&self) {
        let buckets = [&self.east, &self.west, &self.archive]
            .map(|bucket| repeat(|| checks::audit_bucket(bucket, &self.history)));
        let routes = self.routes().map(|(from, to)| repeat(|| checks::audit_route(from, to, &self.history)));
        futures::future::join(join_all(buckets), join_all(routes)).await;
    }
}

/// Repeats an audit for ever. A failed check panics. An error only means that a bucket could not be read, so it is
/// ignored.
async fn repeat<F: Future<Output = Result<(), clients::Failure>>>(audit: impl Fn() -> F) {
    loop {
        let _ = Box::pin(audit()).await;
        Context::current().clock.sleep_about(AUDIT_PAUSE).await;
    }
}

async fn new_bucket(region: &SimRegion, name: &str) -> Bucket {
    let settings = BucketSettings { versioning: VersioningMode::Enabled, object_lock: true, ..Default::default() };
    region.gateway.bucket_with(name, &region.gateway.owner, settings).await
}

async fn change_rules(bucket: &Bucket, edit: impl Fn(&mut Rules) -> Result<(), S3Error>) {
    let id = bucket.local().await.view.id;
    rules::change(bucket.objects().session(), id, deadline(), edit).await.unwrap();
}

async fn status(source: &Bucket, destination: &Bucket) -> RouteStatus {
    let local = source.local().await;
    route_status(&source.cluster.replication, &local, local.route_to(&destination.address).unwrap()).await.unwrap()
}

/// Polls the status of a route at intervals of `pause`, until the route has nothing left to do. Returns how long that
/// took.
///
/// The final status can be `Differs`, for example because of `strand_a_replica`. The checks decide whether the
/// difference is allowed.
async fn wait_until_in_step(source: &Bucket, destination: &Bucket, pause: Duration) -> Duration {
    let clock = Context::current().clock;
    let began = clock.now();
    loop {
        let (status, waited) = (status(source, destination).await, clock.now() - began);
        if matches!(status.state, RouteState::InStep | RouteState::Differs) && status.lag_versions == 0 {
            return waited;
        }
        assert!(waited < CATCH_UP_MAX, "liveness is broken: the route to {:?} stays {status:?}", destination.address);
        clock.sleep(pause).await;
    }
}
