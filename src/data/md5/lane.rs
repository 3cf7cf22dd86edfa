//! The MD5 of one body. It is called a *lane* because it takes one element of each vector when several bodies are
//! hashed together with vector instructions.

use crate::block::{BLOCK_BYTES, INITIAL_STATE, compress, message};

/// Size of the length field at the end of MD5's padding.
const LENGTH_BYTES: usize = 8;

/// Computes an MD5 over bytes that arrive in pieces. Its blocks can be hashed together with those of other bodies
/// ([`update_all`](crate::update_all)).
#[derive(Clone)]
pub struct Md5Lane {
    pub(crate) state: [u32; 4],
    /// The bytes after the last complete block.
    tail: [u8; BLOCK_BYTES],
    tail_len: usize,
    /// Number of bytes in all complete blocks.
    pub(crate) hashed: u64,
}

impl Default for Md5Lane {
    fn default() -> Self {
        Self { state: INITIAL_STATE, tail: [0; BLOCK_BYTES], tail_len: 0, hashed: 0 }
    }
}

impl Md5Lane {
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the state, so that another process can continue. `None` unless the bytes fill whole blocks of 64.
    pub fn suspend(&self) -> Option<[u8; 16]> {
        (self.tail_len == 0).then(|| std::array::from_fn(|at| self.state[at / 4].to_le_bytes()[at % 4]))
    }

    /// Continues an MD5 that was suspended after `hashed` bytes.
    pub fn resume(state: [u8; 16], hashed: u64) -> Self {
        let words = state.as_chunks::<4>().0;
        Self { state: std::array::from_fn(|at| u32::from_le_bytes(words[at])), hashed, ..Self::default() }
    }

    /// Adds bytes to this MD5, without hashing other bodies at the same time.
    pub fn update(&mut self, bytes: &[u8]) {
        let bytes = self.fill_tail(bytes);
        let whole = bytes.len() - bytes.len() % BLOCK_BYTES;
        self.take_blocks(&bytes[..whole]);
        self.keep_tail(&bytes[whole..]);
    }

    /// Returns the digest of all bytes that were added.
    pub fn finish(mut self) -> [u8; 16] {
        let bits = self.hashed.wrapping_add(self.tail_len as u64).wrapping_mul(8);
        let mut end = [0; 2 * BLOCK_BYTES];
        end[..self.tail_len].copy_from_slice(&self.tail[..self.tail_len]);
        end[self.tail_len] = 0x80;
        let len = if self.tail_len < BLOCK_BYTES - LENGTH_BYTES { BLOCK_BYTES } else { 2 * BLOCK_BYTES };
        end[len - LENGTH_BYTES..len].copy_from_slice(&bits.to_le_bytes());
        self.take_blocks(&end[..len]);
        let mut digest = [0; 16];
        for (bytes, word) in digest.as_chunks_mut::<4>().0.iter_mut().zip(self.state) {
            *bytes = word.to_le_bytes();
        }
        digest
    }

    /// Fills up the partial block in `tail`, if there is one, and hashes it once it is complete. Returns the unused
    /// rest of `bytes`.
    pub(crate) fn fill_tail<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        if self.tail_len == 0 {
            return bytes;
        }
        let taken = bytes.len().min(BLOCK_BYTES - self.tail_len);
        self.keep_tail(&bytes[..taken]);
        if self.tail_len == BLOCK_BYTES {
            let block = self.tail;
            self.take_blocks(&block);
            self.tail_len = 0;
        }
        &bytes[taken..]
    }

    /// Appends the beginning of a block to `tail`.
    pub(crate) fn keep_tail(&mut self, bytes: &[u8]) {
        self.tail[self.tail_len..self.tail_len + bytes.len()].copy_from_slice(bytes);
        self.tail_len += bytes.len();
    }

    fn take_blocks(&mut self, bytes: &[u8]) {
        let mut state = self.state.map(|word| [word]);
        compress(&mut state, bytes.len() / BLOCK_BYTES, |at| message(&[bytes], at));
        self.state = state.map(|[word]| word);
        self.hashed += bytes.len() as u64;
    }
}
