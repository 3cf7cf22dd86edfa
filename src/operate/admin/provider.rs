//! Operations on OpenID Connect providers.
//!
//! Every account can add the same provider, but a call without a role names no account. So only an administrator sets
//! the default role, and the account `root` stores it.

use cairn_iam::store::{Cursor, HolderKind, Provider, Transaction, provider_name};
use cairn_iam::{ConsoleClient, approve_provider, is_approved_provider, transact, withdraw_approval};
use cairn_model::admin::{AccountReference, AdminError, Administrator, Done, Entity, Perform};
use cairn_model::identity::documents::{DEFAULT_ROLE_KIND, PROVIDER_KIND};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::identities::{to_change, to_read};
use crate::key::ShownSecret;

#[derive(Serialize, Deserialize)]
pub struct ProviderList {
    pub providers: Vec<ProviderInfo>,
}

#[derive(Serialize, Deserialize)]
pub struct ProviderInfo {
    pub url: String,
    pub arn: String,
    pub client_ids: Vec<String>,
    pub has_authority: bool,
    /// The ARN of the role for calls that name none.
    pub default_role: Option<String>,
    /// The ARNs of the roles that a sign-in to the console tries. Empty if the console does not use the provider.
    #[serde(default)]
    pub console_roles: Vec<String>,
    /// Whether this region may call the provider at any address, because an administrator has set it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_outbound_allow: bool,
}

/// Returns the console's registration at the provider, if it uses the roles of the account `store`.
async fn console_client(store: &Transaction, url: &str) -> Result<Option<ConsoleClient>, AdminError> {
    let found = ConsoleClient::find(&Transaction::of_root(&store.model).await?, url).await?;
    Ok(found.filter(|client| client.account == store.account.id))
}

async fn describe(store: &Transaction, url: &str) -> Result<ProviderInfo, AdminError> {
    let (provider, root) = (store.provider(url).await?, Transaction::of_root(&store.model).await?);
    Ok(ProviderInfo {
        ignores_outbound_allow: is_approved_provider(&root, &store.account.id, &provider).await?,
        url: provider.url,
        arn: store.arn_of_provider(url),
        client_ids: provider.client_ids,
        has_authority: !provider.authority.is_empty(),
        default_role: root.text(DEFAULT_ROLE_KIND, provider_name(url)).await?,
        console_roles: console_client(store, url).await?.unwrap_or_default().roles,
    })
}

/// Sets the default role. `None` removes it if it is a role of the account `store`.
async fn set_default_role(store: &Transaction, url: &str, arn: Option<String>) -> Result<(), AdminError> {
    let (mut root, name) = (Transaction::of_root(&store.model).await?, provider_name(url));
    transact!(root, {
        let before = root.text(DEFAULT_ROLE_KIND, name).await?;
        if arn.is_some() || before.is_some_and(|arn| arn.starts_with(&store.arn(""))) {
            root.set(DEFAULT_ROLE_KIND, name, arn.clone().map(Into::into));
        }
    });
    Ok(())
}

async fn approve(store: &Transaction, provider: &Provider) -> Result<(), AdminError> {
    let mut root = Transaction::of_root(&store.model).await?;
    transact!(root, approve_provider(&mut root, &store.account.id, provider).await?);
    Ok(())
}

/// Adds a provider, or changes the settings that the request names. Calls to the provider then do not need
/// `outbound-allow`, unless the request sets only the default role.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetProvider {
    pub account: Option<AccountReference>,
    /// The issuer of the tokens.
    pub url: String,
    pub client_ids: Option<Vec<String>>,
    /// Certificate authorities as PEM. Empty for those of the system.
    pub authority: Option<String>,
    /// The name of the role for calls that name none. Empty removes it.
    pub default_role: Option<String>,
}

impl Perform for SetProvider {
    type Answer = ProviderInfo;

    fn about(&self) -> String {
        Entity::Named(PROVIDER_KIND, self.url.clone()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ProviderInfo, AdminError> {
        // The default role belongs to this region, so it can be set for the copy of a carried account too.
        let mut store = to_read(by, self.account.as_ref()).await?;
        let role = match self.default_role.as_deref() {
            None | Some("") => None,
            Some(name) => Some(store.arn_of(&store.holder(HolderKind::Role, name).await?)),
        };
        let provider = transact!(store, {
            let before = store.find_provider(&self.url).await?.filter(|provider| provider.url == self.url);
            let mut provider = match before.clone() {
                Some(provider) => provider,
                None if self.client_ids.is_none() => {
                    return Err(AdminError::Invalid("a new provider needs --client-id".to_owned()));
                }
                None => store.new_provider(&self.url).await?,
            };
            provider.client_ids = self.client_ids.clone().unwrap_or(provider.client_ids);
            provider.authority = self.authority.clone().unwrap_or(provider.authority);
            if before.as_ref() != Some(&provider) {
                store.put_provider(&provider)?;
            }
            provider
        });
        let after_storing = |error: AdminError| error.after("the provider was stored".to_owned());
        // A tenant must ask for the default role of its own provider, whose discovery document can name any address.
        let sets_only_role = self.default_role.is_some() && self.client_ids.is_none() && self.authority.is_none();
        if !sets_only_role {
            approve(&store, &provider).await.map_err(after_storing)?;
        }
        if self.default_role.is_some() {
            set_default_role(&store, &self.url, role).await.map_err(after_storing)?;
        }
        describe(&store, &self.url).await
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListProviders {
    pub account: Option<AccountReference>,
}

impl Perform for ListProviders {
    type Answer = ProviderList;

    fn about(&self) -> String {
        Entity::Named(PROVIDER_KIND, "*".to_owned()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ProviderList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        let (mut names, mut providers) = (Cursor::new(PROVIDER_KIND, ""), Vec::new());
        while let Some((name, _)) = names.next(&store).await? {
            providers.push(describe(&store, &name).await?);
        }
        Ok(ProviderList { providers })
    }
}

/// Deletes a provider. Sessions that began with its tokens go on until their role is revoked.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteProvider {
    pub account: Option<AccountReference>,
    pub url: String,
}

impl Perform for DeleteProvider {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::Named(PROVIDER_KIND, self.url.clone()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        set_default_role(&store, &self.url, None).await?;
        if let Some(client) = console_client(&store, &self.url).await? {
            client.remove(&by.model).await?;
        }
        let mut root = Transaction::of_root(&by.model).await?;
        transact!(root, withdraw_approval(&mut root, &store.account.id, &self.url).await?);
        transact!(store, store.delete_provider(&store.provider(&self.url).await?));
        Ok(Done {})
    }
}

/// Puts a provider on the console's sign-in page, or replaces its settings there.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetConsoleProvider {
    pub account: Option<AccountReference>,
    pub url: String,
    /// One of the provider's client ids.
    pub client_id: String,
    /// Absent for a public client.
    pub client_secret: Option<ShownSecret>,
    /// The provider's name on the page. By default its URL without the scheme.
    pub label: Option<String>,
    /// Names of roles. A person gets the first one that trusts the person's token.
    pub roles: Vec<String>,
}

impl Perform for SetConsoleProvider {
    type Answer = ProviderInfo;

    fn about(&self) -> String {
        Entity::Named(PROVIDER_KIND, self.url.clone()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ProviderInfo, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        let provider = store.provider(&self.url).await?;
        if !provider.client_ids.contains(&self.client_id) {
            return Err(AdminError::Refused(
                "the provider lacks this client id: add it with `cairn admin provider set --client-id`".to_owned(),
            ));
        }
        let mut client = ConsoleClient {
            url: provider.url,
            account: store.account.id.clone(),
            client_id: self.client_id,
            label: self.label.unwrap_or_else(|| provider_name(&self.url).to_owned()),
            ..ConsoleClient::default()
        };
        for name in &self.roles {
            client.roles.push(store.arn_of(&store.holder(HolderKind::Role, name).await?));
        }
        client.store(&by.model, self.client_secret.as_ref().map(ShownSecret::expose)).await?;
        describe(&store, &self.url).await
    }
}

/// Takes a provider off the console's sign-in page. Sign-ins go on until their role is revoked.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnsetConsoleProvider {
    pub url: String,
}

impl Perform for UnsetConsoleProvider {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::Named(PROVIDER_KIND, self.url.clone()).of(None)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let Some(client) = ConsoleClient::find(&Transaction::of_root(&by.model).await?, &self.url).await? else {
            return Err(AdminError::NotFound(Entity::Named("console provider", self.url)));
        };
        client.remove(&by.model).await.map(|()| Done {})
    }
}
