//! The faults of a run with lifecycle rules. One node fails at a time, and the tier misbehaves besides.

use std::time::Duration;

use cairn_runtime::sim::{Random, log};
use cairn_tiers::fake::{FakeTier, Fault};
use cairn_types::ShardId;

use super::rule::DAY;
use super::sleep;
use crate::cluster::SimCluster;

const TIER_FAULTS: [Fault; 7] =
    [Fault::None, Fault::None, Fault::Down, Fault::Hang, Fault::Flaky, Fault::LoseWrites, Fault::DamageWrites];

/// Number of faults in a run.
const FAULTS: usize = 6;

/// Longest fault, and longest pause before one, in milliseconds.
const LENGTH_MAX_MS: u64 = 5_000;

/// Inflicts faults. Afterwards every node runs, and the tier works.
pub(super) async fn inflict(cluster: &SimCluster, tier: &FakeTier, mut random: Random) {
    let (replicator, first) = (cluster.replicator(0), random.index(4));
    for number in first..first + FAULTS {
        let fault = TIER_FAULTS[random.index(TIER_FAULTS.len())];
        log(format!("fault of the tier: {fault:?}"));
        tier.set_fault(fault);
        sleep(Duration::from_millis(random.below(LENGTH_MAX_MS))).await;
        let length = Duration::from_millis(random.below(LENGTH_MAX_MS));
        let victim = match number % 4 {
            0 => replicator.clone(),
            1 => cluster.metadata_machine(cluster.leader(ShardId(random.below(2) as u32)).await).clone(),
            2 => cluster.machine(random.index(cluster.storage.len())),
            _ => {
                log("fault: the replicator's clock is three days ahead");
                replicator.host.set_clock_skew_ms(3 * DAY.as_millis() as i64);
                sleep(length).await;
                replicator.host.set_clock_skew_ms(0);
                continue;
            }
        };
        log(format!("fault: {} loses power", victim.host.name()));
        victim.crash().await;
        sleep(length).await;
        victim.start().await;
    }
    tier.set_fault(Fault::None);
}
