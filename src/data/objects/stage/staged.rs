//! Staged bodies: durable, and not yet visible.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::Body;
use cairn_catalog::rows::{BlobPlace, BodyFacts, StagedRun};
use cairn_encryption::ChecksumKey;
use cairn_metadata::BlobTicket;
use cairn_runtime::{Entropy, Instant, watch};
use cairn_types::RunId;
use cairn_types::s3::ETag;

use super::measured::{Measured, VerifiedChecksum};
use crate::checksum::sealed;

/// A body ready to be published. When this value is dropped, the body's blobs count as no longer in use. The garbage
/// collector then deletes them, unless a command has published them.
pub struct Staged {
    measured: Measured,
    place: Place,
    /// Encrypts the checksums. `None` for a body in clear text.
    checksums: Option<ChecksumKey>,
    /// Replaces the ETag that follows from the bytes.
    etag: Option<ETag>,
    is_appendable: bool,
}

enum Place {
    Inline(Bytes),
    Run(Arc<HeldRun>),
}

/// A run that is durable but not yet published. The garbage collector keeps its blobs while this value exists. So the
/// task that publishes the run holds this value until the shard replies.
pub(crate) struct HeldRun {
    run: StagedRun,
    /// When staging began.
    begun: Instant,
    _tickets: Vec<BlobTicket>,
    publish_signal: PublishSignal,
}

impl HeldRun {
    pub(super) fn new(run: StagedRun, begun: Instant, tickets: Vec<BlobTicket>, publish_signal: PublishSignal) -> Self {
        Self { run, begun, _tickets: tickets, publish_signal }
    }

    pub(super) fn id(&self) -> RunId {
        self.run.run
    }

    pub(super) fn blobs(&self) -> &[BlobPlace] {
        &self.run.blobs
    }

    pub(super) fn begun(&self) -> Instant {
        self.begun
    }

    /// Tells the tasks that write fragments that the body was published. The metadata now marks the late fragments as
    /// missing. When such a fragment is durable, its task can remove the mark.
    pub(crate) fn published(&self) {
        self.publish_signal.publish();
    }
}

/// Tells the tasks that still write fragments whether their body was published.
pub(super) struct PublishSignal(watch::Sender<bool>);

impl PublishSignal {
    pub(super) fn open() -> Self {
        Self(watch::Sender::new(false))
    }

    /// Returns a receiver that becomes `true` when the body is published, and closes if the upload is abandoned.
    pub(super) fn watch(&self) -> watch::Receiver<bool> {
        self.0.subscribe()
    }

    fn publish(&self) {
        self.0.send_replace(true);
    }
}

impl Staged {
    pub(super) fn inline(measured: Measured, bytes: Bytes) -> Self {
        Self { measured, place: Place::Inline(bytes), checksums: None, etag: None, is_appendable: false }
    }

    pub(super) fn run(measured: Measured, held: HeldRun) -> Self {
        Self { measured, place: Place::Run(Arc::new(held)), checksums: None, etag: None, is_appendable: false }
    }

    pub(super) fn sealed(self, checksums: Option<ChecksumKey>) -> Self {
        Self { checksums, ..self }
    }

    /// Makes [`Objects::put`](crate::Objects::put) publish the body with `etag`.
    pub fn with_etag(self, etag: ETag) -> Self {
        Self { etag: Some(etag), ..self }
    }

    /// Declares the body to be the beginning or the next piece of a version of the kind `Appendable`.
    pub fn appendable(self) -> Self {
        Self { is_appendable: true, ..self }
    }

    pub(crate) fn is_appendable(&self) -> bool {
        self.is_appendable
    }

    /// Returns the ETag of a version with this body.
    pub fn etag(&self) -> ETag {
        self.etag.clone().unwrap_or_else(|| self.measured.etag())
    }

    /// Copies an inline body into a buffer of its exact size. Call this before keeping many bodies: even a body of one
    /// byte may be a slice of a large read buffer or encryption buffer, and keeps that buffer alive.
    pub fn compacted(mut self) -> Self {
        if let Place::Inline(bytes) = &mut self.place {
            *bytes = Bytes::copy_from_slice(bytes);
        }
        self
    }

    /// Returns the salt from which the body's keys were derived, to be stored in a part's row. Empty if the body is not
    /// encrypted.
    pub(crate) fn salt(&self) -> Bytes {
        self.checksums.as_ref().map(|key| key.salt().to_bytes()).unwrap_or_default()
    }

    /// Returns size, digests and checksums of the body.
    pub fn measured(&self) -> &Measured {
        &self.measured
    }

    /// Returns whether the bytes are part of the publish command.
    pub fn is_inline(&self) -> bool {
        matches!(self.place, Place::Inline(_))
    }

    pub(crate) fn body(&self) -> Body {
        match &self.place {
            Place::Inline(bytes) => Body::Inline(bytes.clone()),
            Place::Run(run) => Body::Run(run.run.clone()),
        }
    }

    /// Returns the size, ETag and checksums to store in a version's row. Each call encrypts the checksums anew.
    pub(crate) fn body_facts(&self, verified: Option<&VerifiedChecksum>, entropy: &Entropy) -> BodyFacts {
        let facts = self.measured.body_facts(verified);
        self.stored_facts(BodyFacts { etag: self.etag.clone().unwrap_or(facts.etag), ..facts }, entropy)
    }

    /// Returns the size, ETag and checksums to store in a part's row. Each call encrypts the checksums anew.
    pub(crate) fn part_facts(&self, verified: Option<&VerifiedChecksum>, entropy: &Entropy) -> BodyFacts {
        self.stored_facts(self.measured.part_facts(verified), entropy)
    }

    /// Returns `facts` with sealed checksums; `None` if the body is not encrypted.
    pub(crate) fn sealed_facts(&self, facts: &BodyFacts, entropy: &Entropy) -> Option<BodyFacts> {
        self.checksums.as_ref().map(|key| sealed(facts.clone(), key, entropy))
    }

    pub(crate) fn stored_length(&self) -> u64 {
        match &self.place {
            Place::Inline(bytes) => bytes.len() as u64,
            Place::Run(held) => held.run.length(),
        }
    }

    fn stored_facts(&self, facts: BodyFacts, entropy: &Entropy) -> BodyFacts {
        match &self.checksums {
            Some(key) => sealed(facts, key, entropy),
            None => facts,
        }
    }

    /// Returns the run, which the publisher must hold until the shard replies. `None` if the bytes are part of the
    /// command.
    pub(crate) fn held(&self) -> Option<Arc<HeldRun>> {
        match &self.place {
            Place::Inline(_) => None,
            Place::Run(run) => Some(Arc::clone(run)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Body, Bytes, Staged};
    use crate::stage::measure;

    #[test]
    fn a_compacted_body_releases_the_buffer_in_which_it_arrived() {
        let buffer = Bytes::from(b"abc".to_vec());
        let staged = Staged::inline(measure(b"b"), buffer.slice(1..2)).compacted();
        assert!(buffer.is_unique());
        assert!(matches!(staged.body(), Body::Inline(bytes) if bytes == "b"));
    }
}
