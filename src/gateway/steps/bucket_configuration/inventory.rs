//! `?inventory`: a bucket has several configurations, each with an id. All are stored in one document.

use cairn_model::buckets::Bucket;
use cairn_model::kms::KeyId;
use cairn_policy::Action;
use cairn_s3::configuration::ConfigurationsById;
use cairn_s3::inventory::{InventoryConfiguration, ReportEncryption};
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;

use super::{Change, by_id};
use crate::access::{AuthorisedBucket, require_key_use};
use crate::request::Exchange;
use crate::steps::format::require_lifecycle_format;

const KIND: BucketConfiguration = BucketConfiguration::Inventory;

/// Returns the configuration that `get` names, or a page of the list if it names none.
pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    by_id::response(bucket, get, ConfigurationsById::inventory_page_xml)
}

/// Sets one configuration. The destination is checked when a report is due, so it may get its policy later.
pub(crate) async fn change(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    id: Option<&str>,
    document: &[u8],
) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "PutBucketInventoryConfiguration").await?;
    let id = by_id::required(id)?;
    let configuration = InventoryConfiguration::parse(document)?;
    if configuration.id != id {
        return Err(S3Error::invalid_argument("id", id, "The id in the URL differs from the Id in the document."));
    }
    if let Some(ReportEncryption::Kms(key)) = &configuration.destination.encryption {
        let owner = bucket.owner_number().await?.ok_or(S3ErrorCode::AccessDenied)?;
        let invalid = || S3Error::invalid_argument("KeyId", key, "This is neither the name nor the ARN of a KMS key.");
        require_key_use(exchange, Action::KmsGenerateDataKey, &KeyId::of_request(key, owner).ok_or_else(invalid)?)?;
    }
    // A PUT is the only way to replace a document that cannot be read.
    let all = by_id::stored(bucket.configuration(), KIND).unwrap_or_default();
    Ok(Change::set(KIND, all.with_inventory(&configuration)?.encode()))
}

pub(crate) async fn removal(exchange: &Exchange, bucket: &Bucket, id: Option<&str>) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "DeleteBucketInventoryConfiguration").await?;
    by_id::removal(bucket, KIND, id)
}
