//! Collects a large body in an arriving upload, which outlives the process.
//!
//! # Invariants
//! The check of the whole body uses only the stored rows, and the shard never replaces one of them. So the check also
//! covers the parts that another process has written, earlier or at the same time.
//!
//! Each attempt to store a part has a new salt. So a part that comes again with other bytes reuses no nonce.

use bytes::Bytes;
use cairn_catalog::command::PartState;
use cairn_catalog::rows::{
    BodyFacts, BodyPlace, Encryption, PartIndex, UploadEncryption, UploadPlace, VersionName, VersionRow,
};
use cairn_encryption::PartSalt;
use cairn_model::encryption::{NewEncryption, seal};
use cairn_objects::{
    Arrival, ArrivalError, ArrivingBytes, ArrivingPart, BucketView, Objects, Staged, checksum_value, decrypt_part_state,
};
use cairn_remotes::md5_from_hex;
use cairn_runtime::boxed;
use cairn_s3::checksum::{ChecksumValue, ObjectChecksum, PartChecksum, UploadChecksum, multipart_etag};
use cairn_sources::SourceError;
use cairn_types::UploadId;
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
use crc_fast::{CrcAlgorithm, checksum_combine};
use futures::stream::BoxStream;

use super::pieces::{is_piece, md5_after};
use super::{Stored, Sums, Transfer};
use crate::error::ImportError;

pub(super) struct Upload<'a> {
    transfer: &'a Transfer<'a>,
    objects: &'a Objects,
    view: BucketView,
    name: VersionName,
    id: UploadId,
    encryption: Option<NewEncryption>,
}

impl<'a> Upload<'a> {
    /// Begins the upload, or joins that of an earlier attempt.
    pub(super) async fn open(transfer: &'a Transfer<'a>) -> Result<Self, ImportError> {
        let (model, view) = (transfer.importer.model(), transfer.importer.bucket().view());
        let (objects, name) =
            (model.objects(), VersionName { key: transfer.key.clone(), order: transfer.placement.order });
        let wanted = transfer.encryption.as_ref().map(|new| &new.row);
        let offered = wanted.map(|row| Box::new(UploadEncryption { row: row.clone(), ..UploadEncryption::default() }));
        objects.begin_arriving_upload(&view, &Arrival::of_import(&name.key), name.order, offered).await?;
        let found = objects.find_arriving_upload(&view, &name).await?.ok_or(ImportError::Changed)?;
        let upload = Self { transfer, objects, view, name, id: found.upload, encryption: None };
        let row = found.encryption.map(|encryption| encryption.row);
        let method = |row: &Encryption| (row.mode, row.key_id.clone(), row.bucket_key);
        if row.as_ref().map(method) != wanted.map(method) {
            return upload.give_up(ImportError::Changed).await;
        }
        let key = model.vault().unlock(row.as_ref(), None, transfer.importer.key_owner().await?).await;
        let encryption = row.zip(key.map_err(ImportError::of_encryption)?).map(|(row, key)| NewEncryption { row, key });
        Ok(Self { encryption, ..upload })
    }

    /// Returns the stored parts, with their checksums and lengths as in clear text.
    pub(super) async fn parts(&self) -> Result<Vec<PartState>, ImportError> {
        let parts = self.objects.imported_parts(&self.view, &self.name.key, self.id).await?;
        let Some(NewEncryption { key, .. }) = &self.encryption else { return Ok(parts) };
        match parts.into_iter().map(|part| decrypt_part_state(part, key)).collect() {
            Ok(parts) => Ok(parts),
            Err(_) => self.give_up(ImportError::damaged("parts")).await,
        }
    }

    pub(super) async fn abort(&self) -> Result<(), ImportError> {
        Ok(self.objects.abort_arriving_upload(&self.view, &self.name, self.id).await?)
    }

    /// Discards the parts, so that the next attempt begins anew, and fails with `error`.
    pub(super) async fn give_up<T>(&self, error: ImportError) -> Result<T, ImportError> {
        self.abort().await.and(Err(error))
    }

    /// Stages one part. Returns it with its facts, which have no ETag yet.
    #[boxed]
    pub(super) async fn stage(
        &self,
        body: BoxStream<'_, Result<Bytes, SourceError>>,
        size: u64,
        checksum: Option<ChecksumAlgorithm>,
    ) -> Result<(Staged, BodyFacts), ImportError> {
        let entropy = &self.transfer.importer.model().context().entropy;
        let seal = self.encryption.as_ref().map(|new| seal(&new.key, new.row.mode, PartSalt::Part(entropy.bytes())));
        let staged = self.transfer.stage(body, Some(size), checksum, seal).await?;
        let (checksums, crc64_xz) = (staged.checksums(), Some(staged.measured().crc64_xz));
        Ok((staged, BodyFacts { size, checksums, crc64_xz, ..BodyFacts::default() }))
    }

    /// Adds a part. If another process was faster, its part must have the same bytes.
    pub(super) async fn add(&self, number: u16, staged: &Staged, facts: BodyFacts) -> Result<(), ImportError> {
        let part = PartState { number, facts: facts.clone(), ..PartState::default() };
        let part = ArrivingPart { order: self.name.order, upload: self.id, part };
        match self.objects.import_part(&self.view, &self.name.key, part, staged).await {
            Err(ArrivalError::Conflict) => {}
            added => return Ok(added?),
        }
        match self.parts().await?.iter().any(|part| part.number == number && part.facts == facts) {
            true => Ok(()),
            false => self.give_up(ImportError::damaged("second reading")).await,
        }
    }

    /// Checks the parts as a whole, and publishes them.
    #[boxed]
    pub(super) async fn finish(&self, parts: &[PartState]) -> Result<Stored, ImportError> {
        let transfer = self.transfer;
        let Some(sums) = self.sums(parts).filter(|sums| Some(sums.size) == transfer.size()) else {
            return self.give_up(ImportError::damaged("size")).await;
        };
        let has_pieces = parts.iter().any(is_piece);
        let evidence = match transfer.check(&sums).await? {
            Ok(evidence) => evidence,
            Err(error) => return self.give_up(error).await,
        };
        let key = self.encryption.as_ref().map(|new| &new.key);
        let mut index = PartIndex::default();
        for part in parts {
            index.push(part.number, key.map_or(part.length, |key| key.lengths().sealed(part.length)));
        }
        // Only parts can have salts of their own, so clients see the pieces of an encrypted body as parts.
        let place = UploadPlace {
            upload: self.id,
            parts: index,
            pieces: has_pieces && key.is_none(),
            ..UploadPlace::default()
        };
        let mut row = VersionRow { facts: transfer.facts(&sums), body: BodyPlace::Upload(place), ..transfer.row() };
        row.meta.encryption = self.encryption.as_ref().map(|new| new.row.clone());
        let bytes = key.map_or(ArrivingBytes::Upload(self.id), |key| ArrivingBytes::SealedUpload(self.id, key));
        match transfer.publish(row, evidence, bytes).await {
            Err(error @ ImportError::TryAgain(_)) => self.give_up(error).await,
            outcome => Ok(Stored { outcome: outcome?, size: sums.size }),
        }
    }

    /// Combines the values of the parts. Returns `None` for a mixture of parts and pieces.
    fn sums(&self, parts: &[PartState]) -> Option<Sums> {
        let has_pieces = parts.iter().all(is_piece);
        let md5 = if has_pieces { md5_after(parts.last()?) } else { None };
        let etag = match has_pieces {
            true => md5.map(|md5| md5.to_hex()),
            false => Some(multipart_etag(
                parts.iter().map(|part| md5_from_hex(&part.facts.etag.text)).collect::<Option<Vec<_>>>()?,
            )),
        };
        let promised =
            self.transfer.promise.checksum.filter(|sum| !has_pieces || sum.kind() == ChecksumType::FullObject);
        let extend = |whole, part: &PartState| {
            Some(checksum_combine(CrcAlgorithm::Crc64Xz, whole, part.facts.crc64_xz?, part.length))
        };
        Some(Sums {
            size: parts.iter().map(|part| part.length).sum(),
            checksum: promised.and_then(|sum| combined(parts, sum.value().algorithm(), sum.kind())),
            md5,
            etag,
            crc64_nvme: combined(parts, ChecksumAlgorithm::Crc64Nvme, ChecksumType::FullObject)?,
            crc64_xz: parts.iter().try_fold(0, extend)?,
        })
    }
}

/// Returns the checksum of one part's bytes.
pub(super) fn checksum_of(facts: &BodyFacts, algorithm: ChecksumAlgorithm) -> Option<ChecksumValue> {
    checksum_value(
        facts.checksums.iter().find(|sum| sum.algorithm == algorithm && sum.kind == ChecksumType::FullObject)?,
    )
}

fn combined(parts: &[PartState], algorithm: ChecksumAlgorithm, kind: ChecksumType) -> Option<ChecksumValue> {
    let of_part =
        |part: &PartState| Some(PartChecksum { value: checksum_of(&part.facts, algorithm)?, len: part.length });
    let sums: Vec<_> = parts.iter().map(of_part).collect::<Option<_>>()?;
    Some(ObjectChecksum::from_parts(UploadChecksum::new(algorithm, kind).ok()?, sums)?.value())
}
