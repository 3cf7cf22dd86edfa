//! Arithmetic on bytes in the finite field GF(2^8). Wraps the library reed-solomon-erasure, so that Cairn also works on
//! processors without AVX2 instructions.
//!
//! On x86-64 the library compiles its SIMD functions ("kernels") for Intel Haswell processors. It calls them without
//! checking the processor, so the program would crash on an older processor. `Field` first checks which instructions
//! the processor supports. If any are missing, it uses the library's multiplication table instead.

use std::sync::LazyLock;

use reed_solomon_erasure::galois_8::{self, MUL_TABLE};

static CAN_RUN_KERNELS: LazyLock<bool> = LazyLock::new(can_run_kernels);

pub(crate) struct Field;

impl reed_solomon_erasure::Field for Field {
    const ORDER: usize = 256;
    type Elem = u8;

    fn add(left: u8, right: u8) -> u8 {
        galois_8::add(left, right)
    }

    fn mul(left: u8, right: u8) -> u8 {
        galois_8::mul(left, right)
    }

    fn div(dividend: u8, divisor: u8) -> u8 {
        galois_8::div(dividend, divisor)
    }

    fn exp(base: u8, power: usize) -> u8 {
        galois_8::exp(base, power)
    }

    fn zero() -> u8 {
        0
    }

    fn one() -> u8 {
        1
    }

    fn nth_internal(number: usize) -> u8 {
        galois_8::Field::nth_internal(number)
    }

    fn mul_slice(factor: u8, cell: &[u8], out: &mut [u8]) {
        if *CAN_RUN_KERNELS {
            galois_8::mul_slice(factor, cell, out);
        } else {
            out.fill(0);
            add_products_from_table(factor, cell, out);
        }
    }

    fn mul_slice_add(factor: u8, cell: &[u8], out: &mut [u8]) {
        if *CAN_RUN_KERNELS {
            galois_8::mul_slice_xor(factor, cell, out);
        } else {
            add_products_from_table(factor, cell, out);
        }
    }
}

fn add_products_from_table(factor: u8, cell: &[u8], out: &mut [u8]) {
    assert_eq!(cell.len(), out.len(), "all cells of a stripe have the same length");
    let products = &MUL_TABLE[usize::from(factor)];
    for (sum, byte) in out.iter_mut().zip(cell) {
        *sum ^= products[usize::from(*byte)];
    }
}

/// Returns whether the processor can run code that was compiled with `-march=haswell`.
#[cfg(target_arch = "x86_64")]
fn can_run_kernels() -> bool {
    is_x86_feature_detected!("avx2")
        && is_x86_feature_detected!("bmi1")
        && is_x86_feature_detected!("bmi2")
        && is_x86_feature_detected!("f16c")
        && is_x86_feature_detected!("fma")
        && is_x86_feature_detected!("lzcnt")
        && is_x86_feature_detected!("movbe")
}

/// On other targets the kernels use only instructions that every processor has (NEON on 64-bit ARM).
#[cfg(not(target_arch = "x86_64"))]
fn can_run_kernels() -> bool {
    true
}

#[cfg(test)]
mod tests {
    use reed_solomon_erasure::Field as _;

    use super::{Field, add_products_from_table};

    #[test]
    fn the_table_and_the_kernels_agree_on_every_product() {
        let cell: Vec<u8> = (0..=u8::MAX).chain(0..7).collect();
        for factor in 0..=u8::MAX {
            let (mut by_table, mut by_kernel) = (vec![0x5a; cell.len()], vec![0x5a; cell.len()]);
            add_products_from_table(factor, &cell, &mut by_table);
            Field::mul_slice_add(factor, &cell, &mut by_kernel);
            assert_eq!(by_table, by_kernel, "factor {factor}");
        }
    }
}
