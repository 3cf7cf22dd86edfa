//! How to decode and verify the body of an authenticated request.

use super::PayloadMode;
use crate::auth::ChunkChain;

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
    /// Builds the `BodyProof` for a request without a SigV4 signing key. Returns `None` if `mode` has signed chunks,
    /// because they cannot be verified without that key.
    pub(crate) fn without_key(mode: PayloadMode) -> Option<Self> {
        match mode {
            PayloadMode::Unsigned => Some(Self::None),
            PayloadMode::Signed(hash) => Some(Self::Sha256(hash)),
            PayloadMode::StreamingUnsignedTrailer => Some(Self::UnsignedChunksWithTrailer),
            PayloadMode::StreamingSigned | PayloadMode::StreamingSignedTrailer => None,
        }
    }

    /// Builds the proof for a request that was signed with version 4.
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
