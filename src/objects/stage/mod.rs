//! Staging: the bytes of a body become durable fragments that no row references yet.
//!
//! # Invariants
//! Each blob of a staged body has enough durable fragments (the write floor), on distinct disks (D2 in
//! docs/architecture.md). A body up to the inline limit is not stored by disks at all: its bytes are part of the
//! command that publishes it. Each payload byte is copied once, from the receive buffer into its stripe, and hashed
//! once for each digest. Encryption costs one more copy. If a body is to be encrypted, disks and the catalog get only
//! encrypted bytes (X4).
//! # Crash
//! Staged fragments that no command published are orphans. They are collected once their session has ended or has
//! reported their blobs as no longer in use.
//! # Cancel safety
//! Dropping the call, or the [`Staged`] that it returned, leaves orphans just as a crash would.
//! # Limits
//! All memory comes from one budget. Bytes are read from the client only once the memory for their fragments is
//! reserved. A body reserves [`BEGINNING_BYTES`](crate::limits::BEGINNING_BYTES) first. When these bytes have arrived,
//! it reserves the rest of the blob. At most [`BLOBS_IN_FLIGHT`](crate::limits::BLOBS_IN_FLIGHT) blobs of a body are
//! being written at once. While memory is scarce, slow bodies make short blobs and so give their memory back early.

mod again;
mod blob;
mod body;
mod body_md5;
mod encryptor;
mod group;
mod hashers;
mod late_fragments;
mod lengths;
mod measured;
mod puts;
mod run;
mod source;
mod staged;
mod tally;
mod writer;

pub(crate) use hashers::Hashers;
pub use measured::{Measured, VerifiedChecksum};
pub(crate) use puts::report_disk;
pub use source::{BodySeal, SealedETag, StageTarget};
pub(crate) use staged::HeldRun;
pub use staged::Staged;
#[cfg(test)]
pub(crate) use tally::measure;

use std::error::Error;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::limits::INLINE_BYTES_MAX;
use futures::Stream;

use self::body::Intake;
use self::encryptor::Encryptor;
use self::run::RunStager;
use self::tally::measure_whole;
use crate::error::StageError;
use crate::objects::Objects;

impl Objects {
    /// Makes a body durable without making it visible. Reads the body to its end. Some errors, such as a wrong
    /// checksum, show only at the end of a body. If the last item of `body` is an error, nothing is staged.
    pub fn stage<S, E>(&self, target: StageTarget, body: S) -> impl Future<Output = Result<Staged, StageError<E>>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        self.stage_with_inline_limit(target, body, self.0.settings.inline_bytes())
    }

    /// Like [`Objects::stage`], but only a body of up to `inline_bytes` stays in memory. Longer ones go to the disks.
    pub async fn stage_with_inline_limit<S, E>(
        &self,
        target: StageTarget,
        body: S,
        inline_bytes: u64,
    ) -> Result<Staged, StageError<E>>
    where
        S: Stream<Item = Result<Bytes, E>> + Send,
        E: Error + Send + 'static,
    {
        let body = pin!(body);
        let encryptor = target.seal.clone().map(|seal| Encryptor::new(seal, target.checksum));
        // The plaintext length decides whether a body is inline. The extra bytes of encryption do not count.
        let overhead = encryptor.as_ref().map_or(0, Encryptor::overhead);
        let inline_max = (inline_bytes + overhead).min(INLINE_BYTES_MAX as u64);
        let checksums = target.seal.as_ref().map(|seal| seal.checksums.clone());
        let mut intake = Intake::new(target.length, encryptor, body)?;
        if let Some(bytes) = intake.read_if_short(inline_max).await? {
            let measured = intake.measured().unwrap_or_else(|| measure_whole(&bytes, target.checksum));
            return Ok(Staged::inline(measured, bytes).sealed(checksums));
        }
        // Boxed, so that the future of a small body does not reserve space for the state of a large one.
        let staged = Box::pin(RunStager::new(Arc::clone(&self.0), &target).take(intake)).await?;
        Ok(staged.sealed(checksums))
    }
}
