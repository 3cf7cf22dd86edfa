//! Writes that must not replace an object, unless the bucket has versioning.

use cairn_catalog::rows::VersioningMode;
use cairn_s3::oss::overwrite::Overwrite;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::s3::Precondition;

use super::quota::meets;
use crate::access::{AuthorisedBucket, retry_on_change};
use crate::request::CallFailure;

/// Returns the condition that the shard checks. Call it for each attempt, because versioning may have changed.
pub(crate) fn condition(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    overwrite: Overwrite,
    sent: &Precondition,
) -> Precondition {
    let is_forbidden = overwrite == Overwrite::OnlyWithVersioning
        && matches!(bucket.view().versioning_of(&[key]), VersioningMode::Off | VersioningMode::Excluded);
    if is_forbidden { Precondition::Absent } else { sent.clone() }
}

/// Gives the failure of such a condition its own code. Other errors stay as they are.
pub(crate) fn explain(error: S3Error, overwrite: Overwrite) -> S3Error {
    match (error.code, overwrite) {
        (S3ErrorCode::PreconditionFailed, Overwrite::OnlyWithVersioning) => S3ErrorCode::FileAlreadyExists.into(),
        _ => error,
    }
}

/// Refuses a request that publishes nothing yet, if its key is taken already.
pub(crate) async fn check_early(
    bucket: &mut AuthorisedBucket,
    key: &ObjectKey,
    overwrite: Overwrite,
) -> Result<(), S3Error> {
    if overwrite == Overwrite::Allowed {
        return Ok(());
    }
    let is_free = retry_on_change!(bucket, |view| async {
        let condition = condition(bucket, key, overwrite, &Precondition::Unconditional);
        bucket.prepare_condition(key, &condition).await?;
        meets(bucket.objects(), &view, key, &condition).await.map_err(CallFailure::from)
    })?;
    if is_free { Ok(()) } else { Err(S3ErrorCode::FileAlreadyExists.into()) }
}
