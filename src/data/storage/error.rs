//! Errors of calls to a storage node, and their encoding in messages.

use cairn_rpc::{CallError, Failure};
use cairn_types::record::{Record, record};
use cairn_types::{DiskId, ErrorKind, HasKind};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    #[error("disk {0} is not on this node")]
    NoSuchDisk(DiskId),
    #[error("the disk does not have this fragment")]
    NoSuchFragment,
    /// The call reached its deadline while it waited for the disk, or for room (memory for an incoming fragment).
    #[error("the disk is busy: it had no free buffer memory, or did not answer, before the deadline")]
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
    /// The fragment comes too late: its blob can never be published. For each session, the disk stores the lowest blob
    /// number that it still accepts, called the *swept floor*. The garbage collector has raised that floor above this
    /// blob's number.
    #[error("the fragment came too late: garbage collection has already given up its blob")]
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

record! {
    /// A `StorageError`, encoded for the answer to a call.
    pub struct StorageErrorRecord {
        /// The variant of `StorageError`: 1 = no such disk, 2 = no such fragment, 3 = busy, 4 = full, 5 = fenced,
        /// 6 = stale epoch, 7 = below the swept floor, 8 = invalid, 9 = corrupt, 10 = unreachable, 11 = answer lost,
        /// 12 = input/output.
        1 => pub number: u32,
        /// The disk, if the error names one.
        2 => pub disk: DiskId,
        /// A human-readable explanation.
        3 => pub text: String,
    }
}

impl StorageErrorRecord {
    pub(crate) fn of(error: &StorageError) -> Self {
        let (number, disk, text) = match error {
            StorageError::NoSuchDisk(disk) => (1, *disk, String::new()),
            StorageError::NoSuchFragment => (2, Default::default(), String::new()),
            StorageError::Busy => (3, Default::default(), String::new()),
            StorageError::Full => (4, Default::default(), String::new()),
            StorageError::Fenced => (5, Default::default(), String::new()),
            StorageError::StaleEpoch => (6, Default::default(), String::new()),
            StorageError::BelowSweptFloor => (7, Default::default(), String::new()),
            StorageError::Invalid(text) => (8, Default::default(), text.clone()),
            StorageError::Corrupt => (9, Default::default(), String::new()),
            StorageError::Unreachable => (10, Default::default(), String::new()),
            StorageError::Lost => (11, Default::default(), String::new()),
            StorageError::Io(text) => (12, Default::default(), text.clone()),
        };
        Self { number, disk, text, ..Self::default() }
    }

    /// Returns `None` for an error of a later release.
    pub(crate) fn into_error(self) -> Option<StorageError> {
        Some(match self.number {
            1 => StorageError::NoSuchDisk(self.disk),
            2 => StorageError::NoSuchFragment,
            3 => StorageError::Busy,
            4 => StorageError::Full,
            5 => StorageError::Fenced,
            6 => StorageError::StaleEpoch,
            7 => StorageError::BelowSweptFloor,
            8 => StorageError::Invalid(self.text),
            9 => StorageError::Corrupt,
            10 => StorageError::Unreachable,
            11 => StorageError::Lost,
            12 => StorageError::Io(self.text),
            _ => return None,
        })
    }
}

/// Encodes an error as the answer to a call.
pub(crate) fn to_failure(error: &StorageError) -> Failure {
    Failure { kind: error.kind(), detail: StorageErrorRecord::of(error).encode(), text: error.to_string() }
}

/// Translates a failed call into a storage error.
pub(crate) fn from_call(error: CallError) -> StorageError {
    match error {
        CallError::Failed(failure) => from_failure(failure),
        CallError::Unreachable { .. } => StorageError::Unreachable,
        CallError::Lost { .. } | CallError::Deadline { .. } => StorageError::Lost,
    }
}

fn from_failure(failure: Failure) -> StorageError {
    if failure.detail.is_empty() {
        return of_kind(failure.kind, failure.text);
    }
    let known = StorageErrorRecord::decode(failure.detail).ok().and_then(StorageErrorRecord::into_error);
    known.unwrap_or(StorageError::Invalid(failure.text))
}

/// Translates an error that comes from the RPC layer itself rather than from the storage service.
fn of_kind(kind: ErrorKind, text: String) -> StorageError {
    match kind {
        ErrorKind::Busy => StorageError::Busy,
        ErrorKind::Unavailable | ErrorKind::Denied => StorageError::Unreachable,
        ErrorKind::Unknown => StorageError::Lost,
        _ => StorageError::Invalid(text),
    }
}

#[cfg(test)]
mod tests {
    use cairn_rpc::CallError;
    use cairn_types::DiskId;

    use super::{StorageError, from_call, to_failure};

    #[test]
    fn every_error_crosses_the_wire_unchanged() {
        let errors = [
            StorageError::NoSuchDisk(DiskId(7)),
            StorageError::NoSuchFragment,
            StorageError::Busy,
            StorageError::Full,
            StorageError::Fenced,
            StorageError::StaleEpoch,
            StorageError::BelowSweptFloor,
            StorageError::Invalid("because".to_owned()),
            StorageError::Corrupt,
            StorageError::Unreachable,
            StorageError::Lost,
            StorageError::Io("why".to_owned()),
        ];
        for error in errors {
            assert_eq!(from_call(CallError::Failed(to_failure(&error))), error);
        }
    }
}
