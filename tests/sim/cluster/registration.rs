//! Registers nodes in the cluster, as their processes do when they start.

use bytes::Bytes;
use cairn_catalog::command::RegisterNode;
use cairn_catalog::format::Release;
use cairn_catalog::query::GetCluster;
use cairn_catalog::rows::{ClusterRow, NodeProfile};
use cairn_metadata::{MetadataClient, Route};
use cairn_runtime::Instant;
use cairn_runtime::sim::SimNode;
use cairn_types::{ClusterId, NodeId};

/// Returns the cluster's row.
pub(super) async fn cluster(client: &MetadataClient, deadline: Instant) -> ClusterRow {
    let state = client.query(Route::ROOT, GetCluster, deadline).await.expect("the cluster answers");
    state.cluster.expect("the cluster was made before its other nodes are started")
}

/// Returns the profile with which a node registers.
pub(crate) fn profile(host: &SimNode, port: u16, role: &str) -> NodeProfile {
    NodeProfile {
        name: host.name().to_owned(),
        address: format!("{}:{port}", host.address()),
        roles: vec![role.to_owned()],
        release: Release::Current.info(),
        ..NodeProfile::default()
    }
}

/// Registers a node. A node that registers again, after a restart, gets the same id.
pub(super) async fn node(
    client: &MetadataClient,
    cluster: ClusterId,
    profile: NodeProfile,
    deadline: Instant,
) -> NodeId {
    let claim = Bytes::from(profile.name.clone());
    let register = RegisterNode { cluster, claim, profile, ..RegisterNode::default() };
    client.submit(Route::ROOT, register, deadline).await.expect("the cluster takes its nodes")
}
