//! Swift's errors: a status, and one line of plain text.

use std::borrow::Cow;

use cairn_dialects::{Answer, Refusal};
use cairn_s3::S3ErrorCode;
use cairn_s3::address::encode_key;
use http::StatusCode;
use http::request::Parts;

use crate::format;
use crate::request::decode;

/// Refuses a path, or a header that holds a path. Swift answers 412 for these.
pub(crate) fn malformed(message: impl Into<Cow<'static, str>>) -> Refusal {
    Refusal::new(StatusCode::PRECONDITION_FAILED, S3ErrorCode::InvalidURI, message)
}

pub(crate) fn unauthorised(message: &'static str) -> Refusal {
    Refusal::new(StatusCode::UNAUTHORIZED, S3ErrorCode::AccessDenied, message)
}

/// Asks a sender without a token to sign in, where a token could change the answer.
pub(crate) fn for_stranger(refusal: Refusal) -> Refusal {
    match refusal.error.code {
        S3ErrorCode::AccessDenied => Refusal { status: Some(StatusCode::UNAUTHORIZED), ..refusal },
        S3ErrorCode::NoSuchBucket => unauthorised(S3ErrorCode::AccessDenied.message()),
        _ => refusal,
    }
}

/// Keeps the names of an account's containers from other accounts.
pub(crate) fn for_other_account(refusal: Refusal) -> Refusal {
    if refusal.error.code == S3ErrorCode::NoSuchBucket { S3ErrorCode::AccessDenied.into() } else { refusal }
}

pub(crate) fn status_of(refusal: &Refusal) -> StatusCode {
    use S3ErrorCode as Code;
    refusal.status.unwrap_or_else(|| match refusal.error.code {
        Code::InvalidAccessKeyId | Code::InvalidToken | Code::ExpiredToken | Code::SignatureDoesNotMatch => {
            StatusCode::UNAUTHORIZED
        }
        Code::BadDigest => StatusCode::UNPROCESSABLE_ENTITY,
        Code::EntityTooLarge | Code::MaxMessageLengthExceeded | Code::QuotaExceeded => StatusCode::PAYLOAD_TOO_LARGE,
        Code::RequestTimeout => StatusCode::REQUEST_TIMEOUT,
        Code::InvalidObjectState => StatusCode::CONFLICT,
        code => code.status(),
    })
}

/// Returns a status as bulk answers spell it: `404 Not Found`.
pub(crate) fn status_line(status: StatusCode) -> String {
    let reason = match status {
        StatusCode::PAYLOAD_TOO_LARGE => "Request Entity Too Large",
        _ => status.canonical_reason().unwrap_or_default(),
    };
    format!("{} {reason}", status.as_u16())
}

pub(crate) fn answer(head: &Parts, refusal: &Refusal) -> Answer {
    let status = status_of(refusal);
    let mut answer = format::document(status, format::PLAIN, message_of(refusal).to_owned());
    if status == StatusCode::NOT_MODIFIED {
        answer.head.headers.clear();
    }
    for (name, value) in refusal.error.headers().iter().filter(|(name, _)| !name.as_str().starts_with("x-amz-")) {
        answer.head.headers.insert(name, value.clone());
    }
    if status == StatusCode::UNAUTHORIZED {
        // A challenge for Basic would let browsers keep the secret, and send it for any stored page.
        answer.set("www-authenticate", format!("Swift realm=\"{}\"", encode_key(&realm(head))));
    }
    answer
}

/// Uses Swift's words where S3's would confuse.
pub(crate) fn message_of(refusal: &Refusal) -> &str {
    let error = &refusal.error;
    match error.code {
        // Never tell a stranger which half of a key pair was wrong.
        S3ErrorCode::InvalidAccessKeyId | S3ErrorCode::SignatureDoesNotMatch => {
            "The credentials are wrong, or have ended. The user is an access key, and the key is its secret."
        }
        _ if error.message != error.code.message() => &error.message,
        S3ErrorCode::NoSuchBucket => "The container does not exist.",
        S3ErrorCode::NoSuchKey => "The object does not exist.",
        S3ErrorCode::BucketNotEmpty => "The container has objects, versions of objects, or unfinished uploads.",
        S3ErrorCode::BucketAlreadyExists => "Another account has a container of this name. Choose another name.",
        S3ErrorCode::BadDigest => "The ETag of the request does not match the bytes that arrived.",
        _ => &error.message,
    }
}

fn realm(head: &Parts) -> Cow<'_, str> {
    let mut names = head.uri.path().split('/').skip(1);
    let account = names.next().filter(|first| first.starts_with("v1")).and_then(|_| names.next());
    account.and_then(decode).unwrap_or(Cow::Borrowed("unknown"))
}
