//! Errors of changing a version in place.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a version was not changed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum UpdateError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    #[error("the key has no version")]
    NoSuchKey,
    #[error("the key has no such version")]
    NoSuchVersion,
    /// The version is a delete marker, which has no attributes to change.
    #[error("the version is a delete marker")]
    IsDeleteMarker,
    /// The version for which the request was authorised has since been replaced. The caller should authorise the
    /// request again.
    #[error("another version took the place of the one to change")]
    VersionChanged,
    /// The change would shorten or weaken a retention that is still in force.
    #[error("a retention that is in force cannot be shortened or weakened")]
    Locked,
    /// Retention and legal hold need a bucket with object lock.
    #[error("the bucket has no object lock")]
    ObjectLockOff,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The process is stopping. The command may still take effect.
    #[error("the process stopped before the shard answered")]
    Stopped,
}

impl From<MetadataError> for UpdateError {
    fn from(error: MetadataError) -> Self {
        if let Some(refusal) = BucketRefusal::of_error(&error) {
            return Self::Bucket(refusal);
        }
        match error {
            MetadataError::Refused(Refusal::NoSuchKey(_)) => Self::NoSuchKey,
            MetadataError::Refused(Refusal::NoSuchVersion(_)) => Self::NoSuchVersion,
            MetadataError::Refused(Refusal::IsDeleteMarker(_)) => Self::IsDeleteMarker,
            MetadataError::Refused(Refusal::SourceChanged(_)) => Self::VersionChanged,
            MetadataError::Refused(Refusal::Locked(_)) => Self::Locked,
            MetadataError::Refused(Refusal::ObjectLockOff(_)) => Self::ObjectLockOff,
            other => Self::Metadata(other),
        }
    }
}

impl HasKind for UpdateError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::NoSuchKey | Self::NoSuchVersion => ErrorKind::NotFound,
            Self::IsDeleteMarker | Self::ObjectLockOff => ErrorKind::Invalid,
            Self::Locked => ErrorKind::Denied,
            Self::VersionChanged => ErrorKind::Unavailable,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}
