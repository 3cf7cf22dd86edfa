//! Registers a process with disks as a node, and finds out which of its data directories it may use.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_catalog::rows::NodeProfile;
use cairn_metadata::MetadataClient;
use cairn_runtime::{Context, Instant};
use cairn_types::{ClusterId, NodeId};

use super::directory_use::{DirectoryUse, ExaminedDirectory, directory_uses, known_node, report};
use super::register;
use crate::directories;

pub(super) struct RegisteredNode {
    pub(super) node: NodeId,
    /// Directories that hold disks of this node, or become new ones.
    pub(super) usable: Vec<PathBuf>,
}

/// Registers the node. A node that was registered before keeps its id, because it is recognised by the claim (random
/// bytes) stored in its directories. Directories that must not be used are logged, and nothing is written to them.
pub(super) async fn register_node(
    context: &Context,
    client: &MetadataClient,
    cluster: ClusterId,
    data: &[ExaminedDirectory],
    profile: NodeProfile,
    deadline: Instant,
) -> Result<RegisteredNode> {
    let members = register::members(client, deadline).await?;
    let directories: Vec<PathBuf> = data.iter().map(|one| one.directory.clone()).collect();
    let claim = directories::known_node_claim(&directories)?;
    let known = known_node(&members, claim.as_ref(), &profile);
    let map = client.cluster_map(deadline).await.context("cannot read the map of placement groups")?;
    let in_use = map.map(|(_, map)| map.disks_in_use()).unwrap_or_default();
    let uses = directory_uses(data, &members.disks, &in_use, known.map(|node| node.node));
    report(data, &uses);
    let usable =
        directories.into_iter().zip(&uses).filter(|(_, directory_use)| **directory_use == DirectoryUse::Usable);
    let usable: Vec<PathBuf> = usable.map(|(directory, _)| directory).collect();

    let known = known.map(|node| node.row.claim.clone());
    let claim = claim.or(known).unwrap_or_else(|| Bytes::copy_from_slice(&context.entropy.bytes::<16>()));
    usable.iter().try_for_each(std::fs::create_dir_all)?;
    directories::keep_node_claim(&usable, &claim)?;
    let node = register::node(client, cluster, claim, profile, deadline).await?;
    Ok(RegisteredNode { node, usable })
}
