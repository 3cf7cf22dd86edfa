//! A cache of access keys and their owners (accounts or users).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cairn_catalog::query::FindAccessKey;
use cairn_catalog::reply::Refusal;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::collections::FixedMap;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ErrorKind, HasKind};
use parking_lot::RwLock;

use super::Identity;
use super::found::OpenError;
use crate::cluster_key::ClusterKey;
use crate::limits::{
    ACCESS_KEY_BYTES_MAX, IDENTITIES_KEPT_MAX, IDENTITY_FIRST_WAIT_MAX, IDENTITY_FRESH_MAX, IDENTITY_REFRESH,
    IDENTITY_STALE_MAX, IDENTITY_WAIT_MAX, UNKNOWN_KEY_KEPT_MAX, UNKNOWN_KEYS_MAX,
};

/// Finds the identity of an access key (its account or user, secret and policies), in memory or in the catalog (the
/// cluster's metadata).
///
/// While an access key is in use, its entry is refreshed every few seconds in the background. Requests wait for the
/// catalog only if the cached entry is missing or older than [`IDENTITY_FRESH_MAX`]. Unknown ids are remembered for a
/// few seconds, so a client that keeps using a deleted key puts little load on the catalog. A generated key still
/// works immediately, because nobody can have tried its random id before.
#[derive(Clone)]
pub struct Identities(Arc<Shared>);

struct Shared {
    context: Context,
    metadata: MetadataClient,
    key: Arc<ClusterKey>,
    kept: RwLock<FixedMap<String, Arc<Kept>>>,
    /// Access key ids that the catalog did not find, each with the time of the lookup. Clients choose these ids, so the
    /// map has a small bound.
    unknown: RwLock<FixedMap<String, Instant>>,
}

struct Kept {
    identity: Arc<Identity>,
    /// When the lookup began. The entry's age is measured from this time.
    asked: Instant,
    is_refreshing: AtomicBool,
}

impl Identities {
    pub(crate) fn new(context: Context, metadata: MetadataClient, key: Arc<ClusterKey>) -> Self {
        Self(Arc::new(Shared { context, metadata, key, kept: RwLock::default(), unknown: RwLock::default() }))
    }

    /// Returns the identity of an access key.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` if the key does not exist; `ServiceUnavailable` if the cache has no recent enough entry and
    /// the catalog does not answer.
    pub async fn find(&self, id: &str) -> Result<Arc<Identity>, S3Error> {
        let now = self.0.context.clock.now();
        // Treat an entry older than `IDENTITY_STALE_MAX` as missing. If the entry is missing, the lookup gets the
        // longer timeout, `IDENTITY_FIRST_WAIT_MAX`.
        let known = self.0.kept.read().get(id).filter(|known| now < known.asked + IDENTITY_STALE_MAX).cloned();
        let Some(known) = known else {
            if self.is_unknown(id, now) {
                return Err(refusal(id, &LookupError::Unknown));
            }
            return self.look_up(id, now + IDENTITY_FIRST_WAIT_MAX).await.map_err(|error| refusal(id, &error));
        };
        let age = now - known.asked;
        if age < IDENTITY_FRESH_MAX {
            if age >= IDENTITY_REFRESH {
                self.refresh_in_background(id, &known);
            }
            return Ok(Arc::clone(&known.identity));
        }
        match self.look_up(id, now + IDENTITY_WAIT_MAX).await {
            Err(error) if error.kind().is_retriable() => {
                tracing::warn!(%error, "an access key cannot be looked up in the catalog; its cached identity is used");
                Ok(Arc::clone(&known.identity))
            }
            result => result.map_err(|error| refusal(id, &error)),
        }
    }

    /// Makes the next request with this access key ask the catalog.
    pub fn forget(&self, id: &str) {
        self.0.kept.write().remove(id);
        self.0.unknown.write().remove(id);
    }

    /// Refreshes an identity in a task of its own, unless such a task is already running.
    fn refresh_in_background(&self, id: &str, known: &Arc<Kept>) {
        if known.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }
        let (identities, known, id) = (self.clone(), Arc::clone(known), id.to_owned());
        self.0.context.tasks.spawn("identity refresh", OnExit::Ignore, async move {
            let deadline = identities.0.context.clock.now() + IDENTITY_WAIT_MAX;
            // After a failure the old entry stays, so clear its flag to let the next request start another refresh.
            // After a success there is nothing to clear, because a new entry has replaced the old one.
            if identities.look_up(&id, deadline).await.is_err() {
                known.is_refreshing.store(false, Ordering::Relaxed);
            }
        });
    }

    async fn look_up(&self, id: &str, deadline: Instant) -> Result<Arc<Identity>, LookupError> {
        let asked = self.0.context.clock.now();
        let query = FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() };
        let found = match self.0.metadata.query(Route::ROOT, query, deadline).await {
            Ok(found) => *found,
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => {
                self.0.kept.write().remove(id);
                self.keep_unknown(id, asked);
                return Err(LookupError::Unknown);
            }
            Err(error) => return Err(LookupError::Metadata(error)),
        };
        let identity = Arc::new(Identity::open(id, found, &self.0.key).map_err(LookupError::Open)?);
        let kept = Kept { identity: Arc::clone(&identity), asked, is_refreshing: AtomicBool::new(false) };
        self.keep(id, Arc::new(kept));
        Ok(identity)
    }

    /// Returns whether an id is known not to exist: it is too long for an access key id, or a recent catalog lookup
    /// failed to find it.
    fn is_unknown(&self, id: &str, now: Instant) -> bool {
        let is_recent = |asked: &Instant| now - *asked < UNKNOWN_KEY_KEPT_MAX;
        id.len() > ACCESS_KEY_BYTES_MAX || self.0.unknown.read().get(id).is_some_and(is_recent)
    }

    fn keep_unknown(&self, id: &str, asked: Instant) {
        let mut unknown = self.0.unknown.write();
        if unknown.len() >= UNKNOWN_KEYS_MAX && !unknown.contains_key(id) {
            // The map is full, so somebody is trying many ids. Forget them all. That costs only one more lookup for
            // each id that is tried again.
            unknown.clear();
        }
        unknown.insert(id.to_owned(), asked);
    }

    fn keep(&self, id: &str, entry: Arc<Kept>) {
        let mut kept = self.0.kept.write();
        if kept.len() >= IDENTITIES_KEPT_MAX && !kept.contains_key(id) {
            // The cache is full, which is rare. Remove the expired entries. If it is still full, clear it.
            let oldest: Duration = IDENTITY_STALE_MAX;
            let now = self.0.context.clock.now();
            kept.retain(|_, known| now - known.asked < oldest);
            if kept.len() >= IDENTITIES_KEPT_MAX {
                kept.clear();
            }
        }
        // If two lookups race, keep the result of the lookup that began later.
        if kept.get(id).is_none_or(|known| known.asked <= entry.asked) {
            kept.insert(id.to_owned(), entry);
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum LookupError {
    #[error("no such access key")]
    Unknown,
    #[error("cannot look up an access key in the catalog")]
    Metadata(#[source] MetadataError),
    #[error("cannot read a stored access key")]
    Open(#[source] OpenError),
}

impl HasKind for LookupError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Unknown => ErrorKind::Denied,
            Self::Metadata(source) => source.kind(),
            Self::Open(source) => source.kind(),
        }
    }
}

fn refusal(id: &str, error: &LookupError) -> S3Error {
    match error {
        LookupError::Unknown => S3Error::new(S3ErrorCode::InvalidAccessKeyId).element("AWSAccessKeyId", id),
        // The request has changed nothing yet, so the client may repeat it even if the outcome of the lookup is
        // unknown.
        LookupError::Metadata(source) if source.kind().is_retriable() => S3ErrorCode::ServiceUnavailable.into(),
        LookupError::Metadata(_) | LookupError::Open(_) => {
            tracing::error!(%error, source = ?std::error::Error::source(error).map(ToString::to_string), "an access key cannot be used");
            S3ErrorCode::InternalError.into()
        }
    }
}

#[cfg(test)]
mod tests;
