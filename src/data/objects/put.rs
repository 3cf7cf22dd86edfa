//! Publishing: the step that makes an object visible. Its bytes must already be *staged*: stored on the disks or, for a
//! small object, ready to be sent in the command.
//!
//! # Invariants
//! Every blob of the version has enough durable fragments (the write floor) before the command is sent. So the object
//! survives a power failure right after the acknowledgement (D2 in docs/internals/invariants.md).
//! # Crash
//! If the command is never committed, no row references the fragments, and the garbage collector deletes them. After
//! the commit, the version is visible and complete.
//! # Cancel safety
//! The command runs in a task of its own. Dropping the call loses only the reply.

use cairn_catalog::command::{PublishVersion, ReplaceMetadata};
use cairn_catalog::reply::Published;
use cairn_catalog::rows::ObjectMeta;
use cairn_runtime::boxed;
use cairn_types::s3::Precondition;
use cairn_types::{ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::ObjectError;
use crate::objects::Objects;
use crate::stage::{Staged, VerifiedChecksum};

/// A new version, except for its bytes.
#[derive(Clone, Debug)]
pub struct PutRequest {
    /// The key for which the bytes were staged.
    pub key: ObjectKey,
    /// Condition on the key's latest version.
    pub precondition: Precondition,
    /// Metadata that the client sent.
    pub meta: ObjectMeta,
    /// The client's checksum, already verified. Without one, the computed checksum is stored.
    pub checksum: Option<VerifiedChecksum>,
}

/// New metadata for an existing version.
#[derive(Clone, Debug)]
pub struct ReplaceRequest {
    pub key: ObjectKey,
    /// Condition on the key's latest version.
    pub precondition: Precondition,
    /// The version that the caller read. It must still be the key's latest version, and it must be the null version.
    pub source: VersionOrder,
    /// Metadata that the client sent.
    pub meta: ObjectMeta,
}

impl Objects {
    /// Publishes staged bytes as a version, for PutObject and CopyObject. After an error `staged` can be used again: on
    /// [`ObjectError::Bucket`] the caller reloads the bucket, authorises the request again, and retries.
    #[boxed]
    pub async fn put(&self, bucket: &BucketView, put: PutRequest, staged: &Staged) -> Result<Published, ObjectError> {
        let scope = bucket.key_scope(&put.key);
        let command = PublishVersion {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&scope.key]),
            precondition: put.precondition,
            facts: staged.body_facts(put.checksum.as_ref(), &self.0.context.entropy),
            meta: put.meta,
            body: staged.body(),
            appendable: staged.is_appendable(),
            checked: bucket.checked.clone(),
            ..PublishVersion::default()
        };
        self.0.submit(scope, command, staged.held()).await
    }

    /// Replaces the metadata of a null version (the version whose id is `null`) and keeps its bytes. CopyObject uses
    /// this to copy an object onto itself.
    #[boxed]
    pub async fn replace_metadata(
        &self,
        bucket: &BucketView,
        replace: ReplaceRequest,
    ) -> Result<Published, ObjectError> {
        let scope = bucket.key_scope(&replace.key);
        let command = ReplaceMetadata {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&scope.key]),
            precondition: replace.precondition,
            source: replace.source,
            meta: replace.meta,
            checked: bucket.checked.clone(),
            ..ReplaceMetadata::default()
        };
        self.0.submit(scope, command, None).await.map_err(|error| match error {
            ObjectError::VersionChanged => ObjectError::CopySourceChanged,
            other => other,
        })
    }
}
