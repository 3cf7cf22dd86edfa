//! Decides whether the cluster accepts writes, and whether it is safe to stop a node. The health checks report both.
//!
//! The nodes are asked directly, because the root shard's summary of the cluster's health is some seconds old. Within
//! those seconds another node might have stopped, and the summary would wrongly allow a second node to stop. The
//! summary only tells which of the working disks have been compared with the others since they were opened.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cairn_admin_listener::ClusterVerdict;
use cairn_metadata::{Health, MetadataError, NodeStatus};
use cairn_placement::PlacementTable;
use cairn_storage::WritePace;
use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, GroupCount, NodeId, ShardId};

use super::ClusterStatus;
use super::lines::Responses;

/// A node that is silent for this long counts as down.
const SURVEY_WAIT_MAX: Duration = Duration::from_secs(2);
/// The part of the survey that may be spent waiting for the healer's summary.
const SUMMARY_WAIT_MAX: Duration = Duration::from_secs(1);

/// Returns why a metadata node is not ready, or `None` if it is ready.
pub(crate) fn metadata_obstacle(status: &NodeStatus) -> Option<String> {
    if !status.quarantine.is_empty() {
        return Some("the node is quarantined: see `cairn admin status`".to_owned());
    }
    if status.node == NodeId(0) {
        return Some("the node waits for `cairn cluster init` or `cairn admin metadata add`".to_owned());
    }
    if !status.is_started {
        return Some("the node waits for a majority of the metadata members".to_owned());
    }
    if status.is_full {
        return Some("the node's device is full".to_owned());
    }
    if status.is_log_stuck {
        return Some("the log cannot be written: check the node's device".to_owned());
    }
    if let Some(stopped) = status.shards.iter().find(|shard| !shard.failure.is_empty()) {
        return Some(format!("shard {} has stopped on this node: see `cairn admin status`", stopped.shard.0));
    }
    if let Some(stalled) = status.shards.iter().find(|shard| shard.is_stalled) {
        return Some(format!("the rows of shard {} cannot be written: check the node's device", stalled.shard.0));
    }
    let behind = status.shards.iter().find(|shard| shard.is_behind)?;
    Some(format!("the node catches up with the leader of shard {}", behind.shard.0))
}

impl ClusterStatus {
    /// Asks the nodes whether the cluster accepts writes. If `leaving` is given, also checks that this node can be
    /// stopped safely.
    pub(super) async fn survey(&self, leaving: Option<NodeId>) -> Result<ClusterVerdict, MetadataError> {
        let began = self.context.clock.now();
        let deadline = began + SURVEY_WAIT_MAX;
        let stored = async {
            // Read the summary first. The counts then include the losses that its audits have found.
            let summary =
                if leaving.is_some() { self.client.health(began + SUMMARY_WAIT_MAX).await.ok() } else { None };
            let counts = if leaving.is_some() { self.client.all_group_counts(deadline).await? } else { Vec::new() };
            let (_, map) = self.client.cluster_map(deadline).await?.unwrap_or_default();
            let is_restoring = leaving.is_some() && self.client.has_unfinished_restore(deadline).await?;
            Ok::<_, MetadataError>((summary, counts, map, self.client.shard_map(deadline).await?, is_restoring))
        };
        let (stored, (_, responses)) = futures::join!(stored, self.members(deadline));
        let (summary, counts, map, shard_map, is_restoring) = stored?;
        let shards = shard_map.shards.iter().map(|shard| shard.id).chain([ShardId::ROOT]).collect();
        let table = PlacementTable::new(Arc::new(map));
        let audited = summary.map(|summary| audited_disks(&summary, &responses)).unwrap_or_default();
        Ok(Survey { responses, shards, table, counts, audited, is_restoring }.verdict(leaving))
    }
}

/// Returns the disks that have been compared with the others since they were opened. Any other disk might be an old
/// copy of itself.
pub(super) fn audited_disks(summary: &Health, responses: &Responses) -> BTreeSet<DiskId> {
    let openings: BTreeMap<DiskId, u64> = responses.working_disks().map(|disk| (disk.disk, disk.opening)).collect();
    let present = summary.disks.iter().filter(|disk| disk.missing_since.is_none());
    let audited = present.filter(|disk| openings.get(&disk.disk).is_some_and(|now| !disk.may_be_old_copy(*now)));
    audited.map(|disk| disk.disk).collect()
}

struct Survey {
    responses: Responses,
    shards: BTreeSet<ShardId>,
    table: PlacementTable,
    /// Numbers of blobs. Blobs share an entry if they are in the same placement group and lack the same fragments.
    counts: Vec<GroupCount>,
    audited: BTreeSet<DiskId>,
    /// Whether a restore or recovery is unfinished, so that the map and the counts may be outdated.
    is_restoring: bool,
}

impl Survey {
    fn verdict(&self, leaving: Option<NodeId>) -> ClusterVerdict {
        if let Some(reason) = self.why_writes_fail(None) {
            return ClusterVerdict::Unavailable(reason);
        }
        let Some(node) = leaving else { return ClusterVerdict::Fine };
        if let Some(reason) = self.why_writes_fail(leaving) {
            return ClusterVerdict::NodeNeeded(format!("without this node, {reason}"));
        }
        if self.is_restoring && self.responses.storage.contains_key(&node) {
            return ClusterVerdict::NodeNeeded(
                "it is unknown which blobs need this node: run `cairn admin metadata finish-restore`".to_owned(),
            );
        }
        let working: BTreeSet<DiskId> = self.responses.working_disks().map(|disk| disk.disk).collect();
        let trusted = &working & &self.audited;
        match (self.blobs_that_need(node, working), self.blobs_that_need(node, trusted)) {
            (0, 0) => ClusterVerdict::Fine,
            (0, blobs) => ClusterVerdict::NodeNeeded(format!(
                "{blobs} blobs on this node depend on disks that are not yet compared with the others: try again later"
            )),
            (blobs, _) => ClusterVerdict::NodeNeeded(format!(
                "{blobs} blobs on this node are below full redundancy: see `cairn admin heal status`"
            )),
        }
    }

    fn why_writes_fail(&self, without: Option<NodeId>) -> Option<String> {
        if let Some(shard) = self.shards.iter().find(|shard| !self.has_majority(**shard, without)) {
            return Some(format!("shard {} lacks a leader with a majority", shard.0));
        }
        if !self.takes_writes(StorageClass::Standard, without) {
            return Some("too few disks take writes".to_owned());
        }
        // Another pool that is full or down must not take the cluster out of service. But it needs its nodes too.
        let mut classes = self.table.map().pools().map(|pool| pool.class);
        let stopped = classes.find(|class| self.takes_writes(*class, None) && !self.takes_writes(*class, without))?;
        Some(format!("too few disks take writes for {}", stopped.as_str()))
    }

    fn takes_writes(&self, class: StorageClass, without: Option<NodeId>) -> bool {
        // Uploads wait for stalled disks if they must. But no node should stop while uploads would then have to wait.
        let slowest = if without.is_some() { WritePace::Slow } else { WritePace::Stalled };
        let writable = self.responses.working_disks().filter(|disk| disk.write_pace() <= slowest).map(|disk| disk.disk);
        let writable: BTreeSet<DiskId> = writable.filter(|disk| self.owner(*disk) != without).collect();
        // Ask the question that an upload would ask: is there a placement group with enough writable disks?
        self.table.choose(class, &|disk| writable.contains(&disk), &|_| 0, 0, &[]).is_some()
    }

    /// Returns whether a shard has a leader, and more than half of its voters can store log entries right now. The node
    /// `without` counts as stopped.
    fn has_majority(&self, shard: ShardId, without: Option<NodeId>) -> bool {
        let voters = self.responses.voters(shard).unwrap_or_default();
        let works = |node: &&NodeId| Some(**node) != without && self.responses.can_store(**node, shard);
        2 * voters.iter().filter(works).count() > voters.len()
    }

    /// Counts the blobs for which `node` must keep running. A blob with a fragment on `node` counts if it already lacks
    /// another fragment, has two fragments in one failure domain, or would be unreadable without `node`. Blobs that are
    /// lost for good are left out, because they would block all maintenance. Of the other nodes' disks, only those in
    /// `working` count as present.
    fn blobs_that_need(&self, node: NodeId, mut working: BTreeSet<DiskId>) -> u64 {
        let map = self.table.map();
        // Count the node's own disks as working even if they are slow, or if the node has not answered in time.
        // Otherwise an overloaded node would seem to hold nothing.
        match self.responses.storage.get(&node) {
            Some(own) => working.extend(own.iter().filter(|disk| disk.is_readable).map(|disk| disk.disk)),
            None => working.extend(map.disks.iter().filter(|disk| disk.node == node).map(|disk| disk.id)),
        }
        let needs_node = |count: &&GroupCount| {
            let Some(group) = map.group(count.group) else { return true };
            let lost = |is_away: &dyn Fn(DiskId) -> bool| map.lost_places(group, is_away).union(count.missing).count();
            let now = lost(&|disk| !working.contains(&disk));
            let then = lost(&|disk| !working.contains(&disk) || self.owner(disk) == Some(node));
            let parity = group.geometry.parity();
            // `now` is the number of unavailable fragments of each blob. `then` is that number after `node` has
            // stopped. `lost(&|_| false)` counts the fragments that would be missing even if every disk were up.
            let is_crowded = !map.disks_in_one_domain(group).is_empty();
            then > now && (now > 0 || is_crowded || then > parity) && lost(&|_| false) <= parity
        };
        self.counts.iter().filter(needs_node).map(|count| count.blobs).sum()
    }

    fn owner(&self, disk: DiskId) -> Option<NodeId> {
        self.table.map().disk(disk).map(|disk| disk.node)
    }
}

#[cfg(test)]
mod tests {
    use cairn_metadata::ShardStatus;
    use cairn_placement::{ClusterMap, MappedDisk, MappedNode, PlacementGroup};
    use cairn_types::Geometry;

    use super::{
        Arc, DiskId, GroupCount, NodeId, NodeStatus, PlacementTable, Responses, ShardId, Survey, metadata_obstacle,
    };

    #[test]
    fn a_metadata_node_is_ready_only_when_all_its_shards_run_and_have_caught_up() {
        let shards = [3, 4].map(|id| ShardStatus { shard: ShardId(id), ..ShardStatus::default() }).into();
        let ready = NodeStatus { node: NodeId(1), is_started: true, shards, ..NodeStatus::default() };
        assert_eq!(metadata_obstacle(&ready), None);
        let obstacle = |change: fn(&mut NodeStatus)| {
            let mut status = ready.clone();
            change(&mut status);
            metadata_obstacle(&status).unwrap_or_default()
        };
        assert!(obstacle(|status| status.shards[1].is_behind = true).contains("catches up with the leader of shard 4"));
        assert!(obstacle(|status| status.shards[1].failure.push('x')).contains("shard 4 has stopped"));
        assert!(obstacle(|status| status.is_log_stuck = true).contains("the log cannot be written"));
        assert!(obstacle(|status| status.is_full = true).contains("full"));
        assert!(obstacle(|status| status.is_started = false).contains("waits for a majority"));
        assert!(obstacle(|status| status.node = NodeId(0)).contains("metadata add"));
        assert!(obstacle(|status| status.quarantine.push('x')).contains("quarantined"));
    }

    #[test]
    fn a_node_that_answers_too_late_is_still_needed() {
        let mut map = ClusterMap::default();
        map.put_node(MappedNode { id: NodeId(1), ..MappedNode::default() });
        map.put_disk(MappedDisk { id: DiskId(1), node: NodeId(1), ..MappedDisk::default() });
        let geometry = Geometry::new(1, 0).unwrap();
        map.put_group(PlacementGroup { geometry, disks: vec![DiskId(1)], ..PlacementGroup::default() });
        let counts = vec![GroupCount { blobs: 5, ..GroupCount::default() }];
        let table = PlacementTable::new(Arc::new(map));
        let (responses, audited) = (Responses::default(), [].into());
        let mut survey = Survey { responses, shards: [].into(), table, counts, audited, is_restoring: false };
        assert_eq!(survey.blobs_that_need(NodeId(1), [].into()), 5);
        survey.responses.storage.insert(NodeId(1), Vec::new());
        assert_eq!(survey.blobs_that_need(NodeId(1), [].into()), 0, "the node says that its disk is gone");
    }
}
