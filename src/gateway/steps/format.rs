//! Refuses requests that need a format which the cluster has not reached.

use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_model::unfinished_upgrade;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::FormatNumber;

use crate::request::{Exchange, catalog_failed};

/// Answers `NotImplemented` until the cluster has reached [`LIFECYCLE_FORMAT`]. The message names `operation`.
pub(crate) async fn require_lifecycle_format(exchange: &Exchange, operation: &str) -> Result<(), S3Error> {
    require_format(exchange, LIFECYCLE_FORMAT, operation).await
}

/// Answers `NotImplemented` until the cluster has reached `format`.
pub(crate) async fn require_format(exchange: &Exchange, format: FormatNumber, operation: &str) -> Result<(), S3Error> {
    let advice = unfinished_upgrade(exchange.gateway.model(), format).await;
    let Some(advice) = advice.map_err(|error| catalog_failed(&error))? else { return Ok(()) };
    let message = format!("{operation} works once the upgrade to this release is finished. {advice}");
    Err(S3Error::with_message(S3ErrorCode::NotImplemented, message))
}
