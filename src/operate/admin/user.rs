//! Operations on users.

use cairn_catalog::query::{ListAccountUsers, ListIdentityDocuments};
use cairn_iam::store::HolderKind::User;
use cairn_iam::store::{Holder, Transaction};
use cairn_iam::transact;
use cairn_model::admin::{
    AccountReference, AdminError, Administrator, Done, Entity, LISTED_MAX, Perform, UserName, UserPath,
};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::identities::{to_change, to_read};

/// Creates a user. A new user has no access keys and no policies.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateUser {
    pub account: Option<AccountReference>,
    pub name: UserName,
    pub path: UserPath,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListUsers {
    pub account: Option<AccountReference>,
    /// The list begins after this user name. Empty for the first page.
    pub after: String,
}

#[derive(Serialize, Deserialize)]
pub struct UserList {
    pub users: Vec<UserInfo>,
    pub more: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowUser {
    pub account: Option<AccountReference>,
    pub name: UserName,
}

/// Deletes a user, who must have no access keys.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteUser {
    pub account: Option<AccountReference>,
    pub name: UserName,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct UserInfo {
    /// The 12-digit id of the user's account.
    pub account_id: String,
    pub user_name: String,
    pub user_id: String,
    pub path: String,
    /// The ARN that policies use for the user.
    pub arn: String,
    /// The names of the attached policies.
    pub policies: Vec<String>,
    /// The time of creation, in ISO 8601.
    pub created: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inline_policies: Vec<String>,
    /// The name of the permissions boundary.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub boundary: String,
    /// Whether `mc admin user disable` has stopped all keys of the user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
}

impl UserInfo {
    async fn of(store: &Transaction, user: Holder) -> Result<Self, AdminError> {
        Ok(Self {
            account_id: store.account.row.account.to_string(),
            arn: store.arn_of(&user),
            groups: store.groups_of(&user).await?,
            user_name: user.name,
            user_id: user.row.id,
            path: user.row.path,
            policies: user.row.policies,
            created: user.row.created.to_string(),
            inline_policies: user.row.inline.into_keys().collect(),
            boundary: user.row.boundary,
            disabled: user.row.is_disabled,
        })
    }
}

impl Perform for CreateUser {
    type Answer = UserInfo;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<UserInfo, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        let user = transact!(store, store.create(User, self.name.as_str(), &self.path).await?);
        UserInfo::of(&store, user).await
    }
}

impl Perform for ListUsers {
    type Answer = UserList;

    fn about(&self) -> String {
        Entity::User("*".to_owned()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<UserList, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        let list = ListIdentityDocuments {
            account: store.account.id.clone(),
            after: self.after,
            max: LISTED_MAX,
            ..ListIdentityDocuments::default()
        };
        let (page, mut users) = (by.ask(ListAccountUsers(list)).await?, Vec::new());
        for user in page.entries {
            users.push(UserInfo::of(&store, Holder { kind: User, name: user.name, row: user.row }).await?);
        }
        Ok(UserList { users, more: page.more })
    }
}

impl Perform for ShowUser {
    type Answer = UserInfo;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<UserInfo, AdminError> {
        let store = to_read(by, self.account.as_ref()).await?;
        UserInfo::of(&store, store.holder(User, self.name.as_str()).await?).await
    }
}

impl Perform for DeleteUser {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, store.delete(&store.holder(User, self.name.as_str()).await?).await?);
        Ok(Done {})
    }
}
