//! The body of PUT requests: created once, hashed once, sent many times.

use bytes::Bytes;
use cairn_s3::checksum::ChecksumHasher;
use cairn_types::s3::ChecksumAlgorithm;
use clap::ValueEnum;
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::limits::{CHUNK_BYTES, UNSIGNED_CHUNK_BYTES};
use crate::pieces::Pieces;
use crate::random::Random;
use crate::signature::{EMPTY_SHA256, Header, Signer};
use crate::size::ByteSize;

/// The way in which the body of a PUT is signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub(crate) enum PayloadSigning {
    /// The signature does not cover the body (`UNSIGNED-PAYLOAD`).
    Unsigned,
    /// The head has one SHA-256 of the whole body.
    Signed,
    /// The body is sent in signed chunks of 64 KiB (`STREAMING-AWS4-HMAC-SHA256-PAYLOAD`), as MinIO's clients do without
    /// TLS.
    Chunked,
    /// The head has a SHA-256 and a CRC32 of the whole body, as from boto3 and the AWS CLI without TLS.
    SignedCrc32,
    /// The body is sent in unsigned chunks of 1 MiB with a CRC32 after them (`STREAMING-UNSIGNED-PAYLOAD-TRAILER`), as
    /// boto3 and the AWS CLI do with TLS.
    TrailingCrc32,
}

/// A body, with the hashes that its signature needs.
#[derive(Debug, Clone)]
pub(crate) struct LoadPayload {
    bytes: Bytes,
    mode: PayloadSigning,
    sha256: String,
    chunk_sha256: Vec<String>,
    crc32: String,
}

impl LoadPayload {
    /// Creates a body of `size` bytes that cannot be compressed.
    pub(crate) fn new(size: ByteSize, mode: PayloadSigning) -> Self {
        let len = usize::try_from(size.0).expect("a size that fits into memory fits into usize");
        let bytes = Bytes::from(Random::new(size.0).bytes(len));
        let sha256 = hex::encode(Sha256::digest(&bytes));
        let chunk_sha256 = bytes.chunks(CHUNK_BYTES).map(|chunk| hex::encode(Sha256::digest(chunk))).collect();
        let crc32 = ChecksumHasher::of(ChecksumAlgorithm::Crc32, &bytes).to_base64();
        Self { bytes, mode, sha256, chunk_sha256, crc32 }
    }

    /// Returns the length of the object in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Returns the value of the header `x-amz-content-sha256`.
    pub(crate) fn content_sha256(&self) -> &str {
        match self.mode {
            PayloadSigning::Unsigned => "UNSIGNED-PAYLOAD",
            PayloadSigning::Signed | PayloadSigning::SignedCrc32 => &self.sha256,
            PayloadSigning::Chunked => "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
            PayloadSigning::TrailingCrc32 => "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
        }
    }

    /// Returns the headers that carry or announce the body's checksum.
    pub(crate) fn checksum_headers(&self) -> Vec<Header<'_>> {
        let algorithm = ("x-amz-sdk-checksum-algorithm", "CRC32");
        match self.mode {
            PayloadSigning::Unsigned | PayloadSigning::Signed | PayloadSigning::Chunked => Vec::new(),
            PayloadSigning::SignedCrc32 => vec![algorithm, (CRC32_HEADER, &self.crc32)],
            PayloadSigning::TrailingCrc32 => vec![algorithm, ("x-amz-trailer", CRC32_HEADER)],
        }
    }

    /// Returns the object's length without chunk headers, or `None` if the body is not sent in chunks.
    pub(crate) fn decoded_length(&self) -> Option<u64> {
        matches!(self.mode, PayloadSigning::Chunked | PayloadSigning::TrailingCrc32).then(|| self.len())
    }

    /// Returns the length of the request's body in bytes.
    pub(crate) fn wire_length(&self) -> u64 {
        match self.mode {
            PayloadSigning::Unsigned | PayloadSigning::Signed | PayloadSigning::SignedCrc32 => self.len(),
            PayloadSigning::Chunked => {
                let framed = |len: usize| format!("{len:x}").len() + CHUNK_FRAME_BYTES + len;
                let chunks: usize = self.bytes.chunks(CHUNK_BYTES).map(|chunk| framed(chunk.len())).sum();
                (chunks + framed(0)) as u64
            }
            PayloadSigning::TrailingCrc32 => self.unsigned_chunks().map(|piece| piece.len() as u64).sum(),
        }
    }

    /// Adds the body to a request. In a chunked body, the signature of each chunk is computed from the signature before
    /// it. For the first chunk, that is `seed`: the signature of the request's headers.
    pub(crate) fn push_to(&self, request: &mut Pieces, signer: &Signer, seed: String) {
        match self.mode {
            PayloadSigning::Unsigned | PayloadSigning::Signed | PayloadSigning::SignedCrc32 => {
                request.push(self.bytes.clone());
            }
            PayloadSigning::Chunked => self.push_signed_chunks(request, signer, seed),
            PayloadSigning::TrailingCrc32 => self.unsigned_chunks().for_each(|piece| request.push(piece)),
        }
    }

    /// Returns the pieces of a body in unsigned chunks, and its trailer.
    fn unsigned_chunks(&self) -> impl Iterator<Item = Bytes> {
        let framed = |chunk: &[u8]| {
            [Bytes::from(format!("{:x}\r\n", chunk.len())), self.bytes.slice_ref(chunk), Bytes::from_static(b"\r\n")]
        };
        let end = Bytes::from(format!("0\r\n{CRC32_HEADER}:{}\r\n\r\n", self.crc32));
        self.bytes.chunks(UNSIGNED_CHUNK_BYTES).flat_map(framed).chain([end])
    }

    fn push_signed_chunks(&self, request: &mut Pieces, signer: &Signer, seed: String) {
        let mut previous = seed;
        for (number, sha256) in self.chunk_sha256.iter().enumerate() {
            let start = number * CHUNK_BYTES;
            let end = self.bytes.len().min(start + CHUNK_BYTES);
            previous = signer.sign_chunk(&previous, sha256);
            request.push(frame(end - start, &previous));
            request.push(self.bytes.slice(start..end));
            request.push(Bytes::from_static(b"\r\n"));
        }
        let last = signer.sign_chunk(&previous, EMPTY_SHA256);
        request.push(frame(0, &last));
        request.push(Bytes::from_static(b"\r\n"));
    }
}

const CRC32_HEADER: &str = "x-amz-checksum-crc32";

/// Framing bytes per chunk, excluding the length field: `;chunk-signature=`, 64 hex digits and two CRLFs.
const CHUNK_FRAME_BYTES: usize = ";chunk-signature=".len() + 64 + 2 + 2;

fn frame(len: usize, signature: &str) -> Bytes {
    Bytes::from(format!("{len:x};chunk-signature={signature}\r\n"))
}

#[cfg(test)]
mod tests {
    use bytes::Buf;
    use cairn_s3::auth::SecretKey;

    use super::*;
    use crate::target::BenchTarget;

    fn signer() -> Signer {
        Signer::new(&BenchTarget {
            endpoint: "http://localhost:1".parse().unwrap(),
            bucket: "b".to_owned(),
            region: "us-east-1".to_owned(),
            access_key: "a".to_owned(),
            secret_key: SecretKey::new("s".to_owned()),
            session_token: None,
        })
    }

    #[test]
    fn the_wire_length_is_the_number_of_bytes_sent() {
        for &mode in PayloadSigning::value_variants() {
            for size in [0, 1, 4_096, 65_536, 65_537, (1 << 20) + 1] {
                let payload = LoadPayload::new(ByteSize(size), mode);
                let mut pieces = Pieces::default();
                payload.push_to(&mut pieces, &signer(), "0".repeat(64));
                assert_eq!(pieces.remaining() as u64, payload.wire_length(), "{mode:?} {size}");
            }
        }
    }
}
