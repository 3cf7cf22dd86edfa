//! Reads a body on both sides, and compares the bytes.

use bytes::{Buf, Bytes};
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::VersionRow;
use cairn_imports::ImportError;
use cairn_objects::{ObjectError, OpenVersion, ReadRequest, StreamError};
use cairn_s3::S3Error;
use cairn_sources::{Entry, Extent};
use cairn_types::{ObjectKey, VersionOrder};
use futures::TryStreamExt;

use super::Verifier;
use crate::limits::LARGE_BODY_BYTES;

impl Verifier {
    /// Returns the position of the first byte that differs. The bookmark keeps the progress under `place`.
    pub(super) async fn compare_body(
        &self,
        key: &Bytes,
        entry: &Entry,
        row: &VersionRow,
        place: VersionOrder,
    ) -> Result<Option<u64>, ImportError> {
        let (source, size) = (self.importer.source(), row.facts.size);
        let is_large = size >= LARGE_BODY_BYTES;
        let _turn = if is_large { self.large_bodies.acquire().await.ok() } else { None };
        let mut offset = self.with_bookmark(key, |mark| mark.offsets.get(&place).copied()).unwrap_or(0);
        let copy = self.open_copy(key, row, offset).await?;
        let extent = if offset == 0 { Extent::Whole } else { Extent::Range(offset..size) };
        let mut theirs = source.open(entry, extent).await?.body;
        let mut ours = Box::pin(copy.stream_even_if_archived(offset..size).map_err(unreadable));
        let mut our_piece = Bytes::new();
        while let Some(mut piece) = theirs.try_next().await? {
            while !piece.is_empty() {
                if our_piece.is_empty() {
                    let Some(next) = ours.try_next().await? else { return Ok(Some(offset)) };
                    our_piece = next;
                }
                let length = piece.len().min(our_piece.len());
                if piece[..length] != our_piece[..length] {
                    let equal = piece.iter().zip(&our_piece).take_while(|(their, our)| their == our).count();
                    return Ok(Some(offset + equal as u64));
                }
                piece.advance(length);
                our_piece.advance(length);
                offset += length as u64;
            }
            if is_large && source.abilities().ranges {
                // A range must not be empty.
                self.with_bookmark(key, |mark| mark.note_offset(place, offset.min(size - 1)));
            }
        }
        Ok((offset != size).then_some(offset))
    }

    async fn open_copy(&self, key: &Bytes, row: &VersionRow, offset: u64) -> Result<OpenVersion, ImportError> {
        let model = self.importer.model();
        let key = ObjectKey::parse(key.clone()).expect("a key with a version is valid");
        let read = ReadRequest { key, target: LookupTarget::Exact(row.order), body: BodyRange::From(offset) };
        let copy = match model.objects().open(&self.importer.bucket().view(), read).await {
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => return Err(ImportError::Changed),
            found => found?,
        };
        let key = model.vault().unlock(copy.version().meta.encryption.as_ref(), None, Some(self.order.owner)).await;
        copy.unlocked(key.map_err(|error| locked(&error))?).map_err(unreadable)
    }
}

fn locked(error: &S3Error) -> ImportError {
    let reason = format!("the copy cannot be decrypted: {error}");
    if error.code.status().is_server_error() { ImportError::Outage(reason) } else { ImportError::SetAside(reason) }
}

/// Makes lost fragments a finding, because waiting for them might never end.
fn unreadable(error: StreamError) -> ImportError {
    let reason = format!("the copy cannot be read: {error}");
    match error {
        StreamError::VersionGone => ImportError::Changed,
        StreamError::Metadata(_) | StreamError::Stopped => ImportError::Outage(reason),
        _ => ImportError::SetAside(reason),
    }
}
