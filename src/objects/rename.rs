//! Renaming an object: the version moves to another key, and its bytes stay where they are.

use cairn_catalog::command::{HttpConditions, RenameObject};
use cairn_catalog::reply::Published;
use cairn_runtime::boxed;
use cairn_types::{CanonicalId, ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::Objects;

#[derive(Clone, Debug)]
pub struct RenameRequest {
    pub key: ObjectKey,
    /// The old key, in the same bucket.
    pub source: ObjectKey,
    /// Conditions on the old key.
    pub source_conditions: HttpConditions,
    /// Conditions on the new key.
    pub conditions: HttpConditions,
    /// Owner of the delete marker that a versioned bucket gets at the old key.
    pub owner: CanonicalId,
    /// The version for which the request was authorised, if authorisation depended on a version. The shard refuses to
    /// rename any other version.
    pub decided: Option<VersionOrder>,
}

impl Objects {
    /// Moves the latest version of a key to another key, atomically: at any time exactly one of the two keys has the
    /// version. Fails if the two keys lie in different shards.
    ///
    /// # Cancel safety
    /// Dropping the call loses only its reply.
    #[boxed]
    pub async fn rename(&self, bucket: &BucketView, rename: RenameRequest) -> Result<Published, ObjectError> {
        let scope = bucket.key_scope(&rename.key);
        let command = RenameObject {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&rename.source, &rename.key]),
            source: rename.source,
            source_conditions: rename.source_conditions,
            conditions: rename.conditions,
            owner: rename.owner,
            decided: rename.decided,
            ..RenameObject::default()
        };
        self.0.submit(scope, command, None).await
    }
}
