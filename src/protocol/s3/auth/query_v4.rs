//! Presigned URLs, which carry a Signature Version 4 (SigV4) in their query.

use cairn_types::UnixMillis;
use http::HeaderMap;

use super::canonical::{ALGORITHM, SignedHeaders};
use super::claim::Proof;
use super::date::RequestTime;
use super::query_parameters::QueryParameters;
use super::refusal::{self, Place};
use super::scope::Credential;
use super::v4_proof::{V4Parts, V4Proof, check_scope_day, parse_credential};
use super::{AuthScheme, AuthSettings, ClaimContext, Service, SignatureFacts, SignedClaim, header_v4};
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::limits::{CLOCK_SKEW_MAX, PRESIGNED_EXPIRES_SECONDS_MAX};
use crate::payload::PayloadMode;

const REQUIRED: [&str; 6] =
    ["X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature"];

const CONTENT_HASH: &str = "x-amz-content-sha256";

/// Returns whether any of the `REQUIRED` parameters is present. An incomplete set is a malformed signature, not an
/// anonymous request.
pub(super) fn is_claimed(query: &QueryParameters<'_>) -> bool {
    REQUIRED.iter().any(|name| query.contains(name))
}

/// Returns the access key that a URL names, without checking the signature.
pub(super) fn claimed_access_key(query: &QueryParameters<'_>) -> Option<String> {
    Some(Credential::parse(&query.text("X-Amz-Credential")?)?.access_key)
}

pub(super) fn parse(
    head: &RequestHead<'_>,
    query: &QueryParameters<'_>,
    settings: &AuthSettings,
    context: &ClaimContext<'_>,
) -> Result<SignedClaim, S3Error> {
    let place = Place::Query;
    if required(query, "X-Amz-Algorithm")? != ALGORITHM {
        return Err(refusal::query_parameters("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\""));
    }
    let credential = required(query, "X-Amz-Credential")?;
    let signature = required(query, "X-Amz-Signature")?;
    let date = required(query, "X-Amz-Date")?;
    let expires = parse_expires(&required(query, "X-Amz-Expires")?)?;
    let signed_text = required(query, "X-Amz-SignedHeaders")?;
    let credential = parse_credential(&credential, place, settings, context.service)?;
    let time = RequestTime::parse_iso(&date).ok_or_else(|| {
        refusal::query_parameters("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
    })?;
    let signed = SignedHeaders::parse(&signed_text)
        .ok_or_else(|| refusal::query_parameters("X-Amz-SignedHeaders is mal-formed"))?;
    check_scope_day(&credential.scope, &date, place)?;
    check_lifetime(time, expires, context.now)?;
    let is_hash_signed = signed.covers(CONTENT_HASH);
    let (mode, payload) = payload(is_hash_signed.then_some(head.headers), query, context.service)?;
    let unsigned_hash = if is_hash_signed { None } else { unsigned_hash(head.headers, mode)? };
    let queries = vec![query.canonical_without(Some("X-Amz-Signature")).into()];
    let parts = V4Parts { scope: credential.scope, date, signature, signed, queries, payload: payload.into() };
    Ok(SignedClaim {
        access_key: credential.access_key,
        session_token: session_token(head.headers, query)?,
        facts: SignatureFacts { scheme: AuthScheme::QueryV4, signed_at: Some(time.to_millis()), payload: mode },
        unsigned_hash,
        proof: Proof::V4(V4Proof::new(head, query, parts)?),
    })
}

fn required(query: &QueryParameters<'_>, name: &'static str) -> Result<String, S3Error> {
    query.text(name).filter(|text| !text.is_empty()).ok_or_else(|| {
        refusal::query_parameters(
            "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, \
             X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
        )
    })
}

fn parse_expires(text: &str) -> Result<u64, S3Error> {
    if text.strip_prefix('-').is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit())) {
        return Err(refusal::query_parameters("X-Amz-Expires must be non-negative"));
    }
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(refusal::query_parameters("X-Amz-Expires should be a number"));
    }
    // A number that overflows `u64` is treated as `u64::MAX`, so it fails the limit check below.
    let seconds = text.parse().unwrap_or(u64::MAX);
    if seconds > PRESIGNED_EXPIRES_SECONDS_MAX {
        return Err(refusal::query_parameters(
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than \
             604800 seconds",
        ));
    }
    Ok(seconds)
}

fn check_lifetime(time: RequestTime, expires: u64, now: UnixMillis) -> Result<(), S3Error> {
    let ours = RequestTime::from_millis(now);
    if time.seconds > ours.seconds + CLOCK_SKEW_MAX.as_secs() {
        return Err(refusal::denied("Request is not valid yet").element("ServerTime", now.to_string()));
    }
    let end = time.seconds + expires;
    if ours.seconds >= end {
        return Err(refusal::denied("Request has expired")
            .element("X-Amz-Expires", expires.to_string())
            .element("Expires", UnixMillis(end * 1_000).to_string())
            .element("ServerTime", now.to_string()));
    }
    Ok(())
}

/// Returns how the body is verified, and the text that stands for the body in the canonical request. A presigned URL
/// leaves its body unsigned, unless the body's hash is in the query or in a signed header.
fn payload(
    signed_headers: Option<&HeaderMap>,
    query: &QueryParameters<'_>,
    service: Service,
) -> Result<(PayloadMode, String), S3Error> {
    let no_headers = HeaderMap::new();
    let headers = signed_headers.unwrap_or(&no_headers);
    match (query.payload_mode(headers)?, service) {
        (Some(mode), _) => {
            let in_query = query.hoisted("X-Amz-Content-Sha256")?;
            Ok((mode, in_query.unwrap_or_else(|| PayloadMode::header_text(headers).to_owned())))
        }
        (None, Service::S3) => Ok((PayloadMode::Unsigned, "UNSIGNED-PAYLOAD".to_owned())),
        (None, Service::Query { body_sha256, .. }) => Ok((PayloadMode::Signed(body_sha256), hex::encode(body_sha256))),
    }
}

/// Returns the hash in an `x-amz-content-sha256` that the user of a URL has added. `signed` is the mode that the signer
/// chose, and the header must not change it in any other way.
fn unsigned_hash(headers: &HeaderMap, signed: PayloadMode) -> Result<Option<[u8; 32]>, S3Error> {
    match PayloadMode::from_headers(headers)? {
        Some(PayloadMode::Signed(hash)) if signed == PayloadMode::Unsigned => Ok(Some(hash)),
        Some(sent) if sent != signed => Err(refusal::headers_not_signed(&[CONTENT_HASH])),
        Some(_) | None => Ok(None),
    }
}

/// Reads the session token of a presigned URL of either version. An empty token is no token.
pub(super) fn session_token(headers: &HeaderMap, query: &QueryParameters<'_>) -> Result<Option<String>, S3Error> {
    let in_query = query.hoisted("X-Amz-Security-Token")?.filter(|token| !token.is_empty());
    match (in_query, header_v4::session_token(headers)?) {
        (Some(one), Some(other)) if one != other => Err(S3Error::new(S3ErrorCode::InvalidToken)),
        (in_query, in_header) => Ok(in_query.or(in_header)),
    }
}
