//! Errors of storing something that comes from another bucket.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why a version, part or removal from another bucket was not stored.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ArrivalError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the arrival was admitted")]
    Bucket(#[source] BucketRefusal),
    #[error("newer replicators have replaced the sender")]
    OldEpoch,
    /// The sender must read the version again.
    #[error("the arrival was sent too long ago, or the sender's clock is behind")]
    TooOld,
    /// The same arrival will be accepted later.
    #[error("the arrival lies in the future: the sender's clock is ahead")]
    TooEarly,
    /// The bucket has a different version with this id, or a version that the sender may not change.
    #[error("another version has this id")]
    Conflict,
    #[error("retention or a legal hold protects the version")]
    Locked,
    #[error("the version is locked, but the bucket has no object lock")]
    ObjectLockOff,
    #[error("versioning is not enabled for the bucket")]
    VersioningOff,
    #[error("the arriving upload has ended")]
    NoSuchUpload,
    /// The caller must abort the upload and begin again.
    #[error("the arriving upload does not have exactly the parts of the version")]
    WrongParts,
    #[error("the state of the version contradicts itself or its body, or exceeds a limit")]
    Invalid,
    #[error("the bytes do not match the checksum of the version")]
    BodyDamaged,
    /// The session of the staged bytes has ended, or the bytes were published before.
    #[error("the stored bytes cannot be published any more; send them again")]
    StagedLost,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The process is stopping. The command may still take effect.
    #[error("the process stopped before the shard answered")]
    Stopped,
}

impl From<MetadataError> for ArrivalError {
    fn from(error: MetadataError) -> Self {
        if let Some(refusal) = BucketRefusal::of_error(&error) {
            return Self::Bucket(refusal);
        }
        match error {
            MetadataError::Refused(Refusal::OldReplicator(_)) => Self::OldEpoch,
            MetadataError::Refused(Refusal::ArrivalTooOld(_)) => Self::TooOld,
            MetadataError::Refused(Refusal::ArrivalTooEarly(_)) => Self::TooEarly,
            MetadataError::Refused(Refusal::VersionConflict(_)) => Self::Conflict,
            MetadataError::Refused(Refusal::Locked(_)) => Self::Locked,
            MetadataError::Refused(Refusal::ObjectLockOff(_)) => Self::ObjectLockOff,
            MetadataError::Refused(Refusal::VersioningOff(_)) => Self::VersioningOff,
            MetadataError::Refused(Refusal::NoSuchUpload(_)) => Self::NoSuchUpload,
            MetadataError::Refused(Refusal::InvalidPart(_)) => Self::WrongParts,
            MetadataError::Refused(Refusal::OutOfBounds(_)) => Self::Invalid,
            MetadataError::Refused(Refusal::BlobNotIntroducible(_)) | MetadataError::SessionLost { .. } => {
                Self::StagedLost
            }
            other => Self::Metadata(other),
        }
    }
}

impl HasKind for ArrivalError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::OldEpoch | Self::Conflict | Self::WrongParts => ErrorKind::Conflict,
            Self::TooOld | Self::TooEarly | Self::StagedLost => ErrorKind::Unavailable,
            Self::Locked => ErrorKind::Denied,
            Self::ObjectLockOff | Self::VersioningOff | Self::Invalid | Self::BodyDamaged => ErrorKind::Invalid,
            Self::NoSuchUpload => ErrorKind::NotFound,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}
