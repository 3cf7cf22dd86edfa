//! Errors of staging: storing a body durably before it is published.

use std::error::Error;

use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

/// Why a blob did not become durable on enough disks.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum BlobError {
    #[error("too few disks are up to store a blob")]
    NoPlacement,
    /// In every placement group that was tried, fewer fragments became durable than a blob needs (the write floor).
    #[error("only {written} fragments became durable; at least {floor} are needed")]
    BelowFloor {
        /// Number of durable fragments.
        written: u8,
        floor: u8,
    },
    /// The disks could not reserve memory for the fragments before the deadline.
    #[error("the disks are busy and gave no room in time")]
    Busy,
    /// The placement groups could not be looked up.
    #[error("could not look up the placement groups")]
    Maps(#[source] MetadataError),
    #[error("the process stopped before the blob was durable")]
    Stopped,
}

impl HasKind for BlobError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoPlacement | Self::BelowFloor { .. } | Self::Stopped => ErrorKind::Unavailable,
            Self::Busy => ErrorKind::Busy,
            Self::Maps(source) => source.kind(),
        }
    }
}

/// Why a body was not staged. No part of the body is visible, and its stored fragments will be collected.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum StageError<E: Error + 'static> {
    /// Reading the body from the client failed.
    #[error("could not read the body")]
    Body(#[source] E),
    /// The body is longer than announced, or longer than any body may be. Holds the limit in bytes.
    #[error("the body is longer than {0} bytes")]
    TooLong(u64),
    /// The body ended before its announced length.
    #[error("the body ended after {found} of {expected} bytes")]
    TooShort {
        /// Announced length in bytes.
        expected: u64,
        /// Bytes that arrived.
        found: u64,
    },
    /// No memory became free within the deadline.
    #[error("no memory is free for another body; try again later")]
    Busy,
    #[error("could not store a blob")]
    Blob(#[source] BlobError),
}

impl<E: Error + HasKind + 'static> HasKind for StageError<E> {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Body(source) => source.kind(),
            Self::TooLong(_) | Self::TooShort { .. } => ErrorKind::Invalid,
            Self::Busy => ErrorKind::Busy,
            Self::Blob(source) => source.kind(),
        }
    }
}

impl<E: Error + 'static> From<BlobError> for StageError<E> {
    fn from(error: BlobError) -> Self {
        Self::Blob(error)
    }
}
