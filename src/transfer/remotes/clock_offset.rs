//! Estimates how far a server's clock is ahead of ours.

use std::ops::RangeInclusive;

use cairn_s3::header::parse_http_date;
use cairn_types::UnixMillis;
use http::HeaderMap;
use parking_lot::Mutex;

use crate::head::header_text;

/// The offsets, in milliseconds, that fit the `Date` headers so far. One header alone is only exact to a second.
#[derive(Default)]
pub struct ClockOffset(Mutex<Option<RangeInclusive<i64>>>);

impl ClockOffset {
    /// Learns from an answer. `during` is our time from the request to the answer.
    pub fn note(&self, headers: &HeaderMap, during: RangeInclusive<UnixMillis>) {
        let Some(date) = header_text(headers, "date").and_then(parse_http_date) else { return };
        let ahead_of = |own: &UnixMillis| date.0.wrapping_sub(own.0).cast_signed();
        let (least, most) = (ahead_of(during.end()), ahead_of(during.start()).saturating_add(1_000));
        let mut known = self.0.lock();
        let both = known.as_ref().map(|known| least.max(*known.start())..=most.min(*known.end()));
        // A contradiction means that a clock was set or has drifted.
        *known = Some(both.filter(|both| !both.is_empty()).unwrap_or(least..=most));
    }

    /// Returns the possible offset that is nearest to 0, because most clocks are right.
    pub fn millis(&self) -> i64 {
        self.0.lock().as_ref().map_or(0, |known| (*known.start()).max(0).min(*known.end()))
    }
}

#[cfg(test)]
mod tests {
    use cairn_s3::header::format_http_date;
    use cairn_types::UnixMillis;
    use http::{HeaderMap, header};

    use super::ClockOffset;

    #[test]
    fn answers_narrow_the_offset_down_and_a_clock_that_is_set_is_followed() {
        let offset = ClockOffset::default();
        for (real, error_max) in [(0, 0), (90_400, 20), (-2_300, 20)] {
            for sent in (1_800_000_000_000_u64..).step_by(10).take(200) {
                let date = format_http_date(UnixMillis((sent + 2).saturating_add_signed(real)));
                let headers = HeaderMap::from_iter([(header::DATE, date.parse().unwrap())]);
                offset.note(&headers, UnixMillis(sent)..=UnixMillis(sent + 4));
            }
            assert!(offset.millis().abs_diff(real) <= error_max, "{real}: {}", offset.millis());
        }
    }
}
