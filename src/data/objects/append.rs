//! Appending to an object. The existing bytes stay where they are. The new bytes are stored as a separate run (a list
//! of blobs), which is added at the end.
//!
//! # Invariants
//! The ETag, size and checksums describe the grown object (C1 in docs/internals/invariants.md). They are computed from
//! the version that was read, and the command names this version. If that version has been replaced by the time the
//! command is applied, the shard refuses the command, and we read the object again.
//! # Cancel safety
//! Same as for [`Objects::put`].

use cairn_catalog::command::AppendObject;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::reply::Published;
use cairn_catalog::rows::{BodyFacts, Checksum, ObjectMeta, VersionRow};
use cairn_encryption::{PartSalt, SealingKey};
use cairn_runtime::{Entropy, boxed};
use cairn_s3::checksum::{Md5Digest, ObjectChecksum, PartChecksum, UploadChecksum};
use cairn_types::s3::{ChecksumType, ETag, ETagKind, Precondition};
use cairn_types::{ObjectKey, VersionOrder};
use crc_fast::{CrcAlgorithm, checksum_combine};

use crate::bucket_view::BucketView;
use crate::checksum::{checksum_value, opened, sealed, stored_checksum};
use crate::error::ObjectError;
use crate::limits::APPEND_TRIES_MAX;
use crate::objects::Objects;
use crate::read::{ReadRequest, check_readable};
use crate::stage::{Measured, Staged, VerifiedChecksum};

/// The parameters of an append, except for the bytes.
#[derive(Clone, Debug)]
pub struct AppendRequest {
    /// The key for which the bytes were *staged*: stored durably, but not yet published.
    pub key: ObjectKey,
    /// Condition on the existing object.
    pub precondition: Precondition,
    /// Offset of the new bytes. It must equal the object's present size.
    pub offset: u64,
    /// Metadata for the object, if this append creates it. An existing object keeps its own.
    pub meta: ObjectMeta,
    /// The client's checksum of the new bytes, already verified.
    pub checksum: Option<VerifiedChecksum>,
    /// The version for which the caller's rights were checked. An append to any other version fails with
    /// [`ObjectError::VersionChanged`]. `Some(VersionOrder::default())` means that the object did not exist when the
    /// rights were checked.
    /// `None` allows every version.
    pub decided: Option<VersionOrder>,
    /// The data key, if the bytes were staged with encryption. It belongs to the version `decided`, or to `meta` if
    /// the append creates the object. The bytes for an existing object need a salt of their own, like a part.
    pub data_key: Option<SealingKey>,
}

/// An object after an append.
#[derive(Clone, PartialEq, Debug)]
pub struct Appended {
    pub version: Published,
    /// Size, ETag and checksums of the whole object.
    pub facts: BodyFacts,
}

impl Objects {
    /// Appends staged bytes to an object. At offset 0 the append creates a missing object. As with [`Objects::put`],
    /// `staged` can be used again after an error.
    #[boxed]
    pub async fn append(
        &self,
        bucket: &BucketView,
        append: AppendRequest,
        staged: &Staged,
    ) -> Result<Appended, ObjectError> {
        let mut tries = 1;
        loop {
            let source = self.find_existing(bucket, &append.key).await?;
            let order = source.as_ref().map(|source| source.order).unwrap_or_default();
            if append.decided.is_some_and(|decided| decided != order) {
                return Err(ObjectError::VersionChanged);
            }
            // A tier's object cannot grow, so the bytes come back first. With a wrong offset, the shard refuses anyway.
            if let Some(source) = &source
                && source.body.tier().is_some()
                && source.facts.size == append.offset
            {
                check_readable(source).map_err(ObjectError::Tiered)?;
                match self.recall_now(bucket.id, &append.key, source).await {
                    Ok(()) | Err(ObjectError::NoSuchVersion) => {}
                    Err(error) => return Err(error),
                }
            }
            match self.append_to(bucket, &append, source.as_ref(), staged).await {
                Err(ObjectError::VersionChanged) if tries < APPEND_TRIES_MAX => tries += 1,
                result => return result,
            }
        }
    }

    async fn find_existing(&self, bucket: &BucketView, key: &ObjectKey) -> Result<Option<VersionRow>, ObjectError> {
        let (target, body) = (LookupTarget::Latest, BodyRange::Nothing);
        match self.open(bucket, ReadRequest { key: key.clone(), target, body }).await {
            Ok(found) => Ok(Some(found.version().clone()).filter(|version| !version.is_marker())),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn append_to(
        &self,
        bucket: &BucketView,
        append: &AppendRequest,
        source: Option<&VersionRow>,
        staged: &Staged,
    ) -> Result<Appended, ObjectError> {
        // If the object is encrypted and the bytes are not, the object was replaced after the caller's check. Plaintext
        // appended to ciphertext would be unreadable, so the caller must check the request again.
        if source.is_some_and(|source| source.meta.encryption.is_some() != append.data_key.is_some()) {
            return Err(ObjectError::VersionChanged);
        }
        let scope = bucket.key_scope(&append.key);
        let entropy = &self.0.context.entropy;
        let facts = facts_of_whole(append, source, staged.measured(), entropy)?;
        let whole = match &append.data_key {
            Some(key) => sealed(facts.clone(), &key.checksums(PartSalt::Whole), entropy),
            None => facts.clone(),
        };
        let command = AppendObject {
            scope: scope.clone(),
            versioning: bucket.versioning_of(&[&append.key]),
            precondition: append.precondition.clone(),
            offset: append.offset,
            source: source.map(|source| -> VersionOrder { source.order }),
            whole,
            part: staged.part_facts(append.checksum.as_ref(), entropy),
            meta: append.meta.clone(),
            body: staged.body(),
            appendable: staged.is_appendable(),
            encryption_salt: staged.salt(),
            upload: self.0.new_upload_id(),
            checked: bucket.checked.clone(),
            ..AppendObject::default()
        };
        let version = self.0.submit(scope, command, staged.held()).await?;
        Ok(Appended { version, facts })
    }
}

/// Returns size, ETag and checksums of the whole object, in clear text.
fn facts_of_whole(
    append: &AppendRequest,
    source: Option<&VersionRow>,
    measured: &Measured,
    entropy: &Entropy,
) -> Result<BodyFacts, ObjectError> {
    let Some(source) = source.filter(|source| source.facts.size > 0) else {
        return Ok(measured.body_facts(append.checksum.as_ref()));
    };
    let before = match &append.data_key {
        Some(key) => opened(source.facts.clone(), key).map_err(ObjectError::Sealed)?,
        None => source.facts.clone(),
    };
    Ok(facts_after_append(&before, &measured.part_facts(append.checksum.as_ref()), entropy))
}

/// Returns size, ETag and checksums of an object after the append.
fn facts_after_append(source: &BodyFacts, part: &BodyFacts, entropy: &Entropy) -> BodyFacts {
    let crc64_xz = source.crc64_xz.zip(part.crc64_xz);
    BodyFacts {
        size: source.size.saturating_add(part.size),
        etag: etag_after_append(&source.etag, entropy),
        checksums: source.checksums.iter().filter_map(|sum| checksum_after_append(sum, source.size, part)).collect(),
        crc64_xz: crc64_xz.map(|(whole, crc)| checksum_combine(CrcAlgorithm::Crc64Xz, whole, crc, part.size)),
        ..BodyFacts::default()
    }
}

/// Returns the ETag after an append. The ETag is random: one that follows from the bytes would let a caller who may
/// only write confirm guesses about the earlier bytes. A suffix shows that it is not an MD5. An object that was put in
/// one piece gets `…-2` with the first append, then `…-3`, and so on.
fn etag_after_append(before: &ETag, entropy: &Entropy) -> ETag {
    let pieces = before.text.rsplit_once('-').and_then(|(_, count)| count.parse().ok()).unwrap_or(1_u64);
    let text = format!("{}-{}", Md5Digest(entropy.bytes()).to_hex(), pieces.saturating_add(1));
    ETag { kind: ETagKind::Composite, text }
}

/// Combines a checksum of the existing object with the same checksum of the new bytes. This works only for a CRC over
/// all bytes. Returns `None` for other checksums, and if the new bytes lack this CRC.
fn checksum_after_append(source: &Checksum, source_size: u64, part: &BodyFacts) -> Option<Checksum> {
    if source.kind != ChecksumType::FullObject {
        return None;
    }
    let form = UploadChecksum::new(source.algorithm, ChecksumType::FullObject).ok()?;
    let added = part.checksums.iter().find(|sum| sum.algorithm == source.algorithm)?;
    let pieces = [
        PartChecksum { value: checksum_value(source)?, len: source_size },
        PartChecksum { value: checksum_value(added)?, len: part.size },
    ];
    let whole = ObjectChecksum::from_parts(form, pieces)?;
    Some(stored_checksum(&whole.value(), ChecksumType::FullObject, source.origin))
}
