//! Commands on the cluster, its nodes, disks and maps.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{CanonicalId, ClusterId, DiskId, Epoch, Generation, NodeId, NodeState, RegionNumber, UnixMillis};

use crate::rows::{AccessKeyRow, AccountRow, ClusterKeys, DiskState, MapKind, NodeProfile, PartnerKind};

record! {
    /// For the root shard: creates the cluster with its first account and access key. Refused if the shard already
    /// belongs to a cluster with another id. A retry with the same cluster id does nothing.
    #[derive(Eq)]
    pub struct InitCluster {
        1 => pub cluster: ClusterId,
        2 => pub region: RegionNumber,
        3 => pub region_name: String,
        /// Canonical id of the root account.
        4 => pub root_account: CanonicalId,
        5 => pub account: AccountRow,
        /// Id of the root account's access key.
        6 => pub access_key_id: String,
        7 => pub access_key: AccessKeyRow,
        /// Id of the cluster key, which encrypts the stored secrets.
        8 => pub cluster_key_id: Bytes,
    }
}

record! {
    /// For the root shard: registers a node, or updates its row. A node that registers again gets the same id.
    #[derive(Eq)]
    pub struct RegisterNode {
        /// Cluster id from the node's identity file.
        1 => pub cluster: ClusterId,
        /// Random bytes from the node's identity file. They identify the node.
        2 => pub claim: Bytes,
        /// Id in the node's identity file; 0 asks for a new one.
        3 => pub node: NodeId,
        4 => pub profile: NodeProfile,
        /// The node's current generation, a counter that increases at each start.
        5 => pub generation: Generation,
    }
}

record! {
    /// For the root shard: sets the state of a node.
    #[derive(Copy, Eq)]
    pub struct SetNodeState without unknown {
        1 => pub node: NodeId,
        /// The new state. `Removed` is final.
        2 => pub state: NodeState,
    }
}

record! {
    /// For the root shard: registers a disk, or updates where it is mounted. A disk that registers again gets the same
    /// id.
    #[derive(Eq)]
    pub struct RegisterDisk {
        /// Cluster id from the disk's identity file.
        1 => pub cluster: ClusterId,
        /// Random bytes from the disk's identity file. They identify the disk.
        2 => pub claim: Bytes,
        /// Id in the disk's identity file; 0 asks for a new one.
        3 => pub disk: DiskId,
        /// Node in which the disk is mounted.
        4 => pub node: NodeId,
        /// Capacity in bytes.
        5 => pub capacity: u64,
        /// Name of the physical device.
        6 => pub device: String,
        /// Directory in which the node mounted the disk.
        7 => pub directory: String,
        /// Whether a device is mounted at the directory.
        8 => pub is_mount_point: bool,
    }
}

record! {
    /// For the root shard: sets the state of a disk.
    #[derive(Eq)]
    pub struct SetDiskState {
        1 => pub disk: DiskId,
        /// The new state. From `Removed`, the only allowed change is back to `Active`.
        2 => pub state: DiskState,
        /// Human-readable reason for the change.
        3 => pub reason: String,
    }
}

record! {
    /// The time at which a disk went missing.
    #[derive(Copy, Eq)]
    pub struct DiskNote without unknown {
        1 => pub disk: DiskId,
        /// 0 if the disk is not missing.
        2 => pub missing_since: UnixMillis,
    }
}

record! {
    /// For the root shard: records which disks are missing, and which have returned.
    #[derive(Eq)]
    pub struct NoteDisks {
        /// At most [`DISKS_NOTED_MAX`](crate::limits::DISKS_NOTED_MAX) disks. All others stay as they are.
        1 => pub disks: Vec<DiskNote>,
    }
}

record! {
    /// For the root shard: announces planned maintenance on a node. Until the maintenance ends, the data of the node's
    /// missing disks is not rebuilt on other disks.
    #[derive(Copy, Eq)]
    pub struct HoldNode without unknown {
        1 => pub node: NodeId,
        /// When the maintenance ends; 0 ends it now.
        2 => pub until: UnixMillis,
    }
}

record! {
    #[derive(Eq)]
    pub struct MapChange {
        1 => pub kind: MapKind,
        /// Epoch (version) of the map that is being replaced; 0 for the first map. The command is refused if the stored
        /// map has a different epoch.
        2 => pub expected: Epoch,
        /// The new map. It gets the epoch `expected + 1`.
        3 => pub document: Bytes,
    }
}

record! {
    /// For the root shard: replaces the given maps atomically.
    #[derive(Eq)]
    pub struct SetMaps {
        /// The new maps. Each kind may appear once.
        1 => pub maps: Vec<MapChange>,
    }
}

record! {
    /// For any shard: records that a member of the shard has started. The generation (the number of this start) must be
    /// higher than the recorded one. Otherwise the member is running on an old copy of its directory, and is refused. A
    /// retry for the same start is accepted.
    #[derive(Eq)]
    pub struct RecordGeneration {
        1 => pub node: NodeId,
        2 => pub generation: Generation,
        /// Random bytes chosen at each start of the member. They let the shard recognise a retry.
        3 => pub start: Bytes,
    }
}

record! {
    /// For the root shard: makes all processes refuse a certificate for good.
    #[derive(Eq)]
    pub struct RevokeCertificate {
        /// Serial number in lower-case hexadecimal, without leading zeros.
        1 => pub serial: String,
        /// When the certificate expires; 0 if unknown.
        2 => pub expires: UnixMillis,
    }
}

record! {
    /// For the root shard: names the present cluster key, and replaces the record of the other keys. Refused if that
    /// record has changed after the sender read it, or if the command would forget a key. A retry does nothing.
    #[derive(Eq)]
    pub struct SetClusterKeys {
        /// Id of the present key.
        1 => pub present: Bytes,
        /// Its version must be one above the stored one.
        2 => pub keys: ClusterKeys,
    }
}

record! {
    /// For the root shard: begins or ends the contest for a partner. A retry does nothing.
    #[derive(Eq)]
    pub struct SetContest {
        1 => pub kind: PartnerKind,
        2 => pub name: String,
        /// The finding that begins the contest. `None` ends the contest.
        3 => pub evidence: Option<String>,
    }
}
