//! A cache of access keys, and of the sources of sessions, with their policies.

mod changes;
mod revisions;
mod sessions;
mod stored_keys;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use cairn_catalog::command::KeyUse;
use cairn_metadata::MetadataClient;
use cairn_runtime::collections::FixedMap;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_s3::S3Error;
use cairn_types::{CanonicalId, ClusterId};
use parking_lot::RwLock;
use tokio::sync::Mutex;

use self::changes::Changes;
use self::revisions::Revisions;
use self::sessions::KeptSession;
use super::Identity;
use super::lookup::{Finder, LookupError, Subject};
use super::swift_token::SwiftTokenKey;
use super::token::TokenKey;
use super::uses::{UseRecorder, UsedService};
use crate::MinioRules;
use crate::accounts::Accounts;
use crate::cluster_key::ClusterKey;
use crate::ldap::{Directory, MakeDirectoryClient};
use crate::limits::{
    ACCESS_KEY_BYTES_MAX, IDENTITIES_KEPT_MAX, IDENTITY_CONFIRMED_MAX, IDENTITY_FIRST_WAIT_MAX, IDENTITY_FRESH_MAX,
    IDENTITY_REFRESH, IDENTITY_STALE_MAX, IDENTITY_WAIT_MAX, UNKNOWN_KEY_KEPT_MAX, UNKNOWN_KEYS_MAX,
};

/// Finds the identity of an access key (its account or user, secret and policies), in memory or in the catalog (the
/// cluster's metadata).
///
/// While an access key is in use, its entry is refreshed every few seconds in the background. Requests wait for the
/// catalog only if the cached entry is missing or older than [`IDENTITY_FRESH_MAX`]. Unknown ids are remembered for a
/// few seconds, so a client that keeps using a deleted key puts little load on the catalog. A generated key still
/// works immediately, because nobody can have tried its random id before.
///
/// If an account has many keys in use, one check of its revision refreshes them all.
#[derive(Clone)]
pub struct Identities(Arc<Shared>);

struct Shared {
    context: Context,
    finder: Finder,
    accounts: Accounts,
    token_key: TokenKey,
    swift_token_key: SwiftTokenKey,
    uses: Arc<UseRecorder>,
    revisions: Arc<Revisions>,
    kept: RwLock<FixedMap<Subject, Arc<Kept>>>,
    /// Access key ids that the catalog did not find, each with the time of the lookup. Clients choose these ids, so the
    /// map has a small bound.
    unknown: RwLock<FixedMap<Subject, Instant>>,
    /// Opened tokens by their access keys.
    sessions: RwLock<FixedMap<String, Arc<KeptSession>>>,
    changes: Changes,
    turns: RwLock<FixedMap<CanonicalId, Weak<Mutex<()>>>>,
}

struct Kept {
    identity: Arc<Identity>,
    /// When the lookup began.
    asked: Instant,
    /// The last time at which the identity is known to have been current. The entry's age is measured from this time.
    confirmed: parking_lot::Mutex<Instant>,
    is_refreshing: AtomicBool,
    /// The count of this process's changes when the lookup began. After a later change of its account, the entry serves
    /// only while the catalog is silent.
    changes_before: u64,
}

impl Identities {
    pub(crate) fn new(
        context: Context,
        metadata: MetadataClient,
        key: Arc<ClusterKey>,
        cluster: ClusterId,
        make_client: MakeDirectoryClient,
        minio_rules: MinioRules,
    ) -> Self {
        let directory = Directory::new(context.clone(), metadata.clone(), make_client(&context, &key));
        Self(Arc::new(Shared {
            accounts: Accounts::new(context.clone(), metadata.clone()),
            uses: UseRecorder::new(context.clone(), metadata.clone()),
            revisions: Revisions::new(context.clone(), metadata.clone()),
            context,
            token_key: TokenKey::new(&key, cluster),
            swift_token_key: SwiftTokenKey::new(&key, cluster),
            finder: Finder { metadata, key, directory, minio_rules },
            kept: RwLock::default(),
            unknown: RwLock::default(),
            sessions: RwLock::default(),
            changes: Changes::default(),
            turns: RwLock::default(),
        }))
    }

    #[inline]
    pub(crate) fn accounts(&self) -> &Accounts {
        &self.0.accounts
    }

    pub fn directory(&self) -> &Directory {
        &self.0.finder.directory
    }

    /// Returns the identity of an access key.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` if the key does not exist, or is a public key; `ServiceUnavailable` if the cache has no
    /// recent enough entry and the catalog does not answer.
    pub async fn find(&self, id: &str) -> Result<Arc<Identity>, S3Error> {
        let subject = Subject::Key(id.to_owned());
        let identity = self.find_subject(&subject).await?;
        if identity.is_public_key() { Err(LookupError::Unknown.refusal(&subject)) } else { Ok(identity) }
    }

    /// Returns whether a recent lookup has found this access key. Does not ask the catalog.
    pub fn has_found(&self, id: &str) -> bool {
        let is_stored = self.0.kept.read().contains_key(&Subject::Key(id.to_owned()));
        is_stored || self.0.sessions.read().contains_key(id)
    }

    async fn find_subject(&self, subject: &Subject) -> Result<Arc<Identity>, S3Error> {
        let now = self.0.context.clock.now();
        // Treat an entry older than `IDENTITY_STALE_MAX` as missing. If the entry is missing, the lookup gets the
        // longer timeout, `IDENTITY_FIRST_WAIT_MAX`.
        let known = self.0.kept.read().get(subject).cloned();
        let known = known.map(|known| (self.age_of(subject, &known, now), known));
        let Some((age, known)) = known.filter(|(age, _)| *age < IDENTITY_STALE_MAX) else {
            if self.is_unknown(subject, now) {
                return Err(LookupError::Unknown.refusal(subject));
            }
            return self.look_up(subject, now + IDENTITY_FIRST_WAIT_MAX).await.map_err(|error| error.refusal(subject));
        };
        let account = known.identity.principal().account();
        let is_outdated = account.is_some_and(|(id, _)| self.0.changes.has_changed(id, known.changes_before));
        if age < IDENTITY_FRESH_MAX && !is_outdated {
            if age >= IDENTITY_REFRESH {
                self.refresh_in_background(subject, &known);
            }
            return Ok(Arc::clone(&known.identity));
        }
        match self.look_up(subject, now + IDENTITY_WAIT_MAX).await {
            Err(error) if error.is_silence() => {
                tracing::warn!(%error, "an access key cannot be looked up in the catalog; its cached identity is used");
                Ok(Arc::clone(&known.identity))
            }
            result => result.map_err(|error| error.refusal(subject)),
        }
    }

    /// Returns the age of an entry. If that is due for a refresh, first tries to confirm it by its account's revision.
    fn age_of(&self, subject: &Subject, known: &Kept, now: Instant) -> Duration {
        let mut confirmed = known.confirmed.lock();
        // The source of a session can depend on more than the account's rows, for example on an LDAP directory.
        if now >= *confirmed + IDENTITY_REFRESH
            && now < known.asked + IDENTITY_CONFIRMED_MAX
            && matches!(subject, Subject::Key(_))
            && !known.is_refreshing.load(Ordering::Relaxed)
            && let Some((account, _)) = known.identity.principal().account()
        {
            *confirmed = self.0.revisions.confirm(account, known.asked).max(*confirmed);
        }
        now.saturating_duration_since(*confirmed)
    }

    /// Makes the next request of each caller of `account`, and to each of its buckets, ask the catalog. Call it after
    /// changing the account.
    pub fn note_change(&self, account: &CanonicalId) {
        self.0.accounts.note_change(account);
        self.0.changes.note(account);
        self.0.unknown.write().clear();
    }

    /// Returns the lock by which the changes of one account take turns in this process. It only saves retries.
    pub fn turn(&self, account: &CanonicalId) -> Arc<Mutex<()>> {
        let mut turns = self.0.turns.write();
        turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = turns.get(account).and_then(Weak::upgrade).unwrap_or_default();
        turns.insert(account.clone(), Arc::downgrade(&turn));
        turn
    }

    /// Records in the background that the access key has signed a request, if the last record is old enough.
    pub fn note_use(&self, identity: &Identity, service: UsedService) {
        let at = self.0.context.clock.wall();
        let Some(key) = identity.take_due_use(at) else { return };
        let service = service.name().to_owned();
        self.0.uses.record(KeyUse { id: key.id.clone(), created: key.created, at, service, ..KeyUse::default() });
    }

    /// Refreshes an identity in a task of its own, unless such a task is already running.
    fn refresh_in_background(&self, subject: &Subject, known: &Arc<Kept>) {
        if known.is_refreshing.swap(true, Ordering::Relaxed) {
            return;
        }
        let (identities, known, subject) = (self.clone(), Arc::clone(known), subject.clone());
        self.0.context.tasks.spawn("identity refresh", OnExit::Ignore, async move {
            let deadline = identities.0.context.clock.now() + IDENTITY_WAIT_MAX;
            // After a failure the old entry stays, so clear its flag to let the next request start another refresh.
            // After a success there is nothing to clear, because a new entry has replaced the old one.
            if identities.look_up(&subject, deadline).await.is_err() {
                known.is_refreshing.store(false, Ordering::Relaxed);
            }
        });
    }

    async fn look_up(&self, subject: &Subject, deadline: Instant) -> Result<Arc<Identity>, LookupError> {
        let asked = self.0.context.clock.now();
        let changes_before = self.0.changes.count();
        let identity = match self.0.finder.find(subject, deadline).await {
            Err(LookupError::Unknown) => {
                self.0.kept.write().remove(subject);
                self.keep_unknown(subject, asked);
                if self.0.changes.count() != changes_before {
                    self.0.unknown.write().remove(subject);
                }
                return Err(LookupError::Unknown);
            }
            found => Arc::new(found?),
        };
        let kept = Kept {
            identity: Arc::clone(&identity),
            asked,
            confirmed: asked.into(),
            is_refreshing: false.into(),
            changes_before,
        };
        self.keep(subject, Arc::new(kept));
        Ok(identity)
    }

    /// Returns whether an id is known not to exist: it is too long for an access key id, or a recent catalog lookup
    /// failed to find it.
    fn is_unknown(&self, subject: &Subject, now: Instant) -> bool {
        let is_recent = |asked: &Instant| now - *asked < UNKNOWN_KEY_KEPT_MAX;
        matches!(subject, Subject::Key(id) if id.len() > ACCESS_KEY_BYTES_MAX)
            || self.0.unknown.read().get(subject).is_some_and(is_recent)
    }

    fn keep_unknown(&self, subject: &Subject, asked: Instant) {
        let mut unknown = self.0.unknown.write();
        if unknown.len() >= UNKNOWN_KEYS_MAX && !unknown.contains_key(subject) {
            // The map is full, so somebody is trying many ids. Forget them all. That costs only one more lookup for
            // each id that is tried again.
            unknown.clear();
        }
        unknown.insert(subject.clone(), asked);
    }

    fn keep(&self, subject: &Subject, entry: Arc<Kept>) {
        let mut kept = self.0.kept.write();
        if kept.len() >= IDENTITIES_KEPT_MAX && !kept.contains_key(subject) {
            // The cache is full, which is rare. Remove the expired entries. If it is still full, clear it.
            let oldest: Duration = IDENTITY_STALE_MAX;
            let now = self.0.context.clock.now();
            kept.retain(|_, known| now < *known.confirmed.lock() + oldest);
            if kept.len() >= IDENTITIES_KEPT_MAX {
                kept.clear();
            }
        }
        // If two lookups race, keep the result of the lookup that began later.
        if kept.get(subject).is_none_or(|known| known.asked <= entry.asked) {
            kept.insert(subject.clone(), entry);
        }
    }
}

#[cfg(test)]
mod tests;
