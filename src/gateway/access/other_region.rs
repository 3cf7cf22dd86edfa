//! Refuses a change to a bucket if the change must be made in another region.

use cairn_model::buckets::{Bucket, retry_later};
use cairn_model::failover::{COPY_DOCUMENT, Standing, is_copy, standing};
use cairn_replication::homes::WRITER_DOCUMENT;
use cairn_replication::rules;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::gateway::Gateway;
use crate::request::catalog_failed;

/// Checks that clients are allowed to change the configuration of `bucket` in this region.
///
/// # Errors
/// `AccessDenied` if the configuration is a copy; `ServiceUnavailable` during a handover (a planned failover).
pub(crate) async fn require_configurable(gateway: &Gateway, bucket: &Bucket) -> Result<(), S3Error> {
    if [COPY_DOCUMENT, WRITER_DOCUMENT, rules::DOCUMENT].iter().all(|name| bucket.document(name).is_none()) {
        return Ok(());
    }
    match standing(gateway.model(), &bucket.access.owner).await.map_err(|error| catalog_failed(&error))? {
        Standing::Copy { .. } if is_copy(bucket) => Err(S3Error::with_message(
            S3ErrorCode::AccessDenied,
            "The configuration of this bucket is copied from the home region of its owner. Change it there.",
        )),
        Standing::Leaving { .. } => Err(retry_later("The bucket's owner is being handed over to another region.")),
        Standing::Copy { .. } | Standing::AtHome => Ok(()),
    }
}
