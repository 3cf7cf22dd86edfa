//! Both regions write. Meanwhile east's metadata is recovered from a member that has missed the commands of the last
//! seconds. East forgets versions, changes, cursors and arrivals, and gives new changes the sequence numbers of
//! forgotten ones.

use std::time::Duration;

use cairn_catalog::command::FinishRestore;
use cairn_catalog::rows::Stamps;
use cairn_metadata::Route;
use cairn_runtime::Context;
use cairn_runtime::sim::{Random, log, seeds};

use super::checks::{audit_bucket, list};
use super::history::region_of;
use super::link::LATE_MAX;
use super::{Stage, on_stage, wait_until_in_step};

/// Time for which the clients write in each of the three phases: before the metadata is copied, after that, and after
/// the recovery.
const PHASE: Duration = Duration::from_secs(3);

#[test]
fn after_a_recovery_both_regions_hold_all_that_either_one_still_had() {
    for seed in seeds(1..4) {
        println!("seed {seed}");
        on_stage(seed, async |stage, random| Box::pin(lose_and_recover(stage, random)).await);
    }
}

async fn lose_and_recover(stage: &mut Stage, mut random: Random) {
    let clock = Context::current().clock;
    stage.wan.change(|conditions| conditions.delay = Duration::from_millis(1 + random.below(100)));
    for region in &stage.regions {
        region.replace_replicator(0).await;
    }
    stage.add_rules(random.fork()).await;
    stage.wan.change(|conditions| conditions.mishaps = 10);
    stage.run_clients(random.fork(), clock.now() + PHASE).await;

    let copy = stage.regions[0].copy_metadata().await;
    let remembered = stage.history.lock().of(&stage.east.address).clone();
    stage.run_clients(random.fork(), clock.now() + PHASE).await;
    audit_bucket(&stage.west, &stage.history).await.unwrap();

    log("east is recovered");
    stage.regions[0].recover_from(copy).await;
    stage.east.cluster = stage.regions[0].gateway.clone();
    let mut forgotten_deletes = stage.history.lock().of(&stage.east.address).forget_since(remembered);
    stage.regions[0].replace_replicator(0).await;
    stage.run_clients(random.fork(), clock.now() + PHASE).await;
    stage.wan.change(|conditions| conditions.mishaps = 0);
    // Until now east has only fetched versions back. Its own changes wait for the administrator.
    let east = &stage.east.cluster.replication;
    east.metadata().submit(Route::ROOT, FinishRestore, east.deadline()).await.unwrap();
    clock.sleep(LATE_MAX).await;
    // A version that is fetched back from the archive must still travel to west, so wait for each route twice.
    for (source, destination) in stage.routes().repeat(2) {
        wait_until_in_step(source, destination, Duration::from_millis(500)).await;
    }

    for bucket in [&stage.east, &stage.west] {
        audit_bucket(bucket, &stage.history).await.unwrap();
    }
    let (mut east, mut west) = (list(&stage.east).await, list(&stage.west).await);
    // A lost change may have set an attribute to its existing value. Then only the stamps differ, and a comparison does
    // not notice that. So ignore the stamps.
    east.values_mut().chain(west.values_mut()).for_each(|state| state.stamps = Stamps::default());
    // East has forgotten some deletes, and so has those versions again. A comparison reports them, and neither removes
    // them nor sends them to west. It also keeps a removed delete marker above such a version. West's comparison sees
    // only the versions that west has written.
    let of_west: Vec<_> = east.iter().filter(|(name, _)| name.order.region == region_of(&stage.west.address)).collect();
    for (&(older, _), &(name, state)) in of_west.iter().zip(of_west.iter().skip(1)) {
        if state.is_marker() && name.key == older.key && forgotten_deletes.contains(older) && !west.contains_key(name) {
            forgotten_deletes.extend(stage.history.lock().doomed.get(name).cloned());
        }
    }
    for name in east.keys().chain(west.keys()).filter(|name| !forgotten_deletes.contains(name)) {
        assert_eq!(east.get(name), west.get(name), "G2 convergence is broken: east and west differ in {name:?}");
    }
    let written = stage.history.lock().written.clone();
    for (name, body) in written.iter().filter_map(|(name, written)| Some((name, written.body.as_ref()?))) {
        assert!(!east.contains_key(name) || stage.east.get(name).await == *body, "G2 bodies is broken: {name:?}");
    }
}
