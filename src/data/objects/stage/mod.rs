//! Staging: the bytes of a body become durable fragments that no row references yet.
//!
//! # Invariants
//! Each blob of a staged body has enough durable fragments (the write floor), on distinct disks (D2 in
//! docs/internals/invariants.md). A short body is *inline*: it gets no fragments, and its bytes are part of the command
//! that publishes it. Each payload byte is copied once, from the receive buffer into its stripe, and hashed once for
//! each digest. Encryption costs one more copy. If a body is to be encrypted, disks and shards get only encrypted bytes
//! (X4).
//! # Crash
//! Staged fragments that no command has published are called *orphans*. The garbage collector deletes them when their
//! session has ended, or when the session has reported that the blobs are no longer in use.
//! # Cancel safety
//! Dropping the call, or the [`Staged`] that it returned, leaves orphans just as a crash would.
//! # Limits
//! All memory comes from one budget. Bytes are read from the client only once the memory for their fragments is
//! reserved. A body reserves [`BEGINNING_BYTES`](crate::limits::BEGINNING_BYTES) first. When these bytes have arrived,
//! it reserves the rest of the blob. At most [`BLOBS_IN_FLIGHT`](crate::limits::BLOBS_IN_FLIGHT) blobs of a body are
//! being written at once. While memory is scarce, the blobs of a slow upload are kept short, so that their memory is
//! released early.

mod again;
mod blob;
mod confirm;
mod group;
mod hashers;
mod intake;
mod known;
mod lengths;
mod measured;
mod puts;
mod recovered;
mod run;
mod staged;
mod turns;
mod writer;

pub(crate) use hashers::Hashers;
pub(crate) use known::KnownDigests;
pub(crate) use measured::Md5Need;
#[cfg(test)]
pub(crate) use measured::measure;
pub use measured::{Measured, VerifiedChecksum};
pub(crate) use puts::report_disk;
pub(crate) use staged::HeldRun;
pub use staged::Staged;
pub(crate) use turns::Turns;

use std::error::Error;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::limits::INLINE_BYTES_MAX;
use cairn_encryption::{BodyCipher, ChecksumKey};
use cairn_runtime::boxed;
use cairn_types::s3::{ChecksumAlgorithm, StorageClass};
use cairn_types::{AccountId, BucketId, ObjectKey};
use futures::Stream;

use self::intake::{Encryptor, Intake};
use self::measured::measure_whole;
use self::run::RunStager;
use crate::error::{StageError, StreamError};
use crate::objects::Objects;
use crate::read::{BodyStream, OpenVersion};

/// The parameters of staging a body.
#[derive(Clone, Debug)]
pub struct StageTarget {
    pub bucket: BucketId,
    /// The object key. It is stored with every fragment, so that the garbage collector knows which shard to ask.
    pub key: ObjectKey,
    /// The storage class of the object. The blobs go to the pool of this class.
    pub class: StorageClass,
    /// Length of the body in bytes, if known in advance.
    pub length: Option<u64>,
    /// A checksum to compute in addition to the two CRC-64 values that every body gets. Needed if the client asked for
    /// an algorithm and the caller does not compute this checksum itself.
    pub checksum: Option<ChecksumAlgorithm>,
    /// Encryption of the body. `None` to store it in clear text.
    pub seal: Option<BodySeal>,
    /// The caller's account. Accounts that wait for memory take turns, and all work without an account shares one turn.
    pub account: Option<AccountId>,
}

/// The encryption of a body.
#[derive(Clone, Debug)]
pub struct BodySeal {
    /// The cipher, used for this body only.
    pub cipher: BodyCipher,
    /// Whether the ETag is the body's MD5.
    pub etag: SealedETag,
    /// Encrypts the body's checksums. This key is derived with the same salt as the cipher's key. For a part of a
    /// multipart upload, the salt is stored in the part's row.
    pub checksums: ChecksumKey,
}

/// The kind of ETag that an encrypted body gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SealedETag {
    /// The ETag is the MD5 of the plain bytes.
    Md5,
    /// The ETag reveals nothing about the plaintext.
    Opaque,
}

impl Objects {
    /// Makes a body durable without making it visible. Reads the body to its end. Some errors, such as a wrong
    /// checksum, can be detected only at the end of a body. If the last item of `body` is an error, nothing is staged.
    pub fn stage<S, E>(&self, target: StageTarget, body: S) -> impl Future<Output = Result<Staged, StageError<E>>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        self.stage_with_inline_limit(target, body, self.0.settings.inline_bytes())
    }

    /// Works like [`Objects::stage`], but with another limit for inline bodies: only a body of up to `inline_bytes`
    /// stays in memory. Longer ones go to the disks.
    pub fn stage_with_inline_limit<S, E>(
        &self,
        target: StageTarget,
        body: S,
        inline_bytes: u64,
    ) -> impl Future<Output = Result<Staged, StageError<E>>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        self.stage_body(target, body, inline_bytes, Md5Need::Needed, KnownDigests::NONE)
    }

    pub(crate) async fn stage_body<S, E>(
        &self,
        target: StageTarget,
        body: S,
        inline_bytes: u64,
        md5: Md5Need,
        known: KnownDigests,
    ) -> Result<Staged, StageError<E>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        let body = pin!(body);
        let encryptor = target.seal.clone().map(|seal| Encryptor::new(seal, target.checksum, &known));
        // The plaintext length decides whether a body is inline. The extra bytes of encryption do not count.
        let overhead = encryptor.as_ref().map_or(0, Encryptor::overhead);
        let inline_max = (inline_bytes + overhead).min(INLINE_BYTES_MAX as u64);
        let checksums = target.seal.as_ref().map(|seal| seal.checksums.clone());
        let mut intake = Intake::new(target.length, encryptor, body)?;
        if let Some(bytes) = intake.read_if_short(inline_max).await? {
            let measured = intake.measured().unwrap_or_else(|| measure_whole(&bytes, target.checksum));
            return Ok(Staged::inline(measured, bytes).sealed(checksums));
        }
        // Boxed, so that the `Future` for a small body does not reserve space for the state of a large body.
        let staged = Box::pin(RunStager::new(Arc::clone(&self.0), &target, md5, &known).take(intake)).await?;
        Ok(staged.sealed(checksums))
    }

    /// Stages bytes of an existing version as a new body, for CopyObject and UploadPartCopy. The copy gets blobs of its
    /// own and shares none with its source. It computes only the digests that the source's row lacks.
    #[boxed]
    pub async fn stage_copy(
        &self,
        mut target: StageTarget,
        source: &OpenVersion,
        range: Range<u64>,
    ) -> Result<Staged, StageError<StreamError>> {
        target.length = Some(range.end - range.start);
        let known = KnownDigests::of_source(source, &range).await;
        let body = source.stream(range);
        let may_hang = source.version().body.tier().is_some() || source.is_foreign();
        let body = if may_hang { body.begun().await } else { body };
        self.stage_body(target, body, self.0.settings.inline_bytes(), Md5Need::Needed, known).await
    }

    /// Stages bytes that come back from a tier, exactly as they were stored.
    pub(crate) async fn stage_from_tier(
        &self,
        target: StageTarget,
        body: BodyStream,
        inline_bytes: u64,
    ) -> Result<Staged, StageError<StreamError>> {
        let body = pin!(body.begun().await);
        let mut intake = Intake::of_stored(target.length, body);
        match intake.read_if_short(inline_bytes).await? {
            Some(bytes) => Ok(Staged::inline(measure_whole(&bytes, None), bytes)),
            None => {
                let stager = RunStager::new(Arc::clone(&self.0), &target, Md5Need::Needed, &KnownDigests::NONE);
                Box::pin(stager.take(intake)).await
            }
        }
    }
}
