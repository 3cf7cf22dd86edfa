//! Recognises MinIO's paths for Prometheus, and decides who may read them (`docs/reference/minio-metrics.md`).

use std::sync::Arc;

use cairn_http_server::entrance::Client;
use cairn_iam::minio::PrometheusToken;
use cairn_model::identity::{AdminValues, UsedService};
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use http::Method;
use http::header::AUTHORIZATION;

use super::report::{CallerSlot, KnownCaller};
use crate::gateway::Gateway;
use crate::request::Caller;
use crate::settings::MinioMetrics;

/// Returns whether a request asks for metrics. `path` follows `/minio/`. A signed request means an object in the bucket
/// `minio`.
pub(super) fn is_scrape(gateway: &Gateway, path: &str, head: &RequestHead<'_>) -> bool {
    let is_of_metrics = matches!(path, "prometheus/metrics" | "metrics/v3")
        || matches!(path.strip_prefix("v2/metrics/"), Some("cluster" | "node" | "bucket" | "resource"))
        || path.starts_with("metrics/v3/");
    let is_signed =
        |scheme: &[u8]| head.headers.get(AUTHORIZATION).is_some_and(|value| value.as_bytes().starts_with(scheme));
    gateway.settings().minio_metrics != MinioMetrics::Off
        && is_of_metrics
        && matches!(*head.method, Method::GET | Method::HEAD)
        && !(is_signed(b"AWS") || is_signed(b"OSS"))
        && !head.query.is_some_and(|query| query.contains("Signature=") || query.contains("signature="))
}

/// Fails unless the metrics are public, or the request has the token of a key that may read them.
pub(super) async fn admit_scrape(
    gateway: &Gateway,
    client: Client,
    head: &RequestHead<'_>,
    caller_slot: &CallerSlot,
) -> Result<(), S3Error> {
    if gateway.settings().minio_metrics == MinioMetrics::Public {
        return Ok(());
    }
    // One message for all causes, so that a stranger cannot probe for access keys.
    let denied = || {
        let message = "The metrics need the bearer token of `mc admin prometheus generate`, made with a key that has \
                       the right admin:Prometheus";
        S3Error::with_message(S3ErrorCode::AccessDenied, message)
    };
    let hide_cause = |error: S3Error| if error.code.status().is_server_error() { error } else { denied() };
    let now = gateway.context().clock.wall();
    let header = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let token = header.and_then(|header| PrometheusToken::parse(header, now)).ok_or_else(denied)?;
    let identity = gateway.identities().find_usable(token.access_key(), None).await.map_err(hide_cause)?;
    if !token.is_signed_with(identity.secret().expose().as_bytes()) {
        return Err(denied());
    }
    gateway.identities().note_use(&identity, UsedService::Admin);
    let caller = Caller::Authenticated(Arc::clone(&identity));
    caller_slot.get_or_init(|| KnownCaller { namespace: Some(caller.namespace()), caller });
    let values = AdminValues { caller: &identity, client, headers: head.headers, now };
    gateway.iam().require_prometheus_right(&values).await.map_err(hide_cause)
}
