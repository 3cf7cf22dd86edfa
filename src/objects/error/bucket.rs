//! Refusals that concern a whole bucket.

use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_types::{ConfigVersion, ErrorKind, HasKind};

/// Why a shard refuses a request because of the caller's `BucketView`: the bucket and configuration version under which
/// the request was authorised. The caller should reload the bucket, authorise the request again, and retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BucketRefusal {
    /// The bucket has a newer configuration. Holds the version that the shard knows; there may be a still newer one.
    #[error("the bucket has a newer configuration, {0}")]
    Stale(ConfigVersion),
    /// The bucket was deleted or is being deleted. Holds the version of the configuration that began the deletion.
    #[error("the bucket was deleted or is being deleted, since configuration {0}")]
    Sealed(ConfigVersion),
    /// The shard has not heard of the bucket yet, or has forgotten it.
    #[error("the shard does not know the bucket")]
    Unknown,
}

impl BucketRefusal {
    /// Returns the refusal as a `BucketRefusal` if it concerns the bucket.
    pub(crate) fn of(refusal: &Refusal) -> Option<Self> {
        match refusal {
            Refusal::StaleConfiguration(current) => Some(Self::Stale(*current)),
            Refusal::BucketSealed(sealed) => Some(Self::Sealed(sealed.scope.config_version)),
            Refusal::UnknownBucket(_) => Some(Self::Unknown),
            _ => None,
        }
    }

    /// Does the same as [`BucketRefusal::of`] for a failed call.
    pub(crate) fn of_error(error: &MetadataError) -> Option<Self> {
        error.refusal().and_then(Self::of)
    }

    /// Returns the minimum configuration version that the caller must load before it retries.
    pub fn at_least(&self) -> ConfigVersion {
        match self {
            Self::Stale(version) | Self::Sealed(version) => *version,
            Self::Unknown => ConfigVersion(0),
        }
    }
}

impl HasKind for BucketRefusal {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Stale(_) => ErrorKind::Unavailable,
            Self::Sealed(_) | Self::Unknown => ErrorKind::NotFound,
        }
    }
}
