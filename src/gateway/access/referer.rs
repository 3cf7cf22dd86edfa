//! Applies a bucket's referer rules to the requests that a link can cause: anonymous requests and signed URLs.

use cairn_model::buckets::Bucket;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::request::Exchange;

/// # Errors
/// `AccessDenied`, also if the stored rules cannot be read.
pub(crate) fn check_referer(exchange: &Exchange, bucket: &Bucket) -> Result<(), S3Error> {
    let is_signed_url = exchange.is_presigned() && exchange.facts.overrides.form.is_none();
    if exchange.caller.identity().is_some() && !is_signed_url {
        return Ok(());
    }
    let message = "The bucket's stored referer rules cannot be read. Set them again.";
    let rules = bucket.referer_rules().map_err(|_| S3Error::with_message(S3ErrorCode::AccessDenied, message))?;
    rules.map_or(Ok(()), |rules| rules.check(&exchange.facts.parts.headers))
}
