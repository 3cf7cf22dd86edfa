//! Errors of reading the bytes of a version.

use cairn_encryption::Damaged;
use cairn_metadata::MetadataError;
use cairn_types::{BlobId, ErrorKind, HasKind};

/// Why the stream of a body ended early. The bytes returned so far are correct.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ReadError {
    #[error("only {readable} of the {needed} fragments needed for blob {blob} can be read")]
    TooFewFragments {
        blob: BlobId,
        readable: u8,
        /// Number of data fragments, `k`.
        needed: u8,
    },
    /// The version was replaced, and its fragments were collected, while it was being read.
    #[error("the version was replaced or deleted while it was read")]
    VersionGone,
    /// The catalog did not say where the bytes are.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The body is encrypted, and the caller did not provide the encryption key.
    #[error("the body is encrypted, and its key was not provided")]
    Locked,
    /// Decryption failed: the stored bytes are damaged, or the encryption key is wrong.
    #[error("could not decrypt the body")]
    Sealed(#[source] Damaged),
    #[error("the process stopped before the bytes were read")]
    Stopped,
    /// The manifest contradicts itself or the version.
    #[error("the manifest of the version is inconsistent")]
    Manifest,
}

impl HasKind for ReadError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::TooFewFragments { .. } | Self::Stopped => ErrorKind::Unavailable,
            Self::VersionGone => ErrorKind::NotFound,
            Self::Metadata(source) => source.kind(),
            Self::Manifest | Self::Sealed(_) => ErrorKind::Corrupt,
            Self::Locked => ErrorKind::Bug,
        }
    }
}
