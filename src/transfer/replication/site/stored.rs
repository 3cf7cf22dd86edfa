//! Reads the versions of a bucket of this cluster as other buckets see them. A body is read as it is stored, without
//! decrypting it. The exception is a replica that arrived in clear text and was encrypted here: it leaves in clear text
//! too, and "stored bytes" means the bytes of its original.

use std::ops::Range;

use bytes::Bytes;
use cairn_catalog::command::PartState;
use cairn_catalog::query::Exported;
use cairn_catalog::rows::{Encryption, EncryptionMode, VersionName, VersionRow, VersionState};
use cairn_encryption::{EncryptionId, SealingKey};
use cairn_objects::{BodyStream, ObjectError, StreamError, decrypt_part_state, layers_of};
use cairn_runtime::boxed;
use cairn_types::{Digest128, DigestBuilder, ErrorKind, ObjectKey};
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

    /// Adds the data key that another cluster needs to create the version.
    pub(crate) async fn add_data_key(self, item: &mut VersionItem, row: &VersionRow) -> Result<(), SiteError> {
        let travels_encrypted = row.clear_body().is_none();
        let wrapped =
            row.meta.encryption.as_ref().filter(|row| travels_encrypted && row.mode != EncryptionMode::Customer);
        let Some(wrapped) = wrapped else { return Ok(()) };
        item.data_key = Secret(Bytes::from_owner(self.site.host.unwrap_key(self.bucket, wrapped).await?));
        // Without a named key, the receiver may fall back to a built-in key, which the key service cannot lock.
        if item.translation.kms_key.is_none() && self.site.host.has_transit_key(wrapped).await? {
            item.translation.kms_key = item.state.meta.encryption.as_ref().map(|sent| sent.key_id.clone());
        }
        Ok(())
    }

    pub(crate) async fn parts(self, key: &ObjectKey, row: &VersionRow) -> Result<Vec<PartState>, SiteError> {
        let parts = self.site.objects.part_states(&self.bucket.view, key, row).await?;
        let Some(added) = self.added_key(row).await? else { return Ok(parts) };
        let opened: Result<_, _> = parts.into_iter().map(|part| decrypt_part_state(part, &added)).collect();
        opened.map_err(|error| read_failed(&StreamError::Sealed(error)))
    }

    /// Decrypts the data key in `row`, with the rights of the bucket's owner.
    pub(crate) async fn sealing_key(self, row: &Encryption) -> Result<SealingKey, SiteError> {
        let secret = self.site.host.unwrap_key(self.bucket, row).await?;
        let id = <[u8; 16]>::try_from(&row.encryption_id[..]).ok();
        let key = id.and_then(|id| SealingKey::new(secret, EncryptionId(id), layers_of(row.mode)).ok());
        key.ok_or_else(|| SiteError::refused(reason::SRC_KMS_KEY_INVALID_STATE, "the data key is damaged"))
    }

    /// Returns the data key of a replica that was encrypted here; `None` for any other version.
    async fn added_key(self, row: &VersionRow) -> Result<Option<SealingKey>, SiteError> {
        match row.clear_body().and(row.meta.encryption.as_ref()) {
            Some(added) => self.sealing_key(added).await.map(Some),
            None => Ok(None),
        }
    }

    /// Opens a range of a version's stored bytes. Returns `None` if the version is gone.
    pub(crate) async fn open(self, name: &VersionName, range: Range<u64>) -> Result<Option<OpenBody>, SiteError> {
        match self.site.objects.open_stored(&self.bucket.view, name, range.start).await {
            Ok(read) => {
                if let Some(key) = self.added_key(read.version()).await? {
                    let read = read.unlocked(Some(key)).map_err(|error| read_failed(&error))?;
                    return Ok(Some(OpenBody {
                        bytes: read.stream_even_if_archived(range),
                        stored_length: read.size(),
                    }));
                }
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

    /// Returns whether the version exists, and the piece of its body at `offset` is lost or damaged.
    pub(super) async fn is_unreadable(self, name: &VersionName, offset: u64) -> Result<bool, SiteError> {
        match self.digest(name, offset..offset.saturating_add(PIECE_BYTES)).await {
            Err(SiteError::Refused(failure)) if failure.reason == reason::SRC_OBJECT_UNREADABLE => Ok(true),
            result => result.map(|_| false),
        }
    }
}

pub(crate) struct OpenBody {
    pub(crate) bytes: BodyStream,
    /// Stored length of the whole body.
    pub(crate) stored_length: u64,
}

/// The result of reading all stored bytes of a version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BodyCheck {
    /// There is no such version.
    Absent,
    /// The digest of the bytes. It is equal for a version and its intact replica.
    Digest(Digest128),
    /// The bytes of the piece at `offset` are lost or damaged.
    Unreadable { offset: u64, message: String },
}

/// Reads all stored bytes of a version in this cluster.
#[boxed]
pub async fn check_body(sites: &Sites, bucket: &LocalBucket, name: &VersionName) -> Result<BodyCheck, SiteError> {
    let stored = StoredVersions { site: sites.local(), bucket };
    check_by_pieces(|range| stored.digest(name, range)).await
}

/// Combines the digests of all pieces of a body. A single call for the whole body could time out on the link.
pub(super) async fn check_by_pieces<F>(digest_of: impl Fn(Range<u64>) -> F) -> Result<BodyCheck, SiteError>
where
    F: Future<Output = Result<Option<PieceDigest>, SiteError>>,
{
    let mut whole = DigestBuilder::new(0);
    for offset in (0..DIGESTED_BODY_BYTES_MAX).step_by(PIECE_BYTES as usize) {
        let piece = match digest_of(offset..offset + PIECE_BYTES).await {
            Ok(Some(piece)) => piece,
            Ok(None) => return Ok(BodyCheck::Absent),
            Err(SiteError::Refused(failure)) if failure.reason == reason::SRC_OBJECT_UNREADABLE => {
                return Ok(BodyCheck::Unreadable { offset, message: failure.message });
            }
            Err(error) => return Err(error),
        };
        whole.update(&piece.digest.to_be_bytes());
        if offset + PIECE_BYTES >= piece.stored_length {
            break;
        }
    }
    Ok(BodyCheck::Digest(whole.finish()))
}

/// Converts a read error. Lost or damaged bytes become a refusal. A temporary failure does not.
pub(crate) fn read_failed(error: &StreamError) -> SiteError {
    match error {
        StreamError::Metadata(source) => source.clone().into(),
        StreamError::Stopped | StreamError::VersionGone | StreamError::Foreign(_) | StreamError::Segment(_) => {
            SiteError::unavailable(error)
        }
        // A refused version is set aside and tried again later, so the other versions do not wait for the tier.
        StreamError::Tier(failure) if failure.kind != ErrorKind::Corrupt => {
            SiteError::refused(reason::SRC_TIER_UNAVAILABLE, with_causes(error))
        }
        StreamError::Tier(_)
        | StreamError::Archived(_)
        | StreamError::TooFewFragments { .. }
        | StreamError::Locked
        | StreamError::Sealed(_)
        | StreamError::Manifest => SiteError::refused(reason::SRC_OBJECT_UNREADABLE, with_causes(error)),
    }
}
