//! Timestamps as text: the forms of ISO 8601 and of Amazon Ion, and the patterns of `TO_STRING`.

use time::{Date, Month, OffsetDateTime, Time, UtcOffset};

use crate::error::{Fault, Result, SelectError, excerpt};
use crate::limits::RECORD_BYTES_MAX;

/// Parses `2024T`, `2024-01T`, `2024-01-31`, `2024-01-31 12:00`, `20240131T120000.5+01:00` and their mixtures. A time
/// without a zone is UTC.
pub(crate) fn parse(text: &str) -> Option<OffsetDateTime> {
    let mut rest = Digits(text);
    let year = rest.number("", 4)?;
    let month = rest.number("-", 2);
    let day = rest.number("-", 2);
    if day.is_none() && rest.0 != "T" {
        return None;
    }
    let month = Month::try_from(month.unwrap_or(1) as u8).ok()?;
    let date = Date::from_calendar_date(year as i32, month, day.unwrap_or(1) as u8).ok()?;
    if matches!(rest.0, "" | "T") {
        return Some(date.midnight().assume_utc());
    }
    rest.0 = rest.0.strip_prefix(['T', 't', ' '])?;
    let (hour, minute, second) = (rest.number("", 2)?, rest.number(":", 2)?, rest.number(":", 2).unwrap_or(0));
    let time = Time::from_hms_nano(hour as u8, minute as u8, second as u8, rest.nanoseconds()).ok()?;
    Some(date.with_time(time).assume_offset(rest.offset()?))
}

struct Digits<'a>(&'a str);

impl Digits<'_> {
    /// Takes `count` digits after an optional separator.
    fn number(&mut self, separator: &str, count: usize) -> Option<u32> {
        let (digits, rest) = self.0.strip_prefix(separator).unwrap_or(self.0).split_at_checked(count)?;
        let number = digits.chars().try_fold(0, |number, digit| Some(number * 10 + digit.to_digit(10)?))?;
        self.0 = rest;
        Some(number)
    }

    fn nanoseconds(&mut self) -> u32 {
        let Some(fraction) = self.0.strip_prefix('.') else { return 0 };
        self.0 = fraction.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let digits = fraction.bytes().take_while(u8::is_ascii_digit).chain([b'0'; 9]).take(9);
        digits.fold(0, |number, digit| number * 10 + u32::from(digit - b'0'))
    }

    fn offset(mut self) -> Option<UtcOffset> {
        self.0 = self.0.trim_start();
        let (sign, factor) = match self.0.as_bytes() {
            b"" | b"Z" | b"z" | b"UTC" => return Some(UtcOffset::UTC),
            [b'+', ..] => ("+", 1),
            [b'-', ..] => ("-", -1),
            _ => return None,
        };
        let (hours, minutes) = (self.number(sign, 2)?, self.number(":", 2).unwrap_or(0));
        UtcOffset::from_hms(factor * hours as i8, factor * minutes as i8, 0).ok().filter(|_| self.0.is_empty())
    }
}

/// Returns the form of RFC 3339.
pub(crate) fn to_text(at: OffsetDateTime) -> String {
    let zone = if at.offset().is_utc() { "Z".into() } else { offset_text(at.offset(), 3) };
    format!("{}T{}{zone}", at.date(), time_text(at.time()))
}

pub(crate) fn time_text(time: Time) -> String {
    let (hour, minute, second, nanosecond) = time.as_hms_nano();
    let fraction = format!(".{nanosecond:09}");
    format!("{hour:02}:{minute:02}:{second:02}{}", fraction.trim_end_matches(['0', '.']))
}

/// Fills a pattern such as `yyyy-MM-dd'T'HH:mm`.
pub(crate) fn format(at: OffsetDateTime, pattern: &str) -> Result<String> {
    let invalid = || Fault::Argument.because(format!("The pattern {} of TO_STRING is invalid.", excerpt(pattern)));
    let (mut text, mut is_quoted) = (String::new(), false);
    let mut letters = pattern.chars().peekable();
    while let Some(letter) = letters.next() {
        if letter == '\'' && letters.next_if_eq(&'\'').is_none() {
            is_quoted = !is_quoted;
        } else if is_quoted || !letter.is_ascii_alphabetic() {
            text.push(letter);
        } else {
            let width = 1 + std::iter::from_fn(|| letters.next_if_eq(&letter)).count();
            text += &field(at, letter, width).ok_or_else(invalid)?;
        }
        if text.len() > RECORD_BYTES_MAX {
            return Err(SelectError::record_too_large());
        }
    }
    if is_quoted { Err(invalid()) } else { Ok(text) }
}

fn field(at: OffsetDateTime, letter: char, width: usize) -> Option<String> {
    let padded = |number: i32| format!("{number:0width$}");
    Some(match (letter, width) {
        ('y', 2) => padded(at.year().rem_euclid(100)),
        ('y', ..=4) => padded(at.year()),
        ('M', ..=2) => padded(u8::from(at.month()).into()),
        ('M', 3) => at.month().to_string()[..3].into(),
        ('M', 4) => at.month().to_string(),
        ('M', 5) => at.month().to_string()[..1].into(),
        ('d', ..=2) => padded(at.day().into()),
        ('a', 1) => if at.hour() < 12 { "AM" } else { "PM" }.into(),
        ('h', ..=2) => padded(((at.hour() + 11) % 12 + 1).into()),
        ('H', ..=2) => padded(at.hour().into()),
        ('m', ..=2) => padded(at.minute().into()),
        ('s', ..=2) => padded(at.second().into()),
        ('S', ..=9) => format!("{:09}", at.nanosecond())[..width].into(),
        ('n', 1) => at.nanosecond().to_string(),
        ('X', ..=5) if at.offset().is_utc() => "Z".into(),
        ('X' | 'x', ..=5) => offset_text(at.offset(), width),
        _ => return None,
    })
}

fn offset_text(offset: UtcOffset, width: usize) -> String {
    let sign = if offset.is_negative() { '-' } else { '+' };
    let (hours, minutes) = (offset.whole_hours().abs(), offset.minutes_past_hour().abs());
    match width {
        1 if minutes == 0 => format!("{sign}{hours:02}"),
        3 | 5 => format!("{sign}{hours:02}:{minutes:02}"),
        _ => format!("{sign}{hours:02}{minutes:02}"),
    }
}
