//! The steps of `cairn admin disk` commands that a gateway cannot do by itself, such as creating a disk.

use std::collections::BTreeMap;

use async_trait::async_trait;
use cairn_catalog::query::MemberNode;
use cairn_types::DiskId;
use serde::{Deserialize, Serialize};

/// Gives access to the data directories of storage nodes. The `cairn` binary implements this trait.
#[async_trait]
pub trait DiskControl: Send + Sync + 'static {
    /// Tells a storage node to perform `order` on one of its directories. Returns the disk that is open in the
    /// directory afterwards.
    ///
    /// # Errors
    /// A sentence that tells the operator what to do.
    async fn order(&self, node: &MemberNode, order: DiskOrder) -> Result<Option<DiskId>, String>;

    /// Asks all storage nodes, and returns the disks that can be read right now, each with its opening (see
    /// [`cairn_metadata::DiskHealth::may_be_old_copy`]).
    async fn working_disks(&self) -> BTreeMap<DiskId, u64>;
}

/// An order about one directory of a storage node.
#[derive(Serialize, Deserialize, Debug)]
pub struct DiskOrder {
    pub directory: String,
    pub action: DiskAction,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum DiskAction {
    /// Checks everything that `Add` needs: the directory is empty and writable, and the node can update its stored
    /// list of data directories. With `needs_mount`, the directory must also be a mount point.
    CheckEmpty { needs_mount: bool },
    /// Makes the empty directory a new disk.
    Add,
    /// Checks that the disk with this id is in the directory and can be written.
    CheckPresent(u64),
    /// Checks everything that `Admit` needs: the disk is present and writable, and the node can add the directory to
    /// its stored list of data directories.
    Test(u64),
    /// Opens this disk. If the disk had stopped taking writes after a failed write, it takes them again.
    Admit(u64),
    /// Closes the files of this disk, so that it can be unmounted.
    Close(u64),
}
