//! Plans one turn of the healer. The plan is a pure function of the map, the node and disk rows, the nodes' reports,
//! the blob counts and the progress of repairs.
//!
//! # Rules
//! A place moves if its disk is draining or removed, or has come into the failure domain of another place. It also
//! moves if the disk has been missing or fenced (closed to writes after a failure) for longer than `rebuild_after`. In
//! two cases the place moves sooner. The first case is a missing disk in a group where some blobs cannot afford to lose
//! another fragment. The second is a place that lacks fragments, on a disk that has refused writes for a minute.
//!
//! When no such move is possible and no repair makes progress, places move to make the disks equally full. While more
//! than a third of all disks are missing, nothing moves.
//!
//! A shard that does not answer (a "silent" shard) delays only the moves that make the disks equally full. The other
//! moves are planned with an estimate of that shard's blob counts.

use std::collections::{BTreeMap, BTreeSet};

use cairn_metadata::{PlaceName, Reports};
use cairn_placement::{
    AbandonedPlace, ClusterMap, Danger, Evacuation, PlaceMove, PlacementGroup, StuckPlace, danger, evacuate, growth,
    rebalance,
};
use cairn_types::{DiskId, GroupCount, GroupId, NodeId};

use super::HealerSettings;
use super::counts::Counts;
use super::disks::Disks;
use super::repairs::Repairs;
use crate::limits::{MOVES_PER_TURN_MAX, PLACES_FILLING_MAX};

/// The decisions of one turn.
pub(super) struct Plan {
    /// The new map: the planned moves are applied, and the filled places are marked as whole.
    pub(super) map: ClusterMap,
    /// Blobs in danger; `None` if a shard did not answer.
    pub(super) danger: Option<Danger>,
    /// Places that should move to another disk, but cannot.
    pub(super) stuck: Vec<StuckPlace>,
    /// Free bytes on the disks that could take a place in `stuck` if they had more room.
    pub(super) room_bytes: u64,
    /// Empty if a shard did not answer, because that shard might have blobs in any group.
    pub(super) abandoned: Vec<AbandonedPlace>,
    /// Moves that would even out the disks, but wait for repairs.
    pub(super) held_back: Vec<PlaceMove>,
}

/// Plans one turn.
pub(super) fn plan(
    mut map: ClusterMap,
    disks: &Disks<'_>,
    counts: &Counts,
    repairs: &mut Repairs,
    settings: HealerSettings,
) -> Plan {
    finish_whole_places(&mut map, disks.reports(), counts.complete());
    // Leave a map without groups alone. A separate command creates the first groups, once all disks of the new cluster
    // are registered.
    if !map.groups.is_empty()
        && let Some(growth) = growth(&map)
    {
        map.grow(growth);
    }
    let danger_of = |map: &ClusterMap| danger(map, &|disk| disks.is_missing(disk), counts.complete()?);
    let before = danger_of(&map);
    match &before {
        Some(danger) => repairs.watch(&map, disks, danger, &counts.known),
        None => *repairs = Repairs::default(),
    }
    let may_move = disks.too_many_missing().is_none();
    let Evacuation { mut moves, stuck, abandoned, room_bytes } =
        if may_move { evacuation(&map, disks, counts, settings) } else { Evacuation::default() };
    let mut held_back = Vec::new();
    if may_move && moves.is_empty() && before.is_some() {
        moves = rebalance(&map, &disks.loads(), &counts.known, moves_max(&map));
        if repairs.make_progress(disks.now()) {
            (moves, held_back) = moves.into_iter().partition(|planned| is_cheap(&map, &counts.known, planned));
        }
    }
    map.move_places(&moves);
    let danger = if moves.is_empty() { before } else { danger_of(&map) };
    Plan { map, danger, stuck, room_bytes, abandoned, held_back }
}

/// Returns whether a move copies next to nothing, so that it does not slow down repairs. Either a former disk has come
/// back and gets its place again, or the group is an empty fallback.
fn is_cheap(map: &ClusterMap, counts: &[GroupCount], planned: &PlaceMove) -> bool {
    map.group(planned.group).is_some_and(|group| !group.filling.is_empty())
        || !counts.iter().any(|count| count.group == planned.group && count.blobs > 0)
}

/// Marks a place as whole if the node that holds the place has reported it as whole.
fn finish_whole_places(map: &mut ClusterMap, reports: &Reports, counts: Option<&[GroupCount]>) {
    for (node, received) in &reports.nodes {
        for place in &received.report.whole {
            let Some(group) = map.group(place.group) else { continue };
            let Some(index) = group.geometry.index(place.index) else { continue };
            let owner = map.node_of(group.disks[usize::from(place.index)]).map(|node| node.id);
            // If all disks of a group were removed, no disk lists the group's blobs, so the node finds nothing missing
            // and reports the place as whole. Ignore that report if the group may have blobs: they must still count as
            // lost.
            let has_blobs =
                |counts: &[GroupCount]| counts.iter().any(|count| count.group == group.id && count.blobs > 0);
            let is_wiped_out = map.lost_places(group, &|_| false).count() == group.geometry.fragments();
            if owner == Some(*node) && !(is_wiped_out && counts.is_none_or(has_blobs)) {
                map.finish_place(place.group, index, place.since);
            }
        }
    }
}

/// Returns the groups in which some blob has lost fragments and cannot afford to lose another one. The missing
/// disks of these groups are replaced at once, without waiting for `rebuild_after`.
fn exposed_groups(map: &ClusterMap, disks: &Disks<'_>, counts: &[GroupCount]) -> BTreeSet<GroupId> {
    let is_exposed = |count: &&GroupCount| {
        let Some(group) = map.group(count.group).filter(|_| count.blobs > 0) else { return false };
        let lost = map.lost_places(group, &|disk| disks.is_missing(disk)).union(count.missing);
        lost.count() > 0 && lost.count() == group.geometry.parity()
    };
    counts.iter().filter(is_exposed).map(|count| count.group).collect()
}

/// Returns the places that lack fragments, by group and disk: those that are being filled, and those in which a
/// readable blob has lost its fragment.
fn lacking_places(map: &ClusterMap, counts: &[GroupCount]) -> BTreeSet<(GroupId, DiskId)> {
    let mut places = BTreeSet::new();
    for group in &map.groups {
        places.extend(group.filling.iter().map(|filling| (group.id, group.disks[usize::from(filling.index)])));
    }
    for count in counts.iter().filter(|count| count.blobs > 0) {
        let readable = map.group(count.group).filter(|group| count.missing.count() <= group.geometry.parity());
        let Some(group) = readable else { continue };
        let disks = count.missing.numbers().filter_map(|index| group.disks.get(usize::from(index)));
        places.extend(disks.map(|disk| (group.id, *disk)));
    }
    places
}

/// Finds other disks for the places that must leave their disks. The counts of silent shards are estimated.
fn evacuation(map: &ClusterMap, disks: &Disks<'_>, counts: &Counts, settings: HealerSettings) -> Evacuation {
    let all = counts.complete().map_or_else(|| counts.estimated(map, disks), <[GroupCount]>::to_vec);
    let leaving = disks.leaving(settings.rebuild_after);
    let (exposed, lacking) = (exposed_groups(map, disks, &all), lacking_places(map, &all));
    let must_leave = |group: &PlacementGroup, disk: DiskId| {
        let is_held = || map.node_of(disk).is_some_and(|node| disks.is_held(node.id));
        let is_stalled = || lacking.contains(&(group.id, disk)) && disks.keeps_refusing_writes(disk);
        let is_gone = || disks.is_missing(disk) && !disks.hangs_briefly(disk);
        leaving.contains(&disk) || is_stalled() || (exposed.contains(&group.id) && is_gone() && !is_held())
    };
    let mut planned = evacuate(map, &disks.loads(), &all, &must_leave, moves_max(map));
    if counts.complete().is_none() {
        planned.abandoned.clear();
    }
    planned
}

/// Returns how many places may move in this turn.
fn moves_max(map: &ClusterMap) -> usize {
    let filling = map.groups.iter().map(|group| group.filling.len()).sum::<usize>();
    MOVES_PER_TURN_MAX.min(PLACES_FILLING_MAX.saturating_sub(filling))
}

/// Lists the places that each node must fill, the most endangered first. `known` holds the counts
/// of the shards that answered.
pub(super) fn work(
    map: &ClusterMap,
    disks: &Disks<'_>,
    danger: Option<&Danger>,
    known: &[GroupCount],
) -> BTreeMap<NodeId, Vec<PlaceName>> {
    let from_counts = |counts: &[GroupCount]| cairn_placement::danger(map, &|disk| disks.is_missing(disk), counts);
    let places = match danger {
        Some(danger) => danger.places.clone(),
        // The counts are unusable if one of their groups is not in the map. Without the counts, the result has only the
        // places that are being filled.
        None => from_counts(known).or_else(|| from_counts(&[])).map(|danger| danger.places).unwrap_or_default(),
    };
    let mut work: BTreeMap<NodeId, Vec<PlaceName>> = BTreeMap::new();
    for place in places {
        let disk = map.group(place.group).map(|group| group.disks[usize::from(place.index.get())]);
        if let Some(node) = disk.and_then(|disk| map.node_of(disk)) {
            let name = PlaceName { group: place.group, index: place.index.get(), since: place.since };
            work.entry(node.id).or_default().push(name);
        }
    }
    work
}
