//! Checks whether disks can be drained or removed without endangering data.

use std::collections::BTreeSet;
use std::time::Duration;

use cairn_catalog::query::{Answer, MemberNode, Members, Query};
use cairn_catalog::rows::{self, Nothing};
use cairn_metadata::{DiskHealth, Health, MetadataError};
use cairn_placement::{ClusterMap, DiskState, FailureDomain, NodeState, danger, fitting_target};
use cairn_runtime::Instant;
use cairn_types::{DiskId, ErrorKind, GIB, HasKind, NodeId, ShardId};

use super::administrator::Administrator;
use super::catalog::UNEXPECTED;
use super::error::AdminError;
use crate::limits::CATALOG_WAIT_MAX;

/// How long to wait for a node to report to a newly elected leader. A node that stays silent is treated as down.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(20);

/// Pause between two reads of the cluster's health summary.
const SUMMARY_PAUSE: Duration = Duration::from_millis(500);

impl Administrator {
    /// Returns the cluster's health summary. First waits until each of `nodes` has either reported or has a disk marked
    /// as missing, for at most `REPORT_WAIT_MAX`.
    pub(super) async fn health(&self, nodes: &BTreeSet<NodeId>) -> Result<Health, AdminError> {
        let clock = &self.gateway.context().clock;
        let deadline = clock.now() + REPORT_WAIT_MAX;
        loop {
            let health = self.gateway.metadata().health(deadline).await;
            let is_known = |health: &Health| {
                let heard = |node: &NodeId| {
                    health.nodes.iter().any(|known| known.node == *node && known.last_heard.is_some())
                        || health.disks.iter().any(|disk| disk.node == *node && disk.missing_since.is_some())
                };
                nodes.iter().all(heard)
            };
            match health {
                Ok(health) if is_known(&health) || clock.now() >= deadline => return Ok(health),
                Err(error) if clock.now() >= deadline || error.kind() != ErrorKind::Busy => {
                    return Err(AdminError::Catalog(error));
                }
                Ok(_) | Err(_) => clock.sleep(SUMMARY_PAUSE).await,
            }
        }
    }

    /// Returns how many blobs would be lost permanently if `disks` were removed. Assumes that any other disk that is
    /// down will come back.
    pub(super) async fn lost_without(&self, disks: &BTreeSet<DiskId>) -> Result<u64, AdminError> {
        let metadata = self.gateway.metadata();
        let deadline = self.deadline();
        let map = self.present_map().await?;
        let mut counts = Vec::new();
        for shard in &metadata.shard_map(deadline).await.map_err(AdminError::Catalog)?.shards {
            counts.extend(metadata.group_counts(shard.id, deadline).await.map_err(AdminError::Catalog)?);
        }
        let unreadable = |missing: &dyn Fn(DiskId) -> bool| {
            let danger = danger(&map, missing, &counts).ok_or(MetadataError::Unavailable { shard: ShardId::ROOT });
            danger.map(|danger| danger.unreadable).map_err(AdminError::Catalog)
        };
        Ok(unreadable(&|disk| disks.contains(&disk))?.saturating_sub(unreadable(&|_| false)?))
    }

    /// Refuses to drain disks if the rest of the cluster has no room for their data, or too few failure domains.
    pub(super) async fn check_drain(&self, leaving: &[&DiskHealth], health: &Health) -> Result<(), AdminError> {
        let ids: BTreeSet<DiskId> = leaving.iter().map(|disk| disk.disk).collect();
        let needed: u64 = leaving.iter().map(|disk| disk.used_bytes).sum();
        let others = health.disks.iter().filter(|disk| disk.takes_writes && !ids.contains(&disk.disk));
        let free: u64 = others.map(|disk| disk.capacity_bytes.saturating_sub(disk.used_bytes)).sum();
        if needed > free {
            return Err(AdminError::Refused(format!(
                "{} GiB must move, and the other disks have room for {} GiB: add a disk first",
                gib(needed),
                gib(free)
            )));
        }
        match missing_domains(self.present_map().await?, &ids) {
            Some(reason) => Err(AdminError::Refused(reason)),
            None => Ok(()),
        }
    }

    /// Returns the metadata node that `cairn server` runs on `disk`, if any. Nodes and disks register with a unique
    /// token, their `claim`. The claim of such a node starts with the claim of its disk.
    pub(super) async fn metadata_member_on(&self, disk: DiskId) -> Result<Option<NodeId>, AdminError> {
        let members = self.members().await?;
        let hosts = self.metadata_nodes().await?;
        let claim = members.disks.iter().find(|row| row.disk == disk).map(|row| &row.row.claim);
        let lives_there = |node: &&MemberNode| claim.is_some_and(|claim| node.row.claim.starts_with(claim));
        let member = members.nodes.iter().filter(lives_there).find(|node| hosts.contains(&node.node));
        Ok(member.map(|node| node.node))
    }

    /// Returns the nodes that may hold members of shards.
    pub(super) async fn metadata_nodes(&self) -> Result<BTreeSet<NodeId>, AdminError> {
        let map = self.gateway.metadata().refresh_shard_map(self.deadline()).await.map_err(AdminError::Catalog)?;
        let shards = map.shards.iter().flat_map(|shard| &shard.members);
        Ok(map.hosts.iter().chain(&map.root_members).chain(shards).copied().collect())
    }

    async fn members(&self) -> Result<Members, AdminError> {
        match self.ask(Query::Members(Nothing::default())).await.map_err(AdminError::Catalog)? {
            Answer::Members(members) => Ok(members),
            _ => Err(AdminError::Catalog(UNEXPECTED)),
        }
    }

    fn deadline(&self) -> Instant {
        self.gateway.context().clock.now() + CATALOG_WAIT_MAX
    }

    /// Returns the placement map with the present states of disks and nodes. The stored map lags a few seconds behind,
    /// which matters when an operator removes several disks in quick succession.
    async fn present_map(&self) -> Result<ClusterMap, AdminError> {
        let found = self.gateway.metadata().cluster_map(self.deadline()).await.map_err(AdminError::Catalog)?;
        let (_, mut map) = found.ok_or(AdminError::Catalog(MetadataError::Unavailable { shard: ShardId::ROOT }))?;
        let members = self.members().await?;
        for member in &members.disks {
            let node = members.nodes.iter().find(|node| node.node == member.row.node).map(|node| node.row.state);
            let Some(disk) = map.disks.iter_mut().find(|disk| disk.id == member.disk) else { continue };
            disk.state = match (member.row.state, node) {
                (rows::DiskState::Removed, _) | (_, Some(rows::NodeState::Removed) | None) => DiskState::Gone,
                (rows::DiskState::Draining, _) | (_, Some(rows::NodeState::Draining)) => DiskState::Draining,
                (rows::DiskState::Fenced, _) => DiskState::Fenced,
                (rows::DiskState::Active, Some(rows::NodeState::Active)) => DiskState::Active,
            };
        }
        Ok(map)
    }
}

/// Explains why the cluster cannot keep its geometry without the disks of `leaving`; `None` if it can.
fn missing_domains(mut map: ClusterMap, leaving: &BTreeSet<DiskId>) -> Option<String> {
    let (geometry, domain) = (map.target.geometry, map.target.domain);
    for disk in map.disks.iter_mut().filter(|disk| leaving.contains(&disk.id)) {
        disk.state = DiskState::Draining;
    }
    let left = fitting_target(&map).map_or(0, |target| target.geometry.fragments());
    if left >= geometry.fragments() {
        return None;
    }
    let domains: BTreeSet<String> = map
        .disks
        .iter()
        .filter(|disk| disk.state == DiskState::Active)
        .filter_map(|disk| {
            let node = map.node(disk.node).filter(|node| node.state == NodeState::Active)?;
            Some(match domain {
                FailureDomain::Disk => disk.id.to_string(),
                FailureDomain::Node => node.id.to_string(),
                FailureDomain::Zone => node.zone.clone(),
            })
        })
        .collect();
    let kind = match domain {
        FailureDomain::Disk => "disks",
        FailureDomain::Node => "nodes",
        FailureDomain::Zone => "zones",
    };
    Some(format!(
        "{geometry} needs {} {kind}, and {} would be left: add one first",
        geometry.fragments(),
        domains.len()
    ))
}

pub(super) fn gib(bytes: u64) -> String {
    format!("{:.1}", bytes as f64 / GIB as f64)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cairn_placement::{Disk, Node, Target};
    use cairn_types::Geometry;

    use super::{ClusterMap, DiskId, FailureDomain, NodeId, missing_domains};

    fn map(nodes: u64) -> ClusterMap {
        let mut map = ClusterMap::default();
        for number in 1..=nodes {
            map.put_node(Node { id: NodeId(number), ..Node::default() });
            map.put_disk(Disk { id: DiskId(number), node: NodeId(number), ..Disk::default() });
        }
        let geometry = Geometry::new(4, 2).expect("a geometry");
        map.target = Target { geometry, domain: FailureDomain::Node };
        map
    }

    #[test]
    fn a_disk_can_leave_if_the_geometry_stays_possible() {
        let fourth = BTreeSet::from([DiskId(4)]);
        assert_eq!(missing_domains(map(7), &fourth), None);
        let reason = missing_domains(map(6), &fourth);
        assert_eq!(reason.as_deref(), Some("4+2 needs 6 nodes, and 5 would be left: add one first"));
    }
}
