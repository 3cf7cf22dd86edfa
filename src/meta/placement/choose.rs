//! Chooses the placement group for a new blob.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, FragmentIndex, FragmentSet, Geometry, GroupId};

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup};
use crate::group_builder::mix;
use crate::limits::RANDOM_TRIES;
use crate::pool::Pool;

/// A cluster map whose groups are sorted by preference. The table is created once per version of the map. After that,
/// most choices need to look at only a few groups.
pub struct PlacementTable {
    map: Arc<ClusterMap>,
    pools: BTreeMap<StorageClass, PoolTable>,
}

struct PoolTable {
    /// The usable groups, best tier first. The target geometry comes before smaller ones. Within a geometry, groups
    /// with a better spread over zones come first.
    tiers: Vec<Tier>,
    /// The groups of the target geometry that have two disks in one failure domain, because a disk was moved.
    last_resort: Tier,
}

/// Groups that are equally good: same geometry, same spread over zones.
struct Tier {
    geometry: Geometry,
    groups: Vec<Candidate>,
}

struct Candidate {
    /// Index of the group in the map.
    index: usize,
    /// Bit `i` is set if the map allows fragment `i` to be written.
    writable: u32,
}

/// Where to write a blob.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlacementChoice<'a> {
    /// The blob takes the geometry of this group.
    pub group: &'a PlacementGroup,
    /// Fragments that cannot be written now. The remaining fragments are enough to reach the write floor.
    pub missing: Vec<FragmentIndex>,
}

impl PoolTable {
    /// Sorts the groups of `pool` that may take new blobs. A group qualifies if all of these hold:
    ///
    /// - it has not permanently lost more disks than it has parity fragments (see `ClusterMap::is_broken`);
    /// - it has as many parity fragments as the target geometry, and no more data fragments;
    /// - it spreads its fragments at least as widely as the target requires (over disks, nodes or zones).
    ///
    /// A cluster of two nodes also has groups on a single node. These groups come last and are used while the other
    /// node is down.
    fn new(map: &ClusterMap, pool: Pool<'_>) -> Self {
        let target = pool.target;
        let mut tiers: BTreeMap<(bool, u8, usize), Vec<Candidate>> = BTreeMap::new();
        let mut last_resort = Tier { geometry: target.geometry, groups: Vec::new() };
        for (index, group) in map.groups.iter().enumerate().filter(|(_, group)| pool.has(group)) {
            let fits = group.geometry.parity() == target.geometry.parity()
                && group.geometry.data() <= target.geometry.data()
                && group.disks.len() == usize::from(group.geometry.fragments())
                && (group.domain >= target.domain || target.needs_both_nodes());
            if !fits || map.is_broken(group) {
                continue;
            }
            let writable = bits(&group.disks, |disk| map.takes_writes(disk) && !map.is_foreign(group, disk));
            let mut candidate = Candidate { index, writable };
            if map.is_spread(group) {
                let narrower = target.geometry.data() - group.geometry.data();
                let is_on_one_node = group.domain < target.domain;
                tiers.entry((is_on_one_node, narrower, crowding(map, group))).or_default().push(candidate);
            } else if group.geometry == target.geometry {
                let closed = group.geometry.indexes().filter(|index| candidate.writable & 1 << index.get() == 0);
                let doubled = map.doubled_places(group, FailureDomain::Node, closed.collect::<FragmentSet>());
                doubled.numbers().for_each(|number| candidate.writable &= !(1 << number));
                last_resort.groups.push(candidate);
            }
        }
        let tier = |groups: Vec<Candidate>| Tier { geometry: map.groups[groups[0].index].geometry, groups };
        let tiers = tiers.into_values().map(tier).collect();
        Self { tiers, last_resort }
    }
}

impl PlacementTable {
    pub fn new(map: Arc<ClusterMap>) -> Self {
        let pools = map.pools().map(|pool| (pool.class, PoolTable::new(&map, pool))).collect();
        Self { map, pools }
    }

    pub fn map(&self) -> &Arc<ClusterMap> {
        &self.map
    }

    /// Returns the groups of all pools that take the new blobs while every disk is up.
    pub(crate) fn preferred_groups(&self) -> impl Iterator<Item = &PlacementGroup> {
        let tiers = self.pools.values().map(|pool| pool.tiers.first().unwrap_or(&pool.last_resort));
        tiers.flat_map(|tier| &tier.groups).map(|candidate| &self.map.groups[candidate.index])
    }

    /// Chooses a group for a new blob, always in the pool of `class`. The order of preference is:
    ///
    /// 1. groups of the target geometry with all disks `up`;
    /// 2. groups of a smaller geometry with all disks up, those with the most data fragments first;
    /// 3. groups of the target geometry that can still reach the write floor. The more disks are up, the better.
    ///
    /// A group with two disks in one failure domain is chosen only if the blob could not be written otherwise. Each
    /// node then gets at most one fragment. So a moved disk or a changed zone does not stop the writes of a small
    /// cluster.
    ///
    /// Among equally good groups, two are picked at random (`random` is the seed), and the one with more free space
    /// wins. `filled` returns how full a disk is, in percent. A group is as full as its fullest disk.
    ///
    /// Groups in `exclude` are never chosen: the caller has tried them already. Returns `None` if no group has enough
    /// disks up.
    pub fn choose(
        &self,
        class: StorageClass,
        up: &dyn Fn(DiskId) -> bool,
        filled: &dyn Fn(DiskId) -> u8,
        random: u64,
        exclude: &[GroupId],
    ) -> Option<PlacementChoice<'_>> {
        let search = Search { map: &self.map, up, filled, random, exclude };
        let pool = self.map.pool_of(class);
        let table = self.pools.get(&pool.class)?;
        let whole = table.tiers.iter().find_map(|tier| search.all_up(tier));
        let targets = table.tiers.iter().filter(|tier| tier.geometry == pool.target.geometry);
        let spread = whole.or_else(|| search.most_up(targets));
        let chosen = spread.or_else(|| search.most_up(std::iter::once(&table.last_resort)))?;
        let group = &self.map.groups[chosen.index];
        let writable = chosen.writable & bits(&group.disks, up);
        let missing = group.geometry.indexes().filter(|index| writable & 1 << index.get() == 0);
        Some(PlacementChoice { group, missing: missing.collect() })
    }
}

struct Search<'a> {
    map: &'a ClusterMap,
    up: &'a dyn Fn(DiskId) -> bool,
    filled: &'a dyn Fn(DiskId) -> u8,
    random: u64,
    exclude: &'a [GroupId],
}

impl Search<'_> {
    /// Returns a group of the tier whose disks are all up. Makes a few random tries to find two such groups, and picks
    /// the emptier one. If the tries find no group, searches the whole tier.
    fn all_up<'t>(&self, tier: &'t Tier) -> Option<&'t Candidate> {
        let count = tier.groups.len() as u64;
        let is_up = |candidate: &&Candidate| self.up_count(candidate) == u32::from(tier.geometry.fragments());
        let random_groups =
            (0..RANDOM_TRIES).map(|number| &tier.groups[(mix(self.random.wrapping_add(number)) % count) as usize]);
        let found = random_groups.filter(is_up).take(2).min_by_key(|candidate| self.fullest(candidate));
        found.or_else(|| self.pick_evenly(|| tier.groups.iter().filter(is_up)))
    }

    /// Returns one of the groups with the most disks up, or `None` if even that number of disks is below the write
    /// floor.
    fn most_up<'t>(&self, tiers: impl Iterator<Item = &'t Tier> + Clone) -> Option<&'t Candidate> {
        let all = || tiers.clone().flat_map(|tier| tier.groups.iter());
        let most = all().map(|candidate| self.up_count(candidate)).max()?;
        let floor = tiers.clone().next()?.geometry.write_floor();
        if most < u32::from(floor) {
            return None;
        }
        let best = || all().filter(|candidate| self.up_count(candidate) == most);
        self.pick_evenly(best)
    }

    /// Returns one of the candidates, each with the same probability.
    fn pick_evenly<'t, I: Iterator<Item = &'t Candidate>>(&self, candidates: impl Fn() -> I) -> Option<&'t Candidate> {
        let count = candidates().count() as u64;
        let nth = mix(self.random).checked_rem(count)?;
        candidates().nth(nth as usize)
    }

    /// Returns how full the group's fullest disk is.
    fn fullest(&self, candidate: &Candidate) -> u8 {
        let disks = self.map.groups[candidate.index].disks.iter();
        disks.map(|disk| (self.filled)(*disk)).max().unwrap_or(0)
    }

    /// Returns how many disks of the group can be written now, or 0 if the group is excluded.
    fn up_count(&self, candidate: &Candidate) -> u32 {
        let group = &self.map.groups[candidate.index];
        if self.exclude.contains(&group.id) {
            return 0;
        }
        (candidate.writable & bits(&group.disks, self.up)).count_ones()
    }
}

/// Returns a bit mask in which bit `i` tells whether `is_set` holds for disk `i`.
fn bits(disks: &[DiskId], is_set: impl Fn(DiskId) -> bool) -> u32 {
    disks.iter().enumerate().fold(0, |bits, (index, disk)| bits | u32::from(is_set(*disk)) << index)
}

/// Returns the largest number of the group's disks that share a zone.
fn crowding(map: &ClusterMap, group: &PlacementGroup) -> usize {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for disk in &group.disks {
        let zone = map.node_of(*disk).map_or("", |node| node.zone.as_str());
        *counts.entry(zone).or_default() += 1;
    }
    counts.into_values().max().unwrap_or(0)
}
