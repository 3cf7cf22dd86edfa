//! SigV2 signatures, in presigned URLs (boto3 makes these by default) and in the old header
//! `Authorization: AWS id:sig`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_types::UnixMillis;
use hmac::{Hmac, KeyInit, Mac};
use http::HeaderMap;
use sha1::Sha1;

use super::canonical_v2::StringToSign;
use super::claim::Proof;
use super::query_parameters::QueryParameters;
use super::secret::equal_in_constant_time;
use super::{
    AuthScheme, AuthSettings, ClaimContext, SecretKey, Service, SigV2, SignatureFacts, SignedClaim, header_v4,
    query_v4, refusal,
};
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::payload::{BodyProof, PayloadMode};

const REQUIRED: [&str; 3] = ["AWSAccessKeyId", "Expires", "Signature"];

/// A SigV2 signature and the candidate strings that the client may have signed. If there are no candidates,
/// verification always fails.
pub(super) struct V2Proof {
    pub(super) strings_to_sign: Vec<Vec<u8>>,
    pub(super) signature: String,
}

impl V2Proof {
    pub(super) fn verify(&self, secret: &SecretKey) -> Result<(), S3Error> {
        let matches = |text: &Vec<u8>| equal_in_constant_time(sign(secret, text).as_bytes(), self.signature.as_bytes());
        if self.strings_to_sign.iter().any(matches) { Ok(()) } else { Err(refusal::signature_does_not_match()) }
    }
}

/// Returns the SigV2 signature, in base64.
pub(super) fn sign(secret: &SecretKey, message: &[u8]) -> String {
    let key = secret.expose().as_bytes();
    let mut mac = Hmac::<Sha1>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(message);
    STANDARD.encode(mac.finalize().into_bytes())
}

/// Returns whether the query carries SigV2 credentials. `Expires` alone does not count: clients use that name for other
/// parameters too.
pub(super) fn is_claimed_by_query(query: &QueryParameters<'_>) -> bool {
    query.contains("AWSAccessKeyId") || query.contains("Signature")
}

pub(super) fn parse_query(
    head: &RequestHead<'_>,
    query: &QueryParameters<'_>,
    settings: &AuthSettings,
    context: &ClaimContext<'_>,
) -> Result<SignedClaim, S3Error> {
    if settings.sigv2 == SigV2::Refused || context.service != Service::S3 {
        return Err(refusal::version_two_refused());
    }
    let [access_key, expires, signature] = REQUIRED.map(|name| query.text(name).filter(|text| !text.is_empty()));
    let (Some(access_key), Some(expires), Some(signature)) = (access_key, expires, signature) else {
        return Err(refusal::denied(
            "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters",
        ));
    };
    let end: u64 = expires
        .parse()
        .map_err(|_| refusal::denied(format!("Invalid date (should be seconds since epoch): {expires}")))?;
    check_lifetime(end, settings, context.now)?;
    let bucket = context.addressing.host_bucket(head)?;
    let signed = StringToSign { head, query, bucket: bucket.as_ref(), date: &expires, presigned: true };
    signed.check_parameters()?;
    Ok(SignedClaim {
        access_key,
        session_token: query_v4::session_token(head.headers, query)?,
        facts: SignatureFacts { scheme: AuthScheme::QueryV2, signed_at: None, payload: payload(head.headers, query)? },
        unsigned_hash: None,
        proof: Proof::V2(V2Proof { strings_to_sign: signed.alternatives(), signature }),
    })
}

/// Checks the parameter `Expires`. A URL does not say when it was made, so only its remaining lifetime can be limited.
pub(super) fn check_lifetime(end: u64, settings: &AuthSettings, now: UnixMillis) -> Result<(), S3Error> {
    let words = match (end.checked_sub(now.seconds()), settings.sigv2_url_lifetime_max) {
        (None, _) => "Request has expired".to_owned(),
        (Some(left), Some(max)) if left > max.as_secs() || max.is_zero() => format!(
            "Expires is too far ahead: sigv2-url-lifetime-max allows {} seconds. Shorten the lifetime, or use \
             signature version 4.",
            max.as_secs()
        ),
        (Some(_), _) => return Ok(()),
    };
    Err(refusal::denied(words).element("Expires", end.to_string()).element("ServerTime", now.to_string()))
}

pub(super) fn parse_header(
    head: &RequestHead<'_>,
    query: &QueryParameters<'_>,
    credentials: &str,
    settings: &AuthSettings,
    context: &ClaimContext<'_>,
) -> Result<SignedClaim, S3Error> {
    let (access_key, signature) = split_credentials(credentials).ok_or_else(|| {
        let words = "AWS authorization header is invalid. Expected AwsAccessKeyId:signature";
        S3Error::invalid_argument("Authorization", credentials, words)
    })?;
    if settings.sigv2 != SigV2::Everywhere || context.service != Service::S3 {
        return Err(refusal::version_two_refused());
    }
    refusal::check_skew(header_v4::request_time(head.headers)?, context.now)?;
    // If there is an x-amz-date header, the date line of the signed text stays empty.
    let date = match header_v4::has_value(head.headers, "x-amz-date") {
        true => "",
        false => head.headers.get("date").and_then(|value| value.to_str().ok()).unwrap_or_default(),
    };
    let bucket = context.addressing.host_bucket(head)?;
    let signed = StringToSign { head, query, bucket: bucket.as_ref(), date, presigned: false };
    signed.check_parameters()?;
    Ok(SignedClaim {
        access_key: access_key.to_owned(),
        session_token: header_v4::session_token(head.headers)?,
        facts: SignatureFacts { scheme: AuthScheme::HeaderV2, signed_at: None, payload: payload(head.headers, query)? },
        unsigned_hash: None,
        proof: Proof::V2(V2Proof { strings_to_sign: signed.alternatives(), signature: signature.to_owned() }),
    })
}

/// Splits the value of an `Authorization` header into access key and signature.
pub(super) fn split_credentials(credentials: &str) -> Option<(&str, &str)> {
    credentials.rsplit_once(':').filter(|(key, signature)| !key.is_empty() && !signature.is_empty())
}

/// Returns the access key that a URL names, without checking the signature.
pub(super) fn claimed_access_key(query: &QueryParameters<'_>) -> Option<String> {
    query.text("AWSAccessKeyId")
}

fn payload(headers: &HeaderMap, query: &QueryParameters<'_>) -> Result<PayloadMode, S3Error> {
    let mode = query.payload_mode(headers)?.unwrap_or(PayloadMode::Unsigned);
    if BodyProof::without_key(mode).is_none() {
        let words = "Signed chunks need a request that is signed with AWS4-HMAC-SHA256";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, words));
    }
    Ok(mode)
}
