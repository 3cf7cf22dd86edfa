//! Operations on groups.

use cairn_iam::store::HolderKind::{Group, User};
use cairn_iam::store::{Holder, Transaction};
use cairn_iam::transact;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Done, GroupName, Perform, UserName, UserPath};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::identities::{all, to_change, to_read};
use crate::role::RoleMark;

/// A group or a role.
#[derive(Serialize, Deserialize)]
pub struct HolderLine {
    pub name: String,
    pub id: String,
    pub arn: String,
    /// The names of the attached policies. `aws/NAME` is a built-in policy.
    pub policies: Vec<String>,
    pub inline_policies: Vec<String>,
    /// The time of creation, in ISO 8601.
    pub created: String,
    /// Only a role can have a mark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<RoleMark>,
}

impl HolderLine {
    pub(crate) fn of(store: &Transaction, holder: Holder) -> Self {
        let (arn, Holder { name, row, .. }) = (store.arn_of(&holder), holder);
        Self {
            name,
            id: row.id,
            arn,
            policies: row.policies,
            inline_policies: row.inline.into_keys().collect(),
            created: row.created.to_string(),
            mark: row.role.mark.map(RoleMark::from),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub struct GroupList {
    pub groups: Vec<HolderLine>,
}

#[derive(Serialize, Deserialize)]
pub struct GroupInfo {
    #[serde(flatten)]
    pub group: HolderLine,
    pub members: Vec<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateGroup {
    pub account: Option<AccountReference>,
    pub name: GroupName,
    pub path: UserPath,
}

impl Perform for CreateGroup {
    type Answer = GroupInfo;

    fn about(&self) -> String {
        Group.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<GroupInfo, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        let group = transact!(store, store.create(Group, self.name.as_str(), &self.path).await?);
        Ok(GroupInfo { group: HolderLine::of(&store, group), members: Vec::new() })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListGroups {
    pub account: Option<AccountReference>,
}

impl Perform for ListGroups {
    type Answer = GroupList;

    fn about(&self) -> String {
        Group.entity("*").of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<GroupList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        Ok(GroupList { groups: all(&store, Group, |group| HolderLine::of(&store, group)).await? })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowGroup {
    pub account: Option<AccountReference>,
    pub name: GroupName,
}

impl Perform for ShowGroup {
    type Answer = GroupInfo;

    fn about(&self) -> String {
        Group.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<GroupInfo, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        let group = store.holder(Group, self.name.as_str()).await?;
        Ok(GroupInfo { members: store.members(&group).await?, group: HolderLine::of(&store, group) })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteGroup {
    pub account: Option<AccountReference>,
    pub name: GroupName,
}

impl Perform for DeleteGroup {
    type Answer = Done;

    fn about(&self) -> String {
        Group.entity(self.name.as_str()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, store.delete(&store.holder(Group, self.name.as_str()).await?).await?);
        Ok(Done {})
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetMembership {
    pub account: Option<AccountReference>,
    pub name: GroupName,
    pub user: UserName,
    pub is_member: bool,
}

impl Perform for SetMembership {
    type Answer = Done;

    fn about(&self) -> String {
        let verb = if self.is_member { "joins" } else { "leaves" };
        format!("user '{}' {verb} {}", self.user, Group.entity(self.name.as_str()).of(self.account.as_ref()))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, {
            let group = store.holder(Group, self.name.as_str()).await?;
            let mut user = store.holder(User, self.user.as_str()).await?;
            if self.is_member {
                user.join(&group)?;
            } else {
                user.leave(&group);
            }
            store.put(&user);
        });
        Ok(Done {})
    }
}
