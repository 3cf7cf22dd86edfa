//! Wall-clock time as a value. Only the `runtime` crate reads the clock.

use std::fmt;
use std::time::Duration;

use time::UtcDateTime;

use crate::record::{Field, FieldError, Reader, Writer};

/// The Gregorian calendar repeats after 400 years, which have 146,097 days.
const CYCLE_YEARS: u64 = 400;
const CYCLE_SECONDS: u64 = 146_097 * 86_400;

/// Milliseconds since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct UnixMillis(pub u64);

impl UnixMillis {
    /// Returns whole seconds since 1970, as HTTP dates show them.
    pub fn seconds(self) -> u64 {
        self.0 / 1_000
    }

    /// Returns the time that passed since `earlier`, or zero if `earlier` is later than `self`.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    /// Formats in the basic form of ISO 8601, as signatures show times: `20261120T190000Z`.
    pub fn to_basic_iso(self) -> String {
        let CalendarTime { year, month, day, hour, minute, second } = CalendarTime::of(self);
        format!("{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}Z")
    }
}

impl fmt::Display for UnixMillis {
    /// Writes ISO 8601 with milliseconds, as S3's XML shows times: `2026-11-20T19:00:00.000Z`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CalendarTime { year, month, day, hour, minute, second } = CalendarTime::of(*self);
        let millis = self.0 % 1_000;
        write!(f, "{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z")
    }
}

impl Field for UnixMillis {
    fn is_absent(&self) -> bool {
        self.0 == 0
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.varint_field(tag, self.0);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.0 = reader.varint()?;
        Ok(())
    }
}

/// A date and time in UTC. Its year may exceed 9999, the last year of the crate `time`.
struct CalendarTime {
    year: u64,
    month: u8,
    day: u8,
    hour: u8,
    minute: u8,
    second: u8,
}

impl CalendarTime {
    fn of(time: UnixMillis) -> Self {
        let (cycles, rest) = (time.seconds() / CYCLE_SECONDS, time.seconds() % CYCLE_SECONDS);
        let time = UtcDateTime::from_unix_timestamp(rest.cast_signed()).expect("the first cycle ends in 2370");
        let (year, month, day) = time.to_calendar_date();
        let (hour, minute, second) = time.as_hms();
        let year = u64::from(year.unsigned_abs()) + cycles * CYCLE_YEARS;
        Self { year, month: month.into(), day, hour, minute, second }
    }
}

#[cfg(test)]
mod tests {
    use super::UnixMillis;

    #[test]
    fn times_print_as_s3_prints_them() {
        assert_eq!(UnixMillis(0).to_string(), "1970-01-01T00:00:00.000Z");
        assert_eq!(UnixMillis(951_782_400_123).to_string(), "2000-02-29T00:00:00.123Z");
        assert_eq!(UnixMillis(1_795_201_199_999).to_string(), "2026-11-20T18:59:59.999Z");
    }

    #[test]
    fn times_in_the_far_future_are_printed() {
        for (millis, text) in [
            (12_622_780_799_999, "2369-12-31T23:59:59.999Z"),
            (12_622_780_800_000, "2370-01-01T00:00:00.000Z"),
            (253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
            (253_402_300_800_000, "10000-01-01T00:00:00.000Z"),
            (u64::MAX, "584556019-04-03T14:25:51.615Z"),
        ] {
            assert_eq!(UnixMillis(millis).to_string(), text);
        }
        assert_eq!(UnixMillis(u64::MAX).to_basic_iso(), "5845560190403T142551Z");
    }
}
