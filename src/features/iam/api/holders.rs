//! The actions on users, groups and roles themselves.

use std::collections::BTreeMap;

use cairn_model::admin::{AdminError, UserPath};
use cairn_policy::{Action, Principal};

use super::page::Page;
use super::{Call, Outcome};
use crate::limits::{ROLE_SESSION_SECONDS, USERS_MAX};
use crate::store::HolderKind::{self, Group, Role, User};
use crate::store::{Holder, check_description};

/// The names of the parameters and elements for one kind of holder.
pub(super) struct Words {
    pub(super) one: &'static str,
    many: &'static str,
    pub(super) name: &'static str,
    pub(super) id: &'static str,
}

pub(super) fn words(kind: HolderKind) -> Words {
    match kind {
        User | HolderKind::Ldap => Words { one: "User", many: "Users", name: "UserName", id: "UserId" },
        Group => Words { one: "Group", many: "Groups", name: "GroupName", id: "GroupId" },
        Role => Words { one: "Role", many: "Roles", name: "RoleName", id: "RoleId" },
    }
}

impl Call<'_> {
    /// Returns the holder that the call names, after checking the right on it.
    pub(super) async fn holder(&mut self, kind: HolderKind) -> Result<Holder, AdminError> {
        self.holder_named(kind, self.parameters.required(words(kind).name)?).await
    }

    pub(super) async fn holder_named(&mut self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        let holder = match self.in_any_case(kind, name).await {
            Err(missing @ AdminError::NotFound(_)) => {
                return self.require(&self.store.arn(&format!("{}/{name}", kind.word()))).and(Err(missing));
            }
            other => other?,
        };
        self.holder_id.get_or_insert_with(|| holder.row.id.clone());
        self.values.resource_tags.clone_from(&holder.row.tags);
        self.values.is_about_other_user |= kind == User && self.caller.principal().user_name() != Some(&holder.name);
        if self.values.boundary.is_none() {
            self.values.boundary = self.boundary_arn(&holder).await?;
        }
        self.require(&self.store.arn_of(&holder)).map(|()| holder)
    }

    /// Like `holder`, but a call without `UserName` means the caller. Returns `None` for the account itself.
    pub(super) async fn user_or_caller(&mut self) -> Result<Option<Holder>, AdminError> {
        match (self.parameters.get("UserName"), self.caller.principal()) {
            (Some(name), _) => self.holder_named(User, name).await.map(Some),
            (None, Principal::User { name, user_id, .. }) => {
                // This gateway may not know yet that the caller's name has gone to another user.
                let user = self.holder_named(User, name).await?;
                if user.row.id == *user_id { Ok(Some(user)) } else { Err(AdminError::Changed(user.entity())) }
            }
            (None, Principal::Account { .. }) => self.require(&self.store.arn("root")).map(|()| None),
            (None, _) => {
                Err(AdminError::Invalid("Must specify userName when calling with non-User credentials".to_owned()))
            }
        }
    }

    async fn in_any_case(&self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        // Only a user or group from MinIO has a name against the rules of IAM.
        if let Err(error) = kind.check_name(name) {
            let found = if name.contains(char::is_control) { None } else { self.store.find_holder(kind, name).await? };
            return found.ok_or(error);
        }
        self.store.holder(kind, self.store.spelling(kind.word(), name).await?.as_deref().unwrap_or(name)).await
    }

    async fn boundary_arn(&self, holder: &Holder) -> Result<Option<String>, AdminError> {
        if holder.row.boundary.is_empty() {
            return Ok(None);
        }
        Ok(Some(self.store.arn_of_policy(&self.store.policy(&holder.row.boundary).await?)))
    }

    pub(super) async fn create_holder(&mut self, kind: HolderKind) -> Outcome {
        let name = self.parameters.required(words(kind).name)?;
        let path = UserPath::parse(self.parameters.get("Path").unwrap_or("/"))?;
        let arn = self.store.arn(&format!("{}{path}{name}", kind.word()));
        if kind == Group {
            self.require(&arn)?;
        } else {
            self.values.boundary = self.parameters.get("PermissionsBoundary").map(str::to_owned);
            self.require_creation(&arn, if kind == User { Action::TagUser } else { Action::TagRole })?;
        }
        let mut holder = self.store.create(kind, name, &path).await?;
        holder.row.tags.clone_from(&self.values.tags);
        if let Some(arn) = &self.values.boundary {
            holder.row.boundary = self.store.policy_at(arn).await?.name;
        }
        if kind == User {
            self.store.require_room(kind.word(), USERS_MAX).await?;
        } else if kind == Role {
            self.store.set_trust(&mut holder, self.parameters.required("AssumeRolePolicyDocument")?).await?;
            self.read_role_settings(&mut holder)?;
        }
        self.store.put(&holder);
        self.write_holder(&holder).await
    }

    pub(super) async fn get_holder(&mut self, kind: HolderKind) -> Outcome {
        let holder = self.holder(kind).await?;
        self.write_holder(&holder).await
    }

    pub(super) async fn get_user(&mut self) -> Outcome {
        if let Some(user) = self.user_or_caller().await? {
            return self.write_holder(&user).await;
        }
        let account = &self.store.account.row;
        self.xml.open("User").value("UserId", account.account).text("Arn", &self.store.arn("root"));
        self.xml.value("CreateDate", account.created).close();
        Ok(())
    }

    pub(super) async fn get_group(&mut self) -> Outcome {
        let group = self.holder(Group).await?;
        self.write_holder(&group).await?;
        self.write_holders(User, Some(&group)).await
    }

    pub(super) async fn list_holders(&mut self, kind: HolderKind) -> Outcome {
        self.require(&self.store.arn(&[kind.word(), self.parameters.get("PathPrefix").unwrap_or("/")].concat()))?;
        self.write_holders(kind, None).await
    }

    pub(super) async fn rename(&mut self, kind: HolderKind) -> Outcome {
        let mut holder = self.holder(kind).await?;
        if let Some(path) = self.parameters.get("NewPath") {
            holder.row.path = UserPath::parse(path)?.into();
        }
        let name = self.parameters.get(&format!("New{}", words(kind).name)).unwrap_or(&holder.name).to_owned();
        self.require(&self.store.arn_of(&Holder { name: name.clone(), ..holder.clone() }))?;
        self.store.rename(holder, &name).await
    }

    pub(super) async fn update_role(&mut self) -> Outcome {
        let mut role = self.holder(Role).await?;
        self.read_role_settings(&mut role)?;
        self.store.put(&role);
        if self.action == Action::UpdateRoleDescription { self.write_holder(&role).await } else { Ok(()) }
    }

    fn read_role_settings(&self, role: &mut Holder) -> Outcome {
        if let Some(text) = self.parameters.get("Description") {
            role.row.role.description = check_description(text)?;
        }
        match self.parameters.number("MaxSessionDuration", ROLE_SESSION_SECONDS)? {
            Some(seconds) if self.action != Action::UpdateRoleDescription => role.set_session_seconds(seconds),
            _ => Ok(()),
        }
    }

    pub(super) async fn update_trust(&mut self) -> Outcome {
        let mut role = self.holder(Role).await?;
        self.store.set_trust(&mut role, self.parameters.required("PolicyDocument")?).await?;
        self.store.put(&role);
        Ok(())
    }

    pub(super) async fn delete_holder(&mut self, kind: HolderKind) -> Outcome {
        let holder = self.holder(kind).await?;
        let rest = match &holder.row {
            row if !row.policies.is_empty() => "attached policies: detach them first",
            row if !row.inline.is_empty() => "inline policies: delete them first",
            row if !row.groups.is_empty() => "groups: remove the user from them first",
            _ => return self.store.delete(&holder).await,
        };
        Err(AdminError::InUse { entity: holder.entity(), rest })
    }

    pub(super) async fn add_member(&mut self) -> Outcome {
        let group = self.holder(Group).await?;
        let mut user = self.in_any_case(User, self.parameters.required("UserName")?).await?;
        user.join(&group).map(|()| self.store.put(&user))
    }

    pub(super) async fn remove_member(&mut self) -> Outcome {
        let group = self.holder(Group).await?;
        let mut user = self.in_any_case(User, self.parameters.required("UserName")?).await?;
        user.leave(&group);
        self.store.put(&user);
        Ok(())
    }

    pub(super) async fn list_groups_of_user(&mut self) -> Outcome {
        let (user, mut page) = (self.holder(User).await?, Page::of(self.parameters)?);
        self.xml.open("Groups");
        for name in self.store.groups_of(&user).await? {
            if let Some(group) = self.store.find_holder(Group, &name).await?
                && page.takes(&name, &self.xml)
            {
                self.open_holder("member", &group).await?;
                self.xml.close();
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    async fn write_holders(&mut self, kind: HolderKind, group: Option<&Holder>) -> Outcome {
        let mut page = Page::of(self.parameters)?;
        // IAM sorts without regard to case. The catalog does not, so each page reads all holders.
        let (mut holders, mut first) = (kind.after(""), BTreeMap::new());
        while let Some(holder) = holders.next(self.store).await? {
            let position = format!("{} {}", holder.name.to_lowercase(), holder.name);
            if position > page.after && group.is_none_or(|group| holder.is_in(group)) && page.covers(holder.path()) {
                first.insert(position, holder);
            }
            // One holder beyond the page shows that the list goes on.
            if first.len() as u64 > page.room + 1 {
                first.pop_last();
            }
        }
        self.xml.open(words(kind).many);
        for (position, holder) in first {
            if page.takes(&position, &self.xml) {
                self.open_holder("member", &holder).await?;
                self.xml.close();
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    async fn write_holder(&mut self, holder: &Holder) -> Outcome {
        self.open_holder(words(holder.kind).one, holder).await?;
        self.write_boundary_and_tags(holder).await?;
        self.xml.close();
        Ok(())
    }

    /// Opens `element`, and writes what lists show of a holder.
    pub(super) async fn open_holder(&mut self, element: &'static str, holder: &Holder) -> Outcome {
        let (words, row) = (words(holder.kind), &holder.row);
        self.xml.open(element).text("Path", holder.path()).text(words.name, &holder.name).text(words.id, &row.id);
        self.xml.text("Arn", &self.store.arn_of(holder)).value("CreateDate", row.created);
        if holder.kind == Role {
            let trust = self.principals.show(Some(self.store), &holder.kept_trust()?).await?;
            self.write_document("AssumeRolePolicyDocument", &trust);
            self.xml.value("MaxSessionDuration", row.role.session_seconds_max);
            self.xml.optional("Description", Some(row.role.description.as_str()).filter(|text| !text.is_empty()));
        }
        Ok(())
    }

    pub(super) async fn write_boundary_and_tags(&mut self, holder: &Holder) -> Outcome {
        if let Some(arn) = self.boundary_arn(holder).await? {
            self.xml.open("PermissionsBoundary").text("PermissionsBoundaryType", "Policy");
            self.xml.text("PermissionsBoundaryArn", &arn).close();
        }
        if !holder.row.tags.is_empty() {
            self.write_tags(&holder.row.tags);
        }
        Ok(())
    }
}
