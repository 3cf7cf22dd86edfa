//! The actions on OpenID Connect providers.

use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::AdminRight;
use cairn_model::identity::documents::PROVIDER_KIND;
use cairn_policy::Action;

use super::{Call, Outcome};
use crate::store::{Cursor, Provider};
use crate::{approve_provider, withdraw_approval};

impl Call<'_> {
    /// Returns the provider that the call names, after checking the right on it.
    pub(super) async fn provider(&mut self) -> Result<Provider, AdminError> {
        let arn = self.parameters.required("OpenIDConnectProviderArn")?;
        let found = self.store.find_provider(arn.split_once('/').unwrap_or_default().1).await?;
        let found = found.filter(|provider| self.store.arn_of_provider(&provider.url) == arn);
        self.values.resource_tags = found.iter().flat_map(|provider| provider.tags.clone()).collect();
        self.require(arn)?;
        found.ok_or_else(|| AdminError::NotFound(Entity::Named(PROVIDER_KIND, arn.to_owned())))
    }

    /// Stores a provider. An administrator calls IAM in the account `root`, so the approval joins the same change.
    async fn set_provider(&mut self, provider: &Provider) -> Outcome {
        self.store.put_provider(provider)?;
        if self.caller.require_admin_right(AdminRight::to_administer("provider/set"), &self.values).is_ok() {
            let account = self.store.account.id.clone();
            approve_provider(self.store, &account, provider).await?;
        }
        Ok(())
    }

    pub(super) async fn create_provider(&mut self) -> Outcome {
        let url = self.parameters.required("Url")?;
        let arn = self.store.arn_of_provider(url);
        self.require_creation(&arn, Action::TagOpenIDConnectProvider)?;
        let provider = Provider {
            client_ids: self.parameters.list("ClientIDList")?,
            thumbprints: self.parameters.list("ThumbprintList")?,
            tags: self.values.tags.clone(),
            ..self.store.new_provider(url).await?
        };
        self.xml.text("OpenIDConnectProviderArn", &arn);
        self.write_tags(&provider.tags);
        self.set_provider(&provider).await
    }

    pub(super) async fn get_provider(&mut self) -> Outcome {
        let provider = self.provider().await?;
        // AWS leaves out the scheme, and knows only this one.
        self.xml.text("Url", provider.url.trim_start_matches("https://")).value("CreateDate", provider.created);
        self.write_texts("ClientIDList", &provider.client_ids);
        self.write_texts("ThumbprintList", &provider.thumbprints);
        self.write_tags(&provider.tags);
        Ok(())
    }

    pub(super) async fn delete_provider(&mut self) -> Outcome {
        let provider = self.provider().await?;
        self.store.delete_provider(&provider);
        // This finds only approvals of the providers of `root`. That of a tenant's provider stays, and matches nothing.
        let account = self.store.account.id.clone();
        withdraw_approval(self.store, &account, &provider.url).await
    }

    pub(super) async fn list_providers(&mut self) -> Outcome {
        self.require(&self.store.arn_of_provider("*"))?;
        let mut providers = Cursor::new(PROVIDER_KIND, "");
        self.xml.open("OpenIDConnectProviderList");
        while let Some((name, _)) = providers.next(self.store).await? {
            self.xml.open("member").text("Arn", &self.store.arn_of_provider(&name)).close();
        }
        self.xml.close();
        Ok(())
    }

    pub(super) async fn add_client_id(&mut self) -> Outcome {
        let (mut provider, id) = (self.provider().await?, self.parameters.required("ClientID")?.to_owned());
        if !provider.client_ids.contains(&id) {
            provider.client_ids.push(id);
        }
        self.store.put_provider(&provider)
    }

    pub(super) async fn remove_client_id(&mut self) -> Outcome {
        let (mut provider, id) = (self.provider().await?, self.parameters.required("ClientID")?);
        provider.client_ids.retain(|known| known != id);
        self.store.put_provider(&provider)
    }

    pub(super) async fn update_thumbprints(&mut self) -> Outcome {
        let provider = Provider { thumbprints: self.parameters.list("ThumbprintList")?, ..self.provider().await? };
        self.set_provider(&provider).await
    }
}
