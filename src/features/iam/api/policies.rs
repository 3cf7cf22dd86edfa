//! The actions on managed policies and their versions.

use cairn_catalog::rows::POLICY_KIND;
use cairn_model::admin::{AdminError, Entity, UserPath};
use cairn_model::identity::documents::PolicyDetails;
use cairn_model::identity::{BUILT_IN_POLICIES, BUILT_IN_PREFIX};
use cairn_policy::Action;

use super::page::Page;
use super::{Call, Outcome};
use crate::limits::POLICIES_MAX;
use crate::store::{Cursor, ManagedPolicy, PolicyUse, check_description};

impl Call<'_> {
    /// Returns the policy that the call names, after checking the right on it.
    pub(super) async fn policy(&mut self) -> Result<ManagedPolicy, AdminError> {
        let arn = self.parameters.required("PolicyArn")?;
        let found = self.store.policy_at(arn).await;
        self.values.resource_tags = found.iter().flat_map(|policy| policy.details.tags.clone()).collect();
        self.require(arn).and(found)
    }

    pub(super) async fn create_policy(&mut self) -> Outcome {
        let (name, path) = (self.policy_name()?, UserPath::parse(self.parameters.get("Path").unwrap_or("/"))?);
        self.require_creation(&self.store.arn(&format!("policy{path}{name}")), Action::TagPolicy)?;
        self.store.claim_policy_name(&name).await?;
        self.store.require_room(POLICY_KIND, POLICIES_MAX).await?;
        let details = PolicyDetails {
            id: self.store.draw_unique_id("ANPA").await?,
            path: path.into(),
            description: check_description(self.parameters.get("Description").unwrap_or_default())?,
            tags: self.values.tags.clone(),
            created: self.store.now(),
            ..PolicyDetails::default()
        };
        let mut policy = ManagedPolicy { name: name.into(), details };
        policy.details.default_version =
            policy.add_version(self.parameters.required("PolicyDocument")?, policy.details.created)?;
        self.write_policy(&policy, None);
        self.store.put_policy(&policy)
    }

    pub(super) async fn get_policy(&mut self) -> Outcome {
        let (policy, uses) = (self.policy().await?, self.store.policy_uses().await?);
        self.write_policy(&policy, uses.get(&policy.name));
        Ok(())
    }

    pub(super) async fn delete_policy(&mut self) -> Outcome {
        let policy = self.policy().await?;
        if policy.details.versions.len() > 1 {
            return Err(AdminError::InUse {
                entity: Entity::Policy(policy.name),
                rest: "other versions: delete them first",
            });
        }
        self.store.delete_policy(&policy).await
    }

    /// Returns the sorted names of the account's policies and of the built-in ones.
    pub(super) async fn policy_names(&self, after: &str) -> Result<Vec<String>, AdminError> {
        let mut names: Vec<_> = BUILT_IN_POLICIES.iter().map(|(name, _)| (*name).to_owned()).collect();
        let mut own = Cursor::new(POLICY_KIND, after);
        while let Some((name, _)) = own.next(self.store).await? {
            names.push(name);
        }
        names.sort();
        Ok(names)
    }

    pub(super) async fn list_policies(&mut self) -> Outcome {
        self.require(&self.store.arn(&["policy", self.parameters.get("PathPrefix").unwrap_or("/")].concat()))?;
        let (mut page, uses) = (Page::of(self.parameters)?, self.store.policy_uses().await?);
        let scope = self.parameters.choice("Scope", &["All", "AWS", "Local"])?;
        let [attachments, boundaries] = self.usage_filter()?;
        let only_used = self.parameters.flag("OnlyAttached")? || attachments != boundaries;
        self.xml.open("Policies");
        for name in self.policy_names(&page.after).await? {
            let is_in_scope = scope != Some(if name.starts_with(BUILT_IN_PREFIX) { "Local" } else { "AWS" });
            let used = uses.get(&name);
            let is_used =
                used.is_some_and(|used| attachments && used.attachments > 0 || boundaries && used.boundaries > 0);
            if page.is_open
                && is_in_scope
                && (is_used || !only_used)
                && let Some(policy) = self.store.find_policy(&name).await?
                && page.covers(&policy.details.path)
                && page.takes(&name, &self.xml)
            {
                self.open_policy("member", &policy, used);
                self.xml.close();
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    async fn policy_and_version(&mut self) -> Result<(ManagedPolicy, u64), AdminError> {
        let (policy, id) = (self.policy().await?, self.parameters.required("VersionId")?);
        let number = policy.details.versions.keys().copied().find(|number| format!("v{number}") == id);
        Ok((policy, number.ok_or_else(|| AdminError::NotFound(Entity::Named("policy version", id.to_owned())))?))
    }

    pub(super) async fn create_version(&mut self) -> Outcome {
        let mut policy = self.policy().await?;
        let number = policy.add_version(self.parameters.required("PolicyDocument")?, self.store.now())?;
        if self.parameters.flag("SetAsDefault")? {
            policy.details.default_version = number;
        }
        self.write_version("PolicyVersion", &policy, number);
        self.store.put_policy(&policy)
    }

    pub(super) async fn get_version(&mut self) -> Outcome {
        let (policy, number) = self.policy_and_version().await?;
        self.write_version("PolicyVersion", &policy, number);
        Ok(())
    }

    pub(super) async fn delete_version(&mut self) -> Outcome {
        let (mut policy, number) = self.policy_and_version().await?;
        if number == policy.details.default_version {
            return Err(AdminError::InUse { entity: Entity::Policy(policy.name), rest: "this version as its default" });
        }
        policy.details.versions.remove(&number);
        self.store.put_policy(&policy)
    }

    pub(super) async fn set_default_version(&mut self) -> Outcome {
        let (mut policy, number) = self.policy_and_version().await?;
        policy.details.default_version = number;
        self.store.put_policy(&policy)
    }

    pub(super) async fn list_versions(&mut self) -> Outcome {
        let (policy, mut page) = (self.policy().await?, Page::of(self.parameters)?);
        self.xml.open("Versions");
        for number in policy.details.versions.keys().rev() {
            if page.takes(&(u64::MAX - number).to_string(), &self.xml) {
                self.write_version("member", &policy, *number);
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    pub(super) fn write_version(&mut self, element: &'static str, policy: &ManagedPolicy, number: u64) {
        let version = &policy.details.versions[&number];
        self.xml.open(element).value("VersionId", format_args!("v{number}")).value("CreateDate", version.created);
        if matches!(self.action, Action::GetPolicyVersion | Action::GetAccountAuthorizationDetails) {
            self.write_document("Document", &version.document);
        }
        self.xml.value("IsDefaultVersion", number == policy.details.default_version).close();
    }

    fn write_policy(&mut self, policy: &ManagedPolicy, used: Option<&PolicyUse>) {
        self.open_policy("Policy", policy, used);
        self.write_tags(&policy.details.tags);
        self.xml
            .optional("Description", Some(policy.details.description.as_str()).filter(|text| !text.is_empty()))
            .close();
    }

    pub(super) fn open_policy(&mut self, element: &'static str, policy: &ManagedPolicy, used: Option<&PolicyUse>) {
        let (xml, details, used) = (&mut self.xml, &policy.details, used.copied().unwrap_or_default());
        xml.open(element).text("PolicyName", policy.short_name()).text("PolicyId", &details.id);
        xml.text("Arn", &self.store.arn_of_policy(policy)).text("Path", &details.path);
        xml.value("DefaultVersionId", format_args!("v{}", details.default_version)).value("IsAttachable", true);
        xml.value("AttachmentCount", used.attachments).value("PermissionsBoundaryUsageCount", used.boundaries);
        xml.value("CreateDate", details.created).value("UpdateDate", policy.updated());
    }
}
