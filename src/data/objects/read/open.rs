//! Opens a version: looks up its row, and streams ranges of its body. The version's *manifest* says where the bytes
//! are: in which blobs, or *inline* (in the metadata itself). A long manifest is read in sections.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::KeyScope;
use cairn_catalog::query::{BodyRange, Delivery, LookupTarget, LookupVersion, PartFound, PartRows, VersionFound};
use cairn_catalog::rows::{BodyFacts, PartIndex, PartPlace, PartRow, UploadPlace, VersionKind, VersionRow};
use cairn_encryption::{SealingKey, SegmentLengths};
use cairn_metadata::{OpenRead, Route};
use cairn_runtime::boxed;
use cairn_s3::checksum::ChecksumValue;
use cairn_types::ObjectKey;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use super::body::BodyStream;
use super::decryptor::{Decryptor, SealedBody, layers_of};
use super::walk::Walk;
use crate::bucket_view::BucketView;
use crate::checksum::{checksum_value, decrypt_part_checksums, opened};
use crate::error::{ObjectError, StreamError};
use crate::objects::{Core, Objects};

/// The version to read, and the position in its body where reading will begin.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    pub key: ObjectKey,
    pub target: LookupTarget,
    /// Where reading will probably begin. The lookup also returns the part of the manifest for this position; reading
    /// elsewhere needs another query. Use [`BodyRange::Nothing`] if only metadata is needed.
    pub body: BodyRange,
}

/// The bytes of a version that are somewhere else: at the source of a migration, or in the segments of a large object.
pub trait ForeignBody: Send + Sync {
    /// Streams a range that is not empty and lies within the body. Every wait has a time limit.
    fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, StreamError>>;

    /// Returns `None` unless the version was uploaded in parts.
    fn parts_count(&self) -> Option<u32>;

    /// Finds the bytes of an existing part. `number` counts from 1.
    fn find_part(&self, number: u16) -> BoxFuture<'_, Result<Range<u64>, StreamError>>;
}

/// A version, and the beginning of its manifest. While this value or one of its streams exists, the garbage collector
/// keeps the version's bytes, even if the version is deleted.
#[derive(Clone)]
pub struct OpenVersion {
    core: Arc<Core>,
    scope: KeyScope,
    found: VersionFound,
    open: Option<Arc<OpenRead>>,
    /// The encryption key of the body, once the caller has provided it.
    key: Option<SealingKey>,
    is_background: bool,
    /// See [`OpenVersion::frozen`].
    is_frozen: bool,
    foreign: Option<Arc<dyn ForeignBody>>,
}

impl Objects {
    /// Looks up a version. The look-up is linearizable. A delete marker counts as a version.
    #[boxed]
    pub async fn open(&self, bucket: &BucketView, request: ReadRequest) -> Result<OpenVersion, ObjectError> {
        self.open_in(bucket.key_scope(&request.key), request.target, request.body).await
    }

    /// Presents a version of another store like a stored one. Its bytes and checksums need no key.
    pub fn open_foreign(&self, scope: KeyScope, version: VersionRow, body: Arc<dyn ForeignBody>) -> OpenVersion {
        let found = VersionFound { stored_length: version.facts.size, version, ..VersionFound::default() };
        let core = Arc::clone(&self.0);
        OpenVersion {
            core,
            scope,
            found,
            open: None,
            key: None,
            is_background: false,
            is_frozen: false,
            foreign: Some(body),
        }
    }

    pub(crate) async fn open_in(
        &self,
        scope: KeyScope,
        target: LookupTarget,
        body: BodyRange,
    ) -> Result<OpenVersion, ObjectError> {
        let reads_body = !matches!(body, BodyRange::Nothing);
        let lookup = LookupVersion { scope: scope.clone(), target, body, ..LookupVersion::default() };
        let (route, deadline) = (Route::of_scope(&scope), self.0.catalog_deadline());
        let answered = self.metadata().query_at(route, lookup, deadline).await?;
        let found = answered.answer;
        // Inline bytes have arrived with the row, so they need no protection from garbage collection. Nor do bytes
        // on a tier.
        let open = if reads_body && found.stretches.iter().any(|stretch| !stretch.blobs.is_empty()) {
            let map = self.metadata().shard_map(deadline).await?;
            let shard = map.shard_for(scope.bucket, scope.key.as_bytes());
            shard.map(|shard| Arc::new(self.session().open_read(shard.id, answered.at)))
        } else {
            None
        };
        let core = Arc::clone(&self.0);
        Ok(OpenVersion {
            core,
            scope,
            found: *found,
            open,
            key: None,
            is_background: false,
            is_frozen: false,
            foreign: None,
        })
    }
}

/// Fails if the version is on an archive tier and has no restored copy.
pub(crate) fn check_readable(version: &VersionRow) -> Result<(), StreamError> {
    match version.body.tier() {
        Some(place) if place.archive && !place.has_copy() => Err(StreamError::Archived(version.meta.class)),
        Some(_) | None => Ok(()),
    }
}

impl OpenVersion {
    pub(crate) fn in_background(self) -> Self {
        Self { open: None, is_background: true, ..self }
    }

    /// Presents this version with other bytes, which `facts` describe. They need no key.
    #[must_use]
    pub fn with_body(mut self, facts: BodyFacts, body: Arc<dyn ForeignBody>) -> Self {
        self.found.stretches.clear();
        self.found.stored_length = facts.size;
        self.found.version.facts = facts;
        Self { open: None, foreign: Some(body), ..self }
    }

    /// Returns whether the version comes from [`Objects::open_foreign`] or [`Self::with_body`], so that no shard knows
    /// its bytes.
    pub fn is_foreign(&self) -> bool {
        self.foreign.is_some()
    }

    pub fn foreign_body(&self) -> Option<&dyn ForeignBody> {
        self.foreign.as_deref()
    }

    /// Fails with [`StreamError::Archived`] if clients need RestoreObject before they can read.
    pub fn check_readable(&self) -> Result<(), StreamError> {
        if self.is_frozen {
            return Err(StreamError::Archived(self.version().meta.class));
        }
        check_readable(self.version())
    }

    /// Withholds the bytes as if they were on an archive and had no copy.
    #[must_use]
    pub fn frozen(self) -> Self {
        Self { is_frozen: true, ..self }
    }

    /// Provides the encryption key of the body. Without it, an encrypted body cannot be read and its checksum values
    /// are empty.
    ///
    /// # Errors
    /// [`StreamError::Sealed`] if the key is wrong.
    pub fn unlocked(mut self, key: Option<SealingKey>) -> Result<Self, StreamError> {
        if let Some(key) = key.as_ref().filter(|_| !self.is_foreign()) {
            let facts = std::mem::take(&mut self.found.version.facts);
            self.found.version.facts = opened(facts, key).map_err(StreamError::Sealed)?;
        }
        Ok(Self { key, ..self })
    }

    /// Returns the checksum of a part, computed with the algorithm of the object's checksum.
    pub fn part_checksum(&self, part: PartRow) -> Result<Option<ChecksumValue>, StreamError> {
        let algorithm = self.found.version.facts.checksums.first().map(|checksum| checksum.algorithm);
        let part = decrypt_part_checksums(part, self.key.as_ref()).map_err(StreamError::Sealed)?;
        Ok(part.checksums.iter().find(|checksum| Some(checksum.algorithm) == algorithm).and_then(checksum_value))
    }

    /// Looks up the row of a part, and decrypts its checksums. Returns `None` if the row is gone or cannot be read.
    pub(crate) async fn part_row(&self, number: u16) -> Option<PartRow> {
        let place = self.upload_place()?;
        let query = PartRows {
            scope: self.scope.clone(),
            upload: place.upload,
            after: number.checked_sub(1)?,
            max: 1,
            home: place.home.clone(),
            ..PartRows::default()
        };
        let page = self.core.ask(&self.scope, query).await.ok()?;
        let row = page.parts.into_iter().find(|row| row.number == number)?;
        decrypt_part_checksums(row.part, self.key.as_ref()).ok()
    }

    /// Returns the row of the version, which may be a delete marker.
    pub fn version(&self) -> &VersionRow {
        &self.found.version
    }

    /// Returns the part that [`LookupTarget::Part`] has found; `None` after any other lookup.
    pub fn found_part(&self) -> Option<&PartFound> {
        self.found.part.as_deref()
    }

    /// Returns whether this is the latest version of the object.
    pub fn is_latest(&self) -> bool {
        self.found.latest
    }

    /// Returns one entry for each reader of the bucket's feed, such as the replication to one destination. The entry
    /// says whether that reader has delivered this version.
    pub fn deliveries(&self) -> &[Delivery] {
        &self.found.deliveries
    }

    /// Returns the length of the body in bytes, as clients see it.
    pub fn size(&self) -> u64 {
        self.found.version.facts.size
    }

    /// Returns the parts of a multipart object, or `None` for any other object.
    pub fn parts(&self) -> Option<&PartIndex> {
        self.found.version.body.parts()
    }

    /// Returns where the parts of a multipart object are stored, or `None` for any other object.
    pub fn upload_place(&self) -> Option<&UploadPlace> {
        // `pieces` means that replication has cut a body into parts only for the transfer. Clients see no parts.
        self.found.version.body.upload().filter(|place| !place.pieces)
    }

    /// Returns the part at `ordinal`, which counts from 0 (S3's `partNumber` minus 1). Offset and length of the part
    /// count the bytes that clients see, not the stored bytes. A body without parts counts as one part.
    pub fn part(&self, ordinal: u32) -> Option<PartPlace> {
        match self.parts() {
            Some(parts) => {
                let stored = (ordinal < parts.count()).then(|| parts.at(ordinal)).flatten()?;
                let Some(body) = self.sealed_body() else { return Some(stored) };
                body.plain_part(stored).ok()
            }
            None if ordinal == 0 => Some(PartPlace { number: 1, offset: 0, length: self.size(), ordinal: 0 }),
            None => None,
        }
    }

    /// Returns the bytes of a range if they are inline and not encrypted, and so are available immediately.
    pub fn inline(&self, range: Range<u64>) -> Option<Bytes> {
        if self.found.version.meta.encryption.is_some() || self.is_frozen {
            return None;
        }
        let [stretch] = self.found.stretches.as_slice() else { return None };
        let bytes = stretch.inline.as_ref().filter(|_| stretch.offset == 0)?;
        let range = usize::try_from(range.start).ok()?..usize::try_from(range.end).ok()?;
        (range.start <= range.end && range.end <= bytes.len()).then(|| bytes.slice(range))
    }

    /// Returns the first blob of the manifest, if the body has blobs.
    #[cfg(test)]
    pub(crate) fn first_blob(&self) -> Option<&cairn_catalog::rows::BlobPlace> {
        self.blobs().first()
    }

    /// Returns the blobs in the first section (`BodyStretch`) of the manifest.
    #[cfg(test)]
    pub(crate) fn blobs(&self) -> &[cairn_catalog::rows::BlobPlace] {
        self.found.stretches.first().map_or(&[], |stretch| &stretch.blobs)
    }

    /// Streams the bytes of a range of the body in order. Bytes of the range beyond the body's end are ignored.
    ///
    /// # Cancel safety
    /// Dropping the stream cancels its reads.
    pub fn stream(&self, range: Range<u64>) -> BodyStream {
        self.check_readable().map_or_else(BodyStream::failed, |()| self.stream_even_if_archived(range))
    }

    /// Like [`OpenVersion::stream`], but also reads from an archive tier. This is for replication, not for clients.
    pub fn stream_even_if_archived(&self, range: Range<u64>) -> BodyStream {
        match self.decryptor(range.start..range.end.min(self.size())) {
            Ok(Some((stored, decryptor))) => self.stored(stored, Some(decryptor)),
            Ok(None) => self.stream_stored(range),
            Err(error) => BodyStream::failed(error),
        }
    }

    /// Returns the stored length of the body in bytes. For an encrypted body, this is more than the size that clients
    /// see.
    pub fn stored_length(&self) -> u64 {
        self.found.stored_length
    }

    /// Like [`OpenVersion::stream_even_if_archived`], but streams a range of the stored bytes, without decrypting.
    pub fn stream_stored(&self, range: Range<u64>) -> BodyStream {
        self.stored(range.start..range.end.min(self.found.stored_length), None)
    }

    fn stored(&self, range: Range<u64>, decryptor: Option<Decryptor>) -> BodyStream {
        if let Some(body) = self.foreign.as_ref().filter(|_| !range.is_empty()) {
            return BodyStream::foreign(body.read(range));
        }
        let walk = Walk::new(
            Arc::clone(&self.core),
            self.scope.clone(),
            self.exact_target(),
            self.upload_place().filter(|_| self.version().kind == VersionKind::Appendable).map(|place| place.upload),
            self.found.stretches.clone(),
            range,
            self.is_background,
        );
        BodyStream::new(Arc::clone(&self.core), walk, decryptor, self.open.clone())
    }

    /// Returns the target with which a stream looks up further sections of the manifest. The target names exactly the
    /// version or part that the first lookup found, so a stream never mixes the bytes of two versions (E6 in
    /// docs/internals/invariants.md).
    fn exact_target(&self) -> LookupTarget {
        match self.found_part() {
            Some(part) => LookupTarget::Part(Box::new(part.exact.clone())),
            None => LookupTarget::Exact(self.found.version.order),
        }
    }

    /// Maps a plaintext range to the stored range that contains it, and creates a decryptor for it. Returns `None` if
    /// the body is not encrypted.
    fn decryptor(&self, range: Range<u64>) -> Result<Option<(Range<u64>, Decryptor)>, StreamError> {
        let Some(body) = self.sealed_body() else { return Ok(None) };
        let key = self.key.clone().ok_or(StreamError::Locked)?;
        let sealed = body.segments_of(&range)?;
        Ok(Some((sealed.stored.clone(), Decryptor::new(key, sealed))))
    }

    /// Returns the layout of the body if the body is encrypted.
    fn sealed_body(&self) -> Option<SealedBody<'_>> {
        let encryption = self.found.version.meta.encryption.as_ref().filter(|_| !self.is_foreign())?;
        let lengths = SegmentLengths::of(layers_of(encryption.mode));
        Some(SealedBody { place: &self.found.version.body, stored_length: self.found.stored_length, lengths })
    }
}
