//! One error type for each operation, and the kinds of damage that a journal can find.
//!
//! A *flush* is one synced write of one or more records. A record consists of a *frame* (the journal's own header), the
//! caller's *head* and a payload. A file is *sealed* when it is finished, and *released* when the caller no longer
//! needs it.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use cairn_types::{ErrorKind, HasKind};

use crate::position::{FileId, Position};

#[derive(Debug, thiserror::Error)]
pub enum OpenJournalError {
    #[error("cannot {what} of the journal")]
    Io {
        /// Verb and noun for the message, such as "list the files".
        what: &'static str,
        #[source]
        source: io::Error,
    },
    /// The folder contains a file whose name a journal would never use, so the folder probably belongs to another
    /// program.
    #[error("the journal's folder contains the unknown file {0}: move it away, or choose another folder")]
    ForeignFile(String),
    #[error("a journal file size of {file_bytes} bytes is too small, or is not a multiple of the sector size")]
    FileBytes {
        /// The configured size.
        file_bytes: u64,
    },
}

impl HasKind for OpenJournalError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Io { .. } => ErrorKind::Unavailable,
            Self::ForeignFile(_) | Self::FileBytes { .. } => ErrorKind::Invalid,
        }
    }
}

/// The reason why an append was not acknowledged.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    /// Writing or syncing the flush failed. After a restart the records may or may not exist.
    #[error("cannot write to the journal")]
    Failed(#[source] Arc<io::Error>),
    /// An earlier flush failed, so the journal refuses all appends. Nothing was written.
    #[error("the journal refuses writes because an earlier write failed")]
    Fenced(#[source] Arc<io::Error>),
    /// The device has no space for this append. The reserved space counts as free only for an append with
    /// `Reserve::Use`.
    #[error("the device of the journal is full")]
    Full,
    /// Creating or enlarging a file failed. Nothing was written, and a later append may succeed.
    #[error("cannot create or enlarge a journal file")]
    Unprepared(#[source] Arc<io::Error>),
    #[error("the write queue of the journal is full")]
    Busy,
    /// The records exceed a limit or do not fit into one file.
    #[error("an append of {bytes} bytes in {records} records is too large")]
    TooLarge {
        /// Total length of heads and payloads.
        bytes: u64,
        /// Number of records.
        records: usize,
    },
    /// The journal was closed, or its writer has stopped. The records may or may not have been written.
    #[error("the journal is closed")]
    Closed,
}

impl HasKind for AppendError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Failed(_) | Self::Closed => ErrorKind::Unknown,
            Self::Fenced(_) | Self::Unprepared(_) => ErrorKind::Unavailable,
            Self::Full | Self::Busy => ErrorKind::Busy,
            Self::TooLarge { .. } => ErrorKind::Invalid,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ReadJournalError {
    /// The file never existed or was released.
    #[error("the journal has no file {0}")]
    NoSuchFile(FileId),
    #[error("cannot read the journal at {at}")]
    Io {
        at: Position,
        #[source]
        source: io::Error,
    },
    /// The bytes on disk differ from those that were written.
    #[error("the record at {0} is damaged")]
    Corrupt(Position),
}

impl HasKind for ReadJournalError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoSuchFile(_) => ErrorKind::NotFound,
            Self::Io { .. } => ErrorKind::Unavailable,
            Self::Corrupt(_) => ErrorKind::Corrupt,
        }
    }
}

/// A file could not be released.
#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    /// The file never existed or was released already.
    #[error("the journal has no file {0}")]
    NoSuchFile(FileId),
    /// The file is still being written. Only a sealed file can be released.
    #[error("file {0} of the journal is still being written")]
    InUse(FileId),
    /// Renaming or deleting failed. The file may exist again after a restart.
    #[error("cannot release file {file} of the journal")]
    Io {
        file: FileId,
        #[source]
        source: io::Error,
    },
}

impl HasKind for ReleaseError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoSuchFile(_) => ErrorKind::NotFound,
            Self::InUse(_) => ErrorKind::Conflict,
            Self::Io { .. } => ErrorKind::Unavailable,
        }
    }
}

/// Data that differs from what was written. A torn (partly written) flush at the end of the newest file is not damage.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Damage {
    /// The header of a file is damaged, so nothing in the file can be verified.
    #[error("{0}: the header of the file is damaged")]
    FileHeader(FileId),
    /// The file belongs to another kind of journal, for example a Raft log among segments. The number is the `purpose`
    /// in the file's header.
    #[error("{0}: the file belongs to another kind of journal (kind {1})")]
    Purpose(FileId, u16),
    /// One or more flushes are damaged. A crash during their write cannot be the cause: either valid flushes follow
    /// them, or the file is sealed.
    #[error("{file}: the records in bytes {}..{} are damaged", range.start, range.end)]
    Flushes {
        file: FileId,
        /// The unreadable bytes.
        range: Range<u64>,
    },
    /// The frame or the head of a record is damaged. The records after it in the same flush cannot be read either.
    #[error("{position}: a record is damaged, and the records after it are unreadable up to byte {end}")]
    Record {
        /// Expected start of the frame.
        position: Position,
        /// End of the unreadable bytes.
        end: u64,
    },
    /// Only the payload of a record is damaged.
    #[error("{0}: the payload of the record is damaged")]
    Payload(Position),
}
