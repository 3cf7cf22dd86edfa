//! Watches whether repairs make progress. Only such repairs hold back the moves that even out the disks. Otherwise one
//! blob that cannot be rebuilt would keep a new disk empty for ever.

use std::collections::BTreeMap;

use cairn_metadata::{PlaceName, Reports};
use cairn_placement::{ClusterMap, Danger};
use cairn_runtime::Instant;
use cairn_types::{DiskId, GroupCount};

use super::disks::Disks;
use crate::limits::REPAIR_IDLE_MAX;

/// A piece of work whose progress is watched.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Job {
    /// A disk gets fragments that endangered blobs lack.
    Rebuild(DiskId, PlaceName),
    /// A disk gets fragments, but no blob becomes safer by that.
    Copy(DiskId, PlaceName),
    /// Gateways encode the blobs again that could be safer.
    Reencode,
}

/// The fewest blobs that a job had left so far, and when it reached that number.
#[derive(Clone, Copy)]
struct Record {
    left: u64,
    reached: Instant,
}

/// The progress of each present job. The healer keeps this value from one plan to the next.
#[derive(Default)]
pub(super) struct Repairs(BTreeMap<Job, Record>);

impl Repairs {
    /// Notes how many blobs each job has left. A new job counts as progress. Disks that take no writes have no jobs.
    pub(super) fn watch(&mut self, map: &ClusterMap, disks: &Disks<'_>, danger: &Danger, counts: &[GroupCount]) {
        let (measured, now) = (measured(disks.reports()), disks.now());
        let places = danger.places.iter().filter_map(|place| {
            let group = map.group(place.group)?;
            let disk = group.disks[usize::from(place.index.get())];
            disks.report(disk).filter(|report| report.takes_writes)?;
            let name = PlaceName { group: place.group, index: place.index.get(), since: place.since };
            // While a place is being filled, `place.blobs` counts all blobs of the group, so it shows no progress.
            let marked = if group.filling_of(place.index).is_some() { 0 } else { place.blobs };
            let left = measured.get(&name).map_or(u64::MAX, |left| left.saturating_add(marked));
            Some((if place.blobs > 0 { Job::Rebuild(disk, name) } else { Job::Copy(disk, name) }, left))
        });
        let is_unsafe = |count: &&GroupCount| map.group(count.group).is_some_and(|group| map.could_be_safer(group));
        let unsafe_blobs: u64 = counts.iter().filter(is_unsafe).map(|count| count.blobs).sum();
        let jobs = places.chain((unsafe_blobs > 0).then_some((Job::Reencode, unsafe_blobs)));
        let record = |(job, left)| {
            let unbeaten = self.0.get(&job).filter(|record| record.left <= left);
            (job, unbeaten.copied().unwrap_or(Record { left, reached: now }))
        };
        self.0 = jobs.map(record).collect();
    }

    /// Returns whether endangered blobs are becoming safer.
    pub(super) fn make_progress(&self, now: Instant) -> bool {
        self.advancing(now).any(|job| !matches!(job, Job::Copy(..)))
    }

    /// Returns the disk of each place that lacks fragments, if no job advances. While one does, the other places may
    /// just wait for their turn.
    pub(super) fn idle_places(&self, now: Instant) -> Vec<DiskId> {
        if self.advancing(now).next().is_some() {
            return Vec::new();
        }
        let disk = |job: &Job| match job {
            Job::Rebuild(disk, _) | Job::Copy(disk, _) => Some(*disk),
            Job::Reencode => None,
        };
        self.0.keys().filter_map(disk).collect()
    }

    fn advancing(&self, now: Instant) -> impl Iterator<Item = &Job> {
        self.0.iter().filter(move |(_, record)| now < record.reached + REPAIR_IDLE_MAX).map(|(job, _)| job)
    }
}

/// Returns how many fragments each place lacks, as far as its node has counted them.
fn measured(reports: &Reports) -> BTreeMap<PlaceName, u64> {
    let filling = reports.nodes.values().flat_map(|received| &received.report.filling);
    filling.map(|filling| (filling.place, filling.left_blobs)).collect()
}
