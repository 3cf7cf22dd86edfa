//! Plans one turn of the healer. The plan is a pure function of the map, the node and disk rows, the nodes' reports and
//! the blob counts.
//!
//! # Rules
//! A place moves if its disk is draining or removed. It also moves if the disk has been missing or fenced (closed to
//! writes after a failure) for longer than `rebuild_after`. In two cases the place moves sooner. The first case is a
//! missing disk in a group where some blobs cannot afford to lose another fragment. The second is a disk that is still
//! filling the place, but has refused writes for a minute.
//!
//! When no such move is needed and no blob is in danger, places move to make the disks equally full. While more than a
//! third of all disks are missing, nothing moves.
//!
//! A shard that does not answer (a "silent" shard) delays only the moves that make the disks equally full. The other
//! moves are planned with an estimate of that shard's blob counts.

use std::collections::{BTreeMap, BTreeSet};

use cairn_metadata::{PlaceName, Reports};
use cairn_placement::{
    ClusterMap, Danger, Evacuation, Filling, PlacementGroup, StuckPlace, danger, evacuate, growth, rebalance,
};
use cairn_types::{DiskId, GroupCount, GroupId, NodeId};

use super::HealerSettings;
use super::counts::Counts;
use super::disks::Disks;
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
}

/// Plans one turn.
pub(super) fn plan(
    mut map: ClusterMap,
    disks: &Disks<'_>,
    reports: &Reports,
    counts: &Counts,
    settings: HealerSettings,
) -> Plan {
    finish_whole_places(&mut map, reports, counts.complete());
    // Leave a map without groups alone. A separate command creates the first groups, once all disks of the new cluster
    // are registered.
    if !map.groups.is_empty()
        && let Some(growth) = growth(&map)
    {
        map.grow(growth);
    }
    let Evacuation { moves, stuck, room_bytes } = match disks.too_many_missing() {
        Some(_) => Evacuation::default(),
        None => planned_moves(&map, disks, counts, &disks.leaving(settings.rebuild_after)),
    };
    map.move_places(&moves);
    let danger = counts.complete().and_then(|counts| danger(&map, &|disk| disks.is_missing(disk), counts));
    Plan { map, danger, stuck, room_bytes }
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

/// Plans the moves of places that must leave their disks. If there are none, plans moves that make the disks equally
/// full.
fn planned_moves(map: &ClusterMap, disks: &Disks<'_>, counts: &Counts, leaving: &BTreeSet<DiskId>) -> Evacuation {
    let Some(counts) = counts.complete() else { return estimated_evacuation(map, disks, counts, leaving) };
    let mut planned = evacuation(map, disks, counts, leaving, &exposed_groups(map, disks, counts));
    if planned.moves.is_empty() && planned.stuck.is_empty() {
        planned.moves = rebalance(map, &disks.loads(), counts, moves_max(map));
        if has_endangered(map, disks, counts) {
            // While data is being rebuilt, allow only one kind of move: a former disk has come back and gets its place
            // again.
            planned.moves.retain(|one| map.group(one.group).is_some_and(|group| !group.filling.is_empty()));
        }
    }
    planned
}

/// Plans the evacuation while some shards are silent.
fn estimated_evacuation(
    map: &ClusterMap,
    disks: &Disks<'_>,
    counts: &Counts,
    leaving: &BTreeSet<DiskId>,
) -> Evacuation {
    let mut estimated = counts.estimated(map, disks);
    let exposed = exposed_groups(map, disks, &estimated);
    // The planner skips outdated groups (those that no longer take new blobs) if they are empty. A silent shard might
    // have blobs there, so pretend that each such group has one blob.
    let live = map.live_groups(&estimated);
    let doubtful = map.groups.iter().filter(|group| !live.contains(&group.id) && !map.is_broken(group));
    estimated.extend(doubtful.map(|group| GroupCount { group: group.id, blobs: 1, ..GroupCount::default() }));
    let mut planned = evacuation(map, disks, &estimated, leaving, &exposed);
    // For a stuck place, the healer asks the operator for more disks. Do not ask if the group is probably empty.
    planned.stuck.retain(|stuck| live.contains(&stuck.group));
    planned
}

/// Finds other disks for the places that must leave their disks.
fn evacuation(
    map: &ClusterMap,
    disks: &Disks<'_>,
    counts: &[GroupCount],
    leaving: &BTreeSet<DiskId>,
    exposed: &BTreeSet<GroupId>,
) -> Evacuation {
    let must_leave = |group: &PlacementGroup, disk: DiskId| {
        let is_held = || map.node_of(disk).is_some_and(|node| disks.is_held(node.id));
        // If a disk keeps refusing writes while it fills a place, for example because it is full, the place moves to
        // another disk.
        let is_stalled = || {
            let present = |filling: &Filling| group.disks[usize::from(filling.index)] == disk;
            group.filling.iter().any(present) && disks.keeps_refusing_writes(disk)
        };
        let is_gone = || disks.is_missing(disk) && !disks.hangs_briefly(disk);
        leaving.contains(&disk) || is_stalled() || (exposed.contains(&group.id) && is_gone() && !is_held())
    };
    evacuate(map, &disks.loads(), counts, &must_leave, moves_max(map))
}

/// Returns how many places may move in this turn.
fn moves_max(map: &ClusterMap) -> usize {
    let filling = map.groups.iter().map(|group| group.filling.len()).sum::<usize>();
    MOVES_PER_TURN_MAX.min(PLACES_FILLING_MAX.saturating_sub(filling))
}

fn has_endangered(map: &ClusterMap, disks: &Disks<'_>, counts: &[GroupCount]) -> bool {
    let danger = danger(map, &|disk| disks.is_missing(disk), counts);
    danger.is_none_or(|danger| danger.unreadable > 0 || danger.can_lose.values().any(|blobs| *blobs > 0))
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
