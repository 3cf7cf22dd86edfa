//! Creates, renames and deletes the holders of policies, and keeps the members of groups.

use cairn_catalog::query::FindUser;
use cairn_catalog::rows::{GROUP_KIND, GROUP_NAME_KIND, HolderRow, USER_KIND};
use cairn_model::admin::{AdminError, Entity, GroupName, IamGroupName, IamUserName, RoleName, UserName, UserPath};
use cairn_model::identity::documents::{FORMER_ROLE_KIND, LDAP_KIND, ROLE_KIND};
use cairn_model::identity::{draw_id, path_of};
use cairn_model::limits::GROUPS_PER_USER_MAX;
use cairn_policy::is_strict_id;
use cairn_runtime::boxed;
use cairn_types::record::Record;

use super::transaction::{Cursor, Transaction, decode};
use crate::limits::{GROUPS_MAX, LDAP_ENTRIES_MAX, ROLES_MAX, SESSION_SECONDS_DEFAULT};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HolderKind {
    User,
    Group,
    Role,
    /// A user or group of the LDAP directory.
    Ldap,
}

impl HolderKind {
    /// Returns the kind in the catalog, which is also the word in ARNs and messages.
    pub fn word(self) -> &'static str {
        match self {
            Self::User => USER_KIND,
            Self::Group => GROUP_KIND,
            Self::Role => ROLE_KIND,
            Self::Ldap => LDAP_KIND,
        }
    }

    pub fn entity(self, name: &str) -> Entity {
        Entity::Named(if self == Self::Ldap { "LDAP entry" } else { self.word() }, name.to_owned())
    }

    /// Checks a name by the rules of IAM.
    pub(crate) fn check_name(self, name: &str) -> Result<(), AdminError> {
        Ok(match self {
            Self::User => IamUserName::parse(name).map(drop),
            Self::Group => IamGroupName::parse(name).map(drop),
            Self::Role => RoleName::parse(name).map(drop),
            Self::Ldap if name.contains(char::is_control) => {
                return Err(AdminError::Invalid("the name has control characters".to_owned()));
            }
            Self::Ldap => Ok(()),
        }?)
    }

    /// Returns the holders of this kind whose names follow `after`.
    pub fn after(self, after: &str) -> Holders {
        Holders { kind: self, cursor: Cursor::new(self.word(), after) }
    }
}

/// A copy of a user, group, role or LDAP entry. [`Transaction::put`] stores its changes.
#[derive(Clone)]
pub struct Holder {
    pub kind: HolderKind,
    pub name: String,
    pub row: HolderRow,
}

impl Holder {
    pub fn path(&self) -> &str {
        path_of(&self.row)
    }

    pub fn entity(&self) -> Entity {
        self.kind.entity(&self.name)
    }

    pub fn join(&mut self, group: &Self) -> Result<(), AdminError> {
        if !self.is_in(group) {
            if self.row.groups.len() >= GROUPS_PER_USER_MAX {
                return Err(AdminError::Limit(format!("a user is in at most {GROUPS_PER_USER_MAX} groups")));
            }
            self.row.groups.push(group.row.id.clone());
        }
        Ok(())
    }

    pub fn leave(&mut self, group: &Self) {
        self.row.groups.retain(|id| *id != group.row.id);
    }

    pub fn is_in(&self, group: &Self) -> bool {
        self.row.groups.contains(&group.row.id)
    }
}

pub struct Holders {
    kind: HolderKind,
    cursor: Cursor,
}

impl Holders {
    pub async fn next(&mut self, store: &Transaction) -> Result<Option<Holder>, AdminError> {
        let Some((name, document)) = self.cursor.next(store).await? else { return Ok(None) };
        Ok(Some(Holder { kind: self.kind, name, row: decode(document)? }))
    }
}

impl Transaction {
    pub fn arn_of(&self, holder: &Holder) -> String {
        self.arn(&[holder.kind.word(), holder.path(), &holder.name].concat())
    }

    #[boxed]
    pub async fn find_holder(&self, kind: HolderKind, name: &str) -> Result<Option<Holder>, AdminError> {
        let row = match (kind, self.change.users.get(name)) {
            (HolderKind::User, Some(pending)) => pending.clone(),
            (HolderKind::User, None) => {
                let find = FindUser { account: self.account.id.clone(), name: name.to_owned(), ..FindUser::default() };
                self.find(find).await?.map(|row| *row)
            }
            _ => self.record(kind.word(), name).await?,
        };
        Ok(row.map(|row| Holder { kind, name: name.to_owned(), row }))
    }

    pub async fn holder(&self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        self.find_holder(kind, name).await?.ok_or_else(|| AdminError::NotFound(kind.entity(name)))
    }

    /// Creates a holder without policies. A role needs [`Transaction::set_trust`] next.
    pub async fn create(&mut self, kind: HolderKind, name: &str, path: &UserPath) -> Result<Holder, AdminError> {
        kind.check_name(name)?;
        self.create_named(kind, name, path).await
    }

    /// Creates a user or group under any name that MinIO takes.
    pub(crate) async fn create_from_minio(&mut self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        if kind.check_name(name).is_err() {
            if kind == HolderKind::User { UserName::parse(name).map(drop) } else { GroupName::parse(name).map(drop) }?;
            self.require_minio_users("A name that AWS does not allow").await?;
        }
        self.create_named(kind, name, &UserPath::default()).await
    }

    #[boxed]
    async fn create_named(&mut self, kind: HolderKind, name: &str, path: &UserPath) -> Result<Holder, AdminError> {
        if self.find_holder(kind, name).await?.is_some() {
            return Err(AdminError::Exists(kind.entity(name)));
        }
        self.claim_name(kind.word(), name).await?;
        let (prefix, count_max) = match kind {
            HolderKind::User => ("AIDA", None),
            HolderKind::Group => ("AGPA", Some(GROUPS_MAX)),
            HolderKind::Role => ("AROA", Some(ROLES_MAX)),
            HolderKind::Ldap => ("LDAP", Some(LDAP_ENTRIES_MAX)),
        };
        if let Some(count_max) = count_max {
            self.require_room(kind.word(), count_max).await?;
        }
        let id = match kind {
            HolderKind::Role => self.draw_unique_id(prefix).await?,
            _ => draw_id(&self.model.context().entropy, prefix, 21),
        };
        let mut row = HolderRow { id, path: path.to_string(), created: self.now(), ..HolderRow::default() };
        if kind == HolderKind::Role {
            row.role.session_seconds_max = SESSION_SECONDS_DEFAULT;
        }
        let holder = Holder { kind, name: name.to_owned(), row };
        self.put(&holder);
        Ok(holder)
    }

    pub async fn find_or_create(&mut self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        match self.find_holder(kind, name).await? {
            Some(holder) => Ok(holder),
            None => self.create(kind, name, &UserPath::default()).await,
        }
    }

    /// Lets MinIO's `admin:` actions count for a user. Does nothing until the upgrade to format 3 is finished.
    pub(crate) async fn turn_on_admin_actions(&self, user: &mut Holder) -> Result<(), AdminError> {
        match self.require_minio_users("An `admin:` action").await {
            Err(AdminError::NeedsUpgrade(_)) => Ok(()),
            finished => finished.map(|()| user.row.has_admin_actions = true),
        }
    }

    pub fn put(&mut self, holder: &Holder) {
        self.write(holder, Some(&holder.row));
    }

    fn write(&mut self, holder: &Holder, row: Option<&HolderRow>) {
        if holder.kind == HolderKind::User {
            self.change.users.insert(holder.name.clone(), row.cloned());
        } else {
            self.set(holder.kind.word(), &holder.name, row.map(Record::encode));
        }
        if holder.kind == HolderKind::Group {
            self.set(GROUP_NAME_KIND, &holder.row.id, row.map(|_| holder.name.clone().into()));
        }
    }

    /// Stores a user or group under another name. A user keeps its keys, and a group its members.
    #[boxed]
    pub async fn rename(&mut self, holder: Holder, name: &str) -> Result<(), AdminError> {
        if name != holder.name {
            holder.kind.check_name(name)?;
            if let Some(taken) = self.spelling(holder.kind.word(), name).await?.filter(|taken| *taken != holder.name) {
                return Err(AdminError::Exists(holder.kind.entity(&taken)));
            }
            if holder.kind == HolderKind::User {
                self.move_keys(&holder, name).await?;
            }
            self.write(&holder, None);
        }
        self.put(&Holder { name: name.to_owned(), ..holder });
        Ok(())
    }

    /// Deletes a holder with its inline policies and public keys. A user must have no other keys, and a group no
    /// members.
    #[boxed]
    pub async fn delete(&mut self, holder: &Holder) -> Result<(), AdminError> {
        let keys = if holder.kind == HolderKind::User { self.keys_of(&holder.name).await? } else { Vec::new() };
        let rest = match holder.kind {
            HolderKind::User if keys.iter().any(|(_, key)| key.public_key.is_none()) => {
                "access keys: delete them first"
            }
            HolderKind::Group if !self.members(holder).await?.is_empty() => "members: remove them first",
            kind => {
                if kind == HolderKind::Role && !is_strict_id(&holder.row.id) && self.draws_strict_ids().await? {
                    self.set(FORMER_ROLE_KIND, &holder.name, Some(holder.row.id.clone().into()));
                }
                // IAM's lists lack public keys, so programs cannot delete them first.
                for (id, key) in keys {
                    self.delete_key(&id, &key).await?;
                }
                self.write(holder, None);
                return Ok(());
            }
        };
        Err(AdminError::InUse { entity: holder.entity(), rest })
    }

    /// Returns the names of a group's members. Reads all users.
    #[boxed]
    pub async fn members(&self, group: &Holder) -> Result<Vec<String>, AdminError> {
        let (mut users, mut members) = (HolderKind::User.after(""), Vec::new());
        while let Some(user) = users.next(self).await? {
            members.extend(user.is_in(group).then_some(user.name));
        }
        Ok(members)
    }

    /// Returns the sorted names of a user's groups.
    #[boxed]
    pub async fn groups_of(&self, user: &Holder) -> Result<Vec<String>, AdminError> {
        let mut names = Vec::new();
        for id in &user.row.groups {
            names.extend(self.text(GROUP_NAME_KIND, id).await?);
        }
        names.sort();
        Ok(names)
    }
}
