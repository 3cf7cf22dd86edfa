//! A cluster of metadata nodes in a simulated world, with helpers for tests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{Body, BucketScope, InitCluster, KeyScope, PublishVersion};
use cairn_catalog::format::Release;
use cairn_catalog::query::{BodyRange, LookupTarget, LookupVersion, SessionState};
use cairn_catalog::reply::Published;
use cairn_catalog::rows::{
    AccessKeyRow, AccountRow, BodyFacts, BucketSettings, NodeProfile, ObjectMeta, VersioningMode,
};
use cairn_rpc::{HttpTransport, Router, Security, Transport, serve_http};
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::s3::{ETag, Precondition};
use cairn_types::{BucketName, CanonicalId, ClusterId, MIB, NodeId, ObjectKey, RegionNumber, ShardId};

use crate::{
    Directory, Founder, MetadataClient, MetadataError, MetadataHandler, MetadataNode, NewBucket, NewCluster, NodeParts,
    NodeSettings, Recovered, Route, SERVICE_NAME, SessionOwner, WriterSession, create_bucket, create_cluster, recover,
};

pub(super) const PORT: u16 = 7_000;
pub(super) const CLUSTER: ClusterId = ClusterId(*b"a test's cluster");

/// Hosts, the metadata node on each, and a client on the test's own host. In these tests, `place` is a node's index in
/// `hosts`.
pub(super) struct TestCluster {
    pub(super) world: SimWorld,
    pub(super) hosts: Vec<SimNode>,
    pub(super) nodes: Vec<Option<MetadataNode>>,
    pub(super) directories: Vec<Option<Directory>>,
    renamed: Vec<(usize, NodeId)>,
    pub(super) client: MetadataClient,
    pub(super) settings: NodeSettings,
}

pub(super) fn small_settings() -> NodeSettings {
    NodeSettings { log_file_bytes: MIB, ..NodeSettings::default() }
}

pub(super) fn id(place: usize) -> NodeId {
    NodeId(place as u64 + 1)
}

pub(super) fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Makes a `Directory` through which the node of `context` can call the metadata node on every host.
fn directory(context: &Context, hosts: &[SimNode]) -> Directory {
    let directory = Directory::new();
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
    for (place, host) in hosts.iter().enumerate() {
        directory.put_remote(id(place), &transport, SocketAddr::new(host.address(), PORT).into());
    }
    directory
}

impl TestCluster {
    /// Starts `count` nodes with empty directories.
    pub(super) async fn vacant(world: &SimWorld, count: usize) -> Self {
        Self::vacant_with(world, count, small_settings()).await
    }

    pub(super) async fn vacant_with(world: &SimWorld, count: usize, settings: NodeSettings) -> Self {
        let hosts: Vec<SimNode> = (0..count).map(|place| world.add_node(&format!("m{}", place + 1))).collect();
        let context = Context::current();
        let client = MetadataClient::new(context.clone(), directory(&context, &hosts));
        let nodes = hosts.iter().map(|_| None).collect();
        let directories = hosts.iter().map(|_| None).collect();
        let mut cluster =
            Self { world: world.clone(), hosts, nodes, directories, renamed: Vec::new(), client, settings };
        for place in 0..count {
            cluster.boot(place).await;
        }
        cluster
    }

    /// Creates a cluster of `count` nodes.
    pub(super) async fn created(world: &SimWorld, count: usize) -> Self {
        Self::created_with(world, count, small_settings()).await
    }

    pub(super) async fn created_with(world: &SimWorld, count: usize, settings: NodeSettings) -> Self {
        let cluster = Self::vacant_with(world, count, settings).await;
        create_cluster(&cluster.client, new_cluster(count), cluster.deadline(60)).await.unwrap();
        cluster
    }

    /// Starts the metadata node on the host with index `place`.
    pub(super) async fn boot(&mut self, place: usize) {
        let host = &self.hosts[place];
        let context = host.restart();
        let known = directory(&context, &self.hosts);
        self.directories[place] = Some(known.clone());
        let parts = NodeParts {
            context: context.clone(),
            disk: host.disk("meta").mount(),
            kv: host.kv("meta").mount(),
            directory: known,
        };
        let node = MetadataNode::open(parts, self.settings.clone()).await.unwrap();
        let listener = context.net.listen(SocketAddr::new(host.address(), PORT)).await.unwrap();
        let handler = Arc::new(MetadataHandler::new(node.service()));
        let router = Router::new(Security::NONE).with(SERVICE_NAME, handler);
        context.tasks.spawn("rpc", OnExit::Ignore, serve_http(context.clone(), listener, router));
        self.nodes[place] = Some(node);
        self.tell_names(place);
    }

    /// Cuts a host's power, and starts its process again with other settings.
    pub(super) async fn reboot_with(&mut self, place: usize, settings: NodeSettings) {
        self.crash(place).await;
        self.settings = settings;
        self.boot(place).await;
        self.node(place).started(self.deadline(60)).await.unwrap();
    }

    /// Cuts a host's power.
    pub(super) async fn crash(&mut self, place: usize) {
        self.nodes[place] = None;
        self.hosts[place].crash().await;
    }

    /// Recovers the cluster with the stopped node at `place` as the only survivor. Then starts the node, and returns
    /// once this node answers for every shard.
    pub(super) async fn recover(&mut self, place: usize) -> Recovered {
        let context = self.hosts[place].restart();
        let (disk, kv) = (self.hosts[place].disk("meta"), self.hosts[place].kv("meta"));
        let recovered = recover(&context, disk.mount(), kv.mount(), Release::Current).await.unwrap();
        self.hosts[place].kill().await;
        self.boot(place).await;
        for shard in &recovered.shards {
            let standing = || SessionState::default();
            while self.client.query(Route::Shard(shard.shard), standing(), self.deadline(10)).await.is_err() {}
        }
        recovered
    }

    /// Tells every process that the node on `host` has the id `node`. Processes that start later learn it too.
    pub(super) fn rename(&mut self, host: usize, node: NodeId) {
        self.renamed.push((host, node));
        (0..self.hosts.len()).for_each(|place| self.tell_names(place));
    }

    fn tell_names(&self, place: usize) {
        let (Some(directory), Some(_)) = (&self.directories[place], &self.nodes[place]) else { return };
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(self.hosts[place].context(), Security::NONE));
        for (host, node) in &self.renamed {
            directory.put_remote(*node, &transport, SocketAddr::new(self.hosts[*host].address(), PORT).into());
        }
    }

    pub(super) fn node(&self, place: usize) -> &MetadataNode {
        self.nodes[place].as_ref().expect("the node runs")
    }

    pub(super) fn deadline(&self, after: u64) -> Instant {
        Context::current().clock.now() + seconds(after)
    }

    pub(super) async fn sleep(&self, duration: Duration) {
        Context::current().clock.sleep(duration).await;
    }

    /// Returns the index of the host that leads `shard`; waits until there is a leader.
    pub(super) async fn leader(&self, shard: ShardId) -> usize {
        loop {
            for (place, node) in self.nodes.iter().enumerate() {
                let Some(node) = node else { continue };
                let status = node.service().status(self.deadline(1)).await.unwrap();
                let led = status.shards.iter().find(|status| status.shard == shard);
                if led.is_some_and(|led| led.leader == Some(status.node)) {
                    return place;
                }
            }
            self.sleep(Duration::from_millis(100)).await;
        }
    }

    pub(super) async fn session(&self) -> WriterSession {
        let owner = SessionOwner::new(NodeId(99), "test");
        WriterSession::open(self.client.clone(), owner, self.deadline(60)).await.unwrap()
    }

    /// Creates a bucket.
    pub(super) async fn bucket(&self, session: &WriterSession, name: &str) -> BucketScope {
        create_bucket(session, new_bucket(name), self.deadline(60)).await.unwrap()
    }

    /// Publishes a small object, whose bytes are stored with the metadata.
    pub(super) async fn put(
        &self,
        session: &WriterSession,
        bucket: BucketScope,
        key: &str,
        text: &str,
    ) -> Result<Published, MetadataError> {
        self.put_if(session, bucket, key, text, Precondition::default()).await
    }

    pub(super) async fn put_if(
        &self,
        session: &WriterSession,
        bucket: BucketScope,
        key: &str,
        text: &str,
        precondition: Precondition,
    ) -> Result<Published, MetadataError> {
        let command = publish(bucket, key, text, precondition);
        let route = Route::Key(bucket.bucket, key.as_bytes());
        session.submit(route, command, self.deadline(60)).await
    }

    /// Reads the text of a key's latest version.
    pub(super) async fn get(&self, bucket: BucketScope, key: &str) -> Result<Bytes, MetadataError> {
        let query = lookup(bucket, key);
        let route = Route::Key(bucket.bucket, key.as_bytes());
        let found = self.client.query(route, query, self.deadline(60)).await?;
        Ok(found.stretches[0].inline.clone().expect("the body is inline"))
    }

    /// Returns the shard that holds a bucket.
    pub(super) async fn shard_of(&self, bucket: BucketScope) -> ShardId {
        self.client.shard_of(Route::Key(bucket.bucket, b"a"), self.deadline(60)).await.unwrap()
    }
}

pub(super) fn new_cluster(founders: usize) -> NewCluster {
    let init = InitCluster {
        cluster: CLUSTER,
        region: RegionNumber(1),
        region_name: "test".into(),
        root_account: owner(),
        account: AccountRow::default(),
        access_key_id: "AKIDTESTTESTTESTTEST".into(),
        access_key: AccessKeyRow::default(),
        ..InitCluster::default()
    };
    let founder = |place: usize| Founder {
        node: id(place),
        profile: NodeProfile::default(),
        claim: Bytes::from(format!("claim of {place}")),
    };
    NewCluster { init, founders: (0..founders).map(founder).collect(), data_shards: 2 }
}

pub(super) fn owner() -> CanonicalId {
    CanonicalId { digits: "0123456789abcdef".repeat(4) }
}

pub(super) fn new_bucket(name: &str) -> NewBucket {
    NewBucket {
        name: BucketName::parse(name).unwrap(),
        namespace: String::new(),
        owner: owner(),
        region: "test".into(),
        settings: BucketSettings::default(),
        documents: Vec::new(),
    }
}

pub(super) fn scope(bucket: BucketScope, key: &str) -> KeyScope {
    KeyScope {
        requester: None,
        bucket: bucket.bucket,
        key: ObjectKey::parse(key.as_bytes().to_vec()).unwrap(),
        config_version: bucket.config_version,
    }
}

pub(super) fn publish(bucket: BucketScope, key: &str, text: &str, precondition: Precondition) -> PublishVersion {
    PublishVersion {
        scope: scope(bucket, key),
        versioning: VersioningMode::Off,
        precondition,
        facts: BodyFacts { size: text.len() as u64, etag: ETag::default(), ..BodyFacts::default() },
        meta: ObjectMeta { owner: owner(), ..ObjectMeta::default() },
        body: Body::Inline(Bytes::copy_from_slice(text.as_bytes())),
        ..PublishVersion::default()
    }
}

pub(super) fn lookup(bucket: BucketScope, key: &str) -> LookupVersion {
    LookupVersion {
        scope: scope(bucket, key),
        target: LookupTarget::Latest,
        body: BodyRange::From(0),
        ..LookupVersion::default()
    }
}
