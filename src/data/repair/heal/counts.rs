//! The number of blobs in each placement group, which the healer needs for its plan. For a shard that did not answer (a
//! "silent" shard), the numbers are estimated.

use std::collections::BTreeSet;

use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_types::{DiskId, GroupCount, ShardId};

use super::disks::Disks;

/// Blob counts per group, from the shards that answered.
pub(super) struct Counts {
    pub(super) known: Vec<GroupCount>,
    pub(super) silent: Vec<ShardId>,
    pub(super) shards: u64,
}

impl Counts {
    /// Returns the counts if every shard has answered.
    pub(super) fn complete(&self) -> Option<&[GroupCount]> {
        self.silent.is_empty().then_some(&self.known)
    }

    /// Returns the known counts, followed by estimates for the silent shards. The disks report how many fragments they
    /// hold. Any fragments beyond the known counts are assumed to be spread evenly over the groups that take new blobs.
    pub(super) fn estimated(&self, map: &ClusterMap, disks: &Disks<'_>) -> Vec<GroupCount> {
        let reporting = disks.loads();
        let fragments = reporting.keys().filter_map(|disk| disks.report(*disk)).map(|report| report.fragments).sum();
        with_uncounted(&self.known, map, &reporting.into_keys().collect(), fragments)
    }
}

/// Returns `known` plus estimated counts. The `reporting` disks hold `fragments` fragments in all. Some of these
/// fragments are not included in `known`. The estimates stand for them.
fn with_uncounted(
    known: &[GroupCount],
    map: &ClusterMap,
    reporting: &BTreeSet<DiskId>,
    fragments: u64,
) -> Vec<GroupCount> {
    let places = |group: &PlacementGroup| group.disks.iter().filter(|disk| reporting.contains(disk)).count() as u64;
    let counted: u64 = known.iter().filter_map(|count| Some(count.blobs * places(map.group(count.group)?))).sum();
    let takes_blobs = |group: &&PlacementGroup| {
        group.geometry == map.target_of(group).geometry && !map.is_broken(group) && !map.is_outdated(group)
    };
    let open: Vec<&PlacementGroup> = map.groups.iter().filter(takes_blobs).collect();
    let open_places: u64 = open.iter().copied().map(places).sum();
    let blobs = fragments.saturating_sub(counted).div_ceil(open_places.max(1));
    let estimates = open.iter().map(|group| GroupCount { group: group.id, blobs, ..GroupCount::default() });
    known.iter().copied().chain(estimates).collect()
}

#[cfg(test)]
mod tests {
    use cairn_placement::{FailureDomain, MappedDisk, MappedNode, PlacementTarget};
    use cairn_types::{Geometry, GroupId};

    use super::{ClusterMap, DiskId, GroupCount, PlacementGroup, with_uncounted};

    #[test]
    fn fragments_that_no_shard_has_counted_are_spread_over_the_groups() {
        let (geometry, domain) = (Geometry::new(1, 2).unwrap(), FailureDomain::Disk);
        let mut map = ClusterMap { target: PlacementTarget { geometry, domain }, ..ClusterMap::default() };
        map.put_node(MappedNode::default());
        (1..=3).for_each(|id| map.put_disk(MappedDisk { id: DiskId(id), ..MappedDisk::default() }));
        for id in [GroupId(1), GroupId(2)] {
            let disks = (1..=3).map(DiskId).collect();
            map.put_group(PlacementGroup { id, geometry, disks, domain, ..PlacementGroup::default() });
        }
        // Two disks report 105 fragments each, and the shards that answer know 5 blobs.
        let known = [GroupCount { group: GroupId(1), blobs: 5, ..GroupCount::default() }];
        let all = with_uncounted(&known, &map, &[DiskId(1), DiskId(2)].into(), 210);
        assert_eq!(
            all.iter().map(|count| (count.group.0, count.blobs)).collect::<Vec<_>>(),
            [(1, 5), (1, 50), (2, 50)]
        );
    }
}
