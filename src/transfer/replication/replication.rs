//! The parts of a process that replication works with.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::query::FindBucket;
use cairn_catalog::rows::{BucketAddress, ReplicatorEntry};
use cairn_metadata::{MetadataClient, WriterSession};
use cairn_objects::Objects;
use cairn_remotes::Remotes;
use cairn_runtime::{Context, Instant, boxed};
use cairn_types::{BucketId, BucketName, CanonicalId, ClusterId};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::limits::{OWNERS_KEPT_MAX, REPLICATOR_WAIT_MAX};
use crate::link::Link;
use crate::regions::Regions;
use crate::remote::{self, RemoteStates, remote_of};
use crate::site::{Counterpart, LocalBucket, LocalSite, SiteError, SiteHost, Sites};

pub struct ReplicationParts {
    pub context: Context,
    pub objects: Objects,
    /// The id of this cluster.
    pub cluster: ClusterId,
    pub regions: Regions,
    pub link: Arc<dyn Link>,
    pub host: Arc<dyn SiteHost>,
    pub remotes: Remotes,
}

/// Everything that replication needs in a process. Clones are cheap and share all state.
#[derive(Clone)]
pub struct Replication {
    pub context: Context,
    pub objects: Objects,
    /// The id of this cluster.
    pub cluster: ClusterId,
    pub regions: Regions,
    pub link: Arc<dyn Link>,
    pub host: Arc<dyn SiteHost>,
    pub sites: Sites,
    pub remotes: Remotes,
    pub(crate) remote_states: Arc<RemoteStates>,
    pub(crate) new_work: Arc<Notify>,
    /// The last sign of life that the replicator of `cairn server` has given without a write to the roster.
    pub(crate) unstored_report: Arc<Mutex<Option<ReplicatorEntry>>>,
    /// A bucket never changes its owner.
    owners: Arc<Mutex<BTreeMap<BucketId, CanonicalId>>>,
}

impl Replication {
    pub fn new(parts: ReplicationParts) -> Self {
        let ReplicationParts { context, objects, cluster, regions, link, host, remotes } = parts;
        let local = LocalSite::new(context.clone(), objects.clone(), cluster, Arc::clone(&host));
        let sites = Sites::new(local, Arc::clone(&link), regions.clone());
        let (remote_states, new_work) = (Arc::default(), Arc::default());
        let owners = Arc::default();
        let unstored_report = Arc::default();
        Self {
            context,
            objects,
            cluster,
            regions,
            link,
            host,
            sites,
            remotes,
            remote_states,
            new_work,
            unstored_report,
            owners,
        }
    }

    /// Makes an idle replicator of this process look for work at once.
    pub fn wake_replicator(&self) {
        self.new_work.notify_one();
    }

    pub fn metadata(&self) -> &MetadataClient {
        self.objects.metadata()
    }

    pub fn session(&self) -> &WriterSession {
        self.objects.session()
    }

    /// Returns the address of a bucket of this cluster.
    pub fn address(&self, namespace: &str, name: &BucketName) -> BucketAddress {
        BucketAddress { cluster: self.cluster, namespace: namespace.to_owned(), name: name.as_str().to_owned() }
    }

    /// Reads a bucket of this cluster from the root shard. A bucket that is being deleted still exists: if it has
    /// objects, its deletion is cancelled.
    #[boxed]
    pub async fn bucket(&self, address: &BucketAddress) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        self.sites.local().bucket(address).await
    }

    /// Does the same as [`Replication::bucket`] for a bucket id.
    #[boxed]
    pub async fn bucket_by_id(&self, bucket: BucketId) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        self.sites.local().find_bucket(FindBucket { bucket, ..FindBucket::default() }).await
    }

    /// Also returns `None` for a bucket that is being deleted, because its shards may refuse all work. Use this only
    /// for work that looks at the bucket again later.
    #[boxed]
    pub async fn active_bucket(&self, bucket: BucketId) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        Ok(self.bucket_by_id(bucket).await?.filter(|bucket| !bucket.is_being_deleted()))
    }

    /// Returns whether a bucket's account is known to be disabled. This is for reports: a failed lookup gives `false`,
    /// so that it hides no alarm.
    #[boxed]
    pub async fn is_of_disabled_account(&self, bucket: BucketId) -> bool {
        let known = self.owners.lock().get(&bucket).cloned();
        let owner = if let Some(owner) = known {
            owner
        } else {
            let Ok(Some(found)) = self.bucket_by_id(bucket).await else { return false };
            let mut owners = self.owners.lock();
            if owners.len() >= OWNERS_KEPT_MAX {
                owners.clear();
            }
            owners.insert(bucket, found.row.owner.clone());
            found.row.owner.clone()
        };
        self.host.is_paused(&owner).await.unwrap_or(false)
    }

    /// Returns whether this cluster has reached the format `SECOND_COPY_FORMAT`.
    #[boxed]
    pub async fn has_second_copy_format(&self) -> Result<bool, SiteError> {
        self.sites.local().has_second_copy_format().await
    }

    /// Returns the deadline of a call to the catalog that begins now.
    pub(crate) fn deadline(&self) -> Instant {
        self.context.clock.now() + REPLICATOR_WAIT_MAX
    }

    /// Returns the id of a destination; `None` if the bucket does not exist. Every bucket of a remote has the id 1.
    #[boxed]
    pub(crate) async fn destination_id(&self, address: &BucketAddress) -> Result<Option<BucketId>, SiteError> {
        match remote_of(address) {
            Some(_) => Ok(remote::exists(self, address).await?.then_some(BucketId(1))),
            None => Ok(self.sites.of(address.cluster).describe(address).await?.map(|bucket| bucket.id)),
        }
    }

    /// Returns the recovery mark of a destination's cluster. A remote always has the mark 0.
    #[boxed]
    pub(crate) async fn destination_mark(&self, address: &BucketAddress) -> Result<u64, SiteError> {
        match remote_of(address) {
            Some(_) => Ok(0),
            None => self.sites.of(address.cluster).recovery_mark().await,
        }
    }

    /// Returns a handle for calls to the bucket `other`. The calls are made in the name of the local bucket `own`.
    pub fn counterpart(&self, own: &Arc<LocalBucket>, other: &BucketAddress) -> Counterpart {
        Counterpart::new(self.sites.of(other.cluster), Arc::clone(own), other.clone())
    }
}
