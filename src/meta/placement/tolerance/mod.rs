//! Answers the question "what may fail?" for the whole cluster. An object needs its fragments, its metadata and the
//! cluster key, so the weakest of the three decides.
//!
//! An example: six disks hold 4+2 and three metadata voters. Any two may fail without a loss, because four fragments
//! and one member remain. But only one may fail without a pause, because the voters need their majority.
//!
//! # Invariants
//! Each number holds for the worst choice of failures, and some choice of one more failure breaks it (L5 in
//! docs/internals/invariants.md). The seconds of an election do not count as a pause.

mod advice;
mod search;

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::planted::Bug;
use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, FragmentSet, GroupCount, NodeId};

pub use self::advice::{Part, Remedy};
use self::search::fewest_to_cover;
use crate::choose::PlacementTable;
use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup};

/// Where everything is that an object needs, and which of it works now.
pub struct Layout {
    pub table: PlacementTable,
    /// The published blobs.
    pub counts: Vec<GroupCount>,
    pub readable: BTreeSet<DiskId>,
    pub writable: BTreeSet<DiskId>,
    /// The members of each shard, with the root shard.
    pub shards: Vec<Vec<ShardMember>>,
    pub key: KeyCopies,
    /// The gateways that run.
    pub gateways: BTreeSet<NodeId>,
    /// Whether the cluster has a format in which the metadata can have two or five copies.
    pub allows_more_copies: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ShardMember {
    pub home: MemberHome,
    pub is_voter: bool,
    /// Whether the member runs and has the acknowledged writes.
    pub is_copy: bool,
    /// Whether the member can store a new write.
    pub takes_writes: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MemberHome {
    /// A data disk of `cairn server`.
    Disk(DiskId),
    /// A metadata node. Its device counts as a disk.
    Node { node: NodeId, zone: String },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KeyCopies {
    OnDisks(BTreeSet<DiskId>),
    /// The operator keeps the key, and Cairn cannot know how safely.
    Elsewhere,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tolerance {
    pub without_loss: Margin,
    /// Never more than `without_loss`.
    pub without_pause: Margin,
}

/// A number of failures that the cluster survives, and the reason why it is not higher.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Margin {
    pub count: u8,
    /// If several parts are equally weak, the first in the order of [`Part`].
    pub weakest: Part,
    pub remedy: Remedy,
}

/// Returns how many more disks, nodes or zones may fail. Returns `None` if the cluster has no placement groups yet.
pub fn tolerance(layout: &Layout, kind: FailureDomain) -> Option<Tolerance> {
    let failures = Failures { layout, map: layout.table.map(), kind };
    let shards: BTreeSet<&[ShardMember]> =
        layout.shards.iter().map(Vec::as_slice).filter(|_| !Bug::MetadataNotCounted.is_planted()).collect();
    let fragments = weakest(failures.endangered().map(|(group, missing)| failures.of_fragments(group, missing)))?;
    let copies = shards.iter().map(|members| failures.of_copies(members));
    let without_loss = weakest([fragments].into_iter().chain(copies).chain(failures.of_key()))?;
    let majorities = shards.iter().map(|members| failures.of_majority(members));
    let mut without_pause = weakest([without_loss].into_iter().chain(majorities).chain(failures.of_gateways()))?;
    for pool in failures.map.pools() {
        without_pause = failures.of_uploads(pool.class, without_pause.count).unwrap_or(without_pause);
    }
    Some(Tolerance { without_loss, without_pause })
}

/// Returns the first of the lowest margins.
fn weakest(margins: impl Iterator<Item = Margin>) -> Option<Margin> {
    margins.min_by_key(|margin| margin.count)
}

/// Something that fails as a whole. Nodes without a zone count as one zone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Unit<'a> {
    Disk(DiskId),
    Node(NodeId),
    Zone(&'a str),
}

/// The failures of one kind of unit.
struct Failures<'a> {
    layout: &'a Layout,
    map: &'a ClusterMap,
    kind: FailureDomain,
}

impl<'a> Failures<'a> {
    /// Returns the groups that have blobs, each with the fragments that these lack, and the groups for new blobs. A
    /// fallback group counts only while it has a blob.
    fn endangered(&self) -> impl Iterator<Item = (&'a PlacementGroup, FragmentSet)> {
        let counts = self.layout.counts.iter().filter(|count| count.blobs > 0);
        let stored = counts.filter_map(|count| Some((self.map.group(count.group)?, count.missing)));
        self.layout.table.preferred_groups().map(|group| (group, FragmentSet::EMPTY)).chain(stored)
    }

    fn of_fragments(&self, group: &PlacementGroup, missing: FragmentSet) -> Margin {
        let lost = self.map.lost_places(group, &|disk| !self.layout.readable.contains(&disk)).union(missing);
        // A place that is being filled needs its former disks too.
        let mut places: BTreeMap<Unit<'_>, u32> = BTreeMap::new();
        for index in group.geometry.indexes().filter(|index| !lost.contains(*index)) {
            for disk in group.holders(index, group.epoch) {
                *places.entry(self.unit_of(disk)).or_default() |= 1 << index.get();
            }
        }
        let fatal = (group.geometry.parity() + 1).saturating_sub(lost.count());
        Margin {
            count: fewest_to_cover(places.into_values().collect(), fatal.into()).saturating_sub(1),
            weakest: Part::Fragments { class: group.class, geometry: group.geometry },
            remedy: advice::for_fragments(self.map, group, lost, self.kind),
        }
    }

    fn of_copies(&self, members: &'a [ShardMember]) -> Margin {
        let copies: Vec<&ShardMember> = members.iter().filter(|member| member.is_copy).collect();
        Margin {
            count: self.fewest_with(&copies, copies.len()).saturating_sub(1),
            weakest: Part::Metadata { copies: copies.len() },
            remedy: advice::for_metadata(members, self.kind, self.layout.allows_more_copies),
        }
    }

    fn of_majority(&self, members: &'a [ShardMember]) -> Margin {
        let voters = members.iter().filter(|member| member.is_voter).count();
        let working: Vec<_> = members.iter().filter(|member| member.is_voter && member.takes_writes).collect();
        Margin {
            count: self.fewest_with(&working, working.len().saturating_sub(voters / 2)).saturating_sub(1),
            weakest: Part::Majority { working: working.len(), voters },
            remedy: advice::for_metadata(members, self.kind, self.layout.allows_more_copies),
        }
    }

    /// Returns the fewest units that hold `needed` of these members.
    fn fewest_with(&self, members: &[&'a ShardMember], needed: usize) -> u8 {
        let mut held: BTreeMap<Unit<'_>, u32> = BTreeMap::new();
        for (member, number) in members.iter().zip(0..u32::BITS) {
            let unit = match &member.home {
                MemberHome::Disk(disk) => self.unit_of(*disk),
                MemberHome::Node { zone, .. } if self.kind == FailureDomain::Zone => Unit::Zone(zone),
                MemberHome::Node { node, .. } => Unit::Node(*node),
            };
            *held.entry(unit).or_default() |= 1 << number;
        }
        fewest_to_cover(held.into_values().collect(), needed)
    }

    fn of_key(&self) -> Option<Margin> {
        let KeyCopies::OnDisks(disks) = &self.layout.key else { return None };
        let copies = disks & &self.layout.readable;
        let units: BTreeSet<Unit<'_>> = copies.iter().map(|disk| self.unit_of(*disk)).collect();
        let weakest = Part::ClusterKey { copies: copies.len() };
        Some(Margin { count: all_but_one(units.len()), weakest, remedy: Remedy::CopyKey })
    }

    /// Gateways have neither a disk nor a zone, so they count only as nodes.
    fn of_gateways(&self) -> Option<Margin> {
        let running = self.layout.gateways.len();
        let weakest = Part::Gateways { running };
        let margin = Margin { count: all_but_one(running), weakest, remedy: Remedy::AddGateway };
        (self.kind == FailureDomain::Node).then_some(margin)
    }

    /// Returns the margin of uploads to the pool of `class`, if it is below `bound`. A shard has at most five voters,
    /// so `bound` is at most 2, and the search is short.
    fn of_uploads(&self, class: StorageClass, bound: u8) -> Option<Margin> {
        let fatal = (1..=bound).find(|failures| self.can_stop_uploads(class, &[], *failures))?;
        Some(Margin { count: fatal - 1, weakest: Part::Uploads { class }, remedy: Remedy::AddWritableDisks })
    }

    /// Returns whether the failure of `failed` and of `more` further units can leave no group for an upload. One of the
    /// further units must then be in the group that an upload would choose now.
    fn can_stop_uploads(&self, class: StorageClass, failed: &[Unit<'a>], more: u8) -> bool {
        let is_up = |disk| self.layout.writable.contains(&disk) && !failed.contains(&self.unit_of(disk));
        let Some(choice) = self.layout.table.choose(class, &is_up, &|_| 0, 0, &[]) else { return true };
        let Some(more) = more.checked_sub(1) else { return false };
        let mut units = choice.group.disks.iter().filter(|disk| is_up(**disk)).map(|disk| self.unit_of(*disk));
        units.any(|unit| self.can_stop_uploads(class, &[failed, &[unit]].concat(), more))
    }

    fn unit_of(&self, disk: DiskId) -> Unit<'a> {
        match (self.kind, self.map.node_of(disk)) {
            (FailureDomain::Node, Some(node)) => Unit::Node(node.id),
            (FailureDomain::Zone, Some(node)) => Unit::Zone(&node.zone),
            (FailureDomain::Disk, _) | (_, None) => Unit::Disk(disk),
        }
    }
}

fn all_but_one(count: usize) -> u8 {
    u8::try_from(count.saturating_sub(1)).unwrap_or(u8::MAX)
}
