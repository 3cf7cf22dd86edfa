//! Recognises the calls of Alibaba's STS, which Alibaba calls "RPC style", and writes their answers in JSON.

use http::StatusCode;
use http::header::AUTHORIZATION;
use serde_json::{Value, json};

use crate::error::{RequestIds, S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::response::Response;

/// Returns whether a request to `/` has one of Alibaba's signatures. `form` is its body, or empty if that is unread.
pub fn is_rpc(head: &RequestHead<'_>, form: &[u8]) -> bool {
    let has_nonce = |text: &[u8]| text.split(|byte| *byte == b'&').any(|pair| pair.starts_with(b"SignatureNonce="));
    match head.headers.get(AUTHORIZATION) {
        Some(value) => value.as_bytes().starts_with(b"ACS3-"),
        None => has_nonce(head.query.unwrap_or_default().as_bytes()) || has_nonce(form),
    }
}

/// Builds an answer from a JSON object.
pub fn rpc_response(status: StatusCode, mut object: Value, request_id: &str) -> Response {
    object["RequestId"] = request_id.into();
    let mut response = Response::xml(status, object.to_string());
    response.head.text("content-type", "application/json;charset=utf-8").text("x-acs-request-id", request_id);
    response
}

pub fn rpc_error_response(error: &S3Error, ids: RequestIds<'_>) -> Response {
    let bad = |code: &'static str| (StatusCode::BAD_REQUEST, code);
    let (status, code) = match error.code {
        S3ErrorCode::AccessDenied => (StatusCode::FORBIDDEN, "NoPermission"),
        S3ErrorCode::InvalidAccessKeyId => (StatusCode::NOT_FOUND, "InvalidAccessKeyId.NotFound"),
        S3ErrorCode::ExpiredToken => bad("InvalidSecurityToken.Expired"),
        S3ErrorCode::InvalidToken => bad("InvalidSecurityToken.Malformed"),
        S3ErrorCode::InvalidArgument | S3ErrorCode::ValidationError => bad("InvalidParameter"),
        S3ErrorCode::MalformedPolicyDocument => bad("InvalidParameter.PolicyGrammar"),
        S3ErrorCode::PackedPolicyTooLarge => bad("InvalidParameter.PolicySize"),
        S3ErrorCode::RequestTimeTooSkewed => bad("InvalidTimeStamp.Expired"),
        S3ErrorCode::SignatureDoesNotMatch => bad("SignatureDoesNotMatch"),
        other => (other.status(), other.as_str()),
    };
    let message = if error.code == S3ErrorCode::SignatureDoesNotMatch {
        // The SDK for Python compares the text after the first colon with its own, and crashes without a colon.
        let signed = error.elements().iter().find(|(name, _)| *name == "StringToSign");
        format!("The signature does not match. The string to sign is:{}", signed.map_or("", |(_, text)| text))
    } else {
        error.message.to_string()
    };
    rpc_response(status, json!({ "Code": code, "Message": message, "HostId": ids.host_id }), ids.request_id)
}
