//! Authentication errors, with the same messages as in AWS.

use std::borrow::Cow;

use cairn_types::UnixMillis;
use http::{HeaderName, HeaderValue};

use super::date::RequestTime;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::CLOCK_SKEW_MAX;

/// Where a request carries its SigV4 signature. The same mistake has one error code in a header and another in a query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Place {
    /// The `Authorization` header.
    Header,
    /// The query of a presigned URL, or the fields of a form.
    Query,
}

impl Place {
    /// Returns the error for malformed credentials.
    pub(super) fn malformed(self, detail: &str) -> S3Error {
        match self {
            Self::Header => S3Error::with_message(
                S3ErrorCode::AuthorizationHeaderMalformed,
                format!("The authorization header is malformed; {detail}"),
            ),
            Self::Query => query_parameters(format!("Error parsing the X-Amz-Credential parameter; {detail}")),
        }
    }

    /// Returns the error for a request that was signed for another region. The error names our region in the body, and
    /// also in a header because HEAD responses have no body.
    pub(super) fn wrong_region(self, signed: &str, ours: &str) -> S3Error {
        let error = self.malformed(&format!("the region '{signed}' is wrong; expecting '{ours}'"));
        let error = error.element("Region", ours);
        match HeaderValue::from_bytes(ours.as_bytes()) {
            Ok(value) => error.header(HeaderName::from_static("x-amz-bucket-region"), value),
            Err(_) => error,
        }
    }
}

pub(super) fn query_parameters(words: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::with_message(S3ErrorCode::AuthorizationQueryParametersError, words)
}

pub(super) fn denied(words: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, words)
}

pub(super) fn headers_not_signed(names: &[&str]) -> S3Error {
    denied("There were headers present in the request which were not signed")
        .element("HeadersNotSigned", names.join(", "))
}

pub(super) fn two_mechanisms() -> S3Error {
    S3Error::with_message(
        S3ErrorCode::InvalidArgument,
        "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter \
         or the Authorization header should be specified",
    )
}

pub(super) fn unsupported_type() -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidArgument, "Unsupported Authorization Type")
}

pub(super) fn version_two_refused() -> S3Error {
    S3Error::with_message(
        S3ErrorCode::InvalidRequest,
        "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.",
    )
}

pub(super) fn no_valid_date() -> S3Error {
    denied("AWS authentication requires a valid Date or x-amz-date header")
}

pub(super) fn signature_does_not_match() -> S3Error {
    S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
}

pub(super) fn signed_header_is_missing(name: &str) -> S3Error {
    let words = format!("{} The signed header {name} is missing.", S3ErrorCode::SignatureDoesNotMatch.message());
    S3Error::with_message(S3ErrorCode::SignatureDoesNotMatch, words)
}

/// Returns the error for a query parameter that anybody could have added to a request with a SigV2 signature.
pub(super) fn parameter_not_signed(name: &str) -> S3Error {
    let words = format!("Signature version 2 does not cover the query parameter {name}. Remove it, or use version 4.");
    S3Error::with_message(S3ErrorCode::SignatureDoesNotMatch, words)
}

/// Checks that the request's signing time is within 15 minutes of our clock ([`CLOCK_SKEW_MAX`]).
pub(super) fn check_skew(time: RequestTime, now: UnixMillis) -> Result<(), S3Error> {
    let ours = RequestTime::from_millis(now);
    if time.seconds.abs_diff(ours.seconds) <= CLOCK_SKEW_MAX.as_secs() {
        return Ok(());
    }
    Err(S3Error::new(S3ErrorCode::RequestTimeTooSkewed)
        .element("RequestTime", time.to_iso())
        .element("ServerTime", now.to_string())
        .element("MaxAllowedSkewMilliseconds", CLOCK_SKEW_MAX.as_millis().to_string()))
}
