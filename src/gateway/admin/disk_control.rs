//! The steps of disk commands that a gateway cannot take by itself.

use std::collections::BTreeSet;

use async_trait::async_trait;
use cairn_catalog::query::MemberNode;
use cairn_metadata::MetadataError;
use cairn_runtime::Instant;
use cairn_types::DiskId;
use serde::{Deserialize, Serialize};

/// Gives access to the data directories of storage nodes and to the placement map. The `cairn` binary implements this
/// trait.
#[async_trait]
pub trait DiskControl: Send + Sync + 'static {
    /// Tells a node to perform an order. Returns the disk that is open in the directory afterwards.
    ///
    /// # Errors
    /// A sentence that tells the operator what to do.
    async fn order(&self, node: &MemberNode, order: DiskOrder) -> Result<Option<DiskId>, String>;

    /// Asks all storage nodes which disks can be read right now.
    async fn working_disks(&self) -> BTreeSet<DiskId>;

    /// Lowers the target geometry to the best one that the active disks allow.
    async fn narrow_target(&self, deadline: Instant) -> Result<(), MetadataError>;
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
    /// Checks everything that `Add` needs: the directory is empty and can be written, and the node can store its name.
    CheckEmpty { needs_mount: bool },
    /// Makes the empty directory a new disk.
    Add,
    /// Checks that this disk is there and can be written.
    CheckPresent(u64),
    /// Checks everything that `Admit` needs: the disk is there and can be written, and the node can store the name of
    /// the directory.
    Test(u64),
    /// Opens this disk. If the disk was fenced after a failed write, it takes writes again.
    Admit(u64),
    /// Closes the files of this disk, so that it can be unmounted.
    Close(u64),
}
