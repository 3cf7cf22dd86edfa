//! The chain of signatures in a body of signed chunks.

use super::SigningKey;
use super::scope::Scope;
use crate::lower_hex::lower_hex;

/// SHA-256 of the empty string. A chunk's signature covers the hash of the chunk's own headers, and in S3 a chunk never
/// has any.
const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// Signs the chunks of one body. Each signature covers the previous one, and the first covers the signature of the
/// request, so a chunk cannot be moved, repeated or left out.
pub struct ChunkChain {
    key: SigningKey,
    date: String,
    scope: Scope,
    previous: String,
}

impl ChunkChain {
    pub(super) fn new(key: SigningKey, date: String, scope: Scope, seed: String) -> Self {
        Self { key, date, scope, previous: seed }
    }

    /// Returns the signature of the most recent chunk. Before any chunk is signed, returns the request's signature.
    pub fn last_signature(&self) -> &str {
        &self.previous
    }

    /// Signs the next chunk, given the hash of its bytes.
    pub fn sign_chunk(&mut self, data_sha256: &[u8; 32]) -> &str {
        let data = lower_hex(data_sha256);
        self.advance("AWS4-HMAC-SHA256-PAYLOAD", &[EMPTY_SHA256, &data])
    }

    /// Signs the trailers (headers that follow the last chunk), given the hash of their `name:value` lines.
    pub fn sign_trailer(&mut self, lines_sha256: &[u8; 32]) -> &str {
        let lines = lower_hex(lines_sha256);
        self.advance("AWS4-HMAC-SHA256-TRAILER", &[&lines])
    }

    fn advance(&mut self, kind: &str, hashes: &[&str]) -> &str {
        let mut text = [kind, &self.date, self.scope.as_str(), &self.previous].join("\n");
        for hash in hashes {
            text.push('\n');
            text.push_str(hash);
        }
        self.previous = self.key.sign(text.as_bytes());
        &self.previous
    }
}
