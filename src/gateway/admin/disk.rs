//! Operations on disks.

use std::collections::BTreeSet;

use cairn_catalog::command::{CommandBody, SetDiskState};
use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskHealth, Health};
use cairn_types::{DiskId, NodeId};
use serde::{Deserialize, Serialize};

use super::administrator::Administrator;
use super::api::Perform;
use super::error::{AdminError, Entity};
use super::operation::{Nothing, Operation};

/// Permanently removes a disk from the cluster. Its directory may then be used for a new disk.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveDisk {
    pub disk: u64,
    /// Maximum number of blobs that the administrator accepts losing with the disk.
    pub lose: u64,
}

/// Moves the data of a disk to other disks, so that the disk can be removed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainDisk {
    pub disk: u64,
}

/// Stops draining a disk and puts it back into service.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdmitDisk {
    pub disk: u64,
}

impl Operation for RemoveDisk {
    const PATH: &'static str = "disk/remove";
    type Answer = Nothing;
}

impl Operation for DrainDisk {
    const PATH: &'static str = "disk/drain";
    type Answer = Nothing;
}

impl Operation for AdmitDisk {
    const PATH: &'static str = "disk/admit";
    type Answer = Nothing;
}

impl Perform for RemoveDisk {
    fn about(&self) -> String {
        entity(self.disk).to_string()
    }

    async fn perform(self, by: &Administrator) -> Result<Nothing, AdminError> {
        let (health, line) = find(by, self.disk).await?;
        if line.state == DiskState::Removed {
            return Ok(Nothing {});
        }
        if line.missing_since.is_none() && is_in_use(&line) {
            return Err(AdminError::Refused(format!("disk {} is in use: drain it first", self.disk)));
        }
        if line.missing_since.is_none()
            && let Some(member) = by.metadata_member_on(line.disk).await?
        {
            return Err(AdminError::Refused(format!(
                "disk {} still holds metadata member {member}, which is moving to another disk: try again in a minute",
                self.disk
            )));
        }
        drop(health);
        accept_loss(by, &BTreeSet::from([line.disk]), self.lose).await?;
        set_state(by, line.disk, DiskState::Removed, "removed").await
    }
}

impl Perform for DrainDisk {
    fn about(&self) -> String {
        entity(self.disk).to_string()
    }

    async fn perform(self, by: &Administrator) -> Result<Nothing, AdminError> {
        let (health, line) = find(by, self.disk).await?;
        match line.state {
            DiskState::Removed => {
                return Err(AdminError::Refused(format!("disk {} was removed already", self.disk)));
            }
            DiskState::Draining => return Ok(Nothing {}),
            DiskState::Active | DiskState::Fenced => {}
        }
        by.check_drain(&[&line], &health).await?;
        set_state(by, line.disk, DiskState::Draining, "drained").await
    }
}

impl Perform for AdmitDisk {
    fn about(&self) -> String {
        entity(self.disk).to_string()
    }

    async fn perform(self, by: &Administrator) -> Result<Nothing, AdminError> {
        let (_, line) = find(by, self.disk).await?;
        match line.state {
            DiskState::Active => Ok(Nothing {}),
            DiskState::Draining => set_state(by, line.disk, DiskState::Active, "admitted").await,
            DiskState::Removed | DiskState::Fenced => Err(AdminError::Refused(format!(
                "disk {} cannot be used again yet: empty its directory to make it a new disk",
                self.disk
            ))),
        }
    }
}

/// Returns whether the disk is still in a placement group, or holds fragments that its replacements still need.
pub(super) fn is_in_use(disk: &DiskHealth) -> bool {
    disk.places > 0 || disk.successors > 0
}

/// Fails if removing `disks` would lose more than `accepted` blobs.
pub(super) async fn accept_loss(by: &Administrator, disks: &BTreeSet<DiskId>, accepted: u64) -> Result<(), AdminError> {
    let lost = by.lost_without(disks).await?;
    if lost > accepted {
        return Err(AdminError::Refused(format!(
            "{lost} blobs would be lost for good: to accept that, pass --lose {lost}"
        )));
    }
    Ok(())
}

async fn find(by: &Administrator, disk: u64) -> Result<(Health, DiskHealth), AdminError> {
    let line = |health: &Health| health.disks.iter().find(|line| line.disk == DiskId(disk)).cloned();
    let health = by.health(&BTreeSet::new()).await?;
    let node: BTreeSet<NodeId> = line(&health).map(|line| line.node).into_iter().collect();
    let health = by.health(&node).await?;
    let line = line(&health).ok_or(AdminError::NotFound(entity(disk)))?;
    Ok((health, line))
}

async fn set_state(by: &Administrator, disk: DiskId, state: DiskState, verb: &str) -> Result<Nothing, AdminError> {
    let reason = format!("{verb} with access key {}", by.access_key);
    let set = SetDiskState { disk, state, reason, ..SetDiskState::default() };
    by.submit(CommandBody::SetDiskState(set)).await.map_err(|error| AdminError::of(error, entity(disk.0)))?;
    Ok(Nothing {})
}

fn entity(disk: u64) -> Entity {
    Entity::Disk(disk.to_string())
}
