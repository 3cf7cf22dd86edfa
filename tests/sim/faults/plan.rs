//! Injects random faults one at a time while the clients are working. The seed determines the faults. At the end, all
//! nodes and links are restored.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::sim::{Random, SimNode, log};
use cairn_types::ShardId;
use futures::future::{Either, select};
use std::pin::pin;

use super::budget::Budget;
use crate::cluster::SimCluster;

/// Nominal pause between two faults, and nominal duration of a fault. The actual times are random, between 25% and 125%
/// of these values.
const PAUSE_MS: u64 = 4_000;
const LENGTH_MS: u64 = 7_000;

/// Replaces [`PAUSE_MS`] for the first [`FAULTS_OF_EVERY_RUN`] faults. It is short, so that these faults happen before
/// the clients finish.
const FIRST_PAUSE_MS: u64 = 1_500;

/// The faults of a run.
pub(crate) struct Faults<'a> {
    cluster: &'a SimCluster,
    random: Random,
    budget: Budget,
    /// The shard that clients write to. The crash of its leader is the first fault.
    workload_shard: ShardId,
    begun: usize,
}

/// Every run begins with the same two faults: a leader crashes, then a metadata node is cut off from the network.
/// Random faults follow.
const FAULTS_OF_EVERY_RUN: usize = 2;

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The leader of a shard loses power.
    Leader(ShardId),
    /// A metadata node is cut off from all other nodes.
    Partition(usize),
    /// A storage node loses power.
    Storage(usize),
    /// A storage node is cut off from all other nodes.
    StoragePartition(usize),
    /// Each write to the network has a chance of 1 in 200 to reset its connection.
    Resets,
}

impl<'a> Faults<'a> {
    /// Prepares faults. The first one will be the crash of the leader of `workload_shard`.
    pub(crate) fn new(cluster: &'a SimCluster, random: Random, workload_shard: ShardId) -> Self {
        Self { cluster, random, budget: Budget::default(), workload_shard, begun: 0 }
    }

    /// Runs `work` under faults. Afterwards all nodes run and are connected.
    ///
    /// # Panics
    /// If `work` finishes before the two fixed faults (leader crash and partition) have begun.
    pub(crate) async fn during<T>(mut self, work: impl Future<Output = T>) -> T {
        let cluster = self.cluster;
        let result = {
            let faults = pin!(self.inflict_forever());
            match select(pin!(work), faults).await {
                Either::Left((result, _)) => result,
                Either::Right(((), _)) => unreachable!("faults go on until they are dropped"),
            }
        };
        assert!(self.begun >= FAULTS_OF_EVERY_RUN, "clients ended before a leader crashed and a node was cut off");
        heal(cluster).await;
        result
    }

    async fn inflict_forever(&mut self) {
        loop {
            self.sleep(if self.begun < FAULTS_OF_EVERY_RUN { FIRST_PAUSE_MS } else { PAUSE_MS }).await;
            let fault = self.next();
            self.begun += 1;
            self.inflict(fault).await;
        }
    }

    fn next(&mut self) -> Fault {
        match self.begun {
            0 => Fault::Leader(self.workload_shard),
            1 => Fault::Partition(self.random.index(self.cluster.metadata.len())),
            _ => self.draw(),
        }
    }

    fn draw(&mut self) -> Fault {
        match self.random.below(10) {
            0..3 => Fault::Leader(ShardId(self.random.below(9) as u32)),
            3..5 => Fault::Partition(self.random.index(self.cluster.metadata.len())),
            5..7 => Fault::Storage(self.random.index(self.cluster.storage.len())),
            7..9 => Fault::StoragePartition(self.random.index(self.cluster.storage.len())),
            _ => Fault::Resets,
        }
    }

    async fn inflict(&mut self, fault: Fault) {
        log(format!("fault: {fault:?}"));
        let cluster = self.cluster;
        match fault {
            Fault::Leader(shard) => {
                let index = cluster.leader(shard).await;
                if self.budget.take_metadata(index) {
                    cluster.crash_metadata(index).await;
                    self.sleep(LENGTH_MS).await;
                    cluster.start_metadata(index).await;
                    self.budget.give_metadata(index);
                }
            }
            Fault::Partition(index) => {
                if self.budget.take_metadata(index) {
                    self.cut_for_a_while(&cluster.metadata[index]).await;
                    self.budget.give_metadata(index);
                }
            }
            Fault::Storage(index) => {
                if self.budget.take_storage(index) {
                    cluster.storage[index].crash().await;
                    self.sleep(LENGTH_MS).await;
                    cluster.start_storage(index).await;
                    self.budget.give_storage(index);
                }
            }
            Fault::StoragePartition(index) => {
                if self.budget.take_storage(index) {
                    self.cut_for_a_while(&cluster.storage[index]).await;
                    self.budget.give_storage(index);
                }
            }
            Fault::Resets => {
                cluster.world.net().reset_one_in(200);
                self.sleep(LENGTH_MS).await;
                cluster.world.net().reset_one_in(0);
            }
        }
    }

    async fn cut_for_a_while(&mut self, host: &SimNode) {
        let cluster = self.cluster;
        let all = cluster.hosts();
        let others: Vec<_> = all.map(SimNode::address).filter(|address| *address != host.address()).collect();
        cluster.world.net().partition(&[host.address()], &others);
        self.sleep(LENGTH_MS).await;
        others.iter().for_each(|other| cluster.world.net().heal(host.address(), *other));
    }

    /// Sleeps for a random time between 25% and 125% of `typical_ms`.
    async fn sleep(&mut self, typical_ms: u64) {
        let pause = Duration::from_millis(typical_ms / 4 + self.random.below(typical_ms));
        Context::current().clock.sleep(pause).await;
    }
}

/// Restarts all nodes that are down and connects all links.
async fn heal(cluster: &SimCluster) {
    log("faults end");
    cluster.world.net().heal_all();
    cluster.world.net().reset_one_in(0);
    for index in 0..cluster.metadata.len() {
        cluster.start_metadata(index).await;
    }
    for index in 0..cluster.storage.len() {
        cluster.start_storage(index).await;
    }
}
