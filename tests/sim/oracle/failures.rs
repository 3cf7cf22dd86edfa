//! Checks how many disks, nodes and zones may fail: plays every set of that size against the drives.

use std::collections::{BTreeMap, BTreeSet};

use cairn_admin_listener::MayFail;
use cairn_metadata::{NodeStatus, ShardStatus};
use cairn_types::{DiskId, NodeId};

use super::picture::{Blob, Picture};

/// The names of the drive, the machine and the zone in which something really is.
pub(crate) type Site = [String; 3];

pub(super) struct Sites<'a> {
    pub(super) picture: &'a Picture,
    /// The statuses of the running metadata members.
    pub(super) statuses: &'a [NodeStatus],
    pub(super) members: BTreeMap<NodeId, Site>,
    pub(super) disks: BTreeMap<DiskId, Site>,
    /// The machines of the gateways.
    pub(super) gateways: Vec<String>,
}

impl Sites<'_> {
    pub(super) fn check(&self, claim: &MayFail) -> Result<(), String> {
        for (level, (noun, line)) in claim.lines().into_iter().enumerate() {
            let names = self.members.values().chain(self.disks.values()).map(|site| site[level].as_str());
            let gateways = self.gateways.iter().map(String::as_str).filter(|_| noun == "node");
            let names: Vec<&str> = names.chain(gateways).collect::<BTreeSet<_>>().into_iter().collect();
            if let Some(set) = sets(&names, line.without_loss.count).iter().find(|set| self.loses_data(set)) {
                return Err(format!("status says {line:?}, but the failure of {set:?} loses data"));
            }
            if let Some(set) = sets(&names, line.without_pause.count).iter().find(|set| self.stops_requests(set)) {
                return Err(format!("status says {line:?}, but the failure of {set:?} stops requests"));
            }
        }
        Ok(())
    }

    fn loses_data(&self, failed: &[&str]) -> bool {
        let is_readable = |blob: &Blob| {
            let found = blob.place.geometry.indexes().map(|index| self.picture.found_on(blob, index));
            let left = found.filter(|disks| disks.iter().any(|disk| is_left(self.disks.get(disk), failed)));
            left.count() >= usize::from(blob.place.geometry.data())
        };
        let has_member =
            |shard: &ShardStatus| shard.members.iter().any(|one| is_left(self.members.get(&one.node), failed));
        !self.picture.blobs.iter().all(is_readable) || !self.shards().all(has_member)
    }

    /// An upload needs two drives, unless its blob has no parity.
    fn stops_requests(&self, failed: &[&str]) -> bool {
        let has_majority = |shard: &ShardStatus| {
            let voters = || shard.members.iter().filter(|member| member.is_voter);
            2 * voters().filter(|voter| is_left(self.members.get(&voter.node), failed)).count() > voters().count()
        };
        let has_parity = self.picture.blobs.iter().any(|blob| blob.place.geometry.parity() > 0);
        let drives = self.disks.values().filter(|site| is_left(Some(site), failed)).count();
        self.loses_data(failed)
            || !self.shards().all(has_majority)
            || drives <= usize::from(has_parity)
            || self.gateways.iter().all(|gateway| failed.contains(&gateway.as_str()))
    }

    /// Returns each shard as its leader sees it.
    fn shards(&self) -> impl Iterator<Item = &ShardStatus> {
        self.statuses.iter().flat_map(|node| node.shards.iter().filter(|shard| shard.leader == Some(node.node)))
    }
}

fn is_left(site: Option<&Site>, failed: &[&str]) -> bool {
    site.is_some_and(|site| site.iter().all(|name| !failed.contains(&name.as_str())))
}

/// Returns all sets of 1 to `most` names.
fn sets<'a>(names: &[&'a str], most: u8) -> Vec<Vec<&'a str>> {
    let mut all = Vec::new();
    for (at, first) in names.iter().enumerate().filter(|_| most > 0) {
        all.push(vec![*first]);
        all.extend(sets(&names[at + 1..], most - 1).into_iter().map(|rest| [vec![*first], rest].concat()));
    }
    all
}

#[test]
fn every_set_is_played() {
    assert_eq!([0, 1, 2, 9].map(|most| sets(&["a", "b", "c", "d"], most).len()), [0, 4, 10, 15]);
}
