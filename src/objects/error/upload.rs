//! Errors of multipart uploads.

use cairn_catalog::reply::Refusal;
use cairn_encryption::Damaged;
use cairn_metadata::MetadataError;
use cairn_s3::checksum::ObjectChecksum;
use cairn_types::{ErrorKind, HasKind};

use super::BucketRefusal;

/// Why an operation on an upload or on one of its parts failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum UploadError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    /// The key has no such upload.
    #[error("no such upload")]
    NoSuchUpload,
    /// A part that the client listed does not exist, or has a different ETag or checksum.
    #[error("part {0} does not exist, or has another ETag or checksum than listed")]
    InvalidPart(u16),
    /// The client did not list the parts in ascending order.
    #[error("part {0} is not listed in ascending order")]
    InvalidPartOrder(u16),
    /// A part other than the last is too small.
    #[error("part {number} has only {size} bytes")]
    EntityTooSmall {
        /// Part number.
        number: u16,
        /// Size in bytes.
        size: u64,
    },
    /// The total size of the parts differs from the size that the client expects. Holds the total size in bytes.
    #[error("the parts have {0} bytes in all, another size than expected")]
    SizeMismatch(u64),
    /// The checksum of the object differs from the one that the client expects. Holds the correct checksum, if there is
    /// one of the same algorithm.
    #[error("the checksum of the parts is not the one expected")]
    BadDigest(Option<ObjectChecksum>),
    /// The object's composite checksum is made of the checksums of all parts, and this part has none.
    #[error("part {0} has no checksum of the upload's algorithm")]
    ChecksumMissing(u16),
    #[error("the precondition does not hold")]
    PreconditionFailed,
    /// The precondition requires an existing version, but the key has none.
    #[error("the key has no version to match")]
    NoSuchKey,
    /// A part was replaced after the caller had read the list of parts.
    #[error("part {0} changed since it was read")]
    PartChanged(u16),
    /// The checksums of an encrypted upload could not be decrypted.
    #[error("could not decrypt the checksums")]
    Sealed(#[source] Damaged),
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

impl From<MetadataError> for UploadError {
    fn from(error: MetadataError) -> Self {
        match error {
            MetadataError::Refused(refusal) => Self::of_refusal(refusal),
            MetadataError::SessionLost { .. } => Self::StagedLost,
            other => Self::Metadata(other),
        }
    }
}

impl UploadError {
    fn of_refusal(refusal: Refusal) -> Self {
        if let Some(bucket) = BucketRefusal::of(&refusal) {
            return Self::Bucket(bucket);
        }
        match refusal {
            Refusal::NoSuchUpload(_) => Self::NoSuchUpload,
            Refusal::InvalidPart(part) => Self::InvalidPart(part.number),
            Refusal::InvalidPartOrder(part) => Self::InvalidPartOrder(part.number),
            Refusal::EntityTooSmall(part) => {
                Self::EntityTooSmall { number: part.number, size: part.size.unwrap_or_default() }
            }
            Refusal::PartChanged(part) => Self::PartChanged(part.number),
            Refusal::SizeMismatch(size) => Self::SizeMismatch(size),
            Refusal::PreconditionFailed(_) => Self::PreconditionFailed,
            Refusal::NoSuchKey(_) => Self::NoSuchKey,
            Refusal::BlobNotIntroducible(_) => Self::StagedLost,
            other => Self::Metadata(MetadataError::Refused(other)),
        }
    }
}

impl HasKind for UploadError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::NoSuchUpload | Self::NoSuchKey => ErrorKind::NotFound,
            Self::InvalidPart(_)
            | Self::InvalidPartOrder(_)
            | Self::EntityTooSmall { .. }
            | Self::SizeMismatch(_)
            | Self::ChecksumMissing(_)
            | Self::BadDigest(_) => ErrorKind::Invalid,
            Self::PreconditionFailed => ErrorKind::Conflict,
            Self::PartChanged(_) | Self::StagedLost => ErrorKind::Unavailable,
            Self::Sealed(_) => ErrorKind::Corrupt,
            Self::Metadata(source) => source.kind(),
            Self::Stopped => ErrorKind::Unknown,
        }
    }
}
