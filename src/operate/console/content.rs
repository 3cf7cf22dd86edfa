//! The one rule that keeps stored content from running in the console's origin.
//!
//! The rule does not ask whether a body is an object: it treats every answer of S3 as one. Types and headers pass only
//! if they are listed here, so a forgotten case is a download.

use axum::body::Body;
use cairn_http_server::http1::ResponseBody;
use cairn_s3::auth::uri_encode;
use http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, HeaderName, HeaderValue, Response};

/// SVG is missing on purpose: it is a document that can hold scripts.
const SHOWN_TYPES: &[&str] = &[
    "application/pdf",
    "audio/aac",
    "audio/flac",
    "audio/mp4",
    "audio/mpeg",
    "audio/ogg",
    "audio/wav",
    "audio/webm",
    "audio/x-wav",
    "image/avif",
    "image/bmp",
    "image/gif",
    "image/jpeg",
    "image/png",
    "image/webp",
    "video/mp4",
    "video/ogg",
    "video/quicktime",
    "video/webm",
];
const PASSED_HEADERS: &[&str] =
    &["accept-ranges", "connection", "content-length", "content-range", "etag", "last-modified", "retry-after"];
/// The page reads these as `x-cairn-stored-NAME`, so that the browser does not obey them.
pub(crate) const STORED_HEADERS: &[&str] =
    &["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Show,
    Save,
    /// Only a picture is shown. The browser undoes a stored `Content-Encoding`, as for a link to the S3 port.
    Share,
    /// The bytes go to the browser's PDF viewer, whatever their stored type is. Only the page may put them in a frame.
    Pdf,
}

/// Adds the headers that every answer of the port has. Only the page itself brings another policy.
pub(crate) fn add_guards(headers: &mut HeaderMap) {
    headers.entry(CONTENT_SECURITY_POLICY).or_insert_with(|| HeaderValue::from_static("sandbox"));
    headers.entry(CACHE_CONTROL).or_insert_with(|| HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
}

/// Makes an answer of S3 harmless. `name` is the name for a saved file.
pub(crate) fn disarm(response: Response<ResponseBody>, name: &str, intent: Intent) -> Response<Body> {
    let (mut head, body) = response.into_parts();
    let sent = std::mem::take(&mut head.headers);
    for (header, value) in &sent {
        let text = header.as_str();
        if intent == Intent::Share && text == "content-encoding" {
            head.headers.append(header, value.clone());
        } else if STORED_HEADERS.contains(&text) {
            let renamed = HeaderName::try_from(format!("x-cairn-stored-{text}")).expect("the list has valid names");
            head.headers.append(renamed, value.clone());
        } else if PASSED_HEADERS.contains(&text) || text.starts_with("x-amz-") || text.starts_with("x-cairn-") {
            head.headers.append(header, value.clone());
        }
    }
    let essence = sent.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next()).unwrap_or_default();
    let shown = SHOWN_TYPES.iter().find(|listed| listed.eq_ignore_ascii_case(essence.trim()));
    let (content_type, place) = match (shown, intent) {
        (_, Intent::Pdf) => ("application/pdf", "inline"),
        // Under the sandbox, some browsers show a blank tab for a PDF or a video. A link's reader has no other way to it.
        (Some(listed), Intent::Share) if !listed.starts_with("image/") => (*listed, "attachment"),
        (Some(listed), Intent::Show | Intent::Share) => (*listed, "inline"),
        _ => ("application/octet-stream", "attachment"),
    };
    let disposition = format!("{place}; filename*=UTF-8''{}", uri_encode(name.as_bytes()));
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    head.headers.insert(CONTENT_DISPOSITION, disposition.try_into().expect("the name is percent-encoded"));
    if intent == Intent::Pdf {
        head.headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox; frame-ancestors 'self'"));
    }
    Response::from_parts(head, Body::new(body))
}
