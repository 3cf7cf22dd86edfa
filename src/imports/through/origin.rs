//! Reads a missing key from the bucket's origin. A copy is never compared with the origin again.

use cairn_catalog::query::LookupTarget;
use cairn_objects::OpenVersion;
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectName, SourceError};

use super::body::SourceBody;
use super::flights::Cargo;
use super::{Lookup, Overlay, ThroughError, Urgency};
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
        // An answer needs a length and an ETag. If the origin leaves one out, only the copy has it.
        let needs_copy = head.size.is_none() || head.etag.is_empty();
        if needs_copy || self.mirror.is_none() && lookup.copies_first(head.size) {
            let fetched = self.fetch(cargo.clone(), if needs_copy { CHANGE_WAIT_MAX } else { READER_WAIT_MAX }).await;
            match self.stored(&lookup.key, LookupTarget::Latest, &lookup.body).await? {
                Some(found) => return Ok(found),
                None if needs_copy => return fetched.and(Err(ThroughError::Changed)),
                None => {}
            }
        }
        let entry = Entry::of_head(name, &head);
        Ok(self.open_foreign(self.plain_row(&entry, &head), SourceBody { overlay: self.clone(), entry, head, cargo }))
    }
}
