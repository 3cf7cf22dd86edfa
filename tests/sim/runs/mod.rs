//! Simulations that follow a fixed script. Most of them force one particular race, which random simulations would
//! rarely produce. To do so, they pause a metadata command at a breakpoint (`cluster/calls.rs`).

mod bucket_deleted;
mod complete_elsewhere;
mod events;
mod fenced_session;
mod idle;
mod journal;
mod leader_killed;
mod locked;
mod lost_fragments;
mod lost_reply;
mod metering;
pub(crate) mod old_cache;
mod resolved_sequence;
mod slow_disks;
mod tokens;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::RemoveReader;
use cairn_catalog::rows::ReaderKind;
use cairn_runtime::sim::SimWorld;
use cairn_runtime::{Context, OnExit, TaskHandle};
use futures::FutureExt;

use crate::client::{Answer, NoAnswer, S3Client};
use crate::cluster::{Shape, SimCluster, deadline};
use crate::log_watch::LogWatch;

/// The bucket that all tests in this module use.
const BUCKET: &str = "named-run";

/// Body lengths. A `LARGE` body is stored as fragments; a `SMALL` body is stored inline in the metadata.
const LARGE: usize = 300_000;
const SMALL: usize = 100;

/// A healthy cluster with one bucket. Both gateways have written to the bucket, so both have cached its configuration.
struct Fixture {
    cluster: SimCluster,
    s3: Arc<S3Client>,
}

/// Runs `play` on a new cluster; panics if the cluster logs an unexpected error.
fn simulate<F: Future<Output = ()>>(seed: u64, play: impl FnOnce(Fixture) -> F) {
    simulate_on(Shape::UNHEALED, seed, play);
}

fn simulate_on<F: Future<Output = ()>>(shape: Shape, seed: u64, play: impl FnOnce(Fixture) -> F) {
    let watch = LogWatch::install();
    SimWorld::run(seed, |world| async move {
        let cluster = SimCluster::start(&world, shape).await;
        let s3 = Arc::new(S3Client::new(cluster.endpoints()));
        let fixture = Fixture { cluster, s3 };
        assert_eq!(status_of(fixture.s3.create_bucket(0, BUCKET).await), 200);
        for gateway in 0..2 {
            assert_eq!(status_of(fixture.s3.put(gateway, BUCKET, "warm", body(1, SMALL)).await), 200);
        }
        play(fixture).await;
    });
    watch.no_unexpected_errors(seed);
}

impl Fixture {
    /// Removes the only reader of a kind and leaves its rule, like a data shard that goes back further than the root.
    async fn lose_reader(&self, kind: ReaderKind) {
        let catalog = &self.cluster.catalog;
        let (_, reader) = catalog.readers_of_kind(kind, None, deadline()).await.expect("the shards answer").remove(0);
        let remove = RemoveReader { bucket: reader.bucket, reader: reader.id, unused_in: reader.config_version };
        catalog.remove_reader(remove, deadline()).await.expect("the shards answer");
        assert_eq!(catalog.readers_of_kind(kind, None, deadline()).await.expect("the shards answer"), []);
    }

    async fn recover_from_one_member(&self) {
        for index in [1, 2] {
            self.cluster.destroy_metadata(index).await;
        }
        self.cluster.crash_metadata(0).await;
        self.cluster.recover_metadata(0).await;
        self.cluster.start_metadata(0).await;
        sleep(60).await;
    }

    /// Sends a request in a task of its own.
    fn begin<F>(&self, send: impl FnOnce(Arc<S3Client>) -> F) -> TaskHandle<Result<Answer, NoAnswer>>
    where
        F: Future<Output = Result<Answer, NoAnswer>> + Send + 'static,
    {
        Context::current().tasks.spawn("client", OnExit::Ignore, send(Arc::clone(&self.s3)))
    }

    fn begin_put(&self, gateway: usize, key: &'static str, body: Bytes) -> TaskHandle<Result<Answer, NoAnswer>> {
        self.begin(|s3| async move { s3.put(gateway, BUCKET, key, body).await })
    }

    /// Reads a key through every running gateway and checks that they all agree. Returns `None` if the key is missing.
    async fn read(&self, key: &str) -> Option<Bytes> {
        let mut found = Vec::new();
        for gateway in self.running_gateways() {
            let answer = self.s3.get(gateway, BUCKET, key).await.expect("a gateway that runs answers");
            assert!(matches!(answer.status(), 200 | 404), "{} {:?}", answer.status(), answer.code());
            found.push((answer.status() == 200).then_some(answer.body));
        }
        assert!(found.windows(2).all(|pair| pair[0] == pair[1]), "the gateways disagree on {key:?}");
        found.swap_remove(0)
    }

    fn running_gateways(&self) -> Vec<usize> {
        let runs = |place: &usize| self.cluster.gateways[*place].state() == cairn_runtime::sim::SimNodeState::Running;
        (0..self.cluster.gateways.len()).filter(runs).collect()
    }
}

/// Returns whether the request of a task is still unanswered.
fn is_under_way(task: &mut TaskHandle<Result<Answer, NoAnswer>>) -> bool {
    task.now_or_never().is_none()
}

/// Returns the HTTP status of an answer.
fn status_of(answer: Result<Answer, NoAnswer>) -> u16 {
    answer.expect("there is an answer").status()
}

/// Builds a body of `len` bytes. Different values of `mark` give different contents.
fn body(mark: u8, len: usize) -> Bytes {
    (0..len).map(|i| (i % 241) as u8 ^ mark).collect()
}

async fn sleep(seconds: u64) {
    Context::current().clock.sleep(Duration::from_secs(seconds)).await;
}
