//! `?object-lock`. The on/off flag is stored in the bucket's row, because shards need it. The default retention is
//! stored as a document, because only gateways need it.

use bytes::Bytes;
use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_model::buckets::Bucket;
use cairn_s3::lock::ObjectLockConfiguration;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::{Change, versioning};

const KIND: BucketConfiguration = BucketConfiguration::ObjectLock;

/// Returns the configuration, or `None` if the bucket has no object lock.
pub(crate) fn response(bucket: &Bucket) -> Option<Response> {
    if !bucket.settings.object_lock {
        return None;
    }
    let without_default = || Bytes::from(ObjectLockConfiguration { default_retention: None }.to_xml());
    let stored = bucket.document(KIND.parameter()).cloned();
    Some(Response::xml(StatusCode::OK, stored.unwrap_or_else(without_default)))
}

/// Switches object lock on and sets the default retention. Object lock cannot be switched off again.
pub(crate) fn change(bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    let configuration = ObjectLockConfiguration::parse(document)?;
    if bucket.settings.versioning != VersioningMode::Enabled {
        let message = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
        return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
    }
    if versioning::has_exclusions(bucket) {
        let message = "Object Lock needs versions of all keys. Enable versioning without exclusions first.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
    }
    let settings = BucketSettings { object_lock: true, ..bucket.settings.clone() };
    Ok(Change::set(KIND, Bytes::from(configuration.to_xml())).with_settings(settings))
}
