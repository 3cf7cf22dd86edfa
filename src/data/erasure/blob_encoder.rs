//! Encodes a blob into fragments. Each byte is copied once, into the buffer that is later written to disk.
//!
//! # Invariants
//! Parity and digests of a stripe are computed once, as soon as the stripe is full. At that time the stripe is still in
//! the processor's cache.
//! # Limits
//! The caller provides the memory: one buffer per fragment. To save memory, the caller can provide smaller buffers and
//! encode a few stripes at a time. Each such range of stripes is called a *stretch* ([`BlobEncoder::resume`]).

use std::ops::Range;

use cairn_types::{BlobId, Digest128, ErrorKind, FRAGMENTS_MAX, FragmentIndex, Geometry, HasKind, PerFragment};

use crate::cell_digest::cell_digest;
use crate::codec::Codec;
use crate::layout::{BlobLayout, LayoutError, StripeNumber};
use crate::limits::CELL_BYTES;
use crate::reed_solomon::codec;

/// Encodes a blob, or one stretch (a range of stripes) of it, into buffers that the caller provides.
///
/// [`BlobLayout`] defines where each byte goes in the buffers. Full stripes are never moved. The bytes of the last
/// stripe may have to move, because its cells are shorter and their length depends on the blob's length. The encoder
/// expects `len_max` bytes (an argument of the constructor). If it gets exactly that many, as for a body with
/// `Content-Length`, no byte moves. If it gets fewer, [`BlobEncoder::finish`] moves the bytes of the last stripe once,
/// within the same buffers.
pub struct BlobEncoder<B> {
    blob: BlobId,
    codec: &'static dyn Codec,
    /// The stripe at which this stretch begins, counted from the start of the blob.
    first_stripe: StripeNumber,
    /// Layout of this stretch as if it were a blob of its own, with all `len_max` bytes.
    full_layout: BlobLayout,
    buffers: PerFragment<B>,
    digests: PerFragment<Vec<Digest128>>,
    /// The stripe that is being filled. Counts from 0 in this stretch.
    stripe: StripeNumber,
    /// Bytes in the current stripe so far.
    filled: usize,
}

/// A blob, or a stretch of a blob, with all its parity and digests.
pub struct EncodedBlob<B> {
    /// Layout of the blob from its start to the end of this stretch. After the last stretch this is the layout of the
    /// whole blob.
    pub layout: BlobLayout,
    /// The number of the first stripe in `fragments`, counted from the start of the blob.
    pub first_stripe: StripeNumber,
    /// The encoded data and parity fragments. All have the same length.
    pub fragments: PerFragment<EncodedFragment<B>>,
}

/// One fragment of the blob, or the part of the fragment that belongs to one stretch.
pub struct EncodedFragment<B> {
    /// The caller's buffer. Its first `payload_len` bytes are the cells, one after the other.
    pub buffer: B,
    pub payload_len: usize,
    /// One digest per cell ([`cell_digest`]).
    pub digests: Vec<Digest128>,
}

/// Why an encoder cannot be created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EncoderError {
    /// The blob would be empty or too long.
    #[error("lay out the blob")]
    Layout(#[from] LayoutError),
    #[error("the buffer for fragment {index} has {have} bytes, but {needed} are needed")]
    BufferTooShort {
        index: FragmentIndex,
        have: usize,
        /// The result of [`BlobEncoder::buffer_bytes`].
        needed: usize,
    },
}

impl HasKind for EncoderError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Layout(source) => source.kind(),
            Self::BufferTooShort { .. } => ErrorKind::Bug,
        }
    }
}

impl<B: AsMut<[u8]>> BlobEncoder<B> {
    /// Returns the length that each buffer needs for encoding up to `len_max` bytes.
    pub fn buffer_bytes(geometry: Geometry, len_max: u64) -> Result<usize, LayoutError> {
        Ok(BlobLayout::new(geometry, len_max)?.payload_len())
    }

    /// Creates an encoder for `blob` that takes up to `len_max` bytes. Pass the exact length if it is known: then no
    /// byte is moved at the end.
    pub fn new(blob: BlobId, geometry: Geometry, len_max: u64, buffers: PerFragment<B>) -> Result<Self, EncoderError> {
        Self::resume(blob, geometry, StripeNumber(0), len_max, buffers)
    }

    /// Creates an encoder for the next stretch of `blob`: up to `len_max` bytes, beginning with stripe `first_stripe`.
    /// Every stretch except the last one of the blob must consist of full stripes.
    pub fn resume(
        blob: BlobId,
        geometry: Geometry,
        first_stripe: StripeNumber,
        len_max: u64,
        mut buffers: PerFragment<B>,
    ) -> Result<Self, EncoderError> {
        let full_layout = BlobLayout::new(geometry, len_max)?;
        // Check that the whole blob, including the earlier stretches, is not too long.
        BlobLayout::new(geometry, bytes_before(geometry, first_stripe).saturating_add(len_max))?;
        assert_eq!(buffers.iter().len(), usize::from(geometry.fragments()), "one buffer per index of the geometry");
        let needed = Self::buffer_bytes(geometry, len_max)?;
        for (index, buffer) in buffers.iter_mut() {
            let have = buffer.as_mut().len();
            if have < needed {
                return Err(EncoderError::BufferTooShort { index, have, needed });
            }
        }
        let digests = PerFragment::from_fn(geometry, |_| Vec::with_capacity(full_layout.stripe_count() as usize));
        let (codec, stripe) = (codec(geometry), StripeNumber(0));
        Ok(Self { blob, codec, first_stripe, full_layout, buffers, digests, stripe, filled: 0 })
    }

    /// Consumes bytes from the front of `bytes` and returns how many it took. Stops early only when the total reaches
    /// `len_max`.
    pub fn push(&mut self, bytes: &[u8]) -> usize {
        // At most BLOB_BYTES_MAX bytes are left, which fits in a usize.
        let taken = bytes.len().min(self.bytes_left() as usize);
        let mut bytes = &bytes[..taken];
        while !bytes.is_empty() {
            let stride = self.full_layout.cell_len(self.stripe);
            // The data cells of a stripe are filled one after the other. `stride` is the length of one cell.
            let (index, offset) = (self.filled / stride, self.filled % stride);
            let (head, rest) = bytes.split_at(bytes.len().min(stride - offset));
            let start = self.start() + offset;
            self.buffers.as_mut_slice()[index].as_mut()[start..start + head.len()].copy_from_slice(head);
            self.filled += head.len();
            bytes = rest;
            if self.filled as u64 == self.full_layout.stripe_bytes() {
                self.encode_stripe(CELL_BYTES);
            }
        }
        taken
    }

    /// Returns whether the encoder has `len_max` bytes.
    pub fn is_full(&self) -> bool {
        self.bytes_left() == 0
    }

    /// Returns how many bytes the encoder has taken so far.
    pub fn len(&self) -> u64 {
        u64::from(self.stripe.0) * self.full_layout.stripe_bytes() + self.filled as u64
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Encodes the last stripe and returns the fragments. Returns `None` if no byte was pushed, because an empty blob
    /// does not exist.
    pub fn finish(mut self) -> Option<EncodedBlob<B>> {
        let geometry = self.full_layout.geometry();
        let stretch = BlobLayout::new(geometry, self.len()).ok()?;
        let whole = BlobLayout::new(geometry, bytes_before(geometry, self.first_stripe) + self.len());
        let layout = whole.expect("the constructor checked the maximum length");
        if self.filled > 0 {
            let (stride, cell) = (self.full_layout.cell_len(self.stripe), stretch.cell_len(self.stripe));
            let (start, data) = (self.start(), usize::from(geometry.data()));
            resplit(&mut self.buffers.as_mut_slice()[..data], start, self.filled, stride, cell);
            self.encode_stripe(cell);
        }
        let payload_len = stretch.payload_len();
        let mut parts = self.buffers.into_vec().into_iter().zip(self.digests.into_vec());
        let fragments = PerFragment::from_fn(geometry, |_| {
            let (buffer, digests) = parts.next().expect("one buffer and one list of digests per index");
            EncodedFragment { buffer, payload_len, digests }
        });
        Some(EncodedBlob { layout, first_stripe: self.first_stripe, fragments })
    }

    fn bytes_left(&self) -> u64 {
        self.full_layout.blob_len() - self.len()
    }

    /// Returns the offset of the current stripe's cells in the buffers.
    fn start(&self) -> usize {
        self.stripe.0 as usize * CELL_BYTES
    }

    /// Computes parity and digests of the current stripe, then starts the next stripe. The data cells must be complete;
    /// `cell` is their length in bytes.
    fn encode_stripe(&mut self, cell: usize) {
        let geometry = self.full_layout.geometry();
        let range = self.start()..self.start() + cell;
        let (data, parity) = self.buffers.as_mut_slice().split_at_mut(usize::from(geometry.data()));
        let mut data_cells = [&[][..]; FRAGMENTS_MAX as usize];
        let mut parity_cells: [&mut [u8]; FRAGMENTS_MAX as usize] = std::array::from_fn(|_| &mut [][..]);
        for (place, buffer) in data_cells.iter_mut().zip(data.iter_mut()) {
            *place = &buffer.as_mut()[range.clone()];
        }
        for (place, buffer) in parity_cells.iter_mut().zip(parity.iter_mut()) {
            *place = &mut buffer.as_mut()[range.clone()];
        }
        let counts = (usize::from(geometry.data()), usize::from(geometry.parity()));
        self.codec.encode(&data_cells[..counts.0], &mut parity_cells[..counts.1]);
        self.digest(range);
        self.stripe = self.stripe.next();
        self.filled = 0;
    }

    fn digest(&mut self, range: Range<usize>) {
        let stripe = StripeNumber(self.first_stripe.0 + self.stripe.0);
        for (index, buffer) in self.buffers.iter_mut() {
            let digest = cell_digest(self.blob, stripe, index, &buffer.as_mut()[range.clone()]);
            self.digests[index].push(digest);
        }
    }
}

fn bytes_before(geometry: Geometry, first_stripe: StripeNumber) -> u64 {
    u64::from(first_stripe.0) * BlobLayout::stripe_bytes_of(geometry)
}

/// Redistributes a stripe into shorter cells and pads the end with zeros. `from` is the old cell length and `to` the
/// new length. The stripe has `len` bytes. Each buffer holds one cell, which begins at `start`.
///
/// Example: 5 bytes in two cells of 4 bytes are `abcd` `e`. In cells of 3 bytes they are `abc` `de0`.
///
/// Shorter cells fill up sooner. So a byte can only move to a later cell, or to a later position in the same cell. The
/// function moves the last bytes first, and therefore never overwrites a byte that has yet to move.
fn resplit<B: AsMut<[u8]>>(buffers: &mut [B], start: usize, len: usize, from: usize, to: usize) {
    assert!(to <= from && len <= buffers.len() * to, "cells must not grow, and must still hold the whole stripe");
    for target in (0..buffers.len()).rev() {
        let begin = target * to;
        let mut end = len.min(begin + to);
        if from != to {
            while end > begin {
                let source = (end - 1) / from;
                let piece = begin.max(source * from);
                let read = BufferOffset { buffer: source, offset: start + piece - source * from };
                let write = BufferOffset { buffer: target, offset: start + piece - begin };
                move_piece(buffers, read, write, end - piece);
                end = piece;
            }
        }
        let used = len.clamp(begin, begin + to) - begin;
        buffers[target].as_mut()[start + used..start + to].fill(0);
    }
}

/// A position in one of the buffers.
#[derive(Clone, Copy)]
struct BufferOffset {
    buffer: usize,
    offset: usize,
}

fn move_piece<B: AsMut<[u8]>>(buffers: &mut [B], from: BufferOffset, to: BufferOffset, len: usize) {
    if from.buffer == to.buffer {
        buffers[to.buffer].as_mut().copy_within(from.offset..from.offset + len, to.offset);
        return;
    }
    let (before, rest) = buffers.split_at_mut(to.buffer);
    let source = &before[from.buffer].as_mut()[from.offset..from.offset + len];
    rest[0].as_mut()[to.offset..to.offset + len].copy_from_slice(source);
}
