//! The role `storage`: serves the fragments on its disks over HTTP/1.1.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_admin_listener::{AdminListener, AdminPort};
use cairn_catalog::rows::{ClusterRow, MapKind, NodeProfile};
use cairn_config::{Part, StorageConfig};
use cairn_directories::release;
use cairn_metadata::{Directory, MetadataClient};
use cairn_rpc::{HttpTransport, Router, serve_within};
use cairn_runtime::net::Listener;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::production::KvBudget;
use cairn_runtime::{Context, OnExit, boxed};
use cairn_storage::{FragmentService, StorageDirectory, StorageHandler};
use cairn_types::Role;

use super::catch_up::CatchUp;
use super::directory_use::{ExaminedDirectory, node_claim};
use super::disk_orders::{self, OrderHandler};
use super::disks::MountOptions;
use super::epoch_guard::EpochGuard;
use super::examine::examine;
use super::finder;
use super::given_up::{self, GivenUp};
use super::local_disks::LocalDisks;
use super::process::{Process, Stop};
use super::registered_node::{RegisteredNode, register_node};
use super::restore_watch::{Registration, last_restore};
use super::status::ClusterStatus;
use super::trust::Trust;
use super::upgrade::{self, Participant};
use crate::register;

/// How long to wait for the cluster to be initialised and reachable.
const CLUSTER_WAIT_MAX: Duration = Duration::from_secs(600);

/// Starts the node: finds the cluster, registers the node and its disks, serves them.
#[boxed]
pub async fn start(mut process: Process, config: StorageConfig) -> Result<Stop> {
    let context = process.context.clone();
    let trust = process.open_trust(&config.certificates, Role::Storage)?;
    let listener =
        context.net.listen(config.listen).await.with_context(|| format!("cannot listen on {}", config.listen))?;
    let admin_port = AdminListener::bind(&context, &config.common, process.credentials()).await?;
    let data = AdminListener::refuse_during(&context, &admin_port, "the node reads its disks\n", examine(&config.data))
        .await?;

    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let startup = Startup { process, config, trust: trust.clone(), client: client.clone() };
    startup.start_admin_listener(admin_port);
    // Never contact metadata members that a recovery has excluded (*given up*): their metadata is outdated.
    let given_up = given_up::recall(&data, &trust.credentials);
    finder::find_avoiding(
        &context,
        trust.clone(),
        startup.config.metadata.clone(),
        None,
        directory,
        Arc::clone(&given_up),
    );
    trust.follow_roster(client, None);

    let joined = startup.join(&data).await?;
    let disks = startup.open_disks(&joined, data).await?;
    startup.start_background_work(joined, &disks, given_up);
    Ok(startup.serve(listener, disks))
}

/// The parts that the steps of [`start`] share.
struct Startup {
    process: Process,
    config: StorageConfig,
    trust: Trust,
    client: MetadataClient,
}

/// The result of registering the node in the cluster.
struct Joined {
    cluster: ClusterRow,
    registered: RegisteredNode,
    profile: NodeProfile,
}

impl Startup {
    fn start_admin_listener(&self, port: Arc<AdminPort>) {
        let Self { process, client, .. } = self;
        process.readiness.depend_on(client.clone());
        let admin = AdminListener {
            readiness: process.readiness.clone(),
            status: Arc::new(ClusterStatus::new(process, client.clone(), None)),
            operations: None,
        };
        admin.start(&process.context, port);
    }

    /// Waits for the cluster, checks that a node with this release and this certificate is allowed to join, and
    /// registers the node.
    async fn join(&self, data: &[ExaminedDirectory]) -> Result<Joined> {
        let Self { process, config, trust, client } = self;
        let deadline = process.context.clock.now() + CLUSTER_WAIT_MAX;
        let cluster = register::cluster_with(MapKind::Shards, client, deadline).await?;
        upgrade::check_can_join(client, &release::own().info(), deadline).await?;
        // The node must know the revoked certificates before it answers its first call.
        let roster = trust.read_roster(client, deadline).await?;
        let claim = node_claim(data, &roster.nodes, &trust.name());
        if let Some(owner) = roster.nodes.iter().find(|node| Some(&node.row.claim) == claim.as_ref()) {
            trust.check_name(&owner.row.profile)?;
        }
        let profile = register::profile(&trust.name(), config.advertise.to_string(), &["storage"], &config.zone);
        let registered =
            register_node(&process.context, client, cluster.cluster, data, profile.clone(), deadline).await?;
        Ok(Joined { cluster, registered, profile })
    }

    async fn open_disks(&self, joined: &Joined, data: Vec<ExaminedDirectory>) -> Result<Arc<LocalDisks>> {
        let memory = self.config.disk_limits.memory;
        let options = MountOptions {
            context: self.process.context.clone(),
            platform: Arc::clone(&self.process.platform),
            budget: KvBudget::new(memory.bytes(Part::Index) as usize, memory.bytes(Part::WriteBuffers) as usize),
            client: self.client.clone(),
            cluster: joined.cluster.cluster,
            node: joined.registered.node,
            node_claim: joined.registered.claim.clone(),
            cluster_key: None,
            segment_bytes: self.config.segment_bytes,
            limits: self.config.disk_limits,
        };
        LocalDisks::open(options, data).await
    }

    /// Starts the tasks that watch for upgrades and restores, rebuild fragments that the disks lack, and catch up on
    /// the writes that the node missed while it was down.
    fn start_background_work(&self, joined: Joined, disks: &Arc<LocalDisks>, given_up: GivenUp) {
        let Self { process, config, trust, client } = self;
        let (context, node) = (&process.context, joined.registered.node);
        upgrade::watch(context, &trust.platform, client, Participant::Storage(Arc::clone(disks)));
        let restore = last_restore(&joined.cluster);
        Registration { node, profile: joined.profile, storage: Some(disks.storage()), restore }.watch(
            context,
            Arc::clone(&trust.platform),
            client.clone(),
        );

        let transport =
            HttpTransport::new(context.clone(), process.security()).with_disk_calls_max(config.disk_calls_max);
        let local = BTreeMap::from([(node, disks.storage() as Arc<dyn FragmentService>)]);
        let services = Arc::new(StorageDirectory::new(context.clone(), Arc::new(transport), local));
        let filler = disks.start(services, &process.job_runner(client.clone()));
        given_up::keep(given_up, trust.credentials.clone(), Arc::clone(disks));
        process.readiness.set_node(node);
        CatchUp { disks: Arc::clone(disks), filler, readiness: process.readiness.clone() }.start();
    }

    /// Answers calls for fragments, and the orders of `cairn admin disk`. Returns the future that stops the node.
    fn serve(&self, listener: Arc<dyn Listener>, disks: Arc<LocalDisks>) -> Stop {
        let context = self.process.context.clone();
        let handler = Arc::new(StorageHandler::new(disks.storage() as Arc<dyn FragmentService>, context.clock.clone()));
        let router = Router::new(self.process.security())
            .with("storage", Arc::new(EpochGuard::new(Arc::clone(&handler), self.client.clone())))
            .with(disk_orders::SERVICE_NAME, Arc::new(OrderHandler(Arc::clone(&disks))));
        let serving = context.tasks.child();
        let served = Context { tasks: serving.clone(), ..context.clone() };
        let receiving = ByteBudget::new(self.config.disk_limits.memory.bytes(Part::Receiving));
        serving.spawn("storage service", OnExit::Ignore, serve_within(served, listener, router, receiving));

        let stop_timeout = self.config.common.stop_timeout;
        Box::pin(async move {
            // Gateways may have reserved room for fragments that are still on their way. The stop timeout is divided: a
            // half to wait for these fragments, a quarter to finish the calls in progress, and a quarter to close the
            // disks.
            let _ = context.clock.within(stop_timeout / 2, handler.leave()).await;
            serving.shutdown(stop_timeout / 4).await;
            disks.stop().await;
        })
    }
}
