//! The conditions of a delete request.

use cairn_types::UnixMillis;
use cairn_types::s3::ETag;

use super::ETagMatch;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::{RequestHeaders, parse_date};

/// Conditions that a version must meet to be deleted.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct DeletePreconditions {
    /// `If-Match` of DeleteObject, or `<ETag>` of one key in DeleteObjects.
    pub etag: Option<ETagMatch>,
    /// `x-amz-if-match-last-modified-time`, or `<LastModifiedTime>`. Fractions of a second are ignored.
    pub last_modified: Option<UnixMillis>,
    /// `x-amz-if-match-size`, or `<Size>`.
    pub size: Option<u64>,
}

impl DeletePreconditions {
    /// Reads the conditions of `DeleteObject`.
    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        for name in ["if-none-match", "if-modified-since", "if-unmodified-since"] {
            if headers.has(name) {
                return Err(S3Error::not_implemented_header(name));
            }
        }
        let (time, size) = ("x-amz-if-match-last-modified-time", "x-amz-if-match-size");
        Ok(Self {
            etag: headers.nonempty("if-match")?.map(|text| ETagMatch::parse("If-Match", text)).transpose()?,
            last_modified: headers.nonempty(time)?.map(|text| Self::parse_time(time, text)).transpose()?,
            size: headers.nonempty(size)?.map(|text| Self::parse_size(size, text)).transpose()?,
        })
    }

    /// Reads a time in any form that SDKs write.
    pub(crate) fn parse_time(name: &'static str, text: &str) -> Result<UnixMillis, S3Error> {
        parse_date(text).ok_or_else(|| S3Error::invalid_argument(name, text, format!("{name} is not a date")))
    }

    /// Reads a size in bytes.
    pub(crate) fn parse_size(name: &'static str, text: &str) -> Result<u64, S3Error> {
        text.trim().parse().map_err(|_| S3Error::invalid_argument(name, text, format!("{name} is not a size")))
    }

    /// Returns whether there is no condition.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// Returns whether an existing version meets all conditions.
    pub fn hold(&self, etag: &ETag, last_modified: UnixMillis, size: u64) -> bool {
        self.etag.as_ref().is_none_or(|tags| tags.contains(etag))
            && self.last_modified.is_none_or(|time| time.seconds() == last_modified.seconds())
            && self.size.is_none_or(|bytes| bytes == size)
    }

    /// Returns the error for a delete whose conditions are not met.
    pub fn failed() -> S3Error {
        S3Error::new(S3ErrorCode::PreconditionFailed).element("Condition", "If-Match")
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;
    use cairn_types::s3::ETag;
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{DeletePreconditions, RequestHeaders};
    use crate::error::S3ErrorCode;
    use crate::query::Query;

    fn parse(name: &'static str, value: &'static str) -> Result<DeletePreconditions, S3ErrorCode> {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_static(value));
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        DeletePreconditions::of_headers(&headers).map_err(|error| error.code)
    }

    #[test]
    fn conditions_hold_or_fail() {
        let modified = crate::header::parse_http_date("Fri, 20 Nov 2026 12:00:00 GMT").expect("date");
        for (name, value, holds) in [
            ("if-match", "\"e\"", true),
            ("if-match", "*", true),
            ("if-match", "\"x\"", false),
            ("x-amz-if-match-size", "7", true),
            ("x-amz-if-match-size", "8", false),
            ("x-amz-if-match-last-modified-time", "Fri, 20 Nov 2026 12:00:00 GMT", true),
            ("x-amz-if-match-last-modified-time", "2026-11-20T12:00:00Z", true),
            ("x-amz-if-match-last-modified-time", "2026-11-20T12:00:01Z", false),
        ] {
            let conditions = parse(name, value).expect(value);
            assert!(!conditions.is_none());
            let verdict = conditions.hold(&ETag::new("e"), UnixMillis(modified.0 + 400), 7);
            assert_eq!(verdict, holds, "{name}: {value}");
        }
    }

    #[test]
    fn bad_conditions_are_refused() {
        for (name, value, code) in [
            ("x-amz-if-match-size", "-1", S3ErrorCode::InvalidArgument),
            ("x-amz-if-match-last-modified-time", "soon", S3ErrorCode::InvalidArgument),
            ("if-none-match", "*", S3ErrorCode::NotImplemented),
            ("if-unmodified-since", "x", S3ErrorCode::NotImplemented),
        ] {
            assert_eq!(parse(name, value), Err(code), "{name}");
        }
    }
}
