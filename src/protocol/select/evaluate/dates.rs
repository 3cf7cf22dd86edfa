//! The functions on timestamps.

use time::{Date, Duration, Month, OffsetDateTime};

use super::Scope;
use crate::error::{Fault, Result, SelectError};
use crate::sql::{DateFunction, DatePart, Expression};
use crate::value::{Value, timestamp};

impl<'a> Scope<'a> {
    pub(super) fn now(&self) -> Value<'a> {
        let nanoseconds = i128::from(self.job.host.started_at().0) * 1_000_000;
        OffsetDateTime::from_unix_timestamp_nanos(nanoseconds).map_or(Value::Null, Value::Timestamp)
    }

    pub(super) fn date_function(&self, function: DateFunction, arguments: &'a [Expression]) -> Result<Value<'a>> {
        let Some(at) = self.value(&arguments[0])?.to_timestamp()? else { return Ok(Value::Null) };
        let second = || self.value(&arguments[1]);
        let result = match function {
            DateFunction::Extract(part) => Some(Ok(Value::integer(extract(at, part)))),
            DateFunction::ZoneHour => Some(Ok(Value::integer(at.offset().whole_hours().into()))),
            DateFunction::ZoneMinute => Some(Ok(Value::integer(at.offset().minutes_past_hour().into()))),
            DateFunction::Add(part) => {
                second()?.to_integer()?.map(|count| add(at, part, count).map(Value::Timestamp).ok_or_else(out_of_range))
            }
            DateFunction::Difference(part) => second()?
                .to_timestamp()?
                .map(|end| difference(at, part, end).map(Value::integer).ok_or_else(out_of_range)),
            DateFunction::ToString => {
                second()?.into_text().map(|pattern| Ok(Value::Text(timestamp::format(at, &pattern)?.into())))
            }
        };
        result.unwrap_or(Ok(Value::Null))
    }
}

fn out_of_range() -> SelectError {
    Fault::Argument.because("The year of a timestamp has more than four digits.")
}

enum Length {
    Months(i64),
    Seconds(i64),
}

fn length_of(part: DatePart) -> Length {
    match part {
        DatePart::Year => Length::Months(12),
        DatePart::Month => Length::Months(1),
        DatePart::Day => Length::Seconds(86_400),
        DatePart::Hour => Length::Seconds(3_600),
        DatePart::Minute => Length::Seconds(60),
        DatePart::Second => Length::Seconds(1),
    }
}

fn extract(at: OffsetDateTime, part: DatePart) -> i64 {
    match part {
        DatePart::Year => at.year().into(),
        DatePart::Month => u8::from(at.month()).into(),
        DatePart::Day => at.day().into(),
        DatePart::Hour => at.hour().into(),
        DatePart::Minute => at.minute().into(),
        DatePart::Second => at.second().into(),
    }
}

fn months_since_year_zero(at: OffsetDateTime) -> i64 {
    extract(at, DatePart::Year) * 12 + extract(at, DatePart::Month) - 1
}

/// Adds `count` parts. A month after 31 January is the last day of February.
fn add(at: OffsetDateTime, part: DatePart, count: i64) -> Option<OffsetDateTime> {
    match length_of(part) {
        Length::Seconds(seconds) => at.checked_add(Duration::seconds(count.checked_mul(seconds)?)),
        Length::Months(months) => {
            let months = months_since_year_zero(at).checked_add(count.checked_mul(months)?)?;
            let year = i16::try_from(months.div_euclid(12)).ok()?.into();
            let month = Month::January.nth_next(months.rem_euclid(12) as u8);
            Some(at.replace_date(Date::from_calendar_date(year, month, at.day().min(month.length(year))).ok()?))
        }
    }
}

/// Counts the whole parts from `start` to `end`.
fn difference(start: OffsetDateTime, part: DatePart, end: OffsetDateTime) -> Option<i64> {
    match length_of(part) {
        Length::Seconds(seconds) => Some((end - start).whole_seconds() / seconds),
        Length::Months(length) => {
            let end = end.checked_to_offset(start.offset())?;
            let months = months_since_year_zero(end) - months_since_year_zero(start);
            let within_month = (end.day(), end.time()).cmp(&(start.day(), start.time()));
            let is_last_incomplete = within_month == 0.cmp(&months);
            Some((months - i64::from(is_last_incomplete) * months.signum()) / length)
        }
    }
}
