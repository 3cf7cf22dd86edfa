//! Renaming an object: the version moves to another key, and its bytes stay where they are.

use bytes::Bytes;
use cairn_catalog::command::{EncryptedBody, HttpConditions, RenameObject};
use cairn_catalog::reply::Published;
use cairn_catalog::rows::{Encryption, ObjectLock};
use cairn_runtime::boxed;
use cairn_types::{CanonicalId, ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::Objects;
use crate::stage::Staged;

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
    /// Replaces the lock of the version.
    pub lock: Option<ObjectLock>,
    /// The encoded ACL for a version that has none.
    pub acl: Option<Bytes>,
}

impl Objects {
    /// Moves the latest version of a key to another key, atomically: at any time exactly one of the two keys has the
    /// version. Fails if the two keys lie in different shards.
    ///
    /// # Cancel safety
    /// Dropping the call loses only its reply.
    #[boxed]
    pub async fn rename(&self, bucket: &BucketView, rename: RenameRequest) -> Result<Published, ObjectError> {
        self.submit_rename(bucket, rename, None).await
    }

    /// Works like [`Objects::rename`], but replaces the version's bytes with `staged`: a copy of them that was staged
    /// for the new key, with `encryption`.
    #[boxed]
    pub async fn rename_and_encrypt(
        &self,
        bucket: &BucketView,
        rename: RenameRequest,
        staged: &Staged,
        encryption: Encryption,
    ) -> Result<Published, ObjectError> {
        self.submit_rename(bucket, rename, Some((staged, encryption))).await
    }

    async fn submit_rename(
        &self,
        bucket: &BucketView,
        rename: RenameRequest,
        copy: Option<(&Staged, Encryption)>,
    ) -> Result<Published, ObjectError> {
        let held = copy.as_ref().and_then(|(staged, _)| staged.held());
        let encrypted = copy.map(|(staged, encryption)| {
            let facts = staged.body_facts(None, &self.0.context.entropy);
            Box::new(EncryptedBody { facts, encryption, body: staged.body(), ..EncryptedBody::default() })
        });
        let scope = bucket.key_scope(&rename.key);
        let command = RenameObject {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&rename.source, &rename.key]),
            source: rename.source,
            source_conditions: rename.source_conditions,
            conditions: rename.conditions,
            owner: rename.owner,
            decided: rename.decided,
            lock: rename.lock,
            encrypted,
            acl: rename.acl,
            checked: bucket.checked.clone(),
            ..RenameObject::default()
        };
        self.0.submit(scope, command, held).await
    }
}
