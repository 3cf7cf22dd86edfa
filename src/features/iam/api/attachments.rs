//! The actions on the inline policies, attached policies and boundaries of holders.

use cairn_model::admin::{AdminError, PolicyName};

use super::holders::words;
use super::page::Page;
use super::{Call, Outcome};
use crate::store::HolderKind::{self, Group, Role, User};
use crate::store::{Holder, ManagedPolicy};

impl Call<'_> {
    pub(super) fn policy_name(&self) -> Result<PolicyName, AdminError> {
        Ok(PolicyName::parse(self.parameters.required("PolicyName")?)?)
    }

    pub(super) async fn put_inline(&mut self, kind: HolderKind) -> Outcome {
        let (name, mut holder) = (self.policy_name()?, self.holder(kind).await?);
        holder.put_inline(&name, self.parameters.required("PolicyDocument")?).map(|()| self.store.put(&holder))
    }

    pub(super) async fn get_inline(&mut self, kind: HolderKind) -> Outcome {
        let mut holder = self.holder(kind).await?;
        let (name, document) = holder.take_inline(&self.policy_name()?)?;
        self.xml.text(words(kind).name, &holder.name).text("PolicyName", &name);
        self.write_document("PolicyDocument", &document);
        Ok(())
    }

    pub(super) async fn delete_inline(&mut self, kind: HolderKind) -> Outcome {
        let mut holder = self.holder(kind).await?;
        holder.take_inline(&self.policy_name()?).map(|_| self.store.put(&holder))
    }

    pub(super) async fn list_inline(&mut self, kind: HolderKind) -> Outcome {
        let (holder, mut page) = (self.holder(kind).await?, Page::of(self.parameters)?);
        let names: Vec<_> = holder.row.inline.into_keys().filter(|name| page.takes(name, &self.xml)).collect();
        self.write_texts("PolicyNames", &names);
        page.finish(&mut self.xml);
        Ok(())
    }

    async fn holder_and_policy(&mut self, kind: HolderKind) -> Result<(Holder, ManagedPolicy), AdminError> {
        let arn = self.parameters.required("PolicyArn")?;
        self.values.parameters.push(("PolicyArn", Some(arn)));
        Ok((self.holder(kind).await?, self.store.policy_at(arn).await?))
    }

    pub(super) async fn attach(&mut self, kind: HolderKind) -> Outcome {
        let (mut holder, policy) = self.holder_and_policy(kind).await?;
        holder.attach(&policy).map(|()| self.store.put(&holder))
    }

    pub(super) async fn detach(&mut self, kind: HolderKind) -> Outcome {
        let (mut holder, policy) = self.holder_and_policy(kind).await?;
        holder.detach(&policy.name).map(|()| self.store.put(&holder))
    }

    pub(super) async fn list_attached(&mut self, kind: HolderKind) -> Outcome {
        let (holder, mut page) = (self.holder(kind).await?, Page::of(self.parameters)?);
        let mut policies = self.attached(&holder).await?;
        policies.retain(|policy| page.covers(&policy.details.path) && page.takes(&policy.name, &self.xml));
        self.write_attached("AttachedPolicies", &policies);
        page.finish(&mut self.xml);
        Ok(())
    }

    pub(super) async fn attached(&self, holder: &Holder) -> Result<Vec<ManagedPolicy>, AdminError> {
        let mut policies = Vec::new();
        for name in &holder.row.policies {
            policies.extend(self.store.find_policy(name).await?);
        }
        policies.sort_by(|first, second| first.name.cmp(&second.name));
        Ok(policies)
    }

    pub(super) fn write_attached(&mut self, element: &'static str, policies: &[ManagedPolicy]) {
        self.xml.open(element);
        for policy in policies {
            self.xml.open("member").text("PolicyName", policy.short_name());
            self.xml.text("PolicyArn", &self.store.arn_of_policy(policy)).close();
        }
        self.xml.close();
    }

    pub(super) async fn put_boundary(&mut self, kind: HolderKind) -> Outcome {
        let arn = self.parameters.required("PermissionsBoundary")?;
        self.values.boundary = Some(arn.to_owned());
        let mut holder = self.holder(kind).await?;
        holder.row.boundary = self.store.policy_at(arn).await?.name;
        self.store.put(&holder);
        Ok(())
    }

    pub(super) async fn delete_boundary(&mut self, kind: HolderKind) -> Outcome {
        let mut holder = self.holder(kind).await?;
        holder.row.boundary.clear();
        self.store.put(&holder);
        Ok(())
    }

    /// Returns which of the two uses of a policy the call asks for: as an attachment, and as a boundary.
    pub(super) fn usage_filter(&self) -> Result<[bool; 2], AdminError> {
        let choices = ["PermissionsPolicy", "PermissionsBoundary"];
        let chosen = self.parameters.choice("PolicyUsageFilter", &choices)?;
        Ok(choices.map(|choice| chosen.is_none_or(|chosen| chosen == choice)))
    }

    pub(super) async fn list_holders_of_policy(&mut self) -> Outcome {
        let (policy, mut page) = (self.policy().await?.name, Page::of(self.parameters)?);
        let only = self.parameters.choice("EntityFilter", &super::account::ENTITY_TYPES)?;
        let [attachments, boundaries] = self.usage_filter()?;
        for (kind, element) in [(Group, "PolicyGroups"), (Role, "PolicyRoles"), (User, "PolicyUsers")] {
            let words = words(kind);
            self.xml.open(element);
            if let Some(after) = page.after_in(words.one)
                && only.is_none_or(|only| only == words.one)
            {
                let mut holders = kind.after(after);
                while page.is_open
                    && let Some(holder) = holders.next(self.store).await?
                {
                    let has_it =
                        attachments && holder.has_attached(&policy) || boundaries && holder.row.boundary == policy;
                    if has_it
                        && page.covers(holder.path())
                        && page.takes(&[words.one, &holder.name].concat(), &self.xml)
                    {
                        self.xml.open("member").text(words.name, &holder.name).text(words.id, &holder.row.id).close();
                    }
                }
            }
            self.xml.close();
        }
        page.finish(&mut self.xml);
        Ok(())
    }
}
