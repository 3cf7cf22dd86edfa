//! Checks whether disks can be drained or removed without endangering data.
//!
//! The *health summary* describes all nodes and disks. The leader of the root shard builds it from the reports of the
//! nodes. A *fenced* disk takes no more writes, because a write has failed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::query::{GetMembers, MemberNode, Members};
use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskHealth, Health, MetadataError, Redundancy};
use cairn_model::admin::{AdminError, Administrator, Entity};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_placement::{ClusterMap, DiskLoad, MappedDiskState, Pool, PoolRefusal, StuckPlace, StuckReason, evacuate};
use cairn_runtime::Instant;
use cairn_types::{DiskId, ErrorKind, Geometry, GroupCount, HasKind, NodeId, NodeState, ShardId, size_text};

/// How long to wait for a node to report to a newly elected leader. A node that stays silent is treated as down.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(20);

/// Pause between two reads of the cluster's health summary.
const SUMMARY_PAUSE: Duration = Duration::from_millis(500);

/// Longest wait for the healer to plan the rebuilding of a replaced disk. Planning usually takes 4 s at most.
const PLAN_WAIT_MAX: Duration = Duration::from_secs(8);

/// Longest wait until the summary knows a disk that has just been added, or has just returned. It needs a report of the
/// disk's node, and then a round of the healer.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(8);

/// The blobs that would be lost if some disks were removed.
#[derive(Default, PartialEq, Eq, Debug)]
pub(crate) struct Loss {
    /// Blobs that have a fragment on these disks, and too few fragments on the other working disks.
    pub(crate) blobs: u64,
    /// How many of these blobs could be read again if all other missing disks returned.
    pub(crate) recoverable: u64,
    /// Whether disks count as missing only because an audit has yet to find or record their losses.
    pub(crate) has_unaudited_disks: bool,
}

/// Returns the cluster's health summary. First waits until each of `nodes` has sent a report or has a disk that is
/// marked as missing. The wait ends after `REPORT_WAIT_MAX` at the latest.
pub(crate) async fn health(by: &Administrator, nodes: &BTreeSet<NodeId>) -> Result<Health, AdminError> {
    let clock = &by.model.context().clock;
    let deadline = clock.now() + REPORT_WAIT_MAX;
    loop {
        let health = by.model.metadata().health(deadline).await;
        let is_known = |health: &Health| {
            let heard = |node: &NodeId| {
                health.nodes.iter().any(|known| known.node == *node && known.last_heard.is_some())
                    || health.disks.iter().any(|disk| disk.node == *node && disk.missing_since.is_some())
            };
            nodes.iter().all(heard)
        };
        match health {
            Ok(health) if is_known(&health) || clock.now() >= deadline => return Ok(health),
            Err(error) if clock.now() >= deadline || error.kind() != ErrorKind::Busy => {
                return Err(AdminError::Catalog(error));
            }
            Ok(_) | Err(_) => clock.sleep(SUMMARY_PAUSE).await,
        }
    }
}

/// Returns a summary that lists each working disk as present, or the newest summary after `CATCH_UP_WAIT_MAX`.
pub(crate) async fn health_of_working_disks(by: &Administrator) -> Result<Health, AdminError> {
    let working: BTreeSet<DiskId> = by.disks.working_disks().await.into_keys().collect();
    let clock = &by.model.context().clock;
    let deadline = clock.now() + CATCH_UP_WAIT_MAX;
    loop {
        let health = health(by, &BTreeSet::new()).await?;
        let present =
            health.disks.iter().filter(|disk| disk.missing_since.is_none() || disk.state == DiskState::Removed);
        if working.is_subset(&present.map(|disk| disk.disk).collect()) || clock.now() >= deadline {
            return Ok(health);
        }
        clock.sleep(SUMMARY_PAUSE).await;
    }
}

/// Waits until the healer has given all places of a removed disk to other disks. Returns how many bytes the cluster
/// then has to rebuild, or `None` if that is not known in time.
pub(crate) async fn left_to_rebuild(by: &Administrator, removed: DiskId) -> Option<u64> {
    let clock = &by.model.context().clock;
    let deadline = clock.now() + PLAN_WAIT_MAX;
    while clock.now() < deadline {
        let health = by.model.metadata().health(deadline).await.ok()?;
        let is_planned = health.disks.iter().any(|disk| disk.disk == removed && disk.places == 0);
        if is_planned && matches!(health.redundancy, Redundancy::Known(_)) {
            return Some(health.rebuild.map_or(0, |rebuild| rebuild.left_bytes));
        }
        clock.sleep(SUMMARY_PAUSE).await;
    }
    None
}

/// Counts the blobs that would be lost if `disks` were removed. Other missing disks may never come back, so their
/// fragments count as lost too. So do those of a disk that has just been opened, because it could be an old copy.
/// If that matters, the call waits up to `REPORT_WAIT_MAX` for the disk's comparison with the others.
///
/// This function asks the nodes directly which disks work, because the health summary is some seconds old. Asking
/// directly also makes it safe to remove disks A and B at the same time. A disk with data can be removed only while
/// it is missing. So the later of the two calls sees both A and B as missing. It counts the blobs that are lost if
/// both disks are gone.
pub(crate) async fn lost_without(by: &Administrator, disks: &BTreeSet<DiskId>) -> Result<Loss, AdminError> {
    let clock = &by.model.context().clock;
    let deadline = clock.now() + REPORT_WAIT_MAX;
    loop {
        let loss = lost_now_without(by, disks).await?;
        if loss.blobs == 0 || !loss.has_unaudited_disks || clock.now() >= deadline {
            return Ok(loss);
        }
        clock.sleep(SUMMARY_PAUSE).await;
    }
}

async fn lost_now_without(by: &Administrator, disks: &BTreeSet<DiskId>) -> Result<Loss, AdminError> {
    let health = health(by, &BTreeSet::new()).await?;
    let mut missing = missing_disks(&health);
    let working = by.disks.working_disks().await;
    let is_unaudited = |disk: &&DiskHealth| disk.may_be_old_copy(working.get(&disk.disk).copied().unwrap_or(0));
    let unaudited = health.disks.iter().filter(is_unaudited).filter(|disk| !disks.contains(&disk.disk));
    let has_unaudited_disks = unaudited.clone().next().is_some();
    missing.extend(unaudited.map(|disk| disk.disk));
    let map = present_map(by).await?;
    missing.extend(map.disks.iter().map(|disk| disk.id).filter(|disk| !working.contains_key(disk)));
    let counts = by.model.metadata().all_group_counts(deadline(by)).await.map_err(AdminError::Catalog)?;
    let outdated_map = AdminError::Catalog(MetadataError::Unavailable { shard: ShardId::ROOT });
    Ok(Loss { has_unaudited_disks, ..loss(&map, disks, &counts, &missing).ok_or(outdated_map)? })
}

/// Returns whether one of `disks` has a place that cannot be abandoned, or fragments that another disk is still
/// taking over. The health summary says that too, but may be older than the last commands and uploads.
pub(crate) async fn needs_any_of(by: &Administrator, disks: &BTreeSet<DiskId>) -> Result<bool, AdminError> {
    if disks.is_empty() {
        return Ok(false);
    }
    let map = present_map(by).await?;
    let counts = by.model.metadata().all_group_counts(deadline(by)).await.map_err(AdminError::Catalog)?;
    Ok(is_any_needed(&map, disks, &counts))
}

/// Refuses to remove working disks while a restore or recovery is unfinished. Its map may not know yet that
/// fragments have moved to these disks.
pub(crate) async fn refuse_during_restore(by: &Administrator, owner: &Entity) -> Result<(), AdminError> {
    if by.model.metadata().has_unfinished_restore(deadline(by)).await.map_err(AdminError::Catalog)? {
        return Err(AdminError::Refused(format!(
            "{owner} may hold data that the restored metadata does not know yet: run `cairn admin metadata \
             finish-restore` first"
        )));
    }
    Ok(())
}

/// Refuses to drain the disks in `leaving` if the other working disks have too little free space or too few failure
/// domains. Missing and fenced disks do not count as working. With `narrower`, it is enough if the remaining
/// failure domains allow a geometry with fewer fragments. `owner` names the disk or node in the error message.
pub(crate) async fn check_drain(
    by: &Administrator,
    owner: &Entity,
    leaving: &[&DiskHealth],
    narrower: bool,
) -> Result<(), AdminError> {
    let health = health_of_working_disks(by).await?;
    let mut map = present_map(by).await?;
    for disk in map.disks.iter_mut().filter(|disk| leaving.iter().any(|line| line.disk == disk.id)) {
        disk.state = MappedDiskState::Draining;
    }
    let pools = map.pools_on(&leaving.iter().map(|line| line.disk).collect::<Vec<_>>());
    for pool in pools.iter().copied() {
        let reason = match map.fitting_target_of(pool) {
            None if pool.is_default() => Some(format!("no disk would be left without {owner}: add one first")),
            Some(_) if narrower && !pool.is_fixed => None,
            None | Some(_) => missing_domains(&map, pool),
        };
        if let Some(reason) = reason.or_else(|| needs_failed_disk(&map, pool, &health.disks)) {
            return Err(AdminError::Refused(reason));
        }
    }
    // If a shard does not answer, go on without the blob counts, so that a failing disk can still be drained.
    // `missing_room` then only adds up the free space, and ignores which failure domain it is in.
    let counts = by.model.metadata().all_group_counts(deadline(by)).await.unwrap_or_default();
    let reason = pools.iter().find_map(|pool| missing_room(owner, leaving, &health.disks, &map, *pool, &counts));
    reason.map_or(Ok(()), |reason| Err(AdminError::Refused(reason)))
}

/// Lowers the target of each pool on `disks` to the best one that its active disks allow.
pub(crate) async fn narrow_pools(by: &Administrator, disks: &[DiskId]) -> Result<(), AdminError> {
    let narrow = |map: &mut ClusterMap| {
        map.narrow_pools(disks);
        Ok(())
    };
    super::class::store_change(by, &narrow).await.map(drop)
}

/// Returns how many more bytes fit on the active disks with `label`.
pub(crate) async fn room_on(by: &Administrator, map: &ClusterMap, label: &str) -> Result<u64, AdminError> {
    let loads = loads(&health_of_working_disks(by).await?.disks);
    let own = loads.iter().filter(|(disk, _)| map.takes_writes(**disk) && map.label_of(**disk) == label);
    Ok(own.map(|(_, load)| load.room_bytes()).sum())
}

/// Returns the bytes on the disks for each byte of a blob.
pub(crate) fn overhead(geometry: Geometry) -> f64 {
    f64::from(geometry.fragments()) / f64::from(geometry.data())
}

/// Returns the metadata node that keeps its files on `disk`, if any. Only `cairn server` puts metadata nodes on its
/// data disks. Every node and every disk has a unique token, its `claim`. The claim of such a metadata node starts
/// with the claim of its disk.
pub(crate) async fn metadata_member_on(by: &Administrator, disk: DiskId) -> Result<Option<NodeId>, AdminError> {
    let members = members(by).await?;
    let hosts = metadata_nodes(by).await?;
    let claim = members.disks.iter().find(|row| row.disk == disk).map(|row| &row.row.claim);
    let lives_there = |node: &&MemberNode| claim.is_some_and(|claim| node.row.claim.starts_with(claim));
    let member = members.nodes.iter().filter(lives_there).find(|node| hosts.contains(&node.node));
    Ok(member.map(|node| node.node))
}

/// Returns the nodes that are members of shards, or can become members.
pub(crate) async fn metadata_nodes(by: &Administrator) -> Result<BTreeSet<NodeId>, AdminError> {
    let map = by.model.metadata().refresh_shard_map(deadline(by)).await.map_err(AdminError::Catalog)?;
    let shards = map.shards.iter().flat_map(|shard| &shard.members);
    Ok(map.hosts.iter().chain(&map.root_members).chain(shards).copied().collect())
}

pub(crate) async fn members(by: &Administrator) -> Result<Members, AdminError> {
    by.ask(GetMembers).await.map_err(AdminError::Catalog)
}

pub(crate) fn deadline(by: &Administrator) -> Instant {
    by.model.context().clock.now() + CATALOG_WAIT_MAX
}

/// Returns the cluster map with the present states of disks and nodes. The stored map lags a few seconds behind,
/// which matters when an operator removes several disks in quick succession.
pub(crate) async fn present_map(by: &Administrator) -> Result<ClusterMap, AdminError> {
    let found = by.model.metadata().cluster_map(deadline(by)).await.map_err(AdminError::Catalog)?;
    let (_, mut map) = found.ok_or(AdminError::Catalog(MetadataError::Unavailable { shard: ShardId::ROOT }))?;
    let members = members(by).await?;
    for member in &members.disks {
        let node = members.nodes.iter().find(|node| node.node == member.row.node).map(|node| node.row.state);
        let Some(disk) = map.disks.iter_mut().find(|disk| disk.id == member.disk) else { continue };
        disk.state = match (member.row.state, node) {
            (DiskState::Removed, _) | (_, Some(NodeState::Removed) | None) => MappedDiskState::Gone,
            (DiskState::Draining, _) | (_, Some(NodeState::Draining)) => MappedDiskState::Draining,
            (DiskState::Fenced, _) => MappedDiskState::Fenced,
            (DiskState::Active, Some(NodeState::Active)) => MappedDiskState::Active,
        };
    }
    Ok(map)
}

fn missing_disks(health: &Health) -> BTreeSet<DiskId> {
    health.disks.iter().filter(|disk| disk.missing_since.is_some()).map(|disk| disk.disk).collect()
}

fn is_any_needed(map: &ClusterMap, disks: &BTreeSet<DiskId>, counts: &[GroupCount]) -> bool {
    let live = map.live_groups(counts);
    let present = map.groups.iter().filter(|group| live.contains(&group.id)).flat_map(|group| &group.disks);
    let former = map.groups.iter().flat_map(|group| &group.filling).flat_map(|filling| &filling.former);
    present.chain(former).any(|disk| disks.contains(disk))
}

/// Counts the blobs that are lost if the disks in `leaving` go. `counts` has the number of blobs in each placement
/// group. Returns `None` if one of these groups is not in `map`.
fn loss(
    map: &ClusterMap,
    leaving: &BTreeSet<DiskId>,
    counts: &[GroupCount],
    missing: &BTreeSet<DiskId>,
) -> Option<Loss> {
    let mut loss = Loss::default();
    for count in counts {
        let group = map.group(count.group)?;
        let stored = group.geometry.indexes().filter(|index| !count.missing.contains(*index));
        let mut holders = stored.flat_map(|index| group.holders(index, group.epoch));
        let is_readable_without = |is_absent: &dyn Fn(DiskId) -> bool| {
            map.lost_places(group, is_absent).union(count.missing).count() <= group.geometry.parity()
        };
        if holders.any(|disk| leaving.contains(&disk) && !map.is_gone(disk))
            && !is_readable_without(&|disk| leaving.contains(&disk) || missing.contains(&disk))
        {
            loss.blobs += count.blobs;
            loss.recoverable += if is_readable_without(&|disk| leaving.contains(&disk)) { count.blobs } else { 0 };
        }
    }
    Some(loss)
}

/// Returns an error message if the drain would have to move data to a missing or fenced disk. Returns `None` if the
/// working disks are enough.
fn needs_failed_disk(map: &ClusterMap, mut pool: Pool<'_>, all: &[DiskHealth]) -> Option<String> {
    let has_failed = |disk: &&DiskHealth| disk.missing_since.is_some() || disk.state == DiskState::Fenced;
    let failed: Vec<&DiskHealth> = all.iter().filter(has_failed).collect();
    let first = failed.iter().find(|disk| map.takes_writes(disk.disk) && map.label_of(disk.disk) == pool.label)?;
    let mut working = map.clone();
    if missing_domains(map, pool).is_some() {
        // The target geometry needs more failure domains than will be left. `check_drain` gets this far only if the
        // operator has accepted a narrower geometry, so check against that geometry.
        pool.target = map.fitting_target_of(pool)?;
    }
    working.disks.retain(|disk| failed.iter().all(|line| line.disk != disk.id));
    let problem = match first.missing_since {
        Some(_) => "missing: mount, replace or remove it",
        None => "fenced: admit or replace it",
    };
    missing_domains(&working, pool)
        .map(|_| format!("too few working disks would be left, because disk {} is {problem}", first.disk.0))
}

/// Returns an error message if the active disks of `pool` have too little free space for the data of `leaving`.
fn missing_room(
    owner: &Entity,
    leaving: &[&DiskHealth],
    all: &[DiskHealth],
    map: &ClusterMap,
    pool: Pool<'_>,
    counts: &[GroupCount],
) -> Option<String> {
    let is_in_pool = |disk: DiskId| map.label_of(disk) == pool.label;
    let leaving: Vec<_> = leaving.iter().filter(|line| is_in_pool(line.disk)).collect();
    let loads = loads(all);
    let others =
        || loads.iter().filter(|(disk, load)| load.takes_writes && map.takes_writes(**disk) && is_in_pool(**disk));
    let held: u64 = leaving.iter().map(|disk| disk.used_bytes).sum();
    let mut room: u64 = others().map(|(_, load)| load.room_bytes()).sum();
    // A fragment cannot use free space in a failure domain that already holds another fragment of the same blob. So
    // plan the drain as the healer would, and count the bytes for which no disk has room.
    let is_ours = |stuck: &&StuckPlace| {
        let disk = map.group(stuck.group).map(|group| group.disks[usize::from(stuck.index.get())]);
        stuck.reason == StuckReason::NeedsRoom && leaving.iter().any(|line| Some(line.disk) == disk)
    };
    let planned = evacuate(map, &loads, counts, &|_, disk| !map.takes_writes(disk), usize::MAX);
    let left_over: u64 = planned.stuck.iter().filter(is_ours).map(|stuck| stuck.bytes).sum();
    if left_over > 0 {
        room = room.min(held.saturating_sub(left_over));
    }
    // A narrower geometry may take more space for all data: 2 + 2 takes a third more than 4 + 2.
    let growth = (overhead(map.fitting_target_of(pool)?.geometry) / overhead(pool.target.geometry) - 1.0).max(0.0);
    let more = ((held + others().map(|(_, load)| load.used_bytes).sum::<u64>()) as f64 * growth) as u64;
    let narrower =
        if more > 0 { format!(", the narrower geometry takes {} more", size_text(more)) } else { String::new() };
    (held + more > room).then(|| {
        let (held, room) = (size_text(held), size_text(room));
        format!("{owner} holds {held}{narrower}, the others have room for {room}: add a disk first")
    })
}

/// Returns the loads of the disks that are neither missing nor removed. The capacity is the used plus the free bytes.
/// It does not include the space that other programs use.
fn loads(all: &[DiskHealth]) -> BTreeMap<DiskId, DiskLoad> {
    let load = |disk: &DiskHealth| DiskLoad {
        capacity_bytes: disk.used_bytes + disk.free_bytes,
        used_bytes: disk.used_bytes,
        takes_writes: disk.takes_writes,
    };
    let here = all.iter().filter(|disk| disk.missing_since.is_none() && disk.state != DiskState::Removed);
    here.map(|disk| (disk.disk, load(disk))).collect()
}

/// Returns an error message if the active disks of `pool` are in too few failure domains for its target geometry.
fn missing_domains(map: &ClusterMap, pool: Pool<'_>) -> Option<String> {
    let shortage = map.shortage(pool)?;
    if !pool.is_default() || map.disks.iter().any(|disk| !disk.label.is_empty()) {
        return Some(PoolRefusal::TooFewLeft(shortage).to_string());
    }
    let (geometry, kind, left) = (pool.target.geometry, pool.target.domain.plural(), shortage.found);
    Some(format!("{geometry} needs {} {kind}, {left} would be left: add one or pass --narrower", geometry.fragments()))
}

#[cfg(test)]
mod tests {
    use cairn_placement::{FailureDomain, MappedDisk, MappedNode, PlacementGroup, PlacementTarget, growth};
    use cairn_types::{GIB, Geometry, UnixMillis};

    use super::{
        ClusterMap, DiskHealth, DiskId, DiskState, Entity, GroupCount, Loss, MappedDiskState, NodeId, is_any_needed,
        loss, missing_domains, missing_room, needs_failed_disk,
    };

    /// Returns a map with one disk in each node. Disk 4 is being drained.
    fn map(nodes: u64) -> ClusterMap {
        let mut map = ClusterMap::default();
        for number in 1..=nodes {
            map.put_node(MappedNode { id: NodeId(number), ..MappedNode::default() });
            map.put_disk(MappedDisk { id: DiskId(number), node: NodeId(number), ..MappedDisk::default() });
        }
        map.disks[3].state = MappedDiskState::Draining;
        let geometry = Geometry::new(4, 2).expect("a geometry");
        map.target = PlacementTarget { geometry, domain: FailureDomain::Node };
        map
    }

    #[test]
    fn a_disk_can_leave_if_the_geometry_stays_possible() {
        assert_eq!(missing_domains(&map(7), map(7).default_pool()), None);
        let reason = missing_domains(&map(6), map(6).default_pool());
        assert_eq!(reason.as_deref(), Some("4+2 needs 6 nodes, 5 would be left: add one or pass --narrower"));
    }

    /// Returns the reason why disk 4 cannot be drained, if there is one. Each device has 110 GiB, and other programs
    /// take 10 of them.
    fn room_refusal(mut map: ClusterMap, used_gib: u64) -> Option<String> {
        let state = std::mem::replace(&mut map.disks[3].state, MappedDiskState::Active);
        map.grow(growth(&map).expect("the map has disks"));
        map.disks[3].state = state;
        let full_width = map.groups.iter().filter(|group| group.geometry == map.target.geometry);
        let counts: Vec<_> =
            full_width.map(|group| GroupCount { group: group.id, blobs: 10, ..GroupCount::default() }).collect();
        let line = |disk: &MappedDisk| DiskHealth {
            disk: disk.id,
            takes_writes: true,
            capacity_bytes: 110 * GIB,
            used_bytes: used_gib * GIB,
            free_bytes: (100 - used_gib) * GIB,
            ..DiskHealth::default()
        };
        let all: Vec<_> = map.disks.iter().map(line).collect();
        missing_room(&Entity::Disk("4".into()), &[&all[3]], &all, &map, map.default_pool(), &counts)
    }

    #[test]
    fn a_disk_can_leave_if_the_others_have_room() {
        assert_eq!((room_refusal(map(7), 75), room_refusal(map(6), 55)), (None, None));
        let refusal = room_refusal(map(7), 90).unwrap();
        assert!(refusal.starts_with("disk 4 holds 90.0 GiB, the others have room for 2"), "{refusal}");
        assert!(room_refusal(map(7), 83).is_some(), "the planner leaves a twentieth of each disk free");
        assert!(room_refusal(map(6), 70).unwrap().contains("the narrower geometry takes 140.0 GiB more"));
    }

    #[test]
    fn only_the_room_in_allowed_failure_domains_counts() {
        // Six nodes have two disks each. In 4 + 2, only the other disk of the same node can take the data.
        let mut map = map(6);
        (1..=6).for_each(|node| {
            map.put_disk(MappedDisk { id: DiskId(6 + node), node: NodeId(node), ..MappedDisk::default() })
        });
        assert_eq!(room_refusal(map.clone(), 40), None);
        let refusal = room_refusal(map, 60).unwrap();
        assert!(refusal.starts_with("disk 4 holds 60.0 GiB, the others have room for 3"), "{refusal}");
    }

    #[test]
    fn a_drain_does_not_count_on_a_missing_disk() {
        let reason = |nodes, disk| {
            let missing =
                DiskHealth { disk: DiskId(disk), missing_since: Some(UnixMillis(1)), ..DiskHealth::default() };
            needs_failed_disk(&map(nodes), map(nodes).default_pool(), &[missing])
        };
        assert!(reason(7, 2).unwrap().contains("because disk 2 is missing"));
        assert_eq!(reason(8, 2), None);
        assert_eq!(reason(7, 4), None, "the missing disk is the one that leaves");
        assert_eq!(reason(6, 2), None, "four working disks are enough for the narrower 2 + 2");
        assert!(reason(5, 2).is_some());
    }

    #[test]
    fn a_drain_does_not_count_on_a_fenced_disk() {
        let reason = |nodes, disk| {
            let fenced = DiskHealth { disk: DiskId(disk), state: DiskState::Fenced, ..DiskHealth::default() };
            needs_failed_disk(&map(nodes), map(nodes).default_pool(), &[fenced])
        };
        assert!(reason(7, 2).unwrap().contains("because disk 2 is fenced"));
        assert_eq!(reason(8, 2), None);
        assert_eq!(reason(7, 4), None, "the fenced disk is the one that leaves");
    }

    #[test]
    fn a_disk_is_needed_again_when_a_blob_is_published_in_its_abandoned_place() {
        let mut map = map(7);
        let geometry = Geometry::new(1, 0).expect("a geometry");
        map.put_group(PlacementGroup { geometry, disks: vec![DiskId(4)], ..PlacementGroup::default() });
        assert!(!is_any_needed(&map, &[DiskId(4)].into(), &[]));
        assert!(is_any_needed(&map, &[DiskId(4)].into(), &[GroupCount { blobs: 1, ..GroupCount::default() }]));
    }

    #[test]
    fn a_removal_counts_every_blob_that_the_other_working_disks_cannot_rebuild() {
        let mut map = map(7);
        let disks = (1..=6).map(DiskId).collect();
        map.put_group(PlacementGroup { geometry: map.target.geometry, disks, ..PlacementGroup::default() });
        let lost = |map: &ClusterMap, leaving, missing: &[u64]| {
            let counts = [GroupCount { blobs: 516, ..GroupCount::default() }];
            loss(map, &[DiskId(leaving)].into(), &counts, &missing.iter().copied().map(DiskId).collect()).unwrap()
        };
        assert_eq!(lost(&map, 4, &[4, 5]), Loss::default());
        assert_eq!(lost(&map, 4, &[4, 5, 6]), Loss { blobs: 516, recoverable: 516, ..Loss::default() });
        assert_eq!(lost(&map, 7, &[4, 5, 6]), Loss::default(), "disk 7 has no fragment of these blobs");
        map.disks[..3].iter_mut().for_each(|disk| disk.state = MappedDiskState::Gone);
        assert_eq!(lost(&map, 4, &[]), Loss { blobs: 516, ..Loss::default() }, "`disk admit` could still save them");
    }
}
