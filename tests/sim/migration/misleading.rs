//! The source misleads: it comes back empty, skips keys in one kind of listing, or leads to the cluster itself.
//!
//! Before `finish`, no copy is destroyed. "Equal" is never said with a key missing.

use std::ops::Range;

use cairn_migration::admin::{FinishMigration, RunMigration, StartMigration};
use cairn_runtime::sim::{Outcome, SimWorld, log, seeds};
use serde_json::{Value, json};

use super::client::Client;
use super::model::{Body, Change};
use super::source::{Fault, Listing};
use super::{BUCKET, Stage, run_and_show_failure, sleep_ms};
use crate::client::S3Client;
use crate::log_watch::LogWatch;

/// The default seeds, which have every combination of versioning, [`Namesake`] and skipping listing.
pub(crate) const SEEDS: Range<u64> = 1..13;

/// Begins the keys that one kind of listing skips.
const SKIPPED: &str = "cat-05-skipped-";

/// The thing that Cairn has under the source's name, when the source's address leads there.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Namesake {
    AnotherBucket,
    TheMigratingBucket,
    Nothing,
}

impl Namesake {
    pub(crate) fn of(seed: u64) -> Self {
        [Self::AnotherBucket, Self::TheMigratingBucket, Self::Nothing][(seed / 2 % 3) as usize]
    }
}

/// Returns the listing that skips keys with this seed.
pub(crate) fn skipping_listing(seed: u64) -> Listing {
    if (seed / 6).is_multiple_of(2) { Listing::Versions } else { Listing::Current }
}

pub(crate) fn watched_run(watch: &LogWatch, seed: u64) -> Outcome<()> {
    run_and_show_failure(watch, seed, |world| Box::pin(scenario(world)))
}

async fn scenario(world: &SimWorld) {
    let stage = Box::pin(Stage::start(world)).await;
    let namesake = Namesake::of(world.seed());
    let name = if namesake == Namesake::TheMigratingBucket { BUCKET } else { "old-photos" };
    if namesake == Namesake::AnotherBucket {
        assert!(S3Client::new(stage.cluster.endpoints()).create_bucket(0, name).await.unwrap().is_success());
    }
    let mut clients = vec![stage.client("cat-").await, stage.client("dog-").await];
    stage.admin::<StartMigration>(json!({"selection": {"source": format!("old/{name}"), "target": BUCKET}})).await;
    stage.run_pass(&mut clients).await;
    Box::pin(stage.lose_one_key(&mut clients)).await;
    Box::pin(stage.come_back_empty(&mut clients)).await;
    Box::pin(stage.lead_to_the_cluster(&mut clients)).await;
    Box::pin(stage.skip_keys_until_the_end(&mut clients)).await;
    stage.source.set_fault(Some(Fault::Down));
    stage.check_no_key_is_missing().await;
    for client in &mut clients {
        Box::pin(client.check_detached()).await;
    }
}

impl Stage {
    async fn lose_one_key(&self, clients: &mut [Client]) {
        clients[1].erase_a_key_at_the_source();
        let line = self.run_pass(clients).await;
        assert_eq!((&line["state"], &line["hidden"]["keys"]), (&json!("following"), &json!(1)), "{line}");
        clients[1].read_all().await;
    }

    async fn come_back_empty(&self, clients: &mut [Client]) {
        self.source.set_fault(Some(Fault::Empty));
        let line = self.run_pass(clients).await;
        assert_eq!(line["state"], "held", "{line}");
        // The first client has lost no key before, so it sees all its keys while the migration is held.
        clients[0].read_all().await;
        let line = self.try_to_finish(clients).await;
        assert_eq!(line["state"], "held", "{line}");
        self.source.set_fault(None);
        let line = self.run_pass(clients).await;
        assert_eq!(line["state"], "following", "{line}");
    }

    async fn lead_to_the_cluster(&self, clients: &mut Vec<Client>) {
        self.source.set_fault(Some(Fault::LeadsTo(self.cluster.endpoints()[0])));
        // Calls that are under way still reach the source.
        sleep_ms(1_000).await;
        let mut uncopied = self.client("eel-").await;
        uncopied.read_all().await;
        self.crash_replicators(1).await;
        let line = self.try_to_finish(clients).await;
        let problem = line["problem"].as_str().unwrap_or_default();
        assert!(line["state"] == "stopped" && problem.contains("leads to this cluster"), "no stop: {line}");
        uncopied.read_all().await;
        uncopied.fail_to_create_all().await;
        clients.push(uncopied);
        self.source.set_fault(None);
        let line = self.wait_until("the migration goes on by itself", |line| line["state"] != "stopped").await;
        assert!(line["ended"].is_null() && line["state"] != "finishing", "a failed finish takes effect: {line}");
        self.run_pass(clients).await;
    }

    async fn skip_keys_until_the_end(&self, clients: &mut [Client]) {
        self.source.set_fault(Some(Fault::Skips(skipping_listing(self.cluster.world.seed()), SKIPPED)));
        let mut random = self.cluster.world.random();
        for number in 0..3 {
            self.source.change(&format!("{SKIPPED}{number}"), Change::Put(Body::random(&mut random)));
        }
        self.run_pass(clients).await;
        if self.try_to_finish(clients).await["state"] != "finished" {
            self.source.set_fault(None);
            let line = self.try_to_finish(clients).await;
            assert_eq!(line["state"], "finished", "{line}");
        }
    }

    /// Runs a whole pass, and checks that it has destroyed no copy.
    async fn run_pass(&self, clients: &mut [Client]) -> Value {
        let before = self.admin::<RunMigration>(json!({"bucket": BUCKET})).await["migrations"][0]["pass"].as_u64();
        let line = self.wait_until("a pass is complete", |line| line["complete_pass"].as_u64() > before).await;
        for client in clients {
            client.check_copies_are_kept().await;
        }
        line
    }

    /// Runs `finish` to its end, and checks its verdict. A `finish` that fails must destroy no copy.
    async fn try_to_finish(&self, clients: &mut [Client]) -> Value {
        self.admin::<FinishMigration>(json!({"bucket": BUCKET})).await;
        let is_over = |line: &Value| !matches!(line["state"].as_str(), Some("finishing" | "verifying" | "detaching"));
        let line = self.wait_until("finish has ended", is_over).await;
        log(format!("finish ends in the state {}", line["state"]));
        if line["proof"]["equal"] == true {
            self.check_no_key_is_missing().await;
        }
        for client in clients.iter_mut().filter(|_| line["state"] != "finished") {
            client.check_copies_are_kept().await;
        }
        line
    }

    /// Compares the bucket's own rows with the true state of the source, which no listing distorts.
    async fn check_no_key_is_missing(&self) {
        let listed = S3Client::new(self.cluster.endpoints()).send(0, super::client::stored_versions("")).await.unwrap();
        let stored = listed.elements(&["Version"]);
        for (key, body) in self.source.current_objects() {
            let is_there =
                stored.iter().any(|(_, entry)| entry.text("Key").unwrap() == key && entry.etag() == Some(body.etag()));
            assert!(is_there, "equal is said with a key missing: {key}");
        }
    }
}

#[test]
fn one_seed_keeps_every_promise_while_the_source_of_a_migration_misleads() {
    for seed in seeds(SEEDS) {
        println!("seed {seed}");
        watched_run(&LogWatch::install(), seed);
    }
}
