//! Test setup: a garbage collector on a [`TestCluster`] with four disks. One placement group keeps three copies on the
//! disks 1 to 3.

use std::collections::BTreeMap;
use std::future::Future;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{Body, BucketScope, CommandBody, DeleteObject, KeyScope, PublishVersion};
use cairn_catalog::query::{GroupCounts, ListGarbage, LookupVersion};
use cairn_catalog::rows::{BlobPlace, BodyFacts, FragmentSet, GarbageId, ObjectMeta, StagedRun, VersioningMode};
use cairn_erasure::{BlobLayout, StripeNumber, cell_digest};
use cairn_jobs::{Runner, Seat};
use cairn_metadata::{BlobTicket, Route, WriterSession};
use cairn_placement::{
    ClusterMap, FailureDomain, MappedDisk, MappedDiskState, MappedNode, PlacementGroup, PlacementTarget,
};
use cairn_runtime::Instant;
use cairn_runtime::sim::SimWorld;
use cairn_storage::{FragmentService, FragmentServices, ListRange, PutFragment, StorageError, Traffic};
use cairn_test_cluster::{FaultyNode, StoreSizes, TestCluster, key, owner, set_map};
use cairn_types::s3::VersionSelector;
use cairn_types::{
    BlobId, Digest128, DiskId, Epoch, FragmentIndex, Geometry, GroupId, Label, LogIndex, MIB, NodeId, NodeState, RunId,
    ShardId, VersionOrder,
};

use crate::{CollectionReport, Collector, CollectorSettings};

const BLOB_BYTES: u64 = 100;

pub(super) struct Cluster {
    pub(super) base: TestCluster,
    pub(super) bucket: BucketScope,
    pub(super) disks: Arc<Disks>,
    pub(super) collector: Collector,
}

/// The disks by their ids. All disks count as up.
pub(super) struct Disks(BTreeMap<DiskId, Arc<FaultyNode>>);

impl FragmentServices for Disks {
    fn of(&self, disk: DiskId) -> Option<Arc<dyn FragmentService>> {
        self.0.get(&disk).map(|service| Arc::clone(service) as Arc<dyn FragmentService>)
    }

    fn is_up(&self, _: DiskId) -> bool {
        true
    }

    fn takes_writes(&self, _: DiskId) -> bool {
        true
    }

    fn filled_percent(&self, _: DiskId) -> u8 {
        0
    }

    fn note(&self, _: DiskId, _: bool) {}

    fn follow(&self, _: &ClusterMap) {}
}

/// A run whose fragments are durable, and the tickets that keep its blobs from being collected.
pub(super) struct Staged {
    pub(super) run: StagedRun,
    pub(super) tickets: Vec<BlobTicket>,
}

pub(super) fn on_cluster<F: Future<Output = ()>>(seed: u64, test: impl FnOnce(Cluster) -> F) {
    on_cluster_of(4, seed, test);
}

/// Like `on_cluster`, with another number of disks.
pub(super) fn on_cluster_of<F: Future<Output = ()>>(disks: u64, seed: u64, test: impl FnOnce(Cluster) -> F) {
    SimWorld::run(seed, |_| async move { test(Cluster::start(disks).await).await });
}

pub(super) fn three_copies() -> Geometry {
    Geometry::new(1, 2).unwrap()
}

impl Deref for Cluster {
    type Target = TestCluster;

    fn deref(&self) -> &TestCluster {
        &self.base
    }
}

impl Cluster {
    async fn start(disks: u64) -> Self {
        let base = TestCluster::start(disks, StoreSizes { segment_bytes: MIB, room_bytes: 32 * MIB }).await;
        let disks = Arc::new(Disks((1..).map(DiskId).zip(base.nodes.clone()).collect()));
        let bucket = base.create_bucket().await;
        let services = Arc::clone(&disks) as Arc<dyn FragmentServices>;
        let settings = CollectorSettings::default();
        let collector = Collector::new(base.context.clone(), base.client.clone(), services, settings);
        set_map(&base.client, Epoch(0), cluster_map()).await;
        Self { base, bucket, disks, collector }
    }

    pub(super) fn deadline(&self, seconds: u64) -> Instant {
        self.context.clock.now() + Duration::from_secs(seconds)
    }

    pub(super) async fn sleep(&self, seconds: u64) {
        self.context.clock.sleep(Duration::from_secs(seconds)).await;
    }

    /// Runs one full pass of the garbage collector, with enough time for everything.
    pub(super) async fn collect(&self) -> CollectionReport {
        self.collector.collect_once(self.deadline(300)).await
    }

    pub(super) fn scope(&self, name: &str) -> KeyScope {
        KeyScope {
            bucket: self.bucket.bucket,
            key: key(name),
            config_version: self.bucket.config_version,
            requester: None,
        }
    }

    pub(super) fn label(&self, name: &str, run: BlobId) -> Label {
        Label { bucket: self.bucket.bucket, key: key(name), run: RunId(run) }
    }

    /// Stores a run of `blobs` blobs on the disks 1 to 3, without publishing it. This is called staging.
    pub(super) async fn stage(&self, session: &WriterSession, name: &str, blobs: usize) -> Staged {
        self.stage_but(session, name, blobs, None).await
    }

    /// Like `stage`, but skips the disk `missing`.
    pub(super) async fn stage_but(
        &self,
        session: &WriterSession,
        name: &str,
        blobs: usize,
        missing: Option<u64>,
    ) -> Staged {
        let tickets: Vec<BlobTicket> = (0..blobs).map(|_| session.next_blob()).collect();
        let run = tickets[0].blob();
        let mut places = Vec::new();
        for ticket in &tickets {
            let mut set = FragmentSet::EMPTY;
            for (disk, index) in (1..).zip(three_copies().indexes()) {
                if missing == Some(disk) {
                    set.insert(index);
                } else {
                    self.put_fragment(&self.label(name, run), ticket.blob(), disk).await;
                }
            }
            places.push(blob_place(ticket.blob(), set));
        }
        Staged { run: StagedRun { run: RunId(run), blobs: places, ..StagedRun::default() }, tickets }
    }

    /// Stores the fragment of `blob` that belongs on `disk`.
    pub(super) async fn put_fragment(&self, label: &Label, blob: BlobId, disk: u64) {
        self.try_put_fragment(label, blob, disk).await.unwrap();
    }

    /// Sends the fragment of `blob` that belongs on `disk`, under the first epoch of the group.
    pub(super) async fn try_put_fragment(&self, label: &Label, blob: BlobId, disk: u64) -> Result<(), StorageError> {
        let index = three_copies().index(u8::try_from(disk - 1).unwrap()).unwrap();
        self.try_put_at(label, blob, index, DiskId(disk)).await
    }

    /// Sends fragment `index` of `blob` to any disk, under the first epoch of the group.
    pub(super) async fn try_put_at(
        &self,
        label: &Label,
        blob: BlobId,
        index: FragmentIndex,
        disk: DiskId,
    ) -> Result<(), StorageError> {
        let payload = body_of(blob);
        assert_eq!(BlobLayout::new(three_copies(), BLOB_BYTES).unwrap().stripe_count(), 1);
        let fragment = PutFragment {
            label: label.clone(),
            blob,
            index,
            geometry: three_copies(),
            group: GroupId(1),
            epoch: Epoch(1),
            blob_bytes: BLOB_BYTES,
            digests: vec![cell_digest(blob, StripeNumber(0), index, &payload)],
            payload: vec![payload],
            traffic: Traffic::Client,
        };
        let service = self.node(disk);
        let room = service.reserve(disk, BLOB_BYTES, self.deadline(10)).await.unwrap();
        service.put(room, fragment, self.deadline(10)).await
    }

    pub(super) async fn publish(&self, name: &str, staged: &StagedRun) {
        let body = CommandBody::PublishVersion(Box::new(PublishVersion {
            scope: self.scope(name),
            versioning: VersioningMode::Off,
            facts: facts(staged),
            meta: ObjectMeta { owner: owner(), ..ObjectMeta::default() },
            body: Body::Run(staged.clone()),
            ..PublishVersion::default()
        }));
        self.submit(name, body).await;
    }

    /// Stages and publishes an object. Replaces an existing one.
    pub(super) async fn put(&self, name: &str, blobs: usize) {
        let staged = self.stage(&self.session, name, blobs).await;
        self.publish(name, &staged.run).await;
    }

    pub(super) async fn delete(&self, name: &str) {
        let body = CommandBody::DeleteObject(Box::new(DeleteObject {
            scope: self.scope(name),
            versioning: VersioningMode::Off,
            target: VersionSelector::Latest,
            owner: owner(),
            ..DeleteObject::default()
        }));
        self.submit(name, body).await;
    }

    pub(super) async fn submit(&self, name: &str, body: CommandBody) {
        let route = Route::Key(self.bucket.bucket, name.as_bytes());
        self.session.submit(route, body, self.deadline(30)).await.unwrap();
    }

    /// Returns the latest version of a key.
    pub(super) async fn latest(&self, name: &str) -> VersionOrder {
        let query = LookupVersion { scope: self.scope(name), ..LookupVersion::default() };
        let route = Route::Key(self.bucket.bucket, name.as_bytes());
        let found = self.client.query(route, query, self.deadline(10)).await.unwrap();
        found.version.order
    }

    /// Returns the blobs that have a fragment on a disk.
    pub(super) async fn blobs_on(&self, disk: u64) -> Vec<BlobId> {
        let disk = DiskId(disk);
        let found = self.node(disk).list(disk, ListRange::default(), 10_000, self.deadline(10)).await.unwrap();
        found.into_iter().map(|fragment| fragment.id.blob).collect()
    }

    /// Returns the number of fragments on the disks of the placement group.
    pub(super) async fn fragments(&self) -> usize {
        let mut count = 0;
        for disk in 1..=3 {
            count += self.blobs_on(disk).await.len();
        }
        count
    }

    /// Returns the shard of the bucket.
    pub(super) async fn shard(&self) -> ShardId {
        let map = self.client.shard_map(self.deadline(10)).await.unwrap();
        map.shard_for(self.bucket.bucket, b"a").unwrap().id
    }

    /// Returns the number of garbage rows in the bucket's shard, and the index of the last command applied there.
    pub(super) async fn garbage(&self) -> (usize, LogIndex) {
        let query = ListGarbage { after: GarbageId::default(), max: 1_000, ..ListGarbage::default() };
        let route = Route::Shard(self.shard().await);
        let answered = self.client.query_at(route, query, self.deadline(10)).await.unwrap();
        let page = answered.answer;
        (page.entries.len(), answered.at)
    }

    /// Returns the number of degraded blobs in the bucket's shard.
    pub(super) async fn degraded(&self) -> u64 {
        let query = GroupCounts { max: u32::MAX, ..GroupCounts::default() };
        let page = self.client.query(Route::Shard(self.shard().await), query, self.deadline(10)).await.unwrap();
        assert!(page.next.is_empty(), "all counts are on the first page");
        let degraded = page.counts.iter().filter(|count| !count.missing.is_empty());
        degraded.map(|count| count.blobs).sum()
    }
}

/// Returns the bytes of a blob. Each of its three fragments is a copy of them.
pub(super) fn body_of(blob: BlobId) -> Bytes {
    vec![blob.sequence.0 as u8; BLOB_BYTES as usize].into()
}

/// Returns the location of a blob that was written with the initial map.
pub(super) fn blob_place(blob: BlobId, missing: FragmentSet) -> BlobPlace {
    BlobPlace {
        blob,
        group: GroupId(1),
        group_epoch: Epoch(1),
        geometry: three_copies(),
        length: BLOB_BYTES,
        missing,
        digest: Digest128::default(),
        ..BlobPlace::default()
    }
}

pub(super) fn facts(staged: &StagedRun) -> BodyFacts {
    BodyFacts { size: staged.length(), ..BodyFacts::default() }
}

/// Returns a map with three nodes. Node `n` has a single disk, whose id is also `n`.
pub(super) fn cluster_map() -> ClusterMap {
    let geometry = three_copies();
    let target = PlacementTarget { geometry, domain: FailureDomain::Node };
    let mut map = ClusterMap { epoch: Epoch(1), target, ..ClusterMap::default() };
    for number in 1..=3 {
        map.put_node(MappedNode { id: NodeId(number), state: NodeState::Active, ..MappedNode::default() });
        let (id, node) = (DiskId(number), NodeId(number));
        map.put_disk(MappedDisk {
            id,
            node,
            capacity_bytes: 1 << 40,
            state: MappedDiskState::Active,
            ..MappedDisk::default()
        });
    }
    map.put_group(PlacementGroup {
        id: GroupId(1),
        epoch: Epoch(1),
        geometry,
        disks: (1..=3).map(DiskId).collect(),
        domain: FailureDomain::Node,
        ..PlacementGroup::default()
    });
    map
}

pub(super) fn start_sweep(collector: &Collector, node: NodeId) {
    let runner = Runner::new(collector.0.client.clone());
    runner.start(&collector.0.context.tasks, Seat::StorageNode(node), collector.sweep_job(node));
}
