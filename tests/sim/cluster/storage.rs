//! A storage node's process, with one disk.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::RegisterDisk;
use cairn_fragments::{DiskIdentity, FragmentStore, StoreOptions};
use cairn_metadata::MetadataClient;
use cairn_repair::{Collector, CollectorSettings, DegradedMarks, Filler};
use cairn_rpc::{HttpTransport, Router, Security, Transport, serve_http};
use cairn_runtime::disk::Disk;
use cairn_runtime::sim::SimNode;
use cairn_runtime::{Context, OnExit};
use cairn_storage::{
    FragmentService, FragmentServices, LostFragments, Maintenance, MountedDisk, StorageDirectory, StorageHandler,
    StorageNode,
};
use cairn_types::{DiskId, MIB, NodeId};

use super::{Healing, STORAGE_PORT, deadline, directory, registration};

/// Segment size. It is small, so that every simulated run fills some segment files.
const SEGMENT_BYTES: u64 = 8 * MIB;

/// Maximum number of bytes that the disk may reserve for incoming fragments at any one time.
const ROOM_BYTES: u64 = 32 * MIB;

/// Names of the simulated disk, and of the key-value engine that holds the disk's index.
const DISK: &str = "fragments";
const INDEX: &str = "index";

/// Wipes the disk of a stopped node, as if it had been replaced with a new one.
pub(super) fn replace_disk(host: &SimNode) {
    host.disk(DISK).wipe();
    host.kv(INDEX).wipe();
}

/// Starts a storage node as `cmd/cairn` does. Must be called in a task of the simulated node `host`. `claim` is a
/// unique string that identifies the disk when it registers. A replacement disk needs a new claim.
pub(super) async fn start(host: SimNode, metadata: Vec<SimNode>, claim: String, healing: Healing) {
    let context = Context::current();
    let listener = context.net.listen(SocketAddr::new(host.address(), STORAGE_PORT)).await.expect("the port is free");
    let client = MetadataClient::new(context.clone(), directory(&context, &metadata));
    let cluster = registration::cluster(&client, deadline()).await.cluster;
    let profile = registration::profile(&host, STORAGE_PORT, "storage");
    let node = registration::node(&client, cluster, profile, deadline()).await;
    let register = RegisterDisk { cluster, claim: Bytes::from(claim), node, ..RegisterDisk::default() };
    let disk = mount(&context, &host, &client, register).await;
    let lost: Arc<dyn LostFragments> = Arc::new(DegradedMarks::new(context.clone(), client.clone()));
    Maintenance::new(context.clone(), lost).start(&disk);
    let service = StorageNode::new(context.clock.clone(), vec![disk], ROOM_BYTES);
    let service: Arc<dyn FragmentService> = Arc::new(service);
    repair(&context, client, node, &service, healing);
    let router =
        Router::new(Security::NONE).with("storage", Arc::new(StorageHandler::new(service, context.clock.clone())));
    context.tasks.spawn("storage service", OnExit::Report, serve_http(context.clone(), listener, router));
}

/// Starts the task that looks for unreferenced fragments on the node's disk. Unless healing is off, also starts the
/// `Filler`, which reports to the healer and rebuilds the fragments that the disk lacks.
fn repair(context: &Context, client: MetadataClient, node: NodeId, local: &Arc<dyn FragmentService>, healing: Healing) {
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    let services = StorageDirectory::new(context.clone(), transport, BTreeMap::from([(node, Arc::clone(local))]));
    let services: Arc<dyn FragmentServices> = Arc::new(services);
    let collector =
        Collector::new(context.clone(), client.clone(), Arc::clone(&services), CollectorSettings::default());
    context.tasks.spawn("sweep", OnExit::Report, collector.sweep_own_disks(node));
    if healing != Healing::Off {
        Filler::new(context.clone(), client, services, node, Arc::clone(local)).start();
    }
}

/// Registers and opens the node's disk. The caller sets `cluster`, `node` and `claim` in `register`. This function
/// fills in the disk's id, capacity and device.
async fn mount(context: &Context, host: &SimNode, client: &MetadataClient, register: RegisterDisk) -> MountedDisk {
    let disk: Arc<dyn Disk> = host.disk(DISK).mount();
    let known = DiskIdentity::read(disk.as_ref()).await.expect("the identity can be read");
    let (cluster, node) = (register.cluster, register.node);
    let register = RegisterDisk {
        disk: known.as_ref().map_or_else(DiskId::default, |known| known.disk),
        capacity: disk.space().await.expect("the disk has a size").total_bytes,
        device: node.to_string(),
        ..register
    };
    let id = registration::disk(client, register, deadline()).await;
    if known.is_none() {
        let identity = DiskIdentity { cluster, node, disk: id, ..DiskIdentity::default() };
        identity.write(disk.as_ref()).await.expect("a new disk can be written");
    }
    let options = StoreOptions { segment_bytes: SEGMENT_BYTES, ..StoreOptions::new(id) };
    let index = host.kv(INDEX).mount();
    let opened = FragmentStore::open(Arc::clone(&disk), index, context.entropy.clone(), &context.tasks, options).await;
    let (store, recovered) = opened.expect("a store can be opened after a crash");
    assert!(recovered.damage.is_empty(), "a crash damages nothing that was synced: {:?}", recovered.damage);
    MountedDisk { id, store: Arc::new(store), directory: disk }
}
