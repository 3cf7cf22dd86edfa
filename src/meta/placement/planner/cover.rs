//! Spreads the groups of smaller geometries over the failure domains. The aim is that a usable group remains when any
//! few domains are down. Smaller geometries are the fallbacks for new blobs, such as 3 + 2 while one of six nodes is
//! down.
//!
//! A small cluster normally has a group on every combination of domains: with six nodes, each set of five nodes has a
//! 3 + 2 group. Emptying a disk leaves some combinations without a group: if one of six nodes is emptied, all 3 + 2
//! groups end up on the other five. Once the disk is back or replaced, this module spreads the groups out again.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::{Geometry, GroupId};

use super::disks::{Disks, PlannedDisk};
use crate::cluster_map::{ClusterMap, PlacementGroup};
use crate::combinations::Combinations;
use crate::geometry_rule::smaller_geometries;
use crate::limits::SMALLER_GROUPS_MIN;
use crate::places::PlaceMove;
use crate::pool::Pool;
use crate::topology::distinct;

/// Some combinations of domains have no group, and others have several. Where possible, moves a spare group to each
/// combination that has none. Groups with many blobs and the `pinned` groups stay where they are. `most` limits the
/// number of moves returned.
pub(super) fn cover_domains(
    map: &ClusterMap,
    disks: &mut Disks,
    pinned: &BTreeSet<GroupId>,
    most: usize,
) -> Vec<PlaceMove> {
    let mut moves = Vec::new();
    let fallbacks = map.pools().flat_map(|pool| std::iter::repeat(pool).zip(smaller_geometries(pool.target.geometry)));
    for (pool, geometry) in fallbacks {
        let mut cover = Cover::new(map, disks, pool, geometry);
        cover.movable.retain(|group| !pinned.contains(&group.id));
        for wanted in cover.missing_sets() {
            moves.extend(cover.move_to(&wanted, disks));
            if moves.len() >= most {
                // A group that stops halfway leaves no combination without a group. A later plan goes on.
                moves.truncate(most);
                return moves;
            }
        }
    }
    moves
}

/// The groups of one smaller geometry in one pool.
struct Cover<'a> {
    geometry: Geometry,
    /// The failure domains in which at least one active disk is responding.
    domains: Vec<u64>,
    /// The groups that may move, because they hold very few blobs.
    movable: Vec<&'a PlacementGroup>,
    /// Number of groups on each combination of domains.
    groups_on: BTreeMap<BTreeSet<u64>, usize>,
}

impl<'a> Cover<'a> {
    fn new(map: &'a ClusterMap, disks: &Disks, pool: Pool<'_>, geometry: Geometry) -> Self {
        let domain = pool.target.domain;
        let takes_blobs = |group: &PlacementGroup| {
            let in_use = |disk| disks.get(disk).is_some_and(|disk| disk.is_in_use && disk.label == pool.label);
            group.disks.iter().all(|disk| in_use(*disk)) && map.is_spread(group) && !map.is_broken(group)
        };
        let groups = map.groups.iter().filter(|group| group.geometry == geometry && group.domain == domain);
        let groups: Vec<&PlacementGroup> = groups.filter(|group| pool.has(group) && takes_blobs(group)).collect();
        let mut groups_on = BTreeMap::new();
        groups.iter().for_each(|group| *groups_on.entry(domains_of(group, disks)).or_default() += 1);
        let in_use = disks.iter().filter(|disk| disk.is_in_use && disk.label == pool.label);
        Self {
            geometry,
            domains: distinct(in_use.map(|disk| disk.domain(domain))),
            movable: groups.into_iter().filter(|group| group.filling.is_empty() && disks.is_light(group.id)).collect(),
            groups_on,
        }
    }

    /// Lists the combinations of domains without a group, or nothing if there are too many combinations.
    fn missing_sets(&self) -> Vec<BTreeSet<u64>> {
        let fragments = usize::from(self.geometry.fragments());
        if Combinations::count_of(self.domains.len(), fragments) > SMALLER_GROUPS_MIN {
            return Vec::new();
        }
        let sets = Combinations::new(self.domains.len(), fragments);
        let sets = sets.map(|set| set.into_iter().map(|index| self.domains[index]).collect());
        sets.filter(|set| !self.groups_on.contains_key(set)).collect()
    }

    /// Moves a group to the `wanted` domains. A group can move only if another group stays on its old domains. Among
    /// such groups, takes the one that needs the fewest moves.
    fn move_to(&mut self, wanted: &BTreeSet<u64>, disks: &mut Disks) -> Vec<PlaceMove> {
        let is_shared = |domains: &BTreeSet<u64>| self.groups_on.get(domains).is_some_and(|count| *count > 1);
        let mut candidates = self.movable.iter().map(|group| (*group, domains_of(group, disks)));
        let spares = candidates.clone().filter(|(_, domains)| is_shared(domains));
        let nearest = spares.min_by_key(|(_, domains)| domains.difference(wanted).count());
        let Some((spare, domains)) = nearest else { return Vec::new() };
        let is_near = |from: &BTreeSet<u64>, to: &BTreeSet<u64>| from.difference(to).count() <= spare.filling_max();
        let shifts = if is_near(&domains, wanted) {
            vec![(spare, wanted.clone())]
        } else {
            // A 1 + 2 group cannot fill all three places at once. So the spare relieves a nearer group, which moves on.
            let relay = candidates.find(|(_, between)| is_near(&domains, between) && is_near(between, wanted));
            let Some((relay, between)) = relay else { return Vec::new() };
            vec![(spare, between), (relay, wanted.clone())]
        };
        // All groups move, or none. If only the spare moved, it would be a spare again, and could move for ever.
        let plans = shifts.iter().map(|(group, to)| moves_to(group, to, disks)).collect::<Option<Vec<_>>>();
        let Some(plans) = plans else { return Vec::new() };
        for ((group, to), moves) in shifts.into_iter().zip(&plans) {
            self.note(group, to, moves, disks);
        }
        plans.concat()
    }

    /// Records that `moves` bring `group` to the domains `to`.
    fn note(&mut self, group: &PlacementGroup, to: BTreeSet<u64>, moves: &[PlaceMove], disks: &mut Disks) {
        for planned in moves {
            disks.note(group.disks[usize::from(planned.index.get())], *planned);
        }
        self.movable.retain(|movable| movable.id != group.id);
        *self.groups_on.entry(domains_of(group, disks)).or_default() -= 1;
        *self.groups_on.entry(to).or_default() += 1;
    }
}

/// Returns the moves that bring `group` to the `wanted` domains, or `None` if one of them has no disk with room.
fn moves_to(group: &PlacementGroup, wanted: &BTreeSet<u64>, disks: &Disks) -> Option<Vec<PlaceMove>> {
    let domains = domains_of(group, disks);
    // The places outside the `wanted` domains must leave. Each goes to a wanted domain that the group does not use
    // yet. In that domain, the emptiest disk with room gets the place.
    let left = group.geometry.indexes().zip(&group.disks).filter(|(_, disk)| {
        let domain = disks.get(**disk).map(|disk| disk.domain(group.domain));
        domain.is_none_or(|domain| !wanted.contains(&domain))
    });
    let moves = left.zip(wanted.difference(&domains)).map(|((index, _), domain)| {
        let is_there = |disk: &&PlannedDisk| disk.domain(group.domain) == *domain && disk.label == group.label;
        let ready = disks.iter().filter(is_there).filter(|disk| disk.has_room(disks.bytes_of(group.id)));
        let to = ready.min_by(|a, b| a.level().total_cmp(&b.level()))?.id;
        Some(PlaceMove { group: group.id, index, to })
    });
    moves.collect()
}

/// Returns the failure domains of the group's disks.
fn domains_of(group: &PlacementGroup, disks: &Disks) -> BTreeSet<u64> {
    group.disks.iter().filter_map(|disk| disks.get(*disk)).map(|disk| disk.domain(group.domain)).collect()
}
