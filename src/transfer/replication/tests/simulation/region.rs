//! The processes of one simulated region.
//!
//! The metadata node and each replicator are nodes of their own, so they can crash. They talk HTTP over the simulated
//! network. The gateway and the storage node run on the test's node, and never crash.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::format::Release;
use cairn_catalog::rows::NodeProfile;
use cairn_encryption::WrappingKey;
use cairn_metadata::{
    Directory, MetadataClient, MetadataHandler, MetadataNode, NodeParts, NodeSettings, SERVICE_NAME, SessionOwner,
    WriterSession, recover,
};
use cairn_objects::{Objects, Settings};
use cairn_remotes::Remotes;
use cairn_rpc::{HttpTransport, Router, Security, Transport, serve_http};
use cairn_runtime::sim::{SimDisk, SimKv, SimNode, SimWorld};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_storage::{FragmentService, StorageDirectory};
use cairn_test_cluster::{NoTransport, cluster_id, found_cluster};
use cairn_types::{ClusterId, MIB, NodeId};

use super::link::Wan;
use crate::regions::Regions;
use crate::tests::fakes::SimpleHost;
use crate::tests::support::{Cluster, INLINE, add_shared_account, new_replicator, shared_account, start_only_disk};
use crate::{Replication, ReplicationParts};

const METADATA_PORT: u16 = 7001;

pub(super) struct SimRegion {
    pub(super) gateway: Cluster,
    pub(super) metadata: SimNode,
    /// The nodes on which replicators can run. None runs at first.
    pub(super) replicators: [SimNode; 2],
    wiring: Wiring,
}

/// The stored data of a metadata node.
pub(super) struct MemberFiles {
    log: SimDisk,
    rows: SimKv,
}

/// All that a process needs to join the region.
#[derive(Clone)]
struct Wiring {
    cluster: ClusterId,
    metadata: SocketAddr,
    storage: Arc<dyn FragmentService>,
    host: Arc<SimpleHost>,
    wan: Wan,
}

impl SimRegion {
    /// Founds a region. `number` becomes its region number, and each byte of its cluster id.
    pub(super) async fn start(world: &SimWorld, wan: &Wan, name: &str, number: u8) -> Self {
        let (context, cluster) = (Context::current(), cluster_id(number));
        let metadata = world.add_node(&format!("{name} metadata"));
        start_metadata(&metadata).await;
        let address = SocketAddr::new(metadata.address(), METADATA_PORT);
        let client = MetadataClient::new(context.clone(), directory(&context, address));
        let profile = NodeProfile { address: address.to_string(), ..NodeProfile::default() };
        found_cluster(&client, number, profile).await;
        let disk = world.add_node(&format!("{name} storage")).disk("fragments");
        let storage = start_only_disk(&context, &client, &disk).await;
        // Both regions know the owner, so that ACLs are replicated too.
        let host = Arc::new(SimpleHost::new(cluster, vec![shared_account()]));
        host.carry(shared_account());
        let wiring = Wiring { cluster, metadata: address, storage, host: Arc::clone(&host), wan: wan.clone() };
        let replication = wiring.join(NodeId(100)).await;
        add_shared_account(replication.session(), deadline()).await;
        wan.serve(cluster, replication.sites.service());
        let replicators = [1, 2].map(|number| world.add_node(&format!("{name} replicator {number}")));
        Self { gateway: Cluster { replication, host, owner: shared_account(), disk }, metadata, replicators, wiring }
    }

    /// Kills the replicator on the node at `place`, if one runs there, and starts a new one.
    pub(super) async fn replace_replicator(&self, place: usize) {
        let (node, wiring) = (&self.replicators[place], self.wiring.clone());
        node.kill().await;
        node.restart();
        node.spawn("replicator", async move {
            let replication = wiring.join(NodeId(101 + place as u64)).await;
            new_replicator(replication).run(&Context::current().tasks).await;
        });
    }

    /// Returns a copy of the metadata. It stands for a member that receives no further commands.
    pub(super) async fn copy_metadata(&self) -> MemberFiles {
        self.metadata.crash().await;
        let MemberFiles { log, rows } = MemberFiles::of(&self.metadata);
        let copy = MemberFiles { log: log.fork(), rows: rows.fork() };
        start_metadata(&self.metadata).await;
        copy
    }

    /// Stops the region, and recovers its metadata from `copy`. All later commands are lost. Starts a new gateway, but
    /// no replicator. The test must not crash the metadata node afterwards, because `copy` is not that node's own disk.
    pub(super) async fn recover_from(&mut self, copy: MemberFiles) {
        for node in self.replicators.iter().chain([&self.metadata]) {
            node.crash().await;
        }
        recover(&Context::current(), copy.log.mount(), copy.rows.mount(), Release::Current).await.unwrap();
        start_metadata_from(&self.metadata, copy).await;
        self.gateway.replication = self.wiring.join(NodeId(100)).await;
        self.wiring.wan.serve(self.wiring.cluster, self.gateway.replication.sites.service());
    }
}

impl MemberFiles {
    fn of(node: &SimNode) -> Self {
        Self { log: node.disk("log"), rows: node.kv("rows") }
    }
}

impl Wiring {
    /// Connects the calling process to the region.
    async fn join(&self, node: NodeId) -> Replication {
        let context = Context::current();
        let client = MetadataClient::new(context.clone(), directory(&context, self.metadata));
        let session = WriterSession::open(client.clone(), SessionOwner::new(node, "test"), deadline()).await.unwrap();
        let nodes = BTreeMap::from([(NodeId(1), Arc::clone(&self.storage))]);
        let services = Arc::new(StorageDirectory::new(context.clone(), Arc::new(NoTransport), nodes));
        let settings = Settings::small_for_tests(INLINE as u64, 4 * MIB, 256 * MIB);
        Replication::new(ReplicationParts {
            remotes: Remotes::new(
                context.clone(),
                session.clone(),
                WrappingKey::new([7; 32].into()).into(),
                self.cluster,
            ),
            objects: Objects::new(context.clone(), session, services, settings),
            cluster: self.cluster,
            regions: Regions::new(context.clone(), client),
            link: self.wan.link(self.cluster),
            host: Arc::clone(&self.host) as _,
            context,
        })
    }
}

/// Starts a metadata node with the data that its disk has, and waits until the node serves.
pub(super) async fn start_metadata(node: &SimNode) {
    start_metadata_from(node, MemberFiles::of(node)).await;
}

async fn start_metadata_from(node: &SimNode, files: MemberFiles) {
    let (context, host) = (node.restart(), node.clone());
    let start = async move {
        let address = SocketAddr::new(host.address(), METADATA_PORT);
        let listener = context.net.listen(address).await.unwrap();
        let (disk, kv, directory) = (files.log.mount(), files.rows.mount(), directory(&context, address));
        let parts = NodeParts { context: context.clone(), disk, kv, directory };
        let settings = NodeSettings { log_file_bytes: MIB, ..NodeSettings::default() };
        let opened = MetadataNode::open(parts, settings).await.unwrap();
        let router = Router::new(Security::NONE).with(SERVICE_NAME, Arc::new(MetadataHandler::new(opened.service())));
        context.tasks.clone().spawn("metadata service", OnExit::Report, async move {
            serve_http(context, listener, router).await;
            drop(opened);
        });
    };
    node.spawn("start", start).await.expect("the metadata node starts");
}

fn directory(context: &Context, metadata: SocketAddr) -> Directory {
    let directory = Directory::new();
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    directory.put_remote(NodeId(1), &transport, metadata.into());
    directory
}

/// Returns a deadline that outlasts every fault of a run.
pub(super) fn deadline() -> Instant {
    Context::current().clock.now() + Duration::from_secs(60)
}
