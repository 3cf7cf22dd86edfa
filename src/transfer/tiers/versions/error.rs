//! The ways in which the work on a tiered version fails.

use cairn_catalog::reply::{ActionOutcome, Refusal};
use cairn_metadata::MetadataError;
use cairn_objects::{ObjectError, StreamError};
use cairn_types::{ErrorKind, HasKind};

use crate::TierError;

/// Why bytes were not moved, copied or deleted. The version is as readable as before.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    #[error(transparent)]
    Object(#[from] ObjectError),
    #[error(transparent)]
    Tier(#[from] TierError),
    #[error("tier '{0}' takes no objects, because it is being recalled or removed")]
    NotOpen(String),
    #[error(
        "the tier is closed, and has the bytes of unreadable versions: run `cairn admin tier set {0} --state open`"
    )]
    ClosedButNeeded(String),
    #[error("{0}")]
    UnfitBucket(String),
    /// The format has no marks yet, so the job's report is the only memory of the loss.
    #[error("the tier has lost {count} objects, among them {first}; the log names them all")]
    Lost { count: usize, first: String },
    #[error("the objects of {count} versions are lost, among them {first}; `cairn admin tier check` names them all")]
    LostAndMarked { count: usize, first: String },
}

impl MoveError {
    /// Returns the reason for which a shard has refused a decision.
    pub fn refused_as(&self) -> Option<ActionOutcome> {
        match self {
            Self::Object(ObjectError::Metadata(MetadataError::Refused(Refusal::ActionRefused(why)))) => Some(*why),
            _ => None,
        }
    }

    /// Returns whether the tier `name` has failed a call, or takes no objects.
    pub fn is_caused_by(&self, name: &str) -> bool {
        matches!(
            self,
            Self::Tier(TierError::Unavailable { tier, .. } | TierError::Unknown(tier)) | Self::NotOpen(tier)
                if tier == name
        )
    }

    /// Returns whether the work only waits for the end of a doubt, which the status names.
    pub fn is_waiting(&self) -> bool {
        matches!(self, Self::Tier(TierError::Waits(_)))
    }

    /// Returns whether the version or its object has changed meanwhile. Nobody needs to hear of such a failure.
    pub fn is_overtaken(&self) -> bool {
        match self {
            Self::Object(error) => matches!(
                error,
                ObjectError::NoSuchVersion
                    | ObjectError::VersionChanged
                    | ObjectError::Bucket(_)
                    | ObjectError::Tiered(StreamError::VersionGone)
                    | ObjectError::Metadata(MetadataError::Refused(Refusal::ActionRefused(_)))
            ),
            Self::Tier(TierError::Source(source)) => source.downcast_ref() == Some(&StreamError::VersionGone),
            Self::Tier(_)
            | Self::NotOpen(_)
            | Self::ClosedButNeeded(_)
            | Self::UnfitBucket(_)
            | Self::Lost { .. }
            | Self::LostAndMarked { .. } => false,
        }
    }
}

impl From<MetadataError> for MoveError {
    fn from(error: MetadataError) -> Self {
        Self::Object(if error.refusal().is_some() { error.into() } else { ObjectError::Metadata(error) })
    }
}

impl HasKind for MoveError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Object(error) => error.kind(),
            Self::Tier(error) => error.kind(),
            Self::NotOpen(_) | Self::ClosedButNeeded(_) | Self::UnfitBucket(_) => ErrorKind::Unavailable,
            Self::Lost { .. } | Self::LostAndMarked { .. } => ErrorKind::Corrupt,
        }
    }
}
