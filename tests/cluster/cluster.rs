//! Starts the nodes of the cluster.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{BucketScope, InitCluster, MapChange, SetMaps};
use cairn_catalog::rows::{BucketSettings, MapKind, NodeProfile};
use cairn_fragments::{FragmentStore, StoreOptions};
use cairn_metadata::{
    Directory, Founder, MetadataClient, MetadataNode, NewBucket, NewCluster, NodeParts, NodeSettings, Route,
    SessionOwner, WriterSession, create_bucket, create_cluster,
};
use cairn_placement::{ClusterMap, MappedDisk, MappedDiskState, MappedNode, growth};
use cairn_rpc::{CallError, Message, Method, Peer, Transport};
use cairn_runtime::sim::{SimDisk, SimKv};
use cairn_runtime::{Context, Instant};
use cairn_storage::{MountedDisk, StorageNode};
use cairn_types::record::Record;
use cairn_types::{BucketName, CanonicalId, ClusterId, DiskId, Epoch, MIB, NodeId, NodeState, ObjectKey, RegionNumber};
use parking_lot::MutexGuard;

use crate::faulty::{Faults, FaultyNode};

/// A simulated cluster with one metadata node and any number of storage nodes. Each storage node has one disk. The
/// cluster has the id `cluster_id(1)`, and begins without a cluster map and without buckets.
pub struct TestCluster {
    pub context: Context,
    pub client: MetadataClient,
    pub metadata: MetadataNode,
    pub metadata_disk: SimDisk,
    pub metadata_rows: SimKv,
    pub session: WriterSession,
    /// The storage nodes. The first one has disk 1, the second one disk 2, and so on.
    pub nodes: Vec<Arc<FaultyNode>>,
}

/// The sizes with which a storage node runs.
#[derive(Clone, Copy)]
pub struct StoreSizes {
    pub segment_bytes: u64,
    /// Memory for fragments that are arriving.
    pub room_bytes: u64,
}

impl TestCluster {
    pub async fn start(storage_nodes: u64, sizes: StoreSizes) -> Self {
        let context = Context::current();
        let metadata_disk = SimDisk::new("meta 1", 1);
        let metadata_rows = SimKv::new();
        let (client, metadata) = start_metadata_on(&context, 1, &metadata_disk, &metadata_rows).await;
        let mut nodes = Vec::new();
        for number in 1..=storage_nodes {
            let device = SimDisk::new(format!("disk {number}"), number);
            let node = start_storage(&context, DiskId(number), &device, sizes).await;
            nodes.push(Arc::new(FaultyNode::new(node, device, context.clock.clone())));
        }
        let session = open_session(&client).await;
        Self { context, client, metadata, metadata_disk, metadata_rows, session, nodes }
    }

    /// Creates a bucket without versioning that belongs to [`owner`].
    pub async fn create_bucket(&self) -> BucketScope {
        let new = NewBucket {
            name: BucketName::parse("bucket").expect("the name is valid"),
            namespace: String::new(),
            owner: owner(),
            region: "test".into(),
            settings: BucketSettings::default(),
            documents: Vec::new(),
        };
        create_bucket(&self.session, new, in_a_minute()).await.expect("the bucket is created")
    }

    pub async fn another_session(&self) -> WriterSession {
        open_session(&self.client).await
    }

    /// Returns the node that has `disk`.
    pub fn node(&self, disk: DiskId) -> &Arc<FaultyNode> {
        &self.nodes[usize::try_from(disk.0 - 1).expect("there are few disks")]
    }

    /// Locks the fault settings of the node that has disk number `disk`, so that a test can change them.
    pub fn faults(&self, disk: u64) -> MutexGuard<'_, Faults> {
        self.node(DiskId(disk)).faults.lock()
    }

    /// Removes all faults from the node that has disk number `disk`.
    pub fn clear_faults(&self, disk: u64) {
        *self.faults(disk) = Faults::default();
    }
}

/// Starts a metadata node, and creates a new cluster on it. The cluster's ids are derived from `number`.
pub async fn start_metadata(context: &Context, number: u8) -> (MetadataClient, MetadataNode) {
    start_metadata_on(context, number, &SimDisk::new(format!("meta {number}"), number.into()), &SimKv::new()).await
}

async fn start_metadata_on(
    context: &Context,
    number: u8,
    device: &SimDisk,
    rows: &SimKv,
) -> (MetadataClient, MetadataNode) {
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let disk = device.mount();
    let parts = NodeParts { context: context.clone(), disk, kv: rows.mount(), directory: directory.clone() };
    let settings = NodeSettings { log_file_bytes: 4 * MIB, ..NodeSettings::default() };
    let node = MetadataNode::open(parts, settings).await.expect("the metadata node starts");
    directory.put(NodeId(1), node.service());
    found_cluster(&client, number, NodeProfile::default()).await;
    (client, node)
}

/// Creates a new cluster whose only member is metadata node 1, with the given profile. The cluster's id, region number
/// and root account are derived from `number`.
pub async fn found_cluster(client: &MetadataClient, number: u8, profile: NodeProfile) {
    let init = InitCluster {
        cluster: cluster_id(number),
        region: RegionNumber(number.into()),
        region_name: "test".into(),
        root_account: account(number),
        access_key_id: "AKIDTESTTESTTESTTEST".into(),
        ..InitCluster::default()
    };
    let founder = Founder { node: NodeId(1), profile, claim: Bytes::from_static(b"the first") };
    let new = NewCluster { init, founders: vec![founder], data_shards: 2 };
    create_cluster(client, new, in_a_minute()).await.expect("the cluster is founded");
}

/// Starts a storage node whose only disk is `device`.
pub async fn start_storage(context: &Context, disk: DiskId, device: &SimDisk, sizes: StoreSizes) -> Arc<StorageNode> {
    let directory = device.mount();
    let options =
        StoreOptions { segment_bytes: sizes.segment_bytes, index_reserve_bytes: MIB, ..StoreOptions::new(disk) };
    let (kv, entropy) = (SimKv::new().mount(), context.entropy.clone());
    let opened = FragmentStore::open(Arc::clone(&directory), kv, entropy, &context.tasks, options).await;
    let (store, _) = opened.expect("an empty store opens");
    let mounted = MountedDisk { id: disk, store: Arc::new(store), directory };
    Arc::new(StorageNode::new(context.clock.clone(), vec![mounted], sizes.room_bytes))
}

/// Returns a cluster map with `nodes` storage nodes and their placement groups. Each node has one disk, whose id equals
/// the node's id.
pub fn map_of_nodes(nodes: u64) -> ClusterMap {
    let mut map = ClusterMap { epoch: Epoch(0), ..ClusterMap::default() };
    for number in 1..=nodes {
        map.put_node(MappedNode {
            id: NodeId(number),
            state: NodeState::Active,
            storage_address: format!("10.0.0.{number}:1"),
            ..MappedNode::default()
        });
        map.put_disk(MappedDisk {
            id: DiskId(number),
            node: NodeId(number),
            capacity_bytes: 1 << 40,
            state: MappedDiskState::Active,
            ..MappedDisk::default()
        });
    }
    let growth = growth(&map).expect("there are disks");
    map.grow(growth);
    map
}

/// Replaces the cluster map in the root shard. The stored map must have the epoch `expected`.
pub async fn set_map(client: &MetadataClient, expected: Epoch, map: ClusterMap) {
    let change = MapChange { kind: MapKind::Groups, expected, document: map.encode(), ..MapChange::default() };
    let set = SetMaps { maps: vec![change], ..SetMaps::default() };
    client.submit(Route::ROOT, set, in_a_minute()).await.expect("the map is replaced");
}

async fn open_session(client: &MetadataClient) -> WriterSession {
    let owner = SessionOwner::new(NodeId(100), "test");
    WriterSession::open(client.clone(), owner, in_a_minute()).await.expect("a session opens")
}

fn in_a_minute() -> Instant {
    Context::current().clock.now() + Duration::from_secs(60)
}

pub fn cluster_id(number: u8) -> ClusterId {
    ClusterId([number; 16])
}

pub fn account(number: u8) -> CanonicalId {
    CanonicalId { digits: format!("{number:02x}").repeat(32) }
}

/// Returns the root account of a [`TestCluster`].
pub fn owner() -> CanonicalId {
    account(1)
}

pub fn key(name: &str) -> ObjectKey {
    ObjectKey::parse(name.as_bytes().to_vec()).expect("the key is valid")
}

/// A transport on which every call fails. The test cluster needs no real one, because all its nodes run in this
/// process.
pub struct NoTransport;

#[async_trait::async_trait]
impl Transport for NoTransport {
    async fn call(&self, peer: &Peer, _: Method, _: Message, _: Instant) -> Result<Message, CallError> {
        Err(CallError::Unreachable { peer: peer.address.clone(), reason: "a test has no network".into() })
    }
}
