//! Registers nodes and disks in the root shard. Every shard also records when one of its own members starts.
//!
//! # Invariants
//! Ids are never reused, so the rows of removed nodes and disks stay. A node or disk sends its "claim" when it
//! registers: the random bytes from its identity file. The shard recognises the node or disk by this claim.

use bytes::Bytes;
use cairn_types::planted::Bug;
use cairn_types::{ClusterId, DiskId, NodeId, NodeState};

use super::draft::Draft;
use super::format::check_release;
use super::halt::{Halt, refuse};
use crate::command::{HoldNode, NoteDisks, RecordGeneration, RegisterDisk, RegisterNode, SetDiskState, SetNodeState};
use crate::keys::{Table, cluster_key, disk_key, generation_key, node_key, prefix_range, root_prefix};
use crate::limits::DISKS_NOTED_MAX;
use crate::reply::Refusal;
use crate::rows::{ClusterRow, DiskRow, DiskState, GenerationRow, NodeProfile, NodeRow, Row};
use crate::state::{ReadError, contradiction, decode_row};

pub(super) fn register_node(draft: &mut Draft<'_>, command: &RegisterNode) -> Result<NodeId, Halt> {
    let mut cluster = cluster_of(draft, command.cluster, &command.claim)?;
    let known = find(draft, Table::Node, |row: &NodeRow| row.claim == command.claim)?;
    let known = known.map(|(id, row)| (NodeId(id), row));
    let (node, mut row) = match known {
        Some((node, row)) if row.state == NodeState::Removed || !id_matches(command.node.0, node.0) => {
            return refuse(Refusal::IdTaken);
        }
        Some(known) => known,
        None => {
            let node = if command.node == NodeId(0) { cluster.next_node } else { command.node };
            if draft.get::<NodeRow>(&node_key(node))?.is_some() || is_name_taken(draft, &command.profile)? {
                return refuse(Refusal::IdTaken);
            }
            cluster.next_node = cluster.next_node.max(NodeId(node.0.saturating_add(1)));
            draft.put(cluster_key(), &cluster);
            (node, NodeRow { claim: command.claim.clone(), registered: draft.now, ..NodeRow::default() })
        }
    };
    // Skip the check for a metadata node: it is already running when it registers. An upgrade checks its release
    // separately.
    if !command.profile.has_role("metadata") {
        check_release(draft, node, &command.profile.release)?;
    }
    if row.profile.release.format != command.profile.release.format {
        row.release_since = draft.now;
    }
    row.profile = command.profile.clone();
    row.generation = row.generation.max(command.generation);
    draft.put(node_key(node), &row);
    Ok(node)
}

/// Returns whether a storage node or gateway with the same name and role exists.
///
/// Names must be unique, so that a removed node loses its access. A certificate carries a node's name. The cluster
/// refuses the certificate only when all nodes with that name are removed. So if a node had registered under two ids,
/// removing one id would not be enough.
///
/// Metadata nodes are exempt. A new one may have the name of the node that it replaces, because only an administrator
/// can add a metadata node.
fn is_name_taken(draft: &Draft<'_>, new: &NodeProfile) -> Result<bool, ReadError> {
    if new.name.is_empty() || (new.roles != ["storage"] && new.roles != ["gateway"]) {
        return Ok(false);
    }
    let has_name = |row: &NodeRow| {
        row.state != NodeState::Removed && row.profile.name == new.name && row.profile.roles == new.roles
    };
    Ok(find(draft, Table::Node, has_name)?.is_some())
}

/// Registers a disk. A known disk keeps its state: a disk that was fenced (closed to writes after a failed sync) stays
/// fenced, even if it is moved to another node.
pub(super) fn register_disk(draft: &mut Draft<'_>, command: &RegisterDisk) -> Result<DiskId, Halt> {
    let mut cluster = cluster_of(draft, command.cluster, &command.claim)?;
    if draft.get::<NodeRow>(&node_key(command.node))?.is_none() {
        return refuse(Refusal::NoSuchMember);
    }
    let known = find(draft, Table::Disk, |row: &DiskRow| row.claim == command.claim)?;
    let known = known.map(|(id, row)| (DiskId(id), row));
    let (disk, mut row) = match known {
        Some((disk, row)) if row.state == DiskState::Removed || !id_matches(command.disk.0, disk.0) => {
            return refuse(Refusal::IdTaken);
        }
        Some(known) => known,
        None => {
            let disk = if command.disk == DiskId(0) { cluster.next_disk } else { command.disk };
            if draft.get::<DiskRow>(&disk_key(disk))?.is_some() {
                return refuse(Refusal::IdTaken);
            }
            cluster.next_disk = cluster.next_disk.max(DiskId(disk.0.saturating_add(1)));
            draft.put(cluster_key(), &cluster);
            (disk, DiskRow { claim: command.claim.clone(), registered: draft.now, ..DiskRow::default() })
        }
    };
    row.node = command.node;
    row.capacity = command.capacity;
    row.device = command.device.clone();
    row.directory = command.directory.clone();
    row.is_mount_point = command.is_mount_point;
    draft.put(disk_key(disk), &row);
    Ok(disk)
}

pub(super) fn set_node_state(draft: &mut Draft<'_>, command: &SetNodeState) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<NodeRow>(&node_key(command.node))? else {
        return refuse(Refusal::NoSuchMember);
    };
    if row.state == NodeState::Removed && command.state != NodeState::Removed {
        return refuse(Refusal::IdTaken);
    }
    row.state = command.state;
    draft.put(node_key(command.node), &row);
    Ok(())
}

pub(super) fn set_disk_state(draft: &mut Draft<'_>, command: &SetDiskState) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<DiskRow>(&disk_key(command.disk))? else {
        return refuse(Refusal::NoSuchMember);
    };
    // From the state `Removed`, the only allowed change is to `Active`. `cairn admin disk admit` makes that change.
    if row.state == DiskState::Removed && !matches!(command.state, DiskState::Removed | DiskState::Active) {
        return refuse(Refusal::IdTaken);
    }
    row.state = command.state;
    row.reason = command.reason.clone();
    draft.put(disk_key(command.disk), &row);
    Ok(())
}

/// Records the time at which each disk went missing. The disk's state is unchanged: a missing disk is never removed
/// automatically.
pub(super) fn note_disks(draft: &mut Draft<'_>, command: &NoteDisks) -> Result<(), Halt> {
    if command.disks.len() > DISKS_NOTED_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    for note in &command.disks {
        let Some(mut row) = draft.get::<DiskRow>(&disk_key(note.disk))? else {
            return refuse(Refusal::NoSuchMember);
        };
        row.missing_since = note.missing_since;
        if Bug::AbsentDiskRemoved.is_planted() && note.missing_since.0 > 0 {
            row.state = DiskState::Removed;
        }
        draft.put(disk_key(note.disk), &row);
    }
    Ok(())
}

/// Records when the planned maintenance of a node will end.
pub(super) fn hold_node(draft: &mut Draft<'_>, command: &HoldNode) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<NodeRow>(&node_key(command.node))? else {
        return refuse(Refusal::NoSuchMember);
    };
    row.held_until = command.until;
    draft.put(node_key(command.node), &row);
    Ok(())
}

/// Records that a member started. Repeating the command for the same start changes nothing. A new start must have a
/// higher generation (start counter) than the recorded one. Otherwise the member is running on an old copy of its
/// directory, and is refused.
pub(super) fn record_generation(draft: &mut Draft<'_>, command: &RecordGeneration) -> Result<(), Halt> {
    let key = generation_key(draft.shard.shard, command.node);
    if let Some(row) = draft.get::<GenerationRow>(&key)? {
        if row.generation == command.generation && row.start == command.start {
            return Ok(());
        }
        if command.generation <= row.generation {
            return refuse(Refusal::GenerationSeen);
        }
    }
    let row =
        GenerationRow { generation: command.generation, start: command.start.clone(), ..GenerationRow::default() };
    draft.put(key, &row);
    Ok(())
}

/// Returns whether the id that a node or disk reports matches its recorded id. A reported id of 0 means "no id yet" and
/// always matches.
fn id_matches(reported: u64, known: u64) -> bool {
    reported == 0 || reported == known
}

/// Returns the cluster's row. Refuses if the node or disk belongs to another cluster or has no claim.
fn cluster_of(draft: &Draft<'_>, cluster: ClusterId, claim: &Bytes) -> Result<ClusterRow, Halt> {
    let row = draft.get::<ClusterRow>(&cluster_key())?.filter(|row| row.cluster == cluster);
    match row {
        None => refuse(Refusal::ForeignCluster),
        Some(_) if claim.is_empty() => refuse(Refusal::OutOfBounds),
        Some(row) => Ok(row),
    }
}

/// Returns the id and the row of the first node or disk in `table` that `wanted` accepts. There are few nodes and disks
/// and they rarely register, so a scan is good enough.
pub(super) fn find<R: Row>(
    draft: &Draft<'_>,
    table: Table,
    wanted: impl Fn(&R) -> bool,
) -> Result<Option<(u64, R)>, ReadError> {
    let range = prefix_range(root_prefix(table));
    for row in draft.state.scan(&range.start[..]..&range.end[..]) {
        let (key, value) = row?;
        let row: R = decode_row(&key, value)?;
        if wanted(&row) {
            // The id follows the table number (1 byte) and the shard id (4 bytes).
            let id = key.get(5..).and_then(|raw| raw.try_into().ok()).map(u64::from_be_bytes);
            return Ok(Some((id.ok_or_else(|| contradiction(&key, "the key is not that of a member"))?, row)));
        }
    }
    Ok(None)
}
