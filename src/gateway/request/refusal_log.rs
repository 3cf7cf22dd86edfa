//! Logs refused and failed requests, one line each, up to a limit.
//!
//! # Invariants
//! The labels X5 and L2 refer to the list in `docs/internals/invariants.md`.
//!
//! X5: the access key id is the only part of the query string or `Authorization` header that is logged.
//! L2: a flood of refusals does not flood the log. The next line that is logged says how many lines were suppressed.

use cairn_http_server::entrance::Client;
use cairn_model::limits::ACCESS_KEY_BYTES_MAX;
use cairn_s3::address::Resource;
use cairn_s3::auth::claimed_access_key;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};

use super::exchange::Caller;
use super::request_id::RequestId;
use crate::gateway::Gateway;

pub(crate) struct RefusedRequest<'a> {
    pub(crate) request_id: &'a RequestId,
    pub(crate) client: Client,
    pub(crate) error: &'a S3Error,
    /// `None` if the head could not be read.
    pub(crate) head: Option<RequestHead<'a>>,
    pub(crate) operation: Option<&'static str>,
    /// `None` if authentication failed.
    pub(crate) caller: Option<&'a Caller>,
}

/// How much a refusal matters to the operator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Severity {
    /// A normal answer, such as a missing object or a condition that does not hold. Not logged.
    Normal,
    /// The client must change the request.
    Refused,
    /// The server failed.
    Failed,
}

impl Severity {
    fn of(code: S3ErrorCode) -> Self {
        match code.status().as_u16() {
            304 | 412 | 416 => Self::Normal,
            404 if code != S3ErrorCode::NoSuchBucket => Self::Normal,
            // The client uses a part of S3 that is not implemented. The server works as intended.
            501 => Self::Refused,
            500.. => Self::Failed,
            _ => Self::Refused,
        }
    }
}

/// Counts a refused request. Logs it too, unless its line would exceed the limit.
pub(crate) fn log_refusal(gateway: &Gateway, request: &RefusedRequest<'_>) {
    gateway.metrics().refused(request.error.code);
    let severity = Severity::of(request.error.code);
    let (log, clock) = (gateway.refusal_log(), &gateway.context().clock);
    let line = match severity {
        Severity::Normal => return,
        Severity::Refused => log.take_refused_line(clock.now()),
        Severity::Failed => log.take_failed_line(clock.now()),
    };
    let Some(left_out) = line else { return };
    let (bucket, key) = named_bucket_and_key(gateway, request.head.as_ref());
    let bucket = bucket.as_ref().map(BucketName::as_str);
    let key = key.as_ref().map(ObjectKey::as_str);
    let method = request.head.map(|head| head.method.as_str());
    let operation = request.operation;
    let code = request.error.code.as_str();
    let request_id = request.request_id.as_str();
    let from = request.client.address;
    let by = caller_for_log(request.caller, request.head.as_ref());
    let left_out = (left_out > 0).then_some(left_out);
    match severity {
        Severity::Normal | Severity::Refused => {
            tracing::info!(code, method, operation, bucket, key, by, %from, request_id, left_out, "request refused");
        }
        Severity::Failed => {
            tracing::warn!(code, method, operation, bucket, key, by, %from, request_id, left_out, "request failed");
        }
    }
}

/// Returns the bucket and key that a request names, even if the request could not be parsed as an operation.
pub(crate) fn named_bucket_and_key(
    gateway: &Gateway,
    head: Option<&RequestHead<'_>>,
) -> (Option<BucketName>, Option<ObjectKey>) {
    let address = head.and_then(|head| gateway.settings().addressing.resolve(head).ok());
    match address.map(|address| address.resource) {
        Some(Resource::Object { bucket, key }) => (Some(bucket), Some(key)),
        Some(Resource::Bucket(bucket)) => (Some(bucket), None),
        Some(Resource::Service) | None => (None, None),
    }
}

fn caller_for_log(caller: Option<&Caller>, head: Option<&RequestHead<'_>>) -> String {
    if let Some(arn) = caller.and_then(|caller| caller.principal().arn()) {
        return arn;
    }
    match head.and_then(claimed_access_key) {
        Some(key) if key.len() <= ACCESS_KEY_BYTES_MAX => format!("access key {key}, not authenticated"),
        Some(_) => "an overlong access key".to_owned(),
        None => "anonymous".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use cairn_s3::S3ErrorCode;
    use cairn_s3::auth::claimed_access_key;
    use http::{HeaderMap, Method};

    use super::{RequestHead, Severity, caller_for_log};

    #[test]
    fn normal_errors_are_not_logged() {
        for (code, severity) in [
            (S3ErrorCode::NoSuchKey, Severity::Normal),
            (S3ErrorCode::NoSuchBucketPolicy, Severity::Normal),
            (S3ErrorCode::PreconditionFailed, Severity::Normal),
            (S3ErrorCode::NoSuchBucket, Severity::Refused),
            (S3ErrorCode::AccessDenied, Severity::Refused),
            (S3ErrorCode::NotImplemented, Severity::Refused),
            (S3ErrorCode::InternalError, Severity::Failed),
            (S3ErrorCode::SlowDown, Severity::Failed),
        ] {
            assert_eq!(Severity::of(code), severity, "{code:?}");
        }
    }

    #[test]
    fn the_log_shows_the_access_key_of_a_presigned_url_but_not_its_signature() {
        let (headers, method) = (HeaderMap::new(), Method::GET);
        let query = Some("X-Amz-Credential=AK%2F20260101%2Fr%2Fs3%2Faws4_request&X-Amz-Signature=5e0");
        let uri = http::Uri::from_static("/b/k");
        let head = RequestHead { query, ..RequestHead::new(&method, &uri, &headers) };
        assert_eq!(claimed_access_key(&head).as_deref(), Some("AK"));
        assert_eq!(caller_for_log(None, Some(&head)), "access key AK, not authenticated");
        assert_eq!(caller_for_log(None, None), "anonymous");
    }
}
