//! Computes the coefficients for reconstructing lost cells. Each cell of a stripe is a linear combination of the
//! stripe's `k` data cells. The coefficients of that combination are one row of the *encoding matrix*. The rows of any
//! `k` available cells form a square matrix. Its inverse computes the data cells from these available cells. Nothing is
//! allocated: the two matrices take 2 KiB of the stack.

use cairn_types::FRAGMENTS_MAX;
use reed_solomon_erasure::galois_8::{div, mul};

const ROWS_MAX: usize = FRAGMENTS_MAX as usize;

/// One coefficient per cell.
pub(crate) type Row = [u8; ROWS_MAX];

/// The coefficients for computing the data cells from the `k` available cells. Row `i` expresses data cell `i` as a
/// linear combination of the available cells.
pub(crate) struct DecodeMatrix {
    rows: [Row; ROWS_MAX],
    size: usize,
}

impl DecodeMatrix {
    /// Inverts `rows` by Gauss–Jordan elimination. Input row `i` expresses available cell `i` as a linear combination
    /// of the data cells.
    pub(crate) fn invert(mut rows: [Row; ROWS_MAX], size: usize) -> Self {
        let mut inverse = [[0; ROWS_MAX]; ROWS_MAX];
        for (place, row) in inverse.iter_mut().enumerate().take(size) {
            row[place] = 1;
        }
        for column in 0..size {
            let pivot = (column..size).find(|row| rows[*row][column] != 0);
            // A pivot always exists, because any k rows of the encoding matrix are linearly independent. (That matrix
            // is a Vandermonde matrix in systematic form.)
            let pivot = pivot.expect("any k rows of the encoding matrix can be inverted");
            rows.swap(column, pivot);
            inverse.swap(column, pivot);
            let head = rows[column][column];
            scale(&mut rows[column], head);
            scale(&mut inverse[column], head);
            for row in (0..size).filter(|row| *row != column) {
                let factor = rows[row][column];
                eliminate(&mut rows, row, column, factor);
                eliminate(&mut inverse, row, column, factor);
            }
        }
        Self { rows: inverse, size }
    }

    /// Returns the coefficients for computing data cell `index` from the available cells.
    pub(crate) fn data_row(&self, index: usize) -> Row {
        self.rows[index]
    }

    /// Returns the coefficients for computing a parity cell from the available cells. `encoding` holds the coefficients
    /// for computing that parity cell from the data cells.
    pub(crate) fn combine(&self, encoding: &Row) -> Row {
        let mut combined = [0; ROWS_MAX];
        for (row, factor) in self.rows.iter().zip(encoding).take(self.size) {
            for (sum, value) in combined.iter_mut().zip(row) {
                *sum ^= mul(*factor, *value);
            }
        }
        combined
    }
}

fn scale(row: &mut Row, divisor: u8) {
    if divisor != 1 {
        row.iter_mut().for_each(|value| *value = div(*value, divisor));
    }
}

/// Subtracts `factor` × `rows[column]` from `rows[row]`. In GF(2⁸), subtraction is XOR.
fn eliminate(rows: &mut [Row; ROWS_MAX], row: usize, column: usize, factor: u8) {
    if factor != 0 {
        let subtrahend = rows[column];
        for (value, other) in rows[row].iter_mut().zip(subtrahend) {
            *value ^= mul(factor, other);
        }
    }
}
