//! Spells errors as OCI does: `{"code": …, "message": …}`.

use std::borrow::Cow;

use cairn_dialects::{Answer, Refusal};
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;
use http::header::{CONTENT_RANGE, ETAG, IF_MATCH, IF_NONE_MATCH, LAST_MODIFIED, RETRY_AFTER};
use http::request::Parts;
use serde_json::json;

use crate::limits::MESSAGE_CHARS_MAX;
use crate::spelling::json_answer;

pub(crate) fn not_authenticated(message: impl Into<Cow<'static, str>>) -> Refusal {
    Refusal::new(StatusCode::UNAUTHORIZED, S3ErrorCode::SignatureDoesNotMatch, message).with_code("NotAuthenticated")
}

pub(crate) fn not_found(message: &'static str) -> Refusal {
    Refusal::new(StatusCode::NOT_FOUND, S3ErrorCode::AccessDenied, message).with_code("NotAuthorizedOrNotFound")
}

pub(crate) fn no_such_namespace() -> Refusal {
    let message = "The namespace does not exist, or you may not use it.";
    Refusal::new(StatusCode::NOT_FOUND, S3ErrorCode::NoSuchBucket, message).with_code("NamespaceNotFound")
}

pub(crate) fn conflict(message: impl Into<Cow<'static, str>>) -> Refusal {
    Refusal::new(StatusCode::CONFLICT, S3ErrorCode::InvalidBucketState, message).with_code("Conflict")
}

pub(crate) fn condition_failed(header: &'static str) -> Refusal {
    S3Error::new(S3ErrorCode::PreconditionFailed).element("Condition", header).into()
}

pub(crate) fn answer(head: &Parts, refusal: &Refusal) -> Answer {
    let error = &refusal.error;
    let code = refusal.code.unwrap_or_else(|| spelling(head, error).1);
    let message: String = error.message.chars().take(MESSAGE_CHARS_MAX).collect();
    let mut answer = json_answer(&json!({ "code": code, "message": message }));
    answer.head.status = status_of(head, refusal);
    for (name, value) in error.headers() {
        if name == ETAG {
            answer.set("etag", value.to_str().unwrap_or_default().trim_matches('"'));
        } else if [LAST_MODIFIED, CONTENT_RANGE, RETRY_AFTER].contains(name) {
            answer.head.headers.insert(name, value.clone());
        }
    }
    answer
}

pub(crate) fn status_of(head: &Parts, refusal: &Refusal) -> StatusCode {
    refusal.status.unwrap_or_else(|| spelling(head, &refusal.error).0)
}

/// Returns OCI's status and code. An error that OCI lacks keeps those of S3.
fn spelling(head: &Parts, error: &S3Error) -> (StatusCode, &'static str) {
    use S3ErrorCode as Code;
    let code = match error.code {
        // OCI answers every denial with 404, and its CLI uploads only after a HEAD has got 200 or 404. A denied write
        // gets 403 here, because clients take 404 for a finished delete.
        Code::AccessDenied if head.method.is_safe() => return (StatusCode::NOT_FOUND, "NotAuthorizedOrNotFound"),
        Code::SlowDown => return (StatusCode::TOO_MANY_REQUESTS, "TooManyRequests"),
        Code::InvalidObjectState => return (StatusCode::CONFLICT, "NotRestored"),
        Code::QuotaExceeded => return (StatusCode::BAD_REQUEST, "QuotaExceeded"),
        Code::TooManyBuckets | Code::LimitExceeded => return (StatusCode::BAD_REQUEST, "LimitExceeded"),
        Code::MaxMessageLengthExceeded => return (StatusCode::PAYLOAD_TOO_LARGE, "PayloadTooLarge"),
        Code::InvalidAccessKeyId => return (StatusCode::UNAUTHORIZED, "NotAuthenticated"),
        Code::AccessDenied => "NotAuthorized",
        Code::NoSuchBucket => "BucketNotFound",
        Code::NoSuchKey | Code::NoSuchVersion => "ObjectNotFound",
        Code::NoSuchLifecycleConfiguration => "LifecyclePolicyNotFound",
        Code::BucketAlreadyOwnedByYou => "BucketAlreadyExists",
        Code::PreconditionFailed if is_of_none_match(head, error) => "IfNoneMatchFailed",
        Code::PreconditionFailed => "IfMatchFailed",
        Code::ConditionalRequestConflict | Code::OperationAborted => "ConcurrentObjectUpdate",
        Code::BadDigest if error.message.contains("CRC32C") => "UnmatchedContentCRC32C",
        Code::BadDigest if error.message.contains("SHA256") => "UnmatchedContentSHA256",
        Code::BadDigest => "UnmatchedContentMD5",
        Code::InvalidPart | Code::InvalidPartOrder | Code::EntityTooSmall => "InvalidUploadPart",
        Code::InvalidArgument | Code::InvalidRequest | Code::InvalidDigest | Code::InvalidTag | Code::MalformedXML => {
            "InvalidParameter"
        }
        Code::InternalError => "InternalServerError",
        other => other.as_str(),
    };
    (error.code.status(), code)
}

fn is_of_none_match(head: &Parts, error: &S3Error) -> bool {
    match error.elements().iter().find(|(name, _)| *name == "Condition") {
        Some((_, condition)) => condition.ends_with("If-None-Match"),
        None => head.headers.contains_key(IF_NONE_MATCH) && !head.headers.contains_key(IF_MATCH),
    }
}
