//! The `Gateway` type, which the process builds, starts and stops.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cairn_activity::{Activity, Tracer};
use cairn_bucket_logs::BucketLogs;
use cairn_dialects::Api;
use cairn_events::{ReadQueues, Watches};
use cairn_http_server::RefusalLog;
use cairn_http_server::connections::{Connection, Connections};
use cairn_http_server::entrance::{Accepted, Client, Entered, Traffic};
use cairn_http_server::http1::{EitherBody, Guarded, serve_connection};
use cairn_http_server::limits::ACCEPT_PAUSE;
use cairn_iam::Iam;
use cairn_imports::through::ReadThrough;
use cairn_metadata::MetadataClient;
use cairn_model::admin::SignatureRules;
use cairn_model::buckets::Buckets;
use cairn_model::encryption::Vault;
use cairn_model::identity::Identities;
use cairn_model::other_regions::{OtherRegions, is_call};
use cairn_model::{AccountNames, Model};
use cairn_objects::Objects;
use cairn_replication::Replication;
use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::select::{Either, Either3, select, select3};
use cairn_runtime::{Context, OnExit, boxed};
use cairn_s3::auth::SigningKeyCache;
use cairn_s3::cors::DefaultOrigins;
use futures::FutureExt;
use futures::future::Either::{Left, Right};
use futures::future::join_all;
use http::Request;
use hyper::body::Incoming;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::archive_memory::ArchiveMemory;
use crate::callbacks::Callbacks;
use crate::images::Images;
use crate::leaving::Leaving;
use crate::limits::COMPRESSED_DOWNLOADS_MAX;
use crate::metrics::Metrics;
use crate::pipeline::{
    ConsoleConnection, ConsolePort, HttpDate, MinioPages, OtherRequest, answer, answer_console, answer_other_api,
    answer_visitor,
};
use crate::renames::Renames;
use crate::request::{AnswerMemory, DocumentMemory, RequestIdSource};
use crate::select_memory::SelectMemory;
use crate::settings::GatewaySettings;

/// Serves S3 on any number of listeners. Clones are cheap and share all state.
#[derive(Clone)]
pub struct Gateway(Arc<Core>);

struct Core {
    model: Model,
    other_regions: Arc<dyn OtherRegions>,
    settings: GatewaySettings,
    iam: Iam,
    callbacks: Callbacks,
    bucket_logs: BucketLogs,
    renames: Renames,
    read_through: Arc<ReadThrough>,
    documents: DocumentMemory,
    answers: AnswerMemory,
    archive_memory: ArchiveMemory,
    select_memory: Arc<SelectMemory>,
    images: Option<Images>,
    minio_pages: OnceLock<Box<dyn MinioPages>>,
    compressions: Arc<Semaphore>,
    request_ids: RequestIdSource,
    date: HttpDate,
    watches: Watches,
    read_queues: ReadQueues,
    metrics: Metrics,
    tracer: Arc<Tracer>,
    activity: OnceLock<Arc<Activity>>,
    refusal_log: RefusalLog,
    connections: Connections,
    leaving: Leaving,
}

/// The service of a listener.
#[derive(Clone)]
pub enum Port {
    S3,
    Website,
    Console(Arc<dyn ConsolePort>),
    /// Swift or OCI.
    Other(Arc<dyn Api>),
}

impl Gateway {
    /// Builds a gateway. Requests are served once [`Gateway::serve`] runs.
    pub fn new(model: Model, other_regions: Arc<dyn OtherRegions>, settings: GatewaySettings) -> Self {
        let context = model.context();
        Self(Arc::new(Core {
            iam: Iam::new(model.clone()),
            callbacks: Callbacks::new(model.clone()),
            bucket_logs: BucketLogs::new(model.clone(), Arc::clone(&other_regions)),
            renames: Renames::default(),
            read_through: ReadThrough::new(model.clone()),
            answers: AnswerMemory::new(&context.clock, settings.limits.document_memory_bytes),
            documents: DocumentMemory::new(settings.limits.document_memory_bytes),
            archive_memory: ArchiveMemory::new(settings.limits.archive_memory_bytes),
            select_memory: SelectMemory::new(settings.limits.select_memory_bytes),
            images: settings.images.clone().map(|images| Images::new(&context.clock, images)),
            minio_pages: OnceLock::new(),
            compressions: Arc::new(Semaphore::new(COMPRESSED_DOWNLOADS_MAX)),
            request_ids: RequestIdSource::new(&context.entropy),
            date: HttpDate::default(),
            watches: Watches::new(model.clone()),
            read_queues: ReadQueues::new(model.clone()),
            metrics: Metrics::default(),
            tracer: Arc::default(),
            activity: OnceLock::new(),
            refusal_log: RefusalLog::default(),
            connections: Connections::new(context.clock.clone(), settings.connections_max).shown_as("s3_connections"),
            leaving: Leaving::new(context.clock.clone()),
            model,
            other_regions,
            settings,
        }))
    }

    /// Answers MinIO's health checks and `mc admin info` from now on. Only the first call has an effect.
    pub fn show_minio_pages(&self, pages: impl MinioPages) {
        self.0.minio_pages.get_or_init(|| Box::new(pages));
    }

    /// Answers `mc admin trace` from now on. Only the first call has an effect.
    pub fn show_activity(&self, activity: Arc<Activity>) {
        self.0.activity.get_or_init(|| activity);
    }

    pub fn tracer(&self) -> &Arc<Tracer> {
        &self.0.tracer
    }

    /// Answers more of MinIO's admin calls from now on. Only the first call has an effect.
    pub fn serve_minio_calls(&self, calls: impl cairn_iam::minio::UpperCalls) {
        self.0.iam.serve_upper_calls(calls);
    }

    /// Answers requests on `listener` until [`Gateway::stop`] is called or the process is asked to shut down. Then
    /// closes the listener and returns once every accepted request has its answer.
    ///
    /// # Cancel safety
    /// If the call is dropped, accepted connections go on in their own tasks.
    #[boxed]
    pub async fn serve(&self, listener: Arc<dyn Listener>) {
        self.serve_ports(vec![(Port::S3, listener)]).await;
    }

    /// Works like [`Gateway::serve`], with several ports. They share the limit of connections.
    #[boxed]
    pub async fn serve_ports(&self, ports: Vec<(Port, Arc<dyn Listener>)>) {
        let mut accepting = Vec::new();
        for (port, listener) in ports {
            accepting.push(self.accept_until_stop(listener, port));
        }
        // The listeners are closed before the wait for the open connections. Otherwise new clients would hang in their
        // queues meanwhile.
        join_all(accepting).await;
        self.stop(Duration::ZERO);
        self.finish().await;
    }

    /// Serves a connection that another listener has accepted, in a task of its own. Waits only for room.
    #[boxed]
    pub async fn adopt(&self, stream: BoxStream, client: Client, port: Port) {
        let (gateway, connection) = (self.clone(), self.0.connections.open().await);
        self.context().tasks.spawn("s3 connection", OnExit::Ignore, async move {
            let entered = Entered { stream, client, traffic: Traffic::S3 };
            gateway.serve_entered(entered, client.address, &connection, &port).await;
        });
    }

    /// Ends every [`Gateway::serve`] after the running requests have been answered. New connections are still
    /// accepted during `delay`, which gives load balancers the time to notice the stop.
    pub fn stop(&self, delay: Duration) {
        self.0.leaving.begin(delay);
    }

    pub fn model(&self) -> &Model {
        &self.0.model
    }

    pub fn default_origins(&self) -> &DefaultOrigins {
        &self.0.settings.default_origins
    }

    pub fn bucket_logs(&self) -> &BucketLogs {
        &self.0.bucket_logs
    }

    /// Returns the rules by which this gateway checks signatures. The admin port applies the same rules.
    pub fn signature_rules(&self) -> SignatureRules {
        SignatureRules { addressing: self.0.settings.addressing.clone(), auth: self.0.settings.auth.clone() }
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> usize {
        self.0.connections.count()
    }

    async fn accept_until_stop(&self, listener: Arc<dyn Listener>, port: Port) {
        let tasks = &self.context().tasks;
        let mut stopped = pin!(self.0.leaving.until_listener_may_close(listener.as_ref()));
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
                        self.clone().serve_peer(stream, peer.ip(), connection, port.clone()),
                    );
                }
                Either3::Third(Err(error)) => {
                    tracing::warn!(%error, "a connection could not be accepted; trying again");
                    self.context().clock.sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Serves an accepted connection: reads the PROXY header and makes the TLS handshake if they are configured, then
    /// answers the requests.
    async fn serve_peer(self, stream: BoxStream, peer: IpAddr, connection: Connection, port: Port) {
        let (clock, entrance, leaving) = (&self.context().clock, &self.0.settings.entrance, &self.0.leaving);
        let stopped = select(leaving.until_connection_may_close(&connection), connection.told_to_end());
        let accepted = Accepted { stream, peer, idle_timeout: self.0.settings.limits.idle_timeout };
        // An async block, so that only the connection of another region makes the call.
        let link_acceptor = async {
            match port {
                Port::S3 => self.other_regions().acceptor().await,
                Port::Website | Port::Console(_) | Port::Other(_) => {
                    Err(std::io::Error::other("regions call only the S3 port"))
                }
            }
        };
        // Boxed, so that an open connection does not keep the memory of its handshake.
        let entering = Box::pin(entrance.enter(clock, accepted, link_acceptor));
        let entered = match select(entering, stopped).await {
            Either::Left(Ok(entered)) => entered,
            Either::Left(Err(error)) => return self.0.refusal_log.log_connection(clock.now(), peer, &error),
            Either::Right(_) => return,
        };
        self.serve_entered(entered, peer.to_canonical(), &connection, &port).await;
    }

    async fn serve_entered(&self, entered: Entered, peer: IpAddr, connection: &Connection, port: &Port) {
        let (clock, entrance, leaving) = (&self.context().clock, &self.0.settings.entrance, &self.0.leaving);
        let stopped = select(leaving.until_connection_may_close(connection), connection.told_to_end());
        let Entered { stream, client, traffic } = entered;
        let handler = |state, mut request: Request<Incoming>| {
            let busy = connection.begin_request();
            let client = entrance.proxies.client_of(client, request.headers());
            let is_region = matches!(port, Port::S3) && (traffic == Traffic::Link || is_call(&request));
            if !is_region {
                request.extensions_mut().insert(busy.unauthenticated_sender());
            }
            // Every future is boxed at once. That of an S3 request has 6 KiB, and each wrapper below would copy it.
            let answered = match port {
                Port::S3 if is_region => Left(self.other_regions().answer_call(state, client, traffic, request)),
                Port::S3 => Right(answer(self.clone(), state, client, request).boxed()),
                Port::Website => Right(answer_visitor(self.clone(), state, client, request).boxed()),
                Port::Other(api) => {
                    let request = OtherRequest { api: Arc::clone(api), connection: state, client, request };
                    Right(answer_other_api(self.clone(), request).boxed())
                }
                Port::Console(console) => {
                    let is_local = peer.is_loopback() && !entrance.proxies.sends_proxy_header(peer);
                    let connection = ConsoleConnection { console: Arc::clone(console), state, is_local };
                    Left(answer_console(self.clone(), connection, client, request).boxed())
                }
            };
            let answered = match answered {
                Left(other) => Left(other.map(|response| response.map(EitherBody::Left))),
                Right(reported) => Right(reported.map(|response| response.map(EitherBody::Right))),
            };
            answered.map(|response| leaving.mark_last(response).map(|body| Guarded::new(body, busy)))
        };
        let limits = self.0.settings.limits.of_connection();
        serve_connection(clock.clone(), limits, stream, stopped.map(drop), handler).await;
    }

    async fn finish(&self) {
        self.0.connections.all_ended().await;
    }

    pub(crate) fn context(&self) -> &Context {
        self.0.model.context()
    }

    pub(crate) fn objects(&self) -> &Objects {
        self.0.model.objects()
    }

    pub(crate) fn metadata(&self) -> &MetadataClient {
        self.0.model.metadata()
    }

    pub(crate) fn settings(&self) -> &GatewaySettings {
        &self.0.settings
    }

    pub(crate) fn identities(&self) -> &Identities {
        self.0.model.identities()
    }

    pub(crate) fn iam(&self) -> &Iam {
        &self.0.iam
    }

    pub(crate) fn callbacks(&self) -> &Callbacks {
        &self.0.callbacks
    }

    pub(crate) fn vault(&self) -> &Vault {
        self.0.model.vault()
    }

    pub(crate) fn buckets(&self) -> &Buckets {
        self.0.model.buckets()
    }

    pub(crate) fn replication(&self) -> &Replication {
        self.0.model.replication()
    }

    pub(crate) fn account_names(&self) -> &AccountNames {
        self.0.model.account_names()
    }

    pub(crate) fn other_regions(&self) -> &dyn OtherRegions {
        self.0.other_regions.as_ref()
    }

    pub(crate) fn renames(&self) -> &Renames {
        &self.0.renames
    }

    pub(crate) fn read_through(&self) -> &Arc<ReadThrough> {
        &self.0.read_through
    }

    pub(crate) fn signing_keys(&self) -> &SigningKeyCache {
        self.0.model.signing_keys()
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

    pub(crate) fn select_memory(&self) -> &Arc<SelectMemory> {
        &self.0.select_memory
    }

    /// Returns `None` if image processing is switched off.
    pub(crate) fn images(&self) -> Option<&Images> {
        self.0.images.as_ref()
    }

    pub(crate) fn minio_pages(&self) -> Option<&dyn MinioPages> {
        self.0.minio_pages.get().map(Box::as_ref)
    }

    pub(crate) fn activity(&self) -> Option<&Arc<Activity>> {
        self.0.activity.get()
    }

    /// Returns `None` if too many downloads are being compressed.
    pub(crate) fn place_for_compression(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.0.compressions).try_acquire_owned().ok()
    }

    pub(crate) fn request_ids(&self) -> &RequestIdSource {
        &self.0.request_ids
    }

    pub(crate) fn watches(&self) -> &Watches {
        &self.0.watches
    }

    pub(crate) fn read_queues(&self) -> &ReadQueues {
        &self.0.read_queues
    }

    pub(crate) async fn until_stopping(&self) {
        self.0.leaving.until_delay_is_over().await;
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
