//! Collects what [`tolerance`] needs to know, and returns its numbers for the status page.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use cairn_admin_listener::{MayFail, NodeLine};
use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_catalog::query::{MemberDisk, Members};
use cairn_catalog::rows::ClusterRow;
use cairn_directories::holds_cluster_key;
use cairn_metadata::{Health, MemberStatus};
use cairn_placement::{FailureDomain, KeyCopies, Layout, MemberHome, PlacementTable, ShardMember, tolerance};
use cairn_types::{DiskId, FormatNumber, GroupCount, NodeId, ShardId};
use futures::future::join_all;

use super::lines::Responses;
use super::verdict::audited_disks;
use super::{ClusterStatus, endangered_blobs};
use crate::examine::in_directory;

/// A copy of the cluster key that cannot be read within this time does not count.
const KEY_WAIT_MAX: Duration = Duration::from_secs(1);

/// What the cluster has stored, and where.
pub(super) struct Stored {
    pub(super) table: PlacementTable,
    pub(super) counts: Vec<GroupCount>,
    pub(super) shards: Vec<ShardId>,
    pub(super) key: KeyCopies,
    pub(super) format: FormatNumber,
}

/// What works now.
pub(super) struct Answers<'a> {
    pub(super) members: &'a Members,
    pub(super) responses: &'a Responses,
    pub(super) nodes: &'a [NodeLine],
    pub(super) summary: Option<&'a Health>,
}

impl Answers<'_> {
    /// Returns `None` if the numbers are unknown.
    pub(super) fn may_fail(&self, stored: Stored) -> Option<MayFail> {
        let summary = self.summary?;
        let readable: BTreeSet<DiskId> = self.responses.working_disks().map(|disk| disk.disk).collect();
        // A disk that was just opened may be an old copy. The healer says 0 only after it has ruled that out.
        if endangered_blobs(summary)? > 0 && !readable.is_subset(&audited_disks(summary, self.responses)) {
            return None;
        }
        let gateways = self.nodes.iter().filter(|line| line.up && line.role.split(' ').any(|role| role == "gateway"));
        let layout = Layout {
            table: stored.table,
            counts: stored.counts,
            readable,
            writable: self.responses.writable_disks(),
            shards: stored.shards.iter().map(|shard| self.members_of(*shard)).collect::<Option<_>>()?,
            key: stored.key,
            gateways: gateways.map(|line| NodeId(line.node)).collect(),
            allows_more_copies: stored.format >= METADATA_COPIES_FORMAT,
        };
        Some(MayFail {
            disks: tolerance(&layout, FailureDomain::Disk)?.into(),
            nodes: tolerance(&layout, FailureDomain::Node)?.into(),
            zones: tolerance(&layout, FailureDomain::Zone)?.into(),
            is_key_elsewhere: layout.key == KeyCopies::Elsewhere,
        })
    }

    /// Returns the members of a shard as its leader sees them; `None` if no leader has answered.
    fn members_of(&self, shard: ShardId) -> Option<Vec<ShardMember>> {
        let member = |status: &MemberStatus| {
            let takes_writes = self.responses.can_store(status.node, shard);
            // A member that stores nothing lacks the latest writes.
            let is_copy = takes_writes && (status.is_voter || status.is_in_step);
            Some(ShardMember { home: self.home_of(status.node)?, is_voter: status.is_voter, is_copy, takes_writes })
        };
        self.responses.leader_of(shard)?.members.iter().map(member).collect()
    }

    /// A member of `cairn server` is on the disk with whose claim its own claim begins.
    fn home_of(&self, node: NodeId) -> Option<MemberHome> {
        let row = &self.members.nodes.iter().find(|member| member.node == node)?.row;
        Some(match self.members.disks.iter().find(|disk| row.claim.starts_with(&disk.row.claim)) {
            Some(disk) => MemberHome::Disk(disk.disk),
            None => MemberHome::Node { node, zone: row.profile.zone.clone() },
        })
    }
}

impl ClusterStatus {
    /// Reads the copies of the cluster key, if this process keeps them on its disks. Leaves out the disks that are
    /// known to hang, so that the reads cannot pile up.
    pub(super) async fn key_copies(&self, cluster: &ClusterRow, members: &Members, responses: &Responses) -> KeyCopies {
        let has_key_file =
            |disk: &MemberDisk| self.key_file.as_ref().is_some_and(|file| file.starts_with(&disk.row.directory));
        if !self.keeps_key_on_disks && !members.disks.iter().any(has_key_file) {
            return KeyCopies::Elsewhere;
        }
        let quick = responses.working_disks().filter(|disk| !disk.is_stalled);
        let disks = quick.filter_map(|status| members.disks.iter().find(|disk| disk.disk == status.disk));
        let read = async |disk: &MemberDisk| {
            if has_key_file(disk) {
                return Some(disk.disk);
            }
            let id = cluster.cluster_key_id.clone();
            let holds = in_directory(Path::new(&disk.row.directory), move |path| Ok(holds_cluster_key(path, &id)));
            matches!(self.context.clock.within(KEY_WAIT_MAX, holds).await, Ok(Ok(true))).then_some(disk.disk)
        };
        let reads: Vec<_> = disks.map(read).collect();
        KeyCopies::OnDisks(join_all(reads).await.into_iter().flatten().collect())
    }
}

/// Returns the classes of the pools that have no group for a new blob.
pub(super) fn classes_without_uploads(table: &PlacementTable, responses: &Responses) -> Vec<String> {
    let writable = responses.writable_disks();
    let is_closed = |class: &_| table.choose(*class, &|disk| writable.contains(&disk), &|_| 0, 0, &[]).is_none();
    table.map().pools().map(|pool| pool.class).filter(is_closed).map(|class| class.as_str().to_owned()).collect()
}
