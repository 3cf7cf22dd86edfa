//! Refuses a write that would pass a quota, before its bytes are read. This only saves work: the shard checks every
//! write again in the command that publishes it.

use cairn_catalog::query::{BodyRange, LookupTarget, PartTarget};
use cairn_catalog::rows::{Amount, VersioningMode};
use cairn_metadata::quota::{forecast, note_refusal, wants_forecast};
use cairn_objects::{BucketView, ObjectError, Objects, ReadRequest};
use cairn_s3::S3Error;
use cairn_types::s3::Precondition;
use cairn_types::{ObjectKey, UploadId};

use crate::access::{AuthorisedBucket, retry_on_change};
use crate::request::CallFailure;

/// The purpose of the bytes of a write.
#[derive(Clone, Copy)]
pub(crate) enum NewBytes<'a> {
    Version(&'a Precondition),
    Part {
        upload: UploadId,
        number: u16,
    },
    /// More bytes for an existing object.
    Appended(&'a Precondition),
    /// All parts of an upload that is about to begin.
    Upload,
}

/// # Errors
/// `QuotaExceeded`, if `length` is known and does not fit.
pub(crate) async fn require_room(
    bucket: &mut AuthorisedBucket,
    key: &ObjectKey,
    new: NewBytes<'_>,
    length: Option<u64>,
) -> Result<(), S3Error> {
    match length.filter(|length| wants_forecast(bucket.objects().session(), bucket.id(), *length)) {
        Some(length) => Box::pin(check(bucket, key, new, length)).await,
        None => Ok(()),
    }
}

async fn check(bucket: &mut AuthorisedBucket, key: &ObjectKey, new: NewBytes<'_>, bytes: u64) -> Result<(), S3Error> {
    let session = bucket.objects().session().clone();
    let added = Amount { bytes, objects: matches!(new, NewBytes::Version(_)).into() };
    if forecast(&session, bucket.id(), key, added).await.is_none() {
        return Ok(());
    }
    // The caller has chosen an encryption already, so a reload of the bucket must not change the default unnoticed.
    bucket.pin();
    let freed = retry_on_change!(bucket, |view| replaced(bucket.objects(), &view, key, new))?;
    let Some(bound) = forecast(&session, bucket.id(), key, added.minus(freed)).await else { return Ok(()) };
    // The shard reports a failed condition before a full quota. Leave that answer to the shard.
    if let NewBytes::Version(condition) | NewBytes::Appended(condition) = new
        && *condition != Precondition::Unconditional
    {
        let is_met = retry_on_change!(bucket, |view| meets(bucket.objects(), &view, key, condition))?;
        if !is_met {
            return Ok(());
        }
    }
    note_refusal(&session, bucket.id());
    Err(CallFailure::from(ObjectError::QuotaExceeded(bound)).into())
}

/// Returns whether the latest version of `key` meets the condition of a write.
pub(super) async fn meets(
    objects: &Objects,
    view: &BucketView,
    key: &ObjectKey,
    condition: &Precondition,
) -> Result<bool, ObjectError> {
    let read = ReadRequest { key: key.clone(), target: LookupTarget::Latest, body: BodyRange::Nothing };
    let current = match objects.open(view, read).await {
        Ok(found) if !found.version().is_marker() => Some(found.version().facts.etag.clone()),
        Ok(_) | Err(ObjectError::NoSuchKey) => None,
        Err(error) => return Err(error),
    };
    Ok(match condition {
        Precondition::Unconditional => true,
        Precondition::Absent => current.is_none(),
        Precondition::Exists => current.is_some(),
        Precondition::Matches(etag) => current.is_some_and(|current| current.matches(etag)),
        Precondition::Differs(etag) => current.is_none_or(|current| !current.matches(etag)),
    })
}

/// Returns the amount that a write frees, because it replaces a null version or a part.
async fn replaced(
    objects: &Objects,
    view: &BucketView,
    key: &ObjectKey,
    new: NewBytes<'_>,
) -> Result<Amount, ObjectError> {
    let (target, replaces) = match new {
        NewBytes::Appended(_) | NewBytes::Upload => return Ok(Amount::default()),
        NewBytes::Version(_) => (LookupTarget::Null, view.versioning_of(&[key]) != VersioningMode::Enabled),
        NewBytes::Part { upload, number } => {
            (LookupTarget::Part(Box::new(PartTarget { upload, number, ..PartTarget::default() })), true)
        }
    };
    // The look-up is needed even with versioning, to show that the cached configuration is current.
    match objects.open(view, ReadRequest { key: key.clone(), target, body: BodyRange::Nothing }).await {
        Ok(found) if replaces && !found.version().is_marker() => Ok(Amount { bytes: found.size(), objects: 1 }),
        Ok(_) | Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion | ObjectError::InvalidPart(_)) => {
            Ok(Amount::default())
        }
        Err(error) => Err(error),
    }
}
