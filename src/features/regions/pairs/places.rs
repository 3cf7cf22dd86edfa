//! Translates between the names that an administrator writes and the addresses of buckets.

use std::fmt;
use std::sync::Arc;

use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketAddress;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_replication::remote;
use cairn_replication::site::{LocalBucket, SiteError};
use cairn_runtime::Instant;
use cairn_s3::address::Namespace;
use cairn_types::{BucketName, ClusterId};
use serde::{Deserialize, Serialize};

use crate::limits::{BUCKET_CHANGE_ATTEMPTS_MAX, HANDOVER_LOOK_PAUSE};

/// The two buckets that a task is about.
#[derive(Clone, Copy)]
pub(crate) struct Pair<'a> {
    /// The bucket of this cluster.
    pub(crate) here: &'a BucketAddress,
    /// The other bucket, in this cluster or in a linked region.
    pub(crate) there: &'a BucketAddress,
}

/// A bucket, as the administrator of this cluster names it.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
pub struct BucketReference {
    /// The name of a linked region; `None` for this cluster.
    pub region: Option<String>,
    /// The name of the remote that holds the bucket. `region` is then `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote: Option<String>,
    pub bucket: String,
}

impl fmt::Display for BucketReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.remote, &self.region) {
            (Some(remote), _) => write!(f, "{remote}/{}", self.bucket),
            (None, Some(region)) => write!(f, "{} in {region}", self.bucket),
            (None, None) => f.write_str(&self.bucket),
        }
    }
}

pub(crate) fn deadline(model: &Model) -> Instant {
    model.context().clock.now() + CATALOG_WAIT_MAX
}

/// Parses `NAME` or `NAMESPACE:NAME` as a bucket of `cluster`.
pub(crate) fn parse_address(cluster: ClusterId, text: &str) -> Result<BucketAddress, AdminError> {
    let (namespace, name) = text.split_once(':').unwrap_or(("", text));
    if Namespace::parse(namespace).is_err() || BucketName::parse(name).is_err() {
        return Err(AdminError::Refused(format!("{text:?} is not the name of a bucket")));
    }
    Ok(BucketAddress { cluster, namespace: namespace.to_owned(), name: name.to_owned() })
}

/// Formats an address as `NAME` or `NAMESPACE:NAME`. The opposite of [`parse_address`].
pub(crate) fn bucket_text(address: &BucketAddress) -> String {
    match address.namespace.as_str() {
        "" => address.name.clone(),
        namespace => format!("{namespace}:{}", address.name),
    }
}

/// Returns the cluster of a linked region, or this cluster if `region` is `None`.
pub(crate) async fn cluster_of(model: &Model, region: Option<&str>) -> Result<ClusterId, AdminError> {
    let replication = model.replication();
    let Some(name) = region else { return Ok(replication.cluster) };
    let found = replication.regions.named(name).await?;
    match found {
        Some(region) => Ok(region.cluster),
        None => Err(AdminError::no_such_region(name, replication.regions.all().await?.iter().map(Arc::as_ref))),
    }
}

pub(crate) async fn existing_bucket(model: &Model, address: &BucketAddress) -> Result<Arc<LocalBucket>, AdminError> {
    let found = model.replication().bucket(address).await?;
    found.ok_or_else(|| AdminError::NotFound(Entity::Bucket(bucket_text(address))))
}

/// Reads a bucket. If it is being deleted, waits until the bucket is gone or the deletion is cancelled.
pub(crate) async fn bucket_after_deletion(
    model: &Model,
    address: &BucketAddress,
) -> Result<Option<Arc<LocalBucket>>, SiteError> {
    let clock = &model.context().clock;
    let deadline = deadline(model);
    while clock.now() < deadline {
        let found = model.replication().bucket(address).await?;
        if found.as_ref().is_none_or(|bucket| !bucket.is_being_deleted()) {
            return Ok(found);
        }
        clock.sleep(HANDOVER_LOOK_PAUSE).await;
    }
    let name = &address.name;
    Err(SiteError::Unavailable(format!("a deletion of bucket '{name}' has not ended: try again in a minute")))
}

/// Reads a bucket for a change. A bucket that is being deleted refuses changes, so this waits for the outcome.
pub(crate) async fn changeable_bucket(model: &Model, address: &BucketAddress) -> Result<Arc<LocalBucket>, AdminError> {
    let found = bucket_after_deletion(model, address).await?;
    found.ok_or_else(|| AdminError::NotFound(Entity::Bucket(bucket_text(address))))
}

/// Looks up a bucket of this cluster.
pub(crate) async fn named_bucket(model: &Model, text: &str) -> Result<Arc<LocalBucket>, AdminError> {
    existing_bucket(model, &parse_address(model.replication().cluster, text)?).await
}

impl BucketReference {
    /// Returns the names of a bucket and its region. If the region is no longer linked, its cluster id serves as its
    /// name.
    pub(crate) async fn of(model: &Model, address: &BucketAddress) -> Result<Self, AdminError> {
        if let Some(remote) = remote::remote_of(address) {
            return Ok(Self { region: None, remote: Some(remote.to_owned()), bucket: address.name.clone() });
        }
        let (replication, bucket) = (model.replication(), bucket_text(address));
        if address.cluster == replication.cluster {
            return Ok(Self { region: None, remote: None, bucket });
        }
        let region = replication.regions.find(address.cluster).await?;
        let name = region.map_or_else(|| address.cluster.to_string(), |region| region.name.clone());
        Ok(Self { region: Some(name), remote: None, bucket })
    }

    pub(crate) async fn address(&self, model: &Model) -> Result<BucketAddress, AdminError> {
        if let Some(remote) = &self.remote {
            return Ok(remote::address(remote, &self.bucket));
        }
        parse_address(cluster_of(model, self.region.as_deref()).await?, &self.bucket)
    }
}

/// Reads the bucket, asks `plan` for a change, and stores that change. `plan` returns `None` if there is nothing to do.
/// Begins again if somebody else has changed the bucket meanwhile.
pub(crate) async fn change_bucket(
    model: &Model,
    address: &BucketAddress,
    plan: impl Fn(&LocalBucket) -> Result<Option<SetBucketDocument>, AdminError> + Send + Sync,
) -> Result<(), AdminError> {
    for _ in 0..BUCKET_CHANGE_ATTEMPTS_MAX {
        let bucket = changeable_bucket(model, address).await?;
        let Some(change) = plan(&bucket)? else { return Ok(()) };
        let change = SetBucketDocument { bucket: bucket.view.id, expected: bucket.view.config_version, ..change };
        match set_bucket_document(model.objects().session(), change, deadline(model)).await {
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(_) | Refusal::BucketBusy)) => {}
            result => return result.map(drop).map_err(AdminError::Catalog),
        }
    }
    Err(AdminError::Changed(Entity::Bucket(bucket_text(address))))
}

#[cfg(test)]
mod tests {
    use super::{ClusterId, bucket_text, parse_address};

    #[test]
    fn names_with_and_without_a_namespace_round_trip() {
        for text in ["photos", "sales:photos"] {
            assert_eq!(bucket_text(&parse_address(ClusterId::default(), text).unwrap()), text);
        }
        for text in ["", "sales:", "a b:photos", "a:b:photos", "photos\n"] {
            assert!(parse_address(ClusterId::default(), text).is_err(), "{text:?}");
        }
    }
}
