//! Finds the metadata nodes, and follows them when their addresses change.
//!
//! The configuration names only the addresses to try first (the "first contacts"). The answer of a contact lists the
//! other metadata nodes. Through them, this process reaches the root shard. Each node registers its address in the root
//! shard at every start. The registered address is preferred, because a contact may be one DNS name for several nodes.
//! But a node that has just moved has not registered its new address yet. So if a node is silent at its registered
//! address, this process uses any address at which the node answers.
//!
//! The answers also name the nodes that were given up: `cairn admin metadata recover` or `restore` has excluded them
//! for good. This process never sends its requests to those nodes, because two of them could elect a leader of their
//! own, with outdated metadata.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_catalog::query::Members;
use cairn_metadata::{Directory, MetadataClient, MetadataNode, NodeStatus};
use cairn_rpc::{Peer, Transport};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_tls::{Refusals, Serial};
use cairn_types::{Address, ClusterId, NodeId, NodeState};
use parking_lot::Mutex;

use super::given_up::{GivenUp, GivenUpMembers};
use super::survey::{ANSWER_WAIT_MAX, Survey, refusals_of};
use super::trust::Trust;
use crate::register;

/// Pause before the nodes are asked again while the root shard does not answer.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
/// Pause before the nodes are asked again when the root shard has answered.
const FOUND_PAUSE: Duration = Duration::from_secs(3);

/// Starts a task that keeps `directory`, the table of the metadata nodes' addresses, up to date. `own` is the metadata
/// node that runs in this process, if any.
pub fn find(context: &Context, trust: Trust, contacts: Vec<Address>, own: Option<MetadataNode>, directory: Directory) {
    let status = own.as_ref().map(MetadataNode::status).unwrap_or_default();
    let listed = status.given_up.into_iter().collect();
    let given_up = Arc::new(Mutex::new(GivenUpMembers { listed, below: status.given_up_below }));
    find_avoiding(context, trust, contacts, own, directory, given_up);
}

/// Like [`find`], for a process that stores the list of given-up members itself.
pub(super) fn find_avoiding(
    context: &Context,
    trust: Trust,
    contacts: Vec<Address>,
    own: Option<MetadataNode>,
    directory: Directory,
    given_up: GivenUp,
) {
    let client = MetadataClient::new(context.clone(), directory);
    let finder = Finder {
        context: context.clone(),
        transport: trust.metadata_transport(),
        survey: Survey::new(context, trust.clone()),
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
    survey: Survey,
    trust: Trust,
    client: MetadataClient,
    contacts: Vec<Address>,
    own: Option<MetadataNode>,
    given_up: GivenUp,
    /// The nodes that answer at their registered addresses.
    confirmed: Mutex<BTreeMap<NodeId, Address>>,
    /// The cluster named in the first credible answer. Nodes of other clusters are ignored from then on, because an old
    /// address may be reused by another cluster.
    first_cluster: OnceLock<ClusterId>,
}

impl Finder {
    async fn search_always(&self) {
        let clock = &self.context.clock;
        let mut registered_addresses = BTreeSet::new();
        let mut is_root_silent = true;
        loop {
            let answers = self.ask_all(registered_addresses.clone()).await;
            self.apply_refusals(&answers, is_root_silent);
            let answered = self.note_addresses(answers);
            self.confirmed.lock().retain(|node, address| answered.get(address) == Some(node));
            self.store_given_up().await;
            let wait = if answered.is_empty() { SEARCH_PAUSE } else { ANSWER_WAIT_MAX };
            let registered = register::members(&self.client, clock.now() + wait).await;
            if let Ok(registered) = &registered {
                registered_addresses = self.follow(registered, &answered);
            }
            is_root_silent = registered.is_err();
            clock.sleep_about(if is_root_silent { SEARCH_PAUSE } else { FOUND_PAUSE }).await;
        }
    }

    /// Applies the revoked certificates and removed names that the metadata nodes report.
    ///
    /// While the root shard is silent, the report of one node is enough. Otherwise the roster (the root shard's list of
    /// nodes and revoked certificates) is the main source. This function then adds a revocation only if a majority of
    /// the answering nodes reports it. That is needed because `cairn admin metadata recover` can drop revocations from
    /// the roster. A majority is required because an attacker with a stolen certificate could have given a false list
    /// to a single node.
    fn apply_refusals(&self, answers: &BTreeMap<Address, NodeStatus>, is_root_silent: bool) {
        let lists: BTreeMap<_, _> = answers.values().map(|status| (&status.name, refusals_of(status))).collect();
        if lists.is_empty() {
            return;
        }
        let mut revoked: BTreeSet<_> = lists.values().flat_map(|list| &list.revoked).cloned().collect();
        if is_root_silent {
            for list in lists.into_values() {
                self.trust.credentials.add_refusals(Refusals { revoked: BTreeSet::new(), ..list });
            }
        } else {
            let votes = |serial: &Serial| lists.values().filter(|list| list.revoked.contains(serial)).count();
            revoked.retain(|serial| 2 * votes(serial) > lists.len());
        }
        self.trust.credentials.set_reported_revocations(revoked);
    }

    /// Asks all known addresses for their status. Returns the credible answers (see `survey.rs`) from this cluster.
    /// Forgets the nodes that were given up.
    async fn ask_all(&self, mut known: BTreeSet<Address>) -> BTreeMap<Address, NodeStatus> {
        let cluster = match self.own.as_ref().map(MetadataNode::identity) {
            Some(Some(own)) => Some(own.cluster),
            // The node of this process has not been added to a cluster yet, so it has no peers to find.
            Some(None) => return BTreeMap::new(),
            None => self.first_cluster.get().copied(),
        };
        known.extend(self.survey.resolve(&self.contacts).await);
        known.extend(self.client.directory().addresses());
        // Wait for all answers before using any: the slowest node may be the only one that knows of a recovery.
        let mut answers = self.survey.ask_all(known, cluster).await;
        answers.retain(|_, status| status.cluster == *self.first_cluster.get_or_init(|| status.cluster));
        for node in drop_given_up(&mut answers, self.client.directory().nodes(), &mut self.given_up.lock()) {
            self.client.directory().remove(node);
        }
        answers
    }

    /// Puts the addresses of the nodes that have answered into the client's `Directory`. Returns which node answered at
    /// each address, leaving out quarantined nodes.
    fn note_addresses(&self, answers: BTreeMap<Address, NodeStatus>) -> BTreeMap<Address, NodeId> {
        let directory = self.client.directory();
        for (address, status) in &answers {
            // A quarantined node may be an old copy of a node that works at another address.
            let is_usable = status.quarantine.is_empty() || directory.get(status.node).is_none();
            if is_usable && !self.confirmed.lock().contains_key(&status.node) {
                directory.put_remote(status.node, &self.transport, Peer::named(address.clone(), &status.name));
            }
        }
        let working = answers.into_iter().filter(|(_, status)| status.quarantine.is_empty());
        working.map(|(address, status)| (address, status.node)).collect()
    }

    /// Tells the metadata node in this process, if there is one, which members were given up.
    async fn store_given_up(&self) {
        let Some(own) = &self.own else { return };
        let given_up = self.given_up.lock().listed.clone();
        if let Err(error) = own.give_up(&given_up).await {
            tracing::warn!(%error, "cannot record which metadata members were given up");
        }
    }

    /// Uses the registered address of each node. The exception is a node that is silent there, but has answered at
    /// another address. Forgets removed nodes. Returns the registered addresses.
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

/// Each answer lists nodes that were given up. Adds these nodes to `given_up`, and returns the newly added ones. Drops
/// the answers of given-up nodes. The answer of a quarantined node is kept, because such a node no longer takes part in
/// any shard.
///
/// `known` lists the nodes that this process has been calling. A restore gives up all ids below a bound, without
/// listing them. So the nodes in `known` are compared with that bound.
fn drop_given_up(
    answers: &mut BTreeMap<Address, NodeStatus>,
    known: Vec<NodeId>,
    given_up: &mut GivenUpMembers,
) -> Vec<NodeId> {
    let is_trusted = |status: &&NodeStatus| status.quarantine.is_empty() && !given_up.contains(&status.node);
    let trusted: Vec<&NodeStatus> = answers.values().filter(is_trusted).collect();
    given_up.below = trusted.iter().map(|status| status.given_up_below).fold(given_up.below, Ord::max);
    let mut named: Vec<NodeId> = trusted.iter().flat_map(|status| status.given_up.iter().copied()).collect();
    named.extend(known.into_iter().filter(|node| *node < given_up.below));
    named.retain(|node| given_up.listed.insert(*node));
    answers.retain(|_, status| !status.quarantine.is_empty() || !given_up.contains(&status.node));
    named
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, GivenUpMembers, NodeId, NodeStatus, drop_given_up};

    #[test]
    fn nodes_from_before_a_restore_are_avoided_even_while_the_restored_node_is_away() {
        let mut given_up = GivenUpMembers::default();
        let restored = NodeStatus { node: NodeId(100), given_up_below: NodeId(100), ..NodeStatus::default() };
        let old = NodeStatus { node: NodeId(2), ..NodeStatus::default() };
        for (status, kept) in [(restored, 1), (old, 0)] {
            let mut answers = BTreeMap::from([("10.0.0.1:7000".parse().unwrap(), status)]);
            drop_given_up(&mut answers, Vec::new(), &mut given_up);
            assert_eq!(answers.len(), kept);
        }
    }

    #[test]
    fn old_nodes_are_avoided_even_if_they_answer_before_the_survivor_of_a_recovery() {
        let answer = |node: u64, given_up: &[NodeId]| {
            let status = NodeStatus { node: NodeId(node), given_up: given_up.to_vec(), ..NodeStatus::default() };
            (format!("10.0.0.{node}:7000").parse().unwrap(), status)
        };
        let old = [NodeId(1), NodeId(2)];
        let mut answers = BTreeMap::from([answer(1, &[]), answer(2, &[]), answer(3, &old)]);
        assert_eq!(drop_given_up(&mut answers, Vec::new(), &mut GivenUpMembers::default()), old);
        assert_eq!(answers, [answer(3, &old)].into());
    }
}
