//! Opens a version on the side that has it.

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::{BodyFacts, ObjectLock, ObjectMeta, VersionKind, VersionRow};
use cairn_objects::{ObjectError, OpenVersion};
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectHead};
use cairn_types::planted::Bug;
use cairn_types::s3::{ETag, ETagKind};
use cairn_types::{ObjectKey, VersionId, VersionOrder};

use super::body::SourceBody;
use super::flights::Cargo;
use super::locate::{Attributes, InOutage, Located, Uncopied};
use super::{Overlay, ThroughError, Urgency};
use crate::limits::{COPY_FIRST_BYTES_MAX, COPY_SOURCE_WAIT_MAX, READER_WAIT_MAX};
use crate::{ImportError, Importer, class_of, id_of};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Read,
    ReadRange,
    /// A write builds on the version, as CopyObject does on its source. No proof looks at a client's write, so the
    /// version must be current, and its bytes must come from a checked copy.
    Write,
}

pub struct Lookup {
    pub key: ObjectKey,
    /// `None` for the latest version.
    pub version_id: Option<VersionId>,
    pub body: BodyRange,
    pub purpose: Purpose,
    pub attributes: Attributes,
}

impl Lookup {
    /// Asks for all attributes, and for no bytes.
    pub fn of_attributes(key: &ObjectKey, version_id: Option<VersionId>) -> Self {
        Self {
            key: key.clone(),
            version_id,
            body: BodyRange::Nothing,
            purpose: Purpose::Read,
            attributes: Attributes::All,
        }
    }

    /// Returns whether an object is copied before it is served, so that all its readers share one download.
    pub(super) fn copies_first(&self, size: Option<u64>) -> bool {
        self.body == BodyRange::From(0)
            && self.purpose == Purpose::Read
            && size.is_some_and(|size| size <= COPY_FIRST_BYTES_MAX)
    }

    pub(super) fn needs_checked_bytes(&self) -> bool {
        self.purpose == Purpose::Write && self.body != BodyRange::Nothing
    }

    /// Makes sure of the number of tags in `head`, if a policy depends on them.
    pub(super) async fn count_tags(
        &self,
        importer: &Importer,
        entry: &Entry,
        head: &mut ObjectHead,
    ) -> Result<(), ImportError> {
        if self.attributes == Attributes::ForPolicy && head.tag_count == 0 {
            head.tag_count = importer.tags_of(entry, head).await?.len() as u32;
        }
        Ok(())
    }

    pub(super) fn missing(&self) -> ThroughError {
        if self.version_id.is_some() { ObjectError::NoSuchVersion } else { ObjectError::NoSuchKey }.into()
    }
}

impl Overlay {
    /// Works like `Objects::open`. If only the source has the version, a read of its bytes also starts its copy.
    #[boxed]
    pub async fn open(&self, lookup: &Lookup) -> Result<Box<OpenVersion>, ThroughError> {
        let attempt = || match self.mirror {
            Some(_) => self.open_with_mirror(lookup),
            None if self.is_origin() => self.open_with_origin(lookup),
            None => self.open_with_source(lookup),
        };
        match self.until_steady(attempt).await {
            Err(ThroughError::Unavailable(_)) if Bug::OutageReadsAsMissing.is_planted() => Err(lookup.missing()),
            opened => opened,
        }
    }

    #[boxed]
    async fn open_with_source(&self, lookup: &Lookup) -> Result<Box<OpenVersion>, ThroughError> {
        let in_outage = if lookup.purpose == Purpose::Write { InOutage::Fail } else { InOutage::LastSeen };
        let uncopied = match self.locate(lookup, in_outage).await? {
            Located::Here(found) => return Ok(found),
            Located::Missing => return Err(lookup.missing()),
            Located::AtSource(uncopied) => uncopied,
        };
        let (entry, cargo) = (uncopied.entry().clone(), Cargo::Version(uncopied.clone()));
        if lookup.needs_checked_bytes() && !entry.is_marker() {
            return self.fetch(cargo, COPY_SOURCE_WAIT_MAX).await.and(Err(ThroughError::Changed));
        }
        // After a failure, for example at the quota, the source may still serve the object.
        if lookup.copies_first(entry.size)
            && !entry.is_marker()
            && let Ok(Some(order)) = self.fetch(cargo.clone(), READER_WAIT_MAX).await
            && let Some(copy) = self.stored(&lookup.key, LookupTarget::Exact(order), &lookup.body).await?
        {
            // The copy can have begun before this request, and so before a change of the tags.
            return if lookup.attributes >= Attributes::All { Err(ThroughError::Changed) } else { Ok(copy) };
        }
        let (row, head) = self.describe(lookup, &uncopied).await?;
        Ok(self.open_foreign(row, SourceBody { overlay: self.clone(), entry, head, cargo }))
    }

    pub(super) fn open_foreign(&self, row: VersionRow, body: SourceBody) -> Box<OpenVersion> {
        Box::new(self.objects().open_foreign(self.bucket.view().key_scope(body.cargo.key()), row, Arc::new(body)))
    }

    async fn describe(&self, lookup: &Lookup, uncopied: &Uncopied) -> Result<(VersionRow, ObjectHead), ImportError> {
        let (importer, entry) = (self.importer(Urgency::Awaited).await?, uncopied.entry());
        if entry.is_marker() {
            return Ok((self.plain_row(entry, &ObjectHead::default()), ObjectHead::default()));
        }
        let mut head = importer.head(entry).await?;
        lookup.count_tags(&importer, entry, &mut head).await?;
        let mut row = match importer.preview(&uncopied.sides, uncopied.index, &head).await {
            Ok(Some(row)) => return Ok((row, head)),
            Ok(None) | Err(ImportError::SetAside(_)) => self.plain_row(entry, &head),
            Err(error) => return Err(error),
        };
        if head.tag_count > 0 {
            row.meta.tags = importer.source().tags(entry).await?;
        }
        Ok((row, head))
    }

    /// Describes a version for which no copy is planned. It is private to the bucket's owner.
    pub(super) fn plain_row(&self, entry: &Entry, head: &ObjectHead) -> VersionRow {
        let id = id_of(entry);
        let lock = ObjectLock { retention: head.retention, legal_hold: head.legal_hold, ..ObjectLock::default() };
        let meta = ObjectMeta {
            owner: self.bucket.access.owner.clone(),
            class: class_of(&entry.class).unwrap_or(self.bucket.settings.default_class),
            headers: head.headers.clone(),
            user: head.user.clone(),
            lock: (lock != ObjectLock::default()).then_some(lock),
            ..ObjectMeta::default()
        };
        VersionRow {
            order: VersionOrder {
                time: entry.modified.unwrap_or_else(|| self.clock().wall()).0,
                ..VersionOrder::default()
            },
            null: id == VersionId::Null,
            reserved_id: id.handle(),
            foreign_id: if let VersionId::Foreign(id) = id { Some(id) } else { None },
            kind: if entry.is_marker() { VersionKind::DeleteMarker } else { VersionKind::Object },
            facts: BodyFacts {
                size: entry.size.unwrap_or(0),
                etag: ETag { kind: ETagKind::Opaque, text: entry.etag.clone() },
                ..BodyFacts::default()
            },
            meta,
            ..VersionRow::default()
        }
    }
}
