//! Refuses the features of Swift that Cairn lacks. A client that got a success would rely on an expiry or a quota.

use cairn_dialects::Refusal;
use http::Method;
use http::header::CONTENT_TYPE;
use http::request::Parts;

use crate::request::Query;

/// The beginnings of headers that are refused in a write, unless they are empty.
const HEADERS: &[&str] = &[
    "x-account-access-control",
    "x-account-meta-quota-",
    "x-account-quota-",
    "x-container-meta-access-control-",
    "x-container-meta-quota-",
    "x-container-meta-web-",
    "x-container-sync-",
    "x-container-write",
    "x-delete-after",
    "x-delete-at",
    "x-history-location",
    "x-if-delete-at",
    "x-symlink-target",
    "x-versions-location",
];

pub(crate) fn refuse(head: &Parts, query: &Query) -> Result<(), Refusal> {
    if query.has("extract-archive") {
        return Err(Refusal::not_implemented("The parameter extract-archive"));
    }
    if head.method.is_safe() {
        return Ok(());
    }
    for (name, value) in &head.headers {
        if !value.is_empty() && HEADERS.iter().any(|start| name.as_str().starts_with(start)) {
            return Err(Refusal::not_implemented(&format!("The header {name}")));
        }
    }
    let is_form =
        head.headers.get(CONTENT_TYPE).is_some_and(|sent| sent.as_bytes().starts_with(b"multipart/form-data"));
    if head.method == Method::POST && is_form {
        return Err(Refusal::not_implemented("An upload from a form"));
    }
    Ok(())
}
