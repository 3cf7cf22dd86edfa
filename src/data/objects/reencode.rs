//! Re-encodes a stored blob in the geometry that is used for new blobs of its pool, or moves it to another pool.
//!
//! An example: a server had one disk and now has six. Its old blobs have a single fragment each, so the loss of one
//! disk would destroy them. Once re-encoded in 4 + 2, they survive the loss of any two disks.
//!
//! # Invariants
//! The new blob has the bytes of the old one, checked against the old digest (D6 in docs/internals/invariants.md). The
//! new blob is durable with all of its fragments before it replaces the old one (D7). Reads in progress continue: they
//! read the old blob, or find the new one in the version's list of blobs.
//! # Crash
//! If the command `ReplaceBlob` is never committed, the garbage collector deletes the new blob. After the commit, it
//! deletes the old one.

use cairn_catalog::command::{KeyScope, ReplaceBlob};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::MetadataError;
use cairn_runtime::boxed;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind, Label};

use crate::error::{ObjectError, StageError, StreamError};
use crate::objects::Objects;

impl Objects {
    /// Stores the bytes of a blob again, as a new blob in the target geometry. Then replaces the old blob with the new
    /// one, if the run still references the old blob. `label` names the bucket, object key and run that the blob
    /// belongs to. Returns the location of the new blob.
    ///
    /// # Cancel safety
    /// Dropping the call can leave a new blob that nothing references. The garbage collector deletes that blob.
    pub(crate) async fn reencode(&self, label: &Label, old: &BlobPlace) -> Result<BlobPlace, ReencodeError> {
        self.reencode_from(label, old, None).await
    }

    /// Works like `Objects::reencode`, but takes the blob's bytes from `known` if it is given. The old fragments are
    /// then not read, so this works even if they are lost.
    #[boxed]
    pub async fn reencode_from(
        &self,
        label: &Label,
        old: &BlobPlace,
        known: Option<&[u8]>,
    ) -> Result<BlobPlace, ReencodeError> {
        let group = self.0.placement.group(&self.0.context, old.group).await.map_err(ObjectError::Metadata)?;
        // After a recovery, the map may lack the group. The blob then goes to the default pool.
        self.reencode_as(label, old, group.map(|group| group.class).unwrap_or_default(), known).await
    }

    /// Works like [`Objects::reencode_from`], but puts the new blob into the pool of `class`.
    pub(crate) async fn reencode_as(
        &self,
        label: &Label,
        old: &BlobPlace,
        class: StorageClass,
        known: Option<&[u8]>,
    ) -> Result<BlobPlace, ReencodeError> {
        let staged = self.0.stage_again(label, old, class, known).await?;
        // The scope is only used to find the shard. It has no configuration version, because the command does not
        // depend on the bucket's configuration.
        let scope = KeyScope { bucket: label.bucket, key: label.key.clone(), ..KeyScope::default() };
        let (label, old, new) = (label.clone(), old.blob, staged.place.clone());
        let command = ReplaceBlob { label, old, new, ..ReplaceBlob::default() };
        self.0.submit(scope, command, Some(staged.held)).await?;
        Ok(staged.place)
    }
}

/// Why re-encoding a blob failed. Readers are not affected.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ReencodeError {
    /// The old blob could not be read, or the new blob could not be stored with all of its fragments.
    #[error("could not store the bytes of the blob again")]
    Stage(#[from] StageError<StreamError>),
    /// The blob's object was deleted or overwritten, or another blob has replaced this one.
    #[error("no object uses the blob any more")]
    NotUsed,
    #[error("could not put the new blob in the place of the old one")]
    Replace(#[source] ObjectError),
}

impl From<ObjectError> for ReencodeError {
    fn from(error: ObjectError) -> Self {
        match error {
            ObjectError::Metadata(MetadataError::Refused(Refusal::BlobNotUsed(_))) => Self::NotUsed,
            other => Self::Replace(other),
        }
    }
}

impl HasKind for ReencodeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Stage(source) => source.kind(),
            Self::NotUsed => ErrorKind::NotFound,
            Self::Replace(source) => source.kind(),
        }
    }
}
