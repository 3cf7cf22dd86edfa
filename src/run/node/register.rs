//! Requests to the root shard. They read the cluster's identity and members, and register nodes and disks.

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_catalog::command::{RegisterDisk, RegisterNode};
use cairn_catalog::query::{GetCluster, GetMembers, GetRoster, MemberNode, Members, Roster};
use cairn_catalog::rows::{ClusterRow, MapKind, NodeProfile};
use cairn_directories::release;
use cairn_metadata::{MetadataClient, Route, shards_of};
use cairn_placement::ShardMap;
use cairn_runtime::{Context, Instant};
use cairn_types::{ClusterId, DiskId, NodeId};

/// Returns the cluster's row. Waits until the cluster is initialised and reachable.
pub async fn cluster(context: &Context, client: &MetadataClient, deadline: Instant) -> Result<ClusterRow> {
    loop {
        let until = (context.clock.now() + std::time::Duration::from_secs(2)).min(deadline);
        match client.query(Route::ROOT, GetCluster, until).await {
            Ok(state) => {
                if let Some(row) = state.cluster {
                    return Ok(row);
                }
            }
            Err(error) if context.clock.now() >= deadline => {
                return Err(error).context("the metadata nodes do not answer");
            }
            Err(_) => {}
        }
        if context.clock.now() >= deadline {
            bail!("the metadata nodes answer, but there is no cluster yet: make it with `cairn cluster init`");
        }
        context.clock.sleep(std::time::Duration::from_millis(50)).await;
    }
}

/// Waits until the root shard has the shard map, which says where each shard is kept. If `map` is `MapKind::Groups`,
/// also waits for the map of placement groups. Then returns the cluster's row.
///
/// `cairn cluster init` registers the first metadata nodes, and writes the shard map as its last step. Other nodes must
/// wait for that map before they register, or they could take an id that is meant for one of those first nodes. The map
/// of placement groups is written later, by `cairn cluster grow`.
pub(crate) async fn cluster_with(map: MapKind, client: &MetadataClient, deadline: Instant) -> Result<ClusterRow> {
    let (context, needs_groups) = (Context::current(), matches!(map, MapKind::Groups));
    loop {
        let row = cluster(&context, client, deadline).await?;
        let found = client.maps(deadline).await;
        if found.is_ok_and(|maps| maps.shards.is_some() && (maps.groups.is_some() || !needs_groups)) {
            return Ok(row);
        }
        context.clock.sleep(std::time::Duration::from_millis(100)).await;
        if context.clock.now() >= deadline {
            bail!("the cluster is incomplete: finish `cairn cluster init` and `cairn cluster grow`");
        }
    }
}

/// Returns every node and disk that was ever registered, removed ones included.
pub async fn members(client: &MetadataClient, deadline: Instant) -> Result<Members> {
    client.query(Route::ROOT, GetMembers, deadline).await.context("cannot read the registered nodes and disks")
}

/// Returns all nodes and the revoked certificates.
pub async fn roster(client: &MetadataClient, deadline: Instant) -> Result<Roster> {
    client
        .query(Route::ROOT, GetRoster, deadline)
        .await
        .context("cannot read the registered nodes and the revoked certificates")
}

pub fn is_metadata(node: &MemberNode) -> bool {
    node.row.profile.has_role("metadata")
}

/// Returns whether a node is a member of any shard, or is listed in `map.hosts`, the nodes that can become members.
pub fn keeps_metadata(map: &ShardMap, node: NodeId) -> bool {
    map.hosts.contains(&node) || shards_of(map, node).next().is_some()
}

/// Registers a node, or updates the profile of a known one. `claim` holds random bytes that the node keeps: the same
/// claim always gets the same id.
pub async fn node(
    client: &MetadataClient,
    cluster: ClusterId,
    claim: Bytes,
    profile: NodeProfile,
    deadline: Instant,
) -> Result<NodeId> {
    let register = RegisterNode { cluster, claim, profile, ..RegisterNode::default() };
    client.submit(Route::ROOT, register, deadline).await.context("cannot register the node")
}

/// Returns the description that a node sends when it registers.
pub fn profile(name: &str, address: String, roles: &[&str], zone: &str) -> NodeProfile {
    NodeProfile {
        name: name.to_owned(),
        address,
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        zone: zone.to_owned(),
        release: release::own().info(),
        ..NodeProfile::default()
    }
}

pub(crate) struct NewDisk {
    /// The cluster id in the disk's identity file.
    pub cluster: ClusterId,
    /// The random bytes that identify the disk's directory.
    pub claim: Bytes,
    /// The disk id in the identity file, or 0 for a new disk.
    pub known: DiskId,
    pub node: NodeId,
    /// In bytes.
    pub capacity: u64,
    /// Id of the device that holds the directory.
    pub device: u64,
    pub directory: String,
    pub is_mount_point: bool,
}

/// Registers a disk. For a known disk, updates its location.
pub(crate) async fn disk(client: &MetadataClient, disk: NewDisk, deadline: Instant) -> Result<DiskId> {
    let register = RegisterDisk {
        cluster: disk.cluster,
        claim: disk.claim,
        disk: disk.known,
        node: disk.node,
        capacity: disk.capacity,
        device: disk.device.to_string(),
        directory: disk.directory,
        is_mount_point: disk.is_mount_point,
        ..RegisterDisk::default()
    };
    client.submit(Route::ROOT, register, deadline).await.context("cannot register the disk")
}
