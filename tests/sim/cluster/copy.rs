//! Copies a cluster, as an operator does who starts snapshots of its disks on other machines.

use cairn_node::Rehearsal;
use futures::future::join_all;

use super::installation::node_address;
use super::{Machine, Processes, SimCluster};

impl SimCluster {
    /// Takes a snapshot of all drives at one instant, and mounts the snapshots on new machines. Their names begin with
    /// `prefix`. The caller starts the copy. It reaches everything except the machines of its original.
    pub(crate) fn copy(&self, prefix: &str, rehearsal: Option<Rehearsal>) -> Self {
        let installation = self.installation.copy(rehearsal);
        let copy = |originals: &[Machine]| -> Vec<Machine> {
            let host = |original: &Machine| self.world.add_node(&format!("{prefix}{}", original.host.name()));
            originals.iter().map(|original| original.copy_to(&installation, host(original))).collect()
        };
        let metadata = copy(&self.metadata_machines);
        let storage = copy(&self.machines());
        let is_server = installation.shape.is_server();
        let gateways = if is_server { storage.clone() } else { copy(std::slice::from_ref(&self.first_gateway)) };
        let replicators = copy(&self.replicators);
        *installation.contacts.lock() = metadata.iter().map(|machine| node_address(&machine.host).into()).collect();
        let copy = Self::of(&self.world, installation, Processes { metadata, storage, gateways, replicators });
        let addresses = |cluster: &Self| -> Vec<_> { cluster.hosts().map(|host| host.address()).collect() };
        self.world.net().partition(&addresses(self), &addresses(&copy));
        copy
    }

    /// Starts each process that is down.
    pub(crate) async fn start_all(&self) {
        join_all(self.all_machines().iter().map(Machine::start)).await;
    }

    /// Cuts the power of all machines.
    pub(crate) async fn crash_all(&self) {
        join_all(self.all_machines().iter().map(Machine::crash)).await;
    }
}
