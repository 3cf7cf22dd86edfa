//! Swift's spellings of a time.

use cairn_types::UnixMillis;

/// Returns the value of `X-Timestamp`: seconds since 1970, with five decimals.
pub(crate) fn timestamp(time: UnixMillis) -> String {
    format!("{}.{:03}00", time.seconds(), time.0 % 1_000)
}

/// Returns a time for a listing: ISO 8601 with microseconds, and without a zone.
pub(crate) fn listed_time(time: UnixMillis) -> String {
    time.to_string().replace('Z', "000")
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;

    use super::{listed_time, timestamp};

    #[test]
    fn times_have_the_digits_of_swift() {
        assert_eq!(timestamp(UnixMillis(1_389_804_109_039)), "1389804109.03900");
        assert_eq!(listed_time(UnixMillis(1_389_804_109_039)), "2014-01-15T16:41:49.039000");
    }
}
