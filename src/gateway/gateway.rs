//! The `Gateway` type, which the process builds, starts and stops.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_metadata::MetadataClient;
use cairn_objects::Objects;
use cairn_replication::link::Link;
use cairn_replication::regions::Regions;
use cairn_replication::replicator::Replicator;
use cairn_replication::{Replication, ReplicationParts};
use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::select::{Either, Either3, select, select3};
use cairn_runtime::{Context, OnExit, Tasks, boxed};
use cairn_s3::auth::SigningKeyCache;
use cairn_types::ClusterId;
use futures::FutureExt;
use http::Request;
use hyper::body::Incoming;

use crate::account_names::AccountNames;
use crate::archive_memory::ArchiveMemory;
use crate::buckets::Buckets;
use crate::cluster_key::ClusterKey;
use crate::connections::{Connection, Connections};
use crate::encryption::Vault;
use crate::entrance::{Accepted, Entered, Traffic};
use crate::failover::Watches;
use crate::http1::{EitherBody, Guarded, serve_connection};
use crate::identity::Identities;
use crate::kms::{BuiltInKeys, KeyCatalog, delete_due_keys};
use crate::leaving::Leaving;
use crate::limits::ACCEPT_PAUSE;
use crate::link::{HttpLink, LinkPort, LinkSecrets, answer_call, is_call};
use crate::metrics::Metrics;
use crate::pipeline::{HttpDate, MinioPages, answer};
use crate::renames::Renames;
use crate::replication_host::{GatewayHost, HostParts};
use crate::request::{AnswerMemory, DocumentMemory, RefusalLog, RequestIdSource};
use crate::settings::GatewaySettings;

pub struct Components {
    pub context: Context,
    pub cluster: ClusterId,
    /// Stores and reads objects. Its metadata session is also used to submit bucket changes.
    pub objects: Objects,
    /// Encrypts the secrets that are stored in the cluster's metadata.
    pub cluster_key: ClusterKey,
}

/// Serves S3 on any number of listeners. Clones are cheap and share all state.
#[derive(Clone)]
pub struct Gateway(Arc<Core>);

struct Core {
    context: Context,
    objects: Objects,
    settings: GatewaySettings,
    cluster_key: Arc<ClusterKey>,
    identities: Identities,
    key_catalog: Arc<KeyCatalog>,
    vault: Arc<Vault>,
    buckets: Arc<Buckets>,
    replication: Replication,
    link_port: LinkPort,
    account_names: AccountNames,
    renames: Renames,
    watches: Watches,
    signing_keys: SigningKeyCache,
    documents: DocumentMemory,
    answers: AnswerMemory,
    archive_memory: ArchiveMemory,
    minio_pages: OnceLock<Box<dyn MinioPages>>,
    request_ids: RequestIdSource,
    date: HttpDate,
    metrics: Metrics,
    refusal_log: RefusalLog,
    connections: Connections,
    leaving: Leaving,
}

impl Gateway {
    /// Builds a gateway and starts the background task that deletes KMS keys when they are due. Requests are
    /// served once [`Gateway::serve`] runs.
    pub fn new(components: Components, settings: GatewaySettings) -> Self {
        Self::build(components, settings, None)
    }

    /// Like [`Gateway::new`], but calls other regions through `link` instead of HTTPS. Simulations use this, and pass
    /// the calls directly to the other gateway's [`Gateway::link_service`].
    pub fn with_link(components: Components, settings: GatewaySettings, link: Arc<dyn Link>) -> Self {
        Self::build(components, settings, Some(link))
    }

    fn build(components: Components, settings: GatewaySettings, link: Option<Arc<dyn Link>>) -> Self {
        let Components { context, cluster, objects, cluster_key } = components;
        let metadata = objects.metadata().clone();
        let cluster_key = Arc::new(cluster_key);
        let key_catalog = Arc::new(KeyCatalog::new(context.clone(), objects.session().clone(), &cluster_key));
        let keys = BuiltInKeys::new(context.clone(), Arc::clone(&key_catalog));
        let vault = Arc::new(Vault::new(context.clone(), &cluster_key, Arc::new(keys), settings.region.clone()));
        let deletions = delete_due_keys(context.clone(), Arc::clone(&key_catalog));
        context.tasks.spawn("key deletions", OnExit::Report, deletions);
        let identities = Identities::new(context.clone(), metadata.clone(), Arc::clone(&cluster_key));
        let buckets = Arc::new(Buckets::new(metadata.clone()));
        let regions = Regions::new(context.clone(), metadata.clone());
        let secrets = LinkSecrets::new(&cluster_key, context.entropy.clone());
        let link_port = LinkPort::new(cluster, regions.clone(), secrets.clone());
        let link = link.unwrap_or_else(|| Arc::new(HttpLink::new(context.clone(), cluster, regions.clone(), secrets)));
        let host = Arc::new(GatewayHost::new(HostParts {
            context: context.clone(),
            metadata,
            vault: Arc::clone(&vault),
            buckets: Arc::clone(&buckets),
            encrypt_all: settings.encrypt_all,
        }));
        let parts =
            ReplicationParts { context: context.clone(), objects: objects.clone(), cluster, regions, link, host };
        Self(Arc::new(Core {
            cluster_key,
            identities,
            key_catalog,
            vault,
            buckets,
            replication: Replication::new(parts),
            link_port,
            account_names: AccountNames::default(),
            renames: Renames::default(),
            watches: Watches::default(),
            signing_keys: SigningKeyCache::default(),
            answers: AnswerMemory::new(&context.clock, settings.limits.document_memory_bytes),
            documents: DocumentMemory::new(settings.limits.document_memory_bytes),
            archive_memory: ArchiveMemory::new(settings.limits.archive_memory_bytes),
            minio_pages: OnceLock::new(),
            request_ids: RequestIdSource::new(&context.entropy),
            date: HttpDate::default(),
            metrics: Metrics::default(),
            refusal_log: RefusalLog::default(),
            connections: Connections::new(context.clock.clone(), settings.connections_max).shown_as("s3_connections"),
            leaving: Leaving::new(context.clock.clone()),
            context,
            objects,
            settings,
        }))
    }

    /// Answers MinIO's health checks and `mc admin info` from now on. Only the first call has an effect.
    pub fn show_minio_pages(&self, pages: impl MinioPages) {
        self.0.minio_pages.get_or_init(|| Box::new(pages));
    }

    /// Answers requests on `listener` until [`Gateway::stop`] is called or the process is asked to shut down. Then
    /// closes the listener and returns once every accepted request has its answer.
    ///
    /// # Cancel safety
    /// If the call is dropped, accepted connections go on in their own tasks.
    #[boxed]
    pub async fn serve(&self, listener: Arc<dyn Listener>) {
        self.accept_until_stop(listener.as_ref()).await;
        // Close the listener before waiting for the open connections. Otherwise new clients would hang in its queue
        // meanwhile.
        drop(listener);
        self.stop(Duration::ZERO);
        self.finish().await;
    }

    /// Ends every [`Gateway::serve`] after the running requests have been answered. New connections are still
    /// accepted during `delay`, which gives load balancers the time to notice the stop.
    pub fn stop(&self, delay: Duration) {
        self.0.leaving.begin(delay);
    }

    /// Runs a replicator until `tasks` is shut down. The replicator uses this gateway to read and write objects, and to
    /// call other regions. This works even if the gateway serves no S3 requests.
    #[boxed]
    pub async fn run_replicator(&self, tasks: &Tasks) {
        Replicator::new(self.replication().clone(), Some(Arc::new(self.clone()))).run(tasks).await;
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> usize {
        self.0.connections.count()
    }

    async fn accept_until_stop(&self, listener: &dyn Listener) {
        let tasks = &self.0.context.tasks;
        let mut stopped = pin!(self.0.leaving.until_listener_may_close(listener));
        loop {
            let accept = async {
                let accepted = listener.accept().await?;
                Ok::<_, std::io::Error>((accepted, self.0.connections.open().await))
            };
            match select3(&mut stopped, tasks.shutdown_requested(), accept).await {
                Either3::First(()) | Either3::Second(()) => return,
                Either3::Third(Ok(((stream, peer), connection))) => {
                    tasks.spawn(
                        "s3 connection",
                        OnExit::Ignore,
                        self.clone().serve_peer(stream, peer.ip(), connection),
                    );
                }
                Either3::Third(Err(error)) => {
                    tracing::warn!(%error, "a connection could not be accepted; trying again");
                    self.0.context.clock.sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Serves an accepted connection: reads the PROXY header and makes the TLS handshake if they are configured, then
    /// answers the requests.
    async fn serve_peer(self, stream: BoxStream, peer: IpAddr, connection: Connection) {
        let (clock, entrance, leaving) = (&self.0.context.clock, &self.0.settings.entrance, &self.0.leaving);
        let stopped = || select(leaving.until_connection_may_close(&connection), connection.told_to_end());
        let accepted = Accepted { stream, peer, idle_timeout: self.0.settings.limits.idle_timeout };
        // Boxed, so that an open connection does not keep the memory of its handshake.
        let entering = Box::pin(entrance.enter(clock, accepted, self.0.link_port.acceptor()));
        let Entered { stream, client, traffic } = match select(entering, stopped()).await {
            Either::Left(Ok(entered)) => entered,
            Either::Left(Err(error)) => return self.0.refusal_log.log_connection(clock.now(), peer, &error),
            Either::Right(_) => return,
        };
        let handler = |state, mut request: Request<Incoming>| {
            let busy = connection.begin_request();
            let client = entrance.proxies.client_of(client, request.headers());
            let answered = if traffic == Traffic::Link || is_call(&request) {
                let answered = Box::pin(answer_call(self.clone(), state, client, traffic, request));
                answered.map(|response| response.map(EitherBody::Left)).left_future()
            } else {
                request.extensions_mut().insert(busy.unauthenticated_sender());
                let answered = answer(self.clone(), state, client, request);
                answered.map(|response| response.map(EitherBody::Right)).right_future()
            };
            answered.map(|response| leaving.mark_last(response).map(|body| Guarded::new(body, busy)))
        };
        serve_connection(clock.clone(), self.0.settings.limits, stream, stopped().map(drop), handler).await;
    }

    async fn finish(&self) {
        self.0.connections.all_ended().await;
    }

    pub(crate) fn context(&self) -> &Context {
        &self.0.context
    }

    pub(crate) fn objects(&self) -> &Objects {
        &self.0.objects
    }

    pub(crate) fn metadata(&self) -> &MetadataClient {
        self.0.objects.metadata()
    }

    pub(crate) fn settings(&self) -> &GatewaySettings {
        &self.0.settings
    }

    pub(crate) fn cluster_key(&self) -> &ClusterKey {
        &self.0.cluster_key
    }

    pub(crate) fn identities(&self) -> &Identities {
        &self.0.identities
    }

    /// Creates, changes and finds KMS keys.
    pub(crate) fn key_catalog(&self) -> &KeyCatalog {
        &self.0.key_catalog
    }

    /// Creates and decrypts the keys with which objects are encrypted.
    pub(crate) fn vault(&self) -> &Vault {
        &self.0.vault
    }

    pub(crate) fn buckets(&self) -> &Buckets {
        &self.0.buckets
    }

    /// The parts that replication needs: the linked regions, the link, and the buckets of all clusters.
    pub fn replication(&self) -> &Replication {
        &self.0.replication
    }

    pub(crate) fn link_port(&self) -> &LinkPort {
        &self.0.link_port
    }

    pub(crate) fn account_names(&self) -> &AccountNames {
        &self.0.account_names
    }

    pub(crate) fn renames(&self) -> &Renames {
        &self.0.renames
    }

    pub(crate) fn watches(&self) -> &Watches {
        &self.0.watches
    }

    pub(crate) fn signing_keys(&self) -> &SigningKeyCache {
        &self.0.signing_keys
    }

    /// The memory budget for XML and JSON request bodies.
    pub(crate) fn answers(&self) -> &AnswerMemory {
        &self.0.answers
    }

    pub(crate) fn documents(&self) -> &DocumentMemory {
        &self.0.documents
    }

    pub(crate) fn archive_memory(&self) -> &ArchiveMemory {
        &self.0.archive_memory
    }

    pub(crate) fn minio_pages(&self) -> Option<&dyn MinioPages> {
        self.0.minio_pages.get().map(Box::as_ref)
    }

    pub(crate) fn request_ids(&self) -> &RequestIdSource {
        &self.0.request_ids
    }

    pub(crate) fn date(&self) -> &HttpDate {
        &self.0.date
    }

    pub(crate) fn refusal_log(&self) -> &RefusalLog {
        &self.0.refusal_log
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.0.metrics
    }
}
