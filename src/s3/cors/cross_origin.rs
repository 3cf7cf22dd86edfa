//! A cross-origin request that is not a preflight.

use http::header::{ACCESS_CONTROL_REQUEST_METHOD, ORIGIN};
use http::{HeaderMap, Method};

/// The facts about a cross-origin request that decide which rule applies.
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
