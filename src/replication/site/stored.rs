//! Reads the versions of a bucket of this cluster as they are stored, without decrypting them.

use std::ops::Range;

use bytes::Bytes;
use cairn_catalog::command::PartState;
use cairn_catalog::query::Exported;
use cairn_catalog::rows::{EncryptionMode, VersionName, VersionRow, VersionState};
use cairn_objects::{BodyStream, ObjectError, StreamError};
use cairn_runtime::boxed;
use cairn_types::{Digest128, DigestBuilder, ObjectKey};
use futures::TryStreamExt;

use super::calls::{PieceDigest, Secret, VersionItem};
use super::error::with_causes;
use super::{LocalBucket, LocalSite, SiteError, Sites, reason};
use crate::limits::{DIGESTED_BODY_BYTES_MAX, PIECE_BYTES};

/// The stored versions of one bucket.
#[derive(Clone, Copy)]
pub(crate) struct StoredVersions<'a> {
    pub(crate) site: &'a LocalSite,
    pub(crate) bucket: &'a LocalBucket,
}

impl StoredVersions<'_> {
    /// Returns the present state of each version. Inline bodies are included up to a total of `inline_bytes`.
    pub(crate) async fn export(self, names: &[VersionName], inline_bytes: u64) -> Result<Vec<Exported>, SiteError> {
        Ok(self.site.objects.export(&self.bucket.view, names, inline_bytes).await?)
    }

    pub(crate) async fn export_one(self, name: &VersionName) -> Result<Exported, SiteError> {
        Ok(self.export(std::slice::from_ref(name), 0).await?.pop().unwrap_or_default())
    }

    /// Returns an item with the state of a version, but without its body and its data key.
    pub(crate) fn item(key: &ObjectKey, row: &VersionRow) -> VersionItem {
        let mut state = VersionState::of(row.clone());
        // Keep the wrapped data key only under SSE-C, where the customer's key unwraps it in any cluster. Any other
        // wrapped key is useless outside this cluster.
        if let Some(encryption) = state.meta.encryption.as_mut().filter(|row| row.mode != EncryptionMode::Customer) {
            encryption.wrapped_data_key = Bytes::new();
        }
        VersionItem { key: key.clone(), state, ..VersionItem::default() }
    }

    /// Returns the data key that another cluster needs to create the version.
    pub(crate) async fn data_key(self, row: &VersionRow) -> Result<Secret, SiteError> {
        match row.meta.encryption.as_ref().filter(|row| row.mode != EncryptionMode::Customer) {
            Some(row) => Ok(Secret(Bytes::from_owner(self.site.host.unwrap_key(self.bucket, row).await?))),
            None => Ok(Secret::default()),
        }
    }

    pub(crate) async fn parts(self, key: &ObjectKey, row: &VersionRow) -> Result<Vec<PartState>, SiteError> {
        Ok(self.site.objects.part_states(&self.bucket.view, key, row).await?)
    }

    /// Opens a range of a version's stored bytes. Returns `None` if the version is gone.
    pub(crate) async fn open(self, name: &VersionName, range: Range<u64>) -> Result<Option<OpenBody>, SiteError> {
        match self.site.objects.open_stored(&self.bucket.view, name, range.start).await {
            Ok(read) => {
                let stored_length = read.stored_length();
                let bytes = read.stream_stored(range.start.min(stored_length)..range.end.min(stored_length));
                Ok(Some(OpenBody { bytes, stored_length }))
            }
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the digest of a range of a version's stored bytes; `None` if the version is gone.
    pub(super) async fn digest(self, name: &VersionName, range: Range<u64>) -> Result<Option<PieceDigest>, SiteError> {
        let Some(OpenBody { mut bytes, stored_length }) = self.open(name, range).await? else { return Ok(None) };
        let mut digest = DigestBuilder::new(0);
        while let Some(piece) = bytes.try_next().await.map_err(|error| read_failed(&error))? {
            digest.update(&piece);
        }
        Ok(Some(PieceDigest { digest: digest.finish(), stored_length, ..PieceDigest::default() }))
    }
}

pub(crate) struct OpenBody {
    pub(crate) bytes: BodyStream,
    /// Stored length of the whole body.
    pub(crate) stored_length: u64,
}

/// Returns a digest of the stored bytes of a version in this cluster; `None` if there is no such version. It equals
/// [`Counterpart::body_digest`](super::Counterpart::body_digest) for an intact replica.
#[boxed]
pub async fn body_digest(
    sites: &Sites,
    bucket: &LocalBucket,
    name: &VersionName,
) -> Result<Option<Digest128>, SiteError> {
    let stored = StoredVersions { site: sites.local(), bucket };
    digest_by_pieces(|range| stored.digest(name, range)).await
}

/// Combines the digests of all pieces of a body. A single call for the whole body could time out on the link.
pub(super) async fn digest_by_pieces<F>(digest_of: impl Fn(Range<u64>) -> F) -> Result<Option<Digest128>, SiteError>
where
    F: Future<Output = Result<Option<PieceDigest>, SiteError>>,
{
    let mut whole = DigestBuilder::new(0);
    for start in (0..DIGESTED_BODY_BYTES_MAX).step_by(PIECE_BYTES as usize) {
        let Some(piece) = digest_of(start..start + PIECE_BYTES).await? else { return Ok(None) };
        whole.update(&piece.digest.to_be_bytes());
        if start + PIECE_BYTES >= piece.stored_length {
            break;
        }
    }
    Ok(Some(whole.finish()))
}

/// Converts a read error. Lost or damaged bytes become a refusal. A temporary failure does not.
pub(crate) fn read_failed(error: &StreamError) -> SiteError {
    match error {
        StreamError::Metadata(source) => source.clone().into(),
        StreamError::Stopped | StreamError::VersionGone => SiteError::unavailable(error),
        StreamError::TooFewFragments { .. } | StreamError::Locked | StreamError::Sealed(_) | StreamError::Manifest => {
            SiteError::refused(reason::SRC_OBJECT_UNREADABLE, with_causes(error))
        }
    }
}
