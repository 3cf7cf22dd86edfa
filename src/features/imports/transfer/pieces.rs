//! Cuts a long body without parts into *pieces*, so that its copy can resume.
//!
//! The CRCs of pieces can be combined, but their MD5s cannot. So each piece stores the state of the whole body's MD5 at
//! its end, and the last piece stores the digest.

use bytes::Bytes;
use cairn_catalog::command::PartState;
use cairn_catalog::limits::PART_NUMBER_MAX;
use cairn_catalog::rows::Checksum;
use cairn_md5::Md5Lane;
use cairn_runtime::boxed;
use cairn_s3::checksum::Md5Digest;
use cairn_sources::{Body, Extent, SourceError};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};

use super::upload::Upload;
use super::{Stored, Transfer};
use crate::error::ImportError;
use crate::limits::PIECE_BYTES;

/// Tells a piece from a part of the source, which has an ETag.
pub(super) fn is_piece(part: &PartState) -> bool {
    part.facts.etag.text.is_empty()
}

/// Returns the running MD5 that a piece stores. No checksum of a single part has the type `Composite`.
pub(super) fn md5_after(piece: &PartState) -> Option<Md5Digest> {
    let stored = piece.facts.checksums.iter().find(|sum| sum.kind == ChecksumType::Composite)?;
    stored.value[..].try_into().ok().map(Md5Digest)
}

impl Transfer<'_> {
    #[boxed]
    pub(super) async fn in_pieces(&self, size: u64, body: Option<Body>) -> Result<Stored, ImportError> {
        let upload = Upload::open(self).await?;
        match self.copy_pieces(&upload, size, body).await {
            Err(error @ (ImportError::Changed | ImportError::SetAside(_))) => return upload.give_up(error).await,
            Err(error) if self.placement.is_ranked_by_fetch => return upload.give_up(error).await,
            copied => copied?,
        }
        upload.finish(&upload.parts().await?).await
    }

    /// Stores the missing pieces. Fails with `Changed` if the stored ones are of no use.
    async fn copy_pieces(&self, upload: &Upload<'_>, size: u64, body: Option<Body>) -> Result<(), ImportError> {
        let crc = self.promise.full_checksum().map(|value| value.algorithm()).filter(|algorithm| algorithm.is_crc());
        let needs_md5 = !self.importer.is_s3() || (crc.is_none() && self.head.parts.is_none());
        let present = upload.parts().await?;
        let mut done: u64 = present.iter().map(|piece| piece.length).sum();
        let md5 = match present.last() {
            None => needs_md5.then(Md5Lane::new),
            Some(last)
                if self.can_resume() && present.iter().all(is_piece) && md5_after(last).is_some() == needs_md5 =>
            {
                md5_after(last).map(|state| Md5Lane::resume(state.0, done))
            }
            Some(_) => return Err(ImportError::Changed),
        };
        let body = match body.filter(|_| done == 0) {
            Some(body) => body,
            None if done >= size => return Ok(()),
            None if done == 0 => self.open(Extent::Whole).await?.body,
            None => match self.open(Extent::Range(done..size)).await {
                Err(SourceError::Refused(_)) => return Err(ImportError::Changed),
                opened => opened?.body,
            },
        };
        let mut cutter = Cutter { body, rest: Bytes::new(), md5 };
        let piece_bytes = size.div_ceil(PART_NUMBER_MAX.into()).next_multiple_of(PIECE_BYTES);
        let mut number = present.last().map_or(0, |last| last.number);
        while done < size {
            let length = piece_bytes.min(size - done);
            let (staged, mut facts) = upload.stage(cutter.piece(length), length, crc).await?;
            (done, number) = (done + length, number + 1);
            let md5 =
                if done < size { cutter.md5.as_ref().and_then(Md5Lane::suspend) } else { cutter.finish().await? };
            facts.checksums.extend(md5.map(|state| Checksum {
                algorithm: ChecksumAlgorithm::Md5,
                kind: ChecksumType::Composite,
                value: Bytes::copy_from_slice(&state),
                ..Checksum::default()
            }));
            upload.add(number, &staged, facts).await?;
        }
        Ok(())
    }

    /// Returns whether the source serves ranges, and would show that the body has changed since the stored pieces.
    fn can_resume(&self) -> bool {
        let shows_changes = !self.head.etag.is_empty() || self.head.modified.is_some() || self.promise.md5.is_some();
        shows_changes && self.importer.source().abilities().ranges
    }
}

struct Cutter {
    body: Body,
    /// Bytes that were read beyond the end of the last piece.
    rest: Bytes,
    md5: Option<Md5Lane>,
}

impl Cutter {
    /// Streams the next `length` bytes, or fewer if the body ends.
    fn piece(&mut self, length: u64) -> BoxStream<'_, Result<Bytes, SourceError>> {
        let bytes = stream::try_unfold((self, length), |(cutter, left)| async move {
            if left == 0 || !cutter.has_more().await? {
                return Ok(None);
            }
            let taken = left.min(cutter.rest.len() as u64);
            let bytes = cutter.rest.split_to(taken as usize);
            cutter.md5.iter_mut().for_each(|md5| md5.update(&bytes));
            Ok(Some((bytes, (cutter, left - taken))))
        });
        bytes.boxed()
    }

    /// Reads the end of the body, where a source can still report a change, and returns the digest.
    async fn finish(&mut self) -> Result<Option<[u8; 16]>, SourceError> {
        if self.has_more().await? { Err(SourceError::Changed) } else { Ok(self.md5.take().map(Md5Lane::finish)) }
    }

    async fn has_more(&mut self) -> Result<bool, SourceError> {
        while self.rest.is_empty() {
            let Some(next) = self.body.try_next().await? else { return Ok(false) };
            self.rest = next;
        }
        Ok(true)
    }
}
