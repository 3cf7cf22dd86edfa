//! The LDAP directory of the cluster: checks passwords, and keeps the groups of its users for some minutes.
//!
//! # Invariants
//! A user's groups are never used for longer than [`LDAP_STALE_MAX`] after the directory named them. A password is in
//! no error (X5).

mod connection;
mod servers;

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
use zeroize::Zeroizing;

use self::connection::Call;
pub use self::connection::{Entry, Inquiry, Memberships, is_filter};
use self::servers::Servers;
use crate::ClusterKey;
use crate::identity::DirectorySource;
use crate::identity::documents::DIRECTORY_KIND;
use crate::limits::{
    LDAP_CALLS_MAX, LDAP_RETRY_PAUSE, LDAP_SERVER_WAIT, LDAP_STALE_MAX, LDAP_USERS_KEPT_MAX, LDAP_WAIT_MAX,
};

record! {
    pub struct DirectorySettings {
        /// Tokens name this id. It changes with the account, and when the directory is removed and set again.
        1 => pub id: String,
        /// The account in which the directory's users act.
        2 => pub account: CanonicalId,
        /// From format 3 on, this can be several URLs with a space between them.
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

impl DirectorySettings {
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        self.url.split(' ')
    }

    /// Returns whether the searches can find the entry `dn`, because it lies below one of the bases.
    pub fn reaches(&self, dn: &str) -> bool {
        let plain = |name: &str| format!(",{}", name.replace(' ', "").to_lowercase());
        [&self.user_base, &self.group_base].iter().any(|base| !base.is_empty() && plain(dn).ends_with(&plain(base)))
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
    servers: Servers,
    /// Strangers can ask for sign-ins, so these have places of their own.
    sign_ins: Semaphore,
    other_calls: Semaphore,
    users: Mutex<FixedMap<DirectorySource, KeptUser>>,
}

struct KeptUser {
    entries: Memberships,
    confirmed: Instant,
    next_check: Instant,
}

impl Directory {
    pub(crate) fn new(context: Context, metadata: MetadataClient, key: &ClusterKey) -> Self {
        let (sign_ins, other_calls) = (Semaphore::new(LDAP_CALLS_MAX), Semaphore::new(LDAP_CALLS_MAX));
        Self(Arc::new(Shared {
            servers: Servers::new(context.clone()),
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

    /// Encrypts the password for searches. It opens only together with the URLs and the name in `settings`.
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
        let password = self.password(settings)?;
        let call = Call::new(settings, &password, inquiry);
        let places = if matches!(inquiry, Inquiry::SignIn { .. }) { &self.0.sign_ins } else { &self.0.other_calls };
        let answer = async {
            let _place = places.acquire().await;
            self.0.servers.ask(&call).await
        };
        let answer = self.0.context.clock.within(LDAP_WAIT_MAX, answer).await;
        answer.map_err(|_| DirectoryError(format!("no answer within {LDAP_WAIT_MAX:?}")))?
    }

    /// Checks that the server `url` takes the password and shows the base of the users, within its head start.
    #[boxed]
    pub async fn probe(&self, settings: &DirectorySettings, url: &str) -> Result<(), DirectoryError> {
        let password = self.password(settings)?;
        let inquiry = Inquiry::Name(&settings.user_base);
        let call = Call::new(settings, &password, inquiry);
        let answer = self.0.context.clock.within(LDAP_SERVER_WAIT, self.0.servers.ask_only(&call, url)).await;
        let found = answer.map_err(|_| DirectoryError(format!("no answer within {LDAP_SERVER_WAIT:?}")))??;
        found.map(drop).ok_or_else(|| DirectoryError("it lacks the base of the users".to_owned()))
    }

    fn password(&self, settings: &DirectorySettings) -> Result<Zeroizing<String>, DirectoryError> {
        let password = self.0.key.unwrap(&password_context(settings), &settings.wrapped_password);
        let password = password.map_err(|error| DirectoryError(error.to_string()))?;
        Ok(Zeroizing::new(String::from_utf8_lossy(&password).into_owned()))
    }

    pub(crate) async fn entries_of(
        &self,
        settings: DirectorySettings,
        user: &DirectorySource,
    ) -> Result<Memberships, DirectoryError> {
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

    async fn check(&self, settings: &DirectorySettings, user: &DirectorySource) -> Result<Memberships, DirectoryError> {
        let found = self.ask(settings, Inquiry::User(&user.user_name)).await;
        let found =
            found.inspect_err(|error| tracing::warn!(%error, "the groups of an LDAP user cannot be checked"))?;
        let entries = found.filter(|entry| entry.dn == user.dn).map(|entry| entry.memberships()).unwrap_or_default();
        self.keep(settings, user, entries.clone());
        Ok(entries)
    }

    /// Remembers the entries that the directory has just named for a user. Returns whether they replace others.
    pub fn keep(&self, settings: &DirectorySettings, user: &DirectorySource, entries: Memberships) -> bool {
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
