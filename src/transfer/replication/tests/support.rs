//! Two small linked clusters in one process. Each has one metadata node and one disk.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{CommandBody, DeleteConditions, PutAccount, SetBucketDocument, TagsChange, VersionChange};
use cairn_catalog::format::CURRENT_FORMAT;
use cairn_catalog::query::{BodyRange, Exported, LookupTarget};
use cairn_catalog::rows::{
    AccountRow, BucketAddress, BucketSettings, ObjectMeta, VersionName, VersionRow, VersioningMode,
};
use cairn_encryption::WrappingKey;
use cairn_metadata::{
    MetadataClient, NewBucket, Route, SessionOwner, WriterSession, create_bucket, delete_bucket, set_bucket_document,
};
use cairn_objects::{
    DeleteRequest, Objects, OpenVersion, PutRequest, ReadRequest, Settings, StageTarget, Staged, UpdateRequest,
};
use cairn_remotes::Remotes;
use cairn_runtime::sim::{SimDisk, SimWorld};
use cairn_runtime::{Context, Instant};
use cairn_storage::{FragmentService, StorageDirectory};
use cairn_test_cluster::{
    NoTransport, StoreSizes, account, cluster_id, key, map_of_nodes, set_map, start_metadata, start_storage,
};
use cairn_types::record::Record;
use cairn_types::s3::{Precondition, StorageClass, VersionSelector};
use cairn_types::{AccountId, BucketName, CanonicalId, DiskId, Epoch, MIB, NodeId, ObjectKey};
use futures::{TryStreamExt, stream};

use super::fakes::{MemoryNetwork, SimpleHost};
use crate::compare::JanitorJob;
use crate::regions::{Region, Regions};
use crate::replicator::{Replicator, ReplicatorJobs};
use crate::rules::{self, NewRule};
use crate::ship::{Change, ChangeKind, Shipper};
use crate::site::{self, Acceptance, AcceptedSource, AcceptedSources, LocalBucket, SOURCES_DOCUMENT};
use crate::throttle::Throttle;
use crate::{Replication, ReplicationParts};

/// Bodies of up to this many bytes are stored inline in the tests.
pub(crate) const INLINE: usize = 1_000;

pub(crate) struct World {
    pub(crate) context: Context,
    pub(crate) network: MemoryNetwork,
    pub(crate) east: Cluster,
    pub(crate) west: Cluster,
}

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) replication: Replication,
    pub(crate) host: Arc<SimpleHost>,
    /// An account that only this cluster has.
    pub(crate) owner: CanonicalId,
    pub(crate) disk: SimDisk,
}

/// A bucket whose methods always use its newest configuration.
#[derive(Clone)]
pub(crate) struct Bucket {
    pub(crate) cluster: Cluster,
    pub(crate) address: BucketAddress,
}

/// Runs a test on two linked clusters without buckets.
pub(crate) fn in_two_regions<F: Future<Output = ()>>(test: impl FnOnce(World) -> F) {
    SimWorld::run(7, |_| async move { Box::pin(test(Box::pin(World::start()).await)).await });
}

impl World {
    async fn start() -> Self {
        let context = Context::current();
        let network = MemoryNetwork::new(context.clock.clone());
        let east = Cluster::start(&context, &network, 1).await;
        let west = Cluster::start(&context, &network, 2).await;
        for (own, other, name) in [(&east, &west, "west"), (&west, &east, "east")] {
            let region = Region { name: name.to_owned(), cluster: other.replication.cluster, ..Region::default() };
            own.replication.regions.add(own.replication.session(), region).await.unwrap();
        }
        Self { context, network, east, west }
    }

    /// Starts a third cluster, and links it with west.
    pub(crate) async fn add_north(&self) -> Cluster {
        let north = Box::pin(Cluster::start(&self.context, &self.network, 3)).await;
        for (own, other, name) in [(&north, &self.west, "west"), (&self.west, &north, "north")] {
            let region = Region { name: name.to_owned(), cluster: other.replication.cluster, ..Region::default() };
            own.replication.regions.add(own.replication.session(), region).await.unwrap();
        }
        north
    }

    /// Creates the bucket `photos` in both regions, with a rule from east to west. The rule also replicates removals.
    pub(crate) async fn one_way(&self) -> (Bucket, Bucket) {
        let (source, destination) = (self.east.bucket("photos").await, self.west.bucket("photos").await);
        destination.accept(&source).await;
        source.add_rule(&destination).await;
        (source, destination)
    }

    /// Like [`World::one_way`], with the same rule in the other direction.
    pub(crate) async fn two_way(&self) -> (Bucket, Bucket) {
        let (east, west) = self.one_way().await;
        east.accept(&west).await;
        west.add_rule(&east).await;
        (east, west)
    }
}

impl Cluster {
    async fn start(context: &Context, network: &MemoryNetwork, number: u8) -> Self {
        let deadline = context.clock.now() + Duration::from_secs(60);
        let (cluster, owner) = (cluster_id(number), account(number));
        let (client, _) = start_metadata(context, number).await;
        let disk = SimDisk::new(format!("disk {number}"), number.into());
        let nodes = BTreeMap::from([(NodeId(1), start_only_disk(context, &client, &disk).await)]);
        let services = Arc::new(StorageDirectory::new(context.clone(), Arc::new(NoTransport), nodes));
        let session = WriterSession::open(client.clone(), SessionOwner::new(NodeId(100), "test"), deadline).await;
        let session = session.unwrap();
        add_shared_account(&session, deadline).await;
        let settings = Settings::small_for_tests(INLINE as u64, 4 * MIB, 256 * MIB);
        let host = Arc::new(SimpleHost::new(cluster, vec![owner.clone(), shared_account()]));
        let replication = Replication::new(ReplicationParts {
            remotes: Remotes::new(context.clone(), session.clone(), WrappingKey::new([7; 32].into()).into(), cluster),
            context: context.clone(),
            objects: Objects::new(context.clone(), session, services, settings),
            cluster,
            regions: Regions::new(context.clone(), client),
            link: network.link(cluster),
            host: Arc::clone(&host) as _,
        });
        network.serve(cluster, site::SERVICE, replication.sites.service());
        Self { replication, host, owner, disk }
    }

    /// Raises the cluster to the format of this release.
    pub(crate) async fn raise_format(&self) {
        let client = self.replication.metadata();
        let map = client.shard_map(self.deadline()).await.unwrap();
        client.raise_format(&map, CURRENT_FORMAT, self.deadline()).await.unwrap();
    }

    /// Creates a bucket with versioning.
    pub(crate) async fn bucket(&self, name: &str) -> Bucket {
        let settings = BucketSettings { versioning: VersioningMode::Enabled, ..BucketSettings::default() };
        self.bucket_with(name, &self.owner, settings).await
    }

    pub(crate) async fn bucket_with(&self, name: &str, owner: &CanonicalId, settings: BucketSettings) -> Bucket {
        let name = BucketName::parse(name).unwrap();
        let address = self.replication.address("", &name);
        let (namespace, owner, region) = (String::new(), owner.clone(), "test".to_owned());
        let new = NewBucket { name, namespace, owner, region, settings, documents: Vec::new() };
        create_bucket(self.replication.session(), new, self.deadline()).await.unwrap();
        Bucket { cluster: self.clone(), address }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.replication.context.clock.now() + Duration::from_secs(10)
    }
}

impl Bucket {
    pub(crate) fn objects(&self) -> &Objects {
        &self.cluster.replication.objects
    }

    pub(crate) async fn local(&self) -> Arc<LocalBucket> {
        self.cluster.replication.bucket(&self.address).await.unwrap().expect("the bucket exists")
    }

    /// Replaces the bucket by an empty one of the same name, without rules and removal rows.
    pub(crate) async fn emptied(self, versions: &[VersionName]) -> Self {
        for version in versions {
            let id = self.row(version).await.and_then(|row| row.reserved_id).unwrap_or(version.order);
            self.delete(version.key.clone(), VersionSelector::Ordered(id)).await;
        }
        delete_bucket(self.objects().session(), self.local().await.view.id, self.cluster.deadline()).await.unwrap();
        self.cluster.bucket(&self.address.name).await
    }

    /// Records an administrator's consent to `source`, in place of all earlier sources.
    pub(crate) async fn accept(&self, source: &Self) {
        self.list_source(source, Acceptance::Agreed).await;
    }

    pub(crate) async fn list_source(&self, source: &Self, acceptance: Acceptance) {
        let (bucket, owner) = (source.address.clone(), source.local().await.row.owner.clone());
        let listed = AcceptedSource { bucket, owner, acceptance, ..AcceptedSource::default() };
        let sources = AcceptedSources { sources: vec![listed], ..AcceptedSources::default() };
        let change = SetBucketDocument {
            bucket: self.local().await.view.id,
            sub_resource: SOURCES_DOCUMENT.to_owned(),
            document: Some(sources.encode()),
            ..SetBucketDocument::default()
        };
        set_bucket_document(self.objects().session(), change, self.cluster.deadline()).await.unwrap();
    }

    /// Replicates all new versions and all removals to `destination`.
    pub(crate) async fn add_rule(&self, destination: &Self) {
        self.add(rule_to(destination)).await;
    }

    pub(crate) async fn add(&self, rule: NewRule) {
        let (id, deadline) = (self.local().await.view.id, self.cluster.deadline());
        rules::change(self.objects().session(), id, deadline, |rules| rules.add(rule.clone())).await.unwrap();
    }

    pub(crate) async fn shipper(&self, destination: &Self) -> Shipper {
        let (replication, source) = (self.cluster.replication.clone(), self.local().await);
        let route = Arc::clone(source.route_to(&destination.address).expect("the bucket has a rule"));
        let throttle = Throttle::unlimited(replication.context.clock.clone());
        Shipper { replication, source, route, epoch: 1, throttle }
    }

    pub(crate) async fn target(&self, name: &str) -> StageTarget {
        StageTarget {
            account: None,
            bucket: self.local().await.view.id,
            key: key(name),
            length: None,
            class: StorageClass::Standard,
            checksum: None,
            seal: None,
        }
    }

    pub(crate) async fn stage(&self, target: StageTarget, body: &[u8]) -> Staged {
        let target = StageTarget { length: Some(body.len() as u64), ..target };
        self.objects().stage(target, stream::iter([Ok::<_, Infallible>(Bytes::copy_from_slice(body))])).await.unwrap()
    }

    pub(crate) async fn meta(&self) -> ObjectMeta {
        ObjectMeta { owner: self.local().await.row.owner.clone(), ..ObjectMeta::default() }
    }

    pub(crate) async fn put(&self, name: &str, body: &[u8]) -> VersionName {
        self.put_with(self.target(name).await, self.meta().await, body).await
    }

    pub(crate) async fn put_with(&self, target: StageTarget, meta: ObjectMeta, body: &[u8]) -> VersionName {
        let key = target.key.clone();
        let staged = self.stage(target, body).await;
        let put = PutRequest { key: key.clone(), precondition: Precondition::default(), meta, checksum: None };
        self.objects().put(&self.local().await.view, put, &staged).await.unwrap();
        self.latest(&key).await
    }

    /// Gives a version the single tag `colour`.
    pub(crate) async fn tag(&self, name: &VersionName, colour: &str) {
        let tags = TagsChange { tags: vec![("colour".to_owned(), colour.to_owned())], ..TagsChange::default() };
        let (key, target) = (name.key.clone(), VersionSelector::Ordered(name.order));
        let update = UpdateRequest { key, target, changes: vec![VersionChange::Tags(tags)], decided: None };
        self.objects().update(&self.local().await.view, update).await.unwrap();
    }

    /// Writes a delete marker.
    pub(crate) async fn hide(&self, name: &str) -> VersionName {
        self.delete(key(name), VersionSelector::Latest).await;
        self.latest(&key(name)).await
    }

    /// Removes a version by its id.
    pub(crate) async fn remove(&self, name: &VersionName) {
        self.delete(name.key.clone(), VersionSelector::Ordered(name.order)).await;
    }

    pub(crate) async fn delete(&self, key: ObjectKey, target: VersionSelector) {
        let (conditions, owner) = (DeleteConditions::default(), self.meta().await.owner);
        let delete = DeleteRequest { key, target, conditions, bypass_governance: false, owner };
        self.objects().delete(&self.local().await.view, delete).await.unwrap();
    }

    pub(crate) async fn latest(&self, key: &ObjectKey) -> VersionName {
        let read = self.open(key, LookupTarget::Latest).await;
        VersionName { key: key.clone(), order: read.version().order }
    }

    pub(crate) async fn open(&self, key: &ObjectKey, target: LookupTarget) -> OpenVersion {
        let request = ReadRequest { key: key.clone(), target, body: BodyRange::From(0) };
        self.objects().open(&self.local().await.view, request).await.unwrap()
    }

    /// Returns the row of a version; `None` if the bucket does not hold the version.
    pub(crate) async fn row(&self, name: &VersionName) -> Option<VersionRow> {
        let exported = self.objects().export(&self.local().await.view, std::slice::from_ref(name), 0).await;
        match exported.unwrap().pop()? {
            Exported::Version(version) => Some(version.row),
            Exported::Absent | Exported::Removed(_) => None,
        }
    }

    /// Returns the body of a version that is not encrypted.
    pub(crate) async fn get(&self, name: &VersionName) -> Vec<u8> {
        whole(&self.open(&name.key, LookupTarget::Exact(name.order)).await).await
    }
}

pub(crate) fn rule_to(destination: &Bucket) -> NewRule {
    let destination = destination.address.clone();
    NewRule { destination, removals: true, ..NewRule::default() }
}

pub(crate) fn created(name: &VersionName) -> Change {
    Change { key: name.key.clone(), order: name.order, kind: ChangeKind::Created, undelivered: None }
}

pub(crate) fn changed(name: &VersionName) -> Change {
    Change { kind: ChangeKind::Changed, ..created(name) }
}

pub(crate) async fn whole(read: &OpenVersion) -> Vec<u8> {
    read.stream(0..read.size()).try_collect::<Vec<Bytes>>().await.unwrap().concat()
}

/// Returns an account that both clusters have. Replication treats the two as one account only after
/// [`SimpleHost::carry`].
pub(crate) fn shared_account() -> CanonicalId {
    account(0xcc)
}

pub(super) async fn add_shared_account(session: &WriterSession, deadline: Instant) {
    let row = AccountRow { account: AccountId { number: 2 }, name: "shared".into(), ..AccountRow::default() };
    let put = PutAccount { id: shared_account(), row, ..PutAccount::default() };
    session.submit(Route::ROOT, CommandBody::PutAccount(Box::new(put)), deadline).await.unwrap();
}

/// Returns bytes that depend on the seed. They repeat every 10,007 bytes. That number is a prime, so a piece at a wrong
/// offset has different bytes.
pub(crate) fn body(length: usize, seed: u8) -> Vec<u8> {
    let period: Vec<u8> = (0..10_007_u32).map(|place| (place.wrapping_mul(2_654_435_761) >> 13) as u8 ^ seed).collect();
    let mut bytes = period.repeat(length / period.len() + 1);
    bytes.truncate(length);
    bytes
}

/// Starts the only storage node of a cluster, and puts its disk on the cluster's map.
pub(super) async fn start_only_disk(
    context: &Context,
    client: &MetadataClient,
    device: &SimDisk,
) -> Arc<dyn FragmentService> {
    let sizes = StoreSizes { segment_bytes: 32 * MIB, room_bytes: 128 * MIB };
    let node = start_storage(context, DiskId(1), device, sizes).await;
    set_map(client, Epoch(0), map_of_nodes(1)).await;
    node
}

/// Returns a replicator whose only background job is the janitor.
pub(crate) fn new_replicator(replication: Replication) -> Replicator {
    let runner = cairn_jobs::Runner::new(replication.metadata().clone());
    let jobs = ReplicatorJobs { runner, notifier: None, jobs: vec![Arc::new(JanitorJob(replication.clone()))] };
    Replicator::new(replication, None, jobs)
}
