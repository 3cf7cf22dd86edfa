//! Access checks on a bucket that the pipeline has not looked up: a copy source, a new bucket, or a replication
//! destination.

use cairn_model::buckets::QualifiedName;
use cairn_policy::{AccessedResource, Action, BucketAccess, BucketRef};
use cairn_s3::address::CopySource;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, BucketName};

use super::authorised_bucket::{AuthorisedBucket, BucketRequirements, WhenFound};
use super::kinds::DecidedWhenFound;
use super::right::{READ, Right, ServedIn};
use super::ruling::require_on_resource;
use crate::request::Exchange;

/// Requires a right on a bucket that the request creates, such as the right to tag the bucket.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_on_new_bucket(exchange: &Exchange, action: Action, name: &BucketName) -> Result<(), S3Error> {
    let bucket = BucketRef { namespace: exchange.namespace.as_str(), name };
    require_on_resource(exchange, action, AccessedResource::NewBucket(bucket))
}

/// Requires a right on all keys of another bucket. A `Deny` for any of the keys refuses the right.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_on_all_keys(exchange: &Exchange, action: Action, bucket: &BucketAccess) -> Result<(), S3Error> {
    require_on_resource(exchange, action, AccessedResource::Keys { bucket, prefix: "" })
}

/// Looks up the bucket that a copy reads from, and requires the right to read the source. As with [`DecidedWhenFound`],
/// the decision is complete only once the source's version is found.
pub(crate) async fn authorise_copy_source(
    exchange: &Exchange,
    source: &CopySource,
    expected_owner: Option<AccountId>,
) -> Result<AuthorisedBucket<WhenFound>, S3Error> {
    let requirements = BucketRequirements {
        name: QualifiedName {
            namespace: source.namespace.clone().unwrap_or_else(|| exchange.caller.namespace()),
            name: source.bucket.clone(),
        },
        rights: vec![Right::on_version(READ, &source.key, source.version_id.clone())],
        served_in: ServedIn::AnyRegion,
        expected_owner,
        freshness: DecidedWhenFound::FRESHNESS,
    };
    let name = requirements.name.clone();
    let found = AuthorisedBucket::find(exchange, requirements).await.map_err(|error| match error.code {
        S3ErrorCode::InvalidBucketName => {
            CopySource::invalid(&exchange.facts.head().header("x-amz-copy-source").unwrap_or_default())
        }
        _ => error,
    });
    found.inspect_err(|error| {
        if let Some(bucket) = exchange.gateway.buckets().cached(&name) {
            exchange.log_copy_source(&bucket, source, Err(error));
        }
    })
}
