//! Builds the health summary for operators: endangered blobs, missing disks and the remaining rebuild time.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::query::{MemberDisk, MemberNode, Members};
use cairn_catalog::rows::DiskState;
use cairn_metadata::{
    DiskHealth, DomainNeeded, EndangeredBlobs, Health, NodeHealth, Notice, PlaceName, RebuildProgress, Redundancy,
    Reports, RoomNeeded, ShardShape, SilentShards, StuckBlob, TooManyMissing, VoterCount, VoterLack, VoterNeeded, Wait,
};
use cairn_placement::{AbandonedPlace, ClusterMap, Danger, FailureDomain, PlacementGroup, StuckPlace, StuckReason};
use cairn_runtime::Instant;
use cairn_types::{DiskId, NodeId, ShardId, UnixMillis};

use super::disks::Disks;

/// The inputs of the health summary.
pub(super) struct Summary<'a> {
    pub(super) wall: UnixMillis,
    pub(super) map: &'a ClusterMap,
    pub(super) members: &'a Members,
    pub(super) reports: &'a Reports,
    pub(super) disks: &'a Disks<'a>,
    pub(super) danger: Option<&'a Danger>,
    /// Shards that did not answer.
    pub(super) silent: &'a [ShardId],
    /// Places that should move to another disk, but cannot.
    pub(super) stuck: &'a [StuckPlace],
    /// Free bytes on the disks that could take a place in `stuck` if they had more room.
    pub(super) room_bytes: u64,
    pub(super) shards: u64,
    /// Bytes that each place still lacks.
    pub(super) left: &'a BTreeMap<PlaceName, u64>,
    /// Places that do not count, because they are empty for good.
    pub(super) released: &'a BTreeSet<AbandonedPlace>,
    pub(super) waits: &'a [Wait],
    /// The nodes that keep metadata. Filled only while a disk is being drained.
    pub(super) metadata_nodes: &'a BTreeSet<NodeId>,
    /// The count of live voters (members that count for the Raft majority). `None` if this is not known yet.
    pub(super) voters: Option<&'a VoterCount>,
}

impl Summary<'_> {
    pub(super) fn health(&self, rebuild: Option<RebuildProgress>) -> Health {
        Health {
            made: self.wall,
            redundancy: self.redundancy(),
            disks: self.members.disks.iter().map(|disk| self.disk(disk)).collect(),
            nodes: self.members.nodes.iter().map(|node| self.node(node)).collect(),
            rebuild,
            notices: self.notices(),
            stuck: self.stuck_blobs(),
            shards: self.shards,
            fewest_voters: self.fewest_voters(),
            wanted_voters: self.voters.map_or(0, |count| count.shape.voters() as u64),
            waits: self.waits.to_vec(),
            ..Health::default()
        }
    }

    fn redundancy(&self) -> Redundancy {
        // A count above 0 tells operators to wait, even if it is too low. A count of 0 needs every disk to be checked.
        let is_zero = |danger: &Danger| danger.unreadable == 0 && danger.can_lose.values().all(|blobs| *blobs == 0);
        match self.danger.filter(|danger| !(is_zero(danger) && self.disks.any_unchecked())) {
            Some(danger) => Redundancy::Known(EndangeredBlobs {
                unreadable: danger.unreadable,
                by_spare_fragments: danger.can_lose.clone(),
                ..EndangeredBlobs::default()
            }),
            None => Redundancy::Unknown(SilentShards { shards: self.silent.to_vec(), ..SilentShards::default() }),
        }
    }

    fn disk(&self, disk: &MemberDisk) -> DiskHealth {
        let places = self.places_of(disk.disk);
        let report = self.disks.report(disk.disk);
        // Only the disk's report shows that the disk is fenced. The disk's row keeps the state that an administrator
        // has chosen.
        let is_fenced = disk.row.state == DiskState::Active && report.is_some_and(|report| report.is_fenced);
        DiskHealth {
            disk: disk.disk,
            node: disk.row.node,
            directory: disk.row.directory.clone(),
            state: if is_fenced { DiskState::Fenced } else { disk.row.state },
            missing_since: self.disks.out_since(disk.disk).filter(|_| self.disks.is_missing(disk.disk)),
            takes_writes: report.is_some_and(|report| report.takes_writes),
            capacity_bytes: report.map_or(disk.row.capacity, |report| report.capacity_bytes),
            used_bytes: report.map_or(0, |report| report.used_bytes),
            free_bytes: report.map_or(0, |report| report.free_bytes),
            places: places.len() as u64,
            places_not_whole: places.iter().filter(|(_, is_whole)| !is_whole).count() as u64,
            left_bytes: places.iter().filter_map(|(name, _)| self.left.get(name)).sum(),
            successors: self.successors(disk.disk),
            is_unchecked: self.disks.is_unchecked(disk.disk),
            awaits_audit: report.is_some_and(|report| report.is_readable && report.awaits_audit),
            opening: report.map_or(0, |report| report.opening),
            hangs_briefly: self.disks.hangs_briefly(disk.disk),
            holds_metadata: self.map.is_draining(disk.disk) && self.holds_metadata(disk),
            label: self.map.label_of(disk.disk).to_owned(),
            foreign_places: self.foreign_places(disk.disk),
            ..DiskHealth::default()
        }
    }

    /// Returns whether a metadata node keeps its files on the disk. The claim of such a node starts with the disk's.
    fn holds_metadata(&self, disk: &MemberDisk) -> bool {
        let mut nodes = self.members.nodes.iter().filter(|node| self.metadata_nodes.contains(&node.node));
        nodes.any(|node| node.row.claim.starts_with(&disk.row.claim))
    }

    /// Returns the places of a disk, and whether each is whole.
    fn places_of(&self, disk: DiskId) -> Vec<(PlaceName, bool)> {
        let place = |group: &PlacementGroup| {
            let index = group.disks.iter().position(|other| *other == disk)? as u8;
            let name = crate::fill::name_of(group, index)?;
            Some((name, !group.filling.iter().any(|filling| filling.index == index)))
        };
        let counts = |group: &&PlacementGroup| !self.released.contains(&AbandonedPlace { group: group.id, disk });
        self.map.groups.iter().filter(counts).filter_map(place).collect()
    }

    /// Counts the groups of other labels that still need a relabelled disk.
    fn foreign_places(&self, disk: DiskId) -> u64 {
        let label = self.map.label_of(disk);
        let needs_disk = |group: &&PlacementGroup| {
            group.disks.contains(&disk) && !self.released.contains(&AbandonedPlace { group: group.id, disk })
                || group.filling.iter().any(|filling| filling.former.contains(&disk))
        };
        self.map.groups.iter().filter(|group| group.label != label).filter(needs_disk).count() as u64
    }

    /// Returns the number of disks that are taking over places of `disk`.
    fn successors(&self, disk: DiskId) -> u64 {
        let of_group = |group: &PlacementGroup| {
            let taken = group.filling.iter().filter(|filling| filling.former.contains(&disk));
            taken.map(|filling| group.disks[usize::from(filling.index)]).collect::<Vec<_>>()
        };
        self.map.groups.iter().flat_map(of_group).collect::<BTreeSet<_>>().len() as u64
    }

    fn node(&self, node: &MemberNode) -> NodeHealth {
        NodeHealth {
            node: node.node,
            name: node.row.profile.name.clone(),
            zone: node.row.profile.zone.clone(),
            state: node.row.state,
            held_until: Some(node.row.held_until).filter(|until| *until > self.wall),
            last_heard: self.reports.nodes.get(&node.node).map(|received| self.wall_of(received.received)),
            ..NodeHealth::default()
        }
    }

    fn wall_of(&self, then: Instant) -> UnixMillis {
        let ago = self.disks.now().saturating_duration_since(then).as_millis();
        UnixMillis(self.wall.0.saturating_sub(u64::try_from(ago).unwrap_or(u64::MAX)))
    }

    fn notices(&self) -> Vec<Notice> {
        let too_many = self.disks.too_many_missing().map(|(missing, disks)| {
            Notice::TooManyMissing(TooManyMissing { missing, disks, ..TooManyMissing::default() })
        });
        let mut notices: Vec<Notice> = too_many.into_iter().collect();
        let mut needed = BTreeMap::new();
        for stuck in self.stuck.iter().filter(|stuck| stuck.reason == StuckReason::NeedsDomain) {
            let Some(group) = self.map.group(stuck.group) else { continue };
            needed.entry((group.geometry.fragments(), group.domain, &group.label)).or_insert(group);
        }
        notices.extend(needed.into_values().map(|group| self.domain_needed(group)));
        if self.stuck.iter().any(|stuck| stuck.reason == StuckReason::NeedsRoom) {
            notices.push(self.room_needed());
        }
        if let Some(count) = self.voters {
            notices.extend(count.lacks.iter().filter_map(|lack| voter_needed(lack, count.shape)));
        }
        notices
    }

    /// Returns the smallest number of live voters in any shard, or `None` if that is unknown, for example because a
    /// shard has no leader.
    fn fewest_voters(&self) -> Option<u64> {
        let count = self.voters?;
        let mut live = count.lacks.iter().map(|lack| lack.live);
        live.try_fold(count.shape.voters(), |fewest, live| Some(fewest.min(live?))).map(|fewest| fewest as u64)
    }

    fn domain_needed(&self, group: &PlacementGroup) -> Notice {
        let usable: BTreeSet<String> = self
            .disks
            .loads()
            .keys()
            .filter(|disk| self.map.takes_writes(**disk) && self.disks.out_since(**disk).is_none())
            .filter(|disk| !self.disks.keeps_refusing_writes(**disk) && !self.map.is_foreign(group, **disk))
            .map(|disk| self.domain_of(*disk, group.domain))
            .collect();
        Notice::DomainNeeded(DomainNeeded {
            geometry: group.geometry,
            domain: group.domain,
            usable: usable.len() as u64,
            label: group.label.clone(),
            ..DomainNeeded::default()
        })
    }

    /// Names the failure domain that a disk is in.
    fn domain_of(&self, disk: DiskId, kind: FailureDomain) -> String {
        match (kind, self.map.node_of(disk)) {
            (FailureDomain::Disk, _) | (_, None) => disk.to_string(),
            (FailureDomain::Node, Some(node)) => node.id.to_string(),
            (FailureDomain::Zone, Some(node)) => node.zone.clone(),
        }
    }

    fn room_needed(&self) -> Notice {
        let stuck = self.stuck.iter().filter(|stuck| stuck.reason == StuckReason::NeedsRoom);
        let groups = stuck.clone().filter_map(|stuck| self.map.group(stuck.group));
        let labels: BTreeSet<&String> = groups.map(|group| &group.label).filter(|label| !label.is_empty()).collect();
        let needed = stuck.map(|stuck| stuck.bytes).sum();
        Notice::RoomNeeded(RoomNeeded {
            needed_bytes: needed,
            free_bytes: self.room_bytes,
            labels: labels.into_iter().cloned().collect(),
            ..RoomNeeded::default()
        })
    }

    fn stuck_blobs(&self) -> Vec<StuckBlob> {
        let reported = self.reports.nodes.values().flat_map(|received| &received.report.stuck);
        reported.map(|stuck| (stuck.blob, stuck.clone())).collect::<BTreeMap<_, _>>().into_values().collect()
    }
}

/// Returns the notice about a shard that lacks live voters. Returns `None` if the shard has no leader, because the
/// summary already lists such a shard as not answering. Also returns `None` if the shard has one live voter and no
/// other node could become a voter. That is normal in a cluster with one metadata node, but not in a pair.
fn voter_needed(lack: &VoterLack, shape: ShardShape) -> Option<Notice> {
    let live = lack.live.filter(|live| *live > 1 || lack.has_free_node || shape == ShardShape::Pair)?;
    Some(Notice::VoterNeeded(VoterNeeded {
        shard: lack.shard,
        voters: live as u64,
        is_coming: lack.has_free_node,
        ..VoterNeeded::default()
    }))
}

#[cfg(test)]
mod tests {
    use super::{Notice, ShardId, ShardShape, VoterLack, voter_needed};

    #[test]
    fn a_shard_that_has_lost_a_voter_causes_a_notice() {
        let needed = |live, has_free_node| match voter_needed(
            &VoterLack { shard: ShardId(2), live, has_free_node },
            ShardShape::Three,
        ) {
            Some(Notice::VoterNeeded(needed)) => Some((needed.voters, needed.is_coming)),
            _ => None,
        };
        assert_eq!(needed(Some(2), false), Some((2, false)));
        assert_eq!(needed(Some(1), true), Some((1, true)));
        assert_eq!(needed(Some(1), false), None, "the cluster has one metadata node");
        assert_eq!(needed(None, true), None, "the shard has no leader");
        let alone = VoterLack { shard: ShardId(2), live: Some(1), has_free_node: false };
        assert!(voter_needed(&alone, ShardShape::Pair).is_some(), "the standing learner is missing");
    }
}
