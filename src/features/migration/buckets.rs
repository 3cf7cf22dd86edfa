//! Finds and creates the buckets of migrations.

use std::sync::Arc;

use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{MetadataError, NewBucket, Route, create_bucket, record_configuration};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, CanonicalId};

use crate::limits::CATALOG_WAIT_MAX;

pub(crate) fn deadline(model: &Model) -> Instant {
    model.context().clock.now() + CATALOG_WAIT_MAX
}

/// Returns the present configuration of a bucket.
#[boxed]
pub(crate) async fn load(model: &Model, bucket: BucketId) -> Result<Arc<Bucket>, MetadataError> {
    let query = FindBucket { bucket, ..FindBucket::default() };
    let found = model.metadata().query(Route::ROOT, query, deadline(model)).await?;
    model.accounts().apply_to(Arc::new(Bucket::of(*found))).await
}

#[boxed]
pub(crate) async fn find(model: &Model, name: &QualifiedName) -> Result<Option<Arc<Bucket>>, MetadataError> {
    model.buckets().find(name, model.buckets().moment(), deadline(model)).await
}

/// Returns `NAME` or `NAMESPACE:NAME`.
pub(crate) fn name_of(bucket: &Bucket) -> String {
    match bucket.access.namespace.as_str() {
        "" => bucket.access.name.as_str().to_owned(),
        namespace => format!("{namespace}:{}", bucket.access.name.as_str()),
    }
}

/// Creates a private bucket, unless `owner` has it already.
#[boxed]
pub(crate) async fn create(
    model: &Model,
    name: &QualifiedName,
    owner: &CanonicalId,
) -> Result<Arc<Bucket>, AdminError> {
    let session = model.objects().session();
    let new = NewBucket {
        name: name.name.clone(),
        namespace: name.namespace.as_str().to_owned(),
        owner: owner.clone(),
        region: model.settings().region.clone(),
        settings: BucketSettings::default(),
        documents: Vec::new(),
    };
    let scope = match create_bucket(session, new, deadline(model)).await {
        // The earlier attempt may have failed before every shard knew the bucket.
        Err(MetadataError::Refused(Refusal::BucketOwnedByYou(existing))) => {
            record_configuration(session, existing.bucket, deadline(model)).await?
        }
        Err(MetadataError::Refused(Refusal::BucketExists)) => {
            let bucket = Entity::Bucket(name.name.as_str().to_owned());
            return Err(AdminError::Refused(format!("the {bucket} belongs to another account")));
        }
        created => created?,
    };
    Ok(load(model, scope.bucket).await?)
}
