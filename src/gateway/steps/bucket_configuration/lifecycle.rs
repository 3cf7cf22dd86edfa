//! `?lifecycle`: stored as a document, together with the value of `x-amz-transition-default-minimum-object-size`.

use cairn_model::buckets::{Bucket, Configured};
use cairn_s3::S3Error;
use cairn_s3::lifecycle::{DOCUMENT, LifecycleConfiguration};
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;

use super::{Change, unreadable_document};
use crate::request::Exchange;
use crate::steps::format::require_lifecycle_format;

/// Returns the configuration, or `None` if the bucket has no rules.
pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    let found = stored(bucket)?.zip(bucket.document(DOCUMENT));
    found.map(|(rules, document)| get.show_lifecycle(rules, document)).transpose()
}

pub(super) fn stored(bucket: &Bucket) -> Result<Option<LifecycleConfiguration>, S3Error> {
    let rules = bucket.document(DOCUMENT).map(|document| LifecycleConfiguration::from_stored(document));
    rules.transpose().map_err(|_| unreadable_document(BucketConfiguration::Lifecycle))
}

pub(crate) async fn change(
    exchange: &Exchange,
    bucket: &Bucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "PutBucketLifecycleConfiguration").await?;
    // An unreadable document can be replaced too.
    let replaced = stored(bucket).ok().flatten();
    let stored = put.read_lifecycle(document, bucket.settings.default_class, replaced.as_ref())?;
    Ok(Change::of(put.kind, Configured::stored_lifecycle(stored)?))
}
