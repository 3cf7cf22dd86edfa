//! The actions on the whole account, and those on things that never exist here, which Terraform asks for.

use cairn_catalog::limits::ACTIVE_KEYS_PER_USER_MAX;
use cairn_catalog::rows::POLICY_KIND;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::BUILT_IN_PREFIX;
use cairn_model::identity::documents::PROVIDER_KIND;
use cairn_model::limits::{GROUPS_PER_USER_MAX, POLICIES_PER_USER_MAX};
use cairn_policy::limits::IDENTITY_POLICY_CHARACTERS_MAX;

use super::holders::words;
use super::page::Page;
use super::{Call, Outcome};
use crate::limits;
use crate::store::Holder;
use crate::store::HolderKind::{self, Group, Role, User};

pub(super) const ENTITY_TYPES: [&str; 5] = ["User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy"];
/// The start of the positions of policies. It sorts after `Group`, `Role` and `User`.
const POLICY_SECTION: &str = "policy";

const QUOTAS: [(&str, usize); 15] = [
    ("UsersQuota", limits::USERS_MAX as usize),
    ("GroupsQuota", limits::GROUPS_MAX as usize),
    ("RolesQuota", limits::ROLES_MAX as usize),
    ("PoliciesQuota", limits::POLICIES_MAX as usize),
    ("AccessKeysPerUserQuota", ACTIVE_KEYS_PER_USER_MAX),
    ("GroupsPerUserQuota", GROUPS_PER_USER_MAX),
    ("AttachedPoliciesPerUserQuota", POLICIES_PER_USER_MAX),
    ("AttachedPoliciesPerGroupQuota", POLICIES_PER_USER_MAX),
    ("AttachedPoliciesPerRoleQuota", POLICIES_PER_USER_MAX),
    ("UserPolicySizeQuota", limits::USER_INLINE_CHARACTERS_MAX),
    ("GroupPolicySizeQuota", limits::GROUP_INLINE_CHARACTERS_MAX),
    ("RolePolicySizeQuota", limits::ROLE_INLINE_CHARACTERS_MAX),
    ("AssumeRolePolicySizeQuota", limits::TRUST_CHARACTERS_MAX),
    ("PolicySizeQuota", IDENTITY_POLICY_CHARACTERS_MAX),
    ("VersionsPerPolicyQuota", limits::POLICY_VERSIONS_MAX),
];

impl Call<'_> {
    pub(super) async fn get_summary(&mut self) -> Outcome {
        self.require("*")?;
        let mut entries = QUOTAS.to_vec();
        for (key, kind) in [
            ("Users", User.word()),
            ("Groups", Group.word()),
            ("Roles", Role.word()),
            ("Policies", POLICY_KIND),
            ("Providers", PROVIDER_KIND),
        ] {
            entries.push((key, self.store.count(kind, u32::MAX).await? as usize));
        }
        let has_keys = self.store.keys_of("").await?.iter().any(|(_, key)| key.public_key.is_none());
        entries.push(("AccountAccessKeysPresent", has_keys.into()));
        self.xml.open("SummaryMap");
        for (key, value) in entries {
            self.xml.open("entry").text("key", key).value("value", value).close();
        }
        self.xml.close();
        Ok(())
    }

    pub(super) async fn get_details(&mut self) -> Outcome {
        self.require("*")?;
        let (mut page, filter) = (Page::of(self.parameters)?, self.parameters.list("Filter")?);
        if !filter.iter().all(|name| ENTITY_TYPES.contains(&name.as_str())) {
            return Err(AdminError::Invalid(format!("Filter can have: {}", ENTITY_TYPES.join(", "))));
        }
        let wants = |name: &str| filter.is_empty() || filter.iter().any(|wanted| wanted == name);
        for (kind, element, inline) in [
            (Group, "GroupDetailList", "GroupPolicyList"),
            (Role, "RoleDetailList", "RolePolicyList"),
            (User, "UserDetailList", "UserPolicyList"),
        ] {
            let section = words(kind).one;
            self.xml.open(element);
            if let Some(after) = page.after_in(section)
                && wants(section)
            {
                let mut holders = kind.after(after);
                while let Some(holder) = holders.next(self.store).await?
                    && page.takes(&[section, &holder.name].concat(), &self.xml)
                {
                    self.write_details(&holder, inline).await?;
                }
            }
            self.xml.close();
        }
        self.xml.open("Policies");
        if page.is_open {
            self.write_policy_details(&mut page, &wants).await?;
        }
        page.finish(self.xml.close());
        Ok(())
    }

    async fn write_details(&mut self, holder: &Holder, inline_element: &'static str) -> Outcome {
        let (attached, groups) = (self.attached(holder).await?, self.store.groups_of(holder).await?);
        self.open_holder("member", holder).await?;
        self.write_boundary_and_tags(holder).await?;
        self.write_attached("AttachedManagedPolicies", &attached);
        if holder.kind == User {
            self.write_texts("GroupList", &groups);
        }
        self.xml.open(inline_element);
        for (name, document) in &holder.row.inline {
            self.xml.open("member").text("PolicyName", name);
            self.write_document("PolicyDocument", document);
            self.xml.close();
        }
        self.xml.close().close();
        Ok(())
    }

    async fn write_policy_details(&mut self, page: &mut Page, wants: &(dyn Fn(&str) -> bool + Sync)) -> Outcome {
        let uses = self.store.policy_uses().await?;
        for name in self.policy_names(page.after_in(POLICY_SECTION).unwrap_or_default()).await? {
            let is_wanted = match name.starts_with(BUILT_IN_PREFIX) {
                true => wants("AWSManagedPolicy") && uses.contains_key(&name),
                false => wants("LocalManagedPolicy"),
            };
            if is_wanted
                && page.takes(&[POLICY_SECTION, &name].concat(), &self.xml)
                && let Some(policy) = self.store.find_policy(&name).await?
            {
                self.open_policy("member", &policy, uses.get(&name));
                self.xml.open("PolicyVersionList");
                policy.details.versions.keys().rev().for_each(|number| self.write_version("member", &policy, *number));
                self.xml.close().close();
            }
        }
        Ok(())
    }

    pub(super) async fn list_nothing(&mut self, owner: Option<HolderKind>, element: &'static str) -> Outcome {
        self.owner_name(owner).await?;
        Page::of(self.parameters)?.finish(self.xml.open(element).close());
        Ok(())
    }

    pub(super) async fn find_nothing(&mut self, owner: Option<HolderKind>, noun: &'static str) -> Outcome {
        Err(AdminError::NotFound(Entity::Named(noun, self.owner_name(owner).await?)))
    }

    /// Checks the right on a holder or on the account, and returns the name.
    async fn owner_name(&mut self, owner: Option<HolderKind>) -> Result<String, AdminError> {
        let holder = match owner {
            Some(User) => self.user_or_caller().await?,
            Some(kind) => Some(self.holder(kind).await?),
            None => self.require("*").map(|()| None)?,
        };
        Ok(holder.map_or_else(|| self.store.account.row.name.clone(), |holder| holder.name))
    }
}
