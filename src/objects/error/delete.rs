//! Errors of deletions.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a deletion failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum DeleteError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    #[error("a condition does not hold")]
    PreconditionFailed,
    /// A condition requires an existing version, but the key has none.
    #[error("the key has no version to match")]
    NoSuchKey,
    /// Retention or a legal hold protects the version.
    #[error("retention or a legal hold protects the version")]
    Locked,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The process is stopping. The command may still take effect.
    #[error("the process stopped before the shard answered")]
    Stopped,
}

impl From<MetadataError> for DeleteError {
    fn from(error: MetadataError) -> Self {
        if let Some(refusal) = BucketRefusal::of_error(&error) {
            return Self::Bucket(refusal);
        }
        match error {
            MetadataError::Refused(Refusal::PreconditionFailed(_)) => Self::PreconditionFailed,
            MetadataError::Refused(Refusal::NoSuchKey(_) | Refusal::NoSuchVersion(_)) => Self::NoSuchKey,
            MetadataError::Refused(Refusal::Locked(_)) => Self::Locked,
            other => Self::Metadata(other),
        }
    }
}

impl HasKind for DeleteError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::PreconditionFailed => ErrorKind::Conflict,
            Self::NoSuchKey => ErrorKind::NotFound,
            Self::Locked => ErrorKind::Denied,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}
