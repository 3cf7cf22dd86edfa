//! The codec implementation. Runs the SIMD functions ("kernels") of the reed-solomon-erasure crate directly on the
//! caller's slices.
//!
//! Encoding uses the library's encoder. Decoding uses the library's kernels with our own matrix. The library's decoder
//! does not fit, for two reasons. It needs mutable cells, but the cells that we receive are immutable. And it rebuilds
//! every missing cell, but a read of a small range needs only one.

use std::sync::OnceLock;

use cairn_types::{FRAGMENTS_MAX, FragmentIndex, Geometry};
use reed_solomon_erasure::{Field as _, ReedSolomon};

use crate::codec::{Codec, ReconstructError};
use crate::decode_matrix::{DecodeMatrix, Row};
use crate::field::Field;

const INDEXES: usize = FRAGMENTS_MAX as usize;

/// Returns the codec of `geometry`. Each codec is created at its first use and never freed: there are few geometries,
/// and a codec takes a few kilobytes.
pub fn codec(geometry: Geometry) -> &'static dyn Codec {
    type Cached = OnceLock<Box<ReedSolomonCodec>>;
    static CODECS: [[Cached; INDEXES]; INDEXES] = [const { [const { Cached::new() }; INDEXES] }; INDEXES];
    // A geometry has 1 or more data cells, and at most FRAGMENTS_MAX cells in all. So both indexes are in range.
    let cached = &CODECS[usize::from(geometry.data()) - 1][usize::from(geometry.parity())];
    cached.get_or_init(|| Box::new(ReedSolomonCodec::new(geometry))).as_ref()
}

struct ReedSolomonCodec {
    geometry: Geometry,
    /// The library's encoder. `None` if no arithmetic is needed: either there is no parity, or there is only one data
    /// cell. In the second case, the parity cells are copies of the data cell.
    encoder: Option<ReedSolomon<Field>>,
    /// Row `j` holds the coefficients for computing parity cell `j` from the data cells.
    parity_rows: [Row; INDEXES],
}

impl ReedSolomonCodec {
    fn new(geometry: Geometry) -> Self {
        let (data, parity) = (usize::from(geometry.data()), usize::from(geometry.parity()));
        if parity == 0 || data == 1 {
            let mut copy = [0; INDEXES];
            copy[0] = 1;
            return Self { geometry, encoder: None, parity_rows: [copy; INDEXES] };
        }
        let encoder = ReedSolomon::new(data, parity).expect("a geometry has 1 to 32 cells, within the field's 256");
        let parity_rows = encoding_rows(&encoder, data, parity);
        Self { geometry, encoder: Some(encoder), parity_rows }
    }

    /// Returns the coefficients for computing the cell at `index` from the data cells.
    fn encoding_row(&self, index: FragmentIndex) -> Row {
        let raw = usize::from(index.get());
        if !self.geometry.is_data(index) {
            return self.parity_rows[raw - usize::from(self.geometry.data())];
        }
        let mut unit = [0; INDEXES];
        unit[raw] = 1;
        unit
    }

    /// Chooses `k` cells to compute from. Data cells come first, because their rows make the matrix easy to invert.
    fn choose_sources<'a>(&self, have: &[(FragmentIndex, &'a [u8])]) -> Sources<'a> {
        let mut picked = Sources { cells: [&[]; INDEXES], rows: [[0; INDEXES]; INDEXES], count: 0 };
        let of_kind = |data: bool| have.iter().filter(move |(index, _)| self.geometry.is_data(*index) == data);
        for (index, cell) in of_kind(true).chain(of_kind(false)).take(usize::from(self.geometry.data())) {
            picked.cells[picked.count] = cell;
            picked.rows[picked.count] = self.encoding_row(*index);
            picked.count += 1;
        }
        picked
    }

    fn check(
        &self,
        have: &[(FragmentIndex, &[u8])],
        want: &[(FragmentIndex, &mut [u8])],
    ) -> Result<(), ReconstructError> {
        let needed = self.geometry.data();
        if have.len() < usize::from(needed) {
            return Err(ReconstructError::TooFewCells { have: have.len() as u8, needed });
        }
        // All cells must be as long as the first one. `max(1)` makes empty cells fail this check too.
        let expected = have[0].1.len().max(1);
        check_cells(self.geometry, expected, have.iter().map(|(index, cell)| (*index, cell.len())))?;
        check_cells(self.geometry, expected, want.iter().map(|(index, cell)| (*index, cell.len())))
    }
}

impl Codec for ReedSolomonCodec {
    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn encode(&self, data: &[&[u8]], parity: &mut [&mut [u8]]) {
        assert_eq!(data.len(), usize::from(self.geometry.data()), "a stripe has k data cells");
        assert_eq!(parity.len(), usize::from(self.geometry.parity()), "a stripe has m parity cells");
        match &self.encoder {
            None => parity.iter_mut().for_each(|copy| copy.copy_from_slice(data[0])),
            Some(encoder) => encoder.encode_sep(data, parity).expect("all cells have the same non-zero length"),
        }
    }

    fn reconstruct(
        &self,
        have: &[(FragmentIndex, &[u8])],
        want: &mut [(FragmentIndex, &mut [u8])],
    ) -> Result<(), ReconstructError> {
        self.check(have, want)?;
        let sources = self.choose_sources(have);
        let matrix = DecodeMatrix::invert(sources.rows, sources.count);
        for (index, out) in want {
            let row = match self.geometry.is_data(*index) {
                true => matrix.data_row(usize::from(index.get())),
                false => matrix.combine(&self.encoding_row(*index)),
            };
            sources.sum(&row, out);
        }
        Ok(())
    }
}

/// The cells to compute from, each with its row of the encoding matrix.
struct Sources<'a> {
    cells: [&'a [u8]; INDEXES],
    rows: [Row; INDEXES],
    count: usize,
}

impl Sources<'_> {
    /// Writes the sum of all cells, each multiplied by its factor, to `out`.
    fn sum(&self, factors: &Row, out: &mut [u8]) {
        let mut terms = self.cells.iter().zip(factors).take(self.count).filter(|(_, factor)| **factor != 0);
        match terms.next() {
            Some((cell, factor)) => Field::mul_slice(*factor, cell, out),
            None => out.fill(0),
        }
        terms.for_each(|(cell, factor)| Field::mul_slice_add(*factor, cell, out));
    }
}

/// Returns the parity rows of the library's encoding matrix. The library keeps its matrix private, so this function
/// encodes the identity matrix: the resulting parity cells are the wanted rows.
fn encoding_rows(encoder: &ReedSolomon<Field>, data: usize, parity: usize) -> [Row; INDEXES] {
    let mut identity = [[0u8; INDEXES]; INDEXES];
    for (place, row) in identity.iter_mut().enumerate().take(data) {
        row[place] = 1;
    }
    let cells: Vec<&[u8]> = identity.iter().take(data).map(|row| &row[..data]).collect();
    let mut rows = [[0; INDEXES]; INDEXES];
    let mut outs: Vec<&mut [u8]> = rows.iter_mut().take(parity).map(|row| &mut row[..data]).collect();
    encoder.encode_sep(&cells, &mut outs).expect("k cells of k bytes");
    rows
}

fn check_cells(
    geometry: Geometry,
    expected: usize,
    cells: impl Iterator<Item = (FragmentIndex, usize)>,
) -> Result<(), ReconstructError> {
    let mut seen = 0u32;
    for (index, len) in cells {
        if index.get() >= geometry.fragments() {
            return Err(ReconstructError::NoSuchIndex { index, geometry });
        }
        if seen & 1 << index.get() != 0 {
            return Err(ReconstructError::Duplicate { index });
        }
        if len != expected {
            return Err(ReconstructError::CellLength { index, len, expected });
        }
        seen |= 1 << index.get();
    }
    Ok(())
}
