//! `?default-storage-class`: stored as a setting in the bucket's row.

use cairn_catalog::query::GetTiers;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{MetadataError, Route};
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::configuration::DefaultClass;
use cairn_s3::response::Response;
use cairn_types::s3::StorageClass;
use http::StatusCode;

use super::{Change, DocumentChange};
use crate::request::{Exchange, catalog_failed};
use crate::steps::format::require_lifecycle_format;

pub(crate) fn response(bucket: &Bucket) -> Response {
    Response::xml(StatusCode::OK, DefaultClass(bucket.settings.default_class).to_xml())
}

pub(crate) async fn change(exchange: &Exchange, bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    // A gateway of the previous release would ignore the setting.
    require_lifecycle_format(exchange, "PutBucketDefaultStorageClass").await?;
    let default = DefaultClass::parse(document)?;
    if is_on_archive(exchange, default.0).await.map_err(|error| catalog_failed(&error))? {
        return Err(default.archive_error());
    }
    let settings = BucketSettings { default_class: default.0, ..bucket.settings.clone() };
    Ok(Change { document: DocumentChange::SettingsOnly, settings: Some(settings) })
}

pub(crate) async fn is_on_archive(exchange: &Exchange, class: StorageClass) -> Result<bool, MetadataError> {
    let map = exchange.gateway.objects().cluster_map().await?;
    let Some(name) = map.tier_of(class) else { return Ok(false) };
    let tiers = exchange.gateway.metadata().query(Route::ROOT, GetTiers, exchange.deadline).await?;
    Ok(tiers.find(name).is_some_and(|tier| tier.archive))
}
