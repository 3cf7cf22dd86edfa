//! Tells `PayloadDecoder` how to decode and verify a body. The plan is made before the body's first byte arrives.

use cairn_types::s3::ChecksumAlgorithm;
use http::HeaderMap;

use super::PayloadMode;
use crate::auth::ChunkChain;
use crate::checksum::BodyChecksum;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::PUT_BYTES_MAX;

/// How a body is verified, its declared length, and the checksum to compute.
pub struct PayloadPlan {
    pub(super) proof: BodyProof,
    pub(super) len: Option<u64>,
    pub(super) checksum: ChecksumPlan,
}

/// Which checksum to compute over the body, and where its expected value comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ChecksumPlan {
    Nothing,
    /// The client sends no checksum. The server computes one with this algorithm, to store with the data.
    Compute(ChecksumAlgorithm),
    /// The client sends a checksum, in a header or in a trailer after the body. The server verifies it.
    Sent(BodyChecksum),
}

impl PayloadPlan {
    /// Reads the declared length from the headers. `sent` is the checksum that the client sends or announces. If there
    /// is none, the decoder computes a checksum with `fallback_algorithm`.
    ///
    /// # Errors
    ///
    /// `MissingContentLength` for chunks without `x-amz-decoded-content-length`; `InvalidArgument` for a length that is
    /// not a number; `EntityTooLarge`; `MalformedTrailerError` if `proof` expects a trailer but `sent` announces none,
    /// or the other way round.
    pub fn new(
        proof: BodyProof,
        headers: &HeaderMap,
        sent: Option<BodyChecksum>,
        fallback_algorithm: Option<ChecksumAlgorithm>,
    ) -> Result<Self, S3Error> {
        let announced = matches!(sent, Some(BodyChecksum::Trailer(_)));
        if announced != proof.has_trailer() {
            return Err(S3Error::new(S3ErrorCode::MalformedTrailerError).element("Header", "x-amz-trailer"));
        }
        let checksum = match (sent, fallback_algorithm) {
            (Some(sent), _) => ChecksumPlan::Sent(sent),
            (None, Some(algorithm)) => ChecksumPlan::Compute(algorithm),
            (None, None) => ChecksumPlan::Nothing,
        };
        let len = Self::len_of(&proof, headers)?;
        Ok(Self { proof, len, checksum })
    }

    /// Returns the [length](Self::len) that a plan for this request would have.
    pub fn len_of(proof: &BodyProof, headers: &HeaderMap) -> Result<Option<u64>, S3Error> {
        if proof.is_chunked() { decoded_len(headers).map(Some) } else { declared_len(headers, "content-length") }
    }

    /// Returns the length of the payload (the body without chunk headers and trailers), if the request declares it.
    pub fn len(&self) -> Option<u64> {
        self.len
    }

    /// Returns whether the body is known to be empty.
    pub fn is_empty(&self) -> bool {
        self.len == Some(0)
    }

    /// Returns the algorithm of the checksum that [`PayloadSummary`](super::PayloadSummary) will contain.
    pub fn checksum_algorithm(&self) -> Option<ChecksumAlgorithm> {
        match self.checksum {
            ChecksumPlan::Nothing => None,
            ChecksumPlan::Compute(algorithm) => Some(algorithm),
            ChecksumPlan::Sent(sent) => Some(sent.algorithm()),
        }
    }
}

fn decoded_len(headers: &HeaderMap) -> Result<u64, S3Error> {
    declared_len(headers, "x-amz-decoded-content-length")?.ok_or_else(|| {
        S3Error::new(S3ErrorCode::MissingContentLength).element("Header", "x-amz-decoded-content-length")
    })
}

fn declared_len(headers: &HeaderMap, name: &'static str) -> Result<Option<u64>, S3Error> {
    let mut values = headers.get_all(name).iter();
    let Some(value) = values.next() else { return Ok(None) };
    let text = value.to_str().unwrap_or_default().trim();
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number || values.next().is_some() {
        return Err(S3Error::invalid_argument(name, text, format!("Invalid value for {name}")));
    }
    // A number that overflows `u64` is treated as `u64::MAX`, so it fails the limit check below.
    let len = text.parse().unwrap_or(u64::MAX);
    if len > PUT_BYTES_MAX { Err(too_large(len)) } else { Ok(Some(len)) }
}

pub(super) fn too_large(len: u64) -> S3Error {
    S3Error::new(S3ErrorCode::EntityTooLarge)
        .element("ProposedSize", len.to_string())
        .element("MaxSizeAllowed", PUT_BYTES_MAX.to_string())
}

/// How a body is framed and verified: a [`PayloadMode`] together with the hash or the signing key that this mode needs.
pub enum BodyProof {
    /// A plain body that the signature does not cover.
    None,
    /// A plain body with this hash, which the request's signature covers.
    Sha256([u8; 32]),
    /// Signed chunks.
    SignedChunks(ChunkChain),
    /// Signed chunks and signed trailers.
    SignedChunksWithTrailer(ChunkChain),
    /// Unsigned chunks. Only the checksum in the trailer protects them.
    UnsignedChunksWithTrailer,
}

impl BodyProof {
    /// Builds the `BodyProof` for a request that is not signed with SigV4 (Signature Version 4), and so has no signing
    /// key. Returns `None` if `mode` has signed chunks, because they cannot be verified without that key.
    pub(crate) fn without_key(mode: PayloadMode) -> Option<Self> {
        match mode {
            PayloadMode::Unsigned => Some(Self::None),
            PayloadMode::Signed(hash) => Some(Self::Sha256(hash)),
            PayloadMode::StreamingUnsignedTrailer => Some(Self::UnsignedChunksWithTrailer),
            PayloadMode::StreamingSigned | PayloadMode::StreamingSignedTrailer => None,
        }
    }

    /// Builds the `BodyProof` for a request that was signed with SigV4. `chain` computes the expected signature of each
    /// chunk, and is used only if the chunks are signed.
    pub(crate) fn with_chain(mode: PayloadMode, chain: ChunkChain) -> Self {
        match mode {
            PayloadMode::Unsigned => Self::None,
            PayloadMode::Signed(hash) => Self::Sha256(hash),
            PayloadMode::StreamingSigned => Self::SignedChunks(chain),
            PayloadMode::StreamingSignedTrailer => Self::SignedChunksWithTrailer(chain),
            PayloadMode::StreamingUnsignedTrailer => Self::UnsignedChunksWithTrailer,
        }
    }

    pub fn is_chunked(&self) -> bool {
        match self {
            Self::None | Self::Sha256(_) => false,
            Self::SignedChunks(_) | Self::SignedChunksWithTrailer(_) | Self::UnsignedChunksWithTrailer => true,
        }
    }

    pub fn has_trailer(&self) -> bool {
        match self {
            Self::None | Self::Sha256(_) | Self::SignedChunks(_) => false,
            Self::SignedChunksWithTrailer(_) | Self::UnsignedChunksWithTrailer => true,
        }
    }
}
