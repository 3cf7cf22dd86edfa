//! Seeds for the journal's digests.

/// Returns the digest seed for bytes at `offset` in the file with `salt`. Because the seed depends on both,
/// verification fails for bytes that were written for another offset, or during an earlier use of the same disk space.
pub(crate) const fn seed_at(salt: u64, offset: u64) -> u64 {
    mix(salt ^ mix(offset))
}

/// The finalizer of SplitMix64: a bijection in which every input bit changes half of the output bits on average.
const fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
