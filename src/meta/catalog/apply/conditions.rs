//! Checks the conditions of a request against the existing version.

use cairn_types::s3::Precondition;

use super::halt::{Halt, refuse};
use crate::command::{DeleteConditions, ETagCondition, HttpConditions};
use crate::reply::Refusal;
use crate::rows::{HeadRow, VersionRow};

/// The properties of an existing version that a condition can test. A delete marker counts as no version.
#[derive(Clone, Copy)]
pub(super) struct CurrentVersion<'a> {
    pub(super) etag: &'a str,
    pub(super) size: u64,
    pub(super) time: u64,
}

impl<'a> CurrentVersion<'a> {
    /// Describes the latest version of a key.
    pub(super) fn latest(head: Option<&'a HeadRow>) -> Option<Self> {
        let head = head.filter(|head| !head.is_marked())?;
        Some(Self { etag: &head.summary.etag.text, size: head.summary.size, time: head.latest.time })
    }

    /// Describes the given version.
    pub(super) fn version(version: &'a VersionRow) -> Option<Self> {
        let facts = &version.facts;
        (!version.is_marker()).then_some(Self { etag: &facts.etag.text, size: facts.size, time: version.order.time })
    }

    fn has(&self, asked: &ETagCondition) -> bool {
        match asked {
            ETagCondition::Any => true,
            ETagCondition::Is(etag) => self.has_text(&etag.text),
        }
    }

    /// Gateways send ETags in lower case, but an imported ETag can be in upper case.
    fn has_text(&self, asked: &str) -> bool {
        asked == self.etag || asked.bytes().eq(self.etag.bytes().map(|byte| byte.to_ascii_lowercase()))
    }
}

/// Checks the precondition of a write. C4: if several conditional writes race to create a key, exactly one succeeds.
pub(super) fn check_precondition(precondition: &Precondition, current: Option<CurrentVersion<'_>>) -> Result<(), Halt> {
    match (precondition, current) {
        (Precondition::Unconditional, _)
        | (Precondition::Absent | Precondition::Differs(_), None)
        | (Precondition::Exists, Some(_)) => Ok(()),
        (Precondition::Absent, Some(_)) => refuse(Refusal::PreconditionFailed),
        (Precondition::Differs(etag), Some(current)) if !current.has_text(&etag.text) => Ok(()),
        (Precondition::Exists | Precondition::Matches(_), None) => refuse(Refusal::NoSuchKey),
        (Precondition::Matches(etag), Some(current)) if current.has_text(&etag.text) => Ok(()),
        (Precondition::Matches(_) | Precondition::Differs(_), Some(_)) => refuse(Refusal::PreconditionFailed),
    }
}

/// Checks the conditions of a delete. If there is no version, a condition on the ETag fails, and conditions on time and
/// size are met.
pub(super) fn check_delete(conditions: &DeleteConditions, current: Option<CurrentVersion<'_>>) -> Result<(), Halt> {
    let Some(current) = current else {
        return match conditions.etag {
            Some(_) => refuse(Refusal::NoSuchKey),
            None => Ok(()),
        };
    };
    let etag = conditions.etag.as_ref().is_none_or(|etag| current.has(etag));
    // Compare whole seconds, because times in HTTP headers have no milliseconds.
    let time = conditions.last_modified.is_none_or(|time| time.seconds() == current.time / 1_000);
    let size = conditions.size.is_none_or(|size| size == current.size);
    if etag && time && size { Ok(()) } else { refuse(Refusal::PreconditionFailed) }
}

/// Checks the HTTP conditional headers. If there is no version, `If-Match` fails and the other conditions are met.
///
/// With `If-Match`, `If-Unmodified-Since` is ignored. With `If-None-Match`, `If-Modified-Since` is ignored
/// (RFC 9110, 13.2.2).
pub(super) fn check_http(conditions: &HttpConditions, current: Option<CurrentVersion<'_>>) -> Result<(), Halt> {
    let Some(current) = current else {
        return if conditions.matches.is_some() { refuse(Refusal::NoSuchKey) } else { Ok(()) };
    };
    let seconds = current.time / 1_000;
    let unchanged = match (&conditions.matches, conditions.unmodified_since) {
        (Some(etag), _) => current.has(etag),
        (None, Some(since)) => seconds <= since.seconds(),
        (None, None) => true,
    };
    let changed = match (&conditions.differs, conditions.modified_since) {
        (Some(etag), _) => !current.has(etag),
        (None, Some(since)) => seconds > since.seconds(),
        (None, None) => true,
    };
    if unchanged && changed { Ok(()) } else { refuse(Refusal::PreconditionFailed) }
}
