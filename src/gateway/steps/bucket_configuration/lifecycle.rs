//! `?lifecycle`: stored as a document, together with the value of `x-amz-transition-default-minimum-object-size`.

use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::lifecycle::{DOCUMENT, LifecycleConfiguration, MinimumSize};
use cairn_s3::limits::LIFECYCLE_BODY_BYTES_MAX;
use cairn_s3::operation::{BucketConfiguration, document_too_large};
use cairn_s3::response::{IntoResponse, Response};

use super::{Change, unreadable_document};
use crate::request::Exchange;
use crate::steps::format::require_lifecycle_format;

const _: () = assert!(LIFECYCLE_BODY_BYTES_MAX <= cairn_catalog::limits::DOCUMENT_BYTES_MAX);

/// Returns the configuration, or `None` if the bucket has no rules.
pub(crate) fn response(bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    let Some(stored) = bucket.document(DOCUMENT) else { return Ok(None) };
    let rules = LifecycleConfiguration::from_stored(stored);
    Ok(Some(rules.map_err(|_| unreadable_document(BucketConfiguration::Lifecycle))?.into_response()))
}

pub(crate) async fn change(exchange: &Exchange, document: &[u8], minimum_size: MinimumSize) -> Result<Change, S3Error> {
    require_lifecycle_format(exchange, "PutBucketLifecycleConfiguration").await?;
    let stored = LifecycleConfiguration { minimum_size, ..LifecycleConfiguration::parse(document)? }.to_stored();
    // Escaping can make the stored text longer than the client's.
    if stored.len() > LIFECYCLE_BODY_BYTES_MAX {
        return Err(document_too_large(LIFECYCLE_BODY_BYTES_MAX));
    }
    Ok(Change::set(BucketConfiguration::Lifecycle, stored.into()))
}
