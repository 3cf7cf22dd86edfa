//! Refuses a change to a bucket if the change must be made in another region.

use cairn_model::buckets::Bucket;
use cairn_model::failover::{COPY_DOCUMENT, Standing, is_copy, standing};
use cairn_replication::homes::{Partner, WRITER_DOCUMENT};
use cairn_replication::rules;
use cairn_s3::{S3Error, S3ErrorCode};
use http::HeaderValue;
use http::header::RETRY_AFTER;

use crate::gateway::Gateway;
use crate::limits::WRITER_RETRY_AFTER_SECONDS;
use crate::request::{catalog_failed, unreadable_default};

/// Checks that this region takes client writes to `bucket`.
///
/// # Errors
/// `ServiceUnavailable` with the header `Retry-After`.
pub(crate) async fn require_writable(gateway: &Gateway, bucket: &Bucket) -> Result<(), S3Error> {
    let here = gateway.replication().cluster;
    // The destination of a one-way rule takes writes until its first failover, so such a partner needs no check.
    let is_binding = |partner: &&Partner| partner.is_exclusive || partner.writer.region == here;
    for partner in bucket.writer.as_ref().map_err(unreadable_default)?.partners.iter().filter(is_binding) {
        let peer = partner.bucket.cluster;
        let heard = match gateway.other_regions().recently_heard(peer) {
            Some(heard) => heard,
            None => gateway.other_regions().ask_before_write(peer).await,
        };
        if heard.is_linked && !partner.allows_writes(here, &heard.last_move) {
            return Err(match partner.handover {
                Some(_) => retry_later("The bucket is being handed over to another region, and takes no writes now."),
                None => retry_later("Another region takes the writes to this bucket. This region only serves reads."),
            });
        }
    }
    Ok(())
}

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

fn retry_later(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::ServiceUnavailable, message)
        .header(RETRY_AFTER, HeaderValue::from(WRITER_RETRY_AFTER_SECONDS))
}
