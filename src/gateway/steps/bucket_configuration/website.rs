//! `?website`: one document for both dialects, whose mirror rules are the bucket's origin.

use cairn_model::buckets::{Bucket, Configured};
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::{Change, unreadable_document};

const KIND: BucketConfiguration = BucketConfiguration::Website;

pub(crate) fn change(bucket: &Bucket, put: &PutBucketConfiguration, document: &[u8]) -> Result<Change, S3Error> {
    Ok(Change::of(KIND, Configured::website(bucket, put.website_xml(document)?)?))
}

pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    match bucket.document(KIND.parameter()).map(|stored| get.website_xml(stored)).transpose() {
        Ok(xml) => Ok(xml.map(|xml| Response::xml(StatusCode::OK, xml))),
        Err(error) if error.code == S3ErrorCode::NotExpressible => Err(error),
        Err(_) => Err(unreadable_document(KIND)),
    }
}
