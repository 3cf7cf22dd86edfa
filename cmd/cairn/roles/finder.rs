//! Finds the metadata nodes, and follows them when their addresses change.
//!
//! The configuration only names first contacts. A contact that answers names its peers, which leads to the root shard.
//! The root shard has the address that each node registered at its last start. The registered address is
//! preferred, because a contact may be one DNS name for several nodes. A node that is silent at its registered address
//! is called wherever it answers, because a node that has just moved has not registered yet.
//!
//! Nodes also name the members that a recovery gave up. Those are avoided: two of them could elect their own leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_catalog::query::Members;
use cairn_catalog::rows::NodeState;
use cairn_metadata::{Directory, MetadataClient, MetadataNode, MetadataService, NodeStatus, RemoteMetadata};
use cairn_rpc::{Peer, Transport};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_types::{Address, ClusterId, NodeId};
use futures::future::join_all;
use parking_lot::Mutex;

use super::register;
use super::trust::Trust;

/// Pauses between two rounds of questions: while the root shard is silent, and after it has answered.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
const FOUND_PAUSE: Duration = Duration::from_secs(3);

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Starts a task that keeps `directory` filled with the metadata nodes. `own` is the node of this process, if any.
pub(crate) fn find(
    context: &Context,
    trust: Trust,
    contacts: Vec<Address>,
    own: Option<MetadataNode>,
    directory: Directory,
) {
    let client = MetadataClient::new(context.clone(), directory);
    let given_up = Mutex::new(own.iter().flat_map(|own| own.status().given_up).collect());
    let finder = Finder {
        context: context.clone(),
        transport: trust.metadata_transport(),
        trust,
        client,
        contacts,
        own,
        given_up,
        confirmed: Mutex::default(),
        first_cluster: OnceLock::new(),
    };
    context.tasks.spawn("find metadata nodes", OnExit::Report, async move {
        select(finder.context.tasks.shutdown_requested(), finder.search_always()).await
    });
}

struct Finder {
    context: Context,
    transport: Arc<dyn Transport>,
    trust: Trust,
    client: MetadataClient,
    contacts: Vec<Address>,
    own: Option<MetadataNode>,
    given_up: Mutex<BTreeSet<NodeId>>,
    /// The nodes that answer at their registered addresses.
    confirmed: Mutex<BTreeMap<NodeId, Address>>,
    /// The cluster of the first node that answered. An old address may belong to another cluster later.
    first_cluster: OnceLock<ClusterId>,
}

impl Finder {
    async fn search_always(&self) {
        let clock = &self.context.clock;
        let mut registered_addresses = BTreeSet::new();
        loop {
            let answered = self.ask_all(registered_addresses.clone()).await;
            self.confirmed.lock().retain(|node, address| answered.get(address) == Some(node));
            self.store_given_up().await;
            let wait = if answered.is_empty() { SEARCH_PAUSE } else { ANSWER_WAIT_MAX };
            let registered = register::members(&self.client, clock.now() + wait).await;
            if let Ok(registered) = &registered {
                registered_addresses = self.follow(registered, &answered);
            }
            clock.sleep(if registered.is_ok() { FOUND_PAUSE } else { SEARCH_PAUSE }).await;
        }
    }

    /// Asks all known addresses, and then the peers that they name. Returns which node answered at which address,
    /// without quarantined nodes.
    async fn ask_all(&self, mut known: BTreeSet<Address>) -> BTreeMap<Address, NodeId> {
        known.extend(self.client.directory().addresses());
        known.extend(self.contacts.iter().cloned());
        let first = self.ask_each(&known).await;
        let peers = first.values().flat_map(|status| &status.peers).filter_map(|peer| peer.parse().ok());
        let unknown = peers.filter(|peer| !known.contains(peer)).collect();
        let second = self.ask_each(&unknown).await;
        // Follow no node before all have answered: the slowest may be the only one that knows of a recovery.
        let mut answers = first.into_iter().chain(second).collect();
        self.take_answers(&mut answers);
        let working = answers.into_iter().filter(|(_, status)| status.quarantine.is_empty());
        working.map(|(address, status)| (address, status.node)).collect()
    }

    async fn ask_each(&self, addresses: &BTreeSet<Address>) -> BTreeMap<Address, NodeStatus> {
        let answers = join_all(addresses.iter().map(|address| self.ask(address))).await;
        addresses.iter().zip(answers).filter_map(|(address, status)| Some((address.clone(), status?))).collect()
    }

    /// Returns the status of the node at `address`. Returns `None` unless a node of this cluster answers.
    async fn ask(&self, address: &Address) -> Option<NodeStatus> {
        let deadline = self.context.clock.now() + ANSWER_WAIT_MAX;
        let status =
            RemoteMetadata::new(Arc::clone(&self.transport), Peer::contact(address.clone())).status(deadline).await;
        let status = status.ok().filter(|status| status.node != NodeId(0))?;
        let cluster = match &self.own {
            Some(own) => own.identity()?.cluster,
            None => *self.first_cluster.get_or_init(|| status.cluster),
        };
        (status.cluster == cluster && !self.trust.is_other_metadata_node(&status.name, status.node)).then_some(status)
    }

    /// Notes the addresses of the nodes that have answered, and forgets the nodes that were given up.
    fn take_answers(&self, answers: &mut BTreeMap<Address, NodeStatus>) {
        let directory = self.client.directory();
        for node in drop_given_up(answers, &mut self.given_up.lock()) {
            directory.remove(node);
        }
        for (address, status) in answers {
            // A quarantined node may be an old copy of a node that works at another address.
            let is_usable = status.quarantine.is_empty() || directory.get(status.node).is_none();
            if is_usable && !self.confirmed.lock().contains_key(&status.node) {
                directory.put_remote(status.node, &self.transport, Peer::named(address.clone(), &status.name));
            }
        }
    }

    /// Tells the node of this process which members were given up.
    async fn store_given_up(&self) {
        let Some(own) = &self.own else { return };
        let given_up = self.given_up.lock().clone();
        if let Err(error) = own.give_up(&given_up).await {
            tracing::warn!(%error, "cannot record which metadata members were given up");
        }
    }

    /// Uses the registered address of each node, unless the node answered only elsewhere. Forgets removed nodes.
    /// Returns the registered addresses.
    fn follow(&self, registered: &Members, answered: &BTreeMap<Address, NodeId>) -> BTreeSet<Address> {
        let directory = self.client.directory();
        let mut addresses = BTreeSet::new();
        let mut confirmed = BTreeMap::new();
        for member in registered.nodes.iter().filter(|member| register::is_metadata(member)) {
            if member.row.state == NodeState::Removed {
                directory.remove(member.node);
                continue;
            }
            let Ok(address) = member.row.profile.address.parse::<Address>() else { continue };
            let answers_there = answered.get(&address) == Some(&member.node);
            let is_silent = !answered.values().any(|node| *node == member.node);
            if answers_there {
                confirmed.insert(member.node, address.clone());
            }
            if (answers_there || is_silent) && !self.given_up.lock().contains(&member.node) {
                directory.put_remote(
                    member.node,
                    &self.transport,
                    Peer::named(address.clone(), &member.row.profile.name),
                );
            }
            addresses.insert(address);
        }
        *self.confirmed.lock() = confirmed;
        addresses
    }
}

/// Adds the nodes that the answers name as given up to `given_up`, and returns the new ones. Drops the answers of nodes
/// that were given up and still take part in shards.
fn drop_given_up(answers: &mut BTreeMap<Address, NodeStatus>, given_up: &mut BTreeSet<NodeId>) -> Vec<NodeId> {
    let trusted = answers.values().filter(|status| status.quarantine.is_empty() && !given_up.contains(&status.node));
    let mut named: Vec<NodeId> = trusted.flat_map(|status| status.given_up.iter().copied()).collect();
    named.retain(|node| given_up.insert(*node));
    answers.retain(|_, status| !status.quarantine.is_empty() || !given_up.contains(&status.node));
    named
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, BTreeSet, NodeId, NodeStatus, drop_given_up};

    #[test]
    fn old_nodes_are_avoided_even_if_they_answer_before_the_survivor_of_a_recovery() {
        let answer = |node: u64, given_up: &[NodeId]| {
            let status = NodeStatus { node: NodeId(node), given_up: given_up.to_vec(), ..NodeStatus::default() };
            (format!("10.0.0.{node}:7000").parse().unwrap(), status)
        };
        let old = [NodeId(1), NodeId(2)];
        let mut answers = BTreeMap::from([answer(1, &[]), answer(2, &[]), answer(3, &old)]);
        assert_eq!(drop_given_up(&mut answers, &mut BTreeSet::new()), old);
        assert_eq!(answers, [answer(3, &old)].into());
    }
}
