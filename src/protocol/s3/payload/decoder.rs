//! Decodes the body of a request, and counts and hashes its payload. The payload is the data itself, without the
//! framing (chunk headers and trailers) of an `aws-chunked` body.

use bytes::Bytes;
use cairn_types::s3::ChecksumAlgorithm;

use super::chunked::{ChunkedDecoder, ChunkedEnd};
use super::plan::{ChecksumPlan, too_large};
use super::{BodyProof, PayloadPlan};
use crate::auth::equal_in_constant_time;
use crate::checksum::{BodyChecksum, BodySha256, ChecksumHasher, ChecksumValue};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::PUT_BYTES_MAX;

/// Turns the bytes of a body, as they arrive, into payload without framing.
///
/// # Invariants
///
/// The payload can be trusted only after [`PayloadDecoder::finish`] succeeds. After an error every further call returns
/// the same error. The decoder never outputs more payload than the declared length.
pub struct PayloadDecoder {
    framing: Framing,
    tally: Tally,
    checksum: ChecksumPlan,
    failed: Option<S3Error>,
}

enum Framing {
    Plain { sha256: Option<[u8; 32]>, len: Option<u64> },
    Chunked(Box<ChunkedDecoder>),
}

/// Facts about a body that was complete and correct.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PayloadSummary {
    /// Length of the payload in bytes, without framing.
    pub len: u64,
    /// The checksum to store: the verified checksum from the client or, if the client sent none, one computed by the
    /// server.
    pub checksum: Option<ChecksumValue>,
}

impl PayloadDecoder {
    pub fn new(plan: PayloadPlan) -> Self {
        let whole_sha256 = matches!(plan.proof, BodyProof::Sha256(_));
        // The length of a chunked body is always known: `PayloadPlan::new` refuses a chunked body that does not declare
        // its length.
        let chunk_len = plan.len.unwrap_or_default();
        let framing = match plan.proof {
            BodyProof::None => Framing::Plain { sha256: None, len: plan.len },
            BodyProof::Sha256(hash) => Framing::Plain { sha256: Some(hash), len: plan.len },
            BodyProof::SignedChunks(chain) => Framing::chunked(Some(chain), false, chunk_len),
            BodyProof::SignedChunksWithTrailer(chain) => Framing::chunked(Some(chain), true, chunk_len),
            BodyProof::UnsignedChunksWithTrailer => Framing::chunked(None, true, chunk_len),
        };
        Self { framing, tally: Tally::new(whole_sha256, plan.checksum), checksum: plan.checksum, failed: None }
    }

    /// Decodes the next bytes of the body. Appends their payload to `out` without copying it.
    ///
    /// # Errors
    ///
    /// `SignatureDoesNotMatch` for a chunk; `InvalidRequest` for broken framing; `InvalidChunkSizeError`;
    /// `IncompleteBody` for more bytes than declared; `MalformedTrailerError`; `EntityTooLarge`.
    pub fn push(&mut self, input: Bytes, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let pushed = match &mut self.framing {
            Framing::Plain { len, .. } => push_plain(input, *len, &mut self.tally, out),
            Framing::Chunked(decoder) => decoder.push(input, &mut self.tally, out),
        };
        pushed.inspect_err(|error| self.failed = Some(error.clone()))
    }

    /// Ends the body, and checks its length, hash, signatures and checksum.
    ///
    /// # Errors
    ///
    /// `IncompleteBody` if the body is truncated or differs from the declared length. `XAmzContentSHA256Mismatch` for a
    /// wrong hash and `BadDigest` for a wrong checksum. `MalformedTrailerError`, `SignatureDoesNotMatch` or
    /// `InvalidRequest` for invalid trailers.
    pub fn finish(self) -> Result<PayloadSummary, S3Error> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        let len = self.tally.len;
        match self.framing {
            Framing::Plain { sha256, len: declared } => {
                if declared.is_some_and(|declared| declared != len) {
                    return Err(S3Error::new(S3ErrorCode::IncompleteBody));
                }
                finish_plain(self.tally, self.checksum, sha256)
            }
            Framing::Chunked(decoder) => {
                let end = decoder.finish(&self.tally)?;
                finish_chunked(self.tally, self.checksum, end)
            }
        }
    }
}

impl Framing {
    fn chunked(chain: Option<crate::auth::ChunkChain>, has_trailer: bool, len: u64) -> Self {
        Self::Chunked(Box::new(ChunkedDecoder::new(chain, has_trailer, len)))
    }
}

fn push_plain(input: Bytes, len: Option<u64>, tally: &mut Tally, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
    let total = tally.len.saturating_add(input.len() as u64);
    if len.is_some_and(|len| total > len) {
        return Err(S3Error::new(S3ErrorCode::IncompleteBody));
    }
    if total > PUT_BYTES_MAX {
        return Err(too_large(total));
    }
    tally.update(&input);
    if !input.is_empty() {
        out.push(input);
    }
    Ok(())
}

fn finish_plain(tally: Tally, plan: ChecksumPlan, proof: Option<[u8; 32]>) -> Result<PayloadSummary, S3Error> {
    let len = tally.len;
    let digests = tally.finish();
    if let (Some(claimed), Some(computed)) = (proof, digests.sha256)
        && !equal_in_constant_time(&claimed, &computed)
    {
        return Err(S3Error::new(S3ErrorCode::XAmzContentSHA256Mismatch)
            .element("ClientComputedContentSHA256", hex::encode(claimed))
            .element("S3ComputedContentSHA256", hex::encode(computed)));
    }
    if let (ChecksumPlan::Sent(BodyChecksum::Header(sent)), Some(computed)) = (plan, &digests.checksum) {
        computed.verify(&sent)?;
    }
    Ok(PayloadSummary { len, checksum: digests.checksum })
}

fn finish_chunked(tally: Tally, plan: ChecksumPlan, mut end: ChunkedEnd) -> Result<PayloadSummary, S3Error> {
    let len = tally.len;
    let computed = tally.finish().checksum;
    let sent = match (plan, end.trailers) {
        (ChecksumPlan::Sent(BodyChecksum::Header(sent)), None) => Some(sent),
        (ChecksumPlan::Sent(BodyChecksum::Trailer(algorithm)), Some(trailers)) => {
            Some(trailers.finish(algorithm, end.chain.as_mut())?)
        }
        (ChecksumPlan::Nothing | ChecksumPlan::Compute(_), None) => None,
        // This should be unreachable: `PayloadPlan::new` has checked that `x-amz-trailer` and the kind of body
        // (`BodyProof`) agree on whether there is a trailer. Fail rather than accept an unverified body.
        (_, _) => return Err(S3Error::new(S3ErrorCode::MalformedTrailerError)),
    };
    if let (Some(sent), Some(computed)) = (sent, &computed) {
        computed.verify(&sent)?;
    }
    Ok(PayloadSummary { len, checksum: computed })
}

/// The length and the digests of the payload so far. If both the signature and the checksum need the body's SHA-256, it
/// is computed only once.
pub(super) struct Tally {
    pub(super) len: u64,
    /// Computes the SHA-256 of the whole body, if the request's signature covers that hash.
    proof: Option<BodySha256>,
    checksum: Option<ChecksumHasher>,
    /// Whether the result of `proof` also serves as the checksum. `checksum` is then `None`.
    proof_is_checksum: bool,
}

/// The digests of the whole payload.
pub(super) struct PayloadDigests {
    pub(super) sha256: Option<[u8; 32]>,
    pub(super) checksum: Option<ChecksumValue>,
}

impl Tally {
    /// Creates the hashers that a body needs. Set `whole_sha256` if the request's signature covers the SHA-256 of the
    /// whole body.
    pub(super) fn new(whole_sha256: bool, plan: ChecksumPlan) -> Self {
        let algorithm = match plan {
            ChecksumPlan::Nothing => None,
            ChecksumPlan::Compute(algorithm) => Some(algorithm),
            ChecksumPlan::Sent(sent) => Some(sent.algorithm()),
        };
        let proof_is_checksum = whole_sha256 && algorithm == Some(ChecksumAlgorithm::Sha256);
        Self {
            len: 0,
            proof: whole_sha256.then(BodySha256::new),
            checksum: algorithm.filter(|_| !proof_is_checksum).map(ChecksumHasher::new),
            proof_is_checksum,
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.len += bytes.len() as u64;
        if let Some(hasher) = &mut self.proof {
            hasher.update(bytes);
        }
        if let Some(hasher) = &mut self.checksum {
            hasher.update(bytes);
        }
    }

    pub(super) fn finish(self) -> PayloadDigests {
        let sha256: Option<[u8; 32]> = self.proof.map(|hasher| hasher.finish());
        let own = self.checksum.map(ChecksumHasher::finish);
        let shared = sha256.filter(|_| self.proof_is_checksum);
        let shared = shared.and_then(|hash| ChecksumValue::from_bytes(ChecksumAlgorithm::Sha256, &hash));
        PayloadDigests { sha256, checksum: own.or(shared) }
    }
}
