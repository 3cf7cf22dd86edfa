//! Reads a missing key from the bucket's origin. A copy is never compared with the origin again.

use cairn_catalog::query::LookupTarget;
use cairn_objects::OpenVersion;
use cairn_runtime::boxed;
use cairn_s3::checksum::{Md5, Md5Digest};
use cairn_sources::{Entry, Extent, ObjectName, SourceError};
use futures::TryStreamExt;

use super::body::SourceBody;
use super::flights::Cargo;
use super::{Lookup, Overlay, ThroughError, Urgency};
use crate::checked;
use crate::limits::{CHANGE_WAIT_MAX, COPY_SOURCE_WAIT_MAX, READER_WAIT_MAX};

impl Overlay {
    #[boxed]
    pub(super) async fn open_with_origin(&self, lookup: &Lookup) -> Result<Box<OpenVersion>, ThroughError> {
        match self.stored(&lookup.key, lookup.version_id.clone().into(), &lookup.body).await? {
            Some(found) => return Ok(found),
            None if lookup.version_id.is_some() => return Err(lookup.missing()),
            None => {}
        }
        let name = ObjectName { key: lookup.key.as_str(), version_id: None };
        let head = match self.source(Urgency::Awaited)?.head(name).await {
            Err(SourceError::Missing) => return Err(lookup.missing()),
            head => head.map_err(|error| self.origin_failure(error.into()))?,
        };
        let cargo = Cargo::FromOrigin(lookup.key.clone());
        if lookup.needs_checked_bytes() {
            return self.fetch(cargo, COPY_SOURCE_WAIT_MAX).await.and(Err(ThroughError::Changed));
        }
        // An answer needs a length and an ETag. If the origin leaves one out, only the whole body tells it.
        let needs_copy = head.size.is_none() || head.etag.is_empty();
        let deadline = self.clock().now() + CHANGE_WAIT_MAX;
        if needs_copy || self.mirror.is_none() && lookup.copies_first(head.size) {
            let fetched = self.fetch(cargo.clone(), if needs_copy { CHANGE_WAIT_MAX } else { READER_WAIT_MAX }).await;
            let may_not_copy = matches!(fetched, Err(ThroughError::SetAside(_) | ThroughError::Arriving))
                && self.clock().now() < deadline;
            match self.stored(&lookup.key, LookupTarget::Latest, &lookup.body).await? {
                Some(found) => return Ok(found),
                None if needs_copy && !may_not_copy => return fetched.and(Err(ThroughError::Changed)),
                None => {}
            }
        }
        let mut entry = Entry::of_head(name, &head);
        let mut row = self.plain_row(&entry, &head);
        if needs_copy {
            let measured = self.clock().until(deadline, self.measure(&entry)).await.or(Err(ThroughError::Arriving))?;
            let (size, md5) = measured.map_err(|error| self.origin_failure(error.into()))?;
            entry.size = Some(size);
            row.facts.size = size;
            if head.etag.is_empty() {
                row.facts.etag.text = md5.to_hex();
            }
        }
        Ok(self.open_foreign(row, SourceBody { overlay: self.clone(), entry, head, cargo }))
    }

    /// Reads an object that cannot be stored, to learn the length and the MD5 that its copy would have.
    #[boxed]
    async fn measure(&self, entry: &Entry) -> Result<(u64, Md5Digest), SourceError> {
        let mut body = checked(entry, self.source(Urgency::Awaited)?.open(entry, Extent::Whole).await?);
        let mut size = 0;
        let mut md5 = Md5::new();
        while let Some(piece) = body.try_next().await? {
            size += piece.len() as u64;
            md5.update(&piece);
        }
        Ok((size, md5.finish()))
    }
}
