//! A cluster of simulated machines. Their processes are started, and the cluster is founded, by the product's own code.

mod admin;
mod calls;
mod copy;
mod disks;
mod drive;
mod installation;
mod machine;
mod metadata;
mod platform;
mod process;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::GetOpenSessions;
use cairn_cluster::{NewNodes, found_on};
use cairn_config::Role;
use cairn_directories::credentials::RootPair;
use cairn_metadata::limits::DATA_SHARDS;
use cairn_metadata::{Directory, MetadataClient, Route};
use cairn_model::ClusterKey;
use cairn_node::Trust;
use cairn_repair::{Collector, CollectorSettings, grow_map};
use cairn_rpc::{HttpTransport, Security, Transport};
use cairn_runtime::sim::{SimNode, SimWorld, log};
use cairn_runtime::{Clock, Context, Instant, OnExit};
use cairn_storage::StorageDirectory;
use cairn_types::{MIB, NodeId, SessionId};
use futures::future::join_all;
use parking_lot::Mutex;

pub(crate) use self::calls::{Breakpoint, CommandFilter, Moment};
pub(crate) use self::drive::Drive;
pub(crate) use self::installation::{ACCESS_KEY, REGION, SECRET_KEY};
use self::installation::{CERTIFICATES, Installation, S3_PORT, node_address};
pub(crate) use self::machine::{Bay, Machine};

/// A generous timeout for any operation on a healthy cluster.
pub(crate) const PATIENCE: Duration = Duration::from_secs(300);

/// Interval at which the test's client learns which members run in a server.
const MEMBERS_INTERVAL: Duration = Duration::from_millis(250);

/// Number of nodes of each kind, and the settings in which runs differ.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    /// 0 makes the only storage node a `cairn server`.
    pub(crate) metadata: usize,
    /// Machines for metadata nodes that are added later.
    pub(crate) spare_metadata: usize,
    /// The zones of the first metadata nodes. The other nodes have none.
    pub(crate) metadata_zones: &'static [&'static str],
    /// The setting `metadata-copies`.
    pub(crate) metadata_copies: &'static str,
    pub(crate) data_shards: u32,
    pub(crate) storage: usize,
    pub(crate) disks_per_node: usize,
    pub(crate) gateways: usize,
    pub(crate) replicators: usize,
    /// Whether lost fragments are rebuilt, and outdated blobs re-encoded.
    pub(crate) rebuilds: bool,
    /// How long to wait for a missing disk before its data is rebuilt on other disks.
    pub(crate) rebuild_after: Duration,
    /// A gateway's memory for incoming bodies.
    pub(crate) upload_bytes: u64,
    /// The length of a day for lifecycle rules.
    pub(crate) day: Duration,
}

impl Shape {
    /// The smallest cluster in which every part is redundant: six storage nodes for 4+2, three metadata nodes, two
    /// gateways.
    pub(crate) const WHOLE: Self = Self {
        metadata: 3,
        spare_metadata: 0,
        metadata_zones: &[],
        metadata_copies: "auto",
        data_shards: DATA_SHARDS,
        storage: 6,
        disks_per_node: 1,
        gateways: 2,
        replicators: 0,
        rebuilds: true,
        rebuild_after: Duration::from_secs(900),
        upload_bytes: 16 * MIB,
        day: Duration::from_secs(24 * 3_600),
    };

    /// A cluster in which a lost fragment stays lost. So the losses of a bug add up, until a read fails.
    pub(crate) const UNHEALED: Self = Self { rebuilds: false, ..Self::WHOLE };

    /// A cluster that gives a missing disk up soon. It has one more storage node than 4+2 needs, so it can restore full
    /// redundancy while a node is gone.
    pub(crate) const HEALING: Self =
        Self { spare_metadata: 3, storage: 7, rebuild_after: Duration::from_secs(2), ..Self::WHOLE };

    /// A `cairn server` with one disk.
    pub(crate) const SERVER: Self = Self { metadata: 0, data_shards: 1, storage: 1, gateways: 0, ..Self::WHOLE };

    /// Returns the cluster for a run with random faults. Every third seed rebuilds fragments.
    pub(crate) fn for_faults(seed: u64) -> Self {
        if seed.is_multiple_of(3) { Self::WHOLE } else { Self::UNHEALED }
    }

    pub(crate) fn is_server(&self) -> bool {
        self.metadata == 0
    }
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
    replicators: Vec<Machine>,
    /// A client of the metadata nodes. It runs on the same simulated node as the test itself.
    pub(crate) catalog: MetadataClient,
    collector: Collector,
    installation: Arc<Installation>,
    /// The metadata nodes with their drives, in the same order as `metadata`.
    metadata_machines: Vec<Machine>,
    /// The members that a recovery or a restore has left behind.
    superseded: Mutex<BTreeSet<NodeId>>,
    /// The storage nodes with their drives: first those of `storage`, then those that were added.
    machines: Mutex<Vec<Machine>>,
    /// The process that takes the operator's commands.
    first_gateway: Machine,
    /// The clock of that process's machine.
    clock: Clock,
}

/// The machines of a cluster, by role. A server is both the storage node and the gateway.
struct Processes {
    metadata: Vec<Machine>,
    storage: Vec<Machine>,
    gateways: Vec<Machine>,
    replicators: Vec<Machine>,
}

impl SimCluster {
    /// Starts a new cluster, and returns once it is ready to serve requests.
    pub(crate) async fn start(world: &SimWorld, shape: Shape) -> Self {
        Self::start_with_prefix(world, "", shape).await
    }

    /// Like `start`, for a world with several clusters. The names of the machines begin with `prefix`.
    pub(crate) async fn start_with_prefix(world: &SimWorld, prefix: &str, shape: Shape) -> Self {
        let installation = Installation::new(shape);
        let machines = |role: Role, count: usize, drives: usize| -> Vec<Machine> {
            let hosts = (0..count).map(|index| world.add_node(&format!("{prefix}{}-{index}", role.name())));
            hosts.map(|host| Machine::new(&installation, role, host).with_drives(drives)).collect()
        };
        let metadata = machines(Role::Metadata, shape.metadata + shape.spare_metadata, 1);
        let with_disks = if shape.is_server() { Role::Server } else { Role::Storage };
        let storage = machines(with_disks, shape.storage, shape.disks_per_node);
        let gateways = if shape.is_server() { storage.clone() } else { machines(Role::Gateway, shape.gateways, 0) };
        let replicators = machines(Role::Replicator, shape.replicators, 0);
        let processes = Processes { metadata, storage, gateways: gateways.clone(), replicators: replicators.clone() };
        let cluster = Self::of(world, installation, processes);
        if !shape.is_server() {
            Box::pin(cluster.found(&Context::current())).await;
        }
        join_all(gateways.iter().chain(&replicators).map(Machine::start)).await;
        cluster
    }

    /// Makes a cluster of machines whose processes have yet to be started.
    fn of(world: &SimWorld, installation: Arc<Installation>, processes: Processes) -> Self {
        let Processes { metadata, storage, gateways, replicators } = processes;
        let context = Context::current();
        let hosts = |machines: &[Machine]| machines.iter().map(|machine| machine.host.clone()).collect();
        let catalog = MetadataClient::new(context.clone(), Directory::new());
        if installation.shape.is_server() {
            let follow = follow_members(storage[0].clone(), catalog.directory().clone());
            context.tasks.spawn("follow the members", OnExit::Report, follow);
        }
        Self {
            world: world.clone(),
            metadata: hosts(&metadata),
            storage: hosts(&storage),
            gateways: hosts(&gateways),
            replicators,
            collector: collector(&context, &catalog),
            catalog,
            installation,
            metadata_machines: metadata,
            superseded: Mutex::default(),
            machines: Mutex::new(storage),
            first_gateway: gateways[0].clone(),
            clock: gateways[0].host.context().clock,
        }
    }

    /// Starts the metadata nodes, runs `cairn cluster init`, starts the storage nodes, and takes their disks into use.
    async fn found(&self, context: &Context) {
        let founders = &self.metadata_machines[..self.installation.shape.metadata];
        let addresses: Vec<_> = founders.iter().map(|machine| node_address(&machine.host).into()).collect();
        self.installation.contacts.lock().clone_from(&addresses);
        join_all(founders.iter().map(Machine::start)).await;

        let platform = Arc::new(self.first_gateway.clone());
        let trust = Trust::open(context, platform, CERTIFICATES.as_ref(), cairn_types::Role::Operator);
        let trust = trust.expect("the operator has a certificate");
        let pair = RootPair { access_key: ACCESS_KEY.to_owned(), secret_key: SECRET_KEY.to_owned() };
        let nodes = NewNodes { addresses: addresses.clone(), region: REGION, pair: &pair, key: &self.cluster_key() };
        found_on(context, &trust, &nodes).await.expect("waiting nodes make a cluster");
        (0..founders.len()).for_each(|index| self.note_metadata_id(index));
        cairn_node::find(context, trust, addresses, None, self.catalog.directory().clone());

        join_all(self.machines().iter().map(Machine::start)).await;
        grow_map(&self.catalog, deadline()).await.expect("the root shard takes the map");
    }

    fn cluster_key(&self) -> ClusterKey {
        ClusterKey::parse(&self.installation.cluster_key, Context::current().entropy).expect("it was generated")
    }

    /// Returns the machines that the cluster began with.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = &SimNode> {
        self.metadata
            .iter()
            .chain(&self.storage)
            .chain(&self.gateways)
            .chain(self.replicators.iter().map(|machine| &machine.host))
    }

    /// Returns each machine once. The cluster must have only one gateway.
    pub(crate) fn all_machines(&self) -> Vec<Machine> {
        let gateway = (!self.installation.shape.is_server()).then(|| self.first_gateway.clone());
        let others = self.machines().into_iter().chain(gateway).chain(self.replicators.clone());
        self.metadata_machines.iter().cloned().chain(others).collect()
    }

    /// Returns the clock of the first gateway.
    pub(crate) fn clock(&self) -> Clock {
        self.clock.clone()
    }

    /// Starts the process of a storage node, unless it runs.
    pub(crate) async fn start_storage(&self, index: usize) {
        self.machine(index).start().await;
    }

    /// Returns the storage node with this index.
    pub(crate) fn machine(&self, index: usize) -> Machine {
        self.machines.lock()[index].clone()
    }

    pub(crate) fn replicator(&self, index: usize) -> &Machine {
        &self.replicators[index]
    }

    /// Returns all storage nodes, also those that are switched off for good.
    pub(crate) fn machines(&self) -> Vec<Machine> {
        self.machines.lock().clone()
    }

    /// Adds a storage node with `disks` empty drives, and returns its index. The caller starts the node.
    pub(crate) fn add_machine(&self, disks: usize) -> usize {
        let mut machines = self.machines.lock();
        let index = machines.len();
        let host = self.world.add_node(&format!("storage-{index}"));
        machines.push(Machine::new(&self.installation, Role::Storage, host).with_drives(disks));
        index
    }

    /// Adds a machine without drives that has the certificate of `old`, and returns its index.
    pub(crate) fn add_successor(&self, old: &Machine) -> usize {
        let index = self.add_machine(0);
        self.machines.lock()[index].name.clone_from(&old.name);
        index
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

    /// Pauses the next metadata command that matches `filter`, until the returned breakpoint is released.
    pub(crate) fn hold_next(&self, moment: Moment, filter: impl Into<CommandFilter>) -> Breakpoint {
        self.installation.breakpoints.add(moment, filter.into(), 1)
    }

    /// Pauses every metadata command that matches `filter`, until the returned breakpoint is released.
    pub(crate) fn hold_every(&self, moment: Moment, filter: impl Into<CommandFilter>) -> Breakpoint {
        self.installation.breakpoints.add(moment, filter.into(), usize::MAX)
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

/// Keeps the running members of a server in `directory`. They have no port, so the test calls them directly.
async fn follow_members(server: Machine, directory: Directory) {
    loop {
        directory.nodes().into_iter().for_each(|node| directory.remove(node));
        for (_, member) in server.members() {
            member.identity().into_iter().for_each(|identity| directory.put(identity.node, member.service()));
        }
        Context::current().clock.sleep(MEMBERS_INTERVAL).await;
    }
}
