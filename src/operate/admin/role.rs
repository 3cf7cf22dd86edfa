//! Operations on roles.

use cairn_catalog::rows::AdminMark;
use cairn_iam::store::HolderKind::Role;
use cairn_iam::store::{Holder, Principals, Transaction};
use cairn_iam::transact;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Done, Perform, RoleName, UserPath};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::group::HolderLine;
use crate::identities::{all, to_change, to_read};

#[derive(Serialize, Deserialize)]
pub struct RoleList {
    pub roles: Vec<HolderLine>,
}

#[derive(Serialize, Deserialize)]
pub struct RoleInfo {
    #[serde(flatten)]
    pub role: HolderLine,
    /// The trust policy as JSON text.
    pub trust: String,
    pub session_seconds_max: u64,
    /// The name of the permissions boundary, or empty.
    pub boundary: String,
}

impl RoleInfo {
    async fn of(store: &Transaction, role: Holder) -> Result<Self, AdminError> {
        Ok(Self {
            trust: Principals::new(&store.model).show(Some(store), &role.kept_trust()?).await?,
            session_seconds_max: role.row.role.session_seconds_max,
            boundary: role.row.boundary.clone(),
            role: HolderLine::of(store, role),
        })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateRole {
    pub account: Option<AccountReference>,
    pub name: RoleName,
    pub path: UserPath,
    /// The trust policy as JSON text. An existing role keeps its own if this is absent.
    pub trust: Option<String>,
    /// The longest session. A new role has 3,600 seconds by default.
    pub session_seconds_max: Option<u64>,
    /// Whether to change an existing role of this name. It keeps its path, policies and sessions.
    pub replace: bool,
}

impl Perform for CreateRole {
    type Answer = RoleInfo;

    fn about(&self) -> String {
        Role.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RoleInfo, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        let role = transact!(store, {
            let mut role = match store.find_holder(Role, self.name.as_str()).await? {
                Some(role) if self.replace => role,
                _ => store.create(Role, self.name.as_str(), &self.path).await?,
            };
            match &self.trust {
                Some(trust) => store.set_trust(&mut role, trust).await?,
                None if role.row.role.trust.is_empty() => {
                    return Err(AdminError::Invalid("a new role needs a trust policy".to_owned()));
                }
                None => {}
            }
            role.set_session_seconds(self.session_seconds_max.unwrap_or(role.row.role.session_seconds_max))?;
            store.put(&role);
            role
        });
        RoleInfo::of(&store, role).await
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListRoles {
    pub account: Option<AccountReference>,
}

impl Perform for ListRoles {
    type Answer = RoleList;

    fn about(&self) -> String {
        Role.entity("*").of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RoleList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        Ok(RoleList { roles: all(&store, Role, |role| HolderLine::of(&store, role)).await? })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowRole {
    pub account: Option<AccountReference>,
    pub name: RoleName,
}

impl Perform for ShowRole {
    type Answer = RoleInfo;

    fn about(&self) -> String {
        Role.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RoleInfo, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        RoleInfo::of(&store, store.holder(Role, self.name.as_str()).await?).await
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteRole {
    pub account: Option<AccountReference>,
    pub name: RoleName,
}

impl Perform for DeleteRole {
    type Answer = Done;

    fn about(&self) -> String {
        Role.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, store.delete(&store.holder(Role, self.name.as_str()).await?).await?);
        Ok(Done {})
    }
}

/// Ends the sessions of a role within 5 seconds. Trusted callers can begin new ones.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeRole {
    pub account: Option<AccountReference>,
    pub name: RoleName,
}

impl Perform for RevokeRole {
    type Answer = Done;

    fn about(&self) -> String {
        Role.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, {
            let mut role = store.holder(Role, self.name.as_str()).await?;
            role.row.role.revocations += 1;
            store.put(&role);
        });
        Ok(Done {})
    }
}

/// The part of the admin API and of the console that the sessions of a role may use.
#[derive(Serialize, Deserialize, Clone, Copy)]
#[serde(rename_all = "kebab-case")]
pub enum RoleMark {
    Viewer,
    Admin,
}

impl RoleMark {
    pub fn word(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Admin => "admin",
        }
    }
}

impl From<AdminMark> for RoleMark {
    fn from(mark: AdminMark) -> Self {
        match mark {
            AdminMark::Viewer => Self::Viewer,
            AdminMark::Admin => Self::Admin,
        }
    }
}

/// Marks a role of the account `root`. A first mark ends the role's sessions, which began under weaker rules.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MarkRole {
    pub account: Option<AccountReference>,
    pub name: RoleName,
    /// `null` takes the mark away.
    pub mark: Option<RoleMark>,
}

impl Perform for MarkRole {
    type Answer = RoleInfo;

    fn about(&self) -> String {
        let role = Role.entity(self.name.as_str()).of(self.account.as_ref());
        format!("{role}: {}", self.mark.map_or("none", RoleMark::word))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RoleInfo, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        if !store.account.row.administrator {
            return Err(AdminError::Refused(
                "only a role of the account root can be marked, because an account's owner decides who assumes its roles"
                    .to_owned(),
            ));
        }
        let mark = self.mark.map(|mark| match mark {
            RoleMark::Viewer => AdminMark::Viewer,
            RoleMark::Admin => AdminMark::Admin,
        });
        let role = transact!(store, {
            let mut role = store.holder(Role, self.name.as_str()).await?;
            role.row.role.revocations += u64::from(role.row.role.mark.is_none() && mark.is_some());
            role.row.role.mark = mark;
            store.put(&role);
            role
        });
        RoleInfo::of(&store, role).await
    }
}
