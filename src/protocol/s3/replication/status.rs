//! The response headers that show whether a version has been replicated.

use cairn_types::UnixMillis;

/// `x-amz-replication-status`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReplicationStatus {
    /// At least one destination lacks the version or its latest change.
    Pending,
    /// Every destination has the version.
    Completed,
    /// At least one destination has refused the version.
    Failed,
    /// The version was copied from another bucket.
    Replica,
}

/// The replication headers of `GetObject` and `HeadObject`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ShownReplication {
    /// `None` if no rule applies to the version.
    pub status: Option<ReplicationStatus>,
    /// `x-cairn-replicated-at`: when a replica arrived.
    pub arrived: Option<UnixMillis>,
}

impl ReplicationStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::Completed => "COMPLETED",
            Self::Failed => "FAILED",
            Self::Replica => "REPLICA",
        }
    }
}
