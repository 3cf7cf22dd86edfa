//! Operations on access keys.

use async_trait::async_trait;
use cairn_catalog::command::{self, PutAccessKey, VersionCheck};
use cairn_catalog::query::{AccessKeyFound, ListAccessKeys};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_metadata::MetadataError;
use cairn_model::SecretOwner;
use cairn_model::admin::{
    AccountReference, AdminError, Administrator, Done, EnabledState, Entity, LISTED_MAX, Perform, UserName,
};
use cairn_model::identity::KeyPair;
use cairn_s3::auth::SecretKey;
use cairn_types::CanonicalId;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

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
    pub state: EnabledState,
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
    pub state: EnabledState,
    /// The time of creation, in ISO 8601.
    pub created: String,
}

impl KeyInfo {
    fn of(access_key: String, row: AccessKeyRow) -> Self {
        Self {
            access_key,
            user_name: some_name(&row.user),
            state: match row.state {
                AccessKeyState::Active => EnabledState::Active,
                AccessKeyState::Inactive => EnabledState::Disabled,
            },
            created: row.created.to_string(),
        }
    }
}

/// Describes the owner of keys for the log: a user, an account, or the administrator's own account.
pub(crate) fn owner_of_keys(account: Option<&AccountReference>, user: Option<&UserName>) -> String {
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
pub(crate) async fn add_key(by: &Administrator, account: &CanonicalId, user: &str) -> Result<KeyPair, AdminError> {
    let pair = KeyPair::generate(&by.model.context().entropy);
    store_new_key(by, account, user, &pair).await.map(|()| pair)
}

/// Stores `pair` as an active key. Fails with [`AdminError::Exists`] if its id is in use.
pub(crate) async fn store_new_key(
    by: &Administrator,
    account: &CanonicalId,
    user: &str,
    pair: &KeyPair,
) -> Result<(), AdminError> {
    let owner = SecretOwner { access_key: &pair.access_key, account, user };
    let row = AccessKeyRow {
        account: account.clone(),
        user: user.to_owned(),
        wrapped_secret: by.model.cluster_key().wrap(owner, &pair.secret),
        state: AccessKeyState::Active,
        created: by.model.context().clock.wall(),
        ..AccessKeyRow::default()
    };
    let put = PutAccessKey { id: pair.access_key.clone(), only_new: true, row, ..PutAccessKey::default() };
    // The key is being created, so a "not found" error must refer to its account or user.
    let entity = if user.is_empty() { Entity::Account(account.to_string()) } else { Entity::User(user.to_owned()) };
    by.submit(put).await.map(drop).map_err(|error| match error {
        MetadataError::Refused(Refusal::VersionDiffers(_)) => AdminError::Exists(Entity::Key(pair.access_key.clone())),
        other => AdminError::of(other, entity),
    })
}

#[async_trait]
impl Perform for CreateKey {
    type Answer = KeyCreated;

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

#[async_trait]
impl Perform for ListKeys {
    type Answer = KeyList;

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
    let page = by.ask(list).await.map_err(AdminError::Catalog)?;
    Ok(page.entries)
}

#[async_trait]
impl Perform for SetKeyState {
    type Answer = KeyInfo;

    fn about(&self) -> String {
        format!("{}: {}", Entity::Key(self.access_key.clone()), self.state.word())
    }

    async fn perform(self, by: &Administrator) -> Result<KeyInfo, AdminError> {
        let found = by.key(&self.access_key).await?;
        by.require_home(&found.key.account).await?;
        if self.state == EnabledState::Disabled {
            refuse_last_active_key(by, &self.access_key, &found).await?;
        }
        let mut row = found.key;
        let check = VersionCheck::Is(row.version);
        row.state = match self.state {
            EnabledState::Active => AccessKeyState::Active,
            EnabledState::Disabled => AccessKeyState::Inactive,
        };
        let id = self.access_key.clone();
        let put = PutAccessKey { id, row: row.clone(), check, ..PutAccessKey::default() };
        let entity = Entity::Key(self.access_key.clone());
        by.submit(put).await.map_err(|error| AdminError::of(error, entity))?;
        Ok(KeyInfo::of(self.access_key, row))
    }
}

#[async_trait]
impl Perform for DeleteKey {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::Key(self.access_key.clone()).to_string()
    }

    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let found = by.key(&self.access_key).await?;
        by.require_home(&found.key.account).await?;
        refuse_last_active_key(by, &self.access_key, &found).await?;
        let entity = Entity::Key(self.access_key.clone());
        let delete = command::DeleteAccessKey { id: self.access_key, ..command::DeleteAccessKey::default() };
        by.submit(delete).await.map_err(|error| AdminError::of(error, entity))?;
        Ok(Done {})
    }
}

/// Refuses to disable or delete the last active access key of an administrator's account. Otherwise no key would be
/// left to sign the request for a new one. The check is not atomic: two administrators could still remove the last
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

/// The secret of a new key, on its way to or from the client. Has no `Debug`, so that it is never logged.
pub struct ShownSecret(SecretKey);

impl ShownSecret {
    pub fn new(secret: SecretKey) -> Self {
        Self(secret)
    }

    /// Returns the secret as text, to be shown once.
    pub fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl Serialize for ShownSecret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.expose())
    }
}

impl<'de> Deserialize<'de> for ShownSecret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The error of serde would quote the value, such as a secret that was sent as a number. Errors are logged.
        let text =
            String::deserialize(deserializer).map_err(|_| D::Error::custom("the secret key must be a string"))?;
        Ok(Self(SecretKey::new(text)))
    }
}
