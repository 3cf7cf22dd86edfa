//! A storage node: a machine with drives, and its process.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::RegisterDisk;
use cairn_catalog::reply::Refusal;
use cairn_fragments::{DiskIdentity, FragmentStore, StoreOptions};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_repair::{Collector, CollectorSettings, DegradedMarks, Filler};
use cairn_rpc::{HttpTransport, Router, Security, Transport, serve_http};
use cairn_runtime::disk::Disk;
use cairn_runtime::sim::{SimNode, SimNodeState};
use cairn_runtime::{Context, OnExit, Tasks};
use cairn_storage::{
    FragmentService, FragmentServices, Maintenance, MountedDisk, StorageDirectory, StorageHandler, StorageNode,
};
use cairn_types::{ClusterId, DiskId, MIB, NodeId};
use parking_lot::Mutex;

use super::{Drive, Healing, STORAGE_PORT, deadline, directory, registration};

/// Segment size. It is small, so that every simulated run fills some segment files.
const SEGMENT_BYTES: u64 = 8 * MIB;

/// Maximum number of bytes that the disk may reserve for incoming fragments at any one time.
const ROOM_BYTES: u64 = 32 * MIB;

/// Longest wait for the background tasks of a disk that is closed.
const CLOSE_WAIT: Duration = Duration::from_secs(1);

/// Pause before a node with a rebuilt index compares all blobs with the disks, as in `cmd/cairn`.
const VERIFY_DELAY: Duration = Duration::from_secs(10);

/// A storage node. Clones refer to the same node.
#[derive(Clone)]
pub(crate) struct Machine {
    pub(crate) host: SimNode,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The drives by the directory on which they are mounted.
    drives: BTreeMap<String, Drive>,
    /// Directories whose empty drive is used only after an operator's command.
    awaiting_command: BTreeSet<String>,
    drives_made: usize,
    /// The process that started last.
    process: Option<Process>,
    /// The background tasks of each disk that this process has open.
    open: BTreeMap<DiskId, Tasks>,
}

#[derive(Clone)]
struct Process {
    context: Context,
    client: MetadataClient,
    cluster: ClusterId,
    node: NodeId,
    storage: Arc<StorageNode>,
    maintenance: Arc<Maintenance>,
    filler: Option<Arc<Filler>>,
}

/// A directory of a node, and the drive that is mounted there.
pub(crate) struct Bay {
    pub(crate) directory: String,
    pub(crate) drive: Drive,
    /// Whether a running process has the drive open.
    pub(crate) is_served: bool,
}

impl Machine {
    /// Puts `disks` empty drives into `host`.
    pub(super) fn new(host: SimNode, disks: usize) -> Self {
        let machine = Self { host, state: Arc::default() };
        (0..disks).for_each(|_| machine.insert(&machine.new_directory(), machine.new_drive()));
        machine
    }

    /// Returns the node's id. The node must have started once.
    pub(crate) fn node(&self) -> NodeId {
        self.process().node
    }

    pub(crate) fn is_running(&self) -> bool {
        self.host.state() == SimNodeState::Running && self.state.lock().process.is_some()
    }

    pub(crate) fn bays(&self) -> Vec<Bay> {
        let (is_running, state) = (self.is_running(), self.state.lock());
        let bay = |(directory, drive): (&String, &Drive)| Bay {
            directory: directory.clone(),
            drive: drive.clone(),
            is_served: is_running && drive.disk.is_some_and(|disk| state.open.contains_key(&disk)),
        };
        state.drives.iter().map(bay).collect()
    }

    /// Returns a directory that the node has never used.
    pub(crate) fn new_directory(&self) -> String {
        format!("/mnt/{}", self.next_number())
    }

    /// Returns an empty drive.
    pub(crate) fn new_drive(&self) -> Drive {
        let name = format!("drive-{}", self.next_number());
        let claim = format!("{name} of {}", self.host.name()).into();
        Drive { claim, disk: None, device: self.host.disk(&name), engine: self.host.kv(&name), index_at_stop: None }
    }

    fn next_number(&self) -> usize {
        let mut state = self.state.lock();
        state.drives_made += 1;
        state.drives_made
    }

    /// Mounts a drive. The node opens the drive at its next start.
    pub(crate) fn insert(&self, directory: &str, drive: Drive) {
        self.state.lock().drives.insert(directory.to_owned(), drive);
    }

    /// Mounts an empty drive, which stays unused until `disk add` or `disk replace` names its directory.
    pub(crate) fn insert_for_command(&self, directory: &str) {
        self.insert(directory, self.new_drive());
        self.state.lock().awaiting_command.insert(directory.to_owned());
    }

    /// Takes a drive out. A running process loses the disk at once.
    pub(crate) fn pull(&self, directory: &str) -> Drive {
        let mut drive = self.state.lock().drives.remove(directory).expect("the directory has a drive");
        drive.disk.into_iter().for_each(|disk| self.close(disk));
        drive.lose_power();
        // Return a copy, because a power cut of this node would still reach the original.
        drive.copy()
    }

    /// Cuts the power of the node and its drives.
    pub(crate) async fn crash(&self) {
        {
            let mut state = self.state.lock();
            state.drives.values_mut().for_each(Drive::lose_power);
            state.open.clear();
        }
        self.host.crash().await;
    }

    /// Returns whether the node has caught up, by the same calls that are behind `/health/ready`.
    pub(crate) async fn is_ready(&self) -> bool {
        let Process { storage, filler, .. } = self.process();
        let ask = async move {
            let filler = filler.expect("the cluster heals");
            let disks = storage.status(deadline()).await.expect("a node knows its own disks");
            if disks.iter().any(|disk| filler.awaits_audit(disk))
                || storage.stores().iter().any(|(_, store)| store.may_have_unknown_losses())
            {
                return false;
            }
            let backlog = filler.backlog(&disks.iter().map(|disk| disk.disk).collect(), deadline()).await;
            matches!(backlog, Ok(None))
        };
        self.host.spawn("readiness", ask).await.unwrap_or(false)
    }

    /// Starts the process as `cmd/cairn` does. Must be called in a task of the simulated node.
    pub(super) async fn start(self, metadata: Vec<SimNode>, healing: Healing) {
        self.state.lock().process = None;
        self.state.lock().open.clear();
        let context = Context::current();
        let address = SocketAddr::new(self.host.address(), STORAGE_PORT);
        let listener = context.net.listen(address).await.expect("the port is free");
        let client = MetadataClient::new(context.clone(), directory(&context, &metadata));
        let cluster = registration::cluster(&client, deadline()).await.cluster;
        let profile = registration::profile(&self.host, STORAGE_PORT, "storage");
        let node = registration::node(&client, cluster, profile, deadline()).await;
        let lost = Arc::new(DegradedMarks::new(context.clone(), client.clone()));
        let maintenance = Arc::new(Maintenance::new(context.clone(), lost));
        let storage = Arc::new(StorageNode::new(context.clock.clone(), Vec::new(), ROOM_BYTES));
        let mut process =
            Process { context: context.clone(), client, cluster, node, storage, maintenance, filler: None };
        for bay in self.bays() {
            if !self.state.lock().awaiting_command.contains(&bay.directory) {
                self.open(&process, &bay.directory).await;
            }
        }
        process.filler = process.start_repair(healing);
        let handler = StorageHandler::new(process.service(), context.clock.clone());
        let router = Router::new(Security::NONE).with("storage", Arc::new(handler));
        context.tasks.spawn("storage service", OnExit::Report, serve_http(context.clone(), listener, router));
        self.state.lock().process = Some(process);
    }

    /// Makes the empty drive in `directory` a new disk. Returns `None` if the node stops meanwhile.
    pub(super) async fn add(&self, directory: String) -> Option<DiskId> {
        self.state.lock().awaiting_command.remove(&directory);
        let machine = self.clone();
        let open = async move { machine.open(&machine.process(), &directory).await };
        self.host.spawn("disk order", open).await.ok()?
    }

    /// Stops serving a disk, if it is open.
    pub(super) fn close(&self, disk: DiskId) {
        let Some(background) = self.state.lock().open.remove(&disk) else { return };
        if self.is_running() {
            self.process().storage.remove(disk);
            self.host.spawn("close a disk", async move { background.shutdown(CLOSE_WAIT).await });
        }
    }

    fn process(&self) -> Process {
        self.state.lock().process.clone().expect("the node has started")
    }

    /// Registers the drive in `directory`, and serves it. Returns `None` if the disk was removed from the cluster.
    async fn open(&self, process: &Process, directory: &str) -> Option<DiskId> {
        let Process { context, cluster, node, .. } = process;
        let drive = self.state.lock().drives.get(directory)?.clone();
        let device: Arc<dyn Disk> = drive.device.mount();
        let known = DiskIdentity::read(device.as_ref()).await.ok()?;
        let register = RegisterDisk {
            cluster: *cluster,
            claim: drive.claim,
            node: *node,
            disk: known.as_ref().map_or_else(DiskId::default, |known| known.disk),
            capacity: device.space().await.expect("the disk has a size").total_bytes,
            device: device.device().to_string(),
            directory: directory.to_owned(),
            ..RegisterDisk::default()
        };
        let id = match process.client.submit(Route::ROOT, register, deadline()).await {
            Err(MetadataError::Refused(Refusal::IdTaken)) => return None,
            registered => registered.expect("the cluster takes its disks"),
        };
        if known.is_none() {
            let identity = DiskIdentity { cluster: *cluster, node: *node, disk: id, ..DiskIdentity::default() };
            identity.write(device.as_ref()).await.expect("a new disk can be written");
        }
        let options = StoreOptions { segment_bytes: SEGMENT_BYTES, ..StoreOptions::new(id) };
        let (index, entropy) = (drive.engine.mount(), context.entropy.clone());
        let opened = FragmentStore::open(Arc::clone(&device), index, entropy, &context.tasks, options).await;
        let (store, recovered) = opened.expect("a store can be opened after a crash");
        assert!(recovered.damage.is_empty(), "a crash damages nothing that was synced: {:?}", recovered.damage);
        let mounted = MountedDisk { id, store: Arc::new(store), directory: device };
        let mut state = self.state.lock();
        let drive = state.drives.get_mut(directory)?;
        (drive.disk, drive.index_at_stop) = (Some(id), None);
        state.open.insert(id, process.maintenance.start(&mounted));
        process.storage.add(mounted);
        Some(id)
    }
}

impl Process {
    fn service(&self) -> Arc<dyn FragmentService> {
        Arc::clone(&self.storage) as Arc<dyn FragmentService>
    }

    /// Starts the task that looks for unreferenced fragments on the node's disks. Unless healing is off, also starts
    /// the `Filler`, which reports to the healer and rebuilds the fragments that the disks lack.
    fn start_repair(&self, healing: Healing) -> Option<Arc<Filler>> {
        let Self { context, client, node, .. } = self;
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        let services = StorageDirectory::new(context.clone(), transport, BTreeMap::from([(*node, self.service())]));
        let services: Arc<dyn FragmentServices> = Arc::new(services);
        let collector =
            Collector::new(context.clone(), client.clone(), Arc::clone(&services), CollectorSettings::default());
        context.tasks.spawn("sweep", OnExit::Report, collector.clone().sweep_own_disks(*node));
        if healing != Healing::Off {
            context.tasks.spawn("find losses", OnExit::Ignore, find_losses(collector, Arc::clone(&self.storage)));
        }
        let filler = || Filler::new(context.clone(), client.clone(), services, *node, self.service()).start();
        (healing != Healing::Off).then(filler)
    }
}

/// Records the fragments that disks with a rebuilt index have lost, as `cmd/cairn` does after a start.
async fn find_losses(collector: Collector, storage: Arc<StorageNode>) {
    while storage.stores().iter().any(|(_, store)| store.may_have_unknown_losses()) {
        Context::current().clock.sleep(VERIFY_DELAY).await;
        let verified = collector.verify_redundancy(deadline()).await;
        let Some(verified) = verified.ok().filter(|verified| verified.unrecorded == 0) else { continue };
        for (_, store) in storage.stores().iter().filter(|(disk, _)| !verified.disks_down.contains(disk)) {
            store.note_losses_known().await;
        }
    }
}
