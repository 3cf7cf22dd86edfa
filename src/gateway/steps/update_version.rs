//! Changes one attribute of a version, such as its tags, without creating a new version.

use cairn_catalog::command::{RetentionChange, TagsChange, VersionChange};
use cairn_imports::through::IfMissing;
use cairn_objects::{ObjectError, UpdateRequest};
use cairn_s3::S3Error;
use cairn_s3::large_object::not_lockable;
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::operation::ObjectTarget;
use cairn_s3::tagging::TagSet;
use cairn_types::VersionId;
use cairn_types::s3::{Retention, VersionSelector};

use crate::access::{AuthorisedBucket, name_missing_key, retry_on_change};
use crate::request::CallFailure;

/// Applies `change` to a version. Returns the version's id as answers show it.
///
/// # Errors
/// `NoSuchKey`, `NoSuchVersion`; `MethodNotAllowed` for a delete marker; `AccessDenied` if an object lock forbids the
/// change.
pub(crate) async fn update_version(
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
    change: VersionChange,
) -> Result<Option<VersionId>, S3Error> {
    retry_on_change!(bucket, try_update(bucket, object, change.clone()))
}

/// Sets or removes the retention of a version.
///
/// # Errors
/// As [`update_version`].
pub(crate) async fn replace_retention(
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
    retention: Option<Retention>,
    bypass: GovernanceBypass,
) -> Result<(), S3Error> {
    retry_on_change!(bucket, async {
        let bypass_governance = bucket.may_bypass(bypass, &object.key, object.version_id.clone()).await?;
        let change = RetentionChange { retention, bypass_governance, ..RetentionChange::default() };
        try_update(bucket, object, VersionChange::Retention(change)).await.map(drop)
    })
}

/// Replaces all tags of a version. Returns the version's id as answers show it.
pub(crate) async fn replace_tags(
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
    tags: TagSet,
) -> Result<Option<VersionId>, S3Error> {
    let tags = TagsChange { tags: tags.into_pairs(), ..TagsChange::default() };
    update_version(bucket, object, VersionChange::Tags(tags)).await
}

/// Makes one attempt to change the version that the last access check is valid for.
async fn try_update(
    bucket: &AuthorisedBucket,
    object: &ObjectTarget,
    change: VersionChange,
) -> Result<Option<VersionId>, CallFailure> {
    let request = UpdateRequest {
        key: object.key.clone(),
        target: VersionSelector::from(object.version_id.clone()),
        changes: vec![change],
        decided: bucket.checked_version(&object.key, object.version_id.clone()).for_shard(),
    };
    let updated = async {
        bucket.prepare_change(&object.key, object.version_id.as_ref(), IfMissing::Fails).await?;
        bucket.objects().update(&bucket.view(), request).await.map_err(|error| match error {
            // In a bucket with object lock, the shard refuses only the lock of a manifest in this way.
            ObjectError::ObjectLockOff if bucket.configuration().settings.object_lock => not_lockable().into(),
            error => CallFailure::from(error),
        })
    };
    match updated.await {
        Ok(changed) => Ok(bucket.shown_id(changed.id())),
        Err(CallFailure::Final(error)) => Err(name_missing_key(error, &object.key, object.version_id.clone()).into()),
        Err(failure) => Err(failure),
    }
}
