//! Ends an account's keys for temporary URLs when the account leaves this region. Its owner replaces keys in the new
//! home only, so a kept key would come back to life after a failback.

use cairn_model::AccountDocument;
use cairn_model::identity::documents::TEMP_URL_KEYS_KIND;
use cairn_model::temp_url::forget_account_keys;
use cairn_replication::homes::Homes;
use cairn_types::CanonicalId;

use super::{HomeError, PeerRegion, run_each};

impl PeerRegion {
    /// Removes the keys of the accounts whose home is the other region. This runs after each move, and again before the
    /// next one is stored, in case the first run was interrupted.
    pub(crate) async fn remove_url_keys_of_copies(&self, homes: &Homes) -> Result<(), HomeError> {
        let accounts = homes.accounts_of(self.cluster);
        run_each(accounts.iter().map(|id| self.remove_url_keys(id, homes)).collect()).await
    }

    async fn remove_url_keys(&self, id: &CanonicalId, homes: &Homes) -> Result<(), HomeError> {
        let keys = AccountDocument::read(&self.model, id, TEMP_URL_KEYS_KIND, self.deadline()).await?;
        // After a later move, the keys may be new ones.
        if keys.content.is_none() || self.homes().await?.last_move != homes.last_move {
            return Ok(());
        }
        if keys.replace(&self.model, None, self.deadline()).await? {
            forget_account_keys(&self.model, id);
            tracing::info!(account = %id, "keys for temporary URLs removed, because the account has another home");
        }
        Ok(())
    }
}
