//! The erasure-coding arithmetic, behind a small trait so that a faster implementation can replace the present one.

use cairn_types::{ErrorKind, FragmentIndex, Geometry, HasKind};

/// Computes the parity of a stripe, and reconstructs lost cells from any `k` other cells. A codec belongs to one
/// geometry, with `k` data cells and `m` parity cells.
///
/// All implementations give the same bytes: Reed–Solomon over GF(2⁸) with the polynomial 0x11D.
/// `docs/internals/formats/erasure.md` defines the code's matrix. No call allocates memory.
pub trait Codec: Send + Sync {
    fn geometry(&self) -> Geometry;

    /// Computes the parity cells of the stripe whose data cells are `data`.
    ///
    /// # Panics
    /// If there are not exactly `k` data and `m` parity cells, or if the cells are empty or differ in length.
    fn encode(&self, data: &[&[u8]], parity: &mut [&mut [u8]]);

    /// Reconstructs the data or parity cells in `want` from the cells in `have`. All belong to one stripe. `have` must
    /// contain at least `k` cells, and only `k` of them are used. The caller must have verified the cells: a damaged
    /// one would give wrong bytes.
    fn reconstruct(
        &self,
        have: &[(FragmentIndex, &[u8])],
        want: &mut [(FragmentIndex, &mut [u8])],
    ) -> Result<(), ReconstructError>;
}

/// Why reconstruction failed. The output buffers are unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReconstructError {
    /// The stripe has lost more cells than it has parity cells.
    #[error("only {have} cells of the stripe are readable, and {needed} are needed")]
    TooFewCells {
        have: u8,
        /// The geometry's `k`.
        needed: u8,
    },
    #[error("cell {index} was given twice")]
    Duplicate { index: FragmentIndex },
    /// The index is out of range for the codec's geometry.
    #[error("the geometry {geometry} has no cell {index}")]
    NoSuchIndex {
        index: FragmentIndex,
        /// The codec's geometry.
        geometry: Geometry,
    },
    /// The cell is empty or differs in length from the first one.
    #[error("cell {index} has {len} bytes, but the stripe's cells have {expected}")]
    CellLength {
        index: FragmentIndex,
        len: usize,
        /// Length of the first cell.
        expected: usize,
    },
}

impl HasKind for ReconstructError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::TooFewCells { .. } => ErrorKind::Unavailable,
            Self::Duplicate { .. } | Self::NoSuchIndex { .. } => ErrorKind::Bug,
            Self::CellLength { .. } => ErrorKind::Corrupt,
        }
    }
}
