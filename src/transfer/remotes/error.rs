//! The ways in which a call fails, and their meaning for the caller.

use std::fmt;

use cairn_http_client::HttpError;
use http::Response;

use crate::head::header_text;
use crate::limits::QUOTED_CHARACTERS_MAX;
use crate::store_signs::{Astray, StoreSigns};
use crate::xml::Element;

#[derive(Debug, thiserror::Error)]
pub enum CallError {
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Refused(Refusal),
    /// The text completes the sentence, as in "is not sorted".
    #[error("the server's listing {0}")]
    BadListing(String),
    #[error("the remote's address leads to {0}")]
    Astray(Astray),
    /// The call cannot be sent, for example because a header has a line break.
    #[error("the request cannot be signed: {0}")]
    Invalid(String),
    /// The server works, but its answer about a setting has no known meaning.
    #[error("{0}")]
    Unreadable(String),
    #[error("{0}")]
    Other(String),
}

/// Tells the caller what to do about a [`CallError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Nothing is known about the object: the server is down or hangs, the key is revoked, the bucket is gone, or a
    /// proxy has answered. Try again later.
    Unavailable,
    /// The server asks for fewer requests.
    Throttled,
    /// The server says that the key, version or upload does not exist, or that the version is a delete marker.
    Missing,
    /// A condition such as `If-Match` has failed, or the range lies outside of the object.
    Changed,
    /// The server works, but refuses this request: SSE-C, an archive, a policy, an unknown feature.
    Refused,
    /// A listing is malformed, unsorted or endless.
    BadListing,
}

/// An error answer of the server. Its texts are printable.
#[derive(Debug, Default, thiserror::Error)]
pub struct Refusal {
    pub status: u16,
    /// S3's error code. Empty for a proxy's page, and for most answers to HEAD.
    pub code: String,
    pub message: String,
    /// The bucket's region, if the answer names it.
    pub region: Option<String>,
    pub is_delete_marker: bool,
    /// Whether the answer names the endpoint that serves the bucket.
    pub names_endpoint: bool,
    pub signs: Box<StoreSigns>,
    /// Whether the answer has `x-amz-request-id`, which a proxy's own answer lacks.
    pub has_request_id: bool,
    pub meaning: Meaning,
}

/// The meaning that an operation gives to an error answer.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Meaning {
    /// The key, the version or the upload does not exist.
    Missing,
    /// The setting or the attribute is not set.
    Unset,
    /// The server lacks the operation, or a header of the request.
    Lacking,
    /// The operation does not name this answer.
    #[default]
    Unknown,
}

/// Errors with the status 400 that concern the access key, the bucket or the connection, and so every object.
const GENERAL_CODES: [&str; 13] = [
    "AuthorizationHeaderMalformed",
    "BadDigest",
    "ExpiredToken",
    "IllegalLocationConstraintException",
    "IncompleteBody",
    "InvalidAccessKeyId",
    "InvalidBucketName",
    "InvalidRegion",
    "InvalidToken",
    "RequestTimeout",
    "SignatureDoesNotMatch",
    "XAmzContentSHA256Mismatch",
    "XMinioAdminBucketQuotaExceeded",
];

impl CallError {
    pub fn fault(&self) -> Fault {
        match self {
            Self::Http(_) | Self::Astray(_) | Self::Other(_) => Fault::Unavailable,
            Self::Refused(refusal) => refusal.fault(),
            Self::BadListing(_) => Fault::BadListing,
            Self::Invalid(_) | Self::Unreadable(_) => Fault::Refused,
        }
    }

    pub fn has_code(&self, code: &str) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.code == code)
    }

    pub fn has_status(&self, status: u16) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.status == status)
    }

    /// Returns whether the server says that it lacks the operation.
    pub fn is_not_implemented(&self) -> bool {
        matches!(self, Self::Refused(Refusal { meaning: Meaning::Lacking, .. }))
    }

    /// Returns whether the server says that the setting or the attribute is not set.
    pub fn is_unset(&self) -> bool {
        matches!(self, Self::Refused(Refusal { meaning: Meaning::Unset, .. }))
    }

    /// Returns whether the bucket needs the endpoint of another region. AWS answers 301, and OSS answers 403.
    pub fn is_in_other_region(&self) -> bool {
        let Self::Refused(refusal) = self else { return false };
        matches!(refusal.code.as_str(), "PermanentRedirect" | "IllegalLocationConstraintException")
            || matches!(refusal, Refusal { status: 301, region: Some(_), .. })
            || matches!(refusal, Refusal { status: 301 | 307 | 403, names_endpoint: true, .. })
    }

    /// Returns whether the server cannot store a key of this form. MinIO refuses `a//b` and `./a`.
    pub(crate) fn is_impossible_key(&self) -> bool {
        let codes = ["XMinioInvalidObjectName", "XMinioInvalidResourceName", "InvalidObjectName", "KeyTooLongError"];
        codes.iter().any(|code| self.has_code(code))
    }

    /// Returns whether another attempt may succeed. A call that has timed out has already used up its time.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Self::Http(error) => matches!(error, HttpError::Broken(_)),
            Self::Refused(refusal) => {
                matches!(refusal.status, 200 | 408 | 429 | 500 | 502..=504) || refusal.code == "RequestTimeout"
            }
            Self::BadListing(_) | Self::Astray(_) | Self::Invalid(_) | Self::Unreadable(_) | Self::Other(_) => false,
        }
    }

    pub(crate) fn endless() -> Self {
        Self::BadListing("does not end".to_owned())
    }

    pub(crate) fn no_such_key() -> Self {
        let code = "NoSuchKey".to_owned();
        Self::Refused(Refusal { status: 404, code, meaning: Meaning::Missing, ..Refusal::default() })
    }
}

impl Refusal {
    pub(crate) fn of(answer: &Response<String>) -> Self {
        let document = Element::parse(answer.body()).unwrap_or_default();
        let header = |name| header_text(answer.headers(), name);
        let field = |element, name| printable(document.value(element).or_else(|| header(name)).unwrap_or_default());
        Self {
            status: answer.status().as_u16(),
            code: field("Code", "x-minio-error-code"),
            message: field("Message", "x-minio-error-desc"),
            region: header("x-amz-bucket-region").or_else(|| document.value("Region")).map(printable),
            is_delete_marker: header("x-amz-delete-marker") == Some("true"),
            names_endpoint: document.value("Endpoint").is_some(),
            signs: Box::new(StoreSigns::of(answer.headers())),
            has_request_id: header("x-amz-request-id").is_some(),
            meaning: Meaning::Unknown,
        }
    }

    fn fault(&self) -> Fault {
        match (self.status, self.code.as_str()) {
            (429 | 503, _) | (_, "SlowDown") => Fault::Throttled,
            _ if self.meaning == Meaning::Missing => Fault::Missing,
            _ if self.meaning != Meaning::Unknown => Fault::Refused,
            (412 | 416, _) | (409, "ConditionalRequestConflict") => Fault::Changed,
            (_, code) if code.is_empty() || GENERAL_CODES.contains(&code) => Fault::Unavailable,
            (403, "AccessDenied" | "InvalidObjectState") | (400 | 405 | 409 | 413 | 501, _) => Fault::Refused,
            _ => Fault::Unavailable,
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("the server answers {} {} {}", self.status, self.code, self.message).trim_end())?;
        match (self.status, &self.region) {
            (301..=303 | 307 | 308, Some(region)) => {
                write!(f, " (a redirect, which is refused: use the endpoint of the region {region})")
            }
            (301..=303 | 307 | 308, None) => f.write_str(" (a redirect, which is refused)"),
            _ => Ok(()),
        }
    }
}

/// Shortens a server's text, and escapes the characters that a terminal would obey.
pub fn printable(text: &str) -> String {
    let shortened = |text: &str| text.chars().take(QUOTED_CHARACTERS_MAX).collect::<String>();
    shortened(&cairn_text::output::printable(&shortened(text)))
}

/// Does the same for a key, which can be any bytes.
pub fn printable_key(key: &[u8]) -> String {
    printable(&String::from_utf8_lossy(key))
}

#[cfg(test)]
mod tests {
    use http::Response;

    use super::{CallError, Refusal, printable_key};

    #[test]
    fn a_message_does_not_turn_a_key_into_another() {
        assert_eq!(printable_key("a\nb\u{202e}".as_bytes()), r"a\nb\u{202e}");
    }

    #[test]
    fn a_missing_right_or_a_proxys_redirect_is_no_other_region() {
        for (status, fields, expected) in [
            (301, "<Code>PermanentRedirect</Code>", true),
            (403, "<Code>AccessDenied</Code><Endpoint>other.example</Endpoint>", true),
            (403, "<Code>AccessDenied</Code><Region>here</Region>", false),
            (301, "", false),
        ] {
            let answer = Response::builder().status(status).body(format!("<Error>{fields}</Error>")).unwrap();
            assert_eq!(CallError::Refused(Refusal::of(&answer)).is_in_other_region(), expected, "{fields}");
        }
    }
}
