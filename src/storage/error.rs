//! Errors of calls to a storage node.

use cairn_types::{DiskId, ErrorKind, HasKind};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    #[error("disk {0} is not on this node")]
    NoSuchDisk(DiskId),
    #[error("the disk does not have this fragment")]
    NoSuchFragment,
    /// The deadline passed while waiting for room (memory for an incoming fragment) or for the disk.
    #[error("the disk is busy: it gave no room or no answer within the deadline")]
    Busy,
    /// The disk has no free space left apart from its reserve.
    #[error("the disk is full")]
    Full,
    /// A sync failed on the disk, so it refuses writes until it is put back into service.
    #[error("the disk is fenced after a failed sync and takes no writes")]
    Fenced,
    /// The sender's epoch for the placement group is older than the epoch that the disk has recorded.
    #[error("the sender's placement group is outdated: the disk knows a newer epoch")]
    StaleEpoch,
    /// The blob can never be published, because its sequence number is below its session's swept floor. The swept floor
    /// is the sequence number up to which unreferenced fragments have already been collected.
    #[error("the blob is below the swept floor of its session")]
    BelowSweptFloor,
    /// Length, geometry or digests are inconsistent.
    #[error("the fragment is invalid: {0}")]
    Invalid(String),
    #[error("the fragment is damaged on disk")]
    Corrupt,
    /// The node could not be reached; nothing happened.
    #[error("the storage node cannot be reached")]
    Unreachable,
    /// No usable answer arrived, so the call may or may not have taken effect.
    #[error("the answer of the storage node was lost")]
    Lost,
    #[error("input/output error of the disk: {0}")]
    Io(String),
}

impl HasKind for StorageError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoSuchDisk(_) | Self::NoSuchFragment => ErrorKind::NotFound,
            Self::Busy | Self::Full => ErrorKind::Busy,
            Self::Fenced | Self::Unreachable | Self::Io(_) => ErrorKind::Unavailable,
            Self::StaleEpoch | Self::BelowSweptFloor => ErrorKind::Conflict,
            Self::Invalid(_) => ErrorKind::Invalid,
            Self::Corrupt => ErrorKind::Corrupt,
            Self::Lost => ErrorKind::Unknown,
        }
    }
}
