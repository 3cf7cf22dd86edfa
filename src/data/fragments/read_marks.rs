//! Remembers which stripes of a fragment were read, so that only repeated reads fill the page cache.

use std::sync::atomic::{AtomicU64, Ordering};

use cairn_erasure::StripeNumber;

/// One bit for each stripe. In a fragment of more than 64 stripes, neighbours share a bit. A mark is only a hint, so it
/// needs no ordering.
#[derive(Debug)]
pub(crate) struct ReadMarks {
    bits: AtomicU64,
    stripes_per_bit: u32,
}

impl ReadMarks {
    pub(crate) fn new(stripe_count: u32) -> Self {
        Self { bits: AtomicU64::new(0), stripes_per_bit: stripe_count.div_ceil(u64::BITS).max(1) }
    }

    /// Marks `stripes` stripes from `first` on, which must exist. Returns whether all were marked already.
    pub(crate) fn mark(&self, first: StripeNumber, stripes: u32) -> bool {
        let mask = self.mask(first, stripes);
        self.bits.fetch_or(mask, Ordering::Relaxed) & mask == mask
    }

    /// Returns whether `stripes` stripes from `first` on, which must exist, are all marked.
    pub(crate) fn has(&self, first: StripeNumber, stripes: u32) -> bool {
        let mask = self.mask(first, stripes);
        self.bits.load(Ordering::Relaxed) & mask == mask
    }

    fn mask(&self, first: StripeNumber, stripes: u32) -> u64 {
        let lowest = first.0 / self.stripes_per_bit;
        let highest = (first.0 + stripes - 1) / self.stripes_per_bit;
        (u64::MAX << lowest) & (u64::MAX >> (u64::BITS - 1 - highest))
    }
}

#[cfg(test)]
mod tests {
    use super::{ReadMarks, StripeNumber};

    #[test]
    fn a_download_finds_marks_only_from_an_earlier_download() {
        for count in [1, 4, 63, 64, 65, 256, 1_000, 1_024] {
            let marks = ReadMarks::new(count);
            for is_repeated in [false, true] {
                // The last window takes the rest, which may share a bit with the stripes before it.
                let windows = (count / 16).max(1);
                for window in 0..windows {
                    let first = StripeNumber(16 * window);
                    let stripes = if window + 1 == windows { count - first.0 } else { 16 };
                    assert_eq!(marks.has(first, stripes), is_repeated, "{count}, {first:?}");
                    assert_eq!(marks.mark(first, stripes), is_repeated);
                }
            }
        }
    }

    #[test]
    fn a_range_with_one_new_stripe_is_not_repeated() {
        let marks = ReadMarks::new(64);
        marks.mark(StripeNumber(8), 8);
        let ranges = [(8, 8), (9, 1), (7, 8), (9, 8)];
        assert_eq!(ranges.map(|(first, stripes)| marks.has(StripeNumber(first), stripes)), [true, true, false, false]);
    }
}
