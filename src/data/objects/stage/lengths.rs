//! Chooses the length of a blob. A blob stays in memory until it is written, so blobs are shorter while memory is
//! scarce.

use std::time::Duration;

use cairn_catalog::limits::BLOBS_PER_RUN_MAX;
use cairn_erasure::BlobLayout;
use cairn_types::Geometry;

use super::blob::memory_of;
use crate::limits::{BEGINNING_BYTES, BLOB_BYTES_SCARCE, BODY_BYTES_MAX, SCARCE_FILL_TIME};

/// The possible lengths of one blob. They are multiples of the stripe size, unless the body ends earlier.
pub(super) struct Lengths {
    pub(super) geometry: Geometry,
    /// Length of the blob's *beginning*: its first bytes, for which memory is reserved before they arrive.
    pub(super) beginning: u64,
    /// Length if memory is plentiful.
    pub(super) longest: u64,
}

impl Lengths {
    /// Returns the lengths of a blob whose preferred size is `wished`. `rest` is the number of bytes left in the body,
    /// if known.
    pub(super) fn new(geometry: Geometry, wished: u64, rest: Option<u64>) -> Self {
        let within_body = |len: u64| rest.map_or(len, |rest| rest.min(len));
        let longest = within_body(whole_stripes(geometry, wished));
        let stripe = BlobLayout::stripe_bytes_of(geometry);
        Self { geometry, beginning: longest.min(stripe.max(whole_stripes(geometry, BEGINNING_BYTES))), longest }
    }

    /// Returns the memory that the longest blob reserves: for its beginning, and for its rest.
    pub(super) fn memory(&self) -> u64 {
        memory_of(self.geometry, self.beginning) + memory_of(self.geometry, self.longest - self.beginning)
    }

    /// Returns the length while memory is scarce.
    pub(super) fn scarce(&self) -> u64 {
        self.longest.min(whole_stripes(self.geometry, BLOB_BYTES_SCARCE))
    }

    /// Returns a blob length that fits the client's speed, for use while memory is scarce: about as many bytes as the
    /// client can send in `SCARCE_FILL_TIME`, but at most `scarce()`. `took` is the time that the client needed to send
    /// the beginning.
    /// For a very slow client, the blob ends after its beginning.
    pub(super) fn at_pace(&self, took: Duration) -> u64 {
        let filled = u128::from(self.beginning) * SCARCE_FILL_TIME.as_nanos() / took.as_nanos().max(1);
        let filled = u64::try_from(filled).unwrap_or(u64::MAX);
        self.scarce().min(whole_stripes(self.geometry, filled)).max(self.beginning)
    }

    /// Returns whether this blob is allowed to end early to save memory. A run has at most [`BLOBS_PER_RUN_MAX`] blobs,
    /// so this is allowed only if the rest of the body still fits into the remaining blobs. `blobs` is the number of
    /// blobs before this one.
    pub(super) fn may_end_early(&self, blobs: usize, rest: Option<u64>) -> bool {
        let later = rest.unwrap_or(BODY_BYTES_MAX).div_ceil(self.scarce());
        blobs as u64 + 1 + later < BLOBS_PER_RUN_MAX as u64
    }
}

/// Rounds `len` down to whole stripes. Returns `len` itself if it is shorter than one stripe.
fn whole_stripes(geometry: Geometry, len: u64) -> u64 {
    let stripe = BlobLayout::stripe_bytes_of(geometry);
    if len > stripe { len - len % stripe } else { len }
}

#[cfg(test)]
mod tests {
    use cairn_types::{KIB, MIB};

    use super::{BLOBS_PER_RUN_MAX, BODY_BYTES_MAX, Duration, Geometry, Lengths};

    fn lengths(rest: Option<u64>) -> Lengths {
        Lengths::new(Geometry::new(4, 2).unwrap(), 16 * MIB, rest)
    }

    #[test]
    fn a_blob_is_no_longer_than_its_body() {
        assert_eq!((lengths(None).beginning, lengths(None).longest), (256 * KIB, 16 * MIB));
        assert_eq!((lengths(Some(MIB + 1)).beginning, lengths(Some(MIB + 1)).longest), (256 * KIB, MIB + 1));
        assert_eq!((lengths(Some(5)).beginning, lengths(Some(5)).longest), (5, 5));
        let wide = Lengths::new(Geometry::new(6, 4).unwrap(), 16 * MIB, None);
        assert_eq!((wide.beginning, wide.longest), (384 * KIB, 42 * 384 * KIB));
    }

    #[test]
    fn a_slow_body_gets_short_blobs() {
        let lengths = lengths(None);
        assert_eq!(lengths.at_pace(Duration::ZERO), 4 * MIB);
        assert_eq!(lengths.at_pace(Duration::from_millis(250)), MIB);
        assert_eq!(lengths.at_pace(Duration::from_secs(20)), 256 * KIB);
    }

    #[test]
    fn the_longest_body_fits_in_one_run() {
        for (data, parity) in [(1, 2), (4, 2), (6, 4)] {
            let lengths = Lengths::new(Geometry::new(data, parity).unwrap(), 16 * MIB, None);
            let (mut blobs, mut rest) = (0, BODY_BYTES_MAX);
            while rest > 0 {
                let len = if lengths.may_end_early(blobs, Some(rest)) { lengths.beginning } else { lengths.scarce() };
                rest = rest.saturating_sub(len);
                blobs += 1;
            }
            assert!(blobs <= BLOBS_PER_RUN_MAX, "{blobs} blobs in {data}+{parity}");
        }
    }
}
