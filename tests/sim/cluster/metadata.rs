//! A metadata node's process.

use std::net::SocketAddr;
use std::sync::Arc;

use cairn_catalog::format::Release;
use cairn_metadata::{MetadataClient, MetadataHandler, MetadataNode, NodeParts, NodeSettings, SERVICE_NAME};
use cairn_repair::{Healer, HealerSettings};
use cairn_rpc::{Router, Security, serve_http};
use cairn_runtime::kv::KvRead;
use cairn_runtime::sim::SimNode;
use cairn_runtime::{Context, OnExit};
use cairn_types::MIB;

use super::calls::{Breakpoints, ServiceWithBreakpoints};
use super::{Healing, METADATA_PORT, directory};

/// Names of the simulated disk, and of the key-value engine that holds the metadata rows.
const DISK: &str = "metadata";
const ROWS: &str = "rows";

/// Empties the directory of a stopped node.
pub(super) fn wipe(host: &SimNode) {
    host.disk(DISK).wipe();
    host.kv(ROWS).wipe();
}

/// Returns the rows that the node has now.
pub(super) fn rows(host: &SimNode) -> Arc<dyn KvRead> {
    host.kv(ROWS).mount().snapshot()
}

/// Makes the node the only member of its shards. Must be called in a task of the simulated node `host`.
pub(super) async fn recover(host: SimNode) {
    let (disk, kv) = (host.disk(DISK).mount(), host.kv(ROWS).mount());
    let recovered = cairn_metadata::recover(&Context::current(), disk, kv, Release::Current).await;
    recovered.expect("an undamaged member can continue alone");
}

/// Starts a metadata node as `cmd/cairn` does. Must be called in a task of the simulated node `host`.
pub(super) async fn start(
    host: SimNode,
    metadata: Vec<SimNode>,
    breakpoints: Breakpoints,
    healing: Healing,
) -> MetadataNode {
    let context = Context::current();
    let listener = context.net.listen(SocketAddr::new(host.address(), METADATA_PORT)).await.expect("the port is free");
    let directory = directory(&context, &metadata);
    let client = MetadataClient::new(context.clone(), directory.clone());
    let parts =
        NodeParts { context: context.clone(), disk: host.disk(DISK).mount(), kv: host.kv(ROWS).mount(), directory };
    // Use small files for the Raft log, so that every simulated run fills some and deletes them.
    let settings = NodeSettings { log_file_bytes: MIB, ..NodeSettings::default() };
    let node = MetadataNode::open(parts, settings).await.expect("the metadata node opens");
    if let Healing::After(rebuild_after) = healing {
        let board = node.health_board();
        let leading_board = Box::new(move || board.is_leading().then(|| Arc::clone(&board)));
        Healer::new(context.clone(), client, leading_board, HealerSettings { rebuild_after }).start();
    }
    let service = Arc::new(MetadataHandler::new(node.service()));
    let service = ServiceWithBreakpoints { service, node: host.name().to_owned(), breakpoints };
    let router = Router::new(Security::NONE).with(SERVICE_NAME, Arc::new(service));
    context.tasks.spawn("metadata service", OnExit::Report, serve_http(context.clone(), listener, router));
    node
}
