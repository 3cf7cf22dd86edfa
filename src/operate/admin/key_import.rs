//! Creates an access key whose id and secret the administrator has chosen.
//!
//! This is an operation of its own, so that a gateway of an earlier release refuses the request as a whole, and never
//! answers it with a generated key.

use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_iam::store::{KeyTerms, Transaction};
use cairn_iam::transact;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Perform, UserName};
use cairn_model::identity::{ChosenPair, KeyPair, PairRules};
use cairn_runtime::boxed;
use cairn_s3::auth::SecretKey;
use serde::{Deserialize, Serialize};

use super::key::{ShownSecret, owner_of_keys, some_name};
use crate::identities::to_change;

/// Gives a user, or the account itself, a fixed key pair. A repeated request succeeds and changes nothing. An existing
/// key is never changed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportKey {
    pub account: Option<AccountReference>,
    /// The user who will own the access key. `None` creates a key of the account itself.
    pub user: Option<UserName>,
    pub access_key: String,
    pub secret_key: ShownSecret,
    /// A name by which people tell the key from others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key stops working, in ISO 8601. `None` means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
}

/// Leaves out the secret, because the output of a set-up script often ends up in a log.
#[derive(Serialize, Deserialize)]
pub struct KeyImported {
    /// The 12-digit id of the account.
    pub account_id: String,
    /// The user who owns the access key; `None` for a key of the account itself.
    pub user_name: Option<String>,
    pub access_key: String,
    /// False if the owner had this key pair already.
    pub is_new: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key expires, in ISO 8601.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
}

impl Perform for ImportKey {
    type Answer = KeyImported;

    // Leaves out the access key, which can be the same text as the secret in a request that is refused.
    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    fn created_key(answer: &KeyImported) -> Option<&str> {
        answer.is_new.then_some(&answer.access_key)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KeyImported, AdminError> {
        check(ChosenPair { access_key: &self.access_key, secret_key: self.secret_key.expose() })?;
        let pair = KeyPair { access_key: self.access_key, secret: SecretKey::new(self.secret_key.expose().to_owned()) };
        let mut store = to_change(by, self.account.as_ref()).await?;
        let user = self.user.as_ref().map_or("", UserName::as_str);
        let terms = KeyTerms::named(self.name.as_deref())?.expiring(self.expires.as_deref())?;
        let (row, is_new) = transact!(
            store,
            match store.add_key_like(user, &pair, terms.of_key()).await {
                Err(AdminError::Exists(_)) => (same_key(by, &store, user, &pair, &terms).await?, false),
                added => (added?, true),
            }
        );
        Ok(KeyImported {
            account_id: store.account.row.account.to_string(),
            user_name: self.user.map(String::from),
            access_key: pair.access_key,
            is_new,
            name: some_name(&row.name),
            expires: row.end().map(|time| time.to_string()),
        })
    }
}

fn check(pair: ChosenPair<'_>) -> Result<(), AdminError> {
    let fault = pair
        .fault(PairRules::Cairn)
        .or_else(|| pair.weakness().map(|weakness| format!("the secret key {weakness}: choose another one")));
    fault.map_or(Ok(()), |fault| Err(AdminError::BadKeyPair(fault)))
}

/// Returns the stored key with the id of `pair`. Fails unless it works, has this owner and this secret, and expires no
/// later than `terms` say. An earlier expiry passes, because a script that asks for "90 days" must be able to run again.
async fn same_key(
    by: &Administrator,
    store: &Transaction,
    user: &str,
    pair: &KeyPair,
    terms: &KeyTerms,
) -> Result<AccessKeyRow, AdminError> {
    let stored = by.key(&pair.access_key).await?.key;
    let how = if stored.account != store.account.id
        || stored.user != user
        || stored.expires.is_some()
        || !stored.is_ordinary()
    {
        "and belongs to another account or user: choose another id"
    } else if !store.has_secret(&pair.access_key, &stored, &pair.secret) {
        "with another secret: choose another id, or run `cairn admin key delete` first"
    } else if stored.has_expired(store.now()) {
        "but has expired: choose another key pair"
    } else if terms.expires().is_some_and(|end| stored.outlasts(end)) {
        "and lasts longer. An expiry cannot change: choose another id, or run `cairn admin key delete` first"
    } else if stored.state != AccessKeyState::Active {
        // A script that runs at every start must not undo a revocation.
        "but is disabled: `cairn admin key enable` lets it work again"
    } else {
        return Ok(stored);
    };
    Err(AdminError::KeyDiffers { id: pair.access_key.clone(), how })
}
