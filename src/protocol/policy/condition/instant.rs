//! Parses and compares times in conditions.

use std::str::FromStr;

use time::{Date, Month};

use crate::context::Value;

/// Milliseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Instant(u64);

impl Instant {
    /// Parses a time as [`Self::parse_strict`] does, or a common variant such as `2026-11-20 19:00:00 +0000`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::parse_strict(text).or_else(|| Self::parse_strict(&in_strict_form(text)?))
    }

    /// Parses seconds since 1970, or one of these ISO 8601 forms: `2026`, `2026-11`, `2026-11-20`, `2026-11-20T19:00Z`.
    /// The last form can also have seconds, fractions and an offset such as `+01:00`. Times before 1970 are not
    /// supported.
    pub(crate) fn parse_strict(text: &str) -> Option<Self> {
        // Four digits are a year. Any other number is seconds since 1970.
        let is_epoch = text.len() != 4 && !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_epoch {
            return text.parse::<u64>().ok()?.checked_mul(1_000).map(Self);
        }
        let (date, time) = match text.split_once('T') {
            Some((date, time)) => (date, Some(time)),
            None => (text, None),
        };
        let midnight = i128::from(parse_date(date, time.is_some())?.midnight().as_utc().unix_timestamp()) * 1_000;
        let millis = midnight + time.map_or(Some(0), millis_of_day)?;
        u64::try_from(millis).ok().map(Self)
    }

    /// Converts a request's value to a time.
    pub(super) fn of(value: &Value<'_>) -> Option<Self> {
        match value {
            Value::Time(time) => Some(Self(time.0)),
            Value::Number(seconds) => seconds.checked_mul(1_000).map(Self),
            other => Self::parse(&other.text()),
        }
    }
}

/// Rewrites a date with a time and a zone. Accepts a space for `T`, a space before the zone, lower case, and the zones
/// `UTC`, `GMT`, `+0100` and `+01`. A time without a zone has no certain meaning, and gives `None`.
fn in_strict_form(text: &str) -> Option<String> {
    let text = text.trim().to_ascii_uppercase();
    let (date, time) = text.split_once(['T', ' '])?;
    let (clock, zone) = time.split_at(time.find(['+', '-', 'Z', 'U', 'G'])?);
    let zone = match (zone, zone.len()) {
        ("UTC" | "GMT", _) => "Z".to_owned(),
        (_, 3) => format!("{zone}:00"),
        (_, 5) => format!("{}:{}", zone.get(..3)?, zone.get(3..)?),
        _ => zone.to_owned(),
    };
    Some(format!("{date}T{}{zone}", clock.trim_end()))
}

/// Parses a date from 1970 on. If `is_whole` is set, year, month and day must all be present. This is required when a
/// time follows the date.
fn parse_date(date: &str, is_whole: bool) -> Option<Date> {
    let parts = date.split('-').collect::<Vec<_>>();
    let (year, month, day): (i32, u8, u8) = match (parts.as_slice(), is_whole) {
        ([year], false) => (digits(year, 4)?, 1, 1),
        ([year, month], false) => (digits(year, 4)?, digits(month, 2)?, 1),
        ([year, month, day], _) => (digits(year, 4)?, digits(month, 2)?, digits(day, 2)?),
        _ => return None,
    };
    if year < 1970 {
        return None;
    }
    Date::from_calendar_date(year, Month::try_from(month).ok()?, day).ok()
}

/// Parses `19:00Z`, `19:00:30Z` or `19:00:30.5Z`. An offset such as `+01:00` may replace the `Z`.
fn millis_of_day(time: &str) -> Option<i128> {
    let (clock, offset_minutes) = match time.strip_suffix('Z') {
        Some(clock) => (clock, 0),
        None => {
            let at = time.rfind(['+', '-'])?;
            let (hour, minute) = time[at + 1..].split_once(':')?;
            let minutes = i128::from(clock_part(hour, 23)? * 60 + clock_part(minute, 59)?);
            (&time[..at], if time[at..].starts_with('-') { -minutes } else { minutes })
        }
    };
    let (clock, fraction) = clock.split_once('.').map_or((clock, None), |(clock, fraction)| (clock, Some(fraction)));
    let parts = clock.split(':').collect::<Vec<_>>();
    let (hour, minute, second) = match (parts.as_slice(), fraction) {
        ([hour, minute], None) => (hour, minute, &"00"),
        ([hour, minute, second], _) => (hour, minute, second),
        _ => return None,
    };
    let seconds = clock_part(hour, 23)? * 3_600 + clock_part(minute, 59)? * 60 + clock_part(second, 59)?;
    let millis = fraction.map_or(Some(0), millis_of_fraction)?;
    Some(i128::from(seconds) * 1_000 + i128::from(millis) - offset_minutes * 60_000)
}

fn clock_part(text: &str, max: u64) -> Option<u64> {
    digits(text, 2).filter(|number| *number <= max)
}

/// Parses the digits after the point. Digits after the third are ignored.
fn millis_of_fraction(text: &str) -> Option<u64> {
    digits::<u64>(text, text.len()).filter(|_| (1..=9).contains(&text.len()))?;
    digits(&format!("{text:0<3}")[..3], 3)
}

fn digits<T: FromStr>(text: &str, count: usize) -> Option<T> {
    let is_number = text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;
    use proptest::prelude::{prop_assert_eq, proptest};

    use super::Instant;

    proptest! {
        #[test]
        fn printed_times_are_parsed_back(millis in 0..253_402_300_800_000u64) {
            prop_assert_eq!(Instant::parse(&UnixMillis(millis).to_string()), Some(Instant(millis)));
        }
    }

    #[test]
    fn every_form_of_a_time_is_read() {
        let midnight = 1_795_132_800_000;
        for (text, millis) in [
            ("2026-11-20", midnight),
            ("2026-11-20T00:00Z", midnight),
            ("2026-11-20T19:00:30Z", midnight + 68_430_000),
            ("2026-11-20T19:00:30.5Z", midnight + 68_430_500),
            ("2026-11-20T19:00:30.123456Z", midnight + 68_430_123),
            ("2026-11-20T00:30:00+01:00", midnight - 1_800_000),
            ("2026-11-20T00:30:00-01:00", midnight + 5_400_000),
            ("2026-11-20 19:00:30Z", midnight + 68_430_000),
            ("2026-11-20t19:00:30z", midnight + 68_430_000),
            ("2026-11-20T19:00:30+0000", midnight + 68_430_000),
            ("2026-11-20 19:00:30.5+00:00", midnight + 68_430_500),
            ("2026-11-20 19:00:30 UTC", midnight + 68_430_000),
            ("2026-11-20 00:30:00 +0100", midnight - 1_800_000),
            ("2026-11-20 00:30-01", midnight + 5_400_000),
            ("2000-02-29", 951_782_400_000),
            ("9999-12-31T23:59:59-01:00", 253_402_304_399_000),
            ("1970", 0),
            ("1970-02", 31 * 86_400_000),
            ("0", 0),
            ("1795132800", midnight),
        ] {
            assert_eq!(Instant::parse(text), Some(Instant(millis)), "{text}");
        }
        for text in [
            "",
            "now",
            "2026-02-30",
            "2026-13-01",
            "1969-12-31",
            "1969-12-31T23:30-01:00",
            "1970-01-01T00:30+01:00",
            "2016-12-31T23:59:60Z",
            "2100-02-29",
            "2026-00",
            "2026-1-1",
            "10000-01-01",
            "2026-11T00:00Z",
            "2026-11-20T24:00Z",
            "2026-11-20T00:00",
            "2026-11-20 00:00:00",
            "2026-11-20 00:00:00 CET",
            "2026-11-20T00:00+100",
            "2026-11-20T00:00+0ä0",
            "-1",
        ] {
            assert_eq!(Instant::parse(text), None, "{text}");
        }
    }
}
