//! The response headers that tell a browser which cross-origin requests are allowed.

use http::header::{HeaderMap, HeaderName, HeaderValue};
use http::{StatusCode, header};

use super::CorsMethod;
use crate::response::Response;

const VARY: HeaderValue =
    HeaderValue::from_static("Origin, Access-Control-Request-Headers, Access-Control-Request-Method");

/// The values of the CORS response headers, taken from the rule that matched a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CorsHeaders {
    /// The origin for `Access-Control-Allow-Origin`. `None` if the rule allows all origins; the header is then `*`.
    pub(super) origin: Option<String>,
    pub(super) methods: Vec<CorsMethod>,
    /// The headers that the preflight asked for.
    pub(super) headers: Vec<String>,
    pub(super) exposed: Vec<String>,
    pub(super) max_age_seconds: Option<u32>,
}

impl CorsHeaders {
    /// Adds the headers to a response.
    pub fn write(&self, out: &mut HeaderMap) {
        let mut put = |name: HeaderName, text: &str| {
            if let Ok(value) = HeaderValue::from_str(text) {
                out.insert(name, value);
            }
        };
        put(header::ACCESS_CONTROL_ALLOW_ORIGIN, self.origin.as_deref().unwrap_or("*"));
        // Browsers refuse credentials if the response allows `*` instead of a named origin.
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

    /// Adds only `Vary`, for a request that no rule matches: caches must not reuse its response for another origin.
    pub(super) fn write_vary(out: &mut HeaderMap) {
        out.insert(header::VARY, VARY);
    }

    /// Builds the response to a preflight.
    pub fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        self.write(&mut response.head.headers);
        response
    }
}
