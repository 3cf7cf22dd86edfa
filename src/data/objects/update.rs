//! Changes the attributes of a version: tags, ACL, retention and legal hold. The body is not touched.

use cairn_catalog::command::{UpdateVersion, VersionChange};
use cairn_catalog::reply::Published;
use cairn_runtime::boxed;
use cairn_types::s3::VersionSelector;
use cairn_types::{ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::Objects;

#[derive(Clone, Debug)]
pub struct UpdateRequest {
    pub key: ObjectKey,
    pub target: VersionSelector,
    /// Changes that take effect together.
    pub changes: Vec<VersionChange>,
    /// The version for which the request was authorised. Set only if the permission depends on the version. The shard
    /// then refuses to change any other version.
    pub decided: Option<VersionOrder>,
}

impl Objects {
    /// Changes a version in place and returns its id. Its body, ETag, id and last-modified time stay the same.
    ///
    /// # Cancel safety
    /// If the future is dropped, the command still runs to its end. Only the reply is lost.
    #[boxed]
    pub async fn update(&self, bucket: &BucketView, update: UpdateRequest) -> Result<Published, ObjectError> {
        let scope = bucket.key_scope(&update.key);
        let command = UpdateVersion {
            scope: scope.clone(),
            target: update.target,
            object_lock: bucket.object_lock,
            changes: update.changes,
            decided: update.decided,
            checked: bucket.checked.clone(),
            ..UpdateVersion::default()
        };
        self.0.submit(scope, command, None).await
    }
}
