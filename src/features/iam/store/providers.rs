//! OpenID Connect providers.

use cairn_http_client::Origin;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::documents::PROVIDER_KIND;
use cairn_runtime::boxed;
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record};
use http::Uri;

use super::{Transaction, check_authority};
use crate::limits::{CLIENT_IDS_MAX, PROVIDER_TEXT_BYTES_MAX, PROVIDERS_MAX, THUMBPRINTS_MAX};

record! {
    pub struct Provider {
        /// The issuer of the tokens, with its scheme.
        1 => pub url: String,
        2 => pub client_ids: Vec<String>,
        3 => pub thumbprints: Vec<String>,
        /// Certificate authorities as PEM. If there are any, the system's and the thumbprints do not count.
        4 => pub authority: String,
        5 => pub tags: Vec<(String, String)>,
        6 => pub created: UnixMillis,
    }
}

/// Returns the name of a provider in its ARN and its condition keys: the URL without the scheme.
pub fn provider_name(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, name)| name)
}

impl Transaction {
    pub fn arn_of_provider(&self, url: &str) -> String {
        self.arn(&format!("oidc-provider/{}", provider_name(url)))
    }

    pub async fn find_provider(&self, url: &str) -> Result<Option<Provider>, AdminError> {
        self.record(PROVIDER_KIND, provider_name(url)).await
    }

    pub async fn provider(&self, url: &str) -> Result<Provider, AdminError> {
        self.find_provider(url).await?.ok_or_else(|| AdminError::NotFound(Entity::Named(PROVIDER_KIND, url.to_owned())))
    }

    /// Returns a provider without client ids, which [`Transaction::put_provider`] stores.
    #[boxed]
    pub async fn new_provider(&mut self, url: &str) -> Result<Provider, AdminError> {
        let is_plain = url.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#@*".contains(&byte))
            && url.matches("://").count() == 1;
        if url.len() > PROVIDER_TEXT_BYTES_MAX
            || !is_plain
            || !url.parse().is_ok_and(|uri: Uri| Origin::of(&uri).is_ok())
        {
            return Err(AdminError::Invalid(format!(
                "the URL of a provider begins with https://, and has at most {PROVIDER_TEXT_BYTES_MAX} characters and \
                 no query"
            )));
        }
        if let Some(issuer) = url.strip_suffix("/.well-known/openid-configuration") {
            return Err(AdminError::Invalid(format!("give the URL of the issuer, which is probably {issuer}")));
        }
        self.claim_name(PROVIDER_KIND, provider_name(url)).await?;
        self.require_room(PROVIDER_KIND, PROVIDERS_MAX).await?;
        Ok(Provider { url: url.to_owned(), created: self.now(), ..Provider::default() })
    }

    pub fn put_provider(&mut self, provider: &Provider) -> Result<(), AdminError> {
        if provider.client_ids.len() > CLIENT_IDS_MAX || provider.thumbprints.len() > THUMBPRINTS_MAX {
            return Err(AdminError::Limit(format!(
                "a provider has at most {CLIENT_IDS_MAX} client ids and {THUMBPRINTS_MAX} thumbprints"
            )));
        }
        let is_id = |id: &String| (1..=PROVIDER_TEXT_BYTES_MAX).contains(&id.len()) && !id.contains(char::is_control);
        if !provider.client_ids.iter().all(is_id)
            || !provider.thumbprints.iter().all(|text| is_id(text) && text.len() == 40)
        {
            return Err(AdminError::Invalid(format!(
                "a client id has 1 to {PROVIDER_TEXT_BYTES_MAX} characters, and a thumbprint has 40"
            )));
        }
        check_authority(&provider.authority)?;
        self.set(PROVIDER_KIND, provider_name(&provider.url), Some(provider.encode()));
        Ok(())
    }

    pub fn delete_provider(&mut self, provider: &Provider) {
        self.set(PROVIDER_KIND, provider_name(&provider.url), None);
    }
}
