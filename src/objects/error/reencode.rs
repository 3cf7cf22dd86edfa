//! Errors of re-encoding a stored blob.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::{ReadError, StageError};
use crate::objects::SubmitError;

/// Why re-encoding a blob failed. Readers are not affected.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ReencodeError {
    /// The old blob could not be read, or the new blob could not be stored with all of its fragments.
    #[error("could not store the bytes of the blob again")]
    Stage(#[from] StageError<ReadError>),
    /// The blob's object was deleted or overwritten, or another blob has replaced this one.
    #[error("no object uses the blob any more")]
    NotUsed,
    #[error("could not put the new blob in the place of the old one")]
    Metadata(#[source] MetadataError),
    #[error("the process stopped before the blob was replaced")]
    Stopped,
}

impl HasKind for ReencodeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Stage(source) => source.kind(),
            Self::NotUsed => ErrorKind::NotFound,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}

impl From<SubmitError> for ReencodeError {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Metadata(MetadataError::Refused(Refusal::BlobNotUsed(_))) => Self::NotUsed,
            SubmitError::Metadata(error) => Self::Metadata(error),
            SubmitError::Stopped => Self::Stopped,
        }
    }
}
