//! The role `storage`: serves the fragments on its disks over HTTP/1.1.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_catalog::rows::{ClusterRow, MapKind};
use cairn_metadata::{Directory, MetadataClient};
use cairn_rpc::{HttpTransport, Router, Transport, serve_within};
use cairn_runtime::OnExit;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::production::KvBudget;
use cairn_storage::{FragmentService, StorageDirectory, StorageHandler};
use cairn_tls::Role;

use super::catch_up::CatchUp;
use super::directory_use::node_claim;
use super::disk_orders::{self, OrderHandler};
use super::disks::MountOptions;
use super::epoch_guard::EpochGuard;
use super::examine::examine;
use super::frame::{Process, Stop};
use super::local_disks::LocalDisks;
use super::registered_node::{RegisteredNode, register_node};
use super::restore_watch::Registration;
use super::status::ClusterStatus;
use super::upgrade::{self, Participant};
use super::{finder, given_up};
use crate::admin_listener::AdminListener;
use crate::config::{Part, StorageConfig};
use crate::{register, release};

/// How long to wait for the cluster to be initialised and reachable.
const CLUSTER_WAIT_MAX: Duration = Duration::from_secs(600);

/// Starts the node: finds the cluster, registers the node and its disks, serves them.
pub(crate) async fn start(mut process: Process, config: StorageConfig) -> Result<Stop> {
    let context = process.context.clone();
    let trust = process.open_trust(&config.certificates, Role::Storage)?;
    let listener =
        context.net.listen(config.listen).await.with_context(|| format!("cannot listen on {}", config.listen))?;
    let admin_listener = AdminListener::bind(&context, &config.common, process.credentials()).await?;
    let data =
        AdminListener::refuse_during(&context, &admin_listener, "the node reads its disks\n", examine(&config.data))
            .await?;
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    process.readiness.depend_on(client.clone());
    let admin = AdminListener {
        readiness: process.readiness.clone(),
        status: Arc::new(ClusterStatus::new(&process, client.clone(), None)),
        jobs: BTreeMap::new(),
        api: None,
    };
    admin.start(&context, admin_listener);
    let given_up = given_up::recall(&data, &trust.credentials);
    finder::find_avoiding(&context, trust.clone(), config.metadata.clone(), None, directory, Arc::clone(&given_up));
    trust.follow_roster(client.clone(), None);

    let deadline = context.clock.now() + CLUSTER_WAIT_MAX;
    let ClusterRow { cluster, restore, .. } = register::cluster_with(MapKind::Shards, &client, deadline).await?;
    upgrade::check_can_join(&client, &release::own().info(), deadline).await?;
    // The node must know the revoked certificates before it answers its first call.
    let roster = trust.read_roster(&client, deadline).await?;
    let claim = node_claim(&data);
    if let Some(owner) = roster.nodes.iter().find(|node| Some(&node.row.claim) == claim.as_ref()) {
        trust.check_name(&owner.row.profile)?;
    }
    let profile = register::profile(&trust.name(), config.advertise.to_string(), &["storage"], &config.zone);
    let RegisteredNode { node, claim } =
        register_node(&context, &client, cluster, &data, profile.clone(), deadline).await?;
    let memory = config.disk_limits.memory;
    let options = MountOptions {
        context: context.clone(),
        budget: KvBudget::new(memory.bytes(Part::Index) as usize, memory.bytes(Part::WriteBuffers) as usize),
        client: client.clone(),
        cluster,
        node,
        node_claim: claim,
        cluster_key: None,
        segment_bytes: config.segment_bytes,
        limits: config.disk_limits,
    };
    let disks = LocalDisks::open(options, data).await?;
    upgrade::watch(&context, &client, Participant::Storage(Arc::clone(&disks)));
    let storage = disks.storage();
    let restore = restore.map(|restore| restore.node);
    Registration { node, profile, storage: Some(disks.storage()), restore }.watch(&context, client.clone());
    let transport = HttpTransport::new(context.clone(), process.security()).with_disk_calls_max(config.disk_calls_max);
    let transport: Arc<dyn Transport> = Arc::new(transport);
    let local = BTreeMap::from([(node, Arc::clone(&storage) as Arc<dyn FragmentService>)]);
    let filler = disks.start(Arc::new(StorageDirectory::new(context.clone(), transport, local)));
    given_up::keep(given_up, trust.credentials.clone(), Arc::clone(&disks));
    process.readiness.set_node(node);
    CatchUp { disks: Arc::clone(&disks), filler, readiness: process.readiness.clone() }.start();

    let handler = StorageHandler::new(Arc::clone(&storage) as Arc<dyn FragmentService>, context.clock.clone());
    let handler = Arc::new(handler);
    let orders = OrderHandler(Arc::clone(&disks));
    let router = Router::new(process.security())
        .with("storage", Arc::new(EpochGuard::new(Arc::clone(&handler), client.clone())))
        .with(disk_orders::SERVICE_NAME, Arc::new(orders));
    let serving = context.tasks.child();
    let served = cairn_runtime::Context { tasks: serving.clone(), ..context.clone() };
    let receiving = ByteBudget::new(memory.bytes(Part::Receiving));
    serving.spawn("storage service", OnExit::Ignore, serve_within(served, listener, router, receiving));
    Ok(Box::pin(async move {
        // Half of the stop timeout is for fragments that gateways have already announced, and a quarter is for running
        // calls. The last quarter is kept for closing the disks.
        let _ = context.clock.within(config.common.stop_timeout / 2, handler.leave()).await;
        serving.shutdown(config.common.stop_timeout / 4).await;
        disks.stop().await;
    }))
}
