//! Looks up buckets by name, with a cache.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_catalog::query::{BucketFound, FindBucket};
use cairn_catalog::reply::Refusal;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::Instant;
use cairn_s3::address::Namespace;
use cairn_types::planted::Bug;
use cairn_types::{BucketName, Hashed};
use parking_lot::RwLock;

use super::Bucket;
use crate::Accounts;
use crate::limits::BUCKETS_KEPT_MAX;

/// A bucket's name and the namespace in which it is unique.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct QualifiedName {
    pub namespace: Namespace,
    pub name: BucketName,
}

impl QualifiedName {
    /// Parses `NAME` or `NAMESPACE:NAME`.
    pub fn parse(text: &str) -> Option<Self> {
        let (namespace, name) = text.split_once(':').unwrap_or(("", text));
        Some(Self { namespace: Namespace::parse(namespace).ok()?, name: BucketName::parse(name).ok()? })
    }

    fn cache_key(&self) -> Hashed<Self> {
        Hashed::new(self.clone())
    }
}

/// How current a bucket's configuration must be when a request begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Freshness {
    /// A cached configuration is enough: the request goes to a shard, which rejects an outdated configuration version.
    Cached,
    /// The configuration must be looked up after the request began, because no shard will check its version.
    Current,
}

/// A logical timestamp: the number of bucket lookups started so far. Used to tell whether a cached bucket was looked up
/// after a request began.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Moment(u64);

impl Moment {
    /// The moment before all lookups. With this moment, `Buckets::find` accepts any cached bucket.
    pub const ANY_CACHED: Self = Self(0);
}

/// Finds buckets in memory or in the root shard.
pub struct Buckets {
    metadata: MetadataClient,
    accounts: Accounts,
    kept: RwLock<BTreeMap<Hashed<QualifiedName>, Kept>>,
    /// Number of lookups begun so far.
    lookups: AtomicU64,
}

struct Kept {
    bucket: Arc<Bucket>,
    /// The sequence number of the last lookup that returned this configuration. It is compared with a `Moment`.
    lookup: AtomicU64,
}

impl Buckets {
    pub(crate) fn new(metadata: MetadataClient, accounts: Accounts) -> Self {
        Self { metadata, accounts, kept: RwLock::default(), lookups: AtomicU64::new(0) }
    }

    #[inline]
    pub fn moment(&self) -> Moment {
        Moment(self.lookups.load(Ordering::SeqCst))
    }

    /// Returns the bucket as it was at the moment `since` or later; `None` if it does not exist. Uses the cached entry
    /// if that is recent enough, and otherwise asks the root shard. The standing of its account is at most 5 s old.
    pub async fn find(
        &self,
        name: &QualifiedName,
        since: Moment,
        deadline: Instant,
    ) -> Result<Option<Arc<Bucket>>, MetadataError> {
        let Some(known) = self.find_configuration(name, since, deadline).await? else { return Ok(None) };
        let bucket = self.accounts.apply_to(Arc::clone(&known)).await?;
        if !Arc::ptr_eq(&bucket, &known)
            && let Some(entry) =
                self.kept.write().get_mut(&name.cache_key()).filter(|entry| Arc::ptr_eq(&entry.bucket, &known))
        {
            entry.bucket = Arc::clone(&bucket);
        }
        Ok(Some(bucket))
    }

    async fn find_configuration(
        &self,
        name: &QualifiedName,
        since: Moment,
        deadline: Instant,
    ) -> Result<Option<Arc<Bucket>>, MetadataError> {
        let is_new_enough = |known: &&Kept| known.lookup.load(Ordering::SeqCst) >= since.0;
        if let Some(known) = self.kept.read().get(&name.cache_key()).filter(is_new_enough) {
            return Ok(Some(Arc::clone(&known.bucket)));
        }
        let lookup = self.lookups.fetch_add(1, Ordering::SeqCst);
        let query = FindBucket {
            namespace: name.namespace.as_str().to_owned(),
            name: name.name.as_str().to_owned(),
            ..FindBucket::default()
        };
        match self.metadata.query(Route::ROOT, query, deadline).await {
            Ok(found) => Ok(Some(self.keep(name, *found, lookup))),
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => {
                self.forget(name);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the bucket if an earlier lookup has found it.
    pub fn cached(&self, name: &QualifiedName) -> Option<Arc<Bucket>> {
        self.kept.read().get(&name.cache_key()).map(|known| Arc::clone(&known.bucket))
    }

    /// Removes a bucket from the cache.
    #[inline]
    pub fn forget(&self, name: &QualifiedName) {
        self.kept.write().remove(&name.cache_key());
    }

    fn keep(&self, name: &QualifiedName, found: BucketFound, lookup: u64) -> Arc<Bucket> {
        let key = name.cache_key();
        // If two lookups race, keep the newer configuration.
        let (id, version) = (found.bucket, found.row.config_version);
        let known_in = |kept: &BTreeMap<Hashed<QualifiedName>, Kept>| {
            let known =
                kept.get(&key).filter(|known| known.bucket.id == id && known.bucket.config_version >= version)?;
            known.lookup.fetch_max(lookup, Ordering::SeqCst);
            Some(Arc::clone(&known.bucket))
        };
        if let Some(known) = known_in(&self.kept.read()) {
            return known;
        }
        // Decode the configuration without holding the lock. Then check again, because another lookup might have stored
        // it meanwhile.
        let found = Bucket::of(found);
        let mut kept = self.kept.write();
        if let Some(known) = known_in(&kept) {
            return known;
        }
        let bucket = Arc::new(refreshed(kept.get(&key).map(|known| &known.bucket), found));
        if kept.len() >= BUCKETS_KEPT_MAX && !kept.contains_key(&key) {
            // The cache rarely fills up. Clearing it costs only one new lookup for each bucket in use.
            kept.clear();
        }
        kept.insert(key, Kept { bucket: Arc::clone(&bucket), lookup: AtomicU64::new(lookup) });
        bucket
    }
}

/// Returns the bucket to cache, which is normally `found`. A test can switch on the deliberate bug
/// [`Bug::ConfigurationNeverRefreshed`], to show that the simulator notices it. This function then returns the old
/// configuration with the new version number.
fn refreshed(known: Option<&Arc<Bucket>>, found: Bucket) -> Bucket {
    let is_planted = Bug::ConfigurationNeverRefreshed.is_planted();
    match known.filter(|known| is_planted && known.id == found.id) {
        Some(known) => {
            let mut stale = Bucket::clone(known);
            stale.config_version = found.config_version;
            stale
        }
        None => found,
    }
}

#[cfg(test)]
mod tests;
