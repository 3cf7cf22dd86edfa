//! Lets the operations of the admin API read and change the catalog (the cluster's metadata).

use std::sync::{Arc, OnceLock};

use cairn_catalog::command::TypedCommand;
use cairn_catalog::query::{AccessKeyFound, FindAccessKey, NamedAccount, TypedQuery};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::{CanonicalId, UnixMillis};

use super::disk_control::DiskControl;
use super::error::{AdminError, Entity};
use super::names::AccountReference;
use super::sender::ProvenSender;
use crate::Model;
use crate::failover::standing;
use crate::kms::KeyCatalog;
use crate::limits::CATALOG_WAIT_MAX;

/// An authenticated administrator. Every operation takes this value as an argument, so no operation can run
/// without authentication.
pub struct Administrator {
    pub model: Model,
    pub disks: Arc<dyn DiskControl>,
    /// The administrator's own account. An operation applies to this account unless the request names another.
    pub(super) own_account: AccountReference,
    /// Names the access key or the certificate that came with the request, for the log.
    pub credential: String,
    /// When the access key behind the request expires.
    pub key_expires: Option<UnixMillis>,
    /// The account that the operation changes. It is set once [`Administrator::require_home`] has allowed the change.
    pub(super) changed_account: OnceLock<CanonicalId>,
}

impl Administrator {
    pub fn new(model: Model, disks: Arc<dyn DiskControl>, sender: ProvenSender) -> Self {
        let ProvenSender { account, credential, key_expires } = sender;
        Self { model, disks, own_account: account, credential, key_expires, changed_account: OnceLock::new() }
    }

    pub async fn ask<Q: TypedQuery>(&self, query: Q) -> Result<Q::Answer, MetadataError> {
        let deadline = self.model.context().clock.now() + CATALOG_WAIT_MAX;
        self.model.metadata().query(Route::ROOT, query, deadline).await
    }

    /// Submits a command to the root shard, which applies it at most once.
    pub async fn submit<C: TypedCommand>(&self, command: C) -> Result<C::Reply, MetadataError> {
        let deadline = self.model.context().clock.now() + CATALOG_WAIT_MAX;
        self.model.objects().session().submit(Route::ROOT, command, deadline).await
    }

    pub fn keys(&self) -> &KeyCatalog {
        self.model.key_catalog()
    }

    /// Looks up the given account, or the administrator's own account if `reference` is `None`.
    #[boxed]
    pub async fn account(&self, reference: Option<&AccountReference>) -> Result<NamedAccount, AdminError> {
        let reference = reference.unwrap_or(&self.own_account);
        let found = self
            .ask(reference.query())
            .await
            .map_err(|error| AdminError::of(error, Entity::Account(reference.to_string())))?;
        Ok(*found)
    }

    /// Like [`Administrator::account`], but for an operation that changes the account, or its users, keys or policies.
    /// An account that exists in two regions can be changed only in its *home* region, so this function fails in the
    /// other one.
    #[boxed]
    pub async fn account_to_change(&self, reference: Option<&AccountReference>) -> Result<NamedAccount, AdminError> {
        let found = self.account(reference).await?;
        self.require_home(&found.id).await.map(|()| found)
    }

    #[boxed]
    pub async fn key(&self, id: &str) -> Result<AccessKeyFound, AdminError> {
        let find = FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() };
        let found = self.ask(find).await.map_err(|error| AdminError::of(error, Entity::Key(id.to_owned())))?;
        Ok(*found)
    }

    /// Checks that an account, with its users, keys and policies, can be changed in this region.
    #[boxed]
    pub async fn require_home(&self, account: &CanonicalId) -> Result<(), AdminError> {
        standing(&self.model, account).await?.require_home()?;
        self.changed_account.get_or_init(|| account.clone());
        Ok(())
    }

    /// Runs after an operation has changed an account. Checks that this region is still the account's home. If a
    /// handover has begun meanwhile, the change might not reach the new home. The administrator must be told, because
    /// the lost change could be the revocation of a key.
    #[boxed]
    pub async fn confirm_home(&self) -> Result<(), AdminError> {
        let Some(account) = self.changed_account.get() else { return Ok(()) };
        self.model.identities().note_change(account);
        self.require_home(account).await.map_err(|error| error.after("the change was stored here".to_owned()))
    }
}
