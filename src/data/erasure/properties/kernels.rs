//! Compares the vector instructions of this processor with multiplication bit by bit.

use reed_solomon_erasure::Field as _;

use super::{bytes, naive};
use crate::field::Field;

/// A kernel takes 16 bytes at a time with NEON and 32 with AVX2, and other code takes the rest. So these lengths give
/// every rest after none, one and two vectors.
const LEN_MAX: usize = 96;
const ALIGNMENTS: usize = 32;

#[test]
fn products_of_every_factor_are_right_at_many_lengths_and_alignments() {
    let source = bytes(1, LEN_MAX + ALIGNMENTS);
    let before = bytes(2, LEN_MAX + 2 * ALIGNMENTS);
    for factor in 0..=u8::MAX {
        let cell = &source[usize::from(factor) % ALIGNMENTS..];
        let start = usize::from(factor) / 8;
        // These also have the bytes around the output, which must not change.
        let mut products = before.clone();
        let mut sums = before.clone();
        for len in 1..=LEN_MAX {
            let product = naive::mul(factor, cell[len - 1]);
            products[start + len - 1] = product;
            sums[start + len - 1] ^= product;

            let mut out = before.clone();
            Field::mul_slice(factor, &cell[..len], &mut out[start..start + len]);
            assert_eq!(out, products, "products of {factor} and {len} bytes");
            let mut out = before.clone();
            Field::mul_slice_add(factor, &cell[..len], &mut out[start..start + len]);
            assert_eq!(out, sums, "sums with the products of {factor} and {len} bytes");
        }
    }
}
