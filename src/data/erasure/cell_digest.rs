//! The digest of one cell.

use cairn_types::{BlobId, Digest128, FragmentIndex};

use crate::layout::StripeNumber;

/// Returns the seed for a cell's digest. The seed depends on the cell's position: blob, stripe and index. So a cell at
/// the wrong position fails verification, even if its bytes are intact.
///
/// The seed is `mix(mix(blob seed) ^ (stripe << 8 | index))`, where `mix` scrambles the bits of a number. Within a
/// blob, each cell has a different seed. The inner `mix` is needed because the blob seeds of consecutive blobs follow a
/// regular pattern. Without it, the XOR could give the same seed to cells of different blobs.
pub fn cell_seed(blob: BlobId, stripe: StripeNumber, index: FragmentIndex) -> u64 {
    mix(mix(blob.digest_seed()) ^ (u64::from(stripe.0) << 8 | u64::from(index.get())))
}

/// Computes the digest of a cell as it is stored, padding included: XXH3-128 with the seed of [`cell_seed`].
pub fn cell_digest(blob: BlobId, stripe: StripeNumber, index: FragmentIndex, cell: &[u8]) -> Digest128 {
    Digest128::of(cell_seed(blob, stripe, index), cell)
}

/// Scrambles 64 bits with the last step of the random number generator SplitMix64. Different inputs give different
/// outputs, and flipping one input bit changes about half of the output bits.
const fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cairn_types::{BlobId, BlobSequence, Geometry, SessionId};

    use super::{cell_digest, cell_seed};
    use crate::layout::StripeNumber;

    fn blob(session: u64, sequence: u64) -> BlobId {
        BlobId::new(SessionId(session), BlobSequence(sequence))
    }

    #[test]
    fn no_two_cells_of_neighbouring_blobs_share_a_seed() {
        let geometry = Geometry::new(8, 4).expect("valid");
        let mut seeds = BTreeSet::new();
        let mut places = 0;
        for session in 1..8 {
            for sequence in 1..32 {
                for (stripe, index) in (0..32).flat_map(|stripe| geometry.indexes().map(move |index| (stripe, index))) {
                    seeds.insert(cell_seed(blob(session, sequence), StripeNumber(stripe), index));
                    places += 1;
                }
            }
        }
        assert_eq!(seeds.len(), places);
    }

    #[test]
    fn the_same_bytes_elsewhere_have_another_digest() {
        let geometry = Geometry::new(2, 1).expect("valid");
        let indexes: Vec<_> = geometry.indexes().collect();
        let here = cell_digest(blob(1, 1), StripeNumber(0), indexes[0], b"same");
        assert_eq!(here, cell_digest(blob(1, 1), StripeNumber(0), indexes[0], b"same"));
        assert_ne!(here, cell_digest(blob(1, 2), StripeNumber(0), indexes[0], b"same"));
        assert_ne!(here, cell_digest(blob(2, 1), StripeNumber(0), indexes[0], b"same"));
        assert_ne!(here, cell_digest(blob(1, 1), StripeNumber(1), indexes[0], b"same"));
        assert_ne!(here, cell_digest(blob(1, 1), StripeNumber(0), indexes[1], b"same"));
        assert_ne!(here, cell_digest(blob(1, 1), StripeNumber(0), indexes[0], b"sane"));
    }
}
