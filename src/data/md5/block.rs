//! The compression function of MD5 (RFC 1321), computed for `L` bodies at the same time. Each body uses one *lane*: one
//! element of every vector.
#![allow(clippy::needless_range_loop, reason = "without LTO, `zip` can stay a call in the innermost loop")]

/// One word of each body.
pub(crate) type Words<const L: usize> = [u32; L];

/// The words A, B, C and D of the RFC, for each body.
pub(crate) type State<const L: usize> = [Words<L>; 4];

pub(crate) const BLOCK_BYTES: usize = 64;

/// The initial state of every digest (RFC 1321, 3.3).
pub(crate) const INITIAL_STATE: [u32; 4] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];

/// `floor(2^32 * abs(sin(i + 1)))` (RFC 1321, 3.4).
const SINES: [u32; 64] = [
    0xd76a_a478,
    0xe8c7_b756,
    0x2420_70db,
    0xc1bd_ceee,
    0xf57c_0faf,
    0x4787_c62a,
    0xa830_4613,
    0xfd46_9501,
    0x6980_98d8,
    0x8b44_f7af,
    0xffff_5bb1,
    0x895c_d7be,
    0x6b90_1122,
    0xfd98_7193,
    0xa679_438e,
    0x49b4_0821,
    0xf61e_2562,
    0xc040_b340,
    0x265e_5a51,
    0xe9b6_c7aa,
    0xd62f_105d,
    0x0244_1453,
    0xd8a1_e681,
    0xe7d3_fbc8,
    0x21e1_cde6,
    0xc337_07d6,
    0xf4d5_0d87,
    0x455a_14ed,
    0xa9e3_e905,
    0xfcef_a3f8,
    0x676f_02d9,
    0x8d2a_4c8a,
    0xfffa_3942,
    0x8771_f681,
    0x6d9d_6122,
    0xfde5_380c,
    0xa4be_ea44,
    0x4bde_cfa9,
    0xf6bb_4b60,
    0xbebf_bc70,
    0x289b_7ec6,
    0xeaa1_27fa,
    0xd4ef_3085,
    0x0488_1d05,
    0xd9d4_d039,
    0xe6db_99e5,
    0x1fa2_7cf8,
    0xc4ac_5665,
    0xf429_2244,
    0x432a_ff97,
    0xab94_23a7,
    0xfc93_a039,
    0x655b_59c3,
    0x8f0c_cc92,
    0xffef_f47d,
    0x8584_5dd1,
    0x6fa8_7e4f,
    0xfe2c_e6e0,
    0xa301_4314,
    0x4e08_11a1,
    0xf753_7e82,
    0xbd3a_f235,
    0x2ad7_d2bb,
    0xeb86_d391,
];

/// The number of bits by which each step rotates, with one row per round. A round has sixteen steps, so it uses each
/// number of its row four times.
const SHIFTS: [[u32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];

/// The sixteen words of one block of each body.
pub(crate) type Message<const L: usize> = [Words<L>; 16];

/// Adds `blocks` blocks of each body to its state. `message_at` returns the blocks at a byte offset.
///
/// One loop over the lanes holds all 64 steps, so that the compiler turns each operation into one vector instruction.
/// With a loop in each step, it would do so only under LTO.
#[inline(always)]
pub(crate) fn compress<const L: usize>(state: &mut State<L>, blocks: usize, message_at: impl Fn(usize) -> Message<L>) {
    // The compiler adds known constants last. That would make each step wait for one more addition.
    let sines = std::hint::black_box(&SINES);
    let mut current = *state;
    for number in 0..blocks {
        let message = message_at(number * BLOCK_BYTES);
        for lane in 0..L {
            take_block(&mut current, &message, sines, lane);
        }
    }
    *state = current;
}

/// Returns the block at the offset `at` of each body.
///
/// # Panics
/// If a body is too short.
#[inline(always)]
pub(crate) fn message<const L: usize>(bodies: &[&[u8]; L], at: usize) -> Message<L> {
    let mut message = [[0; L]; 16];
    for lane in 0..L {
        let block = bodies[lane][at..at + BLOCK_BYTES].as_chunks::<4>().0;
        for number in 0..16 {
            message[number][lane] = u32::from_le_bytes(block[number]);
        }
    }
    message
}

/// Unrolls the sixteen steps of a round. The compiler keeps the words in registers only if every index is a constant.
/// Each round reads the words of the message in its own order: a step reads word `(factor * step + first) % 16`.
macro_rules! round {
    ($state:ident, $word_at:ident, $sines:ident, $number:literal, ($factor:literal, $first:literal), $mix:expr) => {
        round!(@four 0, $state, $word_at, $sines, $number, ($factor, $first), $mix);
        round!(@four 4, $state, $word_at, $sines, $number, ($factor, $first), $mix);
        round!(@four 8, $state, $word_at, $sines, $number, ($factor, $first), $mix);
        round!(@four 12, $state, $word_at, $sines, $number, ($factor, $first), $mix);
    };
    (@four $step:literal, $state:ident, $word_at:ident, $sines:ident, $number:literal, ($factor:literal, $first:literal), $mix:expr) => {
        let [a, b, c, d] = &mut $state;
        let word = |step: usize| $word_at(($factor * step + $first) % 16);
        let [first, second, third, fourth] = SHIFTS[$number];
        step(a, [*b, *c, *d], word($step), $sines[$number * 16 + $step], first, $mix);
        step(d, [*a, *b, *c], word($step + 1), $sines[$number * 16 + $step + 1], second, $mix);
        step(c, [*d, *a, *b], word($step + 2), $sines[$number * 16 + $step + 2], third, $mix);
        step(b, [*c, *d, *a], word($step + 3), $sines[$number * 16 + $step + 3], fourth, $mix);
    };
}

#[inline(always)]
fn take_block<const L: usize>(state: &mut State<L>, message: &Message<L>, sines: &[u32; 64], lane: usize) {
    let mut next = [state[0][lane], state[1][lane], state[2][lane], state[3][lane]];
    let word = |number: usize| message[number][lane];
    round!(next, word, sines, 0, (1, 0), |b, c, d| d ^ (b & (c ^ d)));
    round!(next, word, sines, 1, (5, 1), |b, c, d| (c & !d) | (b & d));
    round!(next, word, sines, 2, (3, 5), |b, c, d| b ^ (c ^ d));
    round!(next, word, sines, 3, (7, 0), |b, c, d| c ^ (b | !d));
    for number in 0..4 {
        state[number][lane] = state[number][lane].wrapping_add(next[number]);
    }
}

#[inline(always)]
fn step(a: &mut u32, [b, c, d]: [u32; 3], word: u32, sine: u32, shift: u32, mix: impl Fn(u32, u32, u32) -> u32) {
    // `b` is the result of the previous step. Everything that does not need it is added first.
    let sum = word.wrapping_add(sine).wrapping_add(*a).wrapping_add(mix(b, c, d));
    *a = b.wrapping_add(sum.rotate_left(shift));
}
