//! Errors of publishing a version.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a version was not published.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum PutError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    #[error("the precondition does not hold")]
    PreconditionFailed,
    /// The precondition requires an existing version, but the key has none.
    #[error("the key has no version to match")]
    NoSuchKey,
    /// The version that was read has since been replaced. The caller should read the new version and check the request
    /// again.
    #[error("the source changed since it was read")]
    SourceChanged,
    /// Retention or a legal hold protects the version that would be replaced.
    #[error("retention or a legal hold protects the version")]
    Locked,
    #[error("the bucket has versioning; appends need a bucket without versioning")]
    VersionedBucket,
    /// The append does not begin at the end of the object. Holds the object's size.
    #[error("the append does not begin at the end of the object, which has {0} bytes")]
    InvalidWriteOffset(u64),
    /// The object has reached the maximum number of appends.
    #[error("the object takes no more appends")]
    TooManyAppends,
    /// The keys of a rename lie in different shards.
    #[error("the keys lie in different shards")]
    KeysApart,
    /// The staged bytes cannot be published: their session has ended, or they were published before. The caller must
    /// stage the body again.
    #[error("the stored bytes cannot be published any more; send them again")]
    StagedLost,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The process is stopping. The command may still take effect.
    #[error("the process stopped before the shard answered")]
    Stopped,
}

impl From<MetadataError> for PutError {
    fn from(error: MetadataError) -> Self {
        if let Some(refusal) = BucketRefusal::of_error(&error) {
            return Self::Bucket(refusal);
        }
        match error {
            MetadataError::Refused(Refusal::PreconditionFailed(_)) => Self::PreconditionFailed,
            MetadataError::Refused(Refusal::NoSuchKey(_)) => Self::NoSuchKey,
            MetadataError::Refused(Refusal::SourceChanged(_)) => Self::SourceChanged,
            MetadataError::Refused(Refusal::Locked(_)) => Self::Locked,
            MetadataError::Refused(Refusal::VersionedBucket(_)) => Self::VersionedBucket,
            MetadataError::Refused(Refusal::InvalidWriteOffset(size)) => Self::InvalidWriteOffset(size),
            MetadataError::Refused(Refusal::TooManyAppends(_)) => Self::TooManyAppends,
            MetadataError::Refused(Refusal::KeysApart(_)) => Self::KeysApart,
            MetadataError::Refused(Refusal::BlobNotIntroducible(_)) | MetadataError::SessionLost { .. } => {
                Self::StagedLost
            }
            other => Self::Metadata(other),
        }
    }
}

impl HasKind for PutError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::PreconditionFailed => ErrorKind::Conflict,
            Self::NoSuchKey => ErrorKind::NotFound,
            Self::Locked => ErrorKind::Denied,
            Self::VersionedBucket | Self::InvalidWriteOffset(_) | Self::TooManyAppends | Self::KeysApart => {
                ErrorKind::Invalid
            }
            Self::SourceChanged | Self::StagedLost => ErrorKind::Unavailable,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}
