//! `?default-storage-class`: stored as a setting in the bucket's row.

use cairn_catalog::rows::BucketSettings;
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::configuration::DefaultClass;
use cairn_s3::response::Response;
use http::StatusCode;

use super::{Change, DocumentChange};
use crate::request::Exchange;
use crate::steps::format::require_lifecycle_format;

pub(crate) fn response(bucket: &Bucket) -> Response {
    Response::xml(StatusCode::OK, DefaultClass(bucket.settings.default_class).to_xml())
}

pub(crate) async fn change(exchange: &Exchange, bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    // A gateway of the previous release would ignore the setting.
    require_lifecycle_format(exchange, "PutBucketDefaultStorageClass").await?;
    let default = DefaultClass::parse(document)?;
    let settings = BucketSettings { default_class: default.0, ..bucket.settings.clone() };
    Ok(Change { document: DocumentChange::SettingsOnly, settings: Some(settings) })
}
