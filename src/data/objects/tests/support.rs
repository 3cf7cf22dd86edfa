//! Helpers that run `Objects` on a [`TestCluster`] with one bucket.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::Future;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::reply::{Completed, Published};
use cairn_catalog::rows::{ObjectMeta, VersioningMode};
use cairn_placement::ClusterMap;
use cairn_runtime::Instant;
use cairn_runtime::sim::SimWorld;
use cairn_storage::{FragmentService, FragmentServices, ListRange, StorageDirectory};
use cairn_test_cluster::{NoTransport, StoreSizes, TestCluster, key, map_of_nodes, owner, set_map};
use cairn_types::s3::{Precondition, StorageClass};
use cairn_types::{DiskId, Epoch, KIB, MIB, NodeId};
use futures::{StreamExt, TryStreamExt, stream};

use crate::{
    BucketView, CompleteParts, ObjectError, Objects, OpenVersion, PutRequest, ReadRequest, Settings, StageError,
    StageTarget, Staged, StreamError,
};

/// Bodies of up to this many bytes are stored inline (with the metadata) in the tests.
pub(super) const INLINE: usize = 1_000;
/// Blob size of the tests: one stripe in geometry 4+2.
pub(super) const BLOB: usize = 256 * KIB as usize;

pub(super) struct Cluster {
    base: TestCluster,
    pub(super) objects: Objects,
    pub(super) bucket: BucketView,
    pub(super) directory: Arc<StorageDirectory>,
}

/// The parameters of a cluster.
#[derive(Clone, Copy)]
pub(super) struct Plan {
    pub(super) nodes: u64,
    /// Buffer memory of each disk for incoming fragments.
    pub(super) room_bytes: u64,
    /// The gateway's memory for incoming bodies.
    pub(super) stage_bytes: u64,
    pub(super) blob_bytes: u64,
}

impl Plan {
    pub(super) fn of(nodes: u64) -> Self {
        Self { nodes, room_bytes: 32 * MIB, stage_bytes: 64 * MIB, blob_bytes: BLOB as u64 }
    }
}

/// Runs a test on a cluster of `nodes` storage nodes.
pub(super) fn on_cluster<F: Future<Output = ()>>(nodes: u64, test: impl FnOnce(Cluster) -> F) {
    on_cluster_with(Plan::of(nodes), test);
}

pub(super) fn on_cluster_with<F: Future<Output = ()>>(plan: Plan, test: impl FnOnce(Cluster) -> F) {
    SimWorld::run(7, |_| async move { test(Cluster::start(plan).await).await });
}

impl Deref for Cluster {
    type Target = TestCluster;

    fn deref(&self) -> &TestCluster {
        &self.base
    }
}

impl Cluster {
    async fn start(plan: Plan) -> Self {
        let sizes = StoreSizes { segment_bytes: 8 * MIB, room_bytes: plan.room_bytes };
        let base = TestCluster::start(plan.nodes, sizes).await;
        set_map(&base.client, Epoch(0), map_of_nodes(plan.nodes)).await;
        let local =
            (1..).zip(&base.nodes).map(|(number, node)| (NodeId(number), Arc::clone(node) as Arc<dyn FragmentService>));
        let local: BTreeMap<_, _> = local.collect();
        let directory = Arc::new(StorageDirectory::new(base.context.clone(), Arc::new(NoTransport), local));
        let settings = Settings::small_for_tests(INLINE as u64, plan.blob_bytes, plan.stage_bytes);
        let services = Arc::clone(&directory) as Arc<dyn FragmentServices>;
        let objects = Objects::new(base.context.clone(), base.session.clone(), services, settings);
        let scope = base.create_bucket().await;
        let bucket = BucketView {
            exclusions: None,
            id: scope.bucket,
            config_version: scope.config_version,
            versioning: VersioningMode::Off,
            object_lock: false,
            requester: None,
            checked: Vec::new(),
        };
        Self { base, objects, bucket, directory }
    }

    pub(super) fn target(&self, name: &str, length: Option<usize>) -> StageTarget {
        let length = length.map(|length| length as u64);
        StageTarget {
            account: None,
            bucket: self.bucket.id,
            key: key(name),
            length,
            class: StorageClass::Standard,
            checksum: None,
            seal: None,
        }
    }

    /// Stages `body` with a known length, in pieces that are not aligned with cells or blobs.
    pub(super) async fn stage(&self, name: &str, body: &[u8]) -> Result<Staged, StageError<Infallible>> {
        self.objects.stage(self.target(name, Some(body.len())), pieces(body)).await
    }

    pub(super) async fn put(&self, name: &str, body: &[u8]) -> Published {
        let staged = self.stage(name, body).await.unwrap();
        self.objects.put(&self.bucket, put(name), &staged).await.unwrap()
    }

    /// Completes an upload that is not encrypted. Also works for an upload that was completed before.
    pub(super) async fn complete(&self, complete: &CompleteParts) -> Result<Completed, ObjectError> {
        let found = match self.objects.upload_parts(&self.bucket, &complete.key, complete.upload).await {
            Ok(found) => Some(found),
            Err(ObjectError::NoSuchUpload) => None,
            Err(error) => return Err(error),
        };
        self.objects.complete_upload(&self.bucket, complete, found.as_ref()).await
    }

    pub(super) async fn open(&self, name: &str) -> OpenVersion {
        self.open_from(name, BodyRange::From(0)).await
    }

    pub(super) async fn open_from(&self, name: &str, body: BodyRange) -> OpenVersion {
        let request = ReadRequest { key: key(name), target: LookupTarget::Latest, body };
        self.objects.open(&self.bucket, request).await.unwrap()
    }

    pub(super) async fn get(&self, name: &str) -> Result<Vec<u8>, StreamError> {
        let read = self.open(name).await;
        let size = read.size();
        collect(read.stream(0..size)).await
    }

    /// Takes those nodes down for which `down` returns true, and brings the others up.
    pub(super) fn set_down(&self, down: impl Fn(usize) -> bool) {
        for (place, node) in self.nodes.iter().enumerate() {
            node.faults.lock().down = down(place);
        }
    }

    /// Makes the gateway believe that every disk is up again.
    pub(super) fn forget_failures(&self) {
        for number in 1..=self.nodes.len() as u64 {
            self.directory.note(DiskId(number), true);
        }
    }

    /// Changes the cluster map in the root shard. The gateway sees the change only when it next fetches the map.
    pub(super) async fn change_map(&self, change: impl FnOnce(&mut ClusterMap)) {
        let (client, deadline) = (self.objects.metadata(), self.deadline());
        let (epoch, mut map) = client.cluster_map(deadline).await.unwrap().expect("the cluster has a map");
        change(&mut map);
        map.epoch = map.epoch.next();
        set_map(client, epoch, map).await;
    }

    pub(super) fn deadline(&self) -> Instant {
        self.context.clock.now() + Duration::from_secs(10)
    }

    /// Returns the fragments on all disks that are up.
    pub(super) async fn fragments(&self) -> Vec<(DiskId, cairn_storage::ListedFragment)> {
        let mut found = Vec::new();
        for (number, node) in (1..).zip(&self.nodes) {
            if let Ok(listed) = node.list(DiskId(number), ListRange::default(), 100_000, self.deadline()).await {
                found.extend(listed.into_iter().map(|fragment| (DiskId(number), fragment)));
            }
        }
        found
    }

    /// Returns whether every disk counts as up.
    pub(super) fn all_up(&self) -> bool {
        (1..=self.nodes.len() as u64).all(|number| self.directory.is_up(DiskId(number)))
    }

    pub(super) async fn sleep(&self, millis: u64) {
        self.context.clock.sleep(Duration::from_millis(millis)).await;
    }
}

pub(super) fn meta() -> ObjectMeta {
    ObjectMeta { owner: owner(), ..ObjectMeta::default() }
}

pub(super) fn put(name: &str) -> PutRequest {
    PutRequest { key: key(name), precondition: Precondition::default(), meta: meta(), checksum: None }
}

/// Returns pseudo-random bytes that depend on the seed.
pub(super) fn body(len: usize, seed: u64) -> Vec<u8> {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut bytes = Vec::with_capacity(len + 8);
    while bytes.len() < len {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_le_bytes());
    }
    bytes.truncate(len);
    bytes
}

/// Cuts a body into pieces of an odd length.
pub(super) fn pieces(body: &[u8]) -> stream::BoxStream<'static, Result<Bytes, Infallible>> {
    let body = Bytes::copy_from_slice(body);
    let starts = (0..body.len()).step_by(10_007);
    let pieces: Vec<Bytes> = starts.map(|start| body.slice(start..body.len().min(start + 10_007))).collect();
    stream::iter(pieces).map(Ok).boxed()
}

pub(super) async fn collect(stream: crate::BodyStream) -> Result<Vec<u8>, StreamError> {
    stream
        .try_fold(Vec::new(), |mut all, piece| async move {
            all.extend_from_slice(&piece);
            Ok(all)
        })
        .await
}
