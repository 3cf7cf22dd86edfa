//! Errors of listings.

use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a listing failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ListError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    /// A shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
}

impl From<MetadataError> for ListError {
    fn from(error: MetadataError) -> Self {
        BucketRefusal::of_error(&error).map_or(Self::Metadata(error), Self::Bucket)
    }
}

impl HasKind for ListError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::Metadata(source) => source.kind(),
        }
    }
}
