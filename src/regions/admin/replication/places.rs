//! Translates between the names that an administrator writes and the addresses of buckets.

use std::fmt;
use std::sync::Arc;

use cairn_catalog::rows::BucketAddress;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_replication::site::LocalBucket;
use cairn_runtime::Instant;
use cairn_s3::address::Namespace;
use cairn_types::{BucketName, ClusterId};

use super::{BucketReference, RouteChoice};

pub(in crate::admin) fn deadline(model: &Model) -> Instant {
    model.context().clock.now() + CATALOG_WAIT_MAX
}

/// Parses `NAME` or `NAMESPACE:NAME` as a bucket of `cluster`.
pub(super) fn parse_address(cluster: ClusterId, text: &str) -> Result<BucketAddress, AdminError> {
    let (namespace, name) = text.split_once(':').unwrap_or(("", text));
    if Namespace::parse(namespace).is_err() || BucketName::parse(name).is_err() {
        return Err(AdminError::Refused(format!("{text:?} is not the name of a bucket")));
    }
    Ok(BucketAddress { cluster, namespace: namespace.to_owned(), name: name.to_owned() })
}

/// Formats an address as `NAME` or `NAMESPACE:NAME`. The opposite of [`parse_address`].
pub(super) fn bucket_text(address: &BucketAddress) -> String {
    match address.namespace.as_str() {
        "" => address.name.clone(),
        namespace => format!("{namespace}:{}", address.name),
    }
}

/// Returns the cluster of a linked region, or this cluster if `region` is `None`.
pub(super) async fn cluster_of(model: &Model, region: Option<&str>) -> Result<ClusterId, AdminError> {
    let replication = model.replication();
    let Some(name) = region else { return Ok(replication.cluster) };
    let found = replication.regions.named(name).await?;
    match found {
        Some(region) => Ok(region.cluster),
        None => Err(AdminError::no_such_region(name, replication.regions.all().await?.iter().map(Arc::as_ref))),
    }
}

pub(super) async fn existing_bucket(model: &Model, address: &BucketAddress) -> Result<Arc<LocalBucket>, AdminError> {
    let found = model.replication().bucket(address).await?;
    found.ok_or_else(|| AdminError::NotFound(Entity::Bucket(bucket_text(address))))
}

/// Looks up a bucket of this cluster.
pub(super) async fn named_bucket(model: &Model, text: &str) -> Result<Arc<LocalBucket>, AdminError> {
    existing_bucket(model, &parse_address(model.replication().cluster, text)?).await
}

impl BucketReference {
    /// Returns the names of a bucket and its region. If the region is no longer linked, its cluster id serves as its
    /// name.
    pub(super) async fn of(model: &Model, address: &BucketAddress) -> Result<Self, AdminError> {
        let (replication, bucket) = (model.replication(), bucket_text(address));
        if address.cluster == replication.cluster {
            return Ok(Self { region: None, bucket });
        }
        let region = replication.regions.find(address.cluster).await?;
        let name = region.map_or_else(|| address.cluster.to_string(), |region| region.name.clone());
        Ok(Self { region: Some(name), bucket })
    }

    pub(super) async fn address(&self, model: &Model) -> Result<BucketAddress, AdminError> {
        parse_address(cluster_of(model, self.region.as_deref()).await?, &self.bucket)
    }
}

impl RouteChoice {
    /// Filters `others` by this choice's `region` and `other_bucket`, and removes duplicates.
    pub(super) async fn among(
        &self,
        model: &Model,
        others: impl IntoIterator<Item = BucketAddress>,
    ) -> Result<Vec<BucketAddress>, AdminError> {
        let mut chosen = Vec::new();
        for other in others {
            let place = BucketReference::of(model, &other).await?;
            let is_other_bucket = |name: &String| *name == place.bucket || *name == other.name;
            if (self.region.is_none() || self.region == place.region)
                && self.other_bucket.as_ref().is_none_or(is_other_bucket)
                && !chosen.contains(&other)
            {
                chosen.push(other);
            }
        }
        Ok(chosen)
    }

    /// Returns the error for a choice that matches no route.
    pub(super) fn not_found(&self) -> AdminError {
        AdminError::Refused(format!("there is no replication of {self}: see `cairn admin replication status`"))
    }
}

impl fmt::Display for RouteChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bucket '{}'", self.bucket)?;
        match (&self.other_bucket, &self.region) {
            (None, None) => Ok(()),
            (None, Some(region)) => write!(f, " with region '{region}'"),
            (Some(other), None) => write!(f, " with bucket '{other}'"),
            (Some(other), Some(region)) => write!(f, " with bucket '{other}' in region '{region}'"),
        }
    }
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
