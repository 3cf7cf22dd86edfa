//! The cluster, its nodes, disks and maps: rows of the root shard.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::{CanonicalId, ClusterId, DiskId, Epoch, Generation, NodeId, NodeState, RegionNumber, UnixMillis};

use super::cluster_keys::ClusterKeys;
use super::contest::Contest;
use super::shard::ReleaseInfo;

record! {
    #[derive(Eq)]
    pub struct ClusterRow {
        1 => pub cluster: ClusterId,
        /// Number of the region. It is part of every `VersionOrder`.
        2 => pub region: RegionNumber,
        3 => pub region_name: String,
        4 => pub created: UnixMillis,
        /// The first account. It administers the cluster and cannot be deleted.
        5 => pub root_account: CanonicalId,
        /// Id for the next node that registers without one.
        6 => pub next_node: NodeId,
        /// Id for the next disk that registers without one.
        7 => pub next_disk: DiskId,
        /// Id of the present cluster key, which encrypts new secrets. A process without this key must not serve
        /// requests.
        8 => pub cluster_key_id: Bytes,
        /// Serial numbers of revoked certificates, each with the certificate's expiry; 0 if the expiry is unknown.
        9 => pub revoked: BTreeMap<String, UnixMillis>,
        /// The last restore from a backup, if there was one.
        10 => pub restore: Option<ClusterRestore>,
        /// The other cluster keys. Absent until the first rotation or replacement of the key begins.
        11 => pub keys: Option<ClusterKeys>,
        /// The partners that another cluster with this id has used.
        12 => pub contests: Vec<Contest>,
    }
}

record! {
    /// A restore of all metadata from a backup.
    #[derive(Eq)]
    pub struct ClusterRestore {
        1 => pub backup_taken: UnixMillis,
        /// The metadata node that the backup was restored into. All metadata nodes with lower ids are permanently
        /// excluded from their shards.
        2 => pub node: NodeId,
        /// Whether an administrator has allowed fragments to be deleted again.
        3 => pub is_finished: bool,
    }
}

impl ClusterRow {
    /// Returns the last restore, if an administrator has not finished it yet. Until it is finished, no fragment may be
    /// deleted.
    pub fn unfinished_restore(&self) -> Option<&ClusterRestore> {
        self.restore.as_ref().filter(|restore| !restore.is_finished)
    }
}

record! {
    /// Facts that a node reports when it registers.
    #[derive(Eq)]
    pub struct NodeProfile {
        /// Name in the node's certificate.
        1 => pub name: String,
        /// Address at which the other nodes reach it.
        2 => pub address: String,
        /// Roles of the node (`metadata`, `storage`, `gateway`).
        3 => pub roles: Vec<String>,
        /// Failure domain that contains the node, such as a rack or a building.
        4 => pub zone: String,
        /// The release that the node ran when it last registered.
        10 => pub release: ReleaseInfo,
    }
}

impl NodeProfile {
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|own| own == role)
    }
}

record! {
    #[derive(Eq)]
    pub struct NodeRow {
        /// Random bytes from the node's identity file. A node that registers with the same bytes is the same node.
        1 => pub claim: Bytes,
        2 => pub profile: NodeProfile,
        3 => pub state: NodeState,
        /// A number that grows with each start of the node. This is its last known value.
        4 => pub generation: Generation,
        /// When the node first registered.
        5 => pub registered: UnixMillis,
        /// When the planned maintenance ends; 0 if none is planned. Until then, the data of the node's missing disks is
        /// not rebuilt on other disks.
        6 => pub held_until: UnixMillis,
        /// When the node last switched to a release with a different format number.
        10 => pub release_since: UnixMillis,
    }
}

record_enum! {
    pub enum DiskState {
        1 => Active,
        /// A sync failed. The disk takes no writes until an administrator runs `cairn admin disk admit`. It still
        /// serves data that matches its digest.
        2 => Fenced,
        /// The disk gets nothing new, and its fragments move elsewhere.
        3 => Draining,
        /// An administrator removed the disk from the cluster, and may admit it again. No other disk gets its id.
        4 => Removed,
    }
}

record! {
    #[derive(Eq)]
    pub struct DiskRow {
        /// Random bytes from the disk's identity file. A disk that registers with the same bytes is the same disk.
        1 => pub claim: Bytes,
        /// Node in which the disk is mounted.
        2 => pub node: NodeId,
        /// Capacity in bytes.
        3 => pub capacity: u64,
        4 => pub state: DiskState,
        /// Human-readable reason for the state.
        5 => pub reason: String,
        /// When the disk first registered.
        6 => pub registered: UnixMillis,
        /// Name of the physical device, where known. Two disks on one device fail together.
        7 => pub device: String,
        /// Directory in which the node last mounted the disk. While the disk is missing, an empty directory at this
        /// path is not treated as a new disk.
        8 => pub directory: String,
        /// The time at which the disk went missing; 0 if it is present.
        9 => pub missing_since: UnixMillis,
        /// Whether the directory was a mount point. This matters after the disk is removed: the node reuses a former
        /// mount point only when a device is mounted there.
        10 => pub is_mount_point: bool,
    }
}

record_enum! {
    pub enum MapKind {
        /// Maps placement groups to disks.
        1 => Groups,
        /// Maps shards to key ranges and members.
        2 => Shards,
    }
}

record! {
    /// The map of placement groups or the map of shards. The crate `placement` defines the encoding of `document`.
    #[derive(Eq)]
    pub struct MapRow {
        1 => pub epoch: Epoch,
        2 => pub document: Bytes,
    }
}
