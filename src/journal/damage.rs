//! Damage found in a journal.

use std::ops::Range;

use crate::position::{FileId, Position};

/// Data that differs from what was written. A torn (partly written) flush at the end of the newest file is not damage.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Damage {
    /// The header of a file is damaged, so nothing in the file can be verified.
    #[error("{0}: the header of the file is damaged")]
    FileHeader(FileId),
    #[error("{0}: the file belongs to a journal of another purpose ({1})")]
    Purpose(FileId, u16),
    /// Flushes are damaged. A torn write is ruled out, because valid flushes follow or the file is sealed.
    #[error("{file}: flushes in bytes {}..{} are damaged", range.start, range.end)]
    Flushes {
        file: FileId,
        /// The unreadable bytes.
        range: Range<u64>,
    },
    /// The frame or the head of a record is damaged. The records after it in the same flush cannot be read either.
    #[error("{position}: a record is damaged, and the rest of its flush up to {end} is unreadable")]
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
