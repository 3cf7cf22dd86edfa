//! Joins the pieces of a short body while they arrive.
//!
//! A piece from a connection is a slice of a read buffer, and keeps that whole buffer alive. So never collect such
//! pieces in a list: a client that sends 16 KiB byte by byte would occupy 16,384 buffers of 8 KiB each.

use bytes::Bytes;

/// The bytes of a body so far. Holds at most one read buffer. A body that arrives in one piece is not copied.
pub struct Joiner {
    expected_bytes: usize,
    /// The first piece, until a second one arrives.
    only: Bytes,
    /// All bytes, once a second piece has arrived.
    copied: Vec<u8>,
}

impl Joiner {
    /// Creates an empty body. The caller must limit `expected_bytes`, because that much memory is allocated when a
    /// second piece arrives. The number is only a hint: it may be 0, and the body may be longer or shorter.
    pub fn new(expected_bytes: usize) -> Self {
        Self { expected_bytes, only: Bytes::new(), copied: Vec::new() }
    }

    pub fn len(&self) -> usize {
        self.only.len() + self.copied.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn push(&mut self, piece: Bytes) {
        if piece.is_empty() {
            return;
        }
        if self.is_empty() {
            self.only = piece;
            return;
        }
        if self.copied.is_empty() {
            let first = std::mem::take(&mut self.only);
            self.copied.reserve_exact(self.expected_bytes.max(first.len() + piece.len()));
            self.copied.extend_from_slice(&first);
        }
        self.copied.extend_from_slice(&piece);
    }

    pub fn finish(self) -> Bytes {
        if self.copied.is_empty() { self.only } else { self.copied.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::{Bytes, Joiner};

    #[test]
    fn a_single_piece_is_not_copied() {
        let (piece, mut joiner) = (Bytes::from_static(b"piece"), Joiner::new(5));
        for piece in [Bytes::new(), piece.clone(), Bytes::new()] {
            joiner.push(piece);
        }
        assert_eq!(joiner.finish().as_ptr_range(), piece.as_ptr_range());
    }

    #[test]
    fn several_pieces_are_joined_and_released() {
        for expected_bytes in [0, 3, 100] {
            let (buffer, mut joiner) = (Bytes::from(b"abcde".to_vec()), Joiner::new(expected_bytes));
            for place in 0..buffer.len() {
                joiner.push(buffer.slice(place..=place));
                assert_eq!((joiner.len(), buffer.is_unique()), (place + 1, place > 0));
            }
            assert_eq!(joiner.finish(), buffer);
        }
    }
}
