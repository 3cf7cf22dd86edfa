//! A cache of the state of accounts, for requests to their buckets and for their background work.
//!
//! # Invariants
//! A change takes effect at once in the process that made it, and within 5 s elsewhere, as for access keys. While the
//! root shard is silent, the last known state stays in force without a time limit, so that public buckets stay
//! readable.

mod block;
mod document;
mod row;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use cairn_catalog::query::FindAccount;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccountRow, AccountState};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::collections::FixedMap;
use cairn_runtime::{Context, Instant, OnExit, boxed};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::PublicAccessBlock;
use cairn_types::{AccountId, CanonicalId, HasKind};
use parking_lot::RwLock;

pub use self::block::set_account_block;
pub use self::document::AccountDocument;
pub use self::row::{DefaultCompartments, set_default_compartments};
use crate::buckets::Bucket;
use crate::limits::{
    ACCOUNTS_KEPT_MAX, IDENTITY_FIRST_WAIT_MAX, IDENTITY_FRESH_MAX, IDENTITY_REFRESH, IDENTITY_STALE_MAX,
    IDENTITY_WAIT_MAX,
};
use crate::log_and_convert;

/// The settings of an account that apply to all its buckets.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct AccountStanding {
    /// `None` if the account does not exist.
    state: Option<AccountState>,
    number: AccountId,
    public_access_block: PublicAccessBlock,
}

impl AccountStanding {
    pub fn of(row: &AccountRow) -> Self {
        Self {
            state: Some(row.state),
            number: row.account,
            public_access_block: row.public_access_block.as_ref().map(PublicAccessBlock::from).unwrap_or_default(),
        }
    }

    /// Returns `false` for a disabled account, and for a deleted one.
    #[inline]
    pub fn is_enabled(&self) -> bool {
        self.state == Some(AccountState::Active)
    }

    /// Checks that the account's buckets may answer.
    ///
    /// # Errors
    /// `AccessDenied` for a disabled account.
    #[inline]
    pub fn require_open(&self) -> Result<(), S3Error> {
        if self.state == Some(AccountState::Disabled) {
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, "The bucket's account is disabled."));
        }
        Ok(())
    }

    /// Returns the 12-digit id; `None` if the account does not exist.
    #[inline]
    pub fn number(&self) -> Option<AccountId> {
        self.state.map(|_| self.number)
    }

    #[inline]
    pub fn public_access_block(&self) -> PublicAccessBlock {
        self.public_access_block
    }
}

/// Finds the standing of an account in memory or in the root shard. Clones share the cache.
#[derive(Clone)]
pub struct Accounts(Arc<Shared>);

struct Shared {
    context: Context,
    metadata: MetadataClient,
    kept: RwLock<FixedMap<CanonicalId, Kept>>,
    /// Counts the changes that this process has made. A lookup during which it rises may have missed one.
    changes: AtomicU64,
}

struct Kept {
    standing: Arc<AccountStanding>,
    /// When the lookup of `standing` began.
    asked: Instant,
    /// Equals `asked`, or the end of a later lookup that got no answer. The entry's age is measured from this time, so
    /// that a silent root shard delays few requests.
    tried: Instant,
    is_refreshing: AtomicBool,
    /// Whether this process has changed the account since `tried`.
    is_outdated: bool,
}

impl Accounts {
    pub(crate) fn new(context: Context, metadata: MetadataClient) -> Self {
        Self(Arc::new(Shared { context, metadata, kept: RwLock::default(), changes: AtomicU64::new(0) }))
    }

    /// Returns the standing of an account.
    ///
    /// # Errors
    /// `ServiceUnavailable` if the account is not cached and the root shard does not answer.
    pub async fn find(&self, id: &CanonicalId) -> Result<Arc<AccountStanding>, S3Error> {
        self.standing(id).await.map_err(|error| {
            // A lookup changes nothing, so the client may repeat its request even if the outcome is unknown.
            if error.kind().is_retriable() { S3ErrorCode::ServiceUnavailable.into() } else { log_and_convert(&error) }
        })
    }

    /// Returns `bucket` under the present standing of its owner. An unchanged bucket is returned without a copy.
    pub async fn apply_to(&self, bucket: Arc<Bucket>) -> Result<Arc<Bucket>, MetadataError> {
        let standing = self.standing(&bucket.access.owner).await?;
        Ok(if *bucket.account() == *standing {
            bucket
        } else {
            Arc::new(Arc::unwrap_or_clone(bucket).under(&standing))
        })
    }

    async fn standing(&self, id: &CanonicalId) -> Result<Arc<AccountStanding>, MetadataError> {
        match self.fresh(id) {
            Some(standing) => Ok(standing),
            None => self.wait_for(id).await,
        }
    }

    /// Returns whether the last lookup has found the account disabled. Never waits.
    pub fn was_disabled(&self, id: &CanonicalId) -> bool {
        self.0.kept.read().get(id).is_some_and(|known| known.standing.require_open().is_err())
    }

    /// Makes the next call of [`Accounts::find`] for the account ask the root shard.
    pub(crate) fn note_change(&self, id: &CanonicalId) {
        self.0.changes.fetch_add(1, Ordering::SeqCst);
        if let Some(known) = self.0.kept.write().get_mut(id) {
            known.is_outdated = true;
        }
    }

    /// Returns the cached standing if it is young enough, and starts a refresh if one is due.
    fn fresh(&self, id: &CanonicalId) -> Option<Arc<AccountStanding>> {
        let now = self.0.context.clock.now();
        let kept = self.0.kept.read();
        let known = kept.get(id).filter(|known| now < known.tried + IDENTITY_FRESH_MAX && !known.is_outdated)?;
        let is_due = now >= known.tried + IDENTITY_REFRESH && !known.is_refreshing.swap(true, Ordering::Relaxed);
        let standing = Arc::clone(&known.standing);
        drop(kept);
        if is_due {
            let accounts = self.clone();
            let id = id.clone();
            self.0.context.tasks.spawn("account refresh", OnExit::Ignore, async move {
                drop(accounts.look_up(&id, now + IDENTITY_REFRESH / 2).await);
            });
        }
        Some(standing)
    }

    #[boxed]
    async fn wait_for(&self, id: &CanonicalId) -> Result<Arc<AccountStanding>, MetadataError> {
        let now = self.0.context.clock.now();
        let is_recent = self.0.kept.read().get(id).is_some_and(|known| now < known.tried + IDENTITY_STALE_MAX);
        self.look_up(id, now + if is_recent { IDENTITY_WAIT_MAX } else { IDENTITY_FIRST_WAIT_MAX }).await
    }

    async fn look_up(&self, id: &CanonicalId, deadline: Instant) -> Result<Arc<AccountStanding>, MetadataError> {
        let asked = self.0.context.clock.now();
        let changes = self.0.changes.load(Ordering::SeqCst);
        let query = FindAccount { id: id.clone(), ..FindAccount::default() };
        let standing = Arc::new(match self.0.metadata.query(Route::ROOT, query, deadline).await {
            Ok(found) => AccountStanding::of(&found.row),
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => AccountStanding::default(),
            Err(error) if error.kind().is_retriable() => {
                tracing::debug!(%error, "an account cannot be looked up in the catalog");
                return self.last_known(id, changes).ok_or(error);
            }
            Err(error) => return Err(error),
        });
        let mut kept = self.0.kept.write();
        if kept.len() >= ACCOUNTS_KEPT_MAX && !kept.contains_key(id) {
            // The cache rarely fills up. Clearing it costs only one new lookup for each account in use.
            kept.clear();
        }
        // If two lookups race, keep the result of the lookup that began later.
        if kept.get(id).is_none_or(|known| known.asked <= asked) {
            let is_outdated = self.0.changes.load(Ordering::SeqCst) != changes;
            let standing = Arc::clone(&standing);
            kept.insert(id.clone(), Kept { standing, asked, tried: asked, is_refreshing: false.into(), is_outdated });
        }
        Ok(standing)
    }

    /// Renews the entry of an account after a lookup without an answer, and returns its standing.
    fn last_known(&self, id: &CanonicalId, changes_before: u64) -> Option<Arc<AccountStanding>> {
        let mut kept = self.0.kept.write();
        let known = kept.get_mut(id)?;
        known.tried = self.0.context.clock.now();
        known.is_refreshing = false.into();
        known.is_outdated &= self.0.changes.load(Ordering::SeqCst) != changes_before;
        Some(Arc::clone(&known.standing))
    }
}

#[cfg(test)]
mod tests;
