//! A process's copy of the root shard's list of tiers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::query::GetTiers;
use cairn_catalog::rows::{TierList, TierRow};
use cairn_encryption::KeyRing;
use cairn_metadata::{MetadataClient, MetadataError, OutsidePermit, Route};
use cairn_runtime::{Context, Instant, boxed};
use cairn_s3::auth::SecretKey;
use cairn_types::{ClusterId, ShardId, TierObjectId};
use tokio::sync::Mutex;

use super::gates::Gates;
use super::probe::Probe;
use super::tier::Tier;
use crate::error::TierError;
use crate::limits::{TIER_LIST_AGE_MAX, TIER_LIST_WAIT_MAX};

pub struct TierStoreParts {
    pub context: Context,
    pub metadata: MetadataClient,
    pub cluster: ClusterId,
    /// Derived from the cluster key. Encrypts the secrets of the tiers and all their objects.
    pub key: KeyRing,
    /// The setting `lifecycle-moves`.
    pub moves_at_once: usize,
}

impl TierStoreParts {
    pub(super) fn deadline(&self) -> Instant {
        self.context.clock.now() + TIER_LIST_WAIT_MAX
    }

    pub(super) fn secret_of(&self, row: &TierRow) -> Result<SecretKey, String> {
        let secret = self.key.unwrap(&secret_context(row), &row.wrapped_secret).map_err(|error| {
            if self.key.is_lost(error) {
                return "its secret key was lost with the cluster key: give it again with `cairn admin tier set`"
                    .into();
            }
            error.to_string()
        })?;
        Ok(SecretKey::new(String::from_utf8_lossy(&secret).into_owned()))
    }
}

fn secret_context(row: &TierRow) -> [&[u8]; 3] {
    [b"secret", row.name.as_bytes(), row.access_key.as_bytes()]
}

/// The tiers of the cluster. Clones share the cache, the connections and the limits.
#[derive(Clone)]
pub struct TierStore(Arc<Shared>);

struct Shared {
    parts: Arc<TierStoreParts>,
    has_format: AtomicBool,
    /// Locked during a refresh, so that one query serves all callers.
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// The time at which the query for `tiers` began.
    asked: Option<Instant>,
    tiers: Vec<Arc<Tier>>,
}

impl TierStore {
    pub fn new(parts: TierStoreParts) -> Self {
        Self(Arc::new(Shared { parts: Arc::new(parts), has_format: AtomicBool::new(false), cache: Mutex::default() }))
    }

    pub(crate) fn parts(&self) -> &TierStoreParts {
        &self.0.parts
    }

    /// Returns a tier as it was at most [`TIER_LIST_AGE_MAX`] before this call.
    #[boxed]
    pub async fn get(&self, name: &str) -> Result<Arc<Tier>, TierError> {
        let find = |tiers: Vec<Arc<Tier>>| tiers.into_iter().find(|tier| tier.row().name == name);
        if let Some(tier) = find(self.all().await?) {
            return Ok(tier);
        }
        // The tier may be newer than the cache.
        find(self.refresh().await?).ok_or_else(|| TierError::Unknown(name.to_owned()))
    }

    /// Returns the tiers as they were at most [`TIER_LIST_AGE_MAX`] before this call.
    #[boxed]
    pub async fn all(&self) -> Result<Vec<Arc<Tier>>, TierError> {
        let (now, deadline) = (self.0.parts.context.clock.now(), self.0.parts.deadline());
        let mut cache = self.0.cache.lock().await;
        if cache.asked.is_none_or(|asked| asked + TIER_LIST_AGE_MAX < now) {
            self.fill(&mut cache, deadline).await?;
        }
        Ok(cache.tiers.clone())
    }

    /// Reads the list now, and returns the tiers.
    #[boxed]
    pub async fn refresh(&self) -> Result<Vec<Arc<Tier>>, TierError> {
        let deadline = self.0.parts.deadline();
        let mut cache = self.0.cache.lock().await;
        self.fill(&mut cache, deadline).await?;
        Ok(cache.tiers.clone())
    }

    /// Returns an id for one attempt to upload. The id decides the encryption key, so other bytes need another id.
    pub fn new_object_id(&self) -> TierObjectId {
        let context = &self.0.parts.context;
        TierObjectId::new(context.clock.wall(), context.entropy.u64())
    }

    /// Encrypts a secret key for the name and the access key of `row`.
    pub fn wrap_secret(&self, row: &TierRow, secret: &str) -> Bytes {
        self.0.parts.key.wrap(&secret_context(row), self.0.parts.context.entropy.bytes(), secret.as_bytes())
    }

    /// Returns a tier with connections and limits of its own. `row` need not be in the list.
    pub fn candidate(&self, row: TierRow) -> Tier {
        Tier::new(
            Arc::clone(&self.0.parts),
            row,
            Arc::new(Gates::new(&self.0.parts.context.clock, self.0.parts.moves_at_once)),
        )
    }

    /// Prepares a test of the server that `row` describes.
    pub fn probe(&self, permit: OutsidePermit, row: TierRow) -> Probe {
        Probe::new(permit, self.candidate(row), self.new_object_id())
    }

    async fn fill(&self, cache: &mut Cache, deadline: Instant) -> Result<(), MetadataError> {
        let parts = &self.0.parts;
        let asked = parts.context.clock.now();
        let rows = self.read_list(deadline).await?.tiers;
        let is_limited = rows.iter().any(|row| row.bandwidth > 0);
        let sharers = if is_limited { parts.metadata.replicators(deadline).await?.members.len() } else { 1 };
        let renew = |row: TierRow| match cache.tiers.iter().find(|known| known.row().name == row.name) {
            Some(known) if *known.row() == row => Arc::clone(known),
            // Transfers that are under way keep counting against the limits.
            Some(known) => Arc::new(Tier::new(Arc::clone(parts), row, Arc::clone(&known.gates))),
            None => Arc::new(self.candidate(row)),
        };
        *cache = Cache { asked: Some(asked), tiers: rows.into_iter().map(renew).collect() };
        cache.tiers.iter().for_each(|tier| tier.gates.share_bandwidth(tier.row().bandwidth, sharers));
        Ok(())
    }

    async fn read_list(&self, deadline: Instant) -> Result<TierList, MetadataError> {
        let metadata = &self.0.parts.metadata;
        if !self.0.has_format.load(Ordering::Relaxed) {
            if metadata.format(ShardId::ROOT, deadline).await?.format < LIFECYCLE_FORMAT {
                return Ok(TierList::default());
            }
            self.0.has_format.store(true, Ordering::Relaxed);
        }
        metadata.query(Route::ROOT, GetTiers, deadline).await
    }
}
