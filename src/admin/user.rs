//! Operations on users.

use async_trait::async_trait;
use cairn_catalog::command::{self, PutUser, VersionCheck};
use cairn_catalog::query::{ListAccountUsers, ListIdentityDocuments, NamedAccount};
use cairn_catalog::rows::UserRow;
use cairn_model::admin::{
    AccountReference, AdminError, Administrator, Done, Entity, LISTED_MAX, Perform, UserName, UserPath,
};
use cairn_model::identity::draw;
use cairn_policy::Principal;
use serde::{Deserialize, Serialize};

/// The prefix of the unique ids of users, as in IAM.
const ID_PREFIX: &str = "AIDA";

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
}

impl UserInfo {
    fn of(account: &NamedAccount, name: String, row: UserRow) -> Self {
        let principal = Principal::User {
            id: account.id.clone(),
            account: account.row.account,
            path: row.path.clone(),
            name: name.clone(),
            user_id: row.user_id.clone(),
        };
        Self {
            account_id: account.row.account.to_string(),
            user_name: name,
            user_id: row.user_id,
            path: row.path,
            arn: principal.arn().expect("a user has an ARN"),
            policies: row.policies,
            created: row.created.to_string(),
        }
    }
}

#[async_trait]
impl Perform for CreateUser {
    type Answer = UserInfo;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<UserInfo, AdminError> {
        const LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
        let account = by.account_to_change(self.account.as_ref()).await?;
        let context = by.model.context();
        let row = UserRow {
            user_id: format!("{ID_PREFIX}{}", draw(&context.entropy, LETTERS, 17)),
            path: self.path.to_string(),
            created: context.clock.wall(),
            ..UserRow::default()
        };
        let put = PutUser {
            account: account.id.clone(),
            name: self.name.to_string(),
            check: VersionCheck::Absent,
            row: row.clone(),
            ..PutUser::default()
        };
        let entity = Entity::User(self.name.to_string());
        by.submit(put).await.map_err(|error| AdminError::of_new(error, entity))?;
        Ok(UserInfo::of(&account, self.name.to_string(), row))
    }
}

#[async_trait]
impl Perform for ListUsers {
    type Answer = UserList;

    fn about(&self) -> String {
        Entity::User("*".to_owned()).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<UserList, AdminError> {
        let account = by.account(self.account.as_ref()).await?;
        let list = ListIdentityDocuments {
            account: account.id.clone(),
            after: self.after,
            max: LISTED_MAX,
            ..ListIdentityDocuments::default()
        };
        let page = by.ask(ListAccountUsers(list)).await.map_err(AdminError::Catalog)?;
        Ok(UserList {
            users: page.entries.into_iter().map(|user| UserInfo::of(&account, user.name, user.row)).collect(),
            more: page.more,
        })
    }
}

#[async_trait]
impl Perform for ShowUser {
    type Answer = UserInfo;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<UserInfo, AdminError> {
        let account = by.account(self.account.as_ref()).await?;
        let row = by.user(&account.id, &self.name).await?;
        Ok(UserInfo::of(&account, self.name.to_string(), row))
    }
}

#[async_trait]
impl Perform for DeleteUser {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::User(self.name.to_string()).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?.id;
        let entity = Entity::User(self.name.to_string());
        let delete = command::DeleteUser { account, name: self.name.to_string(), ..command::DeleteUser::default() };
        let deleted = by.submit(delete).await;
        deleted.map_err(|error| AdminError::of_removal(error, entity, "access keys: delete them first"))?;
        Ok(Done {})
    }
}
