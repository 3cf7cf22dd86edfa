//! Finds the metadata nodes, and follows them when their addresses change.
//!
//! The configuration only names first contacts. A contact that answers names its peers, which leads to the root shard.
//! The root shard has the address that each node registered at its last start. A node's own answer overrides the
//! registered address, because a node that has just moved has not registered yet.
//!
//! Nodes also name the members that a recovery gave up. Those are avoided: two of them could elect their own leader.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_catalog::query::Members;
use cairn_catalog::rows::NodeState;
use cairn_metadata::{Directory, MetadataClient, MetadataNode, MetadataService, NodeStatus, RemoteMetadata};
use cairn_rpc::Transport;
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use cairn_types::{ClusterId, NodeId};
use futures::future::join_all;
use parking_lot::Mutex;

use super::register;

/// Pauses between two rounds of questions: while the root shard is silent, and after it has answered.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
const FOUND_PAUSE: Duration = Duration::from_secs(3);

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Starts a task that keeps `directory` filled with the metadata nodes. `own` is the node of this process, if any.
pub(crate) fn find(
    context: &Context,
    transport: Arc<dyn Transport>,
    contacts: Vec<SocketAddr>,
    own: Option<MetadataNode>,
    directory: Directory,
) {
    let client = MetadataClient::new(context.clone(), directory);
    let given_up = Mutex::new(own.iter().flat_map(|own| own.status().given_up).collect());
    let finder =
        Finder { context: context.clone(), transport, client, contacts, own, given_up, first_cluster: OnceLock::new() };
    context.tasks.spawn("find metadata nodes", OnExit::Report, async move {
        select(finder.context.tasks.shutdown_requested(), finder.search_always()).await
    });
}

struct Finder {
    context: Context,
    transport: Arc<dyn Transport>,
    client: MetadataClient,
    contacts: Vec<SocketAddr>,
    own: Option<MetadataNode>,
    given_up: Mutex<BTreeSet<NodeId>>,
    /// The cluster of the first node that answered. An old address may belong to another cluster later.
    first_cluster: OnceLock<ClusterId>,
}

impl Finder {
    async fn search_always(&self) {
        let clock = &self.context.clock;
        loop {
            let answered = self.ask_all().await;
            self.store_given_up().await;
            let wait = if answered.is_empty() { SEARCH_PAUSE } else { ANSWER_WAIT_MAX };
            let registered = register::members(&self.client, clock.now() + wait).await;
            if let Ok(registered) = &registered {
                self.follow(registered, &answered);
            }
            clock.sleep(if registered.is_ok() { FOUND_PAUSE } else { SEARCH_PAUSE }).await;
        }
    }

    /// Asks all known addresses, and then the peers that they name. Returns the nodes that answered.
    async fn ask_all(&self) -> BTreeSet<NodeId> {
        let mut known = self.client.directory().addresses();
        known.extend(&self.contacts);
        let first = self.ask_each(&known).await;
        let peers = first.iter().flat_map(|status| &status.peers).filter_map(|peer| peer.parse().ok());
        let unknown = peers.filter(|peer| !known.contains(peer)).collect();
        let second = self.ask_each(&unknown).await;
        first.iter().chain(&second).map(|status| status.node).collect()
    }

    async fn ask_each(&self, addresses: &BTreeSet<SocketAddr>) -> Vec<NodeStatus> {
        join_all(addresses.iter().map(|address| self.ask(*address))).await.into_iter().flatten().collect()
    }

    /// Notes the node at `address`, and returns its status. Returns `None` unless a node of this cluster answers.
    async fn ask(&self, address: SocketAddr) -> Option<NodeStatus> {
        let deadline = self.context.clock.now() + ANSWER_WAIT_MAX;
        let status = RemoteMetadata::new(Arc::clone(&self.transport), address).status(deadline).await;
        let status = status.ok().filter(|status| status.node != NodeId(0))?;
        let cluster = match &self.own {
            Some(own) => own.identity()?.cluster,
            None => *self.first_cluster.get_or_init(|| status.cluster),
        };
        if status.cluster != cluster {
            return None;
        }
        let mut given_up = self.given_up.lock();
        if status.quarantine.is_empty() {
            if given_up.contains(&status.node) {
                return None;
            }
            for node in &status.given_up {
                if given_up.insert(*node) {
                    self.client.directory().remove(*node);
                }
            }
        }
        // A quarantined node may be an old copy of a node that works at another address.
        if status.quarantine.is_empty() || self.client.directory().get(status.node).is_none() {
            self.client.directory().put_remote(status.node, &self.transport, address);
        }
        Some(status)
    }

    /// Tells the node of this process which members were given up.
    async fn store_given_up(&self) {
        let Some(own) = &self.own else { return };
        let given_up = self.given_up.lock().clone();
        if let Err(error) = own.give_up(&given_up).await {
            tracing::warn!(%error, "cannot record which metadata members were given up");
        }
    }

    /// Uses the registered addresses for the nodes that have not answered, and forgets removed nodes.
    fn follow(&self, registered: &Members, answered: &BTreeSet<NodeId>) {
        let directory = self.client.directory();
        for member in registered.nodes.iter().filter(|member| register::is_metadata(member)) {
            let is_sought = !answered.contains(&member.node) && !self.given_up.lock().contains(&member.node);
            if member.row.state == NodeState::Removed {
                directory.remove(member.node);
            } else if let (true, Ok(address)) = (is_sought, member.row.profile.address.parse()) {
                directory.put_remote(member.node, &self.transport, address);
            }
        }
    }
}
