//! Cross-origin resource sharing (CORS): the rules of a bucket, and the response headers for browsers.
//!
//! # Invariants
//!
//! The first rule that matches is used. `Access-Control-Allow-Origin` is `*` only if the matching origin pattern is
//! exactly `*`. Otherwise the header names the request's origin. The `Vary` header stops caches from reusing the
//! response for other origins.
//!
//! # Limits
//!
//! The number of rules and patterns is bounded. Matching takes linear time.

mod default_origins;
mod document;
mod request;
mod rule;

pub use default_origins::DefaultOrigins;
pub use request::{CorsHeaders, CrossOriginRequest, Preflight};
pub use rule::{CorsConfiguration, CorsMethod, CorsRule};

#[cfg(test)]
mod tests;
