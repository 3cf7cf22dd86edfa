//! The operations of the admin API on disks. Each operation makes all its checks before its first change, and can
//! safely be repeated. If a step after the first change fails, the error says what has already been changed.

use std::collections::BTreeSet;
use std::path::Path;

use cairn_catalog::command::SetDiskState;
use cairn_catalog::query::{MemberDisk, MemberNode, Members};
use cairn_catalog::rows::DiskState;
use cairn_metadata::DiskHealth;
use cairn_model::admin::{AdminError, Administrator, DiskAction, DiskOrder, Done, Entity, Perform};
use cairn_placement::{ClusterMap, Narrowing};
use cairn_runtime::boxed;
use cairn_types::{DiskId, NodeState};
use serde::{Deserialize, Serialize};

use super::class::{require_pools, store_change, try_change};
use super::redundancy::{self, Loss};

/// Creates a new disk in an empty directory of a running node.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddDisk {
    pub node: u64,
    pub directory: String,
    /// Whether to accept a directory that is not a mount point. By default such a directory is refused if all other
    /// disks of the node are mount points, because the mount was probably forgotten.
    #[serde(default)]
    pub unmounted: bool,
}

/// Removes a disk from the cluster, and creates a new disk in the same directory. The directory must be empty.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceDisk {
    pub disk: u64,
    /// Whether to accept a directory that is not a mount point. By default such a directory is refused if the old
    /// disk's directory was a mount point.
    #[serde(default)]
    pub unmounted: bool,
    /// Removing the old disk can lose blobs. The administrator accepts the loss of at most this many.
    #[serde(default)]
    pub lose: u64,
}

/// Removes a disk from the cluster. Its directory may then be used for a new disk.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveDisk {
    pub disk: u64,
    /// Removing the disk can lose blobs. The administrator accepts the loss of at most this many.
    #[serde(default)]
    pub lose: u64,
}

/// Moves the data of a disk to other disks, so that the disk can be removed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainDisk {
    pub disk: u64,
    /// Whether the cluster may change to a geometry with fewer fragments, such as from 4 + 2 to 2 + 2.
    #[serde(default)]
    pub narrower: bool,
}

/// Tests a disk and puts it back into service. This works for a removed, draining or *fenced* disk. A fenced disk
/// takes no writes because a write has failed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdmitDisk {
    pub disk: u64,
}

/// Gives disks a label. The data of their former pools moves to other disks.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabelDisks {
    pub disks: Vec<u64>,
    /// The empty text takes the labels away.
    pub label: String,
    /// Whether the pools that lose these disks may change to a geometry with fewer fragments.
    #[serde(default)]
    pub narrower: bool,
}

#[derive(Serialize, Deserialize)]
pub struct DiskAdded {
    pub disk: u64,
    pub node_name: String,
    pub directory: String,
}

#[derive(Serialize, Deserialize)]
pub struct DiskReplaced {
    #[serde(flatten)]
    pub new: DiskAdded,
    /// Bytes that the cluster has to rebuild; `None` if the rebuilding has not been planned yet.
    pub left_bytes: Option<u64>,
}

impl Perform for AddDisk {
    type Answer = DiskAdded;

    fn about(&self) -> String {
        format!("directory {:?} of node {}", self.directory, self.node)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<DiskAdded, AdminError> {
        let members = redundancy::members(by).await?;
        let site = Site::new(by, &members, self.node, &self.directory)?;
        let Some(known) = site.disk_in(&members) else {
            let others = || members.disks.iter().filter(|disk| disk.row.node == site.node.node);
            if !self.unmounted && others().count() > 0 && others().all(|disk| disk.row.is_mount_point) {
                site.order(DiskAction::CheckEmpty { needs_mount: true }).await?;
            }
            return site.add().await;
        };
        // The catalog already lists a disk in this directory. If that disk is present, this command has run before and
        // has nothing left to do.
        match site.order(DiskAction::CheckPresent(known.0)).await {
            Ok(_) => Ok(site.added(known)),
            Err(reason) => Err(AdminError::Refused(format!(
                "{reason}. For a new disk in its place, run `cairn admin disk replace {}`",
                known.0
            ))),
        }
    }
}

impl Perform for ReplaceDisk {
    type Answer = DiskReplaced;

    fn about(&self) -> String {
        format!("{}, may lose {} blobs", entity(self.disk), self.lose)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<DiskReplaced, AdminError> {
        let members = redundancy::members(by).await?;
        let old = find(&members, self.disk)?;
        let site = Site::of(by, &members, old)?;
        // If the old disk is already removed and its directory has a new disk, this command has run before.
        if let (DiskState::Removed, Some(new)) = (old.row.state, site.disk_in(&members)) {
            return Ok(DiskReplaced {
                new: site.added(new),
                left_bytes: redundancy::left_to_rebuild(by, old.disk).await,
            });
        }
        site.order(DiskAction::CheckEmpty { needs_mount: old.row.is_mount_point && !self.unmounted }).await?;
        accept_loss(by, &BTreeSet::from([old.disk]), self.lose).await?;
        set_state(by, old.disk, DiskState::Removed, "replaced").await?;
        let new = site.add().await.map_err(|error| error.after(format!("disk {} was removed", self.disk)))?;
        Ok(DiskReplaced { new, left_bytes: redundancy::left_to_rebuild(by, old.disk).await })
    }
}

impl Perform for RemoveDisk {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{}, may lose {} blobs", entity(self.disk), self.lose)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let members = redundancy::members(by).await?;
        let disk = find(&members, self.disk)?;
        if disk.row.state == DiskState::Removed {
            return Ok(Done {});
        }
        let line = health_of(by, disk).await?;
        // A disk whose device has only just begun to hang is reported as missing, but still counts as present here.
        let is_there = line.missing_since.is_none() || line.hangs_briefly;
        if is_there {
            redundancy::refuse_during_restore(by, &entity(self.disk)).await?;
        }
        if is_there && (is_in_use(&line) || redundancy::needs_any_of(by, &BTreeSet::from([disk.disk])).await?) {
            let advice = match disk.row.state {
                DiskState::Draining => "wait until it is drained. `cairn admin heal status` shows the progress",
                _ => "drain it first",
            };
            return Err(AdminError::Refused(format!("disk {} is in use: {advice}", self.disk)));
        }
        if is_there && let Some(member) = redundancy::metadata_member_on(by, disk.disk).await? {
            return Err(AdminError::Refused(format!(
                "disk {} still holds metadata member {}, which moves when another disk is free: try again in a minute",
                self.disk, member.0
            )));
        }
        accept_loss(by, &BTreeSet::from([disk.disk]), self.lose).await?;
        set_state(by, disk.disk, DiskState::Removed, "removed").await?;
        if is_there && let Ok(site) = Site::of(by, &members, disk) {
            // A failure can be ignored: the node also closes the disk when the disk is unmounted.
            let _ = site.order(DiskAction::Close(self.disk)).await;
        }
        Ok(Done {})
    }
}

impl Perform for DrainDisk {
    type Answer = Done;

    fn about(&self) -> String {
        entity(self.disk).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let members = redundancy::members(by).await?;
        let disk = find(&members, self.disk)?;
        match disk.row.state {
            DiskState::Removed if !self.narrower => {
                return Err(AdminError::Refused(format!("disk {} was removed already", self.disk)));
            }
            DiskState::Removed | DiskState::Draining => {}
            DiskState::Active | DiskState::Fenced => {
                let line = health_of(by, disk).await?;
                redundancy::check_drain(by, &entity(self.disk), &[&line], self.narrower).await?;
                set_state(by, disk.disk, DiskState::Draining, "drained").await?;
            }
        }
        if self.narrower {
            redundancy::narrow_pools(by, &[disk.disk])
                .await
                .map_err(|error| error.after(format!("disk {} takes no new data", self.disk)))?;
        }
        Ok(Done {})
    }
}

impl Perform for AdmitDisk {
    type Answer = Done;

    fn about(&self) -> String {
        entity(self.disk).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let members = redundancy::members(by).await?;
        let disk = find(&members, self.disk)?;
        let site = Site::of(by, &members, disk)?;
        site.order(DiskAction::Test(self.disk)).await?;
        set_state(by, disk.disk, DiskState::Active, "admitted").await?;
        let admitted = site.order(DiskAction::Admit(self.disk)).await;
        admitted.map_err(|error| error.after(format!("disk {} is listed as active", self.disk)))?;
        Ok(Done {})
    }
}

impl Perform for LabelDisks {
    type Answer = Done;

    fn about(&self) -> String {
        format!("disks {:?}, label {:?}", self.disks, self.label)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        require_pools(by).await?;
        let disks: Vec<DiskId> = self.disks.iter().copied().map(DiskId).collect();
        let narrowing = if self.narrower { Narrowing::Allowed } else { Narrowing::Refused };
        let change = |map: &mut ClusterMap| map.label_disks(&disks, &self.label, narrowing);
        // A disk that was just added is on the map once the summary lists it.
        let health = redundancy::health_of_working_disks(by).await?;
        let map = redundancy::present_map(by).await?;
        try_change(&map, &change)?;
        // For the pools that lose these disks, the change is a drain.
        let changes = |line: &&DiskHealth| disks.contains(&line.disk) && map.label_of(line.disk) != self.label;
        let leaving: Vec<&DiskHealth> = health.disks.iter().filter(changes).collect();
        if !leaving.is_empty() {
            let numbers: Vec<String> = leaving.iter().map(|line| line.disk.0.to_string()).collect();
            redundancy::check_drain(by, &Entity::Disk(numbers.join(" + ")), &leaving, self.narrower).await?;
        }
        store_change(by, &change).await?;
        Ok(Done {})
    }
}

/// A directory on a storage node.
struct Site<'a> {
    by: &'a Administrator,
    node: &'a MemberNode,
    directory: &'a str,
}

impl<'a> Site<'a> {
    fn new(by: &'a Administrator, members: &'a Members, id: u64, directory: &'a str) -> Result<Self, AdminError> {
        let node = members.nodes.iter().find(|node| node.node.0 == id && node.row.state != NodeState::Removed);
        let node = node.ok_or_else(|| AdminError::NotFound(Entity::Node(id.to_string())))?;
        if !node.row.profile.roles.iter().any(|role| role == "storage") {
            return Err(AdminError::Refused(format!("node {id} is not a storage node: see `cairn admin disk list`")));
        }
        Ok(Self { by, node, directory })
    }

    /// Returns the node and the directory where a disk was last mounted.
    fn of(by: &'a Administrator, members: &'a Members, disk: &'a MemberDisk) -> Result<Self, AdminError> {
        Self::new(by, members, disk.row.node.0, &disk.row.directory)
    }

    /// Returns the disk that the catalog lists for this directory, even if the disk is missing. Ignores removed disks.
    fn disk_in(&self, members: &Members) -> Option<DiskId> {
        let is_here = |disk: &&MemberDisk| {
            disk.row.node == self.node.node && Path::new(&disk.row.directory) == Path::new(self.directory)
        };
        members.disks.iter().filter(is_here).rfind(|disk| disk.row.state != DiskState::Removed).map(|disk| disk.disk)
    }

    async fn order(&self, action: DiskAction) -> Result<Option<DiskId>, AdminError> {
        let order = DiskOrder { directory: self.directory.to_owned(), action };
        self.by.disks.order(self.node, order).await.map_err(AdminError::Refused)
    }

    async fn add(&self) -> Result<DiskAdded, AdminError> {
        let disk = self.order(DiskAction::Add).await?;
        Ok(self.added(disk.ok_or_else(|| AdminError::Refused("the node has opened no disk: see its log".to_owned()))?))
    }

    fn added(&self, disk: DiskId) -> DiskAdded {
        DiskAdded { disk: disk.0, node_name: self.node.row.profile.name.clone(), directory: self.directory.to_owned() }
    }
}

/// Returns whether the disk is still in a placement group, or holds fragments that other disks are still taking over.
pub(crate) fn is_in_use(disk: &DiskHealth) -> bool {
    disk.places > 0 || disk.successors > 0
}

/// Fails if removing `disks` would lose more than `accepted` blobs.
pub(crate) async fn accept_loss(by: &Administrator, disks: &BTreeSet<DiskId>, accepted: u64) -> Result<(), AdminError> {
    let Loss { blobs, recoverable, has_unaudited_disks } = redundancy::lost_without(by, disks).await?;
    if blobs > accepted && has_unaudited_disks {
        return Err(AdminError::Refused(format!(
            "up to {blobs} blobs might be lost for good, because disks that have just been opened or have lost \
             fragments are still being compared with the others: try again later. To accept the risk, pass \
             --lose {blobs}"
        )));
    }
    if blobs > accepted {
        let hope = match recoverable {
            0 => String::new(),
            _ => format!(" ({recoverable} would be saved if other missing disks came back)"),
        };
        return Err(AdminError::Refused(format!(
            "{blobs} blobs would be lost for good{hope}: to accept that, pass --lose {blobs}"
        )));
    }
    Ok(())
}

fn find(members: &Members, id: u64) -> Result<&MemberDisk, AdminError> {
    members.disks.iter().find(|disk| disk.disk.0 == id).ok_or_else(|| AdminError::NotFound(entity(id)))
}

/// Returns the entry for `disk` in the cluster's health summary.
async fn health_of(by: &Administrator, disk: &MemberDisk) -> Result<DiskHealth, AdminError> {
    let health = redundancy::health(by, &BTreeSet::from([disk.row.node])).await?;
    let line = health.disks.iter().find(|line| line.disk == disk.disk).cloned();
    let too_new = || AdminError::Refused(format!("disk {} was just added: try again in a few seconds", disk.disk.0));
    line.ok_or_else(too_new)
}

async fn set_state(by: &Administrator, disk: DiskId, state: DiskState, verb: &str) -> Result<(), AdminError> {
    let reason = format!("{verb} with {}", by.credential);
    let set = SetDiskState { disk, state, reason, ..SetDiskState::default() };
    by.submit(set).await.map_err(|error| AdminError::of(error, entity(disk.0)))
}

fn entity(disk: u64) -> Entity {
    Entity::Disk(disk.to_string())
}
