//! RSA public keys, which are access keys for OCI's API. An empty user name stands for the account itself.

use cairn_catalog::format::PUBLIC_KEYS_FORMAT;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_model::admin::AdminError;
use cairn_model::identity::{KeyPair, OciUserId, PublicKey, PublicKeyId, url_namespace};
use cairn_model::{SecretOwner, unfinished_upgrade};
use cairn_runtime::boxed;

use super::{HolderKind, KeyTerms, Transaction};

impl Transaction {
    /// Stores a public key from its PEM text, and returns its id and row. If the user has the key already, and it
    /// works no longer than `terms` say, nothing changes. So a set-up script can run again.
    #[boxed]
    pub async fn add_public_key(
        &mut self,
        user: &str,
        pem: &str,
        terms: &KeyTerms,
    ) -> Result<(PublicKeyId, AccessKeyRow), AdminError> {
        let key = PublicKey::from_pem(pem).map_err(|error| AdminError::Invalid(error.to_string()))?;
        if let Some(advice) = unfinished_upgrade(&self.model, PUBLIC_KEYS_FORMAT).await? {
            return Err(AdminError::NeedsUpgrade(format!("A public key needs a finished upgrade. {advice}")));
        }
        let id = PublicKeyId { user: self.oci_user(user).await?, fingerprint: key.fingerprint() };
        let access_key = id.access_key();
        let public_key = Some(key.to_stored());
        let Some(stored) = self.find_key(&access_key).await? else {
            // Nobody learns this secret. With it, a rename and a copy to another region treat the key like any other.
            let pair = KeyPair { access_key, ..KeyPair::generate(&self.model.context().entropy) };
            let row = self.add_key_like(user, &pair, AccessKeyRow { public_key, ..terms.of_key() }).await?;
            return Ok((id, row));
        };
        let how = if stored.account != self.account.id || stored.user != user || stored.public_key != public_key {
            "and is another key: make a new RSA key"
        } else if self
            .model
            .cluster_key()
            .unwrap(SecretOwner::of_row(&access_key, &stored), &stored.wrapped_secret)
            .is_err()
        {
            "for this public key, but was lost with the cluster key: delete it first"
        } else if stored.has_expired(self.now()) {
            "for this public key, but has expired: make a new RSA key"
        } else if terms.expires().is_some_and(|end| stored.outlasts(end)) {
            "for this public key, and lasts longer. An expiry cannot change: delete the key first"
        } else if stored.state != AccessKeyState::Active {
            // A script that runs at every start must not undo a revocation.
            "for this public key, but is disabled: enable it to use it again"
        } else {
            return Ok((id, stored));
        };
        Err(AdminError::KeyDiffers { id: access_key, how })
    }

    /// Returns the public keys of a user. Fails if the user does not exist.
    #[boxed]
    pub async fn public_keys_of(&self, user: &str) -> Result<Vec<(PublicKeyId, AccessKeyRow)>, AdminError> {
        let owner = self.oci_user(user).await?;
        let named = |(_, row): (String, AccessKeyRow)| {
            let fingerprint = PublicKey::from_stored(row.public_key.clone()?).fingerprint();
            Some((PublicKeyId { user: owner.clone(), fingerprint }, row))
        };
        Ok(self.keys_of(user).await?.into_iter().filter_map(named).collect())
    }

    /// Returns the name of the account in the URLs of Swift and OCI.
    pub fn url_namespace(&self) -> String {
        url_namespace(self.account.row.account, &self.account.row.namespace)
    }

    /// Returns the lines for `~/.oci/config`.
    pub fn oci_config(&self, id: &PublicKeyId) -> String {
        id.config(&self.model.settings().region, &self.url_namespace())
    }

    async fn oci_user(&self, user: &str) -> Result<OciUserId, AdminError> {
        let unique_id = if user.is_empty() { String::new() } else { self.holder(HolderKind::User, user).await?.row.id };
        Ok(OciUserId::new(self.account.row.account, &unique_id))
    }
}
