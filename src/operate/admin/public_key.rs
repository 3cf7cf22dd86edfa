//! Operations on RSA public keys, with which OCI's clients sign. The operations on access keys disable and delete them.

use cairn_catalog::rows::AccessKeyRow;
use cairn_iam::store::{KeyTerms, Transaction, UseHistory};
use cairn_iam::transact;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Perform, UserName};
use cairn_model::identity::{CompartmentId, PublicKeyId};
use cairn_runtime::boxed;
use cairn_s3::configuration::Compartment;
use serde::{Deserialize, Serialize};

use crate::identities::{to_change, to_read};
use crate::key::{KeyInfo, owner_of_keys};

/// Adds an RSA public key to a user, or to the account itself. The request can be repeated.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddPublicKey {
    pub account: Option<AccountReference>,
    /// The user who will own the key. `None` adds it to the account itself.
    pub user: Option<UserName>,
    /// The key as PEM, `PUBLIC KEY` or `RSA PUBLIC KEY`, with 2,048 to 4,096 bits.
    pub public_key: String,
    /// A name by which people tell the key from others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the key stops working, in ISO 8601. `None` means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
}

/// Lists the public keys of a user, or of the account itself.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListPublicKeys {
    pub account: Option<AccountReference>,
    /// The user whose keys are listed. `None` lists the keys of the account itself.
    pub user: Option<UserName>,
}

#[derive(Serialize, Deserialize)]
pub struct PublicKeyList {
    pub keys: Vec<PublicKeyInfo>,
}

#[derive(Serialize, Deserialize)]
pub struct PublicKeyInfo {
    /// OCI's id of the key's owner.
    pub user: String,
    pub fingerprint: String,
    /// OCI's id of the account.
    pub tenancy: String,
    pub region: String,
    /// The name of the account in URLs.
    pub namespace: String,
    /// The lines for `~/.oci/config`.
    pub config: String,
    /// The access key that holds the public key.
    pub key: KeyInfo,
}

/// Returns the id by which OCI's clients name a compartment. The compartment needs no bucket.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowCompartmentId {
    pub account: Option<AccountReference>,
    /// A path such as `/finance/eu`, or `/`.
    pub compartment: String,
}

#[derive(Serialize, Deserialize)]
pub struct CompartmentIdInfo {
    pub compartment_id: String,
}

impl PublicKeyInfo {
    fn of(store: &Transaction, id: &PublicKeyId, row: &AccessKeyRow, history: UseHistory) -> Self {
        Self {
            user: id.user.to_string(),
            fingerprint: id.fingerprint.to_string(),
            tenancy: id.tenancy().to_string(),
            region: store.model.settings().region.clone(),
            namespace: store.url_namespace(),
            config: store.oci_config(id),
            key: KeyInfo::of(id.access_key(), row, history, store.now()),
        }
    }
}

impl Perform for AddPublicKey {
    type Answer = PublicKeyInfo;

    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    fn created_key(answer: &PublicKeyInfo) -> Option<&str> {
        Some(&answer.key.access_key)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<PublicKeyInfo, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        let user = self.user.as_ref().map_or("", UserName::as_str);
        let terms = KeyTerms::named(self.name.as_deref())?.expiring(self.expires.as_deref())?;
        let history = store.use_history().await?;
        let (id, row) = transact!(store, store.add_public_key(user, &self.public_key, &terms).await?);
        Ok(PublicKeyInfo::of(&store, &id, &row, history))
    }
}

impl Perform for ListPublicKeys {
    type Answer = PublicKeyList;

    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), self.user.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<PublicKeyList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        let keys = store.public_keys_of(self.user.as_ref().map_or("", UserName::as_str)).await?;
        let history = store.use_history().await?;
        Ok(PublicKeyList { keys: keys.iter().map(|(id, row)| PublicKeyInfo::of(&store, id, row, history)).collect() })
    }
}

impl Perform for ShowCompartmentId {
    type Answer = CompartmentIdInfo;

    fn about(&self) -> String {
        owner_of_keys(self.account.as_ref(), None)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<CompartmentIdInfo, AdminError> {
        let compartment = Compartment::from_path(&self.compartment);
        let compartment = compartment.map_err(|error| AdminError::Invalid(error.message.to_string()))?;
        let account = by.account(self.account.as_ref()).await?.row.account;
        Ok(CompartmentIdInfo { compartment_id: CompartmentId { account, compartment }.to_string() })
    }
}
