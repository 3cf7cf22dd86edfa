//! Decides which data directories a process may use.
//!
//! An empty directory could be a new disk, or the mount point of a disk that is not mounted. In the second case,
//! writing to the directory would hide the mistake and fill the wrong device.
//!
//! # Invariants
//! Only an operator's command removes a disk. If one of this process's disks is missing, an empty directory that could
//! be its mount point stays unused. If a disk has held data, its id is never given to an empty directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use cairn_catalog::query::{MemberDisk, MemberNode, Members};
use cairn_catalog::rows::{DiskState, NodeProfile};
use cairn_fragments::DiskIdentity;
use cairn_tls::Serial;
use cairn_types::{ClusterId, DiskId, NodeId, NodeState};

/// The content of a data directory, read before anything is changed.
#[derive(Clone, Debug)]
pub struct ExaminedDirectory {
    pub directory: PathBuf,
    pub exists: bool,
    pub is_mount_point: bool,
    /// The random bytes by which the cluster recognises the directory.
    pub claim: Option<Bytes>,
    pub(crate) content: Content,
    pub(crate) origin: Origin,
    /// The random bytes by which the cluster recognises the node that most recently used the directory.
    pub node_claim: Option<Bytes>,
    /// The directories that `cairn admin disk add` has added to that node.
    pub added_directories: Vec<PathBuf>,
    /// The metadata members that `cairn admin metadata recover` has given up (excluded for good). This process must not
    /// call them.
    pub given_up: BTreeSet<NodeId>,
    /// After a restore: all metadata members with ids below this one are given up too.
    pub given_up_below: NodeId,
    pub revoked: BTreeSet<Serial>,
    /// Whether the directory has metadata of format 0.
    pub needs_conversion: bool,
    /// Whether the directory is marked as a copy for a rehearsal.
    pub is_rehearsal: bool,
}

/// How a process came to know about a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    Configured,
    /// An administrator's command has added the directory. A new disk is created in such a directory only by a command,
    /// never automatically.
    Added,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// The directory is missing, empty, or not yet initialised as a disk.
    Nothing,
    /// A disk, perhaps of another cluster.
    Disk(DiskIdentity),
    /// The directory cannot be read. The string is the reason.
    Unreadable(String),
}

/// The ways in which a process may use a data directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum DirectoryUse {
    /// The directory is a known disk, or becomes a new one.
    Usable,
    /// The directory is empty, and might be the mount point of the given missing disk.
    WaitsFor(DiskId),
    /// The directory is empty, and nothing is mounted on it. It was the mount point of the given disk, which an
    /// operator has removed. A new device must be mounted before the directory is used.
    NeedsMount(DiskId),
    /// Like `NeedsMount`, but the given disk has moved to another node or directory while this process ran.
    Vacated(DiskId),
    /// The directory contains a disk that was removed by an operator's command.
    Removed(DiskId),
    /// The directory was added by command, and no disk of this process belongs there now.
    Unused,
    /// The directory cannot be read, for this reason.
    Unreadable(String),
}

impl ExaminedDirectory {
    pub(crate) fn new(directory: &Path, origin: Origin, content: Content) -> Self {
        let (directory, added_directories) = (directory.to_owned(), Vec::new());
        Self {
            directory,
            exists: true,
            is_mount_point: false,
            claim: None,
            content,
            origin,
            node_claim: None,
            added_directories,
            given_up: BTreeSet::new(),
            given_up_below: NodeId(0),
            revoked: BTreeSet::new(),
            needs_conversion: false,
            is_rehearsal: false,
        }
    }

    /// Returns the cluster of the disk in this directory; `None` if no disk was found.
    pub fn cluster(&self) -> Option<ClusterId> {
        match &self.content {
            Content::Disk(identity) => Some(identity.cluster),
            Content::Nothing | Content::Unreadable(_) => None,
        }
    }

    /// Returns the absolute path, as the cluster stores it.
    pub fn path(&self) -> String {
        absolute(&self.directory)
    }

    /// Returns the cluster's record of the disk in this directory.
    ///
    /// A directory without an identity file is looked up by its `claim`. The disk with this claim is returned in two
    /// cases. First, the disk was removed. Second, the disk is not in `in_use` (the disks of the placement groups),
    /// which means that the process crashed before it wrote the identity file. In all other cases, the disk has lost
    /// its identity file along with its data. The result is then `None`, so the directory counts as empty, and the disk
    /// counts as missing.
    fn registered<'a>(&self, disks: &'a [MemberDisk], in_use: &BTreeSet<DiskId>) -> Option<&'a MemberDisk> {
        match &self.content {
            Content::Disk(identity) => disks.iter().find(|disk| disk.disk == identity.disk),
            Content::Nothing => {
                let begun = disks.iter().find(|disk| self.claim.as_ref() == Some(&disk.row.claim));
                begun.filter(|disk| disk.row.state == DiskState::Removed || !in_use.contains(&disk.disk))
            }
            Content::Unreadable(_) => None,
        }
    }
}

/// Returns the path as the cluster stores it. Symbolic links are kept, so the path is the same whether a disk is
/// mounted or not.
pub(crate) fn absolute(path: &Path) -> String {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string()
}

/// Returns the claim (the identifying random bytes) of the node that owns these directories. The directories can hold
/// different claims, because a disk might have been moved here from another node. The most frequent claim is then
/// returned. In a tie, the claim wins that is registered in `nodes` under `name`, the name of this process.
pub(crate) fn node_claim(examined: &[ExaminedDirectory], nodes: &[MemberNode], name: &str) -> Option<Bytes> {
    let claims = || examined.iter().filter_map(|one| one.node_claim.as_ref());
    let has_name = |claim: &Bytes| nodes.iter().any(|node| node.row.claim == claim && node.row.profile.name == name);
    claims().max_by_key(|claim| (claims().filter(|other| other == claim).count(), has_name(claim), *claim)).cloned()
}

/// Returns the node under which this process was registered before its restart. The node is found by `claim`. If all
/// directories are empty, there is no claim, and the node is found by name, address and roles.
pub(crate) fn known_node<'a>(
    members: &'a Members,
    claim: Option<&Bytes>,
    profile: &NodeProfile,
) -> Option<&'a MemberNode> {
    let is_same = |node: &&MemberNode| match claim {
        Some(claim) => node.row.claim == *claim,
        None => {
            let known = &node.row.profile;
            // `cairn cluster cert readmit` registers a node without an address.
            node.row.state != NodeState::Removed
                && (&known.name, &known.roles) == (&profile.name, &profile.roles)
                && (known.address == profile.address || known.address.is_empty())
        }
    };
    members.nodes.iter().find(is_same)
}

/// Decides how each directory of a node may be used. `disks` lists all disks of the cluster. `in_use` holds the ids of
/// the disks that belong to a placement group.
pub(crate) fn directory_uses(
    examined: &[ExaminedDirectory],
    disks: &[MemberDisk],
    in_use: &BTreeSet<DiskId>,
    node: Option<NodeId>,
) -> Vec<DirectoryUse> {
    let here: BTreeSet<DiskId> = examined.iter().filter_map(|one| Some(one.registered(disks, in_use)?.disk)).collect();
    let is_missing = |disk: &&MemberDisk| {
        Some(disk.row.node) == node && disk.row.state != DiskState::Removed && !here.contains(&disk.disk)
    };
    let missing: Vec<&MemberDisk> = disks.iter().filter(is_missing).collect();
    let paths: Vec<String> = examined.iter().map(ExaminedDirectory::path).collect();
    // Look for a missing disk whose last known directory is no longer configured. The directory may have been renamed,
    // so any empty directory could be this disk's mount point.
    let without_directory = missing.iter().find(|disk| !paths.contains(&disk.row.directory));
    let has_a_disk = |path: &String| {
        let mut own = disks.iter().filter(|disk| Some(disk.row.node) == node && disk.row.state != DiskState::Removed);
        own.any(|disk| disk.row.directory == *path)
    };
    // After a restore, the cluster has forgotten the disks that were added to this process after the backup. Such a
    // disk has the same `node_claim` as one of the configured directories, which shows that it belongs to this process.
    // So the process uses the disk again.
    let is_forgotten = |one: &ExaminedDirectory| {
        let is_own =
            examined.iter().any(|other| other.origin == Origin::Configured && other.node_claim == one.node_claim);
        is_own && one.node_claim.is_some() && one.cluster().is_some() && one.registered(disks, in_use).is_none()
    };
    let decide = |(one, path): (&ExaminedDirectory, &String)| match (&one.content, one.registered(disks, in_use)) {
        _ if one.origin == Origin::Added && !has_a_disk(path) && !is_forgotten(one) => DirectoryUse::Unused,
        (Content::Unreadable(reason), _) => DirectoryUse::Unreadable(reason.clone()),
        (_, Some(disk)) if disk.row.state == DiskState::Removed => DirectoryUse::Removed(disk.disk),
        (Content::Disk(_), _) | (_, Some(_)) => DirectoryUse::Usable,
        (Content::Nothing, None) => {
            let awaited = missing.iter().find(|disk| disk.row.directory == *path).or(without_directory);
            let last = disks.iter().filter(|disk| Some(disk.row.node) == node && disk.row.directory == *path).last();
            match (awaited, last) {
                (Some(disk), _) => DirectoryUse::WaitsFor(disk.disk),
                (None, Some(disk)) if !one.exists || (disk.row.is_mount_point && !one.is_mount_point) => {
                    DirectoryUse::NeedsMount(disk.disk)
                }
                _ if one.origin == Origin::Added => DirectoryUse::Unused,
                _ => DirectoryUse::Usable,
            }
        }
    };
    examined.iter().zip(&paths).map(decide).collect()
}

/// Logs why a directory is not used, and what the operator can do.
pub(crate) fn report(directory: &Path, directory_use: &DirectoryUse) {
    let directory = directory.display();
    match directory_use {
        DirectoryUse::Usable | DirectoryUse::Unused => {}
        DirectoryUse::WaitsFor(DiskId(disk)) => tracing::error!(
            "{directory} is empty, and disk {disk} is missing: mount the disk, and it is used again. If it is lost for \
             good, mount an empty disk in its place and run `cairn admin disk replace {disk}`"
        ),
        DirectoryUse::NeedsMount(DiskId(disk)) => tracing::warn!(
            "nothing is mounted on {directory}, where the removed disk {disk} was: mount a new disk there, and \
             Cairn will use it"
        ),
        DirectoryUse::Vacated(DiskId(disk)) => tracing::warn!(
            "nothing is mounted on {directory}, and disk {disk} has moved away: mount a new disk there, or take the \
             directory out of `data` before the next start"
        ),
        DirectoryUse::Removed(DiskId(disk)) => tracing::warn!(
            "{directory} is not used: it contains disk {disk}, which was removed by command. To use the disk again, \
             run `cairn admin disk admit {disk}`"
        ),
        DirectoryUse::Unreadable(reason) => {
            tracing::error!("{directory} is not used, because it cannot be read: {reason}");
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{DiskRow, NodeRow};

    use super::{
        BTreeSet, Bytes, Content, DirectoryUse, DiskId, DiskIdentity, DiskState, ExaminedDirectory, MemberDisk,
        MemberNode, Members, NodeId, NodeProfile, Origin, known_node, node_claim,
    };

    const NODE: Option<NodeId> = Some(NodeId(1));

    /// Calls [`super::directory_uses`] for a cluster whose placement groups have no disks yet.
    fn directory_uses(examined: &[ExaminedDirectory], disks: &[MemberDisk], node: Option<NodeId>) -> Vec<DirectoryUse> {
        super::directory_uses(examined, disks, &BTreeSet::new(), node)
    }

    /// Returns the disk `id` of node 1, last mounted at `/d{id}`.
    fn disk(id: u64) -> MemberDisk {
        let claim = Bytes::from(format!("claim {id}"));
        let row = DiskRow { claim, node: NodeId(1), directory: format!("/d{id}"), ..DiskRow::default() };
        MemberDisk { disk: DiskId(id), row, ..MemberDisk::default() }
    }

    fn removed(id: u64) -> MemberDisk {
        let mut disk = disk(id);
        disk.row.state = DiskState::Removed;
        disk
    }

    fn empty(path: &str) -> ExaminedDirectory {
        ExaminedDirectory::new(path.as_ref(), Origin::Configured, Content::Nothing)
    }

    fn holds(path: &str, id: u64) -> ExaminedDirectory {
        let identity = DiskIdentity { disk: DiskId(id), ..DiskIdentity::default() };
        ExaminedDirectory { content: Content::Disk(identity), ..empty(path) }
    }

    #[test]
    fn the_empty_directory_of_a_missing_disk_does_not_become_a_new_disk() {
        let examined = [holds("/d1", 1), empty("/d2"), empty("/d3")];
        let expected = [DirectoryUse::Usable, DirectoryUse::WaitsFor(DiskId(2)), DirectoryUse::Usable];
        assert_eq!(
            directory_uses(&examined, &[disk(1), disk(2)], NODE),
            expected,
            "disk 2 belongs in /d2, so /d3 becomes a new disk"
        );
        assert_eq!(
            directory_uses(&examined, &[disk(1), removed(2)], NODE),
            [DirectoryUse::Usable, DirectoryUse::Usable, DirectoryUse::Usable]
        );
    }

    #[test]
    fn a_missing_disk_with_an_unknown_directory_blocks_every_empty_directory() {
        let moved = [holds("/new/d1", 1), empty("/new/d2"), empty("/new/d3")];
        let expected = [DirectoryUse::Usable, DirectoryUse::WaitsFor(DiskId(2)), DirectoryUse::WaitsFor(DiskId(2))];
        assert_eq!(directory_uses(&moved, &[disk(1), disk(2)], NODE), expected);
    }

    #[test]
    fn an_added_directory_never_becomes_a_new_disk_by_itself() {
        let added = |one| [ExaminedDirectory { origin: Origin::Added, ..one }];
        assert_eq!(directory_uses(&added(holds("/d1", 1)), &[disk(1)], NODE), [DirectoryUse::Usable]);
        assert_eq!(directory_uses(&added(empty("/d1")), &[disk(1)], NODE), [DirectoryUse::WaitsFor(DiskId(1))]);
        assert_eq!(directory_uses(&added(empty("/d1")), &[removed(1)], NODE), [DirectoryUse::Unused]);
        assert_eq!(directory_uses(&added(empty("/typo")), &[disk(1)], NODE), [DirectoryUse::Unused]);
    }

    #[test]
    fn a_directory_that_vanished_with_its_removed_disk_is_not_created_again() {
        let below_a_mount_point = ExaminedDirectory { exists: false, ..empty("/d1") };
        assert_eq!(directory_uses(&[below_a_mount_point], &[removed(1)], NODE), [DirectoryUse::NeedsMount(DiskId(1))]);
    }

    #[test]
    fn a_node_is_known_by_most_of_its_directories() {
        let of = |claim: &'static str| ExaminedDirectory { node_claim: Some(claim.into()), ..empty("/d") };
        assert_eq!(node_claim(&[empty("/d")], &[], ""), None);
        assert_eq!(node_claim(&[of("a"), empty("/d"), of("b"), of("a")], &[], ""), Some("a".into()));
    }

    #[test]
    fn a_node_with_one_disk_stays_itself_when_a_second_disk_is_moved_in() {
        let of = |claim: &'static str| ExaminedDirectory { node_claim: Some(claim.into()), ..empty("/d") };
        let nodes = ["a", "b"].map(|name| {
            let profile = NodeProfile { name: name.into(), ..NodeProfile::default() };
            MemberNode { row: NodeRow { claim: name.into(), profile, ..NodeRow::default() }, ..MemberNode::default() }
        });
        for name in ["a", "b"] {
            assert_eq!(node_claim(&[of("a"), of("b")], &nodes, name), Some(name.into()));
        }
        assert_eq!(node_claim(&[of("a"), of("b"), of("b")], &nodes, "a"), Some("b".into()), "only in a tie");
    }

    #[test]
    fn disks_that_changed_places_are_used() {
        let examined = [holds("/d2", 1), holds("/d1", 2)];
        assert_eq!(directory_uses(&examined, &[disk(1), disk(2)], NODE), [DirectoryUse::Usable, DirectoryUse::Usable]);
    }

    #[test]
    fn missing_disks_of_other_nodes_do_not_matter() {
        assert_eq!(directory_uses(&[empty("/d1")], &[disk(1)], Some(NodeId(2))), [DirectoryUse::Usable]);
        assert_eq!(directory_uses(&[empty("/d1")], &[disk(1)], None), [DirectoryUse::Usable]);
    }

    #[test]
    fn the_mount_point_of_a_removed_disk_waits_for_a_new_device() {
        let mut old = removed(1);
        old.row.is_mount_point = true;
        assert_eq!(directory_uses(&[empty("/d1")], &[old.clone()], NODE), [DirectoryUse::NeedsMount(DiskId(1))]);
        let mounted = ExaminedDirectory { is_mount_point: true, ..empty("/d1") };
        assert_eq!(directory_uses(&[mounted], &[old], NODE), [DirectoryUse::Usable]);
        assert_eq!(directory_uses(&[empty("/d1")], &[removed(1)], NODE), [DirectoryUse::Usable]);
    }

    #[test]
    fn a_removed_disk_that_returns_is_not_used() {
        assert_eq!(directory_uses(&[holds("/d1", 1)], &[removed(1)], NODE), [DirectoryUse::Removed(DiskId(1))]);
    }

    #[test]
    fn an_interrupted_registration_goes_on_and_a_disk_that_lost_its_data_counts_as_missing() {
        let begun = || ExaminedDirectory { claim: Some(Bytes::from("claim 1")), ..empty("/d1") };
        assert_eq!(directory_uses(&[begun()], &[disk(1)], NODE), [DirectoryUse::Usable]);
        let in_use = BTreeSet::from([DiskId(1)]);
        assert_eq!(super::directory_uses(&[begun()], &[disk(1)], &in_use, NODE), [DirectoryUse::WaitsFor(DiskId(1))]);
        assert_eq!(super::directory_uses(&[begun()], &[removed(1)], &in_use, NODE), [DirectoryUse::Removed(DiskId(1))]);
    }

    #[test]
    fn an_unreadable_directory_leaves_the_others_usable() {
        let broken = ExaminedDirectory { content: Content::Unreadable("an I/O error".to_owned()), ..empty("/d2") };
        let expected = [DirectoryUse::Usable, DirectoryUse::Unreadable("an I/O error".to_owned())];
        assert_eq!(directory_uses(&[holds("/d1", 1), broken], &[disk(1), disk(2)], NODE), expected);
    }

    #[test]
    fn a_node_whose_directories_are_all_empty_is_known_by_name_and_address() {
        let profile =
            |name: &str| NodeProfile { name: name.into(), address: "10.0.0.1:1".into(), ..NodeProfile::default() };
        let row = NodeRow { claim: Bytes::from("node"), profile: profile("a"), ..NodeRow::default() };
        let node = MemberNode { node: NodeId(7), row, ..MemberNode::default() };
        let members = Members { nodes: vec![node], ..Members::default() };
        let known = |claim: Option<&str>, name| {
            let claim = claim.map(|claim| Bytes::from(claim.to_owned()));
            known_node(&members, claim.as_ref(), &profile(name)).map(|node| node.node)
        };
        assert_eq!(known(None, "a"), Some(NodeId(7)));
        assert_eq!(known(None, "b"), None);
        assert_eq!(known(Some("node"), "b"), Some(NodeId(7)));
        assert_eq!(known(Some("other"), "a"), None);
    }
}
