//! Decodes request bodies and verifies their signatures and checksums. Does no I/O.
//!
//! # Invariants
//!
//! Each kind of invalid body gets its specific error code (invariant X1 in `docs/internals/invariants.md`). No input
//! makes the decoder panic or buffer more than one chunk header or one set of trailers (X2). The result does not depend
//! on how the body is split across `push` calls. Payload is passed on without copying, and each hash algorithm reads
//! each byte only once.
//!
//! **The signature of a chunk can be checked only after its last byte, and the hash of a body only at its end. Bytes
//! that were already passed on may therefore turn out wrong. The caller must not make them visible before
//! [`PayloadDecoder::finish`] has succeeded.**
//!
//! # Limits
//!
//! [`crate::limits`] sets the maximum sizes of a body, a chunk header and the trailers, and the minimum size of a
//! chunk.
//!
//! # Not here
//!
//! MD5 for ETag and `Content-MD5` ([`crate::checksum::Md5`] and [`crate::checksum::ContentMd5`]). The crate
//! `cairn-objects` computes MD5 separately while it stores the body, because MD5 costs more than all the work in this
//! module.

mod chunked;
mod decoder;
mod mode;
mod plan;
mod trailers;

#[cfg(test)]
mod tests;

pub use decoder::{PayloadDecoder, PayloadSummary};
pub use mode::PayloadMode;
pub use plan::{BodyProof, PayloadPlan};
