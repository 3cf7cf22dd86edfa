//! Lets tests stop, add, remove, recover and restore the metadata nodes of a simulated cluster, and look into them.

use std::io::Cursor;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cairn_admin_listener::backup_file::BackupReader;
use cairn_admin_listener::{AddMetadataNode, ReadBackup, RemoveMetadataNode};
use cairn_metadata::{MetadataNode, NodeStatus};
use cairn_node::recover::recover;
use cairn_node::restore::{RestoreOrder, restore};
use cairn_runtime::Context;
use cairn_runtime::kv::KvRead;
use cairn_types::{NodeId, ShardId};

use super::installation::node_address;
use super::{Machine, PATIENCE, SimCluster};

impl SimCluster {
    /// Returns the metadata node with this index.
    pub(crate) fn metadata_machine(&self, index: usize) -> &Machine {
        &self.metadata_machines[index]
    }

    /// Starts the process of a metadata node, unless it runs.
    pub(crate) async fn start_metadata(&self, index: usize) {
        self.metadata_machines[index].start().await;
    }

    /// Cuts the power of a metadata node. A random part of its unsynced data survives.
    pub(crate) async fn crash_metadata(&self, index: usize) {
        self.metadata[index].crash().await;
    }

    /// Cuts the power of a metadata node, and replaces its drive with an empty one. The caller starts the node.
    pub(crate) async fn destroy_metadata(&self, index: usize) {
        self.crash_metadata(index).await;
        let machine = &self.metadata_machines[index];
        for bay in machine.bays() {
            machine.pull(&bay.directory);
            machine.mount(&bay.directory, machine.new_drive());
        }
    }

    /// Starts a spare metadata node, runs `cairn admin metadata add`, and adds the node to the setting `metadata`.
    pub(crate) async fn add_metadata(&self, index: usize) -> Result<(), String> {
        let address = node_address(&self.metadata[index]);
        self.start_metadata(index).await;
        self.admin(&AddMetadataNode { address: address.to_string() }).await?;
        self.installation.contacts.lock().push(address.into());
        self.note_metadata_id(index);
        Ok(())
    }

    /// Runs `cairn admin metadata remove`, and takes the node out of the setting `metadata`.
    pub(crate) async fn remove_metadata(&self, index: usize) -> Result<(), String> {
        self.admin(&RemoveMetadataNode { node: self.metadata_machines[index].node().0 }).await?;
        let address = node_address(&self.metadata[index]).into();
        self.installation.contacts.lock().retain(|contact| *contact != address);
        Ok(())
    }

    pub(super) fn note_metadata_id(&self, index: usize) {
        let machine = &self.metadata_machines[index];
        let identity = machine.members().pop().and_then(|(_, member)| member.identity());
        machine.note_node(identity.expect("the node has joined").node);
    }

    /// Cuts the power of a metadata node whose rows a recovery or a restore is about to supersede. If the node starts
    /// again, `metadata_statuses` and `metadata_rows` leave it out.
    pub(crate) async fn lose_metadata(&self, index: usize) {
        self.crash_metadata(index).await;
        self.superseded.lock().insert(self.metadata_machines[index].node());
    }

    /// Returns whether a metadata node runs a member that is not quarantined.
    pub(crate) fn has_active_member(&self, index: usize) -> bool {
        let members = self.metadata_machines[index].members();
        members.iter().any(|(_, member)| member.identity().is_some() && member.quarantine().is_none())
    }

    /// Runs `cairn admin metadata recover` on a stopped node. The caller starts the node.
    pub(crate) async fn recover_metadata(&self, index: usize) {
        let machine = &self.metadata_machines[index];
        let (context, data_shards) = (machine.host.restart(), self.installation.shape.data_shards);
        let recovered = context.clone().scope(recover(&context, &data_of(machine), data_shards)).await;
        recovered.expect("an undamaged member can continue alone");
        machine.kill().await;
    }

    /// Runs `cairn admin metadata backup`, and returns the file.
    pub(crate) async fn back_up(&self) -> Result<Vec<u8>, String> {
        let (mut file, mut next) = (Vec::new(), Some(ReadBackup::default()));
        while let Some(request) = next {
            let answer = self.admin(&request).await?;
            file.extend(BASE64_STANDARD.decode(answer.base64).expect("the answer is base64"));
            next = answer.next;
        }
        Ok(file)
    }

    /// Runs `cairn admin metadata restore --replace` on a stopped node. The caller starts the node.
    pub(crate) async fn restore_metadata(&self, index: usize, file: Vec<u8>) {
        self.restore_on(&self.metadata_machines[index], file).await;
    }

    /// Cuts the power of a server or of the only metadata node, restores a backup there, and starts the process.
    pub(crate) async fn go_back_to(&self, file: Vec<u8>) {
        let machine = self.metadata_machines.first().unwrap_or(&self.first_gateway);
        machine.crash().await;
        self.restore_on(machine, file).await;
        machine.start().await;
    }

    async fn restore_on(&self, machine: &Machine, file: Vec<u8>) {
        let (context, data) = (machine.host.restart(), data_of(machine));
        let backup =
            BackupReader::open(Box::new(Cursor::new(file)) as _, &self.cluster_key()).expect("the backup can be read");
        let name = (!self.installation.shape.is_server()).then_some(&machine.name);
        let order = RestoreOrder { data: &data, name, replaces: true, rehearsal: None };
        let restored = context.clone().scope(restore(&context, backup, &order)).await;
        machine.note_node(restored.expect("a whole backup can be restored").node);
        machine.kill().await;
    }

    /// Returns the status of each metadata member that runs, without a call over the network.
    pub(crate) fn metadata_statuses(&self) -> Vec<NodeStatus> {
        self.members().iter().map(|(member, _)| member.status()).collect()
    }

    /// Returns the id, the machine and the directory of each metadata member that runs.
    pub(crate) fn member_directories(&self) -> Vec<(NodeId, &Machine, String)> {
        let mut found = Vec::new();
        for machine in self.metadata_machines.iter().chain([&self.first_gateway]) {
            for (directory, member) in machine.members() {
                found.extend(member.identity().map(|own| (own.node, machine, directory.display().to_string())));
            }
        }
        found
    }

    /// Returns the zone in which a machine stands. Only metadata nodes can have one.
    pub(crate) fn zone_of(&self, machine: &Machine) -> &'static str {
        let index = self.metadata_machines.iter().position(|other| other.name == machine.name);
        index.and_then(|index| self.installation.shape.metadata_zones.get(index)).copied().unwrap_or_default()
    }

    /// Returns the rows of each metadata member that runs.
    pub(crate) fn metadata_rows(&self) -> Vec<Arc<dyn KvRead>> {
        self.members().into_iter().map(|(_, rows)| rows).collect()
    }

    fn members(&self) -> Vec<(MetadataNode, Arc<dyn KvRead>)> {
        // In a server, the first gateway is the process that has the members.
        let all = self.metadata_machines.iter().chain([&self.first_gateway]).flat_map(Machine::mounted_members);
        let superseded = self.superseded.lock();
        all.filter(|(member, _)| member.identity().is_some_and(|own| !superseded.contains(&own.node))).collect()
    }

    /// Waits until `shard` has a leader; returns the index of its node.
    pub(crate) async fn leader(&self, shard: ShardId) -> usize {
        let clock = Context::current().clock;
        let give_up = clock.now() + PATIENCE;
        let leads = |(_, member): &(PathBuf, MetadataNode)| {
            let status = member.status();
            status.shards.iter().any(|shown| shown.shard == shard && shown.leader == Some(status.node))
        };
        loop {
            if let Some(index) = self.metadata_machines.iter().position(|machine| machine.members().iter().any(leads)) {
                return index;
            }
            assert!(clock.now() < give_up, "{shard} has no leader");
            clock.sleep(Duration::from_millis(100)).await;
        }
    }

    /// Returns the index of the metadata node with this name.
    pub(crate) fn metadata_index(&self, name: &str) -> usize {
        self.metadata.iter().position(|host| host.name() == name).expect("it is a metadata node")
    }
}

fn data_of(machine: &Machine) -> Vec<PathBuf> {
    machine.configured().into_iter().map(PathBuf::from).collect()
}
