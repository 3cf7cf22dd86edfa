//! Finds metadata nodes by id.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_rpc::{Peer, Transport};
use cairn_types::{Address, NodeId};
use parking_lot::RwLock;

use super::{MetadataService, RemoteMetadata};

/// The known metadata nodes, by id. It is cheap to clone, and all clones are the same directory.
#[derive(Clone, Default)]
pub struct Directory(Arc<RwLock<BTreeMap<NodeId, Entry>>>);

struct Entry {
    service: Arc<dyn MetadataService>,
    peer: Option<Peer>,
}

impl Directory {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a node of this process, or of a test.
    pub fn put(&self, node: NodeId, service: Arc<dyn MetadataService>) {
        self.0.write().insert(node, Entry { service, peer: None });
    }

    /// Adds a remote node that is reached through `transport`. Changes nothing if the node is known at this address, or
    /// runs in this process.
    pub fn put_remote(&self, node: NodeId, transport: &Arc<dyn Transport>, peer: Peer) {
        let mut entries = self.0.write();
        if entries.get(&node).is_some_and(|entry| entry.peer.as_ref().is_none_or(|known| *known == peer)) {
            return;
        }
        let service = Arc::new(RemoteMetadata::new(Arc::clone(transport), peer.clone()));
        entries.insert(node, Entry { service, peer: Some(peer) });
    }

    pub fn remove(&self, node: NodeId) {
        self.0.write().remove(&node);
    }

    pub fn get(&self, node: NodeId) -> Option<Arc<dyn MetadataService>> {
        self.0.read().get(&node).map(|entry| Arc::clone(&entry.service))
    }

    /// Returns the addresses of the nodes in other processes.
    pub fn addresses(&self) -> BTreeSet<Address> {
        self.0.read().values().filter_map(|entry| Some(entry.peer.as_ref()?.address.clone())).collect()
    }

    pub fn nodes(&self) -> Vec<NodeId> {
        self.0.read().keys().copied().collect()
    }
}
