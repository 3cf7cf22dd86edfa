//! `?logging`: each region has its own configuration. `cairn-bucket-logs` stores it, together with a journal's reader.

use cairn_bucket_logs::LogError;
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_objects::BucketRefusal;
use cairn_policy::Action;
use cairn_s3::logging::{DOCUMENT, LoggingConfiguration, RequestedLogging};
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};

use super::unreadable_document;
use crate::access::{AuthorisedBucket, require_on_all_keys};
use crate::request::{CallFailure, Exchange, catalog_failed};
use crate::steps::acl::resolve_grants;
use crate::steps::format::require_format;

/// Returns the configuration, or `None` if logging is off.
pub(crate) fn response(
    exchange: &Exchange,
    bucket: &Bucket,
    get: &GetBucketConfiguration,
) -> Result<Option<Response>, S3Error> {
    if bucket.document(DOCUMENT).is_none() {
        return Ok(None);
    }
    let logging = bucket.logging().ok_or_else(|| unreadable_document(BucketConfiguration::Logging))?;
    let interval = exchange.gateway.bucket_logs().interval(&logging.configuration);
    get.show_logging(&logging.configuration, logging.modified, interval).map(Some)
}

/// Sets or ends the configuration. Returns the key of the log object that the change has closed.
pub(crate) async fn set(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Option<ObjectKey>, CallFailure> {
    require_format(exchange, EVENTS_FORMAT, "PutBucketLogging").await?;
    let Some(RequestedLogging { configuration, grants, lends_right }) = put.read_logging(document)? else {
        return replace(exchange, bucket, None).await;
    };
    let grants = resolve_grants(exchange, &grants).await?.grants;
    let has_lent_right = lends_right && may_write_into(exchange, bucket, &configuration.target).await?;
    let mut new = LoggingConfiguration { grants, has_lent_right, ..configuration };
    if let Some(old) = bucket.configuration().logging() {
        new = new.succeeding(&old.configuration);
    }
    replace(exchange, bucket, Some(new)).await
}

/// Returns whether the caller itself may write every key of the target.
async fn may_write_into(exchange: &Exchange, source: &AuthorisedBucket, target: &BucketName) -> Result<bool, S3Error> {
    let name = QualifiedName { namespace: source.qualified_name().namespace.clone(), name: target.clone() };
    let found = exchange.gateway.buckets().find(&name, exchange.began, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    Ok(found.is_some_and(|target| require_on_all_keys(exchange, Action::PutObject, &target.access).is_ok()))
}

/// Works like [`set`] for a checked configuration. `None` switches logging off.
pub(crate) async fn replace(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    new: Option<LoggingConfiguration>,
) -> Result<Option<ObjectKey>, CallFailure> {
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
