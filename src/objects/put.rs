//! Publishing: the step that makes an object visible.
//!
//! # Invariants
//! Every blob of the version has enough durable fragments (the write floor) before the command is sent. So the object
//! survives a power failure right after the acknowledgement (D2 in docs/architecture.md).
//! # Crash
//! Before the command commits, the fragments are orphans and will be collected. After the commit, the version is
//! visible and complete.
//! # Cancel safety
//! The command runs in a task of its own. Dropping the call loses only the reply.

use cairn_catalog::command::{CommandBody, Precondition, PublishVersion, ReplaceMetadata};
use cairn_catalog::reply::{Published, Reply};
use cairn_catalog::rows::ObjectMeta;
use cairn_types::{ObjectKey, VersionOrder};

use crate::bucket_view::BucketView;
use crate::error::PutError;
use crate::objects::{Objects, SubmitError, unexpected_answer};
use crate::stage::{Staged, VerifiedChecksum};

/// A new version, except for its bytes.
#[derive(Clone, Debug)]
pub struct PutObject {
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
pub struct ReplaceObject {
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
    /// [`PutError::Bucket`] the caller reloads the bucket, authorises the request again, and retries.
    pub async fn put(&self, bucket: &BucketView, put: PutObject, staged: &Staged) -> Result<Published, PutError> {
        let scope = bucket.key_scope(&put.key);
        let body = CommandBody::PublishVersion(Box::new(PublishVersion {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&scope.key]),
            precondition: put.precondition,
            facts: staged.body_facts(put.checksum.as_ref(), &self.0.context.entropy),
            meta: put.meta,
            body: staged.body(),
            ..PublishVersion::default()
        }));
        published(self.0.submit(scope, body, staged.held()).await?)
    }

    /// Replaces the metadata of a null version and keeps its bytes, for a CopyObject of an object onto itself.
    pub async fn replace_metadata(&self, bucket: &BucketView, replace: ReplaceObject) -> Result<Published, PutError> {
        let scope = bucket.key_scope(&replace.key);
        let body = CommandBody::ReplaceMetadata(Box::new(ReplaceMetadata {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&scope.key]),
            precondition: replace.precondition,
            source: replace.source,
            meta: replace.meta,
            ..ReplaceMetadata::default()
        }));
        published(self.0.submit(scope, body, None).await?)
    }
}

fn published(reply: Reply) -> Result<Published, PutError> {
    match reply {
        Reply::Published(published) => Ok(published),
        _ => Err(PutError::Metadata(unexpected_answer())),
    }
}

impl From<SubmitError> for PutError {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Metadata(error) => error.into(),
            SubmitError::Stopped => Self::Stopped,
        }
    }
}
