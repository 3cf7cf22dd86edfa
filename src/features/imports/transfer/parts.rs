//! Copies a multipart version part by part. Its ETag and a composite checksum can be checked only in this way.

use cairn_catalog::limits::PART_NUMBER_MAX;
use cairn_catalog::rows::BodyFacts;
use cairn_objects::limits::BODY_BYTES_MAX;
use cairn_runtime::boxed;
use cairn_s3::checksum::ChecksumValue;
use cairn_sources::{Body, Extent, SourceError};
use cairn_types::s3::{ChecksumType, ETag, ETagKind};
use futures::stream::{self, FuturesUnordered};
use futures::{StreamExt, TryStreamExt};

use super::pieces::is_piece;
use super::upload::{Upload, checksum_of};
use super::{Stored, Transfer};
use crate::check::is_empty_part;
use crate::error::ImportError;
use crate::limits::PARTS_AT_ONCE;

impl Transfer<'_> {
    /// Returns `None` if the source does not serve the parts.
    #[boxed]
    pub(super) async fn in_parts(&self, count: u32) -> Result<Option<Stored>, ImportError> {
        let Ok(count @ 1..=PART_NUMBER_MAX) = u16::try_from(count) else { return Ok(None) };
        let upload = Upload::open(self).await?;
        let present = upload.parts().await?;
        if present.iter().any(is_piece) {
            return Ok(None);
        }
        let missing = (1..=count).filter(|number| present.binary_search_by_key(number, |part| part.number).is_err());
        let missing: Vec<u16> = missing.collect();
        if self.copy_parts(&upload, missing, count).await? {
            let mut parts = upload.parts().await?;
            if Some(parts.iter().map(|part| part.length).sum()) == self.size() {
                if parts.len() + 1 == usize::from(count) {
                    self.store_part(&upload, count, stream::empty().boxed(), 0, None).await?;
                    parts = upload.parts().await?;
                }
                return upload.finish(&parts).await.map(Some);
            }
        }
        upload.abort().await.map(|()| None)
    }

    /// Returns the number of parts of a version whose ETag does not tell it.
    pub(super) async fn hidden_parts(&self) -> Option<u32> {
        if self.importer.is_s3() {
            self.open(Extent::Part(1)).await.ok()?.head.parts.filter(|count| *count > 1)
        } else {
            None
        }
    }

    /// Returns whether the source has served all these parts. The last part may be empty, and is then left out.
    async fn copy_parts(&self, upload: &Upload<'_>, numbers: Vec<u16>, count: u16) -> Result<bool, ImportError> {
        let (mut numbers, mut running) = (numbers.into_iter(), FuturesUnordered::new());
        loop {
            for number in numbers.by_ref().take(PARTS_AT_ONCE - running.len()) {
                running.push(self.copy_part(upload, number, count));
            }
            match running.try_next().await? {
                Some(true) => {}
                ended => return Ok(ended.is_none()),
            }
        }
    }

    #[boxed]
    async fn copy_part(&self, upload: &Upload<'_>, number: u16, count: u16) -> Result<bool, ImportError> {
        let opened = match self.open(Extent::Part(number.into())).await {
            Err(SourceError::Changed) if number == count => return Ok(true),
            // The part numbers may have gaps. If the whole object is the reason, the plain read will say so too.
            Err(SourceError::Refused(_) | SourceError::Changed | SourceError::Missing) => return Ok(false),
            opened => opened?,
        };
        let size = opened.range.map_or(0, |range| range.end - range.start);
        if size == 0 {
            return Ok(number == count);
        }
        // A store that does not know `partNumber` sends the whole object.
        let is_part = match (Some(size) == self.size(), count) {
            (true, 2) => number == 1 && is_empty_part(self.importer.source().as_ref(), self.entry, 2).await?,
            (is_whole, _) => is_whole == (count == 1),
        };
        if !is_part || size > BODY_BYTES_MAX {
            return Ok(false);
        }
        self.store_part(upload, number, opened.body, size, opened.part_checksum).await.map(|()| true)
    }

    #[boxed]
    async fn store_part(
        &self,
        upload: &Upload<'_>,
        number: u16,
        body: Body,
        size: u64,
        checksum: Option<ChecksumValue>,
    ) -> Result<(), ImportError> {
        let promised = self.promise.checksum;
        let (staged, facts) = upload.stage(body, size, promised.map(|sum| sum.value().algorithm())).await?;
        if let Some(expected) = checksum
            && promised.is_some_and(|sum| sum.kind() == ChecksumType::Composite)
            && checksum_of(&facts, expected.algorithm()).is_some_and(|found| found != expected)
        {
            return Err(ImportError::damaged(format_args!("checksum of part {number}")));
        }
        let etag = ETag { kind: ETagKind::Md5, text: staged.measured().md5().to_hex() };
        upload.add(number, &staged, BodyFacts { etag, ..facts }).await
    }
}
