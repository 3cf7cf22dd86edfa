//! Creates a bucket.

use bytes::Bytes;
use cairn_catalog::command::{BucketScope, CreateBucket};
use cairn_catalog::format::WIDE_NAMES_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketSettings;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, BucketName, CanonicalId, ShardId};

use super::BucketLookup;
use super::configure::record;
use crate::client::Route;
use crate::error::MetadataError;
use crate::session::WriterSession;

/// A bucket to be created.
#[derive(Clone, Debug)]
pub struct NewBucket {
    pub name: BucketName,
    /// The namespace in which the name is unique. Empty for the namespace that all accounts share.
    pub namespace: String,
    pub owner: CanonicalId,
    /// Region that the creator asked for.
    pub region: String,
    /// Settings that apply to writes.
    pub settings: BucketSettings,
    /// Sub-resources that the bucket starts with, such as its tags. Each is a name and an encoded document.
    pub documents: Vec<(String, Bytes)>,
}

/// Creates a bucket under a random id. Returns once every shard that will hold its keys knows the bucket.
#[boxed]
pub async fn create_bucket(
    session: &WriterSession,
    new: NewBucket,
    deadline: Instant,
) -> Result<BucketScope, MetadataError> {
    // A member of an earlier release would store a wide name, and never find it again.
    if !new.name.is_narrow() && session.client().format(ShardId::ROOT, deadline).await?.format < WIDE_NAMES_FORMAT {
        return Err(MetadataError::Refused(Refusal::FormatNotReached(WIDE_NAMES_FORMAT)));
    }
    let create = CreateBucket {
        bucket: BucketId(session.client().context().entropy.u64().max(1)),
        name: new.name,
        namespace: new.namespace,
        owner: new.owner,
        region: new.region,
        settings: new.settings,
        documents: new.documents,
        ..CreateBucket::default()
    };
    let lookup = BucketLookup::from(session.submit(Route::ROOT, create, deadline).await?);
    record(session, lookup, deadline).await
}
