//! Stores what replication delivers from another bucket: new versions, changes to versions, and removals of versions.
//! Each of these is called an *arrival*.
//!
//! A version's bytes are first *staged*: stored durably, but not yet visible. A large version comes in several calls,
//! and an internal multipart upload (the *arriving upload*) collects its parts.
//!
//! # Invariants
//! Bytes are stored as the source stored them: an encrypted body is neither decrypted nor encrypted again. Only an
//! unencrypted body can be *sealed* (encrypted) here, and it keeps its ETag, its checksums and its parts.
//!
//! An unencrypted body or part is checked against the CRC-64 that the source computed during the original upload. A
//! large body that was uploaded in one PUT has no parts, so the sender cuts it into *pieces*. The source has a CRC-64
//! only for the whole body, so the pieces are checked together, before they become a version.
//! # Crash
//! Every call can be repeated. The garbage collector deletes staged bytes that no arrival has used.
//! # Cancel safety
//! Each command runs in a task of its own. Dropping a call loses only the reply.

use std::error::Error;

use bytes::Bytes;
use cairn_catalog::command::{
    AbortArrivingUpload, ArrivalSender, ArrivalTerms, Arrive, ArrivePart, ArriveRemoval, ArrivingBody,
    BeginArrivingUpload, ForgetRemoval, KeyScope, NoteRemoval, PartState, Replacements, SenderAccess,
};
use cairn_catalog::reply::{Arrived, Refusal};
use cairn_catalog::rows::{BodyFacts, RemovalRow, UploadEncryption, VersionName, VersionState};
use cairn_encryption::{PartSalt, SealingKey};
use cairn_metadata::MetadataError;
use cairn_runtime::boxed;
use cairn_types::s3::StorageClass;
use cairn_types::{ErrorKind, HasKind, ObjectKey, UploadId, VersionOrder};
use crc_fast::{CrcAlgorithm, checksum_combine};
use futures::Stream;

use crate::bucket_view::BucketView;
use crate::checksum::{decrypt_part_state, sealed};
use crate::error::{ObjectError, StageError};
use crate::objects::Objects;
use crate::stage::{BodySeal, KnownDigests, Md5Need, StageTarget, Staged};

/// The object key that an arrival writes to, and the sender of the arrival.
#[derive(Clone, Debug)]
pub struct Arrival {
    pub key: ObjectKey,
    pub sender: ArrivalSender,
    /// Which versions the sender is allowed to write. The receiving cluster must decide this itself, and never take the
    /// value from the sender's message.
    pub access: SenderAccess,
}

/// An arriving version, except for its bytes.
#[derive(Clone, Debug)]
pub struct ArrivingVersion {
    pub state: VersionState,
    pub replacements: Replacements,
}

/// The stored bytes of an arriving version. They are used only if this bucket does not have the version yet.
#[derive(Clone, Copy)]
pub enum ArrivingBytes<'a> {
    /// No bytes were sent. So a missing version cannot be created, unless it is a delete marker.
    Absent,
    /// No bytes were sent. The arrival can change an existing version. Nothing is created, not even a
    /// delete marker.
    ChangeOnly,
    /// All bytes of a version without parts, from [`Objects::stage_stored`].
    Staged(&'a Staged),
    /// The parts or pieces of an arriving upload.
    Upload(UploadId),
    /// The parts or pieces of an arriving upload, which were sealed here with this data key.
    SealedUpload(UploadId, &'a SealingKey),
}

/// The upload that collects the parts of a large version.
#[derive(Clone, Debug)]
pub struct ArrivingUpload {
    pub upload: UploadId,
    /// The parts that have already arrived, in ascending order of their numbers.
    pub parts: Vec<PartState>,
}

/// A part of an arriving upload, except for its bytes.
#[derive(Clone, Debug)]
pub struct ArrivingPart {
    /// The version that the part belongs to.
    pub order: VersionOrder,
    pub upload: UploadId,
    pub part: PartState,
}

impl Objects {
    /// Stages `length` bytes for a version that arrives at `key`. Without `seal`, the bytes are stored unchanged.
    /// The result may have no MD5, because the version brings its ETag along.
    pub fn stage_stored<S, E>(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        class: StorageClass,
        length: u64,
        seal: Option<BodySeal>,
        bytes: S,
    ) -> impl Future<Output = Result<Staged, StageError<E>>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        let target = StageTarget {
            account: None,
            bucket: bucket.id,
            key: key.clone(),
            class,
            length: Some(length),
            checksum: None,
            seal,
        };
        self.stage_body(target, bytes, self.0.settings.inline_bytes(), Md5Need::None, KnownDigests::NONE)
    }

    /// Creates the arriving version. If the bucket already has the version, merges the arriving tags, ACL and lock into
    /// it instead. Also ends the upload that collected the version's parts, unless the result is [`Arrived::Missing`].
    pub async fn arrive(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        version: ArrivingVersion,
        bytes: ArrivingBytes<'_>,
    ) -> Result<Arrived, ArrivalError> {
        let ArrivingVersion { state, replacements } = version;
        self.submit_arrival(bucket, arrival, Arrive { state, replacements, ..Arrive::default() }, bytes).await
    }

    /// Replaces the body of an existing version by another copy of the same bytes, and changes nothing else. The caller
    /// must have failed to read the old body, and must have checked that the cluster has reached format 2.
    pub async fn replace_body(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        version: ArrivingVersion,
        bytes: ArrivingBytes<'_>,
    ) -> Result<Arrived, ArrivalError> {
        let ArrivingVersion { state, replacements } = version;
        let command = Arrive { state, replacements, replaces_body: true, ..Arrive::default() };
        self.submit_arrival(bucket, arrival, command, bytes).await
    }

    /// Checks the bytes, adds them and the terms to `command`, and submits the command.
    async fn submit_arrival(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        mut command: Arrive,
        bytes: ArrivingBytes<'_>,
    ) -> Result<Arrived, ArrivalError> {
        let (state, entropy) = (&command.state, &self.0.context.entropy);
        let (body, held) = match bytes {
            ArrivingBytes::Absent => (ArrivingBody::Absent, None),
            ArrivingBytes::ChangeOnly => (ArrivingBody::ChangeOnly, None),
            ArrivingBytes::Upload(upload) => {
                self.check_pieces(&bucket.key_scope(&arrival.key), state, upload, None).await?;
                (ArrivingBody::Upload(upload), None)
            }
            ArrivingBytes::SealedUpload(upload, key) => {
                self.check_pieces(&bucket.key_scope(&arrival.key), state, upload, Some(key)).await?;
                let facts = sealed(state.facts.clone(), &key.checksums(PartSalt::Whole), entropy);
                command.replacements.sealed_facts = Some(facts);
                (ArrivingBody::Upload(upload), None)
            }
            ArrivingBytes::Staged(staged) => {
                check_bytes(&state.facts, staged)?;
                command.replacements.sealed_facts = staged.sealed_facts(&state.facts, entropy);
                (ArrivingBody::Whole(staged.body()), staged.held())
            }
        };
        let command = Arrive { terms: arrival.terms(bucket), body, ..command };
        let scope = bucket.key_scope(&arrival.key);
        Ok(self.0.submit(scope, command, held).await?)
    }

    /// Checks a body that was sent in pieces: combines the CRC-64 values of the pieces, and compares the result with
    /// the source's CRC-64 of the whole body. An incomplete upload is not checked here: the shard will refuse it
    /// anyway.
    async fn check_pieces(
        &self,
        scope: &KeyScope,
        state: &VersionState,
        upload: UploadId,
        key: Option<&SealingKey>,
    ) -> Result<(), ArrivalError> {
        let (None, Some(expected)) = (&state.parts, state.facts.crc64_xz) else { return Ok(()) };
        let mut pieces = self.all_parts(scope, upload, None).await?;
        if let Some(key) = key {
            let opened: Result<_, _> = pieces.into_iter().map(|piece| decrypt_part_state(piece, key)).collect();
            pieces = opened.map_err(|_| ArrivalError::BodyDamaged)?;
        }
        let is_complete = pieces.iter().map(|piece| piece.length).sum::<u64>() == state.stored_length;
        // Start with 0, which is the CRC-64 of an empty body.
        let measured = pieces.iter().try_fold(0, |whole, piece| {
            Some(checksum_combine(CrcAlgorithm::Crc64Xz, whole, piece.facts.crc64_xz?, piece.length))
        });
        if is_complete && measured != Some(expected) { Err(ArrivalError::BodyDamaged) } else { Ok(()) }
    }

    /// Removes a version that the sender has removed. `removal` is the sender's removal row.
    #[boxed]
    pub async fn arrive_removal(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        order: VersionOrder,
        removal: RemovalRow,
    ) -> Result<Arrived, ArrivalError> {
        let command = ArriveRemoval { terms: arrival.terms(bucket), order, removal, ..ArriveRemoval::default() };
        let scope = bucket.key_scope(&arrival.key);
        Ok(self.0.submit(scope, command, None).await?)
    }

    /// Marks the sender's replica as removed at its source. `expired` says whether lifecycle has removed it there. Does
    /// nothing in a shard of format 1.
    #[boxed]
    pub async fn note_removal(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        order: VersionOrder,
        expired: bool,
    ) -> Result<(), ArrivalError> {
        let command = NoteRemoval { terms: arrival.terms(bucket), order, expired, ..NoteRemoval::default() };
        match self.0.submit(bucket.key_scope(&arrival.key), command, None).await {
            Ok(_) | Err(ObjectError::Metadata(MetadataError::Refused(Refusal::FormatNotReached(_)))) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Begins the arriving upload of a version, or finds the unfinished upload of an earlier attempt. `encryption`
    /// applies only to a new upload.
    #[boxed]
    pub async fn begin_arriving_upload(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        order: VersionOrder,
        encryption: Option<Box<UploadEncryption>>,
    ) -> Result<ArrivingUpload, ArrivalError> {
        let scope = bucket.key_scope(&arrival.key);
        let new = self.0.new_upload_id();
        let command =
            BeginArrivingUpload { terms: arrival.terms(bucket), order, upload: new, encryption, ..Default::default() };
        let upload = self.0.submit(scope.clone(), command, None).await?;
        let parts = if upload == new { Vec::new() } else { self.all_parts(&scope, upload, None).await? };
        Ok(ArrivingUpload { upload, parts })
    }

    /// Adds staged bytes as a part of an arriving upload.
    #[boxed]
    pub async fn arrive_part(
        &self,
        bucket: &BucketView,
        arrival: &Arrival,
        part: ArrivingPart,
        staged: &Staged,
    ) -> Result<(), ArrivalError> {
        let ArrivingPart { order, upload, mut part } = part;
        check_bytes(&part.facts, staged)?;
        // A piece comes without a checksum. Store the CRC-64 that was measured here, for `check_pieces` to combine.
        if part == PartState::piece(part.number, part.length) {
            part.facts.crc64_xz = Some(staged.measured().crc64_xz);
        }
        if let Some(facts) = staged.sealed_facts(&part.facts, &self.0.context.entropy) {
            if facts.size != part.length {
                return Err(ArrivalError::Invalid);
            }
            part = PartState { facts, encryption_salt: staged.salt(), length: staged.stored_length(), ..part };
        }
        let terms = arrival.terms(bucket);
        let command = ArrivePart { terms, order, upload, part, body: staged.body(), ..ArrivePart::default() };
        let scope = bucket.key_scope(&arrival.key);
        self.0.submit(scope, command, staged.held()).await?;
        Ok(())
    }

    /// Ends an arriving upload, if it still exists. The garbage collector will delete its parts.
    #[boxed]
    pub async fn abort_arriving_upload(
        &self,
        bucket: &BucketView,
        version: &VersionName,
        upload: UploadId,
    ) -> Result<(), ArrivalError> {
        let scope = bucket.key_scope(&version.key);
        let command = AbortArrivingUpload { scope: scope.clone(), order: version.order, upload, ..Default::default() };
        self.0.submit(scope, command, None).await?;
        Ok(())
    }

    /// Asks the shard to delete the removal row of a version. Call this only when no other bucket holds the version any
    /// more. Until then, the row is needed to refuse late copies. The first call only marks the row, and a call at
    /// least an hour later deletes it. Returns whether the row is gone.
    #[boxed]
    pub async fn forget_removal(&self, bucket: &BucketView, version: &VersionName) -> Result<bool, ArrivalError> {
        let scope = bucket.key_scope(&version.key);
        let command = ForgetRemoval { scope: scope.clone(), order: version.order, ..ForgetRemoval::default() };
        let stepped = self.0.submit(scope, command, None).await?;
        Ok(!stepped.more)
    }

    /// Clears the mark that [`Objects::forget_removal`] has put on a removal row, so that the row is kept.
    #[boxed]
    pub async fn keep_removal(&self, bucket: &BucketView, version: &VersionName) -> Result<(), ArrivalError> {
        let scope = bucket.key_scope(&version.key);
        let command = ForgetRemoval { scope: scope.clone(), order: version.order, cancel: true, ..Default::default() };
        self.0.submit(scope, command, None).await?;
        Ok(())
    }
}

impl Arrival {
    pub(crate) fn terms(&self, bucket: &BucketView) -> ArrivalTerms {
        ArrivalTerms {
            scope: bucket.key_scope(&self.key),
            versioning: bucket.versioning,
            object_lock: bucket.object_lock,
            sender: self.sender.clone(),
            access: self.access,
            ..ArrivalTerms::default()
        }
    }
}

/// Compares staged bytes with the source's CRC-64. An encrypted body has no CRC-64 and is not checked here. Damage to
/// such a body is detected later, when it is decrypted for a client.
fn check_bytes(facts: &BodyFacts, staged: &Staged) -> Result<(), ArrivalError> {
    match facts.crc64_xz {
        Some(expected) if expected != staged.measured().crc64_xz => Err(ArrivalError::BodyDamaged),
        Some(_) | None => Ok(()),
    }
}

/// Why a version, part or removal from another bucket was not stored.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ArrivalError {
    #[error("newer replicators have replaced the sender")]
    OldEpoch,
    /// The sender must read the version again.
    #[error("the replicated change was sent too long ago, or the sender's clock is behind")]
    TooOld,
    /// The same arrival will be accepted later.
    #[error("the replicated change is dated in the future: the sender's clock is ahead")]
    TooEarly,
    /// The bucket has a different version with this id, or a version that the sender is not allowed to change.
    #[error("another version has this id, or the sender is not allowed to change the version")]
    Conflict,
    #[error("the version is locked, but the bucket has no object lock")]
    ObjectLockOff,
    #[error("versioning is not enabled for the bucket")]
    VersioningOff,
    #[error("the upload that collects the parts of the replica has ended")]
    NoSuchUpload,
    /// The caller must abort the upload and begin again.
    #[error("the parts received for the replica differ from the parts of the version")]
    WrongParts,
    #[error("the state of the version contradicts itself or its body, or exceeds a limit")]
    Invalid,
    #[error("the bytes do not match the checksum of the version")]
    BodyDamaged,
    /// An error that is not specific to replication: an ordinary write by a client can fail in the same way.
    #[error(transparent)]
    Object(ObjectError),
}

impl From<ObjectError> for ArrivalError {
    fn from(error: ObjectError) -> Self {
        match &error {
            ObjectError::ObjectLockOff => Self::ObjectLockOff,
            ObjectError::NoSuchUpload => Self::NoSuchUpload,
            ObjectError::InvalidPart(_) => Self::WrongParts,
            ObjectError::Metadata(MetadataError::Refused(refusal)) => match refusal {
                Refusal::OldReplicator(_) => Self::OldEpoch,
                Refusal::ArrivalTooOld => Self::TooOld,
                Refusal::ArrivalTooEarly => Self::TooEarly,
                Refusal::VersionConflict => Self::Conflict,
                Refusal::VersioningOff => Self::VersioningOff,
                Refusal::OutOfBounds => Self::Invalid,
                _ => Self::Object(error),
            },
            _ => Self::Object(error),
        }
    }
}

impl HasKind for ArrivalError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::OldEpoch | Self::Conflict | Self::WrongParts => ErrorKind::Conflict,
            Self::TooOld | Self::TooEarly => ErrorKind::Unavailable,
            Self::ObjectLockOff | Self::VersioningOff | Self::Invalid | Self::BodyDamaged => ErrorKind::Invalid,
            Self::NoSuchUpload => ErrorKind::NotFound,
            Self::Object(source) => source.kind(),
        }
    }
}
