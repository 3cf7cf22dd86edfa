//! Finds the source of `CopyObject` and `UploadPartCopy`.

use cairn_catalog::query::BodyRange;
use cairn_s3::address::CopySource;
use cairn_s3::condition::ReadConditions;
use cairn_s3::limits::COPY_BYTES_MAX;
use cairn_s3::{S3Error, S3ErrorCode};

use super::facts::object_facts;
use crate::access::{Admitted, AuthorisedBucket, Symlinks, WhenFound};
use crate::request::{CallFailure, Exchange};

/// Finds the version that a copy reads, and checks the source conditions.
pub(crate) async fn find_source(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket<WhenFound>,
    source: &CopySource,
    conditions: &ReadConditions,
    symlinks: Symlinks,
) -> Result<Admitted, S3Error> {
    let found = bucket.find_with(symlinks, &source.key, source.version_id.clone(), BodyRange::From(0)).await;
    exchange.log_copy_source(bucket.configuration(), source, found.as_ref().map(|found| found.version().facts.size));
    let found = found.map_err(|error| match error.code {
        S3ErrorCode::MethodNotAllowed => S3Error::with_message(
            S3ErrorCode::InvalidRequest,
            "The source of a copy request may not specifically refer to a delete marker by version id.",
        ),
        _ => error,
    })?;
    let facts = object_facts(bucket.configuration(), &found);
    conditions.evaluate_copy_source(&facts.etag, facts.last_modified)?;
    // As on AWS, this also refuses a copy that would change only the metadata.
    found.check_readable().map_err(CallFailure::from)?;
    Ok(found)
}

/// Refuses sources larger than 5 GiB, the limit of a single PUT.
pub(crate) fn refuse_too_large(bytes: u64) -> Result<(), S3Error> {
    if bytes <= COPY_BYTES_MAX {
        return Ok(());
    }
    Err(S3Error::with_message(
        S3ErrorCode::InvalidRequest,
        "The specified copy source is larger than the maximum allowable size for a copy source: 5368709120",
    ))
}
