//! Access to the catalog for administrative operations.

use cairn_catalog::command::{CommandBody, VersionCheck};
use cairn_catalog::query::{AccessKeyFound, Answer, FindAccessKey, FindUser, NamedAccount, Query};
use cairn_catalog::reply::Reply;
use cairn_catalog::rows::{Nothing, UserRow};
use cairn_metadata::{MetadataError, Route};
use cairn_types::{CanonicalId, ShardId};

use super::administrator::Administrator;
use super::error::{AdminError, Entity};
use super::names::{AccountReference, UserName};
use crate::kms::KeyCatalog;
use crate::limits::CATALOG_WAIT_MAX;

/// The error for a catalog answer whose type does not match the query.
pub(super) const UNEXPECTED: MetadataError = MetadataError::UnexpectedAnswer { shard: ShardId::ROOT };

/// Returns the condition for a command that creates an entry: the command is refused if the entry exists already.
pub(super) fn absent() -> VersionCheck {
    VersionCheck::Absent(Nothing::default())
}

impl Administrator {
    pub(super) async fn ask(&self, query: Query) -> Result<Answer, MetadataError> {
        let deadline = self.gateway.context().clock.now() + CATALOG_WAIT_MAX;
        self.gateway.metadata().query(Route::ROOT, query, deadline).await
    }

    /// Submits a command to the root shard, which applies it at most once.
    pub(super) async fn submit(&self, body: CommandBody) -> Result<Reply, MetadataError> {
        let deadline = self.gateway.context().clock.now() + CATALOG_WAIT_MAX;
        self.gateway.objects().session().submit(Route::ROOT, body, deadline).await
    }

    pub(super) fn keys(&self) -> &KeyCatalog {
        self.gateway.key_catalog()
    }

    /// Looks up the given account, or the administrator's own account if `reference` is `None`.
    pub(super) async fn account(&self, reference: Option<&AccountReference>) -> Result<NamedAccount, AdminError> {
        let reference = reference.unwrap_or(&self.own_account);
        match self.ask(Query::FindAccount(reference.query())).await {
            Ok(Answer::Account(found)) => Ok(*found),
            Ok(_) => Err(AdminError::Catalog(UNEXPECTED)),
            Err(error) => Err(AdminError::of(error, Entity::Account(reference.to_string()))),
        }
    }

    /// As [`Administrator::account`], for an operation that changes the account, or its users, keys or policies.
    pub(super) async fn account_to_change(
        &self,
        reference: Option<&AccountReference>,
    ) -> Result<NamedAccount, AdminError> {
        let found = self.account(reference).await?;
        self.require_home(&found.id).await.map(|()| found)
    }

    pub(super) async fn user(&self, account: &CanonicalId, name: &UserName) -> Result<UserRow, AdminError> {
        let find = FindUser { account: account.clone(), name: name.to_string(), ..FindUser::default() };
        match self.ask(Query::FindUser(find)).await {
            Ok(Answer::User(row)) => Ok(*row),
            Ok(_) => Err(AdminError::Catalog(UNEXPECTED)),
            Err(error) => Err(AdminError::of(error, Entity::User(name.to_string()))),
        }
    }

    pub(super) async fn key(&self, id: &str) -> Result<AccessKeyFound, AdminError> {
        let find = FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() };
        match self.ask(Query::FindAccessKey(find)).await {
            Ok(Answer::AccessKey(found)) => Ok(*found),
            Ok(_) => Err(AdminError::Catalog(UNEXPECTED)),
            Err(error) => Err(AdminError::of(error, Entity::Key(id.to_owned()))),
        }
    }
}
