//! Changes the attributes of a version: tags, ACL, retention and legal hold. The body is not touched.

use cairn_catalog::command::{CommandBody, UpdateTarget, UpdateVersion, VersionChange};
use cairn_catalog::reply::{Published, Reply};
use cairn_types::{ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::UpdateError;
use crate::objects::{Objects, SubmitError, unexpected_answer};

#[derive(Clone, Debug)]
pub struct UpdateRequest {
    pub key: ObjectKey,
    pub target: UpdateTarget,
    /// Changes that take effect together.
    pub changes: Vec<VersionChange>,
    /// The version that the caller was allowed to change, if the permission depends on the version. The shard then
    /// refuses to change any other version.
    pub decided: Option<VersionOrder>,
}

impl Objects {
    /// Changes a version in place and returns its id. Its body, ETag, id and last-modified time stay the same.
    ///
    /// # Cancel safety
    /// If the future is dropped, the command still runs to its end. Only the reply is lost.
    pub async fn update(&self, bucket: &BucketView, update: UpdateRequest) -> Result<Published, UpdateError> {
        let scope = bucket.key_scope(&update.key);
        let body = CommandBody::UpdateVersion(Box::new(UpdateVersion {
            scope: scope.clone(),
            target: update.target,
            object_lock: bucket.object_lock,
            changes: update.changes,
            decided: update.decided,
            ..UpdateVersion::default()
        }));
        match self.0.submit(scope, body, None).await? {
            Reply::Published(published) => Ok(published),
            _ => Err(UpdateError::Metadata(unexpected_answer())),
        }
    }
}

impl From<SubmitError> for UpdateError {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Metadata(error) => error.into(),
            SubmitError::Stopped => Self::Stopped,
        }
    }
}
