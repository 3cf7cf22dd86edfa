//! Deleting keys and versions.

use cairn_catalog::command::{DeleteConditions, DeleteObject};
use cairn_catalog::reply::Deleted;
use cairn_runtime::boxed;
use cairn_types::s3::VersionSelector;
use cairn_types::{CanonicalId, ObjectKey};
use futures::StreamExt;
use futures::stream;

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::limits::DELETES_IN_FLIGHT;
use crate::objects::Objects;

#[derive(Clone, Debug)]
pub struct DeleteRequest {
    pub key: ObjectKey,
    pub target: VersionSelector,
    /// Conditions on the present version.
    pub conditions: DeleteConditions,
    /// Whether to delete a version even if an object lock in governance mode protects it. The caller has checked the
    /// right to do so.
    pub bypass_governance: bool,
    /// Owner of the delete marker, if one is written.
    pub owner: CanonicalId,
}

impl Objects {
    /// Deletes a key or one version. Succeeds even if there was nothing to delete.
    ///
    /// # Cancel safety
    /// Dropping the call loses only its reply.
    #[boxed]
    pub async fn delete(&self, bucket: &BucketView, delete: DeleteRequest) -> Result<Deleted, ObjectError> {
        let scope = bucket.key_scope(&delete.key);
        let command = DeleteObject {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&scope.key]),
            target: delete.target,
            conditions: delete.conditions,
            bypass_governance: delete.bypass_governance,
            owner: delete.owner,
            checked: bucket.checked.clone(),
            ..DeleteObject::default()
        };
        self.0.submit(scope, command, None).await.map_err(|error| match error {
            ObjectError::PreconditionFailed => ObjectError::DeleteConditionFailed,
            other => other,
        })
    }

    /// Deletes many keys, several at a time, each with the view under which it was authorised. Returns one result for
    /// each, in the order given. After [`ObjectError::Bucket`] or [`ObjectError::VersionChanged`], the caller may
    /// authorise that deletion again and repeat it alone.
    #[boxed]
    pub async fn delete_many(&self, deletes: Vec<(BucketView, DeleteRequest)>) -> Vec<Result<Deleted, ObjectError>> {
        let each = deletes.into_iter().map(|(bucket, delete)| async move { self.delete(&bucket, delete).await });
        stream::iter(each).buffered(DELETES_IN_FLIGHT).collect().await
    }
}
