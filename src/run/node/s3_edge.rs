//! Builds the *edge*, the components that serve S3: the data path (`Objects`, which stores and reads objects), the
//! garbage collector, the gateway and the admin listener. The roles `gateway` and `server` share them.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_admin_listener::backup_file::BackupEncoder;
use cairn_admin_listener::{AdminApi, AdminListener, AdminPort, AdminRouter, MetadataPlace, Operations, ProcessParts};
use cairn_config::{Common, DataPathSettings, S3Settings};
use cairn_console::Console;
use cairn_erasure::limits::BLOB_BYTES_DEFAULT;
use cairn_events::TargetNotifier;
use cairn_gateway::{Gateway, GatewaySettings, ImageSettings, Port};
use cairn_http_server::entrance::Entrance;
use cairn_images::Font;
use cairn_jobs::{Job, NamedSource, Overview, Runner, Seat};
use cairn_metadata::{MetadataClient, SessionOwner, WriterSession};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_model::{ClusterKey, Components, Model, ModelSettings};
use cairn_objects::{Objects, Settings};
use cairn_oci::Oci;
use cairn_regions::{LinkedRegions, http_link};
use cairn_repair::Collector;
use cairn_replication::replicator::ReplicatorJobs;
use cairn_rpc::{HttpTransport, Transport};
use cairn_runtime::net::Listener;
use cairn_runtime::select::{select, select3};
use cairn_runtime::{Context, OnExit};
use cairn_s3::address::AddressStyles;
use cairn_s3::auth::{Regions, SigV2};
use cairn_s3::cors::DefaultOrigins;
use cairn_s3::lifecycle::Grammar;
use cairn_storage::{FragmentService, FragmentServices, StorageDirectory};
use cairn_swift::Swift;
use cairn_telemetry::access_log::BufferedLog;
use cairn_tls::HttpsAcceptor;
use cairn_types::{ClusterId, NodeId};

use super::activity::start_activity;
use super::backups::Backups;
use super::cluster_key::{KeeperParts, KeyKeeper, KeyPlace};
use super::console_port::ConsoleListener;
use super::disk_orders::OrderSender;
use super::jobs::{gateway_jobs, problem_sources, replicator_jobs};
use super::local_disks::LocalDisks;
use super::minio_admin::MinioAdmin;
use super::minio_metrics::MetricPages;
use super::minio_pages::ProcessPages;
use super::process::{Process, Stop};
use super::status::ClusterStatus;
use super::weak_secrets::addresses_behind;

pub(super) const SESSION_PURPOSE: &str = "gateway";

/// How long a stopping replicator may take to hand its work to the other replicators.
const REPLICATOR_LEAVE_WAIT_MAX: Duration = Duration::from_secs(3);

/// How long to wait for the registration of a session.
const SESSION_WAIT_MAX: Duration = Duration::from_secs(30);

/// How long a stopping process waits for the last lines of the access log.
const ACCESS_LOG_WAIT_MAX: Duration = Duration::from_secs(2);

/// The inputs of [`start_edge`].
pub(super) struct Edge {
    pub(super) client: MetadataClient,
    pub(super) cluster: ClusterId,
    pub(super) node: NodeId,
    pub(super) region: String,
    pub(super) cluster_key: ClusterKey,
    pub(super) key_place: KeyPlace,
    /// The disks of this process, which are called directly and not over the network. `None` in a gateway.
    pub(super) local: Option<Arc<LocalDisks>>,
    pub(super) settings: S3Settings,
    pub(super) metadata: MetadataPlace,
    /// `None` in a gateway, which never finishes an upgrade by itself.
    pub(super) finish_upgrade_after: Option<Duration>,
    pub(super) idle_upload_limit: Option<Duration>,
}

/// Returns a handle for reaching the disks of all storage nodes. `local` is the storage node of this process, if it has
/// one.
pub(super) fn fragment_services(
    process: &Process,
    local: Option<(NodeId, Arc<dyn FragmentService>)>,
    disk_calls_max: usize,
) -> Arc<dyn FragmentServices> {
    let context = &process.context;
    let transport: Arc<dyn Transport> =
        Arc::new(HttpTransport::new(context.clone(), process.security()).with_disk_calls_max(disk_calls_max));
    let directory = Arc::new(StorageDirectory::new(context.clone(), transport, local.into_iter().collect()));
    directory.watch();
    directory
}

/// Opens a session for `owner`, and builds the data path that writes with this session.
pub(super) async fn open_data_path(
    process: &Process,
    client: MetadataClient,
    owner: SessionOwner,
    services: Arc<dyn FragmentServices>,
    settings: &DataPathSettings,
) -> Result<Objects> {
    if settings.lifecycle_day != ModelSettings::REAL_DAY {
        tracing::warn!(
            "lifecycle-day is {:?}, so lifecycle rules delete objects early: use this setting only in tests",
            settings.lifecycle_day
        );
    }
    let DataPathSettings { inline_bytes_max, upload_bytes, download_bytes, .. } = *settings;
    let settings = Settings::new(inline_bytes_max, BLOB_BYTES_DEFAULT, upload_bytes, download_bytes)
        .context("upload-memory or inline-limit is not valid")?;
    let (context, settings) = (&process.context, process.platform.sizes().objects.unwrap_or(settings));
    let deadline = context.clock.now() + SESSION_WAIT_MAX;
    let session = WriterSession::open(client, owner, deadline).await.context("cannot open a session")?;
    let objects = Objects::new(context.clone(), session, services, settings);
    objects.refresh_placement().await.context("cannot read the map of placement groups")?;
    Ok(objects)
}

/// Ends the session of a stopping process.
pub(super) async fn close_session(context: &Context, session: &WriterSession) {
    if let Err(error) = session.close(context.clock.now() + Duration::from_secs(2)).await {
        tracing::info!(%error, "the session could not be closed; it ends when its lease expires");
    }
}

/// The listeners of a process that serves S3. They are opened before anything is written to disk. So if an address is
/// already in use, the start fails without side effects.
pub(super) struct Listeners {
    s3: Arc<dyn Listener>,
    website: Option<Arc<dyn Listener>>,
    swift: Option<Arc<dyn Listener>>,
    oci: Option<Arc<dyn Listener>>,
    entrance: Entrance,
    image_font: Option<Font>,
    access_log: Option<Arc<BufferedLog>>,
    pub(super) admin: Arc<AdminPort>,
    pub(super) console: Option<ConsoleListener>,
}

impl Listeners {
    pub(super) async fn bind(process: &Process, common: &Common, settings: &S3Settings) -> Result<Self> {
        let (context, address) = (&process.context, settings.listen);
        let tls = HttpsAcceptor::start(context, &settings.certificates, None).context("tls-certificate")?;
        Ok(Self {
            s3: context.net.listen(address).await.with_context(|| format!("cannot listen on {address}"))?,
            website: listen_if_set(context, "website-listen", settings.website_listen).await?,
            swift: listen_if_set(context, "swift-listen", settings.swift_listen).await?,
            oci: listen_if_set(context, "oci-listen", settings.oci_listen).await?,
            entrance: Entrance { tls: tls.map(|tls| tls.shown_as("s3")), proxies: settings.proxies.clone() },
            image_font: settings.image_font.as_deref().map(read_font).transpose().context("image-font")?,
            access_log: settings
                .access_log
                .clone()
                .map(|destination| BufferedLog::open(destination, settings.access_log_buffer_bytes))
                .transpose()
                .context("access-log: cannot open the file")?,
            admin: AdminListener::bind(context, common, process.credentials()).await?,
            console: ConsoleListener::bind(context, common, settings).await?,
        })
    }

    /// Builds the console, and returns the ports that the gateway serves.
    fn into_ports(
        self,
        gateway: &Gateway,
        admin: AdminRouter,
        settings: &S3Settings,
    ) -> Vec<(Port, Arc<dyn Listener>)> {
        let mut ports = vec![(Port::S3, self.s3)];
        ports.extend(self.website.map(|listener| (Port::Website, listener)));
        let model = gateway.model();
        ports.extend(self.swift.map(|listener| (Port::Other(Arc::new(Swift::new(model.clone()))), listener)));
        ports.extend(self.oci.map(|listener| (Port::Other(Arc::new(Oci::new(model.clone()))), listener)));
        if let Some(ConsoleListener { own, .. }) = self.console {
            let console = Console::new(gateway.clone(), admin, settings.clone());
            match own {
                Some(listener) => ports.push((Port::Console(Arc::new(console)), listener)),
                None => self.admin.share_with(console),
            }
        }
        ports
    }
}

async fn listen_if_set(context: &Context, key: &str, address: Option<SocketAddr>) -> Result<Option<Arc<dyn Listener>>> {
    let Some(address) = address else { return Ok(None) };
    context.net.listen(address).await.map(Some).with_context(|| format!("{key}: cannot listen on {address}"))
}

/// Starts all components. The S3 listener comes last, so that no client reaches a half-started server. Also
/// returns the backups, which `cairn server` needs for its upgrade.
pub(super) async fn start_edge(
    process: &Process,
    edge: Edge,
    services: Arc<dyn FragmentServices>,
    listeners: Listeners,
) -> Result<(Stop, Arc<Backups>)> {
    let context = &process.context;
    let objects = edge.start_data_path(process, Arc::clone(&services)).await?;
    let session = objects.session().clone();
    let key_keeper = KeyKeeper::start(process, edge.keeper_parts(&session)).await?;
    let collector = Collector::new(context.clone(), edge.client.clone(), services, edge.settings.collector);
    let status = edge.cluster_status(process);
    let orders = Arc::new(edge.order_sender(process, &status));

    let settings = gateway_settings(&edge.region, &edge.settings)?
        .with_entrance(listeners.entrance.clone())
        .with_images(
            edge.settings.images.clone().map(|images| ImageSettings { font: listeners.image_font.clone(), ..images }),
        )
        .with_access_log(listeners.access_log.clone().map(|log| log as _));
    let model_settings = edge.model_settings(listeners.s3.local_address()?);
    let components =
        Components { context: context.clone(), cluster: edge.cluster, objects, cluster_key: edge.cluster_key };
    let model = Model::new(components, model_settings, http_link, cairn_iam::ldap::client);
    let regions = LinkedRegions::new(model.clone());
    let gateway = Gateway::new(model.clone(), Arc::new(regions.clone()), settings);
    gateway.show_minio_pages(minio_pages(process, &model, edge.node, &status, listeners.s3.local_address()?));
    gateway.serve_minio_calls(MinioAdmin {
        settings: edge.settings.clone(),
        model: model.clone(),
        disks: Arc::<OrderSender>::clone(&orders),
    });
    start_metering(&model).await?;
    follow_domains(&model).await?;
    gateway.bucket_logs().start();
    // Only `cairn server`, the one caller with local disks, has a replicator. In a cluster, it is a separate process.
    let replicator = edge.local.is_some().then_some(regions);
    let backups = Backups::new(model.clone(), edge.settings.backup_to.clone(), edge.node, edge.local.clone());
    let Jobs { runner, overview, stop_replicator } =
        start_jobs(process, edge.node, &gateway, &collector, &backups, &key_keeper, replicator);
    status.show_jobs(Arc::clone(&overview), Arc::clone(&backups));

    let parts = ProcessParts {
        activity: start_activity(process, &gateway, edge.node),
        context: context.clone(),
        client: edge.client.clone(),
        cluster_key: key_keeper,
        collector,
        objects: model.objects().clone(),
        encoder: BackupEncoder::new(model.cluster_key(), context.entropy.clone()),
        backups: Arc::<Backups>::clone(&backups),
        metadata: edge.metadata.clone(),
        model: model.clone(),
        runner,
        overview,
    };
    let operations = Some(Operations { api: AdminApi::new(model, gateway.signature_rules(), orders), parts });
    process.readiness.set_node(edge.node);
    process.readiness.depend_on(edge.client.clone());
    let admin = AdminListener { readiness: process.readiness.clone(), status, operations };
    let admin = admin.start(context, Arc::clone(&listeners.admin));
    for work in &process.before_serving {
        work.run(context, &gateway, &edge.settings.certificates).await?;
    }

    let (serving, access_log) = (gateway.clone(), listeners.access_log.clone());
    let ports = listeners.into_ports(&gateway, admin, &edge.settings);
    let served = context.tasks.spawn("s3 listener", OnExit::Ignore, async move { serving.serve_ports(ports).await });
    let context = context.clone();
    let stop: Stop = Box::pin(async move {
        gateway.stop(edge.settings.stop_delay);
        if served.await.is_err() {
            tracing::warn!("the S3 listener ended before all requests were finished");
        }
        if let Some(log) = access_log {
            close_access_log(&context, &log).await;
        }
        if let Some(stop) = stop_replicator {
            stop.await;
        }
        gateway.bucket_logs().finish().await;
        futures::future::join(store_last_usage(gateway.model()), close_session(&context, &session)).await;
    });
    Ok((stop, backups))
}

impl Edge {
    async fn start_data_path(&self, process: &Process, services: Arc<dyn FragmentServices>) -> Result<Objects> {
        let owner = SessionOwner {
            node: self.node,
            purpose: SESSION_PURPOSE.to_owned(),
            release: cairn_directories::release::own(),
        };
        open_data_path(process, self.client.clone(), owner, services, &self.settings.data_path).await
    }

    fn keeper_parts(&self, session: &WriterSession) -> KeeperParts {
        KeeperParts {
            key: self.cluster_key.clone(),
            place: self.key_place.clone(),
            session: session.clone(),
            node: self.node,
            is_only_process: self.local.is_some(),
        }
    }

    fn model_settings(&self, s3_address: SocketAddr) -> ModelSettings {
        ModelSettings {
            region: self.region.clone(),
            encrypt_all: self.settings.data_path.encrypt_all,
            minio_rules: self.settings.minio_rules,
            lifecycle_day: self.settings.data_path.lifecycle_day,
            lifecycle_moves: self.settings.data_path.lifecycle_moves,
            bucket_log_interval: self.settings.data_path.bucket_log_interval,
            outbound_allow: self.settings.outbound_allow.clone(),
            import_roots: self.settings.data_path.import_roots.clone(),
            outbound_proxy: self.settings.data_path.outbound_proxy.clone(),
            credential_roots: self.settings.credential_roots.clone(),
            own_addresses: own_addresses(s3_address),
            website_listen: self.settings.website_listen,
            public_url: self.settings.console.public_url.as_ref().map(|url| format!("{}://{}", url.scheme, url.host)),
            finish_upgrade_after: self.finish_upgrade_after,
            idle_upload_limit: self.idle_upload_limit,
            lifecycle_grammar: if self.settings.minio_lifecycle { Grammar::Minio } else { Grammar::Aws },
        }
    }

    fn cluster_status(&self, process: &Process) -> Arc<ClusterStatus> {
        let local = self.local.as_ref().map(|disks| (self.node, disks.storage() as _));
        let mut status = ClusterStatus::new(process, self.client.clone(), local);
        status.keeps_key_on_disks = self.local.as_ref().is_some_and(|disks| disks.options.cluster_key.is_some());
        status.key_file = self.local.as_ref().and_then(|_| self.key_place.configured_file());
        Arc::new(status)
    }

    /// Returns the component that sends `cairn admin disk` orders to the process that owns the disk.
    fn order_sender(&self, process: &Process, status: &Arc<ClusterStatus>) -> OrderSender {
        OrderSender {
            status: Arc::clone(status),
            context: process.context.clone(),
            security: process.security(),
            local: self.local.clone(),
        }
    }
}

/// The running background work of an edge.
struct Jobs {
    runner: Runner,
    overview: Arc<Overview>,
    stop_replicator: Option<Stop>,
}

/// Starts the gateway's jobs. If `replicator` is given, also starts a replicator for these regions.
fn start_jobs(
    process: &Process,
    node: NodeId,
    gateway: &Gateway,
    collector: &Collector,
    backups: &Arc<Backups>,
    key_keeper: &Arc<KeyKeeper>,
    replicator: Option<LinkedRegions>,
) -> Jobs {
    let (context, model, logs) = (&process.context, gateway.model(), gateway.bucket_logs());
    let runner = process.job_runner(model.metadata().clone());
    let (own_jobs, jobs) = (gateway_jobs(process, model, collector, logs, backups), replicator_jobs(model, logs));
    let mut all_jobs: Vec<Arc<dyn Job>> = [&own_jobs[..], &[collector.sweep_job(node)], &jobs].concat();
    all_jobs.sort_by_key(|job| job.plan().name);
    for job in own_jobs {
        runner.start(&context.tasks, Seat::Gateway(model.objects().session().clone()), job);
    }
    let purpose = if replicator.is_some() { SESSION_PURPOSE } else { super::replicator::SESSION_PURPOSE };
    let mut sources = problem_sources(model, node, &all_jobs);
    sources.push(NamedSource { name: "the cluster key", source: Arc::clone(key_keeper) as _ });
    let overview = Overview::new(model.metadata().clone(), all_jobs, purpose).with_sources(sources);
    let overview = Arc::new(overview.with_successes(process.job_successes.clone()));
    let jobs =
        ReplicatorJobs { runner: runner.clone(), jobs, notifier: Some(Arc::new(TargetNotifier::new(model.clone()))) };
    Jobs { runner, overview, stop_replicator: replicator.map(|regions| start_replicator(context, regions, jobs)) }
}

/// Returns the health checks and the status pages that MinIO's tools expect on the S3 port.
fn minio_pages(
    process: &Process,
    model: &Model,
    node: NodeId,
    status: &Arc<ClusterStatus>,
    s3: std::net::SocketAddr,
) -> ProcessPages {
    ProcessPages {
        clock: process.context.clock.clone(),
        model: model.clone(),
        readiness: process.readiness.clone(),
        status: Arc::clone(status).into(),
        node,
        started: process.context.clock.now(),
        metrics: MetricPages::new(model.metadata().clone(), Arc::clone(status), node, s3),
    }
}

/// Exchanges rate limits and counts of usage with the root shard, until shutdown. Returns once the limits are known,
/// because a transfer that begins without a limit is never slowed.
async fn start_metering(model: &Model) -> Result<()> {
    model.limiter().read_limits(CATALOG_WAIT_MAX).await.context("cannot read the rate limits")?;
    let own = model.clone();
    model.context().tasks.spawn("metering", OnExit::Report, async move {
        select3(own.context().tasks.shutdown_requested(), own.limiter().run(), own.meter().run()).await;
    });
    Ok(())
}

/// Keeps the added domains up to date, until shutdown. Returns once they are known, because the S3 port would otherwise
/// take the beginning of a key for a bucket.
async fn follow_domains(model: &Model) -> Result<()> {
    model.domains().refresh().await.context("cannot read the domains")?;
    let own = model.clone();
    model.context().tasks.spawn("domains", OnExit::Report, async move {
        select(own.context().tasks.shutdown_requested(), own.domains().run()).await;
    });
    Ok(())
}

async fn store_last_usage(model: &Model) {
    if !model.meter().flush().await {
        tracing::info!("the root shard does not answer, so the last counts of usage may be lost");
    }
}

async fn close_access_log(context: &Context, log: &BufferedLog) {
    if context.clock.within(ACCESS_LOG_WAIT_MAX, log.close()).await.is_err() {
        tracing::warn!("the access log is too slow: its last lines are lost");
    }
}

/// Returns the addresses at which other regions may reach a listener. If a region on another machine used a loopback
/// address, it would connect to itself. So loopback addresses are returned only if there are no other addresses.
fn own_addresses(listener: SocketAddr) -> Vec<SocketAddr> {
    let mut all = addresses_behind(listener.ip()).unwrap_or_default();
    // A link-local IPv6 address is useless without the name of the caller's interface.
    all.retain(|ip| !matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local()));
    if all.iter().any(|ip| !ip.is_loopback()) {
        all.retain(|ip| !ip.is_loopback());
    }
    all.into_iter().map(|ip| SocketAddr::new(ip, listener.port())).collect()
}

fn gateway_settings(region: &str, settings: &S3Settings) -> Result<GatewaySettings> {
    let styles = match (settings.path_style, settings.virtual_style && !settings.domains.is_empty()) {
        (true, true) => AddressStyles::Both,
        (true, false) => AddressStyles::PathOnly,
        (false, true) => AddressStyles::VirtualHostedOnly,
        (false, false) => {
            anyhow::bail!("clients cannot address any bucket: turn on path-style, or virtual-style with a domain")
        }
    };
    let sigv2 = if settings.allow_sigv2 { SigV2::Everywhere } else { SigV2::PresignedOnly };
    let checked = GatewaySettings::new(region)?
        .with_addressing(settings.domains.iter().cloned(), styles)?
        .with_oss_domains(settings.oss_domains.clone())?
        .with_website_domains(settings.website_domains.clone())
        .context("website-domain")?
        .with_sigv2(sigv2)
        .with_sigv2_url_lifetime_max(settings.sigv2_url_lifetime_max)
        .with_regions(if settings.any_region { Regions::Any } else { Regions::Own })
        .with_default_origins(DefaultOrigins::new(settings.cors_origins.clone()))
        .with_acl_sharing(settings.acl_sharing)
        .with_minio_metrics(settings.minio_metrics)
        .with_internal_networks(settings.internal_networks.clone())
        .with_insecure_sse_c(settings.insecure_sse_c)
        .with_insecure_dialects(settings.insecure_dialects)
        .with_limits(settings.limits)
        .with_connections_max(super::descriptors::fitting_connections(settings.connections_max))?;
    Ok(checked)
}

fn read_font(path: &Path) -> Result<Font> {
    let file = cairn_runtime::files::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Font::parse(file).with_context(|| format!("{} is not a TrueType or OpenType font", path.display()))
}

/// Starts a replicator. Returns the future that stops the replicator.
pub(super) fn start_replicator(context: &Context, regions: LinkedRegions, jobs: ReplicatorJobs) -> Stop {
    let tasks = context.tasks.child();
    let own = tasks.clone();
    tasks.spawn("replicator", OnExit::Report, async move { regions.run_replicator(&own, jobs).await });
    Box::pin(async move { tasks.shutdown(REPLICATOR_LEAVE_WAIT_MAX).await })
}
