//! The planner's view of the disks: their failure domains, the bytes assigned to them, and their remaining capacity.
//!
//! The bytes assigned to a disk are estimated from the map and the number of blobs in each group. A disk also reports
//! its used bytes, but that number would be misleading: for a while, it includes garbage and old copies of moved
//! fragments. The planner would then keep moving data off a disk that only looks full.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::{DiskId, FragmentIndex, GroupCount, GroupId, NodeId};

use super::DiskLoad;
use crate::cluster_map::{ClusterMap, FailureDomain, MappedDisk, PlacementGroup};
use crate::limits::FILLED_MAX;
use crate::places::PlaceMove;
use crate::topology::{Topology, distinct};

/// A disk and the bytes assigned to it, according to the map and the moves planned so far.
pub(super) struct PlannedDisk {
    pub(super) id: DiskId,
    pub(super) node: NodeId,
    pub(super) label: String,
    /// Index of the node's zone in the sorted list of all zones.
    zone: usize,
    /// In bytes.
    pub(super) capacity: f64,
    /// Bytes that belong on the disk.
    assigned: f64,
    /// Estimated bytes to write for the places that the disk is still filling.
    work: f64,
    is_gone: bool,
    /// Whether there is a current report about the disk.
    pub(super) answers: bool,
    /// The disk answers and is active.
    pub(super) is_in_use: bool,
    /// The disk is in use and takes writes now.
    pub(super) takes_writes: bool,
}

impl PlannedDisk {
    /// Returns the disk's fill level once it holds all of its assigned bytes: 0 is empty and 1 is full.
    pub(super) fn level(&self) -> f64 {
        self.assigned / self.capacity
    }

    /// Returns the disk's pending work plus `more`, as a fraction of its capacity.
    pub(super) fn relative_work(&self, more: f64) -> f64 {
        (self.work + more) / self.capacity
    }

    pub(super) fn has_room(&self, bytes: f64) -> bool {
        self.takes_writes && self.assigned + bytes <= self.capacity * FILLED_MAX
    }

    /// Returns how many more bytes may be assigned to the disk.
    pub(super) fn room(&self) -> f64 {
        if self.takes_writes { (self.capacity * FILLED_MAX - self.assigned).max(0.0) } else { 0.0 }
    }

    /// Returns a number that identifies the disk itself, its node or its zone, depending on `kind`.
    pub(super) fn domain(&self, kind: FailureDomain) -> u64 {
        match kind {
            FailureDomain::Disk => self.id.0,
            FailureDomain::Node => self.node.0,
            FailureDomain::Zone => self.zone as u64,
        }
    }
}

pub(super) struct Disks {
    /// Ordered by id.
    all: Vec<PlannedDisk>,
    /// Estimated bytes of one place of each group.
    place_bytes: BTreeMap<GroupId, f64>,
    /// A fixed number of bytes that is added to the work of filling each place. Without it, an empty place would count
    /// as no work, and one disk could get all empty places.
    least_work: f64,
    /// The groups whose places have a negligible effect on the fill level of their disks.
    light: BTreeSet<GroupId>,
    /// The groups that lie on one node, although their pool spreads new blobs over several.
    on_one_node: BTreeSet<GroupId>,
    /// For each group, the number of fragments in the most crowded zone, if the group is spread as evenly as possible.
    zone_shares: BTreeMap<GroupId, usize>,
}

impl Disks {
    pub(super) fn new(map: &ClusterMap, loads: &BTreeMap<DiskId, DiskLoad>, counts: &[GroupCount]) -> Self {
        let zone_of = |disk: &MappedDisk| map.node(disk.node).map_or("", |node| node.zone.as_str());
        let zones = distinct(map.disks.iter().map(zone_of));
        let planned = |disk: &MappedDisk| {
            let load = loads.get(&disk.id);
            let is_in_use = load.is_some() && map.takes_writes(disk.id);
            PlannedDisk {
                id: disk.id,
                node: disk.node,
                label: disk.label.clone(),
                zone: zones.binary_search(&zone_of(disk)).expect("the list has all zones"),
                capacity: load.map_or(disk.capacity_bytes, |load| load.capacity_bytes).max(1) as f64,
                assigned: 0.0,
                work: 0.0,
                is_gone: map.is_gone(disk.id),
                answers: load.is_some(),
                is_in_use,
                takes_writes: is_in_use && load.is_some_and(|load| load.takes_writes),
            }
        };
        let all = map.disks.iter().map(planned).collect();
        let place_bytes = place_bytes(map, loads, counts);
        let mean = place_bytes.values().sum::<f64>() / place_bytes.len().max(1) as f64;
        let least_work = (mean / 100.0).max(1.0);
        let is_on_one_node = |group: &&PlacementGroup| {
            group.domain == FailureDomain::Disk && map.target_of(group).domain > FailureDomain::Disk
        };
        let mut disks = Self {
            all,
            place_bytes,
            least_work,
            light: BTreeSet::new(),
            on_one_node: map.groups.iter().filter(is_on_one_node).map(|group| group.id).collect(),
            zone_shares: zone_shares(map),
        };
        map.groups.iter().for_each(|group| disks.assign_group(group));
        for label in distinct(map.groups.iter().map(|group| &group.label)) {
            let own = || disks.all.iter().filter(|disk| disk.label == *label);
            let light_bytes = own().map(|disk| disk.assigned).sum::<f64>() / own().count().max(1) as f64 / 1000.0;
            let groups = map.groups.iter().filter(|group| group.label == *label).map(|group| group.id);
            disks.light.extend(groups.filter(|group| disks.place_bytes[group] <= light_bytes));
        }
        disks
    }

    fn assign_group(&mut self, group: &PlacementGroup) {
        let (bytes, work) = (self.bytes_of(group.id), self.work_of(group.id));
        for (index, disk) in group.geometry.indexes().zip(&group.disks) {
            let is_filling = group.filling_of(index).is_some();
            if let Some(disk) = self.get_mut(*disk) {
                disk.assigned += bytes;
                disk.work += if is_filling { work } else { 0.0 };
            }
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &PlannedDisk> {
        self.all.iter()
    }

    pub(super) fn get(&self, id: DiskId) -> Option<&PlannedDisk> {
        self.all.binary_search_by_key(&id, |disk| disk.id).ok().map(|index| &self.all[index])
    }

    fn get_mut(&mut self, id: DiskId) -> Option<&mut PlannedDisk> {
        self.all.binary_search_by_key(&id, |disk| disk.id).ok().map(|index| &mut self.all[index])
    }

    /// Returns the estimated bytes of one place of the group.
    pub(super) fn bytes_of(&self, group: GroupId) -> f64 {
        self.place_bytes.get(&group).copied().unwrap_or(0.0)
    }

    /// Returns whether the group has so few blobs that moving one of its places hardly changes how full a disk is.
    pub(super) fn is_light(&self, group: GroupId) -> bool {
        self.light.contains(&group)
    }

    /// Returns the work of filling one place of the group, in bytes.
    pub(super) fn work_of(&self, group: GroupId) -> f64 {
        self.bytes_of(group) + self.least_work
    }

    /// Records a planned move: updates the load of the disk `from` and of the disk that receives the place.
    pub(super) fn note(&mut self, from: DiskId, planned: PlaceMove) {
        let (bytes, work) = (self.bytes_of(planned.group), self.work_of(planned.group));
        if let Some(disk) = self.get_mut(from) {
            disk.assigned -= bytes;
        }
        if let Some(disk) = self.get_mut(planned.to) {
            disk.assigned += bytes;
            disk.work += work;
        }
    }

    /// Returns whether some zone has more fragments of the group than the most even spread would put there.
    pub(super) fn is_crowded(&self, group: &PlacementGroup) -> bool {
        let zones: Vec<usize> = group.disks.iter().filter_map(|disk| Some(self.get(*disk)?.zone)).collect();
        let in_zone = |zone: &usize| zones.iter().filter(|other| *other == zone).count();
        zones.iter().any(|zone| in_zone(zone) > self.zone_share(group))
    }

    fn zone_share(&self, group: &PlacementGroup) -> usize {
        self.zone_shares.get(&group.id).copied().unwrap_or(1)
    }

    /// Returns the failure domains and zones of all places of the group except `index`.
    pub(super) fn neighbours(&self, group: &PlacementGroup, index: FragmentIndex) -> Neighbours {
        let others = || group.geometry.indexes().zip(&group.disks).filter(|(other, _)| *other != index);
        let present: Vec<&PlannedDisk> = others().filter_map(|(_, disk)| self.get(*disk)).collect();
        let former = others().filter_map(|(other, _)| group.filling_of(other)).flat_map(|filling| &filling.former);
        let former = former.filter_map(|disk| self.get(*disk)).filter(|disk| !disk.is_gone);
        let is_on_one_node = self.on_one_node.contains(&group.id);
        let present_disk = self.get(group.disks[usize::from(index.get())]);
        Neighbours {
            kind: group.domain,
            label: group.label.clone(),
            node: present_disk.map(|disk| disk.node).filter(|_| is_on_one_node),
            present: present.iter().map(|disk| disk.domain(group.domain)).collect(),
            former: former.map(|disk| disk.domain(group.domain)).collect(),
            zones: present.iter().map(|disk| disk.zone).collect(),
            zone_share: self.zone_share(group),
        }
    }
}

/// The locations of a group's other places. They determine which disks may take over a given place.
pub(super) struct Neighbours {
    kind: FailureDomain,
    label: String,
    /// Some groups have all their disks on one node, so that they can take blobs while the other nodes are down. For
    /// such a group, this is the node that it must stay on. `None` for other groups, and in a cluster of one node.
    node: Option<NodeId>,
    /// Failure domains of the disks that have the other places.
    present: Vec<u64>,
    /// Failure domains of the former disks of the other places. These disks still keep copies.
    former: Vec<u64>,
    zones: Vec<usize>,
    /// The number of fragments in the most crowded zone, if this group is spread as evenly as possible. For example, 2
    /// for six fragments in three equal zones.
    zone_share: usize,
}

impl Neighbours {
    /// Returns whether `disk` may take the place now.
    pub(super) fn allow(&self, disk: &PlannedDisk) -> bool {
        !self.exclude(disk) && !self.delay(disk)
    }

    /// Returns whether `disk` is ruled out: it has another label, its failure domain holds another place of the group,
    /// or the group must stay on one node and `disk` is on another.
    pub(super) fn exclude(&self, disk: &PlannedDisk) -> bool {
        disk.label != self.label
            || self.present.contains(&disk.domain(self.kind))
            || self.node.is_some_and(|node| node != disk.node)
    }

    /// Returns whether `disk` has to wait before it may take the place. It has to wait while its failure domain
    /// contains a former disk of another place. The fragments on that former disk are still needed, so the domain would
    /// hold two fragments of the same blob.
    pub(super) fn delay(&self, disk: &PlannedDisk) -> bool {
        self.former.contains(&disk.domain(self.kind))
    }

    /// Returns the number of fragments by which the zone of `disk` would exceed `zone_share` if `disk` held the place.
    /// 0 means that the zone would not be overcrowded.
    pub(super) fn crowding(&self, disk: &PlannedDisk) -> usize {
        let in_zone = self.zones.iter().filter(|zone| **zone == disk.zone).count() + 1;
        in_zone.saturating_sub(self.zone_share)
    }
}

/// Estimates the bytes of one place of each group. With `k` data fragments, a fragment is `1/k` of its blob. All blobs
/// on the disks of one label are assumed to have the same size. That size is chosen so that the total of all places
/// equals the used bytes in the disks' reports.
fn place_bytes(map: &ClusterMap, loads: &BTreeMap<DiskId, DiskLoad>, counts: &[GroupCount]) -> BTreeMap<GroupId, f64> {
    let mut sizes: BTreeMap<GroupId, f64> = map.groups.iter().map(|group| (group.id, 0.0)).collect();
    for count in counts {
        if let (Some(size), Some(group)) = (sizes.get_mut(&count.group), map.group(count.group)) {
            *size += count.blobs as f64 / f64::from(group.geometry.data());
        }
    }
    // Returns the bytes of a blob, judged by the disks that are `wanted` and have reported.
    let scale_on = |wanted: &dyn Fn(DiskId) -> bool| {
        let copies = |group| holders(group).filter(|disk| loads.contains_key(disk) && wanted(*disk)).count() as f64;
        let total: f64 = map.groups.iter().map(|group| copies(group) * sizes[&group.id]).sum();
        let used: f64 = loads.iter().filter(|(disk, _)| wanted(**disk)).map(|(_, load)| load.used_bytes as f64).sum();
        (total > 0.0).then(|| used / total)
    };
    let mut scales = BTreeMap::new();
    let bytes = map.groups.iter().map(|group| {
        let scale = || scale_on(&|disk| !map.is_foreign(group, disk)).or_else(|| scale_on(&|_| true)).unwrap_or(0.0);
        (group.id, sizes[&group.id] * *scales.entry(&group.label).or_insert_with(scale))
    });
    bytes.collect()
}

/// Lists the disks with a copy of one of the group's places. For a place that is being filled, these are the former
/// disks, and not the new disk.
fn holders(group: &PlacementGroup) -> impl Iterator<Item = DiskId> {
    let whole = group.geometry.indexes().zip(&group.disks).filter(|(index, _)| group.filling_of(*index).is_none());
    let former = group.filling.iter().flat_map(|filling| &filling.former);
    whole.map(|(_, disk)| disk).chain(former).copied()
}

fn zone_shares(map: &ClusterMap) -> BTreeMap<GroupId, usize> {
    let mut known = BTreeMap::new();
    let shares = map.groups.iter().map(|group| {
        let fragments = usize::from(group.geometry.fragments());
        let share = || Topology::new(map, &group.label, group.domain).crowding_min(fragments);
        (group.id, *known.entry((&group.label, group.domain, fragments)).or_insert_with(share))
    });
    shares.collect()
}
