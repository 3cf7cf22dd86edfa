//! Sorts the failures of an import by what the caller must do next.

use std::error::Error;

use cairn_metadata::MetadataError;
use cairn_model::Chain;
use cairn_objects::{ArrivalError, BucketRefusal, ObjectError, StageError};
use cairn_s3::S3Error;
use cairn_sources::SourceError;

pub(crate) const IN_THE_FUTURE: &str = "the version is dated in the future: check the clock of the source";
pub(crate) const NO_VERSIONING: &str = "the source has versions, but versioning is off for this bucket";

/// All texts are printable and free of secrets.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ImportError {
    /// The source fails, for all objects or only for this one.
    #[error("{0}")]
    SourceOutage(String),
    /// This cluster cannot work at present. Other keys will fail too.
    #[error("{0}")]
    Outage(String),
    /// A body was cut or damaged. Nothing of it was published.
    #[error("{0}")]
    TryAgain(String),
    /// Read both sides of the key again.
    #[error("the key has changed while it was copied")]
    Changed,
    /// The version cannot be kept until somebody removes the reason.
    #[error("{0}")]
    SetAside(String),
    #[error("{0}")]
    BadListing(String),
    /// Look the bucket up again, and make a new importer.
    #[error(transparent)]
    Stale(BucketRefusal),
}

impl ImportError {
    pub(crate) fn damaged(check: impl std::fmt::Display) -> Self {
        Self::TryAgain(format!("the body from the source is damaged: it does not match its {check}"))
    }

    pub(crate) fn wrong_md5() -> Self {
        Self::damaged("checksum (MD5)")
    }

    pub(crate) fn outage(error: &dyn Error) -> Self {
        Self::Outage(Chain(error).to_string())
    }

    /// A key or a default that cannot be used stops every object of the bucket.
    pub(crate) fn of_encryption(error: S3Error) -> Self {
        Self::Outage(format!("cannot encrypt objects: {}", error.message))
    }
}

impl From<SourceError> for ImportError {
    fn from(error: SourceError) -> Self {
        match error {
            SourceError::Unavailable(_) | SourceError::Throttled(_) => Self::SourceOutage(error.to_string()),
            SourceError::Missing | SourceError::Changed => Self::Changed,
            SourceError::Cut(_) => Self::TryAgain(error.to_string()),
            SourceError::Refused(reason) => Self::SetAside(reason),
            SourceError::Hidden(_) => Self::SetAside(error.to_string()),
            SourceError::BadListing(reason) => Self::BadListing(reason),
        }
    }
}

impl From<ObjectError> for ImportError {
    fn from(error: ObjectError) -> Self {
        match error {
            ObjectError::Bucket(refusal) => Self::Stale(refusal),
            // A plan that knows of the lock reports a conflict.
            ObjectError::Locked => Self::Changed,
            ObjectError::QuotaExceeded(_) => Self::SetAside(error.to_string()),
            _ => Self::outage(&error),
        }
    }
}

impl From<MetadataError> for ImportError {
    fn from(error: MetadataError) -> Self {
        ObjectError::from(error).into()
    }
}

impl From<ArrivalError> for ImportError {
    fn from(error: ArrivalError) -> Self {
        match error {
            ArrivalError::Object(error) => error.into(),
            // Another process has published the version, or has given it up.
            ArrivalError::NoSuchUpload | ArrivalError::Conflict => Self::Changed,
            ArrivalError::WrongParts | ArrivalError::BodyDamaged => Self::damaged("parts"),
            ArrivalError::TooEarly => Self::SetAside(IN_THE_FUTURE.to_owned()),
            ArrivalError::VersioningOff => Self::SetAside(NO_VERSIONING.to_owned()),
            ArrivalError::ObjectLockOff | ArrivalError::Invalid => Self::SetAside(error.to_string()),
            ArrivalError::OldEpoch | ArrivalError::TooOld => Self::outage(&error),
        }
    }
}

impl From<StageError<SourceError>> for ImportError {
    fn from(error: StageError<SourceError>) -> Self {
        match error {
            StageError::Body(error) => error.into(),
            StageError::TooLong(_) | StageError::TooShort { .. } => Self::TryAgain(error.to_string()),
            StageError::Busy | StageError::Blob(_) => Self::outage(&error),
        }
    }
}
