//! `?cors`: stored as a document.

use cairn_catalog::format::OSS_SETTINGS_FORMAT;
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::cors::CorsConfiguration;
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration};
use cairn_s3::response::Response;

use super::{Change, unreadable_document};
use crate::request::Exchange;
use crate::steps::format::require_format;

/// Returns the configuration, or `None` if the bucket has no rules.
pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    if !bucket.has_cors_rules() {
        return Ok(None);
    }
    get.show_cors(bucket.cors().ok_or_else(|| unreadable_document(get.kind))?).map(Some)
}

pub(crate) async fn change(exchange: &Exchange, rules: CorsConfiguration) -> Result<Change, S3Error> {
    if rules.response_vary.is_some() {
        require_format(exchange, OSS_SETTINGS_FORMAT, "ResponseVary").await?;
    }
    Ok(Change::set(BucketConfiguration::Cors, rules.to_stored().into()))
}
