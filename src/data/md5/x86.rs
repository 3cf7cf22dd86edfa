//! Eight lanes with AVX2 or AVX-512.
#![allow(unsafe_code, reason = "calls functions after their processor features were detected, and converts vectors")]

use std::arch::x86_64::{
    __m128i, __m256i, _MM_HINT_T0, _mm_prefetch, _mm256_set_m128i, _mm256_unpackhi_epi32, _mm256_unpackhi_epi64,
    _mm256_unpacklo_epi32, _mm256_unpacklo_epi64,
};
use std::mem::transmute;

use crate::block::{BLOCK_BYTES, Message, State, Words, compress};
use crate::lanes::LANES;

/// How far ahead the bytes of each body are fetched from memory: about half a microsecond of hashing.
const PREFETCH_BYTES: usize = 4 * BLOCK_BYTES;

pub(crate) fn has_avx2() -> bool {
    is_x86_feature_detected!("avx2")
}

fn has_avx512() -> bool {
    is_x86_feature_detected!("avx512f")
        && is_x86_feature_detected!("avx512vl")
        && is_x86_feature_detected!("avx512bw")
        && is_x86_feature_detected!("avx512dq")
}

/// Adds the first `blocks` blocks of each body to its state.
///
/// # Panics
/// If the processor lacks AVX2, or a body has fewer blocks.
pub(crate) fn compress_with_avx(state: &mut State<LANES>, bodies: &[&[u8]; LANES], blocks: usize) {
    assert!(has_avx2(), "the caller has checked the processor");
    // SAFETY: the processor has every feature that the chosen function is compiled for.
    unsafe { if has_avx512() { with_avx512(state, bodies, blocks) } else { with_avx2(state, bodies, blocks) } }
}

#[target_feature(enable = "avx2")]
fn with_avx2(state: &mut State<LANES>, bodies: &[&[u8]; LANES], blocks: usize) {
    compress(state, blocks, |at| message(bodies, at));
}

/// The vectors have 256 bits, as with AVX2. AVX-512 is faster because it needs only one instruction for a rotation, and
/// only one for a logic operation with three inputs.
#[target_feature(enable = "avx2,avx512f,avx512vl,avx512bw,avx512dq")]
fn with_avx512(state: &mut State<LANES>, bodies: &[&[u8]; LANES], blocks: usize) {
    compress(state, blocks, |at| message(bodies, at));
}

/// Does the same as [`crate::block::message`] with 32 shuffles. For that function, the compiler moves 128 words one by
/// one.
#[target_feature(enable = "avx2")]
#[inline]
fn message(bodies: &[&[u8]; LANES], at: usize) -> Message<LANES> {
    let quarters = |lane: usize| {
        // Bytes that have waited for other bodies have left the cache.
        _mm_prefetch::<_MM_HINT_T0>(bodies[lane].as_ptr().wrapping_add(at + PREFETCH_BYTES).cast());
        let block: [u8; BLOCK_BYTES] = *bodies[lane][at..].first_chunk().expect("the body has this block");
        // SAFETY: the types have the same size, and all bit patterns are valid in both.
        unsafe { transmute::<[u8; BLOCK_BYTES], [__m128i; 4]>(block) }
    };
    let blocks =
        [quarters(0), quarters(1), quarters(2), quarters(3), quarters(4), quarters(5), quarters(6), quarters(7)];
    // Transposes four words of each body. Lanes 0 to 3 use the low halves of the vectors, the others the high halves.
    let words = |quarter: usize| {
        let row = |lane: usize| _mm256_set_m128i(blocks[lane + 4][quarter], blocks[lane][quarter]);
        let low = [_mm256_unpacklo_epi32(row(0), row(1)), _mm256_unpacklo_epi32(row(2), row(3))];
        let high = [_mm256_unpackhi_epi32(row(0), row(1)), _mm256_unpackhi_epi32(row(2), row(3))];
        [
            _mm256_unpacklo_epi64(low[0], low[1]),
            _mm256_unpackhi_epi64(low[0], low[1]),
            _mm256_unpacklo_epi64(high[0], high[1]),
            _mm256_unpackhi_epi64(high[0], high[1]),
        ]
    };
    // SAFETY: as above.
    unsafe { transmute::<[[__m256i; 4]; 4], [Words<LANES>; 16]>([words(0), words(1), words(2), words(3)]) }
}

#[cfg(test)]
mod tests {
    use super::{BLOCK_BYTES, LANES, compress, compress_with_avx, has_avx2, with_avx2};
    use crate::block::message;

    #[test]
    fn every_path_of_this_processor_agrees_with_the_portable_one() {
        let bytes: Vec<u8> = (0..2_000_u32).map(|place| (place * place % 251) as u8).collect();
        let bodies: [&[u8]; LANES] = std::array::from_fn(|lane| &bytes[lane * 131..][..3 * BLOCK_BYTES]);
        let [mut portable, mut avx2, mut best] = [[[7; LANES]; 4]; 3];
        compress(&mut portable, 3, |at| message(&bodies, at));
        if has_avx2() {
            // SAFETY: the processor has AVX2.
            unsafe { with_avx2(&mut avx2, &bodies, 3) };
            compress_with_avx(&mut best, &bodies, 3);
            assert_eq!([avx2, best], [portable; 2]);
        }
    }
}
