//! Discovers the metadata nodes, starting from the configured addresses.
//!
//! The configuration contains addresses but no node ids, and nodes can join or restart at any time. So each address is
//! polled for its node id. The addresses of further nodes are then read from the cluster, so the configuration only
//! needs to list one running node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::MemberNode;
use cairn_catalog::rows::NodeState;
use cairn_metadata::{Directory, MetadataClient, MetadataService, RemoteMetadata};
use cairn_rpc::Transport;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::NodeId;

use super::register;

/// Polling interval while some node is not answering. `FOUND_PAUSE` is the interval once all nodes have answered.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
const FOUND_PAUSE: Duration = Duration::from_secs(5);

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Starts a task that keeps `directory` filled with the nodes at `addresses`. Skips `me`, the address of this process.
pub(crate) fn find(
    context: &Context,
    transport: Arc<dyn Transport>,
    addresses: Vec<SocketAddr>,
    me: Option<SocketAddr>,
    directory: Directory,
) {
    let tasks = context.tasks.clone();
    let context = context.clone();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let stop = tasks.clone();
    let search = async move {
        loop {
            let mut all_found = true;
            for address in addresses.iter().filter(|address| Some(**address) != me) {
                match ask(&context, &transport, *address).await {
                    Some(node) => directory.put_remote(node, &transport, *address),
                    None => all_found = false,
                }
            }
            let known = registered(&client, context.clock.now() + ANSWER_WAIT_MAX).await;
            for (node, address) in known.into_iter().filter(|(_, address)| Some(*address) != me) {
                directory.put_remote(node, &transport, address);
            }
            context.clock.sleep(if all_found { FOUND_PAUSE } else { SEARCH_PAUSE }).await;
        }
    };
    tasks.spawn("find metadata nodes", OnExit::Report, async move { select(stop.shutdown_requested(), search).await });
}

/// Returns the metadata nodes of the cluster with their addresses. The list is empty if the cluster does not answer.
async fn registered(client: &MetadataClient, deadline: Instant) -> Vec<(NodeId, SocketAddr)> {
    let Ok(members) = register::members(client, deadline).await else { return Vec::new() };
    let address = |member: MemberNode| {
        let profile = member.row.profile;
        let is_metadata = profile.roles.iter().any(|role| role == "metadata");
        let is_present = is_metadata && member.row.state != NodeState::Removed;
        Some((member.node, profile.address.parse().ok().filter(|_| is_present)?))
    };
    members.nodes.into_iter().filter_map(address).collect()
}

/// Returns the id of the node at `address`. `None` if the node does not answer or belongs to no cluster yet.
async fn ask(context: &Context, transport: &Arc<dyn Transport>, address: SocketAddr) -> Option<NodeId> {
    let deadline = context.clock.now() + ANSWER_WAIT_MAX;
    let status = RemoteMetadata::new(Arc::clone(transport), address).status(deadline).await.ok()?;
    (status.node.0 != 0).then_some(status.node)
}
