//! Errors of the data path.
//!
//! A call that reads or changes the metadata (the *catalog*) fails with [`ObjectError`]. *Staging* a body (storing it
//! before it is published) fails with [`StageError`], and reading a body fails with [`StreamError`].

use std::error::Error;

use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::QuotaBound;
use cairn_encryption::Damaged;
use cairn_metadata::MetadataError;
use cairn_s3::S3Error;
use cairn_s3::checksum::ObjectChecksum;
use cairn_types::s3::StorageClass;
use cairn_types::{BlobId, ConfigVersion, ErrorKind, HasKind};

use crate::read::TierFailure;

/// Why an object or an upload could not be found, listed or changed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ObjectError {
    /// The caller's `BucketView` is outdated, or the shard does not know the bucket.
    #[error("the bucket has changed since the request was authorised")]
    Bucket(#[source] BucketRefusal),
    /// The request was authorised for one version, but that version was replaced afterwards. The caller should
    /// authorise the request again.
    #[error("the version was replaced after the request was authorised")]
    VersionChanged,
    /// An object was to be copied onto itself, and was replaced after the caller had read it.
    #[error("the source changed since it was read")]
    CopySourceChanged,

    #[error("the key has no version")]
    NoSuchKey,
    #[error("the key has no such version")]
    NoSuchVersion,
    /// The version is a delete marker, which has no attributes to change.
    #[error("the version is a delete marker")]
    IsDeleteMarker,
    #[error("the precondition does not hold")]
    PreconditionFailed,
    #[error("a condition of the deletion does not hold")]
    DeleteConditionFailed,
    /// The request would delete or replace a locked version, or weaken a retention that is still in force.
    #[error("retention or a legal hold protects the version")]
    Locked,
    /// Retention and legal hold need a bucket with object lock.
    #[error("the bucket has no object lock")]
    ObjectLockOff,
    /// The keys of a rename lie in different shards.
    #[error("the keys lie in different shards")]
    KeysApart,
    #[error("the write would exceed {0}")]
    QuotaExceeded(QuotaBound),

    #[error("the bucket has versioning; appends need a bucket without versioning")]
    VersionedBucket,
    #[error("the append does not begin at the end of the object, which has {0} bytes")]
    InvalidWriteOffset(u64),
    /// The object has reached the maximum number of appends.
    #[error("the object has reached the maximum number of appends")]
    TooManyAppends,
    #[error("could not read the bytes from their tier")]
    Tiered(#[source] StreamError),
    #[error("could not store the bytes that came back from their tier")]
    NotCopiedBack(#[source] StageError<StreamError>),
    #[error("the bytes stay on their tier, because the disks would become nearly full: add a disk or free some space")]
    NoRoomForCopy,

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
    #[error("the parts have {0} bytes in all, which is not the expected size")]
    SizeMismatch(u64),
    /// The checksum of the object differs from the one that the client expects. Holds the correct checksum, if the
    /// object has one with the client's algorithm.
    #[error("the checksum of the parts is not the one expected")]
    BadDigest(Option<ObjectChecksum>),
    /// The object's composite checksum is made of the checksums of all parts, and this part has none.
    #[error("part {0} has no checksum of the upload's algorithm")]
    ChecksumMissing(u16),
    /// A part was replaced after the caller had read the list of parts.
    #[error("part {0} changed since it was read")]
    PartChanged(u16),
    /// The checksums of an encrypted upload could not be decrypted.
    #[error("could not decrypt the checksums")]
    Sealed(#[source] Damaged),

    /// The staged bytes cannot be published: their session has ended, their disks have left, or they were published
    /// before. The caller must stage the body again.
    #[error("the uploaded bytes can no longer be added to an object; send them again")]
    StagedLost,
    /// The command has taken effect, but disks of the body may have left the cluster meanwhile.
    #[error("could not confirm that the disks still have the uploaded bytes; send them again")]
    Unconfirmed,
    /// The shard did not answer.
    #[error("could not ask the catalog")]
    Metadata(#[source] MetadataError),
    /// The process is stopping. The command may still take effect.
    #[error("the process stopped before the shard answered")]
    Stopped,
}

impl From<MetadataError> for ObjectError {
    fn from(error: MetadataError) -> Self {
        match error {
            MetadataError::Refused(refusal) => Self::of_refusal(refusal),
            MetadataError::SessionLost { .. } => Self::StagedLost,
            other => Self::Metadata(other),
        }
    }
}

impl ObjectError {
    fn of_refusal(refusal: Refusal) -> Self {
        match refusal {
            Refusal::StaleConfiguration(current) => Self::Bucket(BucketRefusal::Stale(current)),
            Refusal::BucketSealed(sealed) => Self::Bucket(BucketRefusal::Sealed(sealed.scope.config_version)),
            Refusal::UnknownBucket => Self::Bucket(BucketRefusal::Unknown),
            Refusal::SourceChanged => Self::VersionChanged,
            Refusal::NoSuchKey => Self::NoSuchKey,
            Refusal::NoSuchVersion => Self::NoSuchVersion,
            Refusal::IsDeleteMarker => Self::IsDeleteMarker,
            Refusal::PreconditionFailed => Self::PreconditionFailed,
            Refusal::Locked => Self::Locked,
            Refusal::ObjectLockOff => Self::ObjectLockOff,
            Refusal::KeysApart => Self::KeysApart,
            Refusal::QuotaExceeded(bound) => Self::QuotaExceeded(bound),
            Refusal::VersionedBucket => Self::VersionedBucket,
            Refusal::InvalidWriteOffset(size) => Self::InvalidWriteOffset(size),
            Refusal::TooManyAppends => Self::TooManyAppends,
            Refusal::NoSuchUpload => Self::NoSuchUpload,
            Refusal::InvalidPart(part) => Self::InvalidPart(part.number),
            Refusal::InvalidPartOrder(part) => Self::InvalidPartOrder(part.number),
            Refusal::EntityTooSmall(part) => {
                Self::EntityTooSmall { number: part.number, size: part.size.unwrap_or_default() }
            }
            Refusal::SizeMismatch(size) => Self::SizeMismatch(size),
            Refusal::PartChanged(part) => Self::PartChanged(part.number),
            Refusal::BlobNotIntroducible(_) => Self::StagedLost,
            other => Self::Metadata(MetadataError::Refused(other)),
        }
    }
}

impl HasKind for ObjectError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Bucket(source) => source.kind(),
            Self::VersionChanged | Self::CopySourceChanged | Self::PartChanged(_) | Self::StagedLost => {
                ErrorKind::Unavailable
            }
            Self::NoSuchKey | Self::NoSuchVersion | Self::NoSuchUpload => ErrorKind::NotFound,
            Self::PreconditionFailed | Self::DeleteConditionFailed => ErrorKind::Conflict,
            Self::Locked | Self::QuotaExceeded(_) => ErrorKind::Denied,
            Self::IsDeleteMarker
            | Self::ObjectLockOff
            | Self::KeysApart
            | Self::VersionedBucket
            | Self::InvalidWriteOffset(_)
            | Self::TooManyAppends
            | Self::InvalidPart(_)
            | Self::InvalidPartOrder(_)
            | Self::EntityTooSmall { .. }
            | Self::SizeMismatch(_)
            | Self::BadDigest(_)
            | Self::ChecksumMissing(_) => ErrorKind::Invalid,
            Self::NoRoomForCopy => ErrorKind::Unavailable,
            Self::Sealed(_) => ErrorKind::Corrupt,
            Self::Tiered(source) => source.kind(),
            Self::NotCopiedBack(source) => source.kind(),
            Self::Metadata(source) => source.kind(),
            Self::Stopped | Self::Unconfirmed => ErrorKind::Unknown,
        }
    }
}

/// Why a shard refuses the caller's `BucketView`. That view names the bucket and the configuration version under which
/// the request was authorised. The caller should reload the bucket, authorise the request again, and retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BucketRefusal {
    /// The bucket has a newer configuration. Holds the version that the shard knows; there may be a still newer one.
    #[error("the bucket's configuration has changed to version {0}")]
    Stale(ConfigVersion),
    /// The bucket was deleted or is being deleted. Holds the version of the configuration that began the deletion.
    #[error("the bucket was deleted or is being deleted, since configuration {0}")]
    Sealed(ConfigVersion),
    /// The shard has not heard of the bucket yet, or has forgotten it.
    #[error("the shard does not know the bucket")]
    Unknown,
}

impl BucketRefusal {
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

/// Why a body was not staged. No part of the body is visible, and the garbage collector will delete its stored
/// fragments.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum StageError<E: Error + 'static> {
    /// Reading the body from the client failed.
    #[error("could not read the body")]
    Body(#[source] E),
    /// The body is longer than announced, or exceeds the maximum size of a body. Holds the limit in bytes.
    #[error("the body is longer than {0} bytes")]
    TooLong(u64),
    /// The body ended before its announced length.
    #[error("the body ended after {found} of {expected} bytes")]
    TooShort {
        /// Announced length in bytes.
        expected: u64,
        /// Bytes that arrived.
        found: u64,
    },
    /// No memory became free within the deadline.
    #[error("no memory is free for another body; try again later")]
    Busy,
    #[error("could not store a blob")]
    Blob(#[source] BlobError),
}

impl<E: Error + HasKind + 'static> HasKind for StageError<E> {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Body(source) => source.kind(),
            Self::TooLong(_) | Self::TooShort { .. } => ErrorKind::Invalid,
            Self::Busy => ErrorKind::Busy,
            Self::Blob(source) => source.kind(),
        }
    }
}

impl<E: Error + 'static> From<BlobError> for StageError<E> {
    fn from(error: BlobError) -> Self {
        Self::Blob(error)
    }
}

/// Why a blob did not become durable on enough disks.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum BlobError {
    #[error("too few disks are up to store a blob")]
    NoPlacement,
    /// The blob stayed below the write floor in every placement group that was tried. The write floor is the number of
    /// durable fragments that a blob needs.
    #[error("only {written} fragments became durable; at least {floor} are needed")]
    BelowFloor {
        /// Number of durable fragments.
        written: u8,
        floor: u8,
    },
    /// The disks could not reserve memory for the fragments before the deadline, or their syncs take too long.
    #[error("the disks are busy: they did not take the data in time")]
    Busy,
    /// The placement groups could not be looked up.
    #[error("could not look up the placement groups")]
    Maps(#[source] MetadataError),
    #[error("the process stopped before the blob was durable")]
    Stopped,
}

impl HasKind for BlobError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoPlacement | Self::BelowFloor { .. } | Self::Stopped => ErrorKind::Unavailable,
            Self::Busy => ErrorKind::Busy,
            Self::Maps(source) => source.kind(),
        }
    }
}

/// Why the stream of a body ended early. The bytes returned so far are correct.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum StreamError {
    #[error("only {readable} of the {needed} fragments needed for blob {blob} can be read")]
    TooFewFragments {
        blob: BlobId,
        readable: u8,
        /// Number of data fragments, `k`.
        needed: u8,
    },
    /// During the read, the version was replaced or deleted, and the garbage collector deleted its fragments.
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
    /// The version's *manifest* (the description of where its bytes are stored) contradicts itself or the version.
    #[error("the manifest of the version is inconsistent")]
    Manifest,
    /// Holds the class of the version.
    #[error("the version is on an archive tier, and has no restored copy")]
    Archived(StorageClass),
    #[error(transparent)]
    Tier(TierFailure),
    #[error("could not read the bytes from another store: {0}")]
    Foreign(String),
    /// A segment of a large object cannot be read. Holds the answer for the client.
    #[error("could not read a segment: {}", .0.message)]
    Segment(S3Error),
}

impl HasKind for StreamError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::TooFewFragments { .. } | Self::Stopped | Self::Foreign(_) => ErrorKind::Unavailable,
            Self::VersionGone => ErrorKind::NotFound,
            Self::Metadata(source) => source.kind(),
            Self::Manifest | Self::Sealed(_) => ErrorKind::Corrupt,
            Self::Locked => ErrorKind::Bug,
            Self::Archived(_) => ErrorKind::Denied,
            Self::Tier(failure) => failure.kind,
            Self::Segment(error) => error.kind(),
        }
    }
}
