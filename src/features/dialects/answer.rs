//! The two ends of a request: an answer, or a refusal that the dialect still has to spell.

use std::borrow::Cow;

use bytes::Bytes;
use cairn_http_server::http1::ResponseBody;
use cairn_s3::response::ResponseHead;
use cairn_s3::{S3Error, S3ErrorCode};
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

/// The gateway adds `Date`, `Server` and the request's id, and drops the body if the method is HEAD.
pub struct Answer {
    pub head: ResponseHead,
    pub body: ResponseBody,
}

impl Answer {
    pub fn empty(status: StatusCode) -> Self {
        Self { head: ResponseHead::new(status), body: ResponseBody::Empty }
    }

    pub fn document(status: StatusCode, content_type: &'static str, document: impl Into<Bytes>) -> Self {
        let mut head = ResponseHead::new(status);
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        Self { head, body: ResponseBody::Whole(document.into()) }
    }

    /// Sets a header. Leaves out a value that no header can carry, such as one with a line break.
    pub fn set(&mut self, name: &'static str, value: impl AsRef<[u8]>) -> &mut Self {
        if let Ok(value) = HeaderValue::from_bytes(value.as_ref()) {
            self.head.headers.insert(name, value);
        }
        self
    }
}

/// An error as logs and metrics show it, and the dialect's own status and code where these do not follow from it.
#[derive(Clone, PartialEq, Debug)]
pub struct Refusal {
    pub error: S3Error,
    pub status: Option<StatusCode>,
    pub code: Option<&'static str>,
}

impl Refusal {
    pub fn new(status: StatusCode, logged_as: S3ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self { error: S3Error::with_message(logged_as, message), status: Some(status), code: None }
    }

    pub fn bad_request(message: impl Into<Cow<'static, str>>) -> Self {
        S3Error::with_message(S3ErrorCode::InvalidArgument, message).into()
    }

    /// Refuses a feature that Cairn lacks, such as `X-Delete-At`.
    pub fn not_implemented(feature: &str) -> Self {
        S3Error::with_message(S3ErrorCode::NotImplemented, format!("{feature} is not implemented.")).into()
    }

    #[must_use]
    pub fn with_code(self, code: &'static str) -> Self {
        Self { code: Some(code), ..self }
    }
}

impl From<S3Error> for Refusal {
    fn from(error: S3Error) -> Self {
        Self { error, status: None, code: None }
    }
}

impl From<S3ErrorCode> for Refusal {
    fn from(code: S3ErrorCode) -> Self {
        S3Error::new(code).into()
    }
}
