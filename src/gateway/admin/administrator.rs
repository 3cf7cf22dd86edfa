//! Lets the operations of the admin API read and change the catalog (the cluster's metadata).

use std::sync::{Arc, OnceLock};

use cairn_catalog::command::TypedCommand;
use cairn_catalog::query::{AccessKeyFound, FindAccessKey, FindUser, NamedAccount, TypedQuery};
use cairn_catalog::rows::UserRow;
use cairn_metadata::{MetadataError, Route};
use cairn_types::CanonicalId;

use super::authentication::ProvenSender;
use super::disk_control::DiskControl;
use super::error::{AdminError, Entity};
use super::names::{AccountReference, UserName};
use crate::gateway::Gateway;
use crate::kms::KeyCatalog;
use crate::limits::CATALOG_WAIT_MAX;

/// An authenticated administrator. Every operation takes this value as an argument, so no operation can run
/// without authentication.
pub(super) struct Administrator {
    pub(super) gateway: Gateway,
    pub(super) disks: Arc<dyn DiskControl>,
    /// The administrator's own account. An operation applies to this account unless the request names another.
    pub(super) own_account: AccountReference,
    /// Names the access key or the certificate that came with the request, for the log.
    pub(super) credential: String,
    /// The account that the operation changes. It is set once [`Administrator::require_home`] has allowed the change.
    pub(super) changed_account: OnceLock<CanonicalId>,
}

impl Administrator {
    pub(super) fn new(gateway: Gateway, disks: Arc<dyn DiskControl>, sender: ProvenSender) -> Self {
        let ProvenSender { account, credential } = sender;
        Self { gateway, disks, own_account: account, credential, changed_account: OnceLock::new() }
    }

    pub(super) async fn ask<Q: TypedQuery>(&self, query: Q) -> Result<Q::Answer, MetadataError> {
        let deadline = self.gateway.context().clock.now() + CATALOG_WAIT_MAX;
        self.gateway.metadata().query(Route::ROOT, query, deadline).await
    }

    /// Submits a command to the root shard, which applies it at most once.
    pub(super) async fn submit<C: TypedCommand>(&self, command: C) -> Result<C::Reply, MetadataError> {
        let deadline = self.gateway.context().clock.now() + CATALOG_WAIT_MAX;
        self.gateway.objects().session().submit(Route::ROOT, command, deadline).await
    }

    pub(super) fn keys(&self) -> &KeyCatalog {
        self.gateway.key_catalog()
    }

    /// Looks up the given account, or the administrator's own account if `reference` is `None`.
    pub(super) async fn account(&self, reference: Option<&AccountReference>) -> Result<NamedAccount, AdminError> {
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
    pub(super) async fn account_to_change(
        &self,
        reference: Option<&AccountReference>,
    ) -> Result<NamedAccount, AdminError> {
        let found = self.account(reference).await?;
        self.require_home(&found.id).await.map(|()| found)
    }

    pub(super) async fn user(&self, account: &CanonicalId, name: &UserName) -> Result<UserRow, AdminError> {
        let find = FindUser { account: account.clone(), name: name.to_string(), ..FindUser::default() };
        let row = self.ask(find).await.map_err(|error| AdminError::of(error, Entity::User(name.to_string())))?;
        Ok(*row)
    }

    pub(super) async fn key(&self, id: &str) -> Result<AccessKeyFound, AdminError> {
        let find = FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() };
        let found = self.ask(find).await.map_err(|error| AdminError::of(error, Entity::Key(id.to_owned())))?;
        Ok(*found)
    }
}
