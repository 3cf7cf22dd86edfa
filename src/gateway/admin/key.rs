//! Operations on access keys.

use cairn_catalog::command::{self, CommandBody, PutAccessKey, VersionCheck};
use cairn_catalog::query::{AccessKeyFound, Answer, ListAccessKeys, Query};
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_types::CanonicalId;
use serde::{Deserialize, Serialize};

use super::LISTED_MAX;
use super::administrator::Administrator;
use super::api::Perform;
use super::catalog::UNEXPECTED;
use super::error::{AdminError, Entity};
use super::key_pair::{KeyPair, ShownSecret};
use super::names::{AccountReference, UserName};
use super::operation::{Nothing, Operation, State};
use crate::cluster_key::SecretOwner;

/// Creates an access key for a user, or for the account itself.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    pub account: Option<AccountReference>,
    /// The user who will own the access key. `None` creates a key of the account itself.
    pub user: Option<UserName>,
}

#[derive(Serialize, Deserialize)]
pub struct KeyCreated {
    /// The 12-digit id of the account.
    pub account_id: String,
    /// The user who owns the access key; `None` for a key of the account itself.
    pub user_name: Option<String>,
    pub access_key: String,
    /// The secret of the access key. No later answer shows it again.
    pub secret_key: ShownSecret,
}

/// Lists the access keys of a user, or of the account itself.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListKeys {
    pub account: Option<AccountReference>,
    /// The user whose access keys are listed. `None` lists the keys of the account itself.
    pub user: Option<UserName>,
}

/// The access keys of one user. There are few enough that the list needs no paging.
#[derive(Serialize, Deserialize)]
pub struct KeyList {
    pub keys: Vec<KeyInfo>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetKeyState {
    pub access_key: String,
    pub state: State,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteKey {
    pub access_key: String,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct KeyInfo {
    pub access_key: String,
    /// The user who owns the access key; `None` for a key of the account itself.
    pub user_name: Option<String>,
    pub state: State,
    /// The time of creation, in ISO 8601.
    pub created: String,
}

impl Operation for CreateKey {
    const PATH: &'static str = "key/create";
    type Answer = KeyCreated;
}

impl Operation for ListKeys {
    const PATH: &'static str = "key/list";
    type Answer = KeyList;
}

impl Operation for SetKeyState {
    const PATH: &'static str = "key/set-state";
    type Answer = KeyInfo;
}

impl Operation for DeleteKey {
    const PATH: &'static str = "key/delete";
    type Answer = Nothing;
}

impl KeyInfo {
    fn of(access_key: String, row: AccessKeyRow) -> Self {
        Self {
            access_key,
            user_name: some_name(&row.user),
            state: match row.state {
                AccessKeyState::Active => State::Active,
                AccessKeyState::Inactive => State::Disabled,
            },
            created: row.created.to_string(),
        }
    }
}

/// Describes the owner of keys for the log: a user, an account, or the administrator's own account.
fn owner_of_keys(account: Option<&AccountReference>, user: Option<&UserName>) -> String {
    match (account, user) {
        (account, Some(user)) => Entity::User(user.to_string()).of(account),
        (Some(account), None) => Entity::Account(account.to_string()).to_string(),
        (None, None) => "the administrator's own account".to_owned(),
    }
}

/// Converts a user's name from a row, where an empty name means the account itself.
fn some_name(user: &str) -> Option<String> {
    (!user.is_empty()).then(|| user.to_owned())
}

/// Creates an access key for a user, or for the account itself if `user` is empty.
pub(super) async fn add_key(by: &Administrator, account: &CanonicalId, user: &str) -> Result<KeyPair, AdminError> {
    let context = by.gateway.context();
    let pair = KeyPair::generate(&context.entropy);
    let owner = SecretOwner { access_key: &pair.access_key, account, user };
    let row = AccessKeyRow {
        account: account.clone(),
        user: user.to_owned(),
        wrapped_secret: by.gateway.cluster_key().wrap(owner, &pair.secret),
        state: AccessKeyState::Active,
        created: context.clock.wall(),
        ..AccessKeyRow::default()
    };
    let put = PutAccessKey { id: pair.access_key.clone(), only_new: true, row, ..PutAccessKey::default() };
    // The key is being created, so a "not found" error must refer to its account or user.
    let entity = if user.is_empty() { Entity::Account(account.to_string()) } else { Entity::User(user.to_owned()) };
    by.submit(CommandBody::PutAccessKey(put.into())).await.map_err(|error| AdminError::of(error, entity))?;
    Ok(pair)
}

impl Perform for CreateKey {
    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    fn created_key(answer: &KeyCreated) -> Option<&str> {
        Some(&answer.access_key)
    }

    async fn perform(self, by: &Administrator) -> Result<KeyCreated, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?;
        let pair = add_key(by, &account.id, self.user.as_ref().map_or("", UserName::as_str)).await?;
        Ok(KeyCreated {
            account_id: account.row.account.to_string(),
            user_name: self.user.map(String::from),
            access_key: pair.access_key,
            secret_key: ShownSecret::new(pair.secret),
        })
    }
}

impl Perform for ListKeys {
    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<KeyList, AdminError> {
        let account = by.account(self.account.as_ref()).await?.id;
        if let Some(user) = &self.user {
            by.user(&account, user).await?;
        }
        let keys = keys_of(by, account, self.user.map(String::from).unwrap_or_default()).await?;
        Ok(KeyList { keys: keys.into_iter().map(|(id, row)| KeyInfo::of(id, row)).collect() })
    }
}

async fn keys_of(
    by: &Administrator,
    account: CanonicalId,
    user: String,
) -> Result<Vec<(String, AccessKeyRow)>, AdminError> {
    let list = ListAccessKeys { account, user, max: LISTED_MAX, ..ListAccessKeys::default() };
    match by.ask(Query::ListAccessKeys(list)).await.map_err(AdminError::Catalog)? {
        Answer::AccessKeys(page) => Ok(page.entries),
        _ => Err(AdminError::Catalog(UNEXPECTED)),
    }
}

impl Perform for SetKeyState {
    fn about(&self) -> String {
        format!("{}: {}", Entity::Key(self.access_key.clone()), self.state.word())
    }

    async fn perform(self, by: &Administrator) -> Result<KeyInfo, AdminError> {
        let found = by.key(&self.access_key).await?;
        by.require_home(&found.key.account).await?;
        if self.state == State::Disabled {
            refuse_last_active_key(by, &self.access_key, &found).await?;
        }
        let mut row = found.key;
        let check = VersionCheck::Is(row.version);
        row.state = match self.state {
            State::Active => AccessKeyState::Active,
            State::Disabled => AccessKeyState::Inactive,
        };
        let id = self.access_key.clone();
        let put = PutAccessKey { id, row: row.clone(), check, ..PutAccessKey::default() };
        let entity = Entity::Key(self.access_key.clone());
        by.submit(CommandBody::PutAccessKey(put.into())).await.map_err(|error| AdminError::of(error, entity))?;
        Ok(KeyInfo::of(self.access_key, row))
    }
}

impl Perform for DeleteKey {
    fn about(&self) -> String {
        Entity::Key(self.access_key.clone()).to_string()
    }

    async fn perform(self, by: &Administrator) -> Result<Nothing, AdminError> {
        let found = by.key(&self.access_key).await?;
        by.require_home(&found.key.account).await?;
        refuse_last_active_key(by, &self.access_key, &found).await?;
        let entity = Entity::Key(self.access_key.clone());
        let delete = command::DeleteAccessKey { id: self.access_key, ..command::DeleteAccessKey::default() };
        by.submit(CommandBody::DeleteAccessKey(delete)).await.map_err(|error| AdminError::of(error, entity))?;
        Ok(Nothing {})
    }
}

/// Refuses to disable or delete the last active access key of an account that may administer the cluster. No key would
/// be left to sign the request for a new one. The check is not atomic: two administrators could still remove the last
/// two keys at the same moment.
async fn refuse_last_active_key(by: &Administrator, id: &str, found: &AccessKeyFound) -> Result<(), AdminError> {
    if !found.account.administrator || found.user.is_some() {
        return Ok(());
    }
    let keys = keys_of(by, found.key.account.clone(), String::new()).await?;
    let is_other = |(other, row): &&(String, AccessKeyRow)| other != id && row.state == AccessKeyState::Active;
    match keys.iter().find(is_other) {
        Some(_) => Ok(()),
        None => Err(AdminError::Protected("it is the last active administrator key: make another one first")),
    }
}
