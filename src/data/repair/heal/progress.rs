//! Estimates how many bytes are left to rebuild, and how long that takes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cairn_metadata::{PlaceName, RebuildProgress, Reports};
use cairn_placement::PlaceToFill;
use cairn_runtime::Instant;
use cairn_types::{GroupCount, GroupId, NodeId};

use super::plan::Plan;
use crate::limits::RATE_WINDOW;

/// Returns the bytes that each place lacks. A node reports this number once it has begun to fill the place. Until then,
/// the estimate is the number of blobs times the mean length of the cluster's fragments.
pub(super) fn left_bytes(plan: &Plan, reports: &Reports, counts: &[GroupCount]) -> BTreeMap<PlaceName, u64> {
    let all = || reports.nodes.values().map(|received| &received.report);
    let measured: BTreeMap<PlaceName, u64> =
        all().flat_map(|report| &report.filling).map(|filling| (filling.place, filling.left_bytes)).collect();
    let Some(danger) = &plan.danger else { return measured };
    let whole: BTreeSet<&PlaceName> = all().flat_map(|report| &report.whole).collect();
    let mut group_blobs: BTreeMap<GroupId, u64> = BTreeMap::new();
    counts.iter().for_each(|count| *group_blobs.entry(count.group).or_default() += count.blobs);
    let mean = mean_fragment_bytes(reports);
    let left = |place: &PlaceToFill| {
        let name = PlaceName { group: place.group, index: place.index.get(), since: place.since };
        let has_moved = plan.map.group(place.group).is_some_and(|group| group.filling_of(place.index).is_some());
        let blobs = if has_moved { group_blobs.get(&place.group).copied().unwrap_or(0) } else { place.blobs };
        (name, measured.get(&name).copied().unwrap_or_else(|| blobs.saturating_mul(mean)))
    };
    danger.places.iter().map(left).filter(|(name, _)| !whole.contains(name)).collect()
}

fn mean_fragment_bytes(reports: &Reports) -> u64 {
    let disks = || reports.nodes.values().flat_map(|received| &received.report.disks);
    let bytes: u64 = disks().map(|disk| disk.used_bytes).sum();
    bytes.checked_div(disks().map(|disk| disk.fragments).sum()).unwrap_or(0)
}

/// Measures how fast the cluster rebuilds.
#[derive(Default)]
pub(super) struct Rate {
    /// Bytes rebuilt since the present rebuild began, or since this healer began to watch.
    done: u64,
    /// Bytes that each node had rebuilt at its last report.
    known: BTreeMap<NodeId, u64>,
    /// Past values of `done` with the times at which they were reported, the newest last.
    samples: VecDeque<(Instant, u64)>,
}

impl Rate {
    /// Updates the measured rate from the nodes' reports, and returns the progress. Returns `None` while nothing is
    /// left to rebuild.
    pub(super) fn progress(&mut self, reports: &Reports, left_bytes: u64, now: Instant) -> Option<RebuildProgress> {
        for (node, received) in &reports.nodes {
            let rebuilt = received.report.rebuilt_bytes;
            let before = self.known.insert(*node, rebuilt).unwrap_or(rebuilt);
            // A node that was restarted counts from 0 again.
            self.done += rebuilt.checked_sub(before).unwrap_or(rebuilt);
        }
        if left_bytes == 0 {
            *self = Self { known: std::mem::take(&mut self.known), ..Self::default() };
            return None;
        }
        let reported = reports.nodes.values().map(|received| received.received).max().unwrap_or(now);
        // Take samples only after the first bytes were rebuilt. Before that, the nodes may not have received their
        // lists of places, and that idle time would lower the rate.
        if self.done > 0 {
            self.samples.push_back((reported, self.done));
        }
        while self.samples.len() > 2 && self.samples[1].0 + RATE_WINDOW < now {
            self.samples.pop_front();
        }
        let bytes_per_second = self.bytes_per_second();
        let age = now.saturating_duration_since(reported).as_secs_f64();
        let left_seconds =
            (bytes_per_second > 0).then(|| (left_bytes as f64 / bytes_per_second as f64 - age).round() as u64);
        Some(RebuildProgress {
            done_bytes: self.done,
            left_bytes,
            bytes_per_second,
            left_seconds,
            ..RebuildProgress::default()
        })
    }

    fn bytes_per_second(&self) -> u64 {
        let (Some((begun, before)), Some((now, done))) = (self.samples.front(), self.samples.back()) else { return 0 };
        let millis = u64::try_from(now.duration_since(*begun).as_millis()).unwrap_or(u64::MAX);
        (done - before).saturating_mul(1_000).checked_div(millis).unwrap_or(0)
    }
}
