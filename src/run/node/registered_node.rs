//! Registers a storage node or a `cairn server` in the root shard.

use anyhow::Result;
use bytes::Bytes;
use cairn_catalog::rows::NodeProfile;
use cairn_metadata::MetadataClient;
use cairn_runtime::{Context, Instant};
use cairn_types::{ClusterId, NodeId};

use super::directory_use::{ExaminedDirectory, known_node, node_claim};
use crate::register;

pub(super) struct RegisteredNode {
    pub(super) node: NodeId,
    /// The random bytes by which the cluster recognises the node. Each of its disks gets a copy.
    pub(super) claim: Bytes,
}

/// Registers the node. A node that was registered before gets its old id. Fails if its disks belong to another cluster.
pub(super) async fn register_node(
    context: &Context,
    client: &MetadataClient,
    cluster: ClusterId,
    data: &[ExaminedDirectory],
    profile: NodeProfile,
    deadline: Instant,
) -> Result<RegisteredNode> {
    for one in data {
        if let Some(other) = one.cluster().filter(|other| *other != cluster) {
            anyhow::bail!("the disk in {} belongs to cluster {other}, not to this cluster, {cluster}", one.path());
        }
    }
    let members = register::members(client, deadline).await?;
    let claim = node_claim(data, &members.nodes, &profile.name);
    // `cairn cluster cert readmit` allows the name of a removed node to be used again. It creates a row with that name
    // and no address. Use that row if no row has this node's claim. Example: this node joined under such a name. Then
    // the cluster was restored from an older backup, and so forgot this node's claim. Then the operator ran `readmit`
    // again.
    let readmitted = || known_node(&members, None, &profile).filter(|node| node.row.profile.address.is_empty());
    let known = known_node(&members, claim.as_ref(), &profile).or_else(readmitted).map(|node| node.row.claim.clone());
    let has_name = |other: &NodeProfile| other.name == profile.name && other.roles == ["storage"];
    if known.is_none()
        && let Some(other) = members.nodes.iter().rfind(|node| has_name(&node.row.profile))
    {
        anyhow::bail!(
            "the name {} belongs to node {} at {}, whose disks are not here. Mount them, or give this node a \
             certificate with a new name. If that node is gone for good, run `cairn admin node remove` and `cairn \
             cluster cert readmit`",
            profile.name,
            other.node.0,
            other.row.profile.address
        );
    }
    let claim = known.or(claim).unwrap_or_else(|| Bytes::copy_from_slice(&context.entropy.bytes::<16>()));
    let node = register::node(client, cluster, claim.clone(), profile, deadline).await?;
    Ok(RegisteredNode { node, claim })
}
