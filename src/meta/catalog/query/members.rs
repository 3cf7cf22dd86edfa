//! Answers about the cluster, its nodes, disks and sessions.

use cairn_types::record::record;
use cairn_types::{DiskId, NodeId, SessionId};

use crate::rows::{ClusterRow, DiskRow, LeaseRow, MapRow, NodeRow};

record! {
    #[derive(Eq)]
    pub struct ClusterState {
        /// The cluster; absent before it is created.
        1 => pub cluster: Option<ClusterRow>,
        /// Whether the directory of the answering node is marked as a rehearsal. No row holds this fact.
        50 => pub is_rehearsal: bool,
    }
}

record! {
    /// The map of placement groups and the map of shards.
    #[derive(Eq)]
    pub struct MapsFound {
        /// Maps placement groups to disks.
        1 => pub groups: Option<MapRow>,
        /// Maps shards to key ranges and members.
        2 => pub shards: Option<MapRow>,
    }
}

record! {
    #[derive(Eq)]
    pub struct MemberNode {
        1 => pub node: NodeId,
        2 => pub row: NodeRow,
    }
}

record! {
    #[derive(Eq)]
    pub struct MemberDisk {
        1 => pub disk: DiskId,
        2 => pub row: DiskRow,
    }
}

record! {
    /// All nodes and disks, including removed ones.
    #[derive(Eq)]
    pub struct Members {
        /// Nodes, sorted by id.
        1 => pub nodes: Vec<MemberNode>,
        /// Disks, sorted by id.
        2 => pub disks: Vec<MemberDisk>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RegisteredSession {
        1 => pub session: SessionId,
        2 => pub row: LeaseRow,
    }
}

record! {
    /// All registered sessions.
    #[derive(Eq)]
    pub struct OpenSessions {
        /// A session whose id is below this value is fenced (permanently refused), unless it is listed in `sessions`.
        1 => pub horizon: SessionId,
        /// Sessions, sorted by id.
        2 => pub sessions: Vec<RegisteredSession>,
    }
}

record! {
    /// The registered nodes and the revoked certificates. Every process checks its peers against them.
    #[derive(Eq)]
    pub struct Roster {
        /// Nodes, sorted by id, including removed ones.
        1 => pub nodes: Vec<MemberNode>,
        /// Serial numbers of revoked certificates.
        2 => pub revoked: Vec<String>,
    }
}
