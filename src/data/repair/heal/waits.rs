//! Tells operators why places wait.

use std::collections::BTreeSet;

use cairn_metadata::{Wait, WaitReason};
use cairn_placement::{AbandonedPlace, StuckReason};
use cairn_types::{DiskId, FragmentIndex, GroupId};

use super::disks::Disks;
use super::plan::Plan;
use super::repairs::Repairs;

/// Lists the reasons for which places wait. `released` has the abandoned places that wait for nothing.
pub(super) fn waits(
    plan: &Plan,
    disks: &Disks<'_>,
    repairs: &Repairs,
    released: &BTreeSet<AbandonedPlace>,
) -> Vec<Wait> {
    let disk_of = |group: GroupId, index: FragmentIndex| Some(plan.map.group(group)?.disks[usize::from(index.get())]);
    let stuck = |reason: StuckReason| {
        let places = plan.stuck.iter().filter(|stuck| stuck.reason == reason);
        places.filter_map(|stuck| disk_of(stuck.group, stuck.index)).collect()
    };
    let lacking = plan.danger.iter().flat_map(|danger| &danger.places);
    let refusing = lacking.filter_map(|place| disk_of(place.group, place.index));
    let refusing = refusing.filter(|disk| disks.report(*disk).is_some_and(|report| !report.takes_writes));
    let unreleased = plan.abandoned.iter().filter(|place| !released.contains(place)).map(|place| place.disk);
    let stuck_groups: BTreeSet<GroupId> = plan.stuck.iter().map(|stuck| stuck.group).collect();
    let sharing = stuck_groups.iter().filter_map(|group| plan.map.group(*group));
    let all = [
        (WaitReason::SharedDomain, sharing.flat_map(|group| plan.map.disks_in_one_domain(group)).collect()),
        (WaitReason::WritesRefused, refusing.collect()),
        (WaitReason::GroupIsBusy, stuck(StuckReason::GroupIsBusy)),
        (WaitReason::OnlyCopy, stuck(StuckReason::OnlyCopy)),
        (WaitReason::Uploads, unreleased.collect()),
        (WaitReason::NoProgress, repairs.idle_places(disks.now())),
        (WaitReason::Repairs, plan.held_back.iter().map(|planned| planned.to).collect()),
    ];
    all.into_iter().filter_map(|(reason, places)| wait(reason, places)).collect()
}

/// Describes the places that wait for `reason`. `places` has the disk of each.
fn wait(reason: WaitReason, places: Vec<DiskId>) -> Option<Wait> {
    let count = places.len() as u64;
    let disks = BTreeSet::from_iter(places).into_iter().collect();
    (count > 0).then(|| Wait { reason, places: count, disks, ..Wait::default() })
}
