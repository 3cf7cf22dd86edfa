//! `?inventory`: a bucket has several configurations, each with an id. All are stored in one document.

use cairn_catalog::format::{OSS_INVENTORY_FORMAT, WIDE_NAMES_FORMAT};
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_model::kms::KeyId;
use cairn_policy::Action;
use cairn_s3::inventory::{InventoryConfiguration, ReportEncryption};
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;

use super::{Change, by_id};
use crate::access::{AuthorisedBucket, require_key_use, require_on_all_keys};
use crate::request::{Exchange, catalog_failed};
use crate::steps::format::{require_format, require_lifecycle_format};

const KIND: BucketConfiguration = BucketConfiguration::Inventory;

/// Returns the configuration that `get` names, or a page of the list if it names none.
pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    get.show_inventories(&by_id::stored(bucket, KIND)?)
}

/// Sets one configuration. In S3, the destination is checked when a report is due, so it may get its policy later.
pub(crate) async fn change(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "PutBucketInventoryConfiguration").await?;
    let id = by_id::required(put.id.as_deref())?;
    let mut configuration = put.read_inventory(document)?;
    if configuration.id != id {
        return Err(S3Error::invalid_argument("id", id, "The id in the URL differs from the Id in the document."));
    }
    if !configuration.destination.arn.bucket.is_narrow() {
        require_format(exchange, WIDE_NAMES_FORMAT, "A bucket name outside the rules of S3").await?;
    }
    if let Some(ReportEncryption::Kms(key)) = &configuration.destination.encryption {
        let owner = bucket.owner_number().await?.ok_or(S3ErrorCode::AccessDenied)?;
        let invalid = || S3Error::invalid_argument("KeyId", key, "This is neither the name nor the ARN of a KMS key.");
        let key = match key.as_str() {
            "" => exchange.gateway.vault().default_key(owner),
            named => KeyId::of_request(named, owner).ok_or_else(invalid)?,
        };
        require_key_use(exchange, Action::KmsGenerateDataKey, &key)?;
    }
    // A PUT is the only way to replace a document that cannot be read.
    let all = by_id::stored(bucket.configuration(), KIND).unwrap_or_default();
    // A tool that writes back what it has read keeps the layout of the reports, also in the other dialect.
    let old = all.by_id.get(id).and_then(|old| InventoryConfiguration::from_stored(old).ok());
    if old.is_some_and(|old| old.is_repeated_by(&configuration)) {
        return Ok(Change::set(KIND, all.encode()));
    }
    if configuration.oss.is_some() {
        require_format(exchange, OSS_INVENTORY_FORMAT, "PutBucketInventory").await?;
        lend_right(exchange, bucket, &mut configuration).await?;
    }
    Ok(Change::set(KIND, all.with_inventory(&configuration)?.encode()))
}

/// Checks that the caller may write into the destination, because OSS's reports need no policy there. Binds the
/// configuration to the source's account, so that another account's later bucket of the same name gets no reports.
async fn lend_right(
    exchange: &Exchange,
    source: &AuthorisedBucket,
    configuration: &mut InventoryConfiguration,
) -> Result<(), S3Error> {
    let destination = &mut configuration.destination;
    let owner = source.owner_number().await?.ok_or(S3ErrorCode::AccessDenied)?;
    if let Some(other) = destination.account.replace(owner).filter(|named| *named != owner) {
        let message = format!("AccountId must be {owner}, the account of the source bucket.");
        return Err(S3Error::invalid_argument("AccountId", other.to_string(), message));
    }
    let name =
        QualifiedName { namespace: source.qualified_name().namespace.clone(), name: destination.arn.bucket.clone() };
    let found = exchange.gateway.buckets().find(&name, exchange.began, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    let Some(target) = found.filter(|target| target.access.owner == source.access().owner) else {
        let message = "The destination must be an existing bucket of the source's account.";
        return Err(S3Error::invalid_argument("Bucket", name.name.as_str(), message));
    };
    require_on_all_keys(exchange, Action::PutObject, &target.access).map_err(|_| {
        let message = "An inventory writes with its author's right. You need oss:PutObject on the whole destination.";
        S3Error::with_message(S3ErrorCode::AccessDenied, message)
    })
}

pub(crate) async fn removal(exchange: &Exchange, bucket: &Bucket, id: Option<&str>) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "DeleteBucketInventoryConfiguration").await?;
    by_id::removal(bucket, KIND, id)
}
