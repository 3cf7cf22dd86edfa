//! The role `metadata`: hosts members of the metadata shards and serves them over gRPC.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_metadata::{Directory, MetadataClient, MetadataHandler, MetadataNode, NodeParts, NodeSettings, SERVICE_NAME};
use cairn_repair::{Healer, HealerSettings};
use cairn_rpc::{GrpcTransport, Router, Transport, serve_grpc};
use cairn_runtime::production::{KvBudget, KvProfile, RocksKv};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};

use super::finder;
use super::frame::{Process, Stop};
use super::status::{ClusterStatus, ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES};
use crate::admin::AdminListener;
use crate::config::MetadataConfig;
use crate::directories;

/// Timeout for one check of whether the node has joined a cluster. `START_PAUSE` is the delay before the next check.
const START_ROUND: Duration = Duration::from_secs(5);
const START_PAUSE: Duration = Duration::from_millis(100);

/// Starts the node. It accepts requests immediately, because a new node can join a cluster only by receiving a request.
pub(crate) async fn start(process: Process, config: MetadataConfig) -> Result<Stop> {
    let context = process.context.clone();
    tracing::info!(name = config.name, "starting a metadata node");
    let listener =
        context.net.listen(config.listen).await.with_context(|| format!("cannot listen on {}", config.listen))?;
    let admin_listener = AdminListener::bind(config.common.admin_listen).await?;
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let healing = client.clone();
    let admin = AdminListener {
        readiness: process.readiness.clone(),
        status: Arc::new(ClusterStatus::new(context.clone(), client, None)),
        metrics: process.metrics.clone(),
        jobs: BTreeMap::new(),
        api: None,
    };
    admin.start(&context, admin_listener);
    let transport: Arc<dyn Transport> = Arc::new(GrpcTransport::new(context.clone()));
    finder::find(&context, transport, config.metadata.clone(), Some(config.listen), directory.clone());

    let disk = directories::open(&config.data, directories::METADATA)?;
    let rows = directories::engine(&config.data, directories::ROWS);
    let budget = KvBudget::new(ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES);
    let kv = Arc::new(
        RocksKv::open(&rows, KvProfile::Metadata, &budget)
            .context("cannot open the folder `rows` of the data directory")?,
    );
    let parts = NodeParts { context: context.clone(), disk, kv, directory };
    let node = MetadataNode::open(parts, NodeSettings::default()).await.context("cannot open the metadata node")?;

    let board = node.health_board();
    let leading_board = Box::new(move || board.is_leading().then(|| Arc::clone(&board)));
    let settings = HealerSettings { rebuild_after: config.rebuild_after };
    Healer::new(context.clone(), healing, leading_board, settings).start();

    process.readiness.set_waits_for_cluster(true);
    let (waiting, readiness, clock) = (node.clone(), process.readiness.clone(), context.clock.clone());
    let membership = async move {
        // A new node waits indefinitely for `cairn cluster init`.
        while waiting.started(clock.now() + START_ROUND).await.is_err() {
            clock.sleep(START_PAUSE).await;
        }
        readiness.set_waits_for_cluster(false);
    };
    let stop = context.tasks.clone();
    context.tasks.spawn("wait for membership", OnExit::Ignore, async move {
        select(stop.shutdown_requested(), membership).await
    });

    let router = Router::default().with(SERVICE_NAME, Arc::new(MetadataHandler::new(node.service())));
    let serving = context.tasks.child();
    let served = Context { tasks: serving.clone(), ..context.clone() };
    serving.spawn("metadata service", OnExit::Ignore, serve_grpc(served, listener, router));
    Ok(Box::pin(async move {
        node.stop().await;
        serving.shutdown(config.common.stop_timeout).await;
    }))
}
