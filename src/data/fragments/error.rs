//! The errors of a disk's fragment store: one type for each operation. A *live* record is a record in a segment that
//! the index still points to.

use std::io;
use std::sync::Arc;

use cairn_journal::{AppendError, Damage, FileId, ReadJournalError, ReleaseError};
use cairn_types::{BlobId, Epoch, ErrorKind, FragmentIndex, Geometry, GroupId, HasKind};

/// Opening the store of a disk failed.
#[derive(Debug, thiserror::Error)]
pub enum OpenStoreError {
    #[error("cannot open the segments")]
    Segments(#[source] cairn_journal::OpenJournalError),
    #[error("cannot read a segment")]
    Read(#[source] ReadJournalError),
    /// Reading or writing the index failed.
    #[error("cannot bring the index up to date")]
    Index(#[source] io::Error),
    #[error("a segment size of {0} bytes is too small")]
    SegmentBytes(u64),
}

impl HasKind for OpenStoreError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Segments(source) => source.kind(),
            Self::Read(source) => source.kind(),
            Self::Index(_) => ErrorKind::Unavailable,
            Self::SegmentBytes(_) => ErrorKind::Invalid,
        }
    }
}

/// The fragment's fields are inconsistent with each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FragmentError {
    #[error("fragment index {index} is outside the geometry {geometry}")]
    Index { index: FragmentIndex, geometry: Geometry },
    /// The length is 0 or too large for a blob.
    #[error("a blob cannot have {0} bytes")]
    BlobBytes(u64),
    /// The payload length differs from the total length of the fragment's cells.
    #[error("the payload has {found} bytes instead of {expected}")]
    PayloadLen { expected: usize, found: usize },
    #[error("there are {found} digests for {expected} cells")]
    Digests { expected: usize, found: usize },
    #[error("the cell of stripe {stripe} does not match its digest")]
    CellDigest { stripe: u32 },
}

impl HasKind for FragmentError {
    fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }
}

/// Writing to a disk failed, or its result is unknown.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WriteError {
    /// The index has no space, or the remaining space is reserved for deletes, compaction and the index.
    #[error("the disk is full")]
    Full,
    /// The disk could not create the next segment file. Nothing was written, and a later attempt may succeed.
    #[error("cannot prepare a segment file")]
    Unprepared(#[source] Arc<io::Error>),
    /// Too many bytes are waiting to be written.
    #[error("the write queue of the disk is full")]
    Busy,
    /// An earlier write or sync failed, so the disk refuses all writes. Nothing was written.
    #[error("the disk refuses writes because an earlier write failed")]
    Fenced(#[source] Arc<io::Error>),
    /// The write failed. The record may or may not be durable.
    #[error("cannot write to a segment")]
    Unknown(#[source] AppendError),
    #[error("the record is larger than a segment")]
    TooLarge,
    /// The caller has decided under an older epoch of the placement group than the disk knows. Nothing was written.
    #[error("the disk knows a newer epoch of the placement group")]
    StaleEpoch,
    /// The index could not be read or updated. If a record was already written, it is durable but not indexed. It
    /// becomes visible when the disk has space again, or after a restart.
    #[error("cannot write to the index")]
    Index(#[source] Arc<io::Error>),
    /// The store was closed or has stopped. The record may or may not be durable.
    #[error("the store is closed")]
    Closed,
}

impl From<AppendError> for WriteError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Full => Self::Full,
            AppendError::Busy => Self::Busy,
            AppendError::Fenced(error) => Self::Fenced(error),
            AppendError::Unprepared(error) => Self::Unprepared(error),
            AppendError::TooLarge { .. } => Self::TooLarge,
            error @ (AppendError::Failed(_) | AppendError::Closed) => Self::Unknown(error),
        }
    }
}

impl HasKind for WriteError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Full | Self::Busy => ErrorKind::Busy,
            Self::Fenced(_) | Self::Unprepared(_) => ErrorKind::Unavailable,
            Self::Unknown(_) | Self::Index(_) | Self::Closed => ErrorKind::Unknown,
            Self::TooLarge => ErrorKind::Invalid,
            Self::StaleEpoch => ErrorKind::Conflict,
        }
    }
}

/// Storing a fragment failed, or its result is unknown.
#[derive(Debug, thiserror::Error)]
pub enum PutError {
    #[error("the parts of the fragment contradict each other")]
    Invalid(#[source] FragmentError),
    /// The disk has this fragment with different bytes.
    #[error("the disk already has different bytes for fragment {index} of blob {blob}")]
    Different { blob: BlobId, index: FragmentIndex },
    /// The blob's number is below the floor of the blob's session (`SweptFloor`). The disk no longer accepts such a
    /// blob, because it can never be published.
    #[error("the fragment came too late: garbage collection has already given up blob {0}")]
    FloorRefused(BlobId),
    #[error("the fragment was sent under epoch {sent} of group {group}, but the disk knows epoch {known}")]
    StaleEpoch { group: GroupId, known: Epoch, sent: Epoch },
    #[error("cannot look up the fragment")]
    Lookup(#[source] io::Error),
    /// The write failed, or its result is unknown.
    #[error("cannot store the fragment")]
    Write(#[source] WriteError),
}

impl HasKind for PutError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(source) => source.kind(),
            Self::Different { .. } | Self::FloorRefused(_) | Self::StaleEpoch { .. } => ErrorKind::Conflict,
            Self::Lookup(_) => ErrorKind::Unavailable,
            Self::Write(source) => source.kind(),
        }
    }
}

/// Reading cells or fragments failed.
#[derive(Debug, thiserror::Error)]
pub enum GetError {
    #[error("the disk does not have this fragment")]
    NoSuchFragment,
    /// The request goes beyond the last stripe of the fragment.
    #[error("the fragment has only {stripes} stripes")]
    NoSuchStripe {
        /// Number of stripes that exist.
        stripes: u32,
    },
    /// The bytes on disk differ from those that were written.
    #[error("the fragment is damaged on disk")]
    Corrupt,
    #[error("cannot read a segment")]
    Read(#[source] ReadJournalError),
    #[error("cannot read the index")]
    Index(#[source] io::Error),
    /// The result of a verification or scrub could not be stored in the index.
    #[error("cannot store the result of a check in the index")]
    Mark(#[source] WriteError),
}

impl HasKind for GetError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoSuchFragment | Self::NoSuchStripe { .. } => ErrorKind::NotFound,
            Self::Corrupt => ErrorKind::Corrupt,
            Self::Read(source) => source.kind(),
            Self::Index(_) => ErrorKind::Unavailable,
            Self::Mark(source) => source.kind(),
        }
    }
}

/// Compacting a segment failed. No data is lost.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The segment is unknown, still being written, or not completely indexed.
    #[error("segment {0} is still being written or indexed")]
    NotSettled(FileId),
    /// Some live records could not be read. The segment is kept; all readable records were moved.
    #[error("cannot read the segment")]
    Read(#[source] ReadJournalError),
    #[error("cannot write the copies")]
    Write(#[source] WriteError),
    /// Reading, writing or flushing the index failed.
    #[error("cannot update the index")]
    Index(#[source] io::Error),
    /// Deleting the segment file failed.
    #[error("cannot delete the segment")]
    Release(#[source] ReleaseError),
    /// Some live records are damaged. The segment is kept.
    #[error("the segment is kept because it has {} damaged places", .0.len())]
    Damaged(Vec<Damage>),
    /// The index still shows live bytes after all known kinds of record were moved. A newer version of Cairn may have
    /// written the remaining records. The segment is kept.
    #[error("the segment is kept because {0} of its live bytes could not be moved")]
    Unmoved(u64),
}

impl CompactError {
    /// Returns whether the error affects only this segment, so that other segments can still be compacted.
    pub fn is_of_segment(&self) -> bool {
        match self {
            // `TooLarge` is in this list because the setting `segment-size` can be reduced. An old record may then be
            // too large for a new segment.
            Self::Read(_)
            | Self::Release(_)
            | Self::Damaged(_)
            | Self::Unmoved(_)
            | Self::Write(WriteError::TooLarge) => true,
            Self::NotSettled(_) | Self::Write(_) | Self::Index(_) => false,
        }
    }
}

impl HasKind for CompactError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotSettled(_) => ErrorKind::Conflict,
            Self::Read(source) => source.kind(),
            Self::Write(source) => source.kind(),
            Self::Index(_) => ErrorKind::Unavailable,
            Self::Release(source) => source.kind(),
            Self::Damaged(_) => ErrorKind::Corrupt,
            Self::Unmoved(_) => ErrorKind::Bug,
        }
    }
}
