//! The registration of the console at an OIDC provider. Only an administrator sets it, and the account `root` stores it.

use bytes::Bytes;
use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_model::identity::documents::CONSOLE_CLIENT_KIND;
use cairn_runtime::boxed;
use cairn_types::CanonicalId;
use cairn_types::record::{Record, record};
use zeroize::Zeroizing;

use super::CalledProvider;
use crate::limits::{CONSOLE_CLIENTS_MAX, CONSOLE_ROLES_MAX, PROVIDER_TEXT_BYTES_MAX};
use crate::store::{Cursor, Transaction, decode, provider_name};
use crate::transact;

const PURPOSE: &str = "console clients";

record! {
    pub struct ConsoleClient {
        /// The issuer.
        1 => pub url: String,
        /// The account that has the provider and the roles.
        2 => pub account: CanonicalId,
        3 => pub client_id: String,
        /// Empty for a public client.
        4 => pub wrapped_secret: Bytes,
        /// The provider's name on the sign-in page.
        5 => pub label: String,
        /// ARNs. A person gets the first role that trusts the person's token.
        6 => pub roles: Vec<String>,
    }
}

impl ConsoleClient {
    #[boxed]
    pub async fn all(root: &Transaction) -> Result<Vec<ConsoleClient>, AdminError> {
        let (mut documents, mut all) = (Cursor::new(CONSOLE_CLIENT_KIND, ""), Vec::new());
        while let Some((_, document)) = documents.next(root).await? {
            all.push(decode(document)?);
        }
        Ok(all)
    }

    #[boxed]
    pub async fn find(root: &Transaction, url: &str) -> Result<Option<ConsoleClient>, AdminError> {
        root.record(CONSOLE_CLIENT_KIND, provider_name(url)).await
    }

    /// Stores the registration with its secret, in place of an earlier one at the same provider.
    #[boxed]
    pub async fn store(&self, model: &Model, secret: Option<&str>) -> Result<(), AdminError> {
        let fits = |text: &str| (1..=PROVIDER_TEXT_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control);
        if !fits(&self.label) || !secret.is_none_or(fits) || !(1..=CONSOLE_ROLES_MAX).contains(&self.roles.len()) {
            return Err(AdminError::Invalid(format!(
                "give 1 to {CONSOLE_ROLES_MAX} roles. The label and the secret have 1 to {PROVIDER_TEXT_BYTES_MAX} \
                 printable bytes"
            )));
        }
        let (key, nonce) = (model.cluster_key().wrapping(PURPOSE), model.context().entropy.bytes());
        let wrapped = secret.map(|secret| key.wrap(&[self.url.as_bytes()], nonce, secret.as_bytes()));
        let document = Self { wrapped_secret: wrapped.unwrap_or_default(), ..self.clone() }.encode();
        let mut root = Transaction::of_root(model).await?;
        transact!(root, {
            if Self::find(&root, &self.url).await?.is_none() {
                root.require_room(CONSOLE_CLIENT_KIND, CONSOLE_CLIENTS_MAX).await?;
            }
            root.set(CONSOLE_CLIENT_KIND, provider_name(&self.url), Some(document.clone()));
        });
        Ok(())
    }

    #[boxed]
    pub async fn remove(&self, model: &Model) -> Result<(), AdminError> {
        let mut root = Transaction::of_root(model).await?;
        transact!(root, root.set(CONSOLE_CLIENT_KIND, provider_name(&self.url), None));
        Ok(())
    }

    pub(super) async fn provider(&self, model: &Model) -> Result<CalledProvider, AdminError> {
        let store = Transaction::of(model, &self.account.digits).await?;
        CalledProvider::of(&store, store.provider(&self.url).await?).await
    }

    /// Returns `None` for a public client.
    pub(super) fn secret(&self, model: &Model) -> Option<Zeroizing<Vec<u8>>> {
        model.cluster_key().wrapping(PURPOSE).unwrap(&[self.url.as_bytes()], &self.wrapped_secret).ok()
    }
}
