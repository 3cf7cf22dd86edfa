//! The ways in which a call to a tier fails.

use cairn_catalog::rows::TierLossKind;
use cairn_metadata::{Doubt, MetadataError, NoPermit};
use cairn_types::{ErrorKind, HasKind};

/// The caller's own error from the bytes of an upload.
pub type SourceError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum TierError {
    #[error("there is no tier '{0}'")]
    Unknown(String),
    /// The server is down, hangs or refuses the call.
    #[error("tier '{tier}' is unavailable: {reason}")]
    Unavailable { tier: String, reason: String },
    #[error("tier '{0}' has too many reads in flight")]
    Busy(String),
    /// The server says that it has no object with the name `object`.
    #[error("tier '{tier}' lacks the object {object}")]
    Missing { tier: String, object: String },
    #[error("the object {object} on tier '{tier}' is changed or cut short")]
    Damaged { tier: String, object: String },
    #[error("the bytes to upload cannot be read: {0}")]
    Source(SourceError),
    /// The change waits until the doubt has ended. The status names the doubt, so this is no failure to report.
    #[error("{0}")]
    Waits(Doubt),
    #[error(transparent)]
    Metadata(#[from] MetadataError),
}

impl From<NoPermit> for TierError {
    fn from(refusal: NoPermit) -> Self {
        match refusal {
            NoPermit::Doubt(doubt) => Self::Waits(doubt),
            NoPermit::Unknown(error) => Self::Metadata(error),
        }
    }
}

impl TierError {
    /// Returns how the object is lost. A tier that is down or refuses a call has lost nothing.
    pub(crate) fn loss(&self) -> Option<TierLossKind> {
        match self {
            Self::Missing { .. } => Some(TierLossKind::Missing),
            Self::Damaged { .. } => Some(TierLossKind::Damaged),
            Self::Unknown(_)
            | Self::Unavailable { .. }
            | Self::Busy(_)
            | Self::Source(_)
            | Self::Waits(_)
            | Self::Metadata(_) => None,
        }
    }

    /// Tells the operator if the error means that the bytes of a version are lost. `version` names bucket and key.
    pub fn raise_alarm(&self, version: &str) {
        if self.loss().is_some() {
            metrics::counter!("cairn_tier_lost_objects_total").increment(1);
            tracing::error!(version, error = %self, "a tier has lost the bytes of a version");
        }
    }
}

impl HasKind for TierError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Unknown(_) | Self::Unavailable { .. } | Self::Source(_) => ErrorKind::Unavailable,
            Self::Busy(_) => ErrorKind::Busy,
            Self::Waits(_) => ErrorKind::Conflict,
            Self::Missing { .. } | Self::Damaged { .. } => ErrorKind::Corrupt,
            Self::Metadata(error) => error.kind(),
        }
    }
}
