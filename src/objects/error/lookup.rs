//! Errors of looking up a version.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a version was not found.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum LookupError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    #[error("the key has no version")]
    NoSuchKey,
    #[error("the key has no such version")]
    NoSuchVersion,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
}

impl From<MetadataError> for LookupError {
    fn from(error: MetadataError) -> Self {
        if let Some(refusal) = BucketRefusal::of_error(&error) {
            return Self::Bucket(refusal);
        }
        match error {
            MetadataError::Refused(Refusal::NoSuchKey(_)) => Self::NoSuchKey,
            MetadataError::Refused(Refusal::NoSuchVersion(_)) => Self::NoSuchVersion,
            other => Self::Metadata(other),
        }
    }
}

impl HasKind for LookupError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::NoSuchKey | Self::NoSuchVersion => ErrorKind::NotFound,
            Self::Metadata(source) => source.kind(),
        }
    }
}
