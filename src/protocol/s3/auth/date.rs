//! The signing time stated in a request.

use cairn_types::UnixMillis;
use time::{Date, Month};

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

    pub(super) fn start_of_day(self) -> Self {
        Self { seconds: self.seconds - self.seconds % (24 * 60 * 60) }
    }

    /// Reads `YYYYMMDDTHHMMSSZ`. Refuses leap seconds and times before 1970.
    pub(super) fn parse_iso(text: &str) -> Option<Self> {
        let bytes: &[u8; 16] = text.as_bytes().try_into().ok()?;
        if bytes[8] != b'T' || bytes[15] != b'Z' {
            return None;
        }
        let pair = |at: usize| u8::try_from(digits(&bytes[at..at + 2])?).ok();
        let date = Date::from_calendar_date(digits(&bytes[..4])?, Month::try_from(pair(4)?).ok()?, pair(6)?).ok()?;
        let time = date.with_hms(pair(9)?, pair(11)?, pair(13)?).ok()?.as_utc();
        Some(Self { seconds: time.unix_timestamp().try_into().ok()? })
    }

    /// Reads a value of `x-amz-date` or `Date`. A date at or before the Unix epoch is treated as missing.
    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::parse_iso(text.trim()).or_else(|| parse_date(text).filter(|time| time.0 > 0).map(Self::from_millis))
    }

    /// Formats as `YYYYMMDDTHHMMSSZ`.
    pub(super) fn to_iso(self) -> String {
        self.to_millis().to_basic_iso()
    }
}

fn digits(text: &[u8]) -> Option<i32> {
    text.iter().try_fold(0, |number, byte| byte.is_ascii_digit().then(|| number * 10 + i32::from(byte - b'0')))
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

    #[test]
    fn the_first_and_the_last_second_are_read() {
        assert_eq!(RequestTime::parse("19700101T000000Z"), Some(RequestTime { seconds: 0 }));
        assert_eq!(RequestTime::parse("99991231T235959Z"), Some(RequestTime { seconds: 253_402_300_799 }));
    }

    #[test]
    fn the_iso_form_is_strict() {
        for bad in [
            "19691231T235959Z",
            "00000101T000000Z",
            "20161231T235960Z",
            "21000229T000000Z",
            "20130001T000000Z",
            "20130500T000000Z",
            "+0130524T000000Z",
            "+20130524T000000Z",
        ] {
            assert_eq!(RequestTime::parse_iso(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_leap_second_is_read_as_the_second_before() {
        assert_eq!(RequestTime::parse("20161231T235960Z"), Some(RequestTime { seconds: 1_483_228_799 }));
    }
}
