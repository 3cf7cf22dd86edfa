//! Sends a request without a signature, and tells the page how it was answered. The page cannot ask the S3 port itself,
//! because that has another origin.

use bytes::Bytes;
use http::header::{RANGE, REFERER};
use http::{HeaderValue, Method, Request, StatusCode};
use serde_json::json;

use crate::forward::{request, require_success};
use crate::json::{Answer, Failure, answer};
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::target::Target;

/// Reads the first byte of `key`, or else lists `prefix`, as a stranger at the visitor's address who comes from the page
/// `referer`.
pub(crate) async fn try_anonymously(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let mut target = Target::parse(call.query())?;
    let referer = target.take("referer");
    let prefix = target.take("prefix").unwrap_or_default();
    let namespace = session.identity.namespace();
    if !target.bucket.contains(':') && !namespace.as_str().is_empty() {
        target.bucket = format!("{}:{}", namespace.as_str(), target.bucket);
    }
    let listing = [("prefix".to_owned(), prefix), ("max-keys".to_owned(), "1".to_owned())];
    target.parameters = if target.key.is_empty() { listing.into() } else { Vec::new() };

    let mut request = strangers_request(&call, &target.uri())?;
    if !target.key.is_empty() {
        request.headers_mut().insert(RANGE, HeaderValue::from_static("bytes=0-0"));
    }
    if let Some(referer) = referer {
        let value = HeaderValue::try_from(referer).map_err(|_| Failure::invalid("An address is one line of text."))?;
        request.headers_mut().insert(REFERER, value);
    }
    let refusal = match require_success(call.visit.call(request).await).await {
        Ok(_) => None,
        // An empty object has no first byte.
        Err(failure) if failure.status == StatusCode::RANGE_NOT_SATISFIABLE => None,
        Err(failure) if failure.status.is_server_error() => return Err(failure),
        Err(failure) => Some(failure.message),
    };
    Ok(answer(&json!({"refusal": refusal, "path_style": call.shared.settings.path_style})))
}

/// Returns a GET like that of somebody who has typed the address.
pub(super) fn strangers_request(call: &Call, uri: &str) -> Result<Request<Bytes>, Failure> {
    let mut request = request(call, &Method::GET, uri, &[])?;
    request.headers_mut().remove(REFERER);
    Ok(request)
}
