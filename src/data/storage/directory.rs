//! Finds the storage service of each disk, and remembers which disks seem to be down.
//!
//! # Concurrency
//! Each disk has a `Route`, which holds its storage service and its last known state. Calls read the routes under a
//! short shared lock. A new cluster map replaces all routes at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_placement::ClusterMap;
use cairn_rpc::{Peer, Transport};
use cairn_runtime::{Context, Instant};
use cairn_types::{DiskId, Epoch, NodeId};
use futures::future::join_all;
use parking_lot::RwLock;

use crate::limits::{DOWN_RETRY, PING_WAIT_MAX};
use crate::remote::RemoteStorage;
use crate::service::{DiskStatus, FragmentService, FragmentServices, WritePace};

pub struct StorageDirectory {
    context: Context,
    transport: Arc<dyn Transport>,
    local: BTreeMap<NodeId, Arc<dyn FragmentService>>,
    routes: RwLock<Routes>,
    /// When `recheck_down_disks` began its latest check. The lock is held until that check ends.
    rechecked: futures::lock::Mutex<Option<Instant>>,
}

#[derive(Default)]
struct Routes {
    epoch: Epoch,
    nodes: BTreeMap<NodeId, (Peer, Arc<dyn FragmentService>)>,
    disks: BTreeMap<DiskId, Route>,
}

struct Route {
    node: NodeId,
    service: Arc<dyn FragmentService>,
    /// Whether the cluster map allows writes to the disk.
    is_active: bool,
    /// How the disk takes writes, according to its last status.
    pace: WritePace,
    filled_percent: u8,
    spare_bytes: Option<u64>,
    /// The disk counts as down until this time; afterwards calls try it again.
    down_until: Option<Instant>,
}

impl Route {
    fn is_up(&self, now: Instant) -> bool {
        self.down_until.is_none_or(|until| until <= now)
    }
}

impl StorageDirectory {
    /// Creates a `StorageDirectory` that knows no disks yet. `local` holds the storage nodes that run in this process.
    pub fn new(
        context: Context,
        transport: Arc<dyn Transport>,
        local: BTreeMap<NodeId, Arc<dyn FragmentService>>,
    ) -> Self {
        Self {
            context,
            transport,
            local,
            routes: RwLock::new(Routes::default()),
            rechecked: futures::lock::Mutex::default(),
        }
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    /// Marks all disks of a node as down.
    pub(crate) fn note_node_down(&self, node: NodeId) {
        let down_until = self.down_until(false);
        let mut routes = self.routes.write();
        routes.disks.values_mut().filter(|route| route.node == node).for_each(|route| route.down_until = down_until);
    }

    /// Updates the routes from a node's report about its disks. A disk that is missing from the report counts as
    /// down.
    pub(crate) fn note_disks(&self, node: NodeId, found: &[DiskStatus]) {
        let down_until = self.down_until(false);
        let mut routes = self.routes.write();
        for (disk, route) in routes.disks.iter_mut().filter(|(_, route)| route.node == node) {
            let status = found.iter().find(|status| status.disk == *disk);
            let is_up = status.is_some_and(|status| status.is_readable);
            route.down_until = if is_up { None } else { down_until };
            route.pace = status.map(DiskStatus::write_pace).unwrap_or_default();
            route.filled_percent = status.map_or(0, DiskStatus::filled_percent);
            route.spare_bytes = status.filter(|_| is_up).map(DiskStatus::spare_bytes);
        }
    }

    /// Returns the services of all nodes that have a disk on the cluster map.
    pub(crate) fn nodes(&self) -> Vec<(NodeId, Arc<dyn FragmentService>)> {
        let routes = self.routes.read();
        let mut nodes: BTreeMap<NodeId, Arc<dyn FragmentService>> = BTreeMap::new();
        routes.disks.values().for_each(|route| {
            nodes.insert(route.node, Arc::clone(&route.service));
        });
        nodes.into_iter().collect()
    }

    /// Returns the node's service if it runs in this process, otherwise a network client for it. Reuses the client in
    /// `known` if the node's address is unchanged.
    fn service(
        &self,
        map: &ClusterMap,
        node: NodeId,
        known: &mut BTreeMap<NodeId, (Peer, Arc<dyn FragmentService>)>,
    ) -> Option<Arc<dyn FragmentService>> {
        if let Some(local) = self.local.get(&node) {
            return Some(Arc::clone(local));
        }
        let on_map = map.node(node)?;
        let peer = Peer::named(on_map.storage_address.parse().ok()?, &on_map.name);
        match known.get(&node) {
            Some((same, service)) if *same == peer => Some(Arc::clone(service)),
            _ => {
                let remote = RemoteStorage::new(self.context.clone(), Arc::clone(&self.transport), peer.clone());
                let service: Arc<dyn FragmentService> = Arc::new(remote);
                known.insert(node, (peer, Arc::clone(&service)));
                Some(service)
            }
        }
    }

    /// After a failed call, a disk counts as down for a while. Returns when that period ends, or `None` if `worked`.
    fn down_until(&self, worked: bool) -> Option<Instant> {
        (!worked).then(|| self.context.clock.now() + DOWN_RETRY)
    }
}

#[async_trait]
impl FragmentServices for StorageDirectory {
    fn of(&self, disk: DiskId) -> Option<Arc<dyn FragmentService>> {
        self.routes.read().disks.get(&disk).map(|route| Arc::clone(&route.service))
    }

    fn is_up(&self, disk: DiskId) -> bool {
        let routes = self.routes.read();
        let Some(route) = routes.disks.get(&disk) else { return false };
        route.is_up(self.context.clock.now())
    }

    fn takes_writes(&self, disk: DiskId) -> bool {
        self.write_pace(disk) < WritePace::Stalled
    }

    fn write_pace(&self, disk: DiskId) -> WritePace {
        let routes = self.routes.read();
        let usable = routes.disks.get(&disk).filter(|route| route.is_active && route.is_up(self.context.clock.now()));
        usable.map_or(WritePace::Refused, |route| route.pace)
    }

    fn filled_percent(&self, disk: DiskId) -> u8 {
        self.routes.read().disks.get(&disk).map_or(0, |route| route.filled_percent)
    }

    fn spare_bytes(&self, disk: DiskId) -> Option<u64> {
        self.routes.read().disks.get(&disk)?.spare_bytes
    }

    fn note(&self, disk: DiskId, worked: bool) {
        // Usually the call worked and the disk already counts as up. That case needs only the shared lock.
        let known_up = self.routes.read().disks.get(&disk).is_none_or(|route| route.down_until.is_none());
        if worked && known_up {
            return;
        }
        let down_until = self.down_until(worked);
        if let Some(route) = self.routes.write().disks.get_mut(&disk) {
            route.down_until = down_until;
        }
    }

    async fn recheck_down_disks(&self) {
        let clock = &self.context.clock;
        let called = clock.now();
        let mut rechecked = self.rechecked.lock().await;
        // Skip the check if another caller began one while we waited for the lock. Its results are recent enough.
        if rechecked.is_some_and(|began| began >= called) {
            return;
        }
        let now = *rechecked.insert(clock.now());
        let down: BTreeMap<NodeId, Arc<dyn FragmentService>> = {
            let routes = self.routes.read();
            let down = routes.disks.values().filter(|route| !route.is_up(now) || route.spare_bytes.is_none());
            down.map(|route| (route.node, Arc::clone(&route.service))).collect()
        };
        let deadline = now + PING_WAIT_MAX;
        let mut checks = Vec::new();
        for (node, service) in down {
            checks.push(async move {
                if let Ok(Ok(disks)) = clock.until(deadline, service.status(deadline)).await {
                    self.note_disks(node, &disks);
                }
            });
        }
        join_all(checks).await;
    }

    fn follow(&self, map: &ClusterMap) {
        let mut routes = self.routes.write();
        if map.epoch < routes.epoch {
            return;
        }
        let mut nodes = std::mem::take(&mut routes.nodes);
        let mut disks = BTreeMap::new();
        for disk in &map.disks {
            let Some(service) = self.service(map, disk.node, &mut nodes) else { continue };
            let known = routes.disks.get(&disk.id);
            let route = Route {
                node: disk.node,
                service,
                is_active: map.takes_writes(disk.id),
                pace: known.map(|route| route.pace).unwrap_or_default(),
                filled_percent: known.map_or(0, |route| route.filled_percent),
                spare_bytes: known.and_then(|route| route.spare_bytes),
                down_until: known.and_then(|route| route.down_until),
            };
            disks.insert(disk.id, route);
        }
        *routes = Routes { epoch: map.epoch, nodes, disks };
    }
}
