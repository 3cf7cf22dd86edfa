//! Builds the placement groups of one geometry.
//!
//! A new group is put together disk by disk. Each time, the candidates are the disks in failure domains that the group
//! does not use yet. The best candidate is chosen by these criteria, in this order:
//!
//! 1. its zone has the fewest disks in the group;
//! 2. it is in the fewest new groups relative to its capacity;
//! 3. it shares the fewest new groups with the disks already chosen. So each disk shares groups with many others, and
//!    all of them help to rebuild it when it dies;
//! 4. a pseudorandom number.
//!
//! Spreading over zones has priority over balancing by capacity. As a result, a small zone may fill up early, but an
//! operator will notice that. The alternative is worse: one zone could hold so many fragments of a blob that the zone's
//! failure makes the blob unreadable.

use std::collections::BTreeSet;

use cairn_types::{DiskId, Geometry};

use crate::combinations::Combinations;
use crate::limits::{GROUPS_PER_DISK, GROUPS_PER_GEOMETRY_MAX, SMALLER_GROUPS_MIN, SMALLER_GROUPS_PER_DISK};
use crate::topology::{Index, Topology};

/// The purpose of a geometry. It determines how many groups are built.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum GeometryRole {
    /// The geometry for new blobs.
    Target,
    /// A geometry that takes writes only while the target geometry needs more domains than are up.
    Smaller,
}

/// Collects the existing groups of one geometry ([`Self::add_existing`]), then builds the missing ones
/// ([`Self::build`]).
pub(crate) struct GroupBuilder<'a> {
    topology: &'a Topology,
    geometry: Geometry,
    role: GeometryRole,
    /// Suppose that a group is spread over the zones as evenly as possible. This is the largest number of its disks in
    /// one zone (see [`Topology::crowding`]). For example, 2 for six disks in three equal zones. `loads`, `data_loads`
    /// and `shared` count only groups with this best spread, because the other groups get blobs only while zones are
    /// down.
    crowding_min: usize,
    /// For each disk, the number of new groups it is in. Existing groups are ignored, because the planner balances them
    /// separately, by moving their places to other disks. The new groups must therefore be balanced on their own.
    loads: Vec<u64>,
    /// For each disk, the number of new groups in which it holds data and not parity.
    data_loads: Vec<u64>,
    /// For each pair of disks, the number of new groups that have both: one row per disk.
    shared: Vec<u32>,
    /// The combinations of failure domains for which a group exists.
    covered: BTreeSet<Vec<Index>>,
    /// Number of groups, existing and new.
    count: u64,
    /// The new groups.
    made: Vec<Vec<DiskId>>,
}

impl<'a> GroupBuilder<'a> {
    pub(crate) fn new(topology: &'a Topology, geometry: Geometry, role: GeometryRole) -> Self {
        let disks = topology.slots.len();
        Self {
            topology,
            geometry,
            role,
            crowding_min: topology.crowding_min(usize::from(geometry.fragments())),
            loads: vec![0; disks],
            data_loads: vec![0; disks],
            shared: vec![0; disks * disks],
            covered: BTreeSet::new(),
            count: 0,
            made: Vec::new(),
        }
    }

    /// Counts an existing group. A group with a disk that takes no writes counts as well: the planner will replace that
    /// disk.
    pub(crate) fn add_existing(&mut self, disks: &[DiskId]) {
        self.count += 1;
        if let Some(set) = disks.iter().map(|disk| self.topology.index_of(*disk)).collect::<Option<Vec<_>>>() {
            self.cover(&set);
        }
    }

    /// Builds the groups that are still missing, and returns the disks of each.
    pub(crate) fn build(mut self) -> Vec<Vec<DiskId>> {
        let fragments = usize::from(self.geometry.fragments());
        if self.topology.domains.len() < fragments {
            return Vec::new();
        }
        let wanted = self.wanted(fragments);
        if self.role == GeometryRole::Smaller {
            self.cover_all_domain_sets(fragments, wanted);
        }
        while self.count < wanted {
            let without = self.zone_to_avoid(fragments);
            let topology = self.topology;
            let set = self.choose_disks(fragments, |index| Some(topology.slots[index].zone) != without);
            self.add_group(set);
        }
        self.made
    }

    /// Returns a zone that the next group leaves out, if any.
    ///
    /// Groups that are spread evenly over all zones lose a disk whenever any zone fails. So some groups of the smaller
    /// geometries avoid one zone, each zone in turn. This is possible only if the other zones have enough domains.
    fn zone_to_avoid(&self, fragments: usize) -> Option<Index> {
        let zone = (self.count % (self.topology.zone_count as u64 + 1)) as Index;
        let enough = self.topology.domains_outside(zone) >= fragments;
        (self.role == GeometryRole::Smaller && enough && zone < self.topology.zone_count).then_some(zone)
    }

    /// Builds a group for each combination of domains that lacks one. Does nothing if there are too many combinations.
    /// Stops when `wanted` groups exist. Some combinations may then still lack a group, because several existing groups
    /// share one combination. The planner later moves places of those groups to the combinations that lack one.
    fn cover_all_domain_sets(&mut self, fragments: usize, wanted: u64) {
        let domains = self.topology.domains.len();
        if Combinations::count_of(domains, fragments) > SMALLER_GROUPS_MIN {
            return;
        }
        for domain_set in Combinations::new(domains, fragments) {
            if !self.covered.contains(&domain_set) && self.count < wanted {
                let topology = self.topology;
                let set = self
                    .choose_disks(fragments, |index| domain_set.binary_search(&topology.slots[index].domain).is_ok());
                self.add_group(set);
            }
        }
    }

    /// Returns how many groups there should be.
    fn wanted(&self, fragments: usize) -> u64 {
        let disks = self.topology.slots.len() as u64;
        let groups = |per_disk: u64| (per_disk * disks).div_ceil(fragments as u64);
        let wanted = match self.role {
            GeometryRole::Target => groups(GROUPS_PER_DISK),
            GeometryRole::Smaller => {
                let domain_sets = Combinations::count_of(self.topology.domains.len(), fragments);
                groups(SMALLER_GROUPS_PER_DISK).max(domain_sets.min(SMALLER_GROUPS_MIN))
            }
        };
        wanted.min(GROUPS_PER_GEOMETRY_MAX)
    }

    /// Chooses one disk in each of `fragments` domains, among the disks that are `allowed`. The module comment lists
    /// the criteria.
    fn choose_disks(&self, fragments: usize, allowed: impl Fn(Index) -> bool) -> Vec<Index> {
        let disks = self.topology.slots.len();
        let mut set: Vec<Index> = Vec::with_capacity(fragments);
        let mut taken = vec![false; self.topology.domains.len()];
        let mut in_zone = vec![0; self.topology.zone_count];
        // For each disk, how often it shares a new group with the disks in `set` (criterion 3).
        let mut beside = vec![0; disks];
        while set.len() < fragments {
            let free = (0..disks).filter(|index| !taken[self.topology.slots[*index].domain] && allowed(*index));
            let rank = |index: &Index| {
                let slot = &self.topology.slots[*index];
                let load = self.relative_load(*index, self.loads[*index] + 1);
                (in_zone[slot.zone], load, beside[*index], self.chance(*index))
            };
            let best = free.min_by_key(rank).expect("there are at least as many free domains as fragments");
            taken[self.topology.slots[best].domain] = true;
            in_zone[self.topology.slots[best].zone] += 1;
            let row = &self.shared[best * disks..(best + 1) * disks];
            beside.iter_mut().zip(row).for_each(|(sum, shared)| *sum += shared);
            set.push(best);
        }
        set
    }

    /// Adds a group of the disks in `set`. The data fragments go to those disks that have the fewest data places so
    /// far; the other disks get parity. This spreads reads over all disks.
    fn add_group(&mut self, mut set: Vec<Index>) {
        set.sort_by_key(|index| (self.relative_load(*index, self.data_loads[*index]), self.chance(*index)));
        self.made.push(set.iter().map(|index| self.topology.slots[*index].id).collect());
        self.count_group(&set);
    }

    fn count_group(&mut self, set: &[Index]) {
        self.count += 1;
        self.cover(set);
        if self.topology.crowding(set) > self.crowding_min {
            return;
        }
        let disks = self.topology.slots.len();
        for (fragment, index) in set.iter().enumerate() {
            self.loads[*index] += 1;
            self.data_loads[*index] += u64::from(fragment < usize::from(self.geometry.data()));
            set.iter().for_each(|other| self.shared[index * disks + other] += 1);
        }
    }

    /// Records that a group exists for the combination of domains that these disks are in.
    fn cover(&mut self, set: &[Index]) {
        let mut domains: Vec<Index> = set.iter().map(|index| self.topology.slots[*index].domain).collect();
        domains.sort_unstable();
        self.covered.insert(domains);
    }

    /// Returns `load` weighted by capacity: on a disk half the size of the largest disk, the load counts double.
    fn relative_load(&self, index: Index, load: u64) -> u64 {
        let scaled = u128::from(load) * u128::from(self.topology.weight_max);
        u64::try_from(scaled / u128::from(self.topology.slots[index].weight)).unwrap_or(u64::MAX >> 8)
    }

    /// Returns a pseudorandom number that depends only on the disk and the group being built, so every machine builds
    /// the same groups.
    fn chance(&self, index: Index) -> u64 {
        let seed = self.count << 32 | u64::from(self.geometry.data()) << 8 | u64::from(self.geometry.parity());
        mix(mix(seed) ^ self.topology.slots[index].id.0)
    }
}

/// Scrambles `bits` with the mixing function of SplitMix64.
pub(crate) const fn mix(mut bits: u64) -> u64 {
    bits = bits.wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
