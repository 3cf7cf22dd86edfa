//! Tests of when the plan evens out the disks. Six disks of one node are half full, and a seventh is new.

use std::sync::Arc;

use cairn_catalog::query::{MemberDisk, MemberNode, Members};
use cairn_catalog::rows::{DiskRow, DiskState, NodeRow};
use cairn_metadata::{DiskReport, FillReport, PlaceName, ReceivedReport, ReportCall, Reports, WaitReason};
use cairn_placement::{ClusterMap, growth};
use cairn_runtime::Instant;
use cairn_types::{DiskId, GIB, GroupCount, NodeId, NodeState, UnixMillis};

use super::HealerSettings;
use super::counts::Counts;
use super::disks::Disks;
use super::plan::plan;
use super::repairs::Repairs;
use super::waits::waits;
use crate::limits::REPAIR_IDLE_MAX;
use crate::map::take_members;

const NEW: DiskId = DiskId(7);

struct Scene {
    members: Members,
    map: ClusterMap,
    counts: Counts,
    report: ReportCall,
    repairs: Repairs,
    now: Instant,
}

fn members(disks: u64) -> Members {
    let row = NodeRow { state: NodeState::Active, ..NodeRow::default() };
    let node = MemberNode { node: NodeId(1), row, ..MemberNode::default() };
    let row = DiskRow { node: NodeId(1), state: DiskState::Active, capacity: 100 * GIB, ..DiskRow::default() };
    let disk = |id| MemberDisk { disk: DiskId(id), row: row.clone(), ..MemberDisk::default() };
    Members { nodes: vec![node], disks: (1..=disks).map(disk).collect(), ..Members::default() }
}

impl Scene {
    /// Makes the cluster. Ten blobs of the first group lack their first `missing` fragments.
    #[allow(clippy::disallowed_methods, reason = "any moment will do: nothing here waits")]
    fn new(missing: usize) -> Self {
        let mut map = ClusterMap::default();
        take_members(&mut map, &members(6));
        map.grow(growth(&map).unwrap());
        let widest = map.groups.iter().filter(|group| group.geometry == map.target.geometry);
        let mut known: Vec<_> =
            widest.map(|group| GroupCount { group: group.id, blobs: 1_000, ..GroupCount::default() }).collect();
        let missing = map.target.geometry.indexes().take(missing).collect();
        known.push(GroupCount { group: map.groups[0].id, missing, blobs: 10 });
        let members = members(7);
        take_members(&mut map, &members);
        let disk = |disk: &MemberDisk| {
            let used_bytes = if disk.disk == NEW { 0 } else { 50 * GIB };
            let (disk, free_bytes) = (disk.disk, 100 * GIB - used_bytes);
            DiskReport { disk, is_readable: true, takes_writes: true, used_bytes, free_bytes, ..DiskReport::default() }
        };
        let report = ReportCall { disks: members.disks.iter().map(disk).collect(), ..ReportCall::default() };
        let counts = Counts { known, silent: Vec::new(), shards: 1 };
        Self { members, map, counts, report, repairs: Repairs::default(), now: Instant::now() }
    }

    /// Plans a turn, but keeps the old map. Returns whether blobs move to the new disk, and why places wait.
    fn turn(&mut self) -> (bool, Vec<WaitReason>) {
        let received = Arc::new(ReceivedReport { received: self.now, report: self.report.clone() });
        let reports = Reports { term: 1, since: self.now, nodes: [(NodeId(1), received)].into() };
        let disks = Disks::new(&self.members, &reports, self.now, UnixMillis(1));
        let plan = plan(self.map.clone(), &disks, &self.counts, &mut self.repairs, HealerSettings::default());
        let has_moved = |count: &GroupCount| plan.map.group(count.group).unwrap().disks.contains(&NEW);
        let reasons = waits(&plan, &disks, &self.repairs, &[].into()).into_iter().map(|wait| wait.reason);
        (self.counts.known.iter().any(has_moved), reasons.collect())
    }
}

#[test]
fn a_lost_blob_does_not_stop_rebalancing() {
    assert!(Scene::new(3).turn().0);
}

#[test]
fn a_repair_that_a_full_disk_refuses_does_not_stop_rebalancing() {
    let mut scene = Scene::new(1);
    let full = scene.map.groups[0].disks[0];
    scene.report.disks.iter_mut().for_each(|report| report.takes_writes = report.disk != full);
    assert!(scene.turn().0);
}

#[test]
fn a_repair_holds_rebalancing_back_only_while_it_makes_progress() {
    let mut scene = Scene::new(1);
    let place = PlaceName { group: scene.map.groups[0].id, index: 0, since: scene.map.groups[0].epoch };
    for left_blobs in [10, 9, 8] {
        scene.now += REPAIR_IDLE_MAX;
        scene.report.filling = vec![FillReport { place, left_blobs, ..FillReport::default() }];
        assert_eq!(scene.turn(), (false, vec![WaitReason::Repairs]));
    }
    scene.now += REPAIR_IDLE_MAX;
    assert_eq!(scene.turn(), (true, vec![WaitReason::NoProgress]));
}
