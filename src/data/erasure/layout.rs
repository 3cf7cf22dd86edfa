//! Computes where each byte of a blob lies in its fragments.

use std::fmt;
use std::ops::Range;

use cairn_types::{ErrorKind, FragmentIndex, Geometry, HasKind};

use crate::limits::{BLOB_BYTES_MAX, CELL_BYTES};

/// The number of a stripe. The first stripe of a blob has the number 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct StripeNumber(pub u32);

impl StripeNumber {
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for StripeNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The geometry and length of one blob, and every offset that follows from them. Invariant:
/// `1 <= blob_len <= BLOB_BYTES_MAX`.
///
/// With `k` data and `m` parity fragments, the blob is cut into stripes of `k` × 64 KiB. In a stripe, the bytes fill
/// data cell 0, then data cell 1, and so on. All `k + m` cells of a stripe have the same length: 64 KiB, or ⌈remaining
/// bytes / k⌉ in the last (or only) stripe. The last stripe is padded with up to `k - 1` zero bytes to fill its data
/// cells.
///
/// The payload of fragment `i` consists of cell `i` of every stripe, one after the other. So all fragments of a blob
/// have the same length.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BlobLayout {
    geometry: Geometry,
    blob_len: u64,
}

/// A blob cannot have this length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a blob cannot have {blob_len} bytes: the length must be between 1 and {BLOB_BYTES_MAX}")]
pub struct LayoutError {
    blob_len: u64,
}

impl HasKind for LayoutError {
    fn kind(&self) -> ErrorKind {
        ErrorKind::Invalid
    }
}

impl BlobLayout {
    pub const fn new(geometry: Geometry, blob_len: u64) -> Result<Self, LayoutError> {
        if blob_len == 0 || blob_len > BLOB_BYTES_MAX {
            return Err(LayoutError { blob_len });
        }
        Ok(Self { geometry, blob_len })
    }

    /// Returns how many bytes of a blob a full stripe of `geometry` holds.
    pub const fn stripe_bytes_of(geometry: Geometry) -> u64 {
        geometry.data() as u64 * CELL_BYTES as u64
    }

    pub const fn geometry(&self) -> Geometry {
        self.geometry
    }

    pub const fn blob_len(&self) -> u64 {
        self.blob_len
    }

    /// Returns how many bytes of the blob a full stripe holds.
    pub const fn stripe_bytes(&self) -> u64 {
        Self::stripe_bytes_of(self.geometry)
    }

    /// Returns the number of stripes: 1 or more.
    pub const fn stripe_count(&self) -> u32 {
        self.blob_len.div_ceil(self.stripe_bytes()) as u32
    }

    pub fn stripes(&self) -> impl DoubleEndedIterator<Item = StripeNumber> + ExactSizeIterator + use<> {
        (0..self.stripe_count()).map(StripeNumber)
    }

    /// Returns the length of each cell of `stripe`, padding included, or 0 beyond the blob's end.
    pub const fn cell_len(&self, stripe: StripeNumber) -> usize {
        let rest = self.blob_len.saturating_sub(stripe.0 as u64 * self.stripe_bytes());
        let cell = rest.div_ceil(self.geometry.data() as u64);
        if cell < CELL_BYTES as u64 { cell as usize } else { CELL_BYTES }
    }

    /// Returns where the cell of `stripe` lies in a fragment's payload. The range is the same for all fragments. It is
    /// empty if `stripe` is beyond the blob's end.
    pub const fn cell_in_payload(&self, stripe: StripeNumber) -> Range<usize> {
        let start = if stripe.0 < self.stripe_count() { stripe.0 as usize * CELL_BYTES } else { self.payload_len() };
        start..start + self.cell_len(stripe)
    }

    /// Returns the length of each fragment's payload.
    pub const fn payload_len(&self) -> usize {
        let last = StripeNumber(self.stripe_count() - 1);
        last.0 as usize * CELL_BYTES + self.cell_len(last)
    }

    /// Returns which bytes of the blob are stored in cell `index` of `stripe`, without padding. The range is empty for
    /// a parity cell, a cell of padding only, and a stripe beyond the blob's end.
    pub fn cell_in_blob(&self, stripe: StripeNumber, index: FragmentIndex) -> Range<u64> {
        if !self.geometry.is_data(index) {
            return 0..0;
        }
        let cell = self.cell_len(stripe) as u64;
        let start = u64::from(stripe.0) * self.stripe_bytes() + u64::from(index.get()) * cell;
        start.min(self.blob_len)..(start + cell).min(self.blob_len)
    }

    /// Finds the blob's bytes `range` in the data cells. Returns one slice for each cell that holds some of these
    /// bytes, in order. Bytes beyond the blob's end are ignored.
    pub fn slices(&self, range: Range<u64>) -> CellSlices {
        CellSlices { layout: *self, rest: range.start..range.end.min(self.blob_len) }
    }
}

/// A part of one data cell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CellSlice {
    pub stripe: StripeNumber,
    /// Index of the cell. Always a data cell.
    pub index: FragmentIndex,
    /// Range within the cell. Never empty and without padding.
    pub range: Range<usize>,
}

/// Iterates over the parts of cells that make up a range of a blob, in order. Created by [`BlobLayout::slices`].
#[derive(Clone, Debug)]
pub struct CellSlices {
    layout: BlobLayout,
    rest: Range<u64>,
}

impl Iterator for CellSlices {
    type Item = CellSlice;

    fn next(&mut self) -> Option<CellSlice> {
        if self.rest.is_empty() {
            return None;
        }
        let stripe_bytes = self.layout.stripe_bytes();
        // The cast is safe: `rest` is inside the blob, which has at most STRIPES_MAX stripes.
        let stripe = StripeNumber((self.rest.start / stripe_bytes) as u32);
        let cell = self.layout.cell_len(stripe) as u64;
        let within = self.rest.start % stripe_bytes;
        let raw = u8::try_from(within / cell).ok().and_then(|raw| self.layout.geometry().index(raw));
        let index = raw.expect("a byte of a stripe lies in one of its data cells");
        let start = within % cell;
        let len = (cell - start).min(self.rest.end - self.rest.start);
        self.rest.start += len;
        Some(CellSlice { stripe, index, range: start as usize..(start + len) as usize })
    }
}
