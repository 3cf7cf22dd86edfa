//! Turns the errors of the catalog and the object layer into S3 errors. An operation maps an error itself if it knows a
//! more exact code.

use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::QuotaBound;
use cairn_imports::through::ThroughError;
use cairn_metadata::MetadataError;
pub(crate) use cairn_model::buckets::unreadable_default;
use cairn_model::log_and_convert;
use cairn_objects::{BucketRefusal, ObjectError, StageError, StreamError};
use cairn_s3::condition::DeletePreconditions;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ErrorKind;

/// A failed call, classified by what the gateway should do next.
pub(crate) enum CallFailure {
    /// The gateway and the shard disagree about the bucket's state: look the bucket up again and retry.
    BucketChanged(BucketRefusal),
    /// The object's version changed after the access check: check access again.
    VersionChanged,
    /// The gateway itself refuses the request, perhaps because of an outdated configuration of the bucket.
    Refused(S3Error),
    /// The request fails with this error.
    Final(S3Error),
}

/// Converts the error of a catalog call about a bucket or an identity.
pub(crate) fn catalog_failed(error: &MetadataError) -> S3Error {
    match error {
        MetadataError::Refused(Refusal::NoSuchBucket) => S3ErrorCode::NoSuchBucket.into(),
        MetadataError::Refused(Refusal::BucketNotEmpty) => S3ErrorCode::BucketNotEmpty.into(),
        MetadataError::Refused(Refusal::QuotaExceeded(bound)) => quota_exceeded(*bound),
        MetadataError::Refused(Refusal::BucketExists) => S3ErrorCode::BucketAlreadyExists.into(),
        MetadataError::Refused(Refusal::BucketOwnedByYou(_)) => S3ErrorCode::BucketAlreadyOwnedByYou.into(),
        MetadataError::Refused(Refusal::BucketBusy | Refusal::ConfigurationChanged(_)) => {
            S3ErrorCode::OperationAborted.into()
        }
        other => log_and_convert(other),
    }
}

impl From<S3Error> for CallFailure {
    fn from(error: S3Error) -> Self {
        Self::Refused(error)
    }
}

impl From<ObjectError> for CallFailure {
    fn from(error: ObjectError) -> Self {
        Self::Final(match error {
            ObjectError::Bucket(refusal) => return Self::BucketChanged(refusal),
            ObjectError::VersionChanged => return Self::VersionChanged,
            ObjectError::CopySourceChanged => S3ErrorCode::OperationAborted.into(),
            ObjectError::NoSuchKey => S3ErrorCode::NoSuchKey.into(),
            ObjectError::NoSuchVersion => S3ErrorCode::NoSuchVersion.into(),
            ObjectError::IsDeleteMarker => S3Error::method_not_allowed("PUT", "DeleteMarker", "DELETE"),
            ObjectError::PreconditionFailed => S3ErrorCode::PreconditionFailed.into(),
            ObjectError::DeleteConditionFailed => DeletePreconditions::failed(),
            ObjectError::Locked => locked(),
            ObjectError::ObjectLockOff => object_lock_off(),
            ObjectError::KeysApart => keys_apart(),
            ObjectError::QuotaExceeded(bound) => quota_exceeded(bound),
            ObjectError::VersionedBucket => bucket_has_versioning(),
            ObjectError::InvalidWriteOffset(_) => S3ErrorCode::InvalidWriteOffset.into(),
            ObjectError::TooManyAppends => S3ErrorCode::TooManyParts.into(),
            ObjectError::NoSuchUpload => S3ErrorCode::NoSuchUpload.into(),
            ObjectError::InvalidPart(number) => about_part(S3ErrorCode::InvalidPart, number),
            ObjectError::InvalidPartOrder(number) => about_part(S3ErrorCode::InvalidPartOrder, number),
            ObjectError::EntityTooSmall { number, size } => part_too_small(number, size),
            ObjectError::SizeMismatch(size) => size_mismatch(size),
            ObjectError::BadDigest(None) => S3ErrorCode::BadDigest.into(),
            ObjectError::BadDigest(Some(calculated)) => {
                S3Error::new(S3ErrorCode::BadDigest).element("CalculatedDigest", calculated.to_string())
            }
            ObjectError::ChecksumMissing(number) => checksum_missing(number),
            ObjectError::Tiered(error) => return error.into(),
            ObjectError::NotCopiedBack(error) => return error.into(),
            ObjectError::PartChanged(_)
            | ObjectError::NoRoomForCopy
            | ObjectError::Sealed(_)
            | ObjectError::StagedLost
            | ObjectError::Unconfirmed
            | ObjectError::Metadata(_)
            | ObjectError::Stopped => log_and_convert(&error),
        })
    }
}

impl From<ThroughError> for CallFailure {
    fn from(error: ThroughError) -> Self {
        // The reason can name the source, so only the log gets it.
        let (code, message) = match error {
            ThroughError::Object(error) => return error.into(),
            ThroughError::Unavailable(_) | ThroughError::Changed => {
                (S3ErrorCode::ServiceUnavailable, "The source of this bucket cannot be read now. Try again.")
            }
            ThroughError::MirrorFailed(_) => (
                S3ErrorCode::MirrorFailed,
                "The origin of the mirror rule fails, or the setting outbound-allow forbids it.",
            ),
            ThroughError::MirrorRedirects(location) => {
                return Self::Final(match http::HeaderValue::from_bytes(location.as_bytes()) {
                    Ok(location) => S3Error::new(S3ErrorCode::Found).header(http::header::LOCATION, location),
                    Err(_) => S3ErrorCode::MirrorFailed.into(),
                });
            }
            ThroughError::Arriving => {
                (S3ErrorCode::SlowDown, "The object is still being copied from the source of this bucket. Try again.")
            }
            ThroughError::RemovalHeld => (
                S3ErrorCode::ServiceUnavailable,
                "The source of this bucket has lost a version of this key, whose copy is kept. Try again, or ask the operator.",
            ),
            ThroughError::SetAside(_) => (
                S3ErrorCode::InvalidObjectState,
                "A version of this key cannot be copied from the source of this bucket. Ask the operator.",
            ),
        };
        tracing::debug!(%error, "request failed");
        Self::Final(S3Error::with_message(code, message))
    }
}

impl From<StageError<S3Error>> for CallFailure {
    fn from(error: StageError<S3Error>) -> Self {
        Self::Final(match error {
            StageError::Body(refusal) => refusal,
            StageError::TooLong(bytes_max) => {
                S3Error::new(S3ErrorCode::EntityTooLarge).element("MaxSizeAllowed", bytes_max.to_string())
            }
            StageError::TooShort { .. } => S3ErrorCode::IncompleteBody.into(),
            other @ (StageError::Busy | StageError::Blob(_)) => log_and_convert(&other),
        })
    }
}

impl From<StageError<StreamError>> for CallFailure {
    fn from(error: StageError<StreamError>) -> Self {
        match error {
            StageError::Body(error) => error.into(),
            other => Self::Final(log_and_convert(&other)),
        }
    }
}

impl From<StreamError> for CallFailure {
    fn from(error: StreamError) -> Self {
        Self::Final(match error {
            // The version was replaced while it was read. The client's next attempt reads the new one.
            StreamError::VersionGone => S3ErrorCode::ServiceUnavailable.into(),
            StreamError::Archived(class) => cairn_s3::restore::archived(class),
            StreamError::Segment(error) => error,
            StreamError::Tier(failure) if failure.kind == ErrorKind::Corrupt => S3Error::with_message(
                log_and_convert(&StreamError::Tier(failure)).code,
                "The tier has lost or changed the bytes of this object, or they need a cluster key that is lost.",
            ),
            other => log_and_convert(&other),
        })
    }
}

/// Converts a failure that will not be retried.
impl From<CallFailure> for S3Error {
    fn from(failure: CallFailure) -> Self {
        match failure {
            CallFailure::Refused(error) | CallFailure::Final(error) => error,
            CallFailure::BucketChanged(refusal) => log_and_convert(&refusal),
            CallFailure::VersionChanged => S3ErrorCode::OperationAborted.into(),
        }
    }
}

/// Names no numbers, because the caller may belong to another account than the bucket.
fn quota_exceeded(bound: QuotaBound) -> S3Error {
    let message = format!("The request would exceed {bound}. Delete something, or ask for a higher quota.");
    S3Error::with_message(S3ErrorCode::QuotaExceeded, message)
}

fn about_part(code: S3ErrorCode, number: u16) -> S3Error {
    S3Error::new(code).element("PartNumber", number.to_string())
}

fn part_too_small(number: u16, size: u64) -> S3Error {
    about_part(S3ErrorCode::EntityTooSmall, number).element("ProposedSize", size.to_string())
}

fn size_mismatch(computed: u64) -> S3Error {
    let message = "The provided 'x-amz-mp-object-size' header does not match what was computed.";
    S3Error::with_message(S3ErrorCode::InvalidRequest, message).element("ComputedSize", computed.to_string())
}

fn checksum_missing(number: u16) -> S3Error {
    let message = format!(
        "The upload was created with a checksum. The complete request must include the checksum for each part. It was \
         missing for part {number} in the request."
    );
    S3Error::with_message(S3ErrorCode::InvalidRequest, message)
}

/// Returns the error for a rename between keys in different shards. So far a bucket's keys are all in one shard.
fn keys_apart() -> S3Error {
    S3Error::with_message(
        S3ErrorCode::NotImplemented,
        "A rename between keys that are stored apart is not implemented: copy the object and delete it.",
    )
}

/// Returns the error for an attempt to delete or replace a locked version, or to weaken its lock.
fn locked() -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, "Access Denied because object protected by object lock.")
        .in_oss(S3ErrorCode::FileImmutable)
}

/// Returns the error for an append to a bucket that has, or once had, versioning.
pub(crate) fn bucket_has_versioning() -> S3Error {
    S3Error::with_message(
        S3ErrorCode::InvalidRequest,
        "Objects can be appended to only in buckets on which versioning was never set.",
    )
}

pub(crate) fn object_lock_off() -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, "Bucket is missing Object Lock Configuration")
}

#[cfg(test)]
mod tests {
    use cairn_metadata::MetadataError;
    use cairn_objects::{BlobError, ObjectError, StageError, StreamError};
    use cairn_s3::{S3Error, S3ErrorCode};
    use cairn_types::{BlobId, ShardId};

    use super::CallFailure;

    fn code(failure: impl Into<CallFailure>) -> S3ErrorCode {
        S3Error::from(failure.into()).code
    }

    #[test]
    fn clients_are_told_when_to_try_again() {
        let shard = ShardId(3);
        assert_eq!(code(ObjectError::Metadata(MetadataError::Busy { shard })), S3ErrorCode::SlowDown);
        assert_eq!(code(ObjectError::Metadata(MetadataError::Unavailable { shard })), S3ErrorCode::ServiceUnavailable);
        assert_eq!(code(ObjectError::Metadata(MetadataError::Unknown { shard })), S3ErrorCode::SlowDown);
        assert_eq!(code(StageError::<S3Error>::Busy), S3ErrorCode::SlowDown);
        let blob = StageError::<S3Error>::Blob(BlobError::BelowFloor { written: 2, floor: 5 });
        assert_eq!(code(blob), S3ErrorCode::ServiceUnavailable);
        let few = StreamError::TooFewFragments { blob: BlobId::default(), readable: 3, needed: 4 };
        assert_eq!(code(few), S3ErrorCode::ServiceUnavailable);
    }

    #[test]
    fn exact_errors_keep_their_codes() {
        assert_eq!(code(StageError::Body(S3Error::from(S3ErrorCode::BadDigest))), S3ErrorCode::BadDigest);
        assert_eq!(code(ObjectError::InvalidPart(7)), S3ErrorCode::InvalidPart);
        assert_eq!(code(ObjectError::EntityTooSmall { number: 1, size: 5 }), S3ErrorCode::EntityTooSmall);
        assert_eq!(code(ObjectError::PreconditionFailed), S3ErrorCode::PreconditionFailed);
    }

    #[test]
    fn a_replaced_version_is_authorised_again_but_a_replaced_copy_source_ends_the_request() {
        assert!(matches!(CallFailure::from(ObjectError::VersionChanged), CallFailure::VersionChanged));
        let copy = CallFailure::from(ObjectError::CopySourceChanged);
        assert!(matches!(copy, CallFailure::Final(error) if error.code == S3ErrorCode::OperationAborted));
    }
}
