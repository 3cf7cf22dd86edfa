//! `?compartment`: stored as a setting in the bucket's row.

use cairn_catalog::format::COMPARTMENT_FORMAT;
use cairn_catalog::rows::BucketSettings;
use cairn_model::buckets::Bucket;
use cairn_model::identity::Identity;
use cairn_policy::Principal;
use cairn_s3::configuration::Compartment;
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::{Change, DocumentChange};
use crate::request::Exchange;
use crate::steps::format::require_format;

pub(crate) fn response(bucket: &Bucket) -> Response {
    Response::xml(StatusCode::OK, Compartment::from_stored(bucket.settings.compartment.clone()).to_xml())
}

pub(crate) async fn change(exchange: &Exchange, bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    require_key_of_owner(exchange, bucket)?;
    require_format(exchange, COMPARTMENT_FORMAT, "PutBucketCompartment").await?;
    let compartment = Compartment::parse(document)?.into_stored();
    let settings = BucketSettings { compartment, ..bucket.settings.clone() };
    Ok(Change { document: DocumentChange::SettingsOnly, settings: Some(settings) })
}

/// No policy grants a move. Otherwise a user with `s3:*` could move a bucket away from the `Deny` of its compartment.
fn require_key_of_owner(exchange: &Exchange, bucket: &Bucket) -> Result<(), S3Error> {
    let is_owner = matches!(exchange.caller.principal(), Principal::Account { id, .. } if *id == bucket.access.owner);
    if is_owner && exchange.caller.identity().is_some_and(Identity::is_plain_key) {
        return Ok(());
    }
    let message = "Only an access key of the owning account itself can move a bucket to another compartment.";
    Err(S3Error::with_message(S3ErrorCode::AccessDenied, message))
}
