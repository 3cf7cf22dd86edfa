//! A cluster of simulated processes, wired together in the same way as the real processes in `cmd/cairn`.

mod admin;
mod calls;
mod disks;
mod drive;
mod founding;
mod gateway;
mod metadata;
mod registration;
mod storage;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::GetOpenSessions;
use cairn_metadata::limits::DATA_SHARDS;
use cairn_metadata::{Directory, MetadataClient, MetadataNode, NodeStatus, Route, add_member, remove_member};
use cairn_repair::{Collector, CollectorSettings, grow_map};
use cairn_rpc::{HttpTransport, Security, Transport};
use cairn_runtime::kv::KvRead;
use cairn_runtime::sim::{SimNode, SimWorld, log};
use cairn_runtime::{Context, Instant};
use cairn_storage::StorageDirectory;
use cairn_types::{NodeId, SessionId, ShardId};
use parking_lot::Mutex;

pub(crate) use self::admin::perform;
use self::calls::Breakpoints;
pub(crate) use self::calls::{Breakpoint, CommandFilter, Moment};
pub(crate) use self::drive::Drive;
pub(crate) use self::founding::{ACCESS_KEY, REGION, SECRET_KEY, Secrets, init};
use self::gateway::RunningGateway;
pub(crate) use self::registration::profile;
pub(crate) use self::storage::{Bay, Machine};

const METADATA_PORT: u16 = 9_100;
const STORAGE_PORT: u16 = 9_200;
const S3_PORT: u16 = 9_000;

/// A generous timeout for any operation on a healthy cluster.
pub(crate) const PATIENCE: Duration = Duration::from_secs(300);

/// Number of nodes of each kind, and whether the cluster heals itself.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) metadata: usize,
    /// Further metadata nodes, which run but are not added to the cluster yet.
    pub(crate) spare_metadata: usize,
    pub(crate) data_shards: u32,
    pub(crate) storage: usize,
    pub(crate) disks_per_node: usize,
    pub(crate) gateways: usize,
    pub(crate) healing: Healing,
}

impl Shape {
    /// The smallest cluster in which every part is redundant: six storage nodes for 4+2, three metadata nodes, two
    /// gateways.
    pub(crate) const WHOLE: Self = Self {
        metadata: 3,
        spare_metadata: 0,
        data_shards: DATA_SHARDS,
        storage: 6,
        disks_per_node: 1,
        gateways: 2,
        healing: Healing::Off,
    };

    /// A cluster that heals itself. It has one more storage node than 4+2 needs, so it can restore full redundancy
    /// while a node is gone.
    pub(crate) const HEALING: Self =
        Self { spare_metadata: 3, storage: 7, healing: Healing::After(Duration::from_secs(2)), ..Self::WHOLE };
}

/// Whether the cluster rebuilds lost fragments, and re-encodes blobs whose geometry no longer suits the cluster's size.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Healing {
    Off,
    /// How long to wait for a missing disk before its data is rebuilt on other disks.
    After(Duration),
}

/// Whether two nodes reach each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Link {
    Cut,
    Whole,
}

/// The processes of a cluster.
pub(crate) struct SimCluster {
    pub(crate) world: SimWorld,
    pub(crate) metadata: Vec<SimNode>,
    /// The storage nodes that the cluster began with.
    pub(crate) storage: Vec<SimNode>,
    pub(crate) gateways: Vec<SimNode>,
    /// A client of the metadata nodes. It runs on the same simulated node as the test itself.
    pub(crate) catalog: MetadataClient,
    /// The running metadata nodes, in the same order as `metadata`. An entry is `None` while its process is down.
    members: Arc<Mutex<Vec<Option<MetadataNode>>>>,
    collector: Collector,
    breakpoints: Breakpoints,
    secrets: Arc<Secrets>,
    healing: Healing,
    /// The storage nodes with their drives: first those of `storage`, then those that were added.
    machines: Arc<Mutex<Vec<Machine>>>,
    /// The process of the first gateway, which takes the operator's commands.
    first_gateway: Mutex<Option<RunningGateway>>,
}

impl SimCluster {
    /// Starts a new cluster, and returns once it is ready to serve requests.
    pub(crate) async fn start(world: &SimWorld, shape: Shape) -> Self {
        let hosts = |kind: &str, count: usize| -> Vec<SimNode> {
            (0..count).map(|index| world.add_node(&format!("{kind}-{index}"))).collect()
        };
        let metadata = hosts("metadata", shape.metadata + shape.spare_metadata);
        let context = Context::current();
        let catalog = MetadataClient::new(context.clone(), directory(&context, &metadata));
        let collector = collector(&context, &catalog);
        let storage = hosts("storage", shape.storage);
        let machines = storage.iter().map(|host| Machine::new(host.clone(), shape.disks_per_node)).collect();
        let cluster = Self {
            world: world.clone(),
            collector,
            members: Arc::new(Mutex::new(metadata.iter().map(|_| None).collect())),
            storage,
            gateways: hosts("gateway", shape.gateways),
            metadata,
            catalog,
            breakpoints: Breakpoints::default(),
            secrets: Arc::new(Secrets::generate(&context.entropy)),
            healing: shape.healing,
            machines: Arc::new(Mutex::new(machines)),
            first_gateway: Mutex::default(),
        };
        cluster.start_all(shape).await;
        cluster
    }

    async fn start_all(&self, shape: Shape) {
        for index in 0..self.metadata.len() {
            self.start_metadata(index).await;
        }
        let (founders, spares) = self.metadata.split_at(shape.metadata);
        founding::found(&self.catalog, founders, shape.data_shards, &self.secrets, deadline()).await;
        // Register the spare metadata nodes before any other node: `metadata_id` assumes that all metadata nodes have
        // consecutive ids.
        for host in spares {
            let cluster = registration::cluster(&self.catalog, deadline()).await.cluster;
            let profile = registration::profile(host, METADATA_PORT, "metadata");
            registration::node(&self.catalog, cluster, profile, deadline()).await;
        }
        for index in 0..self.storage.len() {
            self.start_storage(index).await;
        }
        grow_map(&self.catalog, deadline()).await.expect("the root shard takes the map");
        for index in 0..self.gateways.len() {
            self.start_gateway(index).await;
        }
    }

    /// Starts the process of a metadata node that is currently down.
    pub(crate) async fn start_metadata(&self, index: usize) {
        let host = self.metadata[index].clone();
        host.restart();
        let (members, metadata, breakpoints) =
            (Arc::clone(&self.members), self.metadata.clone(), self.breakpoints.clone());
        let (starting, healing) = (host.clone(), self.healing);
        // The spawned task itself stores the node in `members`. So the node is stored even if the caller is cancelled
        // while it waits.
        let start = async move {
            let node = metadata::start(starting, metadata, breakpoints, healing).await;
            members.lock()[index] = Some(node);
        };
        host.spawn("start", start).await.expect("a metadata node starts");
    }

    /// Starts the process of a storage node that is currently down.
    pub(crate) async fn start_storage(&self, index: usize) {
        let machine = self.machine(index);
        machine.host.restart();
        let start = machine.clone().start(self.metadata.clone(), self.healing);
        machine.host.spawn("start", start).await.expect("a storage node starts");
    }

    /// Returns the storage node with this index.
    pub(crate) fn machine(&self, index: usize) -> Machine {
        self.machines.lock()[index].clone()
    }

    /// Returns all storage nodes, also those that are switched off for good.
    pub(crate) fn machines(&self) -> Vec<Machine> {
        self.machines.lock().clone()
    }

    /// Adds a storage node with `disks` empty drives, and returns its index. The caller starts the node.
    pub(crate) fn add_machine(&self, disks: usize) -> usize {
        let mut machines = self.machines.lock();
        let index = machines.len();
        machines.push(Machine::new(self.world.add_node(&format!("storage-{index}")), disks));
        index
    }

    /// Starts the process of a gateway that is currently down.
    pub(crate) async fn start_gateway(&self, index: usize) {
        let host = self.gateways[index].clone();
        host.restart();
        let start = gateway::start(host.clone(), self.metadata.clone(), Arc::clone(&self.secrets), self.healing);
        let running = host.spawn("start", start).await.expect("a gateway starts");
        if index == 0 {
            *self.first_gateway.lock() = Some(running);
        }
    }

    /// Cuts the power of a metadata node.
    pub(crate) async fn crash_metadata(&self, index: usize) {
        self.members.lock()[index] = None;
        self.metadata[index].crash().await;
    }

    /// Kills the process of a metadata node. Unlike after a power cut, callers learn at once that the node is down.
    pub(crate) async fn kill_metadata(&self, index: usize) {
        self.members.lock()[index] = None;
        self.metadata[index].kill().await;
    }

    /// Cuts the power of a metadata node and destroys its directory. Then restarts the node, which is now empty.
    pub(crate) async fn destroy_metadata(&self, index: usize) {
        self.crash_metadata(index).await;
        metadata::wipe(&self.metadata[index]);
        self.start_metadata(index).await;
    }

    /// Lets a stopped metadata node continue alone, as `cairn admin metadata recover` does. The caller starts the node.
    pub(crate) async fn recover_metadata(&self, index: usize) {
        let host = self.metadata[index].clone();
        host.restart();
        host.spawn("recover", metadata::recover(host.clone())).await.expect("the command runs to its end");
        host.kill().await;
    }

    /// Returns the status of each metadata node that runs, without a call over the network.
    pub(crate) fn metadata_statuses(&self) -> Vec<NodeStatus> {
        self.members.lock().iter().flatten().map(MetadataNode::status).collect()
    }

    /// Returns the rows of each metadata node that runs.
    pub(crate) fn metadata_rows(&self) -> Vec<Arc<dyn KvRead>> {
        let members = self.members.lock();
        let running = self.metadata.iter().zip(members.iter()).filter(|(_, member)| member.is_some());
        running.map(|(host, _)| metadata::rows(host)).collect()
    }

    /// Adds a spare metadata node, as `cairn admin metadata add` does.
    pub(crate) async fn add_metadata(&self, index: usize) {
        self.leader(ShardId::ROOT).await;
        add_member(&self.catalog, metadata_id(index), deadline()).await.expect("a spare node joins");
    }

    /// Takes a metadata node out of all shards, as `cairn admin metadata remove` does.
    pub(crate) async fn remove_metadata(&self, index: usize) {
        remove_member(&self.catalog, metadata_id(index), deadline()).await.expect("other nodes take over");
    }

    /// Runs one pass of the garbage collector on the test's own node. The pass deletes the blobs that nothing
    /// references.
    pub(crate) async fn collect(&self) {
        let collected = self.collector.collect_once(deadline()).await;
        log(format!("collected: {collected:?}"));
        assert!(collected.is_complete(), "garbage collection was incomplete: {collected:?}");
    }

    /// Returns the ids of the open sessions.
    pub(crate) async fn sessions(&self) -> Vec<SessionId> {
        let open = self.catalog.query(Route::ROOT, GetOpenSessions, deadline()).await.expect("the root shard answers");
        open.sessions.into_iter().map(|open| open.session).collect()
    }

    /// Cuts a gateway off from all metadata nodes, or connects it again.
    pub(crate) fn set_gateway_link(&self, index: usize, link: Link) {
        let (gateway, net) = (self.gateways[index].address(), self.world.net());
        for metadata in &self.metadata {
            match link {
                Link::Cut => net.cut(gateway, metadata.address()),
                Link::Whole => net.heal(gateway, metadata.address()),
            }
        }
    }

    /// Returns the S3 addresses of the gateways.
    pub(crate) fn endpoints(&self) -> Vec<SocketAddr> {
        self.gateways.iter().map(|gateway| SocketAddr::new(gateway.address(), S3_PORT)).collect()
    }

    /// Waits until `shard` has a leader; returns the index of its node.
    pub(crate) async fn leader(&self, shard: ShardId) -> usize {
        let clock = Context::current().clock;
        let give_up = clock.now() + PATIENCE;
        loop {
            if let Some(index) = self.leader_now(shard).await {
                return index;
            }
            assert!(clock.now() < give_up, "{shard} has no leader");
            clock.sleep(Duration::from_millis(100)).await;
        }
    }

    async fn leader_now(&self, shard: ShardId) -> Option<usize> {
        let until = Context::current().clock.now() + Duration::from_secs(1);
        let members = self.members.lock().clone();
        for (index, member) in members.into_iter().enumerate() {
            let Some(member) = member else { continue };
            let Ok(status) = member.service().status(until).await else { continue };
            let leads = |shown: &cairn_metadata::ShardStatus| shown.shard == shard && shown.leader == Some(status.node);
            if status.shards.iter().any(leads) {
                return Some(index);
            }
        }
        None
    }

    /// Returns the index of the metadata node with this name.
    pub(crate) fn metadata_index(&self, name: &str) -> usize {
        self.metadata.iter().position(|host| host.name() == name).expect("it is a metadata node")
    }

    /// Pauses the next metadata command that matches `filter`, until the returned breakpoint is released.
    pub(crate) fn hold_next(&self, moment: Moment, filter: impl Into<CommandFilter>) -> Breakpoint {
        self.breakpoints.add(moment, filter.into(), 1)
    }

    /// Pauses every metadata command that matches `filter`, until the returned breakpoint is released.
    pub(crate) fn hold_every(&self, moment: Moment, filter: impl Into<CommandFilter>) -> Breakpoint {
        self.breakpoints.add(moment, filter.into(), usize::MAX)
    }
}

/// Deadline for a call that a healthy cluster answers.
pub(crate) fn deadline() -> Instant {
    Context::current().clock.now() + PATIENCE
}

fn collector(context: &Context, catalog: &MetadataClient) -> Collector {
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    let services = Arc::new(StorageDirectory::new(context.clone(), transport, BTreeMap::new()));
    Collector::new(context.clone(), catalog.clone(), services, CollectorSettings::default())
}

/// Returns the id of the metadata node with this index.
pub(crate) fn metadata_id(index: usize) -> NodeId {
    NodeId(index as u64 + 1)
}

/// Returns a `Directory` (a table of node addresses) of the metadata nodes. Its calls come from the node of `context`.
fn directory(context: &Context, metadata: &[SimNode]) -> Directory {
    let directory = Directory::new();
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    for (index, host) in metadata.iter().enumerate() {
        directory.put_remote(metadata_id(index), &transport, SocketAddr::new(host.address(), METADATA_PORT).into());
    }
    directory
}
