//! The signing time stated in a request.

use cairn_types::{UnixMillis, civil_from_unix_days};

use crate::header::parse_date;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct RequestTime {
    /// Seconds since 1970-01-01.
    pub(super) seconds: u64,
}

impl RequestTime {
    pub(super) fn from_millis(now: UnixMillis) -> Self {
        Self { seconds: now.seconds() }
    }

    pub(super) fn to_millis(self) -> UnixMillis {
        UnixMillis(self.seconds * 1_000)
    }

    /// Reads `YYYYMMDDTHHMMSSZ`.
    pub(super) fn parse_iso(text: &str) -> Option<Self> {
        let bytes: &[u8; 16] = text.as_bytes().try_into().ok()?;
        if bytes[8] != b'T' || bytes[15] != b'Z' {
            return None;
        }
        let (year, month, day) = (digits(&bytes[..4])?, digits(&bytes[4..6])?, digits(&bytes[6..8])?);
        let (hour, minute, second) = (digits(&bytes[9..11])?, digits(&bytes[11..13])?, digits(&bytes[13..15])?);
        let days = unix_days(year, month, day)?;
        if hour > 23 || minute > 59 || second > 59 {
            return None;
        }
        Some(Self { seconds: days * 86_400 + hour * 3_600 + minute * 60 + second })
    }

    /// Reads a value of `x-amz-date` or `Date`. A date at or before the Unix epoch is treated as missing.
    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::parse_iso(text.trim()).or_else(|| parse_date(text).filter(|time| time.0 > 0).map(Self::from_millis))
    }

    /// Formats as `YYYYMMDDTHHMMSSZ`.
    pub(super) fn to_iso(self) -> String {
        let (year, month, day) = civil_from_unix_days(self.seconds / 86_400);
        let rest = self.seconds % 86_400;
        let (hour, minute, second) = (rest / 3_600, rest / 60 % 60, rest % 60);
        format!("{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}Z")
    }
}

fn digits(text: &[u8]) -> Option<u64> {
    text.iter().try_fold(0, |number, byte| byte.is_ascii_digit().then(|| number * 10 + u64::from(byte - b'0')))
}

/// Returns the days from 1970-01-01 to a date of the Gregorian calendar. `None` if the date does not exist or lies
/// before 1970.
fn unix_days(year: u64, month: u64, day: u64) -> Option<u64> {
    if year < 1970 || !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    // This is Howard Hinnant's algorithm `days_from_civil`. Its years begin in March, so that a leap day comes last. An
    // era has 400 years, or 146,097 days. There are 719,468 days from 0000-03-01 to 1970-01-01.
    let shifted_year = if month <= 2 { year - 1 } else { year };
    let shifted_month = (month + 9) % 12;
    let (era, year_of_era) = (shifted_year / 400, shifted_year % 400);
    let day_of_year = (153 * shifted_month + 2) / 5 + day - 1;
    let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
    let days = era * 146_097 + day_of_era - 719_468;
    // A date that does not exist, such as 31 February, fails the round trip.
    (civil_from_unix_days(days) == (year, month, day)).then_some(days)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::RequestTime;

    #[test]
    fn both_notations_name_the_same_second() {
        let iso = RequestTime::parse("20130524T000000Z").expect("ISO");
        assert_eq!(iso.seconds, 1_369_353_600);
        assert_eq!(RequestTime::parse("Fri, 24 May 2013 00:00:00 GMT"), Some(iso));
        assert_eq!(RequestTime::parse("Fri, 24 May 2013 00:00:00 +0000"), Some(iso));
        assert_eq!(RequestTime::parse("Fri, 24 May 2013 00:00:00 -0000"), Some(iso));
        assert_eq!(RequestTime::parse("Sun, 24 May 2013 00:00:00 GMT"), Some(iso), "a wrong weekday is ignored");
    }

    #[test]
    fn invalid_dates_are_refused() {
        for bad in [
            "",
            "20130524",
            "20130524T000000",
            "20130524T240000Z",
            "20130231T000000Z",
            "20131301T000000Z",
            "19690101T000000Z",
            "2013052xT000000Z",
            "2013-05-24T00:00:00",
            "yesterday",
            "Tue, 07 Jul 1950 21:53:04 GMT",
        ] {
            assert_eq!(RequestTime::parse(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn a_written_time_is_read_back(seconds in 0_u64..253_402_300_800) {
            let time = RequestTime { seconds };
            prop_assert_eq!(RequestTime::parse_iso(&time.to_iso()), Some(time));
        }

        #[test]
        fn any_text_is_read_without_panic(text in any::<String>()) {
            RequestTime::parse(&text);
        }
    }
}
