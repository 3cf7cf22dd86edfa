//! `?website`: one document for both dialects, whose mirror rules are the bucket's origin.

use cairn_model::buckets::{Bucket, Configured};
use cairn_policy::Action;
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::website::Website;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::{Change, unreadable_document};
use crate::access::require_on_all_keys;
use crate::request::Exchange;

const KIND: BucketConfiguration = BucketConfiguration::Website;

pub(crate) fn change(
    exchange: &Exchange,
    bucket: &Bucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    let stored = put.website_xml(document)?;
    // The author of a mirror rule chooses the bytes of new objects.
    if matches!(Website::parse(stored.as_bytes())?, Website::Oss(site) if site.mirrors().next().is_some()) {
        require_on_all_keys(exchange, Action::PutObject, &bucket.access)?;
    }
    Ok(Change::of(KIND, Configured::website(bucket, stored)?))
}

pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    match bucket.document(KIND.parameter()).map(|stored| get.website_xml(stored)).transpose() {
        Ok(xml) => Ok(xml.map(|xml| Response::xml(StatusCode::OK, xml))),
        Err(error) if error.code == S3ErrorCode::NotExpressible => Err(error),
        Err(_) => Err(unreadable_document(KIND)),
    }
}
