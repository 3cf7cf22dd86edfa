//! Frames a body that is sent in chunks: each chunk gets a header line with its length and, optionally, a signature.

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::auth::ChunkChain;

/// Encodes a body in the `aws-chunked` format. The chunks are signed if a `ChunkChain` is given.
pub struct ChunkFramer {
    chain: Option<ChunkChain>,
}

/// Length of a chunk's signature field: `;chunk-signature=` and 64 hexadecimal digits.
const SIGNATURE_BYTES: u64 = 17 + 64;

impl ChunkFramer {
    /// Begins a body. Signed chunks need the chain that `Signer::sign_headers` returned for the request.
    pub fn new(chain: Option<ChunkChain>) -> Self {
        Self { chain }
    }

    /// Frames one chunk as header line, data and line end. `data` must not be empty, because an empty chunk ends the
    /// body. Only the last chunk may be smaller than [`crate::limits::CHUNK_BYTES_MIN`].
    pub fn chunk(&mut self, data: Bytes) -> [Bytes; 3] {
        [Bytes::from(self.header(&data)), data, Bytes::from_static(b"\r\n")]
    }

    /// Returns the end of the body. `trailer` is the name and value of a header that follows the last chunk. The
    /// request must have announced the trailer's name in `x-amz-trailer`.
    pub fn finish(mut self, trailer: Option<(&str, &str)>) -> Bytes {
        let mut out = self.header(b"");
        if let Some((name, value)) = trailer {
            out.push_str(&format!("{name}:{value}\r\n"));
            if let Some(chain) = &mut self.chain {
                let hash = Sha256::digest(format!("{name}:{value}\n").as_bytes()).into();
                out.push_str(&format!("x-amz-trailer-signature:{}\r\n", chain.sign_trailer(&hash)));
            }
        }
        out.push_str("\r\n");
        Bytes::from(out)
    }

    /// Returns the length of a framed body without its trailer lines, for `Content-Length`.
    pub fn framed_len(&self, payload_bytes: u64, chunk_bytes: u64) -> u64 {
        let (whole, rest) = (payload_bytes / chunk_bytes.max(1), payload_bytes % chunk_bytes.max(1));
        let signature = if self.chain.is_some() { SIGNATURE_BYTES } else { 0 };
        // Each `+ 2` is a line end, `\r\n`.
        let line = |size: u64| hex_digits(size) + signature + 2;
        let rest_len = if rest > 0 { line(rest) + rest + 2 } else { 0 };
        whole * (line(chunk_bytes) + chunk_bytes + 2) + rest_len + line(0) + 2
    }

    fn header(&mut self, data: &[u8]) -> String {
        match &mut self.chain {
            Some(chain) => {
                let signature = chain.sign_chunk(&Sha256::digest(data).into());
                format!("{:x};chunk-signature={signature}\r\n", data.len())
            }
            None => format!("{:x}\r\n", data.len()),
        }
    }
}

fn hex_digits(number: u64) -> u64 {
    u64::from(64 - number.leading_zeros()).div_ceil(4).max(1)
}
