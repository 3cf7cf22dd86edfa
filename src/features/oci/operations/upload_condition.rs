//! The condition with which an upload began. Oracle's clients do not repeat it in the commit, and S3's upload has no
//! place for it. So it travels at the end of the `uploadId` that the client gets.
//!
//! The ending needs no protection. A client that changes it gains nothing over sending the header in the commit.

use cairn_dialects::{Call, Refusal};
use cairn_s3::{S3Error, S3ErrorCode};

use super::object::missing_fails_condition;
use super::object_headers::with_conditions;
use crate::error::condition_failed;
use crate::request::{Request, is_blank};

#[derive(Clone, PartialEq, Debug)]
pub(super) enum KeptCondition {
    None,
    /// `if-none-match: *`
    Absent,
    /// `if-match`, with an ETag without quotes or with `*`.
    Matches(String),
}

impl KeptCondition {
    /// No object fits both headers, so the caller's check of the present object refuses such a request.
    pub(super) fn of(request: &Request<'_>) -> Result<Self, Refusal> {
        match (request.header("if-match")?, request.header("if-none-match")?) {
            (_, Some("*")) => Ok(Self::Absent),
            (_, Some(_)) => Err(Refusal::bad_request("The header if-none-match of an upload must be *.")),
            (Some(etag), None) => Ok(Self::Matches(etag.trim_matches('"').to_owned())),
            (None, None) => Ok(Self::None),
        }
    }

    pub(super) fn append_to(&self, id: &str) -> String {
        match self {
            Self::None => id.to_owned(),
            Self::Absent => format!("{id}.absent"),
            Self::Matches(etag) => format!("{id}.{}", hex::encode(etag)),
        }
    }

    /// Returns S3's id of the upload, and the condition.
    pub(super) fn split_off(shown: &str) -> Option<(&str, Self)> {
        match shown.split_once('.') {
            None => Some((shown, Self::None)),
            Some((id, "absent")) => Some((id, Self::Absent)),
            Some((id, digits)) => {
                let etag = hex::decode(digits).ok().filter(|etag| !is_blank(etag))?;
                Some((id, Self::Matches(String::from_utf8(etag).ok()?)))
            }
        }
    }

    /// Gives the commit both its own conditions and this one.
    pub(super) fn add_to(&self, commit: Call, request: &Request<'_>) -> Result<Call, Refusal> {
        let commit = with_conditions(commit, request)?;
        let sent = request.header("if-match")?.map(|etag| etag.trim_matches('"'));
        match (self, sent) {
            (Self::None, _) => Ok(commit),
            (Self::Absent, None) => Ok(commit.header("if-none-match", "*")),
            (Self::Matches(_), _) if request.header("if-none-match")?.is_some() => {
                Err(condition_failed("If-None-Match"))
            }
            (Self::Matches(kept), Some(_)) if kept == "*" => Ok(commit),
            (Self::Matches(kept), _) if sent.is_none_or(|sent| sent == "*" || sent == kept) => {
                Ok(commit.header("if-match", kept))
            }
            (Self::Absent | Self::Matches(_), _) => Err(condition_failed("If-Match")),
        }
    }

    /// Names the condition that has failed, which the headers of the commit do not tell.
    pub(super) fn explain(&self, error: S3Error) -> Refusal {
        match (self, error.code) {
            (Self::Absent, S3ErrorCode::PreconditionFailed) => condition_failed("If-None-Match"),
            _ => missing_fails_condition(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::KeptCondition;

    #[test]
    fn a_condition_comes_back_from_the_id() {
        for kept in [KeptCondition::None, KeptCondition::Absent, KeptCondition::Matches("a.b-2".to_owned())] {
            assert_eq!(KeptCondition::split_off(&kept.append_to("77")), Some(("77", kept)));
        }
        assert!(["77.", "77.x", "77.20"].iter().all(|id| KeptCondition::split_off(id).is_none()));
    }
}
