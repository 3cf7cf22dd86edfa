//! Decrypts a body.

use bytes::Bytes;

use crate::body_cipher::{BodyCipher, SegmentPlace};

/// The stored bytes were changed, or belong to another body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an encrypted segment is damaged or belongs to another body")]
pub struct Damaged;

/// Decrypts consecutive segments of a body. The stored bytes may arrive in pieces of any size.
pub struct Opener {
    cipher: BodyCipher,
    /// Offset in the stored body where the current segment begins.
    position: u64,
    /// Stored length of the whole body.
    length: u64,
    /// The stored bytes of the current segment that have arrived so far.
    partial: Vec<u8>,
}

impl Opener {
    /// Begins at the offset `position` in a body with the stored length `length`.
    ///
    /// # Errors
    /// [`Damaged`] if no segment begins at `position`, or if `length` is impossible for an encrypted body.
    pub fn new(cipher: BodyCipher, position: u64, length: u64) -> Result<Self, Damaged> {
        let begins_segment = position.is_multiple_of(cipher.lengths().segment()) && position <= length;
        let is_valid_length = cipher.lengths().plain(length).is_some();
        let opener = Self { cipher, position, length, partial: Vec::new() };
        if begins_segment && is_valid_length { Ok(opener) } else { Err(Damaged) }
    }

    /// Returns how many more stored bytes must be pushed to reach the end of the body.
    pub fn left(&self) -> u64 {
        self.length - self.position - self.partial.len() as u64
    }

    /// Takes the next stored bytes, and appends the plain bytes of complete segments to `plain`. After an error, the
    /// opener must not be used again.
    pub fn push(&mut self, mut piece: &[u8], plain: &mut impl Extend<Bytes>) -> Result<(), Damaged> {
        while !piece.is_empty() {
            let segment = self.segment_bytes();
            if self.partial.capacity() == 0 {
                self.partial.reserve_exact(segment);
            }
            let (now, later) = piece.split_at(piece.len().min(segment - self.partial.len()));
            if now.is_empty() {
                return Err(Damaged);
            }
            self.partial.extend_from_slice(now);
            piece = later;
            if self.partial.len() == segment {
                plain.extend([self.open()?]);
            }
        }
        Ok(())
    }

    /// Returns the stored length of the current segment; 0 at the end of the body.
    fn segment_bytes(&self) -> usize {
        self.cipher.lengths().segment().min(self.length - self.position) as usize
    }

    fn open(&mut self) -> Result<Bytes, Damaged> {
        let mut segment = std::mem::take(&mut self.partial);
        let number = self.position / self.cipher.lengths().segment();
        self.position += segment.len() as u64;
        let place = SegmentPlace { number, is_last: self.position == self.length };
        if self.cipher.open(place, &mut segment) { Ok(segment.into()) } else { Err(Damaged) }
    }
}
