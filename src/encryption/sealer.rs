//! Encrypts a body.

use bytes::Bytes;

use crate::body_cipher::{BodyCipher, SegmentPlace};
use crate::lengths::SEGMENT_BYTES;

/// Encrypts a body that arrives in pieces. The last segment is encrypted with a special nonce. So a full segment is
/// encrypted only when more bytes arrive or the body ends: only then is it known whether the segment is the last one.
pub struct Sealer {
    cipher: BodyCipher,
    number: u64,
    /// The plain bytes of the current segment, with spare capacity for its authentication tags.
    segment: Vec<u8>,
}

impl Sealer {
    pub fn new(cipher: BodyCipher) -> Self {
        Self { cipher, number: 0, segment: Vec::new() }
    }

    pub fn cipher(&self) -> &BodyCipher {
        &self.cipher
    }

    /// Takes the next bytes, and appends encrypted segments to `sealed`.
    pub fn push(&mut self, mut piece: &[u8], sealed: &mut impl Extend<Bytes>) {
        while !piece.is_empty() {
            if self.segment.len() as u64 == SEGMENT_BYTES {
                sealed.extend([self.take(false)]);
            }
            if self.segment.capacity() == 0 {
                self.segment.reserve_exact(self.cipher.lengths().segment() as usize);
            }
            let room = SEGMENT_BYTES as usize - self.segment.len();
            let (now, later) = piece.split_at(room.min(piece.len()));
            self.segment.extend_from_slice(now);
            piece = later;
        }
    }

    /// Ends the body and returns its last segment, or `None` if the body is empty.
    pub fn finish(&mut self) -> Option<Bytes> {
        (!self.segment.is_empty()).then(|| self.take(true))
    }

    fn take(&mut self, is_last: bool) -> Bytes {
        let mut segment = std::mem::take(&mut self.segment);
        self.cipher.seal(SegmentPlace { number: self.number, is_last }, &mut segment);
        self.number += 1;
        segment.into()
    }
}
