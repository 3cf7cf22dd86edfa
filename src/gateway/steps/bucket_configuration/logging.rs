//! `?logging`: each region has its own configuration. `cairn-bucket-logs` stores it, together with a journal's reader.

use cairn_bucket_logs::LogError;
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_model::buckets::Bucket;
use cairn_objects::BucketRefusal;
use cairn_s3::logging::{DOCUMENT, LoggingConfiguration, RequestedLogging};
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;

use super::unreadable_document;
use crate::access::AuthorisedBucket;
use crate::request::{CallFailure, Exchange, catalog_failed};
use crate::steps::acl::resolve_grants;
use crate::steps::format::require_format;

/// Returns the configuration, or `None` if logging is off.
pub(crate) fn response(exchange: &Exchange, bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    if bucket.document(DOCUMENT).is_none() {
        return Ok(None);
    }
    let logging = bucket.logging().ok_or_else(|| unreadable_document(BucketConfiguration::Logging))?;
    let interval = exchange.gateway.bucket_logs().interval(&logging.configuration);
    Ok(Some(logging.configuration.response(logging.modified, interval)))
}

/// Sets or ends the configuration. Returns the key of the log object that the change has closed.
pub(crate) async fn set(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    document: &[u8],
) -> Result<Option<ObjectKey>, CallFailure> {
    require_format(exchange, EVENTS_FORMAT, "PutBucketLogging").await?;
    let new = match RequestedLogging::parse(document)? {
        Some(RequestedLogging { configuration, grants }) => {
            Some(LoggingConfiguration { grants: resolve_grants(exchange, &grants).await?.grants, ..configuration })
        }
        None => None,
    };
    let target = new.as_ref().map(|new| new.target.clone()).unwrap_or_default();
    let gateway = &exchange.gateway;
    let flushed = gateway.bucket_logs().configure(bucket.configuration(), new).await.map_err(|error| match error {
        LogError::Metadata(MetadataError::Refused(Refusal::ConfigurationChanged(current))) => {
            CallFailure::BucketChanged(BucketRefusal::Stale(current))
        }
        LogError::Refused(refusal) => {
            let error = S3Error::with_message(S3ErrorCode::InvalidTargetBucketForLogging, refusal.message);
            CallFailure::Final(error.element("TargetBucket", target.as_str()))
        }
        other => CallFailure::Final(delivery_failed(other)),
    })?;
    gateway.buckets().forget(bucket.qualified_name());
    Ok(flushed)
}

pub(crate) fn delivery_failed(error: LogError) -> S3Error {
    match error {
        LogError::Refused(error) => error,
        // The cause is meant for operators, and can name nodes and disks.
        LogError::Unavailable(cause) => {
            tracing::debug!(cause = %cause.message, "logs could not be delivered");
            S3Error::with_message(cause.code, "The bucket's logs are not delivered yet. Try again.")
        }
        LogError::Metadata(error) => catalog_failed(&error),
    }
}
