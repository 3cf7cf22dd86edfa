//! Reads one version from the source, checks it and publishes it.
//!
//! | Body | Read | Stored |
//! |---|---|---|
//! | multipart | part by part | with the same parts (`parts.rs`) |
//! | up to `WHOLE_BYTES_MAX` | with one GET | in one step |
//! | longer | with one GET from the first missing byte | in pieces (`pieces.rs`) |

mod parts;
mod pieces;
mod upload;

use bytes::Bytes;
use cairn_catalog::command::Settlement;
use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::{
    Amount, BodyFacts, ChecksumOrigin, Evidence, Imported, ObjectMeta, VersionKind, VersionRow, VersionState,
};
use cairn_encryption::PartSalt;
use cairn_metadata::quota::{forecast, note_refusal, wants_forecast};
use cairn_model::buckets::admit_version;
use cairn_model::encryption::{NewEncryption, seal};
use cairn_objects::{ArrivalError, ArrivingBytes, BodySeal, ImportRequest, ObjectError, StageTarget, Staged};
use cairn_remotes::md5_from_hex;
use cairn_runtime::boxed;
use cairn_s3::checksum::{ChecksumHasher, ChecksumValue, Md5Digest, ObjectChecksum};
use cairn_sources::{Body, Entry, Extent, ObjectHead, Opened, SourceAddress, SourceError};
use cairn_types::s3::{ChecksumAlgorithm, ETag, ETagKind};
use cairn_types::{ObjectKey, VersionId};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt};

use crate::check::{Promise, stored_checksum};
use crate::describe::{Description, Tags};
use crate::error::ImportError;
use crate::importer::Importer;
use crate::limits::WHOLE_BYTES_MAX;
use crate::plan::{Placement, own_listing, source_version};
use crate::through::MIRRORED;

/// The source's first answer about a version.
pub(crate) struct Beginning {
    pub(crate) head: ObjectHead,
    /// The whole body, if the request was a GET.
    pub(crate) body: Option<Body>,
}

impl Importer {
    /// Begins with a HEAD if the body may be read in parts or ranges, whose answers lack the object's checksum.
    #[boxed]
    pub(crate) async fn begin(&self, entry: &Entry) -> Result<Beginning, SourceError> {
        if self.is_s3() && (entry.etag.contains('-') || entry.size > Some(WHOLE_BYTES_MAX)) {
            return Ok(Beginning { head: self.head_of(entry).await?, body: None });
        }
        let Opened { head, body, .. } = self.source().open(entry, Extent::Whole).await?;
        Ok(Beginning { head, body: Some(body) })
    }
}

pub(crate) struct Transfer<'a> {
    importer: &'a Importer,
    key: ObjectKey,
    entry: &'a Entry,
    placement: Placement,
    head: ObjectHead,
    promise: Promise,
    description: Description,
    /// Encrypts at most one body as a whole. Each part gets a salt of its own.
    encryption: Option<NewEncryption>,
    /// Set if an operator takes the source's side in a conflict.
    pub(crate) settles: Option<Settlement>,
}

pub(crate) struct Stored {
    pub(crate) outcome: ImportOutcome,
    pub(crate) size: u64,
}

/// The values that were computed over a stored body.
struct Sums {
    size: u64,
    /// In the algorithm and type of the promise.
    checksum: Option<ChecksumValue>,
    md5: Option<Md5Digest>,
    /// The ETag that S3 would give the body.
    etag: Option<String>,
    crc64_nvme: ChecksumValue,
    crc64_xz: u64,
}

impl<'a> Transfer<'a> {
    /// Returns a transfer without metadata, which is all that a delete marker needs.
    pub(crate) fn bare(importer: &'a Importer, key: ObjectKey, entry: &'a Entry, placement: Placement) -> Self {
        let meta = ObjectMeta { owner: importer.bucket().access.owner.clone(), ..ObjectMeta::default() };
        let (head, promise, description) = (
            ObjectHead::default(),
            Promise::default(),
            Description { meta, provenance: None, refused_tags: Vec::new() },
        );
        Self { importer, key, entry, placement, head, promise, description, encryption: None, settles: None }
    }

    pub(crate) async fn describe(&mut self, head: ObjectHead) -> Result<(), ImportError> {
        self.description = self.importer.describe(self.entry, &head, Tags::IfCounted).await?;
        self.encryption = self.importer.new_encryption(&head).await?;
        (self.promise, self.head) = (Promise::of(self.entry, &head), head);
        Ok(())
    }

    /// Stores and publishes the version. `body` is the whole body, if it is already open.
    #[boxed]
    pub(crate) async fn run(&self, mut body: Option<Body>) -> Result<Stored, ImportError> {
        self.require_room().await?;
        if let Some(count) = self.head.parts.filter(|_| self.size() > Some(0)) {
            body = None;
            if let Some(stored) = self.in_parts(count).await? {
                return Ok(stored);
            }
        }
        let stored = match self.size() {
            Some(size) if size > WHOLE_BYTES_MAX => self.in_pieces(size, body).await,
            _ => self.as_whole(body).await,
        };
        // A multipart ETag without the suffix `-N` looks like an MD5. Only the answer for a part tells them apart.
        if matches!(&stored, Err(error) if *error == ImportError::wrong_md5())
            && let Some(count) = self.hidden_parts().await
            && let Some(stored) = self.in_parts(count).await?
        {
            return Ok(stored);
        }
        stored
    }

    /// Returns the row as far as the source's description tells it.
    pub(crate) fn preview(&self) -> VersionRow {
        let mut row = self.row();
        if !row.is_marker() {
            (row.facts.size, row.facts.etag) = (self.size().unwrap_or(0), self.etag(self.promise.md5));
            row.facts.checksums.extend(self.promise.checksum.map(|sum| stored_checksum(sum, ChecksumOrigin::Sent)));
        }
        row.imported = Some(Box::new(self.imported(&row, Evidence::Size)));
        row
    }

    /// Returns the row without its body and the facts about the body.
    pub(crate) fn row(&self) -> VersionRow {
        let Placement { order, id, .. } = &self.placement;
        VersionRow {
            order: *order,
            null: *id == VersionId::Null,
            reserved_id: id.handle().filter(|handle| handle != order),
            foreign_id: if let VersionId::Foreign(id) = id { Some(id.clone()) } else { None },
            kind: match self.description.meta.symlink_target {
                _ if self.entry.is_marker() => VersionKind::DeleteMarker,
                _ if self.description.meta.large.is_some() => VersionKind::Manifest,
                Some(_) => VersionKind::Symlink,
                None => VersionKind::Object,
            },
            meta: ObjectMeta {
                encryption: self.encryption.as_ref().map(|new| new.row.clone()),
                ..self.description.meta.clone()
            },
            ..VersionRow::default()
        }
    }

    #[boxed]
    pub(crate) async fn publish(
        &self,
        mut row: VersionRow,
        evidence: Evidence,
        bytes: ArrivingBytes<'_>,
    ) -> Result<ImportOutcome, ImportError> {
        self.importer.require_right(&self.key).await?;
        // A mirror's copy is a new object of the bucket. A migration keeps the lock that the original has.
        if self.importer.migration().id == MIRRORED {
            admit_version(self.importer.bucket(), self.importer.rules().now, &mut row.meta)
                .map_err(|error| ImportError::SetAside(error.message.to_string()))?;
        }
        let (objects, view) = (self.importer.model().objects(), self.importer.bucket().view());
        let (imported, replaces) = (self.imported(&row, evidence), self.placement.replaces);
        let settles = self.settles.clone().map(Box::new);
        let request =
            ImportRequest { key: self.key.clone(), state: VersionState::of(row), imported, replaces, settles };
        let outcome = objects.import(&view, request, bytes).await;
        if matches!(outcome, Err(ArrivalError::Object(ObjectError::QuotaExceeded(_)))) {
            note_refusal(objects.session(), view.id);
        }
        Ok(outcome?)
    }

    fn imported(&self, row: &VersionRow, evidence: Evidence) -> Imported {
        let at_source = Some(source_version(self.entry)).filter(|listed| *listed != own_listing(row));
        let migration = self.importer.migration().id;
        let fetched = (migration == MIRRORED).then(|| self.importer.rules().now);
        Imported { migration, evidence, at_source, fetched, ..Imported::default() }
    }

    fn size(&self) -> Option<u64> {
        self.entry.size.or(self.head.size)
    }

    /// Refuses a version that would pass a quota, before its bytes are read.
    async fn require_room(&self) -> Result<(), ImportError> {
        let (session, bucket) = (self.importer.model().objects().session(), self.importer.bucket().id);
        let bytes = self.size().unwrap_or(0);
        // Only the shard knows how much a replacement adds.
        if self.placement.replaces.is_some() || !wants_forecast(session, bucket, bytes) {
            return Ok(());
        }
        let Some(bound) = forecast(session, bucket, &self.key, Amount { bytes, objects: 1 }).await else {
            return Ok(());
        };
        note_refusal(session, bucket);
        Err(ObjectError::QuotaExceeded(bound).into())
    }

    #[boxed]
    async fn as_whole(&self, body: Option<Body>) -> Result<Stored, ImportError> {
        let body = match body {
            Some(body) => body,
            None => self.open(Extent::Whole).await?.body,
        };
        let algorithm = self.promise.full_checksum().map(|value| value.algorithm());
        let seal = self.encryption.as_ref().map(|new| seal(&new.key, new.row.mode, PartSalt::Whole));
        let staged = self.stage(body, self.size(), algorithm, seal).await?;
        let measured = staged.measured();
        let sums = Sums {
            size: measured.size,
            checksum: algorithm.map(|_| measured.requested_checksum.unwrap_or(measured.crc64_nvme)),
            md5: Some(measured.md5()),
            etag: Some(measured.md5().to_hex()),
            crc64_nvme: measured.crc64_nvme,
            crc64_xz: measured.crc64_xz,
        };
        let evidence = self.check(&sums).await??;
        let row = VersionRow { facts: self.facts(&sums), ..self.row() };
        Ok(Stored { outcome: self.publish(row, evidence, ArrivingBytes::Staged(&staged)).await?, size: sums.size })
    }

    /// Opens more of the version that the first answer has described.
    async fn open(&self, extent: Extent) -> Result<Opened, SourceError> {
        let opened = self.importer.source().open(self.entry, extent).await?;
        // An S3 source compares each answer with its listing. A list of URLs has nothing to compare with.
        let (first, now) = (&self.head, &opened.head);
        let is_same = self.importer.is_s3() || (first.etag == now.etag && first.modified == now.modified);
        if is_same { Ok(opened) } else { Err(SourceError::Changed) }
    }

    #[boxed]
    async fn stage(
        &self,
        body: BoxStream<'_, Result<Bytes, SourceError>>,
        length: Option<u64>,
        checksum: Option<ChecksumAlgorithm>,
        seal: Option<BodySeal>,
    ) -> Result<Staged, ImportError> {
        let (bucket, class) = (self.importer.bucket().id, self.description.meta.class);
        let target = StageTarget { account: None, bucket, key: self.key.clone(), class, length, checksum, seal };
        Ok(self.importer.model().objects().stage(target, body.fuse()).boxed().await?)
    }

    /// Checks a stored body. The inner error says that it is damaged, and the outer one that the source has failed.
    ///
    /// If the source has a digest that `sums` neither confirm nor refute, the body is read again, and both readings
    /// must agree. That is so for a vendor's own multipart ETag, for parts that the source does not serve, and for a
    /// SHA of the whole body, which parts cannot give.
    async fn check(&self, sums: &Sums) -> Result<Result<Evidence, ImportError>, SourceError> {
        let has_parts = self.head.parts.is_some() || sums.etag.as_ref().is_some_and(|etag| etag.contains('-'));
        let has_digest = self.promise.checksum.is_some() || has_parts && !self.head.has_opaque_etag;
        match self.judge(sums) {
            Ok(Evidence::Size) if has_digest && sums.size > 0 => self.read_again(sums).await,
            judged => Ok(judged),
        }
    }

    #[boxed]
    async fn read_again(&self, sums: &Sums) -> Result<Result<Evidence, ImportError>, SourceError> {
        let mut body = self.open(Extent::Whole).await?.body;
        let mut crc = ChecksumHasher::new(ChecksumAlgorithm::Crc64Nvme);
        let mut promised = self.promise.full_checksum().map(|value| ChecksumHasher::new(value.algorithm()));
        while let Some(piece) = body.try_next().await? {
            promised.iter_mut().chain([&mut crc]).for_each(|hasher| hasher.update(&piece));
        }
        if crc.finish() != sums.crc64_nvme {
            return Ok(Err(ImportError::damaged("second reading")));
        }
        Ok(self.promise.judge(promised.map(ChecksumHasher::finish), None, None))
    }

    /// An ETag that matches is evidence too. One that differs proves nothing, unless the promise calls it an MD5.
    fn judge(&self, sums: &Sums) -> Result<Evidence, ImportError> {
        let evidence = self.promise.judge(sums.checksum, sums.md5, Some(sums.crc64_xz))?;
        let digest = |etag: &str| etag.split('-').next().and_then(md5_from_hex);
        let has_etag = sums.etag.as_deref().is_some_and(|etag| digest(etag) == digest(&self.head.etag));
        Ok(if has_etag { Evidence::Checksum } else { evidence })
    }

    /// Returns the facts of a body that has passed its check. A composite checksum is kept only with its parts.
    fn facts(&self, sums: &Sums) -> BodyFacts {
        let checksum =
            match self.promise.checksum.filter(|_| sums.checksum.is_some() || self.promise.full_checksum().is_some()) {
                Some(kept) => stored_checksum(kept, ChecksumOrigin::Sent),
                None => stored_checksum(ObjectChecksum::FullObject(sums.crc64_nvme), ChecksumOrigin::Computed),
            };
        let (size, etag, crc64_xz) = (sums.size, self.etag(sums.md5), Some(sums.crc64_xz));
        BodyFacts { size, etag, checksums: vec![checksum], crc64_xz, ..BodyFacts::default() }
    }

    fn etag(&self, md5: Option<Md5Digest>) -> ETag {
        // A gateway serves ranges from an origin before the copy exists, and SDKs send the first ETag in `If-Match`.
        let is_origin = matches!(self.importer.migration().source, SourceAddress::Web(_));
        let text = match (&self.description.provenance, md5) {
            (Some(original), _) => original.etag.clone(),
            _ if self.importer.is_s3() && !self.entry.etag.is_empty() => self.entry.etag.clone(),
            _ if is_origin && !self.head.etag.is_empty() => self.head.etag.clone(),
            (None, Some(md5)) => md5.to_hex(),
            (None, None) => self.head.etag.clone(),
        };
        let kind = match md5_from_hex(&text) {
            Some(spelled) if Some(spelled) == md5 => ETagKind::Md5,
            None if text.contains('-') => ETagKind::Composite,
            _ => ETagKind::Opaque,
        };
        ETag { kind, text }
    }
}
