//! Checks the rights for putting a symlink under a key. Without them, a user could link an upload's key to a secret, and
//! get the secret from an application that copies the upload or signs a URL for it.

use cairn_model::buckets::QualifiedName;
use cairn_policy::{BucketAccess, BucketRef, ObjectState, Reach, Setting};
use cairn_runtime::boxed;
use cairn_s3::S3Error;
use cairn_types::ObjectKey;

use super::bucket_configuration::replication;
use super::manifest_contents::require_for_target;
use crate::access::{AuthorisedBucket, NewSetting};
use crate::request::catalog_failed;

#[derive(Clone, Copy)]
pub(crate) struct Link<'a> {
    pub(crate) key: &'a ObjectKey,
    pub(crate) target: &'a ObjectKey,
}

/// Checks that the caller may read the target, and its segments if it is a large object.
///
/// A replica of the link points to the destination's object, so the caller must not be denied that object either.
/// Of a bucket in another region, only the name is known here.
///
/// # Errors
/// `AccessDenied`
#[boxed]
pub(crate) async fn require_for_link(bucket: &AuthorisedBucket, link: Link<'_>) -> Result<(), S3Error> {
    bucket.require_on_target(Setting::Symlink, link.target).await?;
    let reach = Reach::Object { key: link.target, state: ObjectState::Unread };
    require_in_destinations(bucket, link.key, &[reach]).await?;
    require_for_target(bucket, link).await
}

/// Checks that no bucket to which `key` is replicated denies the caller a read of `reaches`.
#[boxed]
pub(super) async fn require_in_destinations(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    reaches: &[Reach<'_>],
) -> Result<(), S3Error> {
    let mut exchange = bucket.exchange().clone();
    // The lookups of many segments may have used up the deadline.
    exchange.renew_deadline();
    for rule in replication::stored(bucket.configuration())?.rules {
        if rule.is_to_remote() || !rule.prefixes().iter().any(|prefix| key.as_str().starts_with(prefix)) {
            continue;
        }
        let namespace = bucket.qualified_name().namespace.clone();
        let name = QualifiedName { namespace, name: rule.s3.destination.bucket.bucket };
        let mut found = None;
        if rule.destination.cluster == exchange.gateway.replication().cluster {
            let lookup = exchange.gateway.buckets().find(&name, exchange.began, exchange.deadline);
            found = lookup.await.map_err(|error| catalog_failed(&error))?;
        }
        let names = BucketRef { namespace: name.namespace.as_str(), name: &name.name };
        let by_name = BucketAccess::private(names, bucket.access().owner.clone());
        let destination = found.as_ref().map_or(&by_name, |found| &found.access);
        for &reach in reaches {
            NewSetting { bucket: destination, reach, tags: &[] }.require(&exchange, Setting::ReplicatedSymlinks)?;
        }
    }
    Ok(())
}
