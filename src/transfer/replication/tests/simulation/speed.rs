//! How fast the replicators ship over a round trip of 100 ms. The disks and the network within a region have their
//! simulated delays. Computing takes no simulated time, so these tests show the limits of the protocol alone.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::select::select;
use cairn_types::MIB;
use futures::future::join_all;
use futures::{StreamExt, stream};

use super::faults::set_paused;
use super::{Stage, on_stage, status, wait_until_in_step};
use crate::tests::support::body;

const SECOND: Duration = Duration::from_secs(1);
const ROUND_TRIP: Duration = Duration::from_millis(100);

/// Runs `test` with a rule from east to west, after east's replicators have agreed on their work.
fn with_replicators<T>(replicators: usize, test: impl AsyncFnOnce(&Stage) -> T) -> T {
    let outcome = on_stage(1, async |stage, _| {
        stage.wan.change(|conditions| conditions.delay = ROUND_TRIP / 2);
        stage.east.add_rule(&stage.west).await;
        for place in 0..replicators {
            stage.regions[0].replace_replicator(place).await;
        }
        Context::current().clock.sleep(3 * SECOND).await;
        test(stage).await
    });
    outcome.value
}

#[test]
fn the_lag_stays_low_under_five_hundred_overwrites_of_one_key_a_second() {
    with_replicators(1, async |Stage { east, west, .. }| {
        let (clock, mut worst) = (Context::current().clock, 0);
        let began = clock.now();
        let overwrite = async |number: u32| {
            clock.sleep_until(began + SECOND * number / 500).await;
            east.put("hot", b"body").await
        };
        let watch = async {
            loop {
                worst = worst.max(status(east, west).await.lag_versions);
                clock.sleep(ROUND_TRIP).await;
            }
        };
        select(join_all((0..2_000).map(|number| Box::pin(overwrite(number)))), Box::pin(watch)).await;
        let wrote_for = clock.now() - began;
        let rest = wait_until_in_step(east, west, ROUND_TRIP / 5).await;
        println!("2,000 writes in {wrote_for:?}; at most {worst} waited; in step {rest:?} after the last one");
        assert!(wrote_for < SECOND * 9 / 2 && worst < 400 && rest < SECOND);
    });
}

/// Returns the time in which east ships a backlog of 320 MiB.
fn time_of_backlog(replicators: usize) -> Duration {
    with_replicators(replicators, async |Stage { east, west, history, .. }| {
        set_paused(east, Some(west)).await;
        let body = body(MIB as usize, 1);
        let put = async |number| drop(east.put(&format!("key {number}"), &body).await);
        stream::iter(0..320).for_each_concurrent(32, |number| Box::pin(put(number))).await;
        set_paused(east, None).await;
        // Start measuring at the first batch, because the replicators need a moment to notice that the pause is over.
        while history.lock().batches == 0 {
            Context::current().clock.sleep(ROUND_TRIP / 20).await;
        }
        wait_until_in_step(east, west, ROUND_TRIP / 5).await
    })
}

#[test]
fn two_replicators_ship_one_bucket_nearly_twice_as_fast_as_one() {
    let (one, two) = (time_of_backlog(1), time_of_backlog(2));
    println!("one replicator takes {one:?}, and two take {two:?}");
    // Both times include the last round trip and the last move of the cursors. With a longer backlog, the ratio would
    // be closer to 2.
    assert!(one.div_duration_f64(two) > 1.5);
}
