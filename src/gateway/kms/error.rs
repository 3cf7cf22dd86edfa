//! Errors of the key service.

use cairn_encryption::UnwrapError;
use cairn_metadata::MetadataError;
use cairn_types::{ErrorKind, HasKind};

/// Why a KMS key cannot be used or changed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(crate) enum KeyError {
    /// The key does not exist, or lacks the version that encrypted the data.
    #[error("key '{0}' does not exist")]
    NotFound(String),
    /// The request names a key of another account. Either the key is not shared with the caller, or it does not exist.
    /// The caller must not learn which.
    #[error("key '{0}' may not be used by this account")]
    Denied(String),
    #[error("key '{0}' is disabled")]
    Disabled(String),
    #[error("key '{0}' is pending deletion")]
    PendingDeletion(String),
    #[error("key '{0}' exists already")]
    Exists(String),
    /// The key has [`KEY_VERSIONS_MAX`](crate::limits::KEY_VERSIONS_MAX) versions.
    #[error("key '{0}' cannot be rotated any more")]
    TooManyVersions(String),
    /// The key is shared with [`KEY_SHARES_MAX`](crate::limits::KEY_SHARES_MAX) accounts.
    #[error("key '{0}' cannot be shared with more accounts")]
    TooManyShares(String),
    #[error("read or change a KMS key in the catalog")]
    Catalog(#[source] MetadataError),
    #[error("the row of key '{0}' cannot be read")]
    Row(String),
    /// A data key, or the secret bytes of a KMS key, cannot be decrypted.
    #[error("decrypt a data key or the material of a KMS key")]
    Unwrap(#[source] UnwrapError),
}

impl HasKind for KeyError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotFound(_) => ErrorKind::NotFound,
            Self::Denied(_) | Self::Disabled(_) | Self::PendingDeletion(_) => ErrorKind::Denied,
            Self::Exists(_) | Self::TooManyVersions(_) | Self::TooManyShares(_) => ErrorKind::Conflict,
            Self::Catalog(source) => source.kind(),
            Self::Row(_) | Self::Unwrap(_) => ErrorKind::Corrupt,
        }
    }
}
