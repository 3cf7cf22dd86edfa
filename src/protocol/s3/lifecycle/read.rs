//! Reads a lifecycle configuration from XML.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;

use super::plan::DAY_MILLIS;
use super::rule::TRANSITION_CLASSES;
use super::{
    Expiration, LifecycleConfiguration, LifecycleRule, MinimumSize, NoncurrentAge, NoncurrentTransition, Scope,
    Transition, When,
};
use crate::error::{S3Error, S3ErrorCode};
use crate::header::parse_iso_date;
use crate::limits::{LIFECYCLE_DAYS_MAX, LIFECYCLE_KEPT_VERSIONS_MAX, LIFECYCLE_RULES_MAX};
use crate::oss;
use crate::replication::Switch;
use crate::xml::{Document, malformed, missing, too_many, unexpected};

pub(super) const ROOT: &str = "LifecycleConfiguration";

/// Holds the value of `x-amz-transition-default-minimum-object-size` in the stored document. The JSON of the AWS
/// command line has the same name for it.
pub(super) const MINIMUM_SIZE_ELEMENT: &str = "TransitionDefaultMinimumObjectSize";

/// MinIO's own actions.
const MINIO_ELEMENTS: [&str; 3] = ["AllVersionsExpiration", "DelMarkerExpiration", "ExpiredObjectAllVersions"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Request,
    Storage,
}

impl LifecycleConfiguration {
    /// Reads and checks the body of `PutBucketLifecycleConfiguration`.
    ///
    /// # Errors
    ///
    /// `MalformedXML` for a wrong structure, `InvalidArgument` for a wrong value, `InvalidRequest` for elements that
    /// contradict each other, `InvalidTag`, and `NotImplemented` for an action that only MinIO has.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        Self::read(body, Source::Request)
    }

    /// Reads the result of [`Self::to_stored`], or rules that are stored in OSS's spelling.
    pub fn from_stored(body: &[u8]) -> Result<Self, S3Error> {
        if oss::lifecycle::is_stored(body) {
            return oss::lifecycle::from_stored(body);
        }
        Self::read(body, Source::Storage)
    }

    fn read(body: &[u8], source: Source) -> Result<Self, S3Error> {
        let mut document = Document::open(body, ROOT)?;
        let mut read = Self::default();
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Rule" if read.rules.len() == LIFECYCLE_RULES_MAX => return Err(too_many(&name, LIFECYCLE_RULES_MAX)),
                "Rule" => read.rules.push(read_rule(&mut document)?),
                MINIMUM_SIZE_ELEMENT if source == Source::Storage => {
                    read.minimum_size = document.value(MinimumSize::from_name)?;
                }
                _ => return Err(unknown(&name)),
            }
        }
        document.finish()?;
        read.generate_ids();
        read.check()?;
        Ok(read)
    }

    /// Gives each rule with an empty id the first free one of `rule-1`, `rule-2` and so on.
    pub fn generate_ids(&mut self) {
        let taken: BTreeSet<String> = self.rules.iter().map(|rule| rule.id.clone()).collect();
        let free = (1..=self.rules.len()).map(|number| format!("rule-{number}")).filter(|id| !taken.contains(id));
        for (rule, id) in self.rules.iter_mut().filter(|rule| rule.id.is_empty()).zip(free) {
            rule.id = id;
        }
    }
}

fn read_rule(document: &mut Document<'_>) -> Result<LifecycleRule, S3Error> {
    let (mut id, mut status, mut scope) = (None, None, None);
    let (mut expiration, mut noncurrent_expiration, mut abort_days) = (None, None, None);
    let (mut transitions, mut noncurrent_transitions) = (Vec::new(), Vec::new());
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ID" if id.is_none() => id = Some(document.text()?),
            "Status" if status.is_none() => status = Some(document.value(switch_of)?),
            "Prefix" | "Filter" if scope.is_some() => {
                return Err(malformed("Rule", "may have only one Prefix or one Filter"));
            }
            "Prefix" => scope = Some(Scope::Prefix(Some(document.text()?))),
            "Filter" => scope = Some(Scope::read_filter(document)?),
            "Expiration" if expiration.is_none() => expiration = Some(read_expiration(document)?),
            "Transition" => transitions.push(read_transition(document)?),
            "NoncurrentVersionExpiration" if noncurrent_expiration.is_none() => match read_noncurrent(document, 1)? {
                (age, None) => noncurrent_expiration = Some(age),
                (_, Some(_)) => return Err(unexpected("StorageClass")),
            },
            "NoncurrentVersionTransition" => match read_noncurrent(document, 0)? {
                (age, Some(class)) => noncurrent_transitions.push(NoncurrentTransition { age, class }),
                (_, None) => return Err(missing("StorageClass")),
            },
            "AbortIncompleteMultipartUpload" if abort_days.is_none() => abort_days = Some(read_abort(document)?),
            _ => return Err(unknown(&name)),
        }
    }
    Ok(LifecycleRule {
        id: id.unwrap_or_default(),
        status: status.ok_or_else(|| missing("Status"))?,
        scope: scope.unwrap_or(Scope::Prefix(None)),
        expiration,
        transitions,
        noncurrent_expiration,
        noncurrent_transitions,
        abort: abort_days.map(When::Days),
    })
}

fn switch_of(text: &str) -> Option<Switch> {
    [Switch::Enabled, Switch::Disabled].into_iter().find(|known| known.as_str() == text)
}

fn read_expiration(document: &mut Document<'_>) -> Result<Expiration, S3Error> {
    let not_one = || malformed("Expiration", "must have exactly one of Days, Date and ExpiredObjectDeleteMarker");
    let mut expiration = None;
    while let Some(name) = document.next_child()? {
        expiration = Some(match name.as_str() {
            "Days" | "Date" | "ExpiredObjectDeleteMarker" if expiration.is_some() => return Err(not_one()),
            "Days" => Expiration::At(When::Days(number(document, "Days", 1..=LIFECYCLE_DAYS_MAX)?)),
            "Date" => Expiration::At(When::Date(parse_date("Date", &document.text()?)?)),
            "ExpiredObjectDeleteMarker" => Expiration::LoneMarkers(document.boolean()?),
            _ => return Err(unknown(&name)),
        });
    }
    expiration.ok_or_else(not_one)
}

/// Reads a transition. Without a time it has 0 days, because MinIO's SDK for Go leaves out a zero.
fn read_transition(document: &mut Document<'_>) -> Result<Transition, S3Error> {
    let (mut when, mut class) = (None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "Days" | "Date" if when.is_some() => {
                return Err(malformed("Transition", "may have only one of Days and Date"));
            }
            "Days" => when = Some(When::Days(number(document, "Days", 0..=LIFECYCLE_DAYS_MAX)?)),
            "Date" => when = Some(When::Date(parse_date("Date", &document.text()?)?)),
            "StorageClass" if class.is_none() => class = Some(read_class(document)?),
            _ => return Err(unknown(&name)),
        }
    }
    Ok(Transition { when: when.unwrap_or(When::Days(0)), class: class.ok_or_else(|| missing("StorageClass"))? })
}

fn read_noncurrent(
    document: &mut Document<'_>,
    days_min: i64,
) -> Result<(NoncurrentAge, Option<StorageClass>), S3Error> {
    let (mut days, mut kept, mut class) = (None, None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "NoncurrentDays" if days.is_none() => {
                days = Some(number(document, "NoncurrentDays", days_min..=LIFECYCLE_DAYS_MAX)?);
            }
            "NewerNoncurrentVersions" if kept.is_none() => {
                kept = Some(number(document, "NewerNoncurrentVersions", 1..=LIFECYCLE_KEPT_VERSIONS_MAX)?);
            }
            "StorageClass" if class.is_none() => class = Some(read_class(document)?),
            _ => return Err(unknown(&name)),
        }
    }
    // A transition may leave out 0 days, as in `read_transition`. An expiration must name its days.
    let days = days.or_else(|| (days_min == 0).then_some(0)).ok_or_else(|| missing("NoncurrentDays"))?;
    Ok((NoncurrentAge { days, kept }, class))
}

fn read_abort(document: &mut Document<'_>) -> Result<u32, S3Error> {
    let days = match document.next_child()?.as_deref() {
        Some("DaysAfterInitiation") => number(document, "DaysAfterInitiation", 1..=LIFECYCLE_DAYS_MAX)?,
        Some(other) => return Err(unknown(other)),
        None => return Err(missing("DaysAfterInitiation")),
    };
    document.close()?;
    Ok(days)
}

fn read_class(document: &mut Document<'_>) -> Result<StorageClass, S3Error> {
    let name = document.text()?;
    TRANSITION_CLASSES.into_iter().find(|class| class.as_str() == name.trim()).ok_or_else(|| {
        malformed(
            "StorageClass",
            &format!("must be one of {}", TRANSITION_CLASSES.map(StorageClass::as_str).join(", ")),
        )
    })
}

/// Reads a time of ISO 8601, or a day such as `2030-01-01`.
pub(crate) fn parse_date(element: &'static str, text: &str) -> Result<UnixMillis, S3Error> {
    let invalid = |demand| S3Error::invalid_argument(element, text, format!("'{element}' must be {demand}"));
    let date = parse_iso_date(text).or_else(|| parse_iso_date(&format!("{}T00:00:00Z", text.trim())));
    // The parser turns all earlier times into the start of 1970. A mistyped year, or the zero time of Go, would then
    // expire every object at once.
    let is_clamped = date == Some(UnixMillis(0)) && !text.trim().starts_with("1970");
    match date {
        None => Err(malformed(element, "must be a time such as 2030-01-01T00:00:00Z")),
        Some(_) if is_clamped => Err(invalid("in 1970 or later")),
        Some(date) if date.0 % DAY_MILLIS == 0 => Ok(date),
        Some(_) => Err(invalid("at midnight GMT")),
    }
}

pub(super) fn number<T: TryFrom<i64>>(
    document: &mut Document<'_>,
    element: &'static str,
    allowed: RangeInclusive<i64>,
) -> Result<T, S3Error> {
    in_range(element, document.value(|text| text.parse().ok())?, allowed)
}

pub(crate) fn in_range<T: TryFrom<i64>>(
    element: &'static str,
    value: i64,
    allowed: RangeInclusive<i64>,
) -> Result<T, S3Error> {
    T::try_from(value).ok().filter(|_| allowed.contains(&value)).ok_or_else(|| {
        let message = format!("'{element}' must be an integer from {} to {}", allowed.start(), allowed.end());
        S3Error::invalid_argument(element, value.to_string(), message)
    })
}

fn unknown(name: &str) -> S3Error {
    if !MINIO_ELEMENTS.iter().any(|known| known.eq_ignore_ascii_case(name)) {
        return unexpected(name);
    }
    let message = format!(
        "<{name}> is an extension of MinIO that Cairn does not implement. Use Expiration together with \
         NoncurrentVersionExpiration."
    );
    S3Error::with_message(S3ErrorCode::NotImplemented, message)
}
