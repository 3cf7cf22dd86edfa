//! `?versioning`: stored as a setting in the bucket's row, because shards read it. The request's document is stored as
//! well, but only if it excludes some object keys from versioning.

use bytes::Bytes;
use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_model::buckets::Bucket;
use cairn_s3::configuration::{VersioningConfiguration, VersioningStatus};
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::Change;

const KIND: BucketConfiguration = BucketConfiguration::Versioning;

/// Returns the configuration, which has no status if the bucket never had versioning.
pub(crate) fn response(bucket: &Bucket) -> Response {
    if let Some(document) = bucket.document(KIND.parameter()) {
        return Response::xml(StatusCode::OK, document.clone());
    }
    let status = match bucket.settings.versioning {
        VersioningMode::Off => None,
        VersioningMode::Enabled | VersioningMode::Excluded => Some(VersioningStatus::Enabled),
        VersioningMode::Suspended => Some(VersioningStatus::Suspended),
    };
    Response::xml(StatusCode::OK, VersioningConfiguration { status, ..VersioningConfiguration::default() }.to_xml())
}

/// Returns whether some keys are excluded from versioning. The document is stored only in that case.
pub(super) fn has_exclusions(bucket: &Bucket) -> bool {
    bucket.document(KIND.parameter()).is_some()
}

/// Enables or suspends versioning. A bucket with object lock must keep versioning enabled for all keys, because locks
/// protect versions. A bucket with replication rules must keep it enabled, because only versions are replicated.
pub(crate) fn change(bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    let wanted = VersioningConfiguration::parse(document)?;
    let versioning = match wanted.status {
        Some(VersioningStatus::Enabled) => VersioningMode::Enabled,
        Some(VersioningStatus::Suspended) | None => VersioningMode::Suspended,
    };
    if bucket.settings.object_lock && (versioning != VersioningMode::Enabled || !wanted.exclusions.is_empty()) {
        let message =
            "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
    }
    if bucket.has_replication_rules() && versioning != VersioningMode::Enabled {
        let message = "A replication configuration is present on this bucket, so you cannot change the versioning \
                       state. To change the versioning state, first delete the replication configuration.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
    }
    let settings = BucketSettings { versioning, ..bucket.settings.clone() };
    // The mode is in `settings`. Only exclusions need a document, so without them remove any earlier document.
    let change = if wanted.exclusions.is_empty() {
        Change::remove(KIND)
    } else {
        Change::set(KIND, Bytes::from(wanted.to_xml()))
    };
    Ok(change.with_settings(settings))
}
