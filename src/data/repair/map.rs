//! Reads and changes the cluster map, which assigns disks to the placement groups.

use std::path::Path;

use cairn_catalog::command::{MapChange, SetMaps};
use cairn_catalog::query::{GetMembers, MemberDisk, MemberNode, Members};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{DiskState, MapKind};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_placement::{ClusterMap, MappedDisk, MappedDiskState, MappedNode, growth};
use cairn_runtime::{Instant, boxed};
use cairn_types::Epoch;
use cairn_types::record::Record;

/// Changes the map, and returns the new one. If another process changes the map at the same time, `change` is called
/// again with the present map. All registered nodes and disks are on the map that `change` gets.
///
/// # Errors
/// Fails if a call to the root shard fails, or if `change` returns an error.
pub async fn change_map<E: From<MetadataError>>(
    client: &MetadataClient,
    deadline: Instant,
    change: impl Fn(&mut ClusterMap) -> Result<(), E>,
) -> Result<ClusterMap, E> {
    loop {
        let (expected, before) = current_map(client, deadline).await?;
        let mut map = before.clone();
        take_members(&mut map, &members(client, deadline).await?);
        change(&mut map)?;
        if map == before || (MapUpdate { expected, map: &map }).submit(client, deadline).await? {
            return Ok(map);
        }
    }
}

/// Puts every registered node and disk on the map, and adds the placement groups that they make possible.
#[boxed]
pub async fn grow_map(client: &MetadataClient, deadline: Instant) -> Result<ClusterMap, MetadataError> {
    change_map(client, deadline, |map| {
        if let Some(growth) = growth(map) {
            map.grow(growth);
        }
        Ok(())
    })
    .await
}

/// A new map, and the epoch of the map that it is based on.
pub(crate) struct MapUpdate<'a> {
    pub(crate) expected: Epoch,
    pub(crate) map: &'a ClusterMap,
}

impl MapUpdate<'_> {
    /// Writes the map. Returns `false` if the stored map is no longer at the expected epoch. Either another process has
    /// changed it, or an earlier attempt of this call succeeded and its reply was lost.
    pub(crate) async fn submit(&self, client: &MetadataClient, deadline: Instant) -> Result<bool, MetadataError> {
        let mut map = self.map.clone();
        map.epoch = self.expected.next();
        let document = map.encode();
        let change = MapChange { kind: MapKind::Groups, expected: self.expected, document, ..MapChange::default() };
        let set = SetMaps { maps: vec![change], ..SetMaps::default() };
        match client.submit(Route::ROOT, set, deadline).await {
            Ok(()) => Ok(true),
            Err(MetadataError::Refused(Refusal::EpochChanged(_))) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Returns the current map and its epoch, or an empty map if none has been stored yet.
pub(crate) async fn current_map(
    client: &MetadataClient,
    deadline: Instant,
) -> Result<(Epoch, ClusterMap), MetadataError> {
    Ok(client.cluster_map(deadline).await?.unwrap_or_default())
}

/// Returns all registered nodes and disks.
pub(crate) async fn members(client: &MetadataClient, deadline: Instant) -> Result<Members, MetadataError> {
    client.query(Route::ROOT, GetMembers, deadline).await
}

/// Puts registered nodes and disks on the map.
pub(crate) fn take_members(map: &mut ClusterMap, members: &Members) {
    members.nodes.iter().for_each(|member| map.put_node(node(member)));
    for member in &members.disks {
        map.put_disk(MappedDisk { label: label(map, members, member), ..disk(member) });
    }
}

/// Returns the label of a disk. Only the map stores labels. A new disk gets the label of the last disk in its
/// directory, so that a replacement is in the right pool from its first moment.
fn label(map: &ClusterMap, members: &Members, member: &MemberDisk) -> String {
    let is_in_same_directory = |other: &&MemberDisk| {
        other.row.node == member.row.node && Path::new(&other.row.directory) == Path::new(&member.row.directory)
    };
    let replaced = || members.disks.iter().rev().filter(is_in_same_directory).find_map(|other| map.disk(other.disk));
    map.disk(member.disk).or_else(replaced).map(|disk| disk.label.clone()).unwrap_or_default()
}

fn node(member: &MemberNode) -> MappedNode {
    let profile = &member.row.profile;
    let plays = |role: &str| profile.roles.iter().any(|played| played == role);
    let address_of = |role: &str| if plays(role) { profile.address.clone() } else { String::new() };
    MappedNode {
        id: member.node,
        state: member.row.state,
        storage_address: address_of("storage"),
        metadata_address: address_of("metadata"),
        name: profile.name.clone(),
        zone: profile.zone.clone(),
        ..MappedNode::default()
    }
}

fn disk(member: &MemberDisk) -> MappedDisk {
    let state = match member.row.state {
        DiskState::Active => MappedDiskState::Active,
        DiskState::Fenced => MappedDiskState::Fenced,
        DiskState::Draining => MappedDiskState::Draining,
        DiskState::Removed => MappedDiskState::Gone,
    };
    MappedDisk {
        id: member.disk,
        node: member.row.node,
        capacity_bytes: member.row.capacity,
        state,
        ..MappedDisk::default()
    }
}
