//! The disks that take writes, with their failure domains and zones. Disks, domains and zones are each numbered from 0.

use cairn_types::{DiskId, NodeId};

use crate::cluster_map::{ClusterMap, FailureDomain, MappedDisk};

/// Index of a disk, a domain or a zone within a [`Topology`].
pub(crate) type Index = usize;

/// A disk that takes writes.
pub(crate) struct Slot {
    pub(crate) id: DiskId,
    pub(crate) domain: Index,
    pub(crate) zone: Index,
    /// The disk's capacity in bytes, at least 1.
    pub(crate) weight: u64,
}

/// The part of a cluster map that matters for building groups.
pub(crate) struct Topology {
    /// Ordered by disk id.
    pub(crate) slots: Vec<Slot>,
    /// The disks of each domain, by their indexes in `slots`.
    pub(crate) domains: Vec<Vec<Index>>,
    pub(crate) zone_count: usize,
    pub(crate) weight_max: u64,
}

impl Topology {
    /// Describes the disks with `label`.
    pub(crate) fn new(map: &ClusterMap, label: &str, domain: FailureDomain) -> Self {
        Self::of_disks(map, map.disks.iter().filter(|disk| disk.label == label).collect(), domain)
    }

    /// Describes a single node, whose disks are the failure domains.
    pub(crate) fn of_node(map: &ClusterMap, label: &str, node: NodeId) -> Self {
        let disks = map.disks.iter().filter(|disk| disk.node == node && disk.label == label);
        Self::of_disks(map, disks.collect(), FailureDomain::Disk)
    }

    fn of_disks(map: &ClusterMap, mut disks: Vec<&MappedDisk>, domain: FailureDomain) -> Self {
        disks.retain(|disk| map.takes_writes(disk.id));
        let zone_of = |disk: &MappedDisk| map.node(disk.node).map_or("", |node| node.zone.as_str());
        let zones = distinct(disks.iter().map(|disk| zone_of(disk)));
        let domain_of = |disk: &MappedDisk| match domain {
            FailureDomain::Disk => disk.id.0,
            FailureDomain::Node => disk.node.0,
            FailureDomain::Zone => index_in(&zones, &zone_of(disk)) as u64,
        };
        let names = distinct(disks.iter().map(|disk| domain_of(disk)));
        let slot = |disk: &&MappedDisk| Slot {
            id: disk.id,
            domain: index_in(&names, &domain_of(disk)),
            zone: index_in(&zones, &zone_of(disk)),
            weight: disk.capacity_bytes.max(1),
        };
        let slots: Vec<Slot> = disks.iter().map(slot).collect();
        let mut domains = vec![Vec::new(); names.len()];
        slots.iter().enumerate().for_each(|(index, slot)| domains[slot.domain].push(index));
        let weight_max = slots.iter().map(|slot| slot.weight).max().unwrap_or(1);
        Self { slots, domains, zone_count: zones.len(), weight_max }
    }

    /// Returns the index of a disk, or `None` if the disk takes no writes.
    pub(crate) fn index_of(&self, id: DiskId) -> Option<Index> {
        self.slots.binary_search_by_key(&id, |slot| slot.id).ok()
    }

    /// Returns the largest number of disks in `set` that share a zone. Lower is better, because a zone failure then
    /// affects fewer fragments of a blob.
    pub(crate) fn crowding(&self, set: &[Index]) -> usize {
        let mut counts = vec![0; self.zone_count];
        set.iter().for_each(|index| counts[self.slots[*index].zone] += 1);
        counts.into_iter().max().unwrap_or(0)
    }

    /// Returns the least [`Self::crowding`] that a group with this many fragments can have.
    pub(crate) fn crowding_min(&self, fragments: usize) -> usize {
        let mut domains = vec![Vec::new(); self.zone_count];
        for slot in &self.slots {
            domains[slot.zone].push(slot.domain);
        }
        let sizes: Vec<usize> = domains.into_iter().map(|list| distinct(list.into_iter()).len()).collect();
        // Tests whether the group fits if each zone gets at most `limit` fragments, and each domain at most one.
        let holds = |limit: &usize| sizes.iter().map(|size| size.min(limit)).sum::<usize>() >= fragments;
        (1..fragments).find(holds).unwrap_or(fragments)
    }

    /// Counts the domains that have a disk outside `zone`.
    pub(crate) fn domains_outside(&self, zone: Index) -> usize {
        let outside = |disks: &&Vec<Index>| disks.iter().any(|index| self.slots[*index].zone != zone);
        self.domains.iter().filter(outside).count()
    }
}

/// Returns the values sorted and without duplicates.
pub(crate) fn distinct<T: Ord>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut values: Vec<T> = values.collect();
    values.sort_unstable();
    values.dedup();
    values
}

fn index_in<T: Ord>(sorted: &[T], value: &T) -> Index {
    sorted.binary_search(value).expect("the list was made of all values")
}
