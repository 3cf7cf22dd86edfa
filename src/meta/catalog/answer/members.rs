//! Answers queries about the cluster, its nodes, disks, maps and sessions, in the root shard.

use bytes::Bytes;
use cairn_types::{DiskId, NodeId, SessionId};

use super::entry::{rows, trailing_id};
use crate::apply::Halt;
use crate::keys::{ShardContext, Table, cluster_key, horizon_key, map_key, prefix_range, root_prefix};
use crate::query::{ClusterState, MapsFound, MemberDisk, MemberNode, Members, OpenSessions, RegisteredSession, Roster};
use crate::rows::{ClusterRow, HorizonRow, MapKind, Row};
use crate::state::{CatalogRead, ReadError, read_row};

pub(super) fn cluster(state: &dyn CatalogRead) -> Result<Box<ClusterState>, Halt> {
    let cluster = read_row(state, &cluster_key())?;
    Ok(Box::new(ClusterState { cluster, ..ClusterState::default() }))
}

/// Returns two maps: which disks form each placement group, and which shard holds which keys.
pub(super) fn maps(state: &dyn CatalogRead) -> Result<MapsFound, Halt> {
    let groups = read_row(state, &map_key(MapKind::Groups))?;
    let shards = read_row(state, &map_key(MapKind::Shards))?;
    Ok(MapsFound { groups, shards, ..MapsFound::default() })
}

pub(super) fn members(state: &dyn CatalogRead) -> Result<Members, Halt> {
    let nodes = all(state, Table::Node, |id, row| MemberNode { node: NodeId(id), row, ..MemberNode::default() })?;
    let disks = all(state, Table::Disk, |id, row| MemberDisk { disk: DiskId(id), row, ..MemberDisk::default() })?;
    Ok(Members { nodes, disks, ..Members::default() })
}

/// Returns all nodes, and the serial numbers of the revoked certificates.
pub(super) fn roster(state: &dyn CatalogRead) -> Result<Roster, Halt> {
    let nodes = all(state, Table::Node, |id, row| MemberNode { node: NodeId(id), row, ..MemberNode::default() })?;
    let revoked = read_row::<ClusterRow>(state, &cluster_key())?.unwrap_or_default().revoked.into_keys().collect();
    Ok(Roster { nodes, revoked, ..Roster::default() })
}

/// Lists the registered sessions, and the horizon: a session with a lower id is fenced unless it is in the list.
pub(super) fn sessions(state: &dyn CatalogRead, shard: &ShardContext) -> Result<OpenSessions, Halt> {
    let horizon = read_row::<HorizonRow>(state, &horizon_key(shard.shard))?.unwrap_or_default().horizon;
    let sessions = all(state, Table::Lease, |id, row| RegisteredSession {
        session: SessionId(id),
        row,
        ..RegisteredSession::default()
    })?;
    Ok(OpenSessions { horizon, sessions, ..OpenSessions::default() })
}

/// Reads all rows of a table whose row keys end with an id.
fn all<R: Row, T>(state: &dyn CatalogRead, table: Table, with_id: impl Fn(u64, R) -> T) -> Result<Vec<T>, ReadError> {
    rows(state, &prefix_range(root_prefix(table)))
        .map(|found: Result<(Bytes, R), ReadError>| {
            let (key, row) = found?;
            Ok(with_id(trailing_id(&key)?, row))
        })
        .collect()
}
