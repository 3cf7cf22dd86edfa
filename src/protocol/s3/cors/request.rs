//! CORS requests, and the response headers that allow them.
//!
//! Suppose that a web page uses a bucket. The site that the page comes from is called the page's *origin*. For some
//! requests, the browser first asks for permission with a *preflight* request. Then it sends the real request, called
//! the *cross-origin request*.

use http::header::{ACCESS_CONTROL_REQUEST_METHOD, HeaderMap, HeaderName, HeaderValue, ORIGIN};
use http::{Method, StatusCode, header};

use super::CorsMethod;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::limits::CORS_ASKED_HEADERS_MAX;
use crate::response::{IntoResponse, Response};

/// An `OPTIONS` request. It asks whether a page from `origin` may send a request with `method` and `headers`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Preflight {
    /// `Origin`.
    pub origin: String,
    /// `Access-Control-Request-Method`.
    pub method: CorsMethod,
    /// `Access-Control-Request-Headers`, in lower case.
    pub headers: Vec<String>,
}

impl Preflight {
    /// Reads the headers.
    ///
    /// # Errors
    ///
    /// `BadRequest` if the origin is missing, the method is missing or unsupported, or the request lists more than
    /// [`CORS_ASKED_HEADERS_MAX`] headers.
    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let Some(origin) = headers.nonempty("origin")? else {
            return Err(bad("Insufficient information. Origin request header needed.".to_owned()));
        };
        let method = headers.nonempty("access-control-request-method")?;
        let invalid = || bad(format!("Invalid Access-Control-Request-Method: {}", method.unwrap_or("null")));
        let method = method.and_then(CorsMethod::from_name).ok_or_else(invalid)?;
        let asked = headers.nonempty("access-control-request-headers")?.unwrap_or_default();
        let names = asked.split(',').map(str::trim).filter(|name| !name.is_empty());
        let names: Vec<String> = names.take(CORS_ASKED_HEADERS_MAX + 1).map(str::to_ascii_lowercase).collect();
        if names.len() > CORS_ASKED_HEADERS_MAX {
            return Err(bad(format!(
                "Access-Control-Request-Headers names more than {CORS_ASKED_HEADERS_MAX} headers"
            )));
        }
        Ok(Self { origin: origin.to_owned(), method, headers: names })
    }

    /// Returns the error for a request that names no bucket.
    pub fn without_bucket() -> S3Error {
        forbidden("CORSResponse: Bucket not found")
    }

    /// Returns the error for a bucket without rules.
    pub fn without_rules() -> S3Error {
        forbidden("CORSResponse: CORS is not enabled for this bucket.")
    }
}

fn forbidden(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessForbidden, message)
}

fn bad(message: String) -> S3Error {
    S3Error::with_message(S3ErrorCode::BadRequest, message)
}

/// The origin and the method of a cross-origin request. They decide which rule applies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CrossOriginRequest<'a> {
    /// `Origin`.
    pub origin: &'a str,
    /// The method that a rule must allow. It is the request's own method, unless `Access-Control-Request-Method`
    /// specifies a different one. S3 honours that header even outside preflight requests.
    pub method: &'a str,
}

impl<'a> CrossOriginRequest<'a> {
    /// Reads the headers of a request. `None` for a request without an origin.
    pub fn of_request(method: &'a Method, headers: &'a HeaderMap) -> Option<Self> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).filter(|text| !text.is_empty());
        let method = text(ACCESS_CONTROL_REQUEST_METHOD).unwrap_or(method.as_str());
        text(ORIGIN).map(|origin| Self { origin, method })
    }
}

const VARY: HeaderValue =
    HeaderValue::from_static("Origin, Access-Control-Request-Headers, Access-Control-Request-Method");

/// The values of the CORS response headers, taken from the rule that matched a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CorsHeaders {
    /// The origin for `Access-Control-Allow-Origin`. `None` if the rule allows all origins; the header is then `*`.
    pub(super) origin: Option<String>,
    pub(super) methods: Vec<CorsMethod>,
    /// The names for `Access-Control-Allow-Headers`. A preflight gets those that it asked for.
    pub(super) headers: Vec<String>,
    pub(super) exposed: Vec<String>,
    pub(super) max_age_seconds: Option<u32>,
}

impl CorsHeaders {
    /// Adds the headers to a response.
    pub fn write(&self, out: &mut HeaderMap) {
        let mut put = |name: HeaderName, text: &str| {
            if let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) {
                out.insert(name, value);
            }
        };
        put(header::ACCESS_CONTROL_ALLOW_ORIGIN, self.origin.as_deref().unwrap_or("*"));
        // Allow credentials (such as cookies) only for a named origin. Browsers refuse them together with `*`.
        if self.origin.is_some() {
            put(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
        }
        let methods: Vec<&str> = self.methods.iter().map(|method| method.as_str()).collect();
        put(header::ACCESS_CONTROL_ALLOW_METHODS, &methods.join(", "));
        if !self.headers.is_empty() {
            put(header::ACCESS_CONTROL_ALLOW_HEADERS, &self.headers.join(", "));
        }
        if !self.exposed.is_empty() {
            put(header::ACCESS_CONTROL_EXPOSE_HEADERS, &self.exposed.join(", "));
        }
        if let Some(seconds) = self.max_age_seconds {
            put(header::ACCESS_CONTROL_MAX_AGE, &seconds.to_string());
        }
        out.insert(header::VARY, VARY);
    }

    /// Adds only `Vary`. Used if no rule matches the request, so that caches do not reuse the response for another
    /// origin.
    pub(super) fn write_vary(out: &mut HeaderMap) {
        out.insert(header::VARY, VARY);
    }
}

impl IntoResponse for CorsHeaders {
    /// Builds the response to a preflight.
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        self.write(&mut response.head.headers);
        response
    }
}
