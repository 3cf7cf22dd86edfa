//! The LDAP directory of the cluster: checks passwords, and keeps the groups of its users for some minutes.
//!
//! # Invariants
//! A user's groups are never used for longer than [`LDAP_STALE_MAX`] after the directory named them. A password is in
//! no error (X5).

mod connection;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::query::FindIdentityDocument;
use cairn_catalog::reply::Refusal;
use cairn_encryption::KeyRing;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::collections::FixedMap;
use cairn_runtime::{Context, Instant, OnExit, boxed};
use cairn_types::record::{Record, record};
use cairn_types::{CanonicalId, ShardId};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

pub use self::connection::{Entry, Inquiry, is_filter};
use crate::ClusterKey;
use crate::identity::DirectorySource;
use crate::identity::documents::DIRECTORY_KIND;
use crate::limits::{LDAP_CALLS_MAX, LDAP_RETRY_PAUSE, LDAP_STALE_MAX, LDAP_USERS_KEPT_MAX, LDAP_WAIT_MAX};

record! {
    pub struct DirectorySettings {
        /// Tokens name this id. It changes with the account, and when the directory is removed and set again.
        1 => pub id: String,
        /// The account in which the directory's users act.
        2 => pub account: CanonicalId,
        3 => pub url: String,
        /// Whether an `ldap://` URL is used without StartTLS.
        4 => pub is_plain: bool,
        /// Certificate authorities as PEM. Empty for those of the system.
        5 => pub authority: String,
        /// Empty for anonymous searches.
        6 => pub bind_dn: String,
        7 => pub wrapped_password: Bytes,
        8 => pub user_base: String,
        9 => pub user_filter: String,
        /// Empty if groups are not searched.
        10 => pub group_base: String,
        11 => pub group_filter: String,
        12 => pub recheck_seconds: u64,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the LDAP directory failed: {0}")]
pub struct DirectoryError(String);

#[derive(Clone)]
pub struct Directory(Arc<Shared>);

struct Shared {
    context: Context,
    metadata: MetadataClient,
    key: KeyRing,
    /// Strangers can ask for sign-ins, so these have places of their own.
    sign_ins: Semaphore,
    other_calls: Semaphore,
    users: Mutex<FixedMap<DirectorySource, KeptUser>>,
}

struct KeptUser {
    /// The distinguished names of the user and its groups. Empty if the user is gone.
    entries: Vec<String>,
    confirmed: Instant,
    next_check: Instant,
}

impl Directory {
    pub(crate) fn new(context: Context, metadata: MetadataClient, key: &ClusterKey) -> Self {
        let (sign_ins, other_calls) = (Semaphore::new(LDAP_CALLS_MAX), Semaphore::new(LDAP_CALLS_MAX));
        Self(Arc::new(Shared {
            context,
            metadata,
            key: key.wrapping("ldap"),
            sign_ins,
            other_calls,
            users: Mutex::default(),
        }))
    }

    #[boxed]
    pub async fn settings(&self, deadline: Instant) -> Result<Option<DirectorySettings>, MetadataError> {
        let Some(cluster) = self.0.metadata.cluster_row(deadline).await? else { return Ok(None) };
        let (account, kind) = (cluster.root_account, DIRECTORY_KIND.to_owned());
        let find = FindIdentityDocument { account, name: kind.clone(), kind, ..FindIdentityDocument::default() };
        match self.0.metadata.query(Route::ROOT, find, deadline).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(None),
            row => DirectorySettings::decode(row?.document)
                .map(Some)
                .map_err(|_| MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }),
        }
    }

    /// Encrypts the password for searches. It opens only together with the URL and the name in `settings`.
    pub fn wrap_password(&self, settings: &DirectorySettings, password: &str) -> Bytes {
        self.0.key.wrap(&password_context(settings), self.0.context.entropy.bytes(), password.as_bytes())
    }

    /// Calls the directory over a new connection. Returns `None` if there is no such entry, or the password is wrong.
    #[boxed]
    pub async fn ask(
        &self,
        settings: &DirectorySettings,
        inquiry: Inquiry<'_>,
    ) -> Result<Option<Entry>, DirectoryError> {
        let password = self.0.key.unwrap(&password_context(settings), &settings.wrapped_password);
        let password = password.map_err(|error| DirectoryError(error.to_string()))?;
        let places = if matches!(inquiry, Inquiry::SignIn { .. }) { &self.0.sign_ins } else { &self.0.other_calls };
        let call = async {
            let _place = places.acquire().await;
            Box::pin(connection::ask(settings, &String::from_utf8_lossy(&password), inquiry)).await
        };
        let answer = self.0.context.clock.within(LDAP_WAIT_MAX, call).await;
        answer.map_err(|_| DirectoryError(format!("no answer within {LDAP_WAIT_MAX:?}")))?
    }

    /// Returns the distinguished names of a user and of its groups. Empty if the user has left the directory.
    pub(crate) async fn entries_of(
        &self,
        settings: DirectorySettings,
        user: &DirectorySource,
    ) -> Result<Vec<String>, DirectoryError> {
        let now = self.0.context.clock.now();
        if let Some(kept) = self.0.users.lock().get_mut(user).filter(|kept| now < kept.confirmed + LDAP_STALE_MAX) {
            if now >= kept.next_check {
                kept.next_check = now + LDAP_RETRY_PAUSE;
                let (directory, user) = (self.clone(), user.clone());
                let check = async move { drop(directory.check(&settings, &user).await) };
                self.0.context.tasks.spawn("directory check", OnExit::Ignore, check);
            }
            return Ok(kept.entries.clone());
        }
        self.check(&settings, user).await
    }

    async fn check(&self, settings: &DirectorySettings, user: &DirectorySource) -> Result<Vec<String>, DirectoryError> {
        let found = self.ask(settings, Inquiry::User(&user.user_name)).await;
        let found =
            found.inspect_err(|error| tracing::warn!(%error, "the groups of an LDAP user cannot be checked"))?;
        let entries = found.filter(|entry| entry.dn == user.dn).map(|entry| entry.names()).unwrap_or_default();
        self.keep(settings, user, entries.clone());
        Ok(entries)
    }

    /// Remembers the entries that the directory has just named for a user. Returns whether they replace others.
    pub fn keep(&self, settings: &DirectorySettings, user: &DirectorySource, entries: Vec<String>) -> bool {
        let (mut users, confirmed) = (self.0.users.lock(), self.0.context.clock.now());
        if users.len() >= LDAP_USERS_KEPT_MAX && !users.contains_key(user) {
            users.clear();
        }
        let next_check = confirmed + Duration::from_secs(settings.recheck_seconds);
        let has_changed = users.get(user).is_some_and(|kept| kept.entries != entries);
        users.insert(user.clone(), KeptUser { entries, confirmed, next_check });
        has_changed
    }
}

fn password_context(settings: &DirectorySettings) -> [&[u8]; 2] {
    [settings.url.as_bytes(), settings.bind_dn.as_bytes()]
}
