//! A body is encrypted in pieces of 64 KiB, called *segments*. This module computes their lengths and positions.

use std::ops::Range;

use crate::derive::KEY_BYTES;

/// Plaintext bytes in one segment. The last segment may have fewer, but is never empty.
pub const SEGMENT_BYTES: u64 = 64 * 1024;

/// Length of the authentication tag that each layer adds to a segment.
pub(crate) const TAG_BYTES: usize = 16;

/// Number of times that a body is encrypted. S3's dual-layer encryption (DSSE-KMS) uses two layers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Layers {
    One,
    /// Each layer has an independent key.
    Two,
}

impl Layers {
    fn count(self) -> u64 {
        match self {
            Self::One => 1,
            Self::Two => 2,
        }
    }

    /// Returns the total length of an object's data keys in bytes. There is one random key for each layer.
    pub fn secret_bytes(self) -> usize {
        self.count() as usize * KEY_BYTES
    }
}

/// Converts between the plain and the stored length of a body, for a given number of encryption layers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentLengths {
    overhead: u64,
}

impl SegmentLengths {
    pub fn of(layers: Layers) -> Self {
        Self { overhead: layers.count() * TAG_BYTES as u64 }
    }

    /// Returns the number of bytes that encryption adds to a segment.
    pub fn overhead(self) -> u64 {
        self.overhead
    }

    /// Returns the stored length of a full segment.
    pub fn segment(self) -> u64 {
        SEGMENT_BYTES + self.overhead
    }

    /// Returns the stored length of a body that has `plain` bytes before encryption.
    pub fn sealed(self, plain: u64) -> u64 {
        plain + plain.div_ceil(SEGMENT_BYTES) * self.overhead
    }

    /// Returns the plaintext length for the stored length `sealed`, or `None` if encryption cannot produce that length.
    pub fn plain(self, sealed: u64) -> Option<u64> {
        let rest = sealed % self.segment();
        // A short last segment must hold its authentication tags and at least one byte of the body.
        let is_whole = rest == 0 || rest > self.overhead;
        is_whole.then(|| sealed - sealed.div_ceil(self.segment()) * self.overhead)
    }

    /// Returns the range of stored bytes that must be read to decrypt the range `plain`. `sealed` is the stored length
    /// of the whole body.
    pub fn covering(self, plain: Range<u64>, sealed: u64) -> Range<u64> {
        if plain.is_empty() {
            return 0..0;
        }
        let first = plain.start / SEGMENT_BYTES * self.segment();
        let end = plain.end.div_ceil(SEGMENT_BYTES) * self.segment();
        first.min(sealed)..end.min(sealed)
    }
}
