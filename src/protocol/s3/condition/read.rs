//! The `If-*` conditions on an object that is being read, copied or renamed.

use cairn_types::UnixMillis;
use cairn_types::s3::ETag;

use super::ETagMatch;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::{RequestHeaders, parse_date};
use crate::large_object::without_part_count;

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ReadConditions {
    pub if_match: Option<ETagMatch>,
    pub if_none_match: Option<ETagMatch>,
    pub if_modified_since: Option<UnixMillis>,
    pub if_unmodified_since: Option<UnixMillis>,
    /// Whether tags match in any case. OSS shows them in upper case, whatever is stored.
    pub ignores_case: bool,
    /// Whether `MD5` also matches the stored tag `MD5-N`. Swift shows tags without that suffix.
    pub ignores_part_count: bool,
}

/// A condition that is not met. Holds the name of its header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UnmetCondition {
    /// The client already has these bytes. A read answers 304.
    NotModified(&'static str),
    /// The object is not the one that the client expects. The response is 412.
    Failed(&'static str),
}

impl ReadConditions {
    /// Reads the conditions of a GET or HEAD. Ignores malformed dates, as HTTP demands.
    pub(crate) fn of_read(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let date = |name| Ok::<_, S3Error>(headers.text(name)?.and_then(parse_date));
        Ok(Self {
            ignores_case: headers.dialect() == Dialect::Oss,
            ignores_part_count: false,
            if_match: etags(headers, "if-match")?,
            if_none_match: etags(headers, "if-none-match")?,
            if_modified_since: date("if-modified-since")?,
            if_unmodified_since: date("if-unmodified-since")?,
        })
    }

    /// Returns whether a tag of the request stands for the stored tag.
    pub(crate) fn is_same(&self, sent: &ETag, stored: &ETag) -> bool {
        sent.matches(stored)
            || (self.ignores_case && sent.text.eq_ignore_ascii_case(&stored.text))
            || (self.ignores_part_count && sent.text == without_part_count(stored))
    }

    fn is_listed(&self, tags: &ETagMatch, stored: &ETag) -> bool {
        match tags {
            ETagMatch::Any => true,
            ETagMatch::OneOf(tags) => tags.iter().any(|sent| self.is_same(sent, stored)),
        }
    }

    /// Reads the conditions on the source of a copy. Refuses malformed dates: ignoring them would make the write
    /// unconditional.
    pub(crate) fn of_copy_source(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        Self::of_source(
            headers,
            [
                "x-amz-copy-source-if-match",
                "x-amz-copy-source-if-none-match",
                "x-amz-copy-source-if-modified-since",
                "x-amz-copy-source-if-unmodified-since",
            ],
        )
    }

    /// Reads the conditions on the source of a rename, like those of a copy.
    pub(crate) fn of_rename_source(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        Self::of_source(
            headers,
            [
                "x-amz-rename-source-if-match",
                "x-amz-rename-source-if-none-match",
                "x-amz-rename-source-if-modified-since",
                "x-amz-rename-source-if-unmodified-since",
            ],
        )
    }

    fn of_source(headers: &RequestHeaders<'_>, names: [&'static str; 4]) -> Result<Self, S3Error> {
        let [if_match, if_none_match, if_modified_since, if_unmodified_since] = names;
        let date = |name: &'static str| match headers.nonempty(name)? {
            None => Ok(None),
            Some(text) => parse_date(text)
                .map(Some)
                .ok_or_else(|| S3Error::invalid_argument(name, text, format!("{name} is not a date"))),
        };
        Ok(Self {
            ignores_case: headers.dialect() == Dialect::Oss,
            ignores_part_count: false,
            if_match: etags(headers, if_match)?,
            if_none_match: etags(headers, if_none_match)?,
            if_modified_since: date(if_modified_since)?,
            if_unmodified_since: date(if_unmodified_since)?,
        })
    }

    /// Evaluates the conditions with S3's precedence: `If-Match` overrides `If-Unmodified-Since`, and `If-None-Match`
    /// overrides `If-Modified-Since`. Dates are compared in whole seconds, the resolution of HTTP dates.
    pub fn evaluate(&self, etag: &ETag, last_modified: UnixMillis) -> Result<(), UnmetCondition> {
        let seconds = last_modified.seconds();
        match (&self.if_match, self.if_unmodified_since) {
            (Some(tags), _) if !self.is_listed(tags, etag) => return Err(UnmetCondition::Failed("If-Match")),
            (None, Some(limit)) if seconds > limit.seconds() => {
                return Err(UnmetCondition::Failed("If-Unmodified-Since"));
            }
            _ => {}
        }
        match (&self.if_none_match, self.if_modified_since) {
            (Some(tags), _) if self.is_listed(tags, etag) => Err(UnmetCondition::NotModified("If-None-Match")),
            (None, Some(limit)) if seconds <= limit.seconds() => Err(UnmetCondition::NotModified("If-Modified-Since")),
            _ => Ok(()),
        }
    }

    /// Evaluates the conditions for the source of a copy. Any unmet condition results in 412, but OSS has 304 too.
    pub fn evaluate_copy_source(&self, etag: &ETag, last_modified: UnixMillis) -> Result<(), S3Error> {
        self.evaluate(etag, last_modified).map_err(|unmet| {
            let (UnmetCondition::NotModified(condition) | UnmetCondition::Failed(condition)) = unmet;
            let error = failed(format!("x-amz-copy-source-{condition}"));
            if matches!(unmet, UnmetCondition::NotModified(_)) { error.in_oss(S3ErrorCode::NotModified) } else { error }
        })
    }
}

impl From<UnmetCondition> for S3Error {
    fn from(unmet: UnmetCondition) -> Self {
        match unmet {
            UnmetCondition::NotModified(_) => S3ErrorCode::NotModified.into(),
            UnmetCondition::Failed(condition) => failed(condition),
        }
    }
}

fn failed(condition: impl Into<String>) -> S3Error {
    S3Error::new(S3ErrorCode::PreconditionFailed).element("Condition", condition)
}

fn etags(headers: &RequestHeaders<'_>, name: &'static str) -> Result<Option<ETagMatch>, S3Error> {
    headers.nonempty(name)?.map(|text| ETagMatch::parse(name, text)).transpose()
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;
    use cairn_types::s3::ETag;
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{ReadConditions, RequestHeaders, S3Error, UnmetCondition};
    use crate::error::S3ErrorCode;
    use crate::query::Query;

    const MODIFIED: &str = "Fri, 20 Nov 2026 12:00:00 GMT";
    const BEFORE: &str = "Fri, 20 Nov 2026 11:59:59 GMT";
    const AFTER: &str = "Fri, 20 Nov 2026 12:00:01 GMT";

    fn map(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().expect("name"), HeaderValue::from_static(value))).collect()
    }

    fn object() -> (ETag, UnixMillis) {
        let modified = super::parse_date(MODIFIED).expect("date");
        (ETag::new("e"), UnixMillis(modified.0 + 500))
    }

    fn read(pairs: &[(&'static str, &'static str)]) -> Result<(), UnmetCondition> {
        let headers = map(pairs);
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        let (etag, modified) = object();
        ReadConditions::of_read(&headers).expect("good").evaluate(&etag, modified)
    }

    #[test]
    fn reads_follow_the_precedence_of_s3() {
        let (m, nm, ms, us) = ("if-match", "if-none-match", "if-modified-since", "if-unmodified-since");
        for (pairs, expected) in [
            (vec![], Ok(())),
            (vec![(m, "\"e\"")], Ok(())),
            (vec![(m, "*")], Ok(())),
            (vec![(m, "\"x\"")], Err(UnmetCondition::Failed("If-Match"))),
            (vec![(nm, "\"x\"")], Ok(())),
            (vec![(nm, "\"e\"")], Err(UnmetCondition::NotModified("If-None-Match"))),
            (vec![(nm, "*")], Err(UnmetCondition::NotModified("If-None-Match"))),
            (vec![(ms, BEFORE)], Ok(())),
            (vec![(ms, MODIFIED)], Err(UnmetCondition::NotModified("If-Modified-Since"))),
            (vec![(ms, AFTER)], Err(UnmetCondition::NotModified("If-Modified-Since"))),
            (vec![(us, BEFORE)], Err(UnmetCondition::Failed("If-Unmodified-Since"))),
            (vec![(us, MODIFIED)], Ok(())),
            (vec![(us, AFTER)], Ok(())),
            // A condition on the ETag overrides the one on the date.
            (vec![(m, "\"e\""), (us, BEFORE)], Ok(())),
            (vec![(m, "\"x\""), (us, AFTER)], Err(UnmetCondition::Failed("If-Match"))),
            (vec![(nm, "\"e\""), (ms, BEFORE)], Err(UnmetCondition::NotModified("If-None-Match"))),
            (vec![(nm, "\"x\""), (ms, AFTER)], Ok(())),
            (vec![(m, "\"e\""), (nm, "\"e\"")], Err(UnmetCondition::NotModified("If-None-Match"))),
            (vec![(m, "\"x\""), (nm, "\"e\"")], Err(UnmetCondition::Failed("If-Match"))),
            (vec![(us, BEFORE), (ms, AFTER)], Err(UnmetCondition::Failed("If-Unmodified-Since"))),
            // HTTP requires a malformed date to be ignored.
            (vec![(ms, "soon"), (us, "never"), (m, "")], Ok(())),
        ] {
            assert_eq!(read(&pairs), expected, "{pairs:?}");
        }
    }

    #[test]
    fn an_unmet_condition_has_its_status() {
        assert_eq!(S3Error::from(UnmetCondition::NotModified("If-None-Match")).code, S3ErrorCode::NotModified);
        let failed = S3Error::from(UnmetCondition::Failed("If-Match"));
        assert_eq!(failed.code, S3ErrorCode::PreconditionFailed);
        assert_eq!(failed.elements(), [("Condition", "If-Match".to_owned())]);
    }

    #[test]
    fn sources_of_copies_fail_with_412_only() {
        for (name, value, good) in [
            ("x-amz-copy-source-if-match", "e", true),
            ("x-amz-copy-source-if-match", "x", false),
            ("x-amz-copy-source-if-none-match", "e", false),
            ("x-amz-copy-source-if-modified-since", AFTER, false),
            ("x-amz-copy-source-if-unmodified-since", BEFORE, false),
            ("x-amz-copy-source-if-unmodified-since", AFTER, true),
        ] {
            let headers = map(&[(name, value)]);
            let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
            let (etag, modified) = object();
            let conditions = ReadConditions::of_copy_source(&headers).expect("good");
            let verdict = conditions.evaluate_copy_source(&etag, modified).map_err(|error| error.code);
            assert_eq!(verdict, if good { Ok(()) } else { Err(S3ErrorCode::PreconditionFailed) }, "{name}: {value}");
        }
    }

    #[test]
    fn a_copy_with_a_malformed_date_condition_is_refused() {
        let headers = map(&[("x-amz-copy-source-if-unmodified-since", "soon")]);
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        assert_eq!(ReadConditions::of_copy_source(&headers).expect_err("bad").code, S3ErrorCode::InvalidArgument);
    }
}
