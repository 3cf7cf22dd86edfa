//! The actions on access keys.

use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::KeyPair;

use super::page::Page;
use super::{Call, Outcome};
use crate::store::HolderKind;

impl Call<'_> {
    /// Returns the user's name after checking the right. It is empty only if the account itself calls.
    async fn key_owner(&mut self) -> Result<String, AdminError> {
        Ok(self.user_or_caller().await?.map(|user| user.name).unwrap_or_default())
    }

    async fn key(&mut self, id: &str) -> Result<AccessKeyRow, AdminError> {
        let (owner, row) = (self.key_owner().await?, self.store.key(id).await?);
        if row.user == owner { Ok(row) } else { Err(AdminError::NotFound(Entity::Key(id.to_owned()))) }
    }

    pub(super) async fn create_key(&mut self) -> Outcome {
        let (owner, pair) = (self.key_owner().await?, KeyPair::generate(&self.store.model.context().entropy));
        let row = self.store.add_key(&owner, &pair, None).await?;
        self.xml.open("AccessKey").text("SecretAccessKey", pair.secret.expose());
        self.close_key(&pair.access_key, &row);
        Ok(())
    }

    pub(super) async fn update_key(&mut self) -> Outcome {
        let id = self.parameters.required("AccessKeyId")?;
        let state = match self.parameters.required("Status")? {
            "Active" => AccessKeyState::Active,
            "Inactive" => AccessKeyState::Inactive,
            _ => return Err(AdminError::Invalid("Status must be Active or Inactive".to_owned())),
        };
        let row = self.key(id).await?;
        self.store.put_key(id, AccessKeyRow { state, ..row }).await
    }

    pub(super) async fn delete_key(&mut self) -> Outcome {
        let id = self.parameters.required("AccessKeyId")?;
        let row = self.key(id).await?;
        self.store.delete_key(id, &row).await
    }

    pub(super) async fn list_keys(&mut self) -> Outcome {
        let (owner, mut page) = (self.key_owner().await?, Page::of(self.parameters)?);
        self.xml.open("AccessKeyMetadata");
        for (id, row) in self.store.keys_of(&owner).await? {
            if page.takes(&id, &self.xml) {
                self.xml.open("member");
                self.close_key(&id, &row);
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    pub(super) async fn get_key_use(&mut self) -> Outcome {
        let found = self.store.key(self.parameters.required("AccessKeyId")?).await;
        match &found {
            Ok(row) if !row.user.is_empty() => self.holder_named(HolderKind::User, &row.user).await.map(drop)?,
            _ => self.require(&self.store.arn("root"))?,
        }
        let row = found?;
        self.xml.optional("UserName", user_name(&row)).open("AccessKeyLastUsed").text("ServiceName", "N/A");
        match row.last_used {
            Some(time) => {
                self.xml.value("LastUsedDate", time).text("Region", &self.store.model.settings().region).close()
            }
            None => self.xml.text("Region", "N/A").close(),
        };
        Ok(())
    }

    /// Writes the elements of a key, and closes the element around them.
    fn close_key(&mut self, id: &str, row: &AccessKeyRow) {
        let status = if row.state == AccessKeyState::Active { "Active" } else { "Inactive" };
        self.xml.optional("UserName", user_name(row)).text("AccessKeyId", id).text("Status", status);
        self.xml.value("CreateDate", row.created).close();
    }
}

fn user_name(row: &AccessKeyRow) -> Option<&str> {
    Some(row.user.as_str()).filter(|name| !name.is_empty())
}
