//! Errors as the visitors of a website see them.

use http::header::{ACCEPT_RANGES, ETAG, LAST_MODIFIED};
use http::{Method, StatusCode};

use crate::error::{RequestIds, S3Error};
use crate::response::{Response, ResponseBody, ResponseHead};
use crate::xml::escape_into;

/// Returns the HTML page for an error. For `HEAD` and for status 304 it has no body.
pub fn error_page(error: &S3Error, method: &Method, ids: RequestIds<'_>) -> Response {
    let status = error.code.status();
    if status == StatusCode::NOT_MODIFIED {
        return error.to_response(method, ids);
    }
    let mut page =
        format!("<!DOCTYPE html>\n<html>\n<head><title>{status}</title></head>\n<body>\n<h1>{status}</h1>\n<ul>\n");
    let details = error.elements().iter().map(|(name, text)| (*name, text.as_str()));
    let items = [("Code", error.code.as_str()), ("Message", &*error.message)].into_iter().chain(details);
    for (name, text) in items.chain([("RequestId", ids.request_id), ("HostId", ids.host_id)]) {
        page.extend(["<li>", name, ": "]);
        escape_into(&mut page, text);
        page.push_str("</li>\n");
    }
    page.push_str("</ul>\n</body>\n</html>\n");
    let mut head = ResponseHead::new(status);
    head.text("content-type", "text/html; charset=utf-8");
    mark_as_error(&mut head, error);
    let body = if *method == Method::HEAD { ResponseBody::Empty } else { ResponseBody::Document(page.into()) };
    Response { head, body }
}

/// Gives the head of an error document the status and the headers of `error`.
pub fn mark_as_error(head: &mut ResponseHead, error: &S3Error) {
    head.status = error.code.status();
    // With the error document's date, a cache could revalidate the error after the page has become readable.
    for name in [ETAG, LAST_MODIFIED, ACCEPT_RANGES] {
        head.headers.remove(name);
    }
    head.headers.extend(error.headers().iter().cloned());
    head.text("x-amz-error-code", error.code.as_str());
}
