//! `?metrics`, `?analytics` and `?intelligent-tiering`: stored like inventories, but without any effect.

use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetBucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_types::record::Record;

use super::{Change, by_id};

pub(crate) fn response(bucket: &Bucket, get: &GetBucketConfiguration) -> Result<Option<Response>, S3Error> {
    by_id::response(bucket, get, |all, token| all.stored_only_page_xml(get.kind, token))
}

pub(crate) fn change(bucket: &Bucket, put: &PutBucketConfiguration, document: &[u8]) -> Result<Change, S3Error> {
    // A PUT is the only way to replace a document that cannot be read.
    let all = by_id::stored(bucket, put.kind).unwrap_or_default();
    Ok(Change::set(put.kind, all.with_stored_only(put.kind, by_id::required(put.id.as_deref())?, document)?.encode()))
}
