//! Changes one attribute of a version, such as its tags, without creating a new version.

use cairn_catalog::command::{TagsChange, VersionChange};
use cairn_objects::UpdateRequest;
use cairn_s3::S3Error;
use cairn_s3::operation::ObjectTarget;
use cairn_s3::tagging::TagSet;
use cairn_types::VersionId;
use cairn_types::s3::VersionSelector;

use crate::access::{AuthorisedBucket, name_missing_key, retry_on_bucket_change};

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
    let (key, target) = (object.key.clone(), VersionSelector::from(object.version_id));
    let request = UpdateRequest { key, target, changes: vec![change], decided: None };
    let changed = retry_on_bucket_change!(bucket, |view| {
        let decided = bucket.checked_version(&object.key, object.version_id);
        bucket.objects().update(&view, UpdateRequest { decided, ..request.clone() })
    });
    let changed = changed.map_err(|error| name_missing_key(error, &object.key, object.version_id))?;
    Ok(bucket.shown_id(changed.id()))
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
