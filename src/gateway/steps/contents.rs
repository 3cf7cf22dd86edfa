//! Reads the number and the size of a bucket's objects from the counters of its shards, which are exact.

use cairn_catalog::rows::Usage;
use cairn_model::usage::bucket_usage;
use cairn_s3::S3Error;
use cairn_s3::operation::Contents;
use cairn_types::BucketId;

use crate::request::{Exchange, catalog_failed};

pub(crate) async fn contents_of(exchange: &Exchange, bucket: BucketId) -> Result<Contents, S3Error> {
    let usage = bucket_usage(exchange.gateway.metadata(), bucket, exchange.deadline).await;
    Ok(contents_in(&usage.map_err(|error| catalog_failed(&error))?))
}

pub(crate) fn contents_in(usage: &Usage) -> Contents {
    Contents { objects: usage.objects, bytes: usage.bytes.values().sum() }
}
