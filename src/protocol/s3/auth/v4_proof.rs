//! A SigV4 signature, and the text that it must cover.

use std::borrow::Cow;

use super::canonical::{CanonicalRequest, SignedHeaders};
use super::encoding::{canonical_path, canonical_path_of_slashes};
use super::query_parameters::QueryParameters;
use super::refusal::{self, Place};
use super::scope::{Credential, Scope};
use super::secret::equal_in_constant_time;
use super::{AuthSettings, ChunkChain, Service, SigningKey, signed_headers};
use crate::error::S3Error;
use crate::head::RequestHead;

/// A signature, ready to be checked: [`V4Proof::verify`] needs only the signing key.
pub(super) struct V4Proof {
    pub(super) scope: Scope,
    /// The request's time as `YYYYMMDDTHHMMSSZ`. Chunk signatures cover it too.
    pub(super) date: String,
    pub(super) signature: String,
    /// The texts that the client may have signed. There are several if the client did not encode the path canonically:
    /// some clients sign the path exactly as they send it, and some sign an encoded slash as `/`. Every text names the
    /// same object key, so accepting any of them is safe. The same holds for the query, and for headers that proxies
    /// change.
    pub(super) strings_to_sign: Vec<String>,
    /// A signed header that did not arrive: the likely cause if the signature does not match.
    pub(super) missing_header: Option<String>,
}

/// The inputs for a `V4Proof` besides the request head.
pub(super) struct V4Parts<'a> {
    pub(super) scope: Scope,
    pub(super) date: String,
    pub(super) signature: String,
    pub(super) signed: SignedHeaders<'a>,
    /// The spellings of the query that the client may have signed.
    pub(super) queries: Vec<Cow<'a, str>>,
    /// The hash of the body, or a literal such as `UNSIGNED-PAYLOAD`.
    pub(super) payload: Cow<'a, str>,
}

impl V4Proof {
    /// Computes the strings that the client may have signed.
    ///
    /// # Errors
    ///
    /// `AccessDenied` for unsigned headers, `SignatureDoesNotMatch` for missing ones, `InvalidURI` for a malformed
    /// percent escape.
    pub(super) fn new(
        head: &RequestHead<'_>,
        query: &QueryParameters<'_>,
        parts: V4Parts<'_>,
    ) -> Result<Self, S3Error> {
        let (method, signed, payload) = (head.method, &parts.signed, &parts.payload);
        signed_headers::check_coverage(signed, head.headers, query)?;
        let paths = paths(head.path)?;
        let mut strings_to_sign = Vec::new();
        for headers in &signed_headers::as_signed(signed, head.headers, query)? {
            for path in &paths {
                strings_to_sign.extend(parts.queries.iter().map(|query| {
                    let request = CanonicalRequest { method, path, query, headers, signed, payload };
                    request.string_to_sign(&parts.date, &parts.scope)
                }));
            }
        }
        let is_missing = |name: &&str| !head.headers.contains_key(*name) && !query.contains(name);
        let missing_header = signed.names().find(is_missing).map(str::to_owned);
        Ok(Self { scope: parts.scope, date: parts.date, signature: parts.signature, strings_to_sign, missing_header })
    }

    /// Verifies the signature. Returns a `ChunkChain`, which verifies the signatures of the body's chunks.
    pub(super) fn verify(self, key: SigningKey) -> Result<ChunkChain, S3Error> {
        let matches = |text: &String| {
            let expected = key.sign(text.as_bytes());
            equal_in_constant_time(expected.as_bytes(), self.signature.as_bytes())
        };
        if !self.strings_to_sign.iter().any(matches) {
            return Err(self
                .missing_header
                .as_deref()
                .map_or_else(refusal::signature_does_not_match, refusal::signed_header_is_missing));
        }
        Ok(ChunkChain::new(key, self.date, self.scope, self.signature))
    }
}

/// Returns the spellings of a path that a client may have signed. There is nearly always only one.
fn paths(raw: &str) -> Result<Vec<Cow<'_, str>>, S3Error> {
    let mut paths = vec![canonical_path(raw)?];
    for other in [canonical_path_of_slashes(raw)?, Cow::Borrowed(raw)] {
        if !other.is_empty() && !paths.contains(&other) {
            paths.push(other);
        }
    }
    Ok(paths)
}

/// Reads `access-key/YYYYMMDD/region/service/aws4_request`, and checks the region and the service.
pub(super) fn parse_credential(
    text: &str,
    place: Place,
    settings: &AuthSettings,
    service: Service,
) -> Result<Credential, S3Error> {
    let credential = Credential::parse(text).ok_or_else(|| {
        place.malformed("the Credential is mal-formed; expecting \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\".")
    })?;
    let scope = &credential.scope;
    if !service.accepts(scope.service()) {
        let words =
            format!("incorrect service \"{}\". This endpoint belongs to \"{}\".", scope.service(), service.name());
        return Err(place.malformed(&words));
    }
    if !settings.accepts_region(scope.region()) {
        return Err(place.wrong_region(scope.region(), &settings.region));
    }
    Ok(credential)
}

/// Checks that the day in the credential's scope is the day on which the request was made. `date` is the request's
/// timestamp.
pub(super) fn check_scope_day(scope: &Scope, date: &str, place: Place) -> Result<(), S3Error> {
    let day = date.get(..8).unwrap_or_default();
    if scope.date() == day {
        return Ok(());
    }
    let words =
        format!("Invalid credential date \"{}\". This date is not the same as X-Amz-Date: \"{day}\".", scope.date());
    Err(place.malformed(&words))
}
