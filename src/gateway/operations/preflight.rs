//! `OPTIONS /bucket` and `OPTIONS /bucket/key`: a browser's preflight. It needs no rights.

use cairn_model::buckets::QualifiedName;
use cairn_runtime::Instant;
use cairn_s3::S3Error;
use cairn_s3::address::{Namespace, invalid_bucket_name};
use cairn_s3::cors::Preflight;
use cairn_s3::operation::PreflightRequest;
use cairn_s3::response::IntoResponse;

use crate::gateway::Gateway;
use crate::request::{Answer, catalog_failed};

/// Answers a preflight from the bucket's CORS rules, or else from the gateway's default origins.
///
/// Always reads the bucket from the root shard. Other requests can use the bucket cache, because the shard that they
/// call refuses an outdated configuration. A preflight makes no such call, so outdated rules would go unnoticed.
pub(crate) async fn serve_preflight(
    gateway: &Gateway,
    namespace: Namespace,
    request: PreflightRequest,
    deadline: Instant,
) -> Result<Answer, S3Error> {
    let name = QualifiedName { namespace, name: request.bucket };
    let found = gateway.buckets().find(&name, gateway.buckets().moment(), deadline).await;
    let bucket = found.map_err(|error| catalog_failed(&error))?;
    if let Some(bucket) = &bucket {
        bucket.account().require_open()?;
    }
    let default_origins = &gateway.settings().default_origins;
    if !default_origins.is_empty() && !bucket.as_ref().is_some_and(|bucket| bucket.has_cors_rules()) {
        return Ok(default_origins.preflight(&request.asked)?.into());
    }
    if bucket.is_none() && name.namespace == Namespace::shared() && !name.name.is_narrow() {
        return Err(invalid_bucket_name(name.name.as_str()));
    }
    let bucket = bucket.ok_or_else(Preflight::without_bucket)?;
    let rules = bucket.cors().ok_or_else(Preflight::without_rules)?;
    Ok(rules.preflight(&request.asked)?.into_response().into())
}
