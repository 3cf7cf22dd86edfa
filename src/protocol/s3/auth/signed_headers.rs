//! Compares the headers of a request with the list of headers that its SigV4 signature covers.
//!
//! # Invariants
//! A header may be unsigned, or differ from its signed value, only if the request means the same either way.

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue};

use super::canonical::SignedHeaders;
use super::query_parameters::QueryParameters;
use super::refusal;
use crate::error::S3Error;
use crate::header::{has_body, is_absent_if_empty, is_hoisted};
use crate::limits::QUERY_PARAMETERS_MAX;
use crate::names::{HEADERS_HARMLESS, has};

/// Headers that need no entry in `SignedHeaders`. The signed text has the date and the body's hash in other places. A
/// wrong length or session token can only make the request fail.
const CHECKED_ELSEWHERE: [&str; 4] =
    ["x-amz-content-sha256", "x-amz-date", "x-amz-decoded-content-length", "x-amz-security-token"];

/// Headers that proxies replace, with the values that clients sign. Each value adds a text to hash.
const REPLACED_BY_PROXIES: [(&str, &[&str]); 2] =
    [("accept-encoding", &["identity", "gzip"]), ("connection", &["keep-alive", "Keep-Alive", "close"])];

/// Headers that proxies remove, with the value that clients send. `Expect` has a second spelling.
const REMOVED_BY_PROXIES: [(&str, &str); 3] =
    [("expect", "100-continue"), ("te", "trailers"), ("transfer-encoding", "chunked")];

/// Checks that the signature covers `host` and every `x-amz-*` header that has a meaning.
///
/// # Errors
///
/// `AccessDenied` with the names of the unsigned headers.
pub(super) fn check_coverage(
    signed: &SignedHeaders<'_>,
    headers: &HeaderMap,
    query: &QueryParameters<'_>,
) -> Result<(), S3Error> {
    let sent = headers.keys().map(HeaderName::as_str).filter(|name| name.starts_with("x-amz-"));
    let is_unsigned = |name: &&str| !signed.covers(name) && !may_be_unsigned(name, headers, query);
    let unsigned: Vec<&str> = ["host"].into_iter().chain(sent).filter(is_unsigned).collect();
    if unsigned.is_empty() { Ok(()) } else { Err(refusal::headers_not_signed(&unsigned)) }
}

fn may_be_unsigned(name: &str, headers: &HeaderMap, query: &QueryParameters<'_>) -> bool {
    let has_only = |value: &HeaderValue| headers.get_all(name).iter().eq([value]);
    CHECKED_ELSEWHERE.contains(&name)
        || has(HEADERS_HARMLESS, name)
        || (is_absent_if_empty(name) && name != "host" && has_only(&HeaderValue::from_static("")))
        // The query is signed, so a header may repeat a value from there.
        || value_in_query(name, query).is_some_and(|value| has_only(&value))
}

/// Returns the sets of headers that the client may have signed: nearly always just `headers`, and at most 48 sets.
///
/// # Errors
///
/// `SignatureDoesNotMatch` if a signed header is missing, and its loss changes the meaning of the request.
pub(super) fn as_signed<'a>(
    signed: &SignedHeaders<'_>,
    headers: &'a HeaderMap,
    query: &QueryParameters<'_>,
) -> Result<Vec<Cow<'a, HeaderMap>>, S3Error> {
    let mut restored = Cow::Borrowed(headers);
    for (index, name) in signed.names().filter(|name| !headers.contains_key(*name)).enumerate() {
        let value = value_of_missing(name, headers, query).filter(|_| index < QUERY_PARAMETERS_MAX);
        let header = HeaderName::try_from(name).ok().zip(value);
        let (name, value) = header.ok_or_else(|| refusal::signed_header_is_missing(name))?;
        restored.to_mut().insert(name, value);
    }
    let mut sets = vec![restored];
    for (name, values) in REPLACED_BY_PROXIES.into_iter().filter(|(name, _)| signed.covers(name)) {
        add_alternatives(&mut sets, name, values.iter().map(|value| HeaderValue::from_static(value)));
    }
    if signed.covers("expect") && !headers.contains_key("expect") {
        // The AWS SDK for Go v1 signs this spelling when it repeats an upload.
        add_alternatives(&mut sets, "expect", [HeaderValue::from_static("100-Continue")]);
    }
    add_alternatives(&mut sets, "host", host_without_default_port(headers));
    Ok(sets)
}

/// Returns the value with which a client may have signed a header that did not arrive.
fn value_of_missing(name: &str, headers: &HeaderMap, query: &QueryParameters<'_>) -> Option<HeaderValue> {
    if let Some(value) = value_in_query(name, query) {
        return Some(value);
    }
    let text = match REMOVED_BY_PROXIES.into_iter().find(|(known, _)| *known == name) {
        Some((_, text)) => text,
        None if name == "content-length" => (!has_body(headers)).then_some("0")?,
        // Proxies drop empty headers. The signature matches only if the client has signed an empty value.
        None => is_absent_if_empty(name).then_some("")?,
    };
    Some(HeaderValue::from_static(text))
}

/// Returns the value of the query parameter that stands for a header.
fn value_in_query(name: &str, query: &QueryParameters<'_>) -> Option<HeaderValue> {
    let text = query.hoisted(name).ok()?.filter(|_| is_hoisted(name))?;
    HeaderValue::from_bytes(text.as_bytes().trim_ascii()).ok()
}

/// Returns `example.org` for `Host: example.org:443`. Signers leave out a default port, and some proxies add it.
fn host_without_default_port(headers: &HeaderMap) -> Option<HeaderValue> {
    let host = headers.get("host")?.as_bytes();
    HeaderValue::from_bytes(host.strip_suffix(b":80").or_else(|| host.strip_suffix(b":443"))?).ok()
}

/// Adds a copy of every set for each of `values` that the header `name` does not have already.
fn add_alternatives(
    sets: &mut Vec<Cow<'_, HeaderMap>>,
    name: &'static str,
    values: impl IntoIterator<Item = HeaderValue>,
) {
    let count = sets.len();
    for value in values {
        for index in 0..count {
            if sets[index].get(name) != Some(&value) {
                let mut other = sets[index].clone();
                other.to_mut().insert(name, value.clone());
                sets.push(other);
            }
        }
    }
}
