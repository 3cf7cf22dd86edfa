//! The actions on access keys.
//!
//! The console adds the parameter `Extended=true`, which AWS lacks. A new key can then have a `Name` and an
//! `Expiration`, and a list says all that the page shows. A user from MinIO then reaches the own service accounts without
//! an `Allow`, as with `mc admin accesskey`. With the parameter `PublicKey`, the new key is that RSA key. Only an
//! extended list has such keys, because programs would count them among the two active keys of a user.

use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::{KeyPair, PublicKeyId};
use cairn_policy::{AccessedResource, Action, Decision, Denied, Principal};

use super::page::Page;
use super::{Call, Outcome};
use crate::minio::is_call_denied;
use crate::store::{HolderKind, KeyTerms, UseHistory};

/// The actions on the keys of a user, each with its element in an extended list and with MinIO's call.
const ACTIONS: [(Action, &str, &str); 5] = [
    (Action::CreateAccessKey, "Create", "add-service-account"),
    (Action::UpdateAccessKey, "Update", "update-service-account"),
    (Action::DeleteAccessKey, "Delete", "delete-service-account"),
    (Action::ListAccessKeys, "List", "list-service-accounts"),
    (Action::GetAccessKeyLastUsed, "LastUsed", "list-service-accounts"),
];

/// The keys that an action may touch.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    All,
    ServiceAccounts,
}

struct Owner {
    /// Empty only if the account itself calls.
    name: String,
    reach: Reach,
}

impl Call<'_> {
    /// Returns the owner of the keys after checking the right.
    async fn key_owner(&mut self) -> Result<Owner, AdminError> {
        let refusal = match self.user_or_caller().await {
            Ok(user) => return Ok(Owner { name: user.map(|user| user.name).unwrap_or_default(), reach: Reach::All }),
            Err(refusal @ AdminError::Denied(_)) if self.is_extended()? => refusal,
            Err(error) => return Err(error),
        };
        let Some((name, arn)) = self.keeper_of_service_accounts(self.action).await? else { return Err(refusal) };
        self.resource.get_or_insert(arn);
        Ok(Owner { name, reach: Reach::ServiceAccounts })
    }

    fn is_extended(&self) -> Result<bool, AdminError> {
        self.parameters.flag("Extended")
    }

    /// Returns the name and the ARN of the caller, if that is a user from MinIO who asks about the own keys, and no
    /// policy denies `action` in the words of IAM or of MinIO.
    async fn keeper_of_service_accounts(&mut self, action: Action) -> Result<Option<(String, String)>, AdminError> {
        let Principal::User { name, user_id, .. } = self.caller.principal() else { return Ok(None) };
        if !self.caller.is_from_minio() || self.holder_id.as_ref() != Some(user_id) {
            return Ok(None);
        }
        let arn = self.store.arn_of(&self.store.holder(HolderKind::User, name).await?);
        let grants = self.store.grants_of(HolderKind::User, vec![name.clone()]).await?;
        let own = self.caller.permissions();
        let decision = own.decide(action, AccessedResource::Named(&arn), &self.values);
        let is_denied = matches!(
            decision,
            Decision::Deny(Denied::IdentityPolicy { .. } | Denied::Ceiling { .. }) | Decision::NeedsObject
        );
        let call = ACTIONS.iter().find(|(known, ..)| *known == action).map_or("", |(.., call)| call);
        Ok((!is_denied && !is_call_denied(own, &grants, call, &self.values)).then(|| (name.clone(), arn)))
    }

    /// Returns the reach of another action on the owner that [`Call::key_owner`] has found.
    async fn reach_of(&mut self, action: Action) -> Result<Option<Reach>, AdminError> {
        let owner = AccessedResource::Named(self.resource.as_deref().unwrap_or_default());
        if self.values.require(self.caller.permissions(), action, owner).is_ok() {
            return Ok(Some(Reach::All));
        }
        Ok(self.keeper_of_service_accounts(action).await?.map(|_| Reach::ServiceAccounts))
    }

    async fn key(&mut self, id: &str) -> Result<(AccessKeyRow, Reach), AdminError> {
        let owner = self.key_owner().await?;
        let row = self.store.key(id).await?;
        if row.user != owner.name {
            return Err(AdminError::NotFound(Entity::Key(id.to_owned())));
        }
        if owner.reach == Reach::ServiceAccounts && row.service.is_none() {
            return Err(AdminError::Denied("You may change only your service accounts".to_owned()));
        }
        Ok((row, owner.reach))
    }

    pub(super) async fn create_key(&mut self) -> Outcome {
        let owner = self.key_owner().await?;
        let pair = KeyPair::generate(&self.store.model.context().entropy);
        let is_extended = self.is_extended()?;
        let parameter = |name| self.parameters.get(name).filter(|_| is_extended);
        let terms = KeyTerms::named(parameter("Name"))?.expiring(parameter("Expiration"))?;
        if terms.expires().is_some_and(|end| end <= self.store.now()) {
            return Err(AdminError::Invalid("the expiry must be a time in the future".to_owned()));
        }
        if let Some(pem) = parameter("PublicKey") {
            return self.add_public_key(&owner, pem, &terms).await;
        }
        let terms = if owner.reach == Reach::All { terms.of_key() } else { terms.of_service_account() };
        let row = self.store.add_key_like(&owner.name, &pair, terms).await?;
        self.xml.open("AccessKey").text("SecretAccessKey", pair.secret.expose());
        if is_extended {
            self.write_terms(&row);
        }
        self.close_key(&pair.access_key, &row);
        Ok(())
    }

    async fn add_public_key(&mut self, owner: &Owner, pem: &str, terms: &KeyTerms) -> Outcome {
        if owner.reach != Reach::All {
            return Err(AdminError::Denied("You may create only service accounts".to_owned()));
        }
        let (id, row) = self.store.add_public_key(&owner.name, pem, terms).await?;
        self.xml.open("AccessKey");
        self.write_terms(&row);
        self.write_public_key(&id);
        self.close_key(&id.access_key(), &row);
        Ok(())
    }

    pub(super) async fn update_key(&mut self) -> Outcome {
        let id = self.parameters.required("AccessKeyId")?;
        let state = match self.parameters.required("Status")? {
            "Active" => AccessKeyState::Active,
            "Inactive" => AccessKeyState::Inactive,
            _ => return Err(AdminError::Invalid("Status must be Active or Inactive".to_owned())),
        };
        let (row, reach) = self.key(id).await?;
        // An administrator could have revoked the key.
        if reach == Reach::ServiceAccounts && state == AccessKeyState::Active {
            return Err(AdminError::Denied("Ask an administrator to enable this key".to_owned()));
        }
        self.store.put_key(id, AccessKeyRow { state, ..row }).await
    }

    pub(super) async fn delete_key(&mut self) -> Outcome {
        let id = self.parameters.required("AccessKeyId")?;
        let (row, _) = self.key(id).await?;
        self.store.delete_key(id, &row).await
    }

    pub(super) async fn list_keys(&mut self) -> Outcome {
        let (owner, mut page) = (self.key_owner().await?, Page::of(self.parameters)?);
        let is_extended = self.is_extended()?;
        let history = if is_extended { self.write_rights().await? } else { None };
        let public_keys = if is_extended { self.store.public_keys_of(&owner.name).await? } else { Vec::new() };
        self.xml.open("AccessKeyMetadata");
        for (id, row) in self.store.keys_of(&owner.name).await? {
            let public_key = public_keys.iter().map(|(key, _)| key).find(|key| key.access_key() == id);
            if (row.public_key.is_some() && public_key.is_none()) || !page.takes(&id, &self.xml) {
                continue;
            }
            self.xml.open("member");
            if is_extended {
                self.write_terms(&row);
            }
            if let Some(public_key) = public_key {
                self.write_public_key(public_key);
            }
            if let Some(history) = history {
                self.xml.optional("LastUsedDate", row.last_used.map(|time| time.to_string()).as_deref());
                self.xml.value("NeverUsed", history.was_never_used(&row));
            }
            self.close_key(&id, &row);
        }
        page.finish(self.xml.close());
        Ok(())
    }

    /// Writes what the caller may do with the owner's keys. Returns `None` unless that includes seeing their uses.
    async fn write_rights(&mut self) -> Result<Option<UseHistory>, AdminError> {
        let mut history = None;
        self.xml.open("Rights");
        for (action, element, _) in ACTIONS {
            let Some(reach) = self.reach_of(action).await? else { continue };
            self.xml.text(element, if reach == Reach::All { "All" } else { "ServiceAccounts" });
            if action == Action::GetAccessKeyLastUsed {
                history = Some(self.store.use_history().await?);
            }
        }
        self.xml.close();
        Ok(history)
    }

    pub(super) async fn get_key_use(&mut self) -> Outcome {
        let found = self.store.key(self.parameters.required("AccessKeyId")?).await;
        match &found {
            Ok(row) if !row.user.is_empty() => self.holder_named(HolderKind::User, &row.user).await.map(drop)?,
            _ => self.require(&self.store.arn("root"))?,
        }
        let row = found?;
        let service = if row.last_service.is_empty() { "N/A" } else { &row.last_service };
        self.xml.optional("UserName", user_name(&row)).open("AccessKeyLastUsed").text("ServiceName", service);
        match row.last_used {
            Some(time) => {
                self.xml.value("LastUsedDate", time).text("Region", &self.store.model.settings().region).close()
            }
            None => self.xml.text("Region", "N/A").close(),
        };
        Ok(())
    }

    fn write_terms(&mut self, row: &AccessKeyRow) {
        self.xml.remark("Name", row.given_name()).value("ServiceAccount", row.service.is_some());
        self.xml.optional("Expiration", row.end().map(|end| end.to_string()).as_deref());
        self.xml.value("Expired", row.has_expired(self.store.now()));
    }

    fn write_public_key(&mut self, id: &PublicKeyId) {
        self.xml.value("Fingerprint", id.fingerprint).text("OciConfig", &self.store.oci_config(id));
    }

    /// Writes the elements of a key, and closes the element around them.
    fn close_key(&mut self, id: &str, row: &AccessKeyRow) {
        let has_ended = row.service.is_none() && row.has_expired(self.store.now());
        let status = if row.state == AccessKeyState::Active && !has_ended { "Active" } else { "Inactive" };
        self.xml.optional("UserName", user_name(row)).text("AccessKeyId", id).text("Status", status);
        self.xml.value("CreateDate", row.created).close();
    }
}

fn user_name(row: &AccessKeyRow) -> Option<&str> {
    Some(row.user.as_str()).filter(|name| !name.is_empty())
}
