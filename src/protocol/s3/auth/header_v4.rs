//! Parses the SigV4 header `Authorization: AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`.

use std::borrow::Cow;

use http::HeaderMap;
use sha2::{Digest, Sha256};

use super::canonical::SignedHeaders;
use super::claim::Proof;
use super::date::RequestTime;
use super::query_parameters::QueryParameters;
use super::refusal::{self, Place};
use super::scope::Credential;
use super::v4_proof::{V4Parts, V4Proof, check_scope_day, parse_credential};
use super::{AuthScheme, AuthSettings, ClaimContext, Service, SignatureFacts, SignedClaim};
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::header::has_body;
use crate::payload::PayloadMode;

/// The components of the header. Each must appear exactly once.
struct Components<'a> {
    credential: &'a str,
    signed_headers: &'a str,
    signature: &'a str,
}

pub(super) fn parse(
    head: &RequestHead<'_>,
    query: &QueryParameters<'_>,
    components: &str,
    settings: &AuthSettings,
    context: &ClaimContext<'_>,
) -> Result<SignedClaim, S3Error> {
    let place = Place::Header;
    let components = Components::parse(components)?;
    let credential = parse_credential(components.credential, place, settings, context.service)?;
    let signed = SignedHeaders::parse(components.signed_headers)
        .ok_or_else(|| place.malformed("the SignedHeaders component is mal-formed."))?;
    let time = request_time(head.headers)?;
    let date = time.to_iso();
    check_scope_day(&credential.scope, &date, place)?;
    refusal::check_skew(time, context.now)?;
    let (mode, payload) = payload(head.headers, context.service)?;
    let signature = components.signature.to_owned();
    let mut queries: Vec<Cow<'_, str>> = vec![query.canonical_without(None).into()];
    // curl 7.88 signs the query as it sends it: unsorted, and `?acl` without `=`.
    queries.extend(head.query.filter(|sent| *sent != queries[0]).map(Cow::Borrowed));
    let parts = V4Parts { scope: credential.scope, date, signature, signed, queries, payload };
    let proof = V4Proof::new(head, query, parts)?;
    Ok(SignedClaim {
        access_key: credential.access_key,
        session_token: session_token(head.headers)?,
        facts: SignatureFacts { scheme: AuthScheme::HeaderV4, signed_at: Some(time.to_millis()), payload: mode },
        unsigned_hash: None,
        proof: Proof::V4(proof),
    })
}

/// Reads the time of a signed request from `x-amz-date`, falling back to the `date` header.
pub(super) fn request_time(headers: &HeaderMap) -> Result<RequestTime, S3Error> {
    let name = if has_value(headers, "x-amz-date") { "x-amz-date" } else { "date" };
    let mut values = headers.get_all(name).iter();
    let value = values.next().filter(|_| values.next().is_none());
    let text = value.and_then(|value| value.to_str().ok());
    text.and_then(RequestTime::parse).ok_or_else(refusal::no_valid_date)
}

/// Reads the session token from its header, which may appear only once.
pub(super) fn session_token(headers: &HeaderMap) -> Result<Option<String>, S3Error> {
    let mut values = headers.get_all("x-amz-security-token").iter().filter(|value| !value.is_empty());
    let Some(value) = values.next() else { return Ok(None) };
    let text = value.to_str().ok().filter(|_| values.next().is_none());
    text.map(|text| Some(text.trim().to_owned())).ok_or_else(|| S3Error::new(S3ErrorCode::InvalidToken))
}

/// Returns whether a header is present and not empty.
pub(super) fn has_value(headers: &HeaderMap, name: &str) -> bool {
    headers.get_all(name).iter().any(|value| !value.is_empty())
}

/// Returns how the body is verified, and the text that stands for the body in the canonical request.
fn payload(headers: &HeaderMap, service: Service) -> Result<(PayloadMode, Cow<'_, str>), S3Error> {
    match (PayloadMode::from_headers(headers)?, service) {
        (Some(mode), _) => Ok((mode, PayloadMode::header_text(headers).into())),
        (None, Service::Query { body_sha256, .. }) => {
            Ok((PayloadMode::Signed(body_sha256), hex::encode(body_sha256).into()))
        }
        (None, Service::S3) if !has_body(headers) => {
            let hash: [u8; 32] = Sha256::digest(b"").into();
            Ok((PayloadMode::Signed(hash), hex::encode(hash).into()))
        }
        (None, Service::S3) => Err(S3Error::with_message(
            S3ErrorCode::InvalidRequest,
            "Missing required header for this request: x-amz-content-sha256",
        )),
    }
}

/// Returns the access key that the header names, without checking the signature.
pub(super) fn claimed_access_key(components: &str) -> Option<String> {
    let components = Components::parse(components).ok()?;
    Some(Credential::parse(components.credential)?.access_key)
}

impl<'a> Components<'a> {
    fn parse(text: &'a str) -> Result<Self, S3Error> {
        let (mut credential, mut signed_headers, mut signature) = (None, None, None);
        for component in text.split(',').map(str::trim).filter(|component| !component.is_empty()) {
            let (name, value) = component.split_once('=').ok_or_else(|| unreadable(component))?;
            let slot = match name.trim() {
                "Credential" => &mut credential,
                "SignedHeaders" => &mut signed_headers,
                "Signature" => &mut signature,
                _ => return Err(unreadable(component)),
            };
            if slot.replace(value.trim()).is_some() {
                return Err(unreadable(component));
            }
        }
        Ok(Self {
            credential: required(credential, "Credential")?,
            signed_headers: required(signed_headers, "SignedHeaders")?,
            signature: required(signature, "Signature")?,
        })
    }
}

fn required<'a>(value: Option<&'a str>, name: &str) -> Result<&'a str, S3Error> {
    let value = value.filter(|value| !value.is_empty());
    value.ok_or_else(|| Place::Header.malformed(&format!("the authorization header requires {name}.")))
}

fn unreadable(component: &str) -> S3Error {
    let name = component.split('=').next().unwrap_or_default();
    Place::Header.malformed(&format!("the component {name:?} is mal-formed."))
}
