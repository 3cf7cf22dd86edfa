//! Tells ordinary deletes at another store from a loss that needs the operator.

use cairn_types::record::record;

use crate::limits::{LOSS_LARGE_BYTES, LOSS_LARGE_VERSIONS, LOSS_PERCENT_MAX};

record! {
    /// Some versions, with the number of their keys.
    #[derive(Copy, Eq)]
    pub struct Volume without unknown {
        1 => pub keys: u64,
        2 => pub versions: u64,
        3 => pub bytes: u64,
    }
}

impl Volume {
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        self.each(other, u64::saturating_add)
    }

    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        self.each(other, u64::saturating_sub)
    }

    #[must_use]
    pub fn at_most(self, other: Self) -> Self {
        self.each(other, u64::min)
    }

    /// Returns whether the loss of this volume out of `whole` needs the operator.
    ///
    /// From three keys on, a tenth of the keys or bytes is too much. Two keys need more than half. One key is an
    /// ordinary delete, unless it is also large or has a long history.
    pub fn is_large_share_of(self, whole: Self) -> bool {
        let exceeds = |percent: u64| {
            let is_over = |part: u64, all: u64| u128::from(part) * 100 > u128::from(all) * u128::from(percent);
            is_over(self.keys, whole.keys) || is_over(self.bytes, whole.bytes)
        };
        match self.keys {
            0 | 1 => (self.versions >= LOSS_LARGE_VERSIONS || self.bytes >= LOSS_LARGE_BYTES) && exceeds(50),
            2 => exceeds(50),
            _ => exceeds(LOSS_PERCENT_MAX),
        }
    }

    /// Works like [`Self::is_large_share_of`], for a volume that counts a key only if its current object goes. There, the
    /// history of many keys counts as no key at all.
    pub fn is_large_deletion_of(self, whole: Self) -> bool {
        let many_bytes = u128::from(self.bytes) * 100 > u128::from(whole.bytes) * u128::from(LOSS_PERCENT_MAX);
        self.is_large_share_of(whole) || self.versions >= LOSS_LARGE_VERSIONS && many_bytes
    }

    fn each(self, other: Self, join: fn(u64, u64) -> u64) -> Self {
        Self {
            keys: join(self.keys, other.keys),
            versions: join(self.versions, other.versions),
            bytes: join(self.bytes, other.bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{LOSS_LARGE_BYTES, Volume};

    fn keys(keys: u64, bytes: u64) -> Volume {
        Volume { keys, versions: keys, bytes }
    }

    #[test]
    fn a_share_of_keys_or_bytes_is_large_also_in_a_small_bucket() {
        for (lost, whole, is_large) in [
            (keys(0, 0), keys(0, 0), false),
            (keys(1, 9), keys(2, 10), false),
            (keys(2, 2), keys(4, 4), false),
            (keys(2, 2), keys(3, 3), true),
            (keys(3, 3), keys(4, 4), true),
            (keys(4, 4), keys(40, 40), false),
            (keys(5, 5), keys(40, 40), true),
            (keys(3, 101), keys(1_000, 1_000), true),
            (keys(1, LOSS_LARGE_BYTES), keys(2, LOSS_LARGE_BYTES + 1), true),
            (Volume { keys: 1, versions: 39, bytes: 39 }, Volume { keys: 9, versions: 48, bytes: 48 }, true),
            (keys(u64::MAX, u64::MAX), keys(u64::MAX, u64::MAX), true),
        ] {
            assert_eq!(lost.is_large_share_of(whole), is_large, "{lost:?} of {whole:?}");
        }
    }
}
