//! One region, with the parts of `cairn server` on one simulated node: metadata, one disk, a gateway with its admin
//! API, and a replicator. Regions call each other over TLS, as real ones do.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_admin_listener::AdminOperation;
use cairn_catalog::query::MemberNode;
use cairn_gateway::{Gateway, GatewaySettings};
use cairn_metadata::{
    Directory, Founder, MetadataClient, MetadataError, MetadataNode, NewCluster, NodeParts, NodeSettings, SessionOwner,
    WriterSession, create_cluster,
};
use cairn_model::admin::{DiskControl, DiskOrder, Perform};
use cairn_model::{Components, Model, ModelSettings};
use cairn_objects::{Objects, Settings};
use cairn_regions::admin::Endpoints;
use cairn_regions::{LinkedRegions, http_link};
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_storage::{FragmentService, StorageDirectory};
use cairn_test_cluster::{NoTransport, StoreSizes, map_of_nodes, set_map, start_storage};
use cairn_types::{CanonicalId, ClusterId, DiskId, Epoch, KIB, MIB, NodeId};

use crate::client::S3Client;
use crate::cluster::{REGION, Secrets, deadline, init, perform, profile};

const S3_PORT: u16 = 9_000;
const NODE: NodeId = NodeId(1);

pub(super) struct Region {
    pub(super) host: SimNode,
    pub(super) s3: S3Client,
    model: Model,
}

impl Region {
    pub(super) async fn start(world: &SimWorld, name: &str) -> Self {
        let host = world.add_node(name);
        let model = host.spawn("start", start_server(host.clone())).await.expect("a region starts");
        Self { s3: S3Client::new(vec![SocketAddr::new(host.address(), S3_PORT)]), host, model }
    }

    /// Returns the name under which the other regions know this one.
    pub(super) fn name(&self) -> String {
        self.host.name().to_owned()
    }

    pub(super) fn endpoints(&self) -> Endpoints {
        Endpoints { urls: vec![format!("https://{}:{S3_PORT}", self.host.address())], ca: None }
    }

    /// Sends a request to the admin API, as `cairn admin` does. An error is the text of the refusal.
    pub(super) async fn administer<O: Perform + AdminOperation + 'static>(
        &self,
        operation: O,
    ) -> Result<<O as Perform>::Answer, String> {
        let work = perform::<O>(self.model.clone(), Arc::new(NoDiskCommands), operation.body());
        self.host.spawn("admin", work).await.map_err(|error| error.to_string())?
    }
}

/// Must be called in a task of the simulated node `host`.
async fn start_server(host: SimNode) -> Model {
    let context = Context::current();
    let secrets = Secrets::generate(&context.entropy);
    let (client, cluster) = found(&host, &secrets).await;
    let sizes = StoreSizes { segment_bytes: 8 * MIB, room_bytes: 32 * MIB };
    let storage: Arc<dyn FragmentService> = start_storage(&context, DiskId(1), &host.disk("fragments"), sizes).await;
    set_map(&client, Epoch(0), map_of_nodes(1)).await;
    let services = StorageDirectory::new(context.clone(), Arc::new(NoTransport), BTreeMap::from([(NODE, storage)]));
    let session = WriterSession::open(client, SessionOwner::new(NODE, "gateway"), deadline()).await.unwrap();
    let settings = Settings::small_for_tests(4 * KIB, 256 * KIB, 64 * MIB);
    let objects = Objects::new(context.clone(), session, Arc::new(services), settings);
    let cluster_key = secrets.cluster_key(context.entropy.clone());
    let components = Components { context: context.clone(), cluster, objects, cluster_key };
    let model = Model::new(components, ModelSettings::new(REGION), http_link);
    let regions = LinkedRegions::new(model.clone());
    let gateway = Gateway::new(model.clone(), Arc::new(regions.clone()), GatewaySettings::new(REGION).unwrap());
    let listener = context.net.listen(SocketAddr::new(host.address(), S3_PORT)).await.unwrap();
    let (serving, tasks) = (gateway.clone(), context.tasks.clone());
    context.tasks.spawn("s3", OnExit::Report, async move { serving.serve(listener).await });
    context.tasks.spawn("replicator", OnExit::Report, async move { regions.run_replicator(&tasks).await });
    model
}

/// Starts a metadata node, and makes it a cluster with a root account of its own.
async fn found(host: &SimNode, secrets: &Secrets) -> (MetadataClient, ClusterId) {
    let (context, directory) = (Context::current(), Directory::new());
    let client = MetadataClient::new(context.clone(), directory.clone());
    let (disk, kv) = (host.disk("metadata").mount(), host.kv("rows").mount());
    let parts = NodeParts { context: context.clone(), disk, kv, directory: directory.clone() };
    let node = MetadataNode::open(parts, NodeSettings { log_file_bytes: MIB, ..NodeSettings::default() }).await;
    directory.put(NODE, node.unwrap().service());
    let init = init(&context, secrets, CanonicalId { digits: hex::encode(context.entropy.bytes::<32>()) });
    let founder = Founder { node: NODE, profile: profile(host, S3_PORT, "metadata"), claim: Bytes::from("only") };
    let cluster = init.cluster;
    create_cluster(&client, NewCluster { init, founders: vec![founder], data_shards: 2 }, deadline()).await.unwrap();
    (client, cluster)
}

struct NoDiskCommands;

#[async_trait]
impl DiskControl for NoDiskCommands {
    async fn order(&self, _: &MemberNode, _: DiskOrder) -> Result<Option<DiskId>, String> {
        unreachable!("the operator of regions leaves the disks alone")
    }

    async fn working_disks(&self) -> BTreeMap<DiskId, u64> {
        unreachable!("the operator of regions leaves the disks alone")
    }

    async fn narrow_target(&self, _: Instant) -> Result<(), MetadataError> {
        unreachable!("the operator of regions leaves the disks alone")
    }
}
