//! The role `storage`: serves the fragments on its disks over HTTP/1.1.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_metadata::{Directory, MetadataClient};
use cairn_rpc::{GrpcTransport, HttpTransport, Router, Transport, serve_http};
use cairn_runtime::OnExit;
use cairn_runtime::production::KvBudget;
use cairn_storage::{FragmentService, StorageDirectory, StorageHandler};

use super::disk_orders::{self, OrderHandler};
use super::disks::MountOptions;
use super::examine::examine;
use super::frame::{Process, Stop};
use super::local_disks::LocalDisks;
use super::registered_node::{RegisteredNode, register_node};
use super::status::{ClusterStatus, ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES};
use super::{finder, register};
use crate::admin::AdminListener;
use crate::config::StorageConfig;

/// How long to wait for the cluster to be initialised and reachable.
const CLUSTER_WAIT_MAX: Duration = Duration::from_secs(600);

/// Starts the node: finds the cluster, registers the node and its disks, serves them.
pub(crate) async fn start(process: Process, config: StorageConfig) -> Result<Stop> {
    let context = process.context.clone();
    let listener =
        context.net.listen(config.listen).await.with_context(|| format!("cannot listen on {}", config.listen))?;
    let admin_listener = AdminListener::bind(config.common.admin_listen).await?;
    let data = examine(&config.data).await?;
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let admin = AdminListener {
        readiness: process.readiness.clone(),
        status: Arc::new(ClusterStatus::new(context.clone(), client.clone(), None)),
        metrics: process.metrics.clone(),
        jobs: BTreeMap::new(),
        api: None,
    };
    admin.start(&context, admin_listener);
    let control: Arc<dyn Transport> = Arc::new(GrpcTransport::new(context.clone()));
    finder::find(&context, control, config.metadata.clone(), None, directory);

    let deadline = context.clock.now() + CLUSTER_WAIT_MAX;
    let cluster = register::cluster(&context, &client, deadline).await?.cluster;
    let profile = register::profile(&config.name, config.listen.to_string(), &["storage"], &config.zone);
    let RegisteredNode { node, claim } = register_node(&context, &client, cluster, &data, profile, deadline).await?;
    let options = MountOptions {
        context: context.clone(),
        budget: KvBudget::new(ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES),
        client,
        cluster,
        node,
        node_claim: claim,
        cluster_key: None,
        segment_bytes: config.segment_bytes,
    };
    let disks = LocalDisks::open(options, data).await?;
    let storage = disks.storage();
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone()));
    let local = BTreeMap::from([(node, Arc::clone(&storage) as Arc<dyn FragmentService>)]);
    disks.start(Arc::new(StorageDirectory::new(context.clone(), transport, local)));

    let handler = StorageHandler::new(Arc::clone(&storage) as Arc<dyn FragmentService>, context.clock.clone());
    let orders = OrderHandler(Arc::clone(&disks));
    let router = Router::default().with("storage", Arc::new(handler)).with(disk_orders::SERVICE_NAME, Arc::new(orders));
    let serving = context.tasks.child();
    let served = cairn_runtime::Context { tasks: serving.clone(), ..context.clone() };
    serving.spawn("storage service", OnExit::Ignore, serve_http(served, listener, router));
    Ok(Box::pin(async move {
        serving.shutdown(config.common.stop_timeout).await;
        disks.stop().await;
    }))
}
