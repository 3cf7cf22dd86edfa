//! Logs refused and failed requests, one line each, up to a limit.
//!
//! # Invariants
//! The labels X5 and L2 refer to the list in `docs/architecture.md`.
//!
//! X5: the access key id is the only part of the query string or `Authorization` header that is logged.
//! L2: a flood of refusals does not flood the log. The next line that is logged says how many lines were suppressed.

use std::io;
use std::net::IpAddr;

use cairn_runtime::Instant;
use cairn_s3::address::Resource;
use cairn_s3::auth::claimed_access_key;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};
use parking_lot::Mutex;

use super::exchange::Caller;
use super::request_id::RequestId;
use crate::entrance::Client;
use crate::gateway::Gateway;
use crate::limits::{ACCESS_KEY_BYTES_MAX, REFUSALS_LOGGED_EVERY, REFUSALS_LOGGED_MAX};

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

/// Rate limiters for the log, one for each kind of line.
#[derive(Default)]
pub(crate) struct RefusalLog {
    refused: Mutex<RateLimiter>,
    failed: Mutex<RateLimiter>,
    /// The rate limiter for refusals on the admin port. It is separate from those of the S3 port, so that a flood on
    /// one port cannot hide the refusals on the other.
    administrative: Mutex<RateLimiter>,
    connections: Mutex<RateLimiter>,
}

impl RefusalLog {
    /// Logs a connection that failed before its first request, unless the line would exceed the limit.
    pub(crate) fn log_connection(&self, now: Instant, from: IpAddr, error: &io::Error) {
        // Do not log these errors: load balancers cause them when they check a port by connecting and disconnecting.
        if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) {
            return;
        }
        let Some(left_out) = self.connections.lock().take_line(now) else { return };
        let left_out = (left_out > 0).then_some(left_out);
        tracing::info!(%from, error = error.to_string(), left_out, "connection refused");
    }

    /// Applies the rate limit to a log line about a refused admin request. Returns `None` to suppress the line.
    /// Otherwise returns how many lines were suppressed since the last logged line.
    pub(crate) fn take_administrative_line(&self, now: Instant) -> Option<u64> {
        self.administrative.lock().take_line(now)
    }
}

#[derive(Default)]
struct RateLimiter {
    period_began: Option<Instant>,
    lines: u32,
    left_out: u64,
}

impl RateLimiter {
    /// Returns `None` if the limit is reached. Otherwise returns how many lines were suppressed since the last logged
    /// line.
    fn take_line(&mut self, now: Instant) -> Option<u64> {
        if self.period_began.is_none_or(|began| now - began >= REFUSALS_LOGGED_EVERY) {
            self.period_began = Some(now);
            self.lines = 0;
        }
        if self.lines == REFUSALS_LOGGED_MAX {
            self.left_out += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

/// Counts a refused request. Logs it too, unless its line would exceed the limit.
pub(crate) fn log_refusal(gateway: &Gateway, request: &RefusedRequest<'_>) {
    gateway.metrics().refused(request.error.code);
    let severity = Severity::of(request.error.code);
    let log = gateway.refusal_log();
    let limiter = match severity {
        Severity::Normal => return,
        Severity::Refused => &log.refused,
        Severity::Failed => &log.failed,
    };
    let Some(left_out) = limiter.lock().take_line(gateway.context().clock.now()) else { return };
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
    use cairn_runtime::sim;
    use cairn_s3::S3ErrorCode;
    use cairn_s3::auth::claimed_access_key;
    use http::{HeaderMap, Method};

    use super::{RateLimiter, RequestHead, Severity, caller_for_log};
    use crate::limits::{REFUSALS_LOGGED_EVERY, REFUSALS_LOGGED_MAX};

    #[test]
    fn a_flood_of_refusals_is_counted_and_not_written() {
        sim::run(1, |context| async move {
            let mut limiter = RateLimiter::default();
            let now = context.clock.now();
            let written = (0..1_000).filter(|_| limiter.take_line(now).is_some()).count();
            assert_eq!(written, REFUSALS_LOGGED_MAX as usize);
            let left_out = 1_000 - u64::from(REFUSALS_LOGGED_MAX);
            assert_eq!(limiter.take_line(now + REFUSALS_LOGGED_EVERY), Some(left_out));
            assert_eq!(limiter.take_line(now + REFUSALS_LOGGED_EVERY), Some(0));
        });
    }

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
        let head = RequestHead { method: &method, authority: None, path: "/b/k", query, headers: &headers };
        assert_eq!(claimed_access_key(&head).as_deref(), Some("AK"));
        assert_eq!(caller_for_log(None, Some(&head)), "access key AK, not authenticated");
        assert_eq!(caller_for_log(None, None), "anonymous");
    }
}
