//! The local site: this cluster as the receiver of replication calls. This file holds the site's state, and looks up
//! its buckets.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::format::SECOND_COPY_FORMAT;
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketAddress;
use cairn_metadata::{MetadataError, Route};
use cairn_objects::Objects;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::{Context, Instant};
use cairn_types::{BucketName, ClusterId, FormatNumber, ShardId};
use parking_lot::Mutex;

use super::{LocalBucket, SiteError, SiteHost};
use crate::limits::{BATCH_MEMORY_BYTES, SITE_CATALOG_WAIT_MAX};

pub(crate) struct LocalSite {
    pub(crate) context: Context,
    pub(crate) objects: Objects,
    pub(super) cluster: ClusterId,
    pub(super) host: Arc<dyn SiteHost>,
    /// Memory for the bodies of batches that arrive.
    pub(super) arriving: Budgets,
    /// Memory for the bodies of batches that this process ships.
    pub(crate) leaving: Budgets,
}

/// The proven origin of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    /// This cluster, or the linked region whose key came with the call.
    Cluster(ClusterId),
    /// This process, which fetches a lost version back.
    Restore,
}

/// One memory budget for each cluster, so that a hung region cannot take the memory of the others.
#[derive(Default)]
pub(crate) struct Budgets(Mutex<BTreeMap<ClusterId, ByteBudget>>);

impl Budgets {
    pub(crate) fn of(&self, cluster: ClusterId) -> ByteBudget {
        self.0.lock().entry(cluster).or_insert_with(|| ByteBudget::new(BATCH_MEMORY_BYTES)).clone()
    }
}

impl LocalSite {
    pub(crate) fn new(context: Context, objects: Objects, cluster: ClusterId, host: Arc<dyn SiteHost>) -> Self {
        Self { context, objects, cluster, host, arriving: Budgets::default(), leaving: Budgets::default() }
    }

    pub(crate) async fn bucket(&self, address: &BucketAddress) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        if address.cluster != self.cluster || !is_well_formed(address) {
            return Ok(None);
        }
        let (namespace, name) = (address.namespace.clone(), address.name.clone());
        self.find_bucket(FindBucket { namespace, name, ..FindBucket::default() }).await
    }

    pub(crate) async fn find_bucket(&self, find: FindBucket) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        match self.objects.metadata().query(Route::ROOT, find, self.deadline()).await {
            Ok(found) => Ok(Some(Arc::new(LocalBucket::of(self.cluster, *found)))),
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns whether this cluster has reached [`SECOND_COPY_FORMAT`]. The root shard is raised last, so all data
    /// shards have then reached the format too.
    pub(crate) async fn has_second_copy_format(&self) -> Result<bool, SiteError> {
        self.has_reached(SECOND_COPY_FORMAT).await
    }

    pub(super) async fn has_reached(&self, format: FormatNumber) -> Result<bool, SiteError> {
        Ok(self.objects.metadata().format(ShardId::ROOT, self.deadline()).await?.format >= format)
    }

    /// Returns the deadline of a call to the catalog that begins now.
    pub(crate) fn deadline(&self) -> Instant {
        self.context.clock.now() + SITE_CATALOG_WAIT_MAX
    }
}

/// Returns whether the address has a valid bucket name and a valid namespace.
pub(super) fn is_well_formed(address: &BucketAddress) -> bool {
    BucketName::parse(&address.name).is_ok() && cairn_s3::address::Namespace::parse(&address.namespace).is_ok()
}
