//! Operations on access keys.

use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_iam::store::{HolderKind, KeyTerms, Transaction, UseHistory};
use cairn_iam::transact;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Done, EnabledState, Entity, Perform, UserName};
use cairn_model::identity::{KeyPair, PublicKey};
use cairn_runtime::boxed;
use cairn_s3::auth::SecretKey;
use cairn_types::UnixMillis;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::identities::{to_change, to_read};

/// Creates an access key for a user, or for the account itself.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    pub account: Option<AccountReference>,
    /// The user who will own the access key. `None` creates a key of the account itself.
    pub user: Option<UserName>,
    /// A name by which people tell the key from others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key stops working, in ISO 8601. `None` means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key expires, in ISO 8601.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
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
    /// Whether `mc admin` has made the key as a service account.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service_account: bool,
    /// Present if the key is an RSA public key, which works only with OCI's API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key expires, in ISO 8601.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    /// Whether the expiry has passed. The key is then refused, whatever its state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expired: bool,
    /// The last recorded use, in ISO 8601. Uses in the following 15 minutes are not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<String>,
    /// Whether the key is known to be unused. Without this field and `last_used`, the last use is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_used: bool,
    /// Only in the answer that disables a key: the number of the owner's other keys that are active, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_active_keys: Option<u64>,
}

impl KeyInfo {
    pub(crate) fn of(access_key: String, row: &AccessKeyRow, history: UseHistory, now: UnixMillis) -> Self {
        Self {
            access_key,
            user_name: some_name(&row.user),
            state: match row.state {
                AccessKeyState::Active => EnabledState::Active,
                AccessKeyState::Inactive => EnabledState::Disabled,
            },
            created: row.created.to_string(),
            service_account: row.service.is_some(),
            fingerprint: row.public_key.clone().map(|der| PublicKey::from_stored(der).fingerprint().to_string()),
            name: some_name(row.given_name()),
            expires: row.end().map(|time| time.to_string()),
            expired: row.has_expired(now),
            last_used: row.last_used.map(|time| time.to_string()),
            never_used: history.was_never_used(row),
            other_active_keys: None,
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

/// Converts the name of a user or of a key from a row, where an empty name means none.
pub(crate) fn some_name(name: &str) -> Option<String> {
    (!name.is_empty()).then(|| name.to_owned())
}

/// Creates an access key for a user, or for the account itself if `user` is empty.
pub(crate) async fn add_key(store: &mut Transaction, user: &str, terms: &KeyTerms) -> Result<KeyPair, AdminError> {
    let pair = KeyPair::generate(&store.model.context().entropy);
    transact!(store, store.add_key_like(user, &pair, terms.of_key()).await?);
    Ok(pair)
}

/// Opens the account of an access key for a change.
async fn account_of(by: &Administrator, id: &str) -> Result<Transaction, AdminError> {
    to_change(by, Some(&AccountReference::parse(&by.key(id).await?.key.account.digits)?)).await
}

impl Perform for CreateKey {
    type Answer = KeyCreated;

    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    fn created_key(answer: &KeyCreated) -> Option<&str> {
        Some(&answer.access_key)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KeyCreated, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        let terms = KeyTerms::named(self.name.as_deref())?.expiring(self.expires.as_deref())?;
        let pair = add_key(&mut store, self.user.as_ref().map_or("", UserName::as_str), &terms).await?;
        Ok(KeyCreated {
            account_id: store.account.row.account.to_string(),
            user_name: self.user.map(String::from),
            access_key: pair.access_key,
            secret_key: ShownSecret::new(pair.secret),
            name: some_name(&terms.of_key().name),
            expires: terms.expires().map(|time| time.to_string()),
        })
    }
}

impl Perform for ListKeys {
    type Answer = KeyList;

    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KeyList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        if let Some(user) = &self.user {
            store.holder(HolderKind::User, user.as_str()).await?;
        }
        let keys = store.keys_of(self.user.as_ref().map_or("", UserName::as_str)).await?;
        let history = store.use_history().await?;
        Ok(KeyList { keys: keys.into_iter().map(|(id, row)| KeyInfo::of(id, &row, history, store.now())).collect() })
    }
}

impl Perform for SetKeyState {
    type Answer = KeyInfo;

    fn about(&self) -> String {
        format!("{}: {}", Entity::Key(self.access_key.clone()), self.state.word())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KeyInfo, AdminError> {
        let mut store = account_of(by, &self.access_key).await?;
        let state = match self.state {
            EnabledState::Active => AccessKeyState::Active,
            EnabledState::Disabled => AccessKeyState::Inactive,
        };
        let history = store.use_history().await?;
        let (row, keys) = transact!(store, {
            let row = AccessKeyRow { state, ..store.key(&self.access_key).await? };
            store.put_key(&self.access_key, row.clone()).await?;
            let keys = store.keys_of(&row.user).await?;
            (row, keys)
        });
        let now = store.now();
        let others = keys.iter().filter(|(id, _)| *id != self.access_key);
        let active = others.filter(|(_, key)| key.state == AccessKeyState::Active && !key.has_expired(now)).count();
        let other_active_keys = (state == AccessKeyState::Inactive && active > 0).then_some(active as u64);
        Ok(KeyInfo { other_active_keys, ..KeyInfo::of(self.access_key, &row, history, now) })
    }
}

impl Perform for DeleteKey {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::Key(self.access_key.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = account_of(by, &self.access_key).await?;
        transact!(store, store.delete_key(&self.access_key, &store.key(&self.access_key).await?).await?);
        Ok(Done {})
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
