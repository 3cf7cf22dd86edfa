//! Determines which disks are available, and which disks must hand their places over to others.
//!
//! "The leader" is the leader of the root shard, which receives the reports of the storage nodes. A disk is "fenced" if
//! it takes no more writes because a write or sync has failed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::query::{MemberDisk, Members};
use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskReport, Reports};
use cairn_placement::DiskLoad;
use cairn_placement::limits::MISSING_DISKS_MAX_DIVISOR;
use cairn_runtime::Instant;
use cairn_types::{DiskId, NodeId, NodeState, UnixMillis};

use crate::limits::WRITES_REFUSED_MAX;

/// Whether a disk is available.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Presence {
    /// Its node says that the disk can be read.
    Here,
    /// The leader is new and has not yet received a report from the disk's node.
    Unknown,
    /// The disk's node has stopped reporting, or does not report the disk as readable.
    Missing,
}

/// For each full, stalled or fenced disk, the time at which the healer first noticed that the disk refuses writes. The
/// healer keeps this value from one plan to the next.
#[derive(Default)]
pub(super) struct WriteRefusals(BTreeMap<DiskId, Instant>);

/// The state of the cluster's disks, combined from their rows in the root shard and the latest reports.
pub(super) struct Disks<'a> {
    members: &'a Members,
    reports: &'a Reports,
    removed_nodes: BTreeSet<NodeId>,
    refusing_for_long: BTreeSet<DiskId>,
    now: Instant,
    wall: UnixMillis,
}

impl<'a> Disks<'a> {
    pub(super) fn new(members: &'a Members, reports: &'a Reports, now: Instant, wall: UnixMillis) -> Self {
        let removed = members.nodes.iter().filter(|node| node.row.state == NodeState::Removed);
        let removed_nodes = removed.map(|node| node.node).collect();
        Self { members, reports, removed_nodes, refusing_for_long: BTreeSet::new(), now, wall }
    }

    /// Updates `refusals`, and finds the disks that have refused writes for the duration [`WRITES_REFUSED_MAX`].
    pub(super) fn with_refusals(self, refusals: &mut WriteRefusals) -> Self {
        let reports = self.all().filter_map(|disk| self.report(disk.disk));
        let refusing = reports.filter(|report| !report.takes_writes).map(|report| report.disk);
        refusals.0 = refusing.map(|disk| (disk, refusals.0.get(&disk).copied().unwrap_or(self.now))).collect();
        let for_long = refusals.0.iter().filter(|(_, since)| self.now >= **since + WRITES_REFUSED_MAX);
        Self { refusing_for_long: for_long.map(|(disk, _)| *disk).collect(), ..self }
    }

    pub(super) fn keeps_refusing_writes(&self, disk: DiskId) -> bool {
        self.refusing_for_long.contains(&disk) && !self.is_missing(disk)
    }

    fn all(&self) -> impl Iterator<Item = &'a MemberDisk> {
        let is_removed =
            |disk: &&MemberDisk| disk.row.state == DiskState::Removed || self.removed_nodes.contains(&disk.row.node);
        self.members.disks.iter().filter(move |disk| !is_removed(disk))
    }

    fn row(&self, disk: DiskId) -> Option<&'a MemberDisk> {
        self.members.disks.iter().find(|row| row.disk == disk)
    }

    /// Returns the last report about a disk, if its node still reports.
    pub(super) fn report(&self, disk: DiskId) -> Option<&'a DiskReport> {
        let node = self.row(disk)?.row.node;
        let received = self.reports.nodes.get(&node).filter(|_| !self.reports.is_silent(node, self.now))?;
        received.report.disks.iter().find(|report| report.disk == disk)
    }

    pub(super) fn presence(&self, disk: DiskId) -> Presence {
        let Some(row) = self.row(disk) else { return Presence::Missing };
        let has_reported = self.reports.nodes.contains_key(&row.row.node);
        match self.report(disk) {
            Some(report) if report.is_readable => Presence::Here,
            None if !has_reported && !self.reports.is_silent(row.row.node, self.now) => Presence::Unknown,
            _ => Presence::Missing,
        }
    }

    /// Returns whether a new leader is still waiting for the first report about some disk.
    pub(super) fn any_unknown(&self) -> bool {
        self.all().any(|disk| self.presence(disk.disk) == Presence::Unknown)
    }

    pub(super) fn is_missing(&self, disk: DiskId) -> bool {
        self.presence(disk) == Presence::Missing
    }

    /// Returns whether a disk is missing only because its device hangs. The hang has been short so far: a node reports
    /// a long hang as a failure instead.
    pub(super) fn hangs_briefly(&self, disk: DiskId) -> bool {
        self.report(disk).is_some_and(|report| report.is_hanging)
    }

    /// Returns whether a disk is present, but might lack fragments that the counts do not show.
    pub(super) fn is_unchecked(&self, disk: DiskId) -> bool {
        self.report(disk).is_some_and(|report| report.is_readable && report.is_unchecked)
    }

    pub(super) fn any_unchecked(&self) -> bool {
        self.all().any(|disk| self.is_unchecked(disk.disk))
    }

    /// Returns the time at which a disk went missing or was fenced, or `None` if the disk is working.
    pub(super) fn out_since(&self, disk: DiskId) -> Option<UnixMillis> {
        let row = self.row(disk)?;
        let is_fenced = self.report(disk).is_some_and(|report| report.is_fenced);
        let known = Some(row.row.missing_since).filter(|since| since.0 > 0);
        match self.presence(disk) {
            Presence::Here if !is_fenced => None,
            Presence::Unknown => known,
            Presence::Here | Presence::Missing => Some(known.unwrap_or(self.wall)),
        }
    }

    pub(super) fn reports(&self) -> &'a Reports {
        self.reports
    }

    pub(super) fn now(&self) -> Instant {
        self.now
    }

    /// Returns the disks whose stored `missing_since` is out of date, each with the new value (0 for a working disk).
    pub(super) fn notes(&self) -> Vec<(DiskId, UnixMillis)> {
        let changed = self.all().filter_map(|row| {
            let since = self.out_since(row.disk).unwrap_or_default();
            let is_certain = self.presence(row.disk) != Presence::Unknown;
            (is_certain && since != row.row.missing_since).then_some((row.disk, since))
        });
        changed.collect()
    }

    /// Returns `(missing, total)` if more than a third of the disks are missing. The healer then moves no place,
    /// because the likely cause is a network or power failure, and the disks themselves are fine.
    pub(super) fn too_many_missing(&self) -> Option<(u64, u64)> {
        let all = self.all().count();
        let missing = self.all().filter(|disk| self.is_missing(disk.disk)).count();
        (missing * MISSING_DISKS_MAX_DIVISOR > all).then_some((missing as u64, all as u64))
    }

    /// Returns the disks that must give up all of their places: disks that are removed or draining, and disks that have
    /// been missing or fenced for longer than `rebuild_after`.
    pub(super) fn leaving(&self, rebuild_after: Duration) -> BTreeSet<DiskId> {
        let nodes: BTreeMap<NodeId, NodeState> =
            self.members.nodes.iter().map(|node| (node.node, node.row.state)).collect();
        let is_leaving = |disk: &&MemberDisk| {
            let node = nodes.get(&disk.row.node).copied().unwrap_or(NodeState::Removed);
            let is_told_to_leave =
                matches!(disk.row.state, DiskState::Removed | DiskState::Draining) || node != NodeState::Active;
            is_told_to_leave || self.is_out_for_long(disk, rebuild_after)
        };
        self.members.disks.iter().filter(is_leaving).map(|disk| disk.disk).collect()
    }

    fn is_out_for_long(&self, disk: &MemberDisk, rebuild_after: Duration) -> bool {
        let after = u64::try_from(rebuild_after.as_millis()).unwrap_or(u64::MAX);
        let is_long = |since: UnixMillis| self.wall.0 >= since.0.saturating_add(after);
        self.out_since(disk.disk).is_some_and(is_long) && !self.is_held(disk.row.node)
    }

    /// Returns whether an operator has put the node on hold for maintenance. During the hold, its disks are not rebuilt
    /// elsewhere.
    pub(super) fn is_held(&self, node: NodeId) -> bool {
        self.members.nodes.iter().any(|row| row.node == node && row.row.held_until > self.wall)
    }

    /// Returns the capacity and usage of each readable disk, as input for the planner.
    pub(super) fn loads(&self) -> BTreeMap<DiskId, DiskLoad> {
        let load = |report: &DiskReport| DiskLoad {
            capacity_bytes: report.used_bytes + report.free_bytes,
            used_bytes: report.used_bytes,
            takes_writes: report.takes_writes,
        };
        let here = self.all().filter_map(|disk| self.report(disk.disk)).filter(|report| report.is_readable);
        here.map(|report| (report.disk, load(report))).collect()
    }
}
