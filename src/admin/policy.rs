//! Operations on identity policies. An identity policy is a named document that belongs to an account and can be
//! attached to the account's users.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::{PutIdentityDocument, PutUser, VersionCheck};
use cairn_catalog::query::{FindIdentityDocument, ListAccountUsers, ListIdentityDocuments};
use cairn_catalog::rows::{IdentityDocumentRow, UserRow};
use cairn_model::admin::{
    AccountReference, AdminError, Administrator, Done, Entity, LISTED_MAX, Perform, PolicyName, UserName,
};
use cairn_model::limits::POLICIES_PER_USER_MAX;
use cairn_model::refusal_by_format;
use cairn_policy::IdentityPolicy;
use cairn_types::CanonicalId;
use serde::{Deserialize, Serialize};

/// The `kind` under which policies are stored. The root shard keeps several kinds of named documents for an account,
/// and calls them *identity documents*.
const KIND: &str = "policy";

/// Creates or replaces a policy. For the users that have the policy attached, a change takes effect within 5 seconds.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreatePolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
    /// The policy as JSON text.
    pub document: String,
    /// Whether to replace an existing policy of the same name.
    pub replace: bool,
}

/// Lists policies without their documents.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListPolicies {
    pub account: Option<AccountReference>,
    /// The list begins after this policy name. Empty for the first page.
    pub after: String,
}

#[derive(Serialize, Deserialize)]
pub struct PolicyList {
    pub policies: Vec<PolicyLine>,
    pub more: bool,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct PolicyLine {
    pub policy_name: String,
    /// The policy's version: 1 for a new policy, and higher after each replacement.
    pub version: u64,
    /// The time of creation, in ISO 8601.
    pub created: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowPolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct PolicyInfo {
    pub policy_name: String,
    /// The policy's version: 1 for a new policy, and higher after each replacement.
    pub version: u64,
    /// The time of creation, in ISO 8601.
    pub created: String,
    /// The policy as JSON text, exactly as it was submitted.
    pub document: String,
}

/// Deletes a policy, which must not be attached to any user.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeletePolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
}

/// Attaches a policy to a user of the same account.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttachPolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
    pub user: UserName,
}

/// Detaches a policy from a user.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DetachPolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
    pub user: UserName,
}

impl PolicyLine {
    fn of(policy_name: String, row: &IdentityDocumentRow) -> Self {
        Self { policy_name, version: row.version, created: row.created.to_string() }
    }
}

fn entity(name: &PolicyName) -> Entity {
    Entity::Policy(name.to_string())
}

async fn find(by: &Administrator, account: CanonicalId, name: &PolicyName) -> Result<IdentityDocumentRow, AdminError> {
    let find = FindIdentityDocument {
        account,
        kind: KIND.to_owned(),
        name: name.to_string(),
        ..FindIdentityDocument::default()
    };
    let row = by.ask(find).await.map_err(|error| AdminError::of(error, entity(name)))?;
    Ok(*row)
}

#[async_trait]
impl Perform for CreatePolicy {
    type Answer = PolicyLine;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<PolicyLine, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?.id;
        IdentityPolicy::parse(self.document.as_bytes()).map_err(AdminError::BadPolicy)?;
        if let Some(error) = refusal_by_format(&by.model, self.document.as_bytes()).await? {
            return Err(AdminError::BadPolicy(error));
        }
        let put = PutIdentityDocument {
            account: account.clone(),
            kind: KIND.to_owned(),
            name: self.name.to_string(),
            check: if self.replace { VersionCheck::Any } else { VersionCheck::Absent },
            document: Some(Bytes::from(self.document)),
            ..PutIdentityDocument::default()
        };
        let done = by.submit(put).await;
        done.map_err(|error| AdminError::of_new(error, entity(&self.name)))?;
        let row = find(by, account, &self.name).await?;
        Ok(PolicyLine::of(self.name.to_string(), &row))
    }
}

#[async_trait]
impl Perform for ListPolicies {
    type Answer = PolicyList;

    fn about(&self) -> String {
        Entity::Policy("*".to_owned()).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<PolicyList, AdminError> {
        let account = by.account(self.account.as_ref()).await?.id;
        let list = ListIdentityDocuments {
            account,
            kind: KIND.to_owned(),
            after: self.after,
            max: LISTED_MAX,
            ..ListIdentityDocuments::default()
        };
        let page = by.ask(list).await.map_err(AdminError::Catalog)?;
        Ok(PolicyList {
            policies: page.entries.into_iter().map(|(name, row)| PolicyLine::of(name, &row)).collect(),
            more: page.more,
        })
    }
}

#[async_trait]
impl Perform for ShowPolicy {
    type Answer = PolicyInfo;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<PolicyInfo, AdminError> {
        let account = by.account(self.account.as_ref()).await?.id;
        let row = find(by, account, &self.name).await?;
        Ok(PolicyInfo {
            policy_name: self.name.to_string(),
            version: row.version,
            created: row.created.to_string(),
            document: String::from_utf8_lossy(&row.document).into_owned(),
        })
    }
}

#[async_trait]
impl Perform for DeletePolicy {
    type Answer = Done;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?.id;
        let row = find(by, account.clone(), &self.name).await?;
        // An `AttachPolicy` can run between this check and the deletion. The user then refers to a missing policy,
        // which grants nothing.
        if is_attached(by, &account, self.name.as_str()).await? {
            return Err(AdminError::InUse { entity: entity(&self.name), rest: "users: detach it from them first" });
        }
        let put = PutIdentityDocument {
            account,
            kind: KIND.to_owned(),
            name: self.name.to_string(),
            check: VersionCheck::Is(row.version),
            document: None,
            ..PutIdentityDocument::default()
        };
        let done = by.submit(put).await;
        done.map_err(|error| AdminError::of(error, entity(&self.name)))?;
        Ok(Done {})
    }
}

/// Returns whether the policy is attached to any user of the account.
async fn is_attached(by: &Administrator, account: &CanonicalId, name: &str) -> Result<bool, AdminError> {
    let mut after = String::new();
    loop {
        let list = ListIdentityDocuments {
            account: account.clone(),
            after,
            max: LISTED_MAX,
            ..ListIdentityDocuments::default()
        };
        let page = by.ask(ListAccountUsers(list)).await.map_err(AdminError::Catalog)?;
        if page.entries.iter().any(|user| has(&user.row, name)) {
            return Ok(true);
        }
        match page.entries.into_iter().next_back().filter(|_| page.more) {
            Some(last) => after = last.name,
            None => return Ok(false),
        }
    }
}

fn has(user: &UserRow, policy: &str) -> bool {
    user.policies.iter().any(|attached| attached == policy)
}

#[async_trait]
impl Perform for AttachPolicy {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{}, {}", entity(&self.name), Entity::User(self.user.to_string()).of(self.account.as_ref()))
    }

    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?.id;
        find(by, account.clone(), &self.name).await?;
        let mut row = by.user(&account, &self.user).await?;
        if has(&row, self.name.as_str()) {
            return Ok(Done {});
        }
        if row.policies.len() >= POLICIES_PER_USER_MAX {
            return Err(AdminError::TooManyPolicies(POLICIES_PER_USER_MAX));
        }
        row.policies.push(self.name.to_string());
        change_user(by, account, &self.user, row).await
    }
}

#[async_trait]
impl Perform for DetachPolicy {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{}, {}", entity(&self.name), Entity::User(self.user.to_string()).of(self.account.as_ref()))
    }

    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let account = by.account_to_change(self.account.as_ref()).await?.id;
        let mut row = by.user(&account, &self.user).await?;
        if !has(&row, self.name.as_str()) {
            return Err(AdminError::NotFound(entity(&self.name)));
        }
        row.policies.retain(|attached| attached != self.name.as_str());
        change_user(by, account, &self.user, row).await
    }
}

/// Stores the modified user row. Fails if somebody else changed the stored row after the caller read it.
async fn change_user(
    by: &Administrator,
    account: CanonicalId,
    name: &UserName,
    row: UserRow,
) -> Result<Done, AdminError> {
    let check = VersionCheck::Is(row.version);
    let put = PutUser { account, name: name.to_string(), check, row, ..PutUser::default() };
    let done = by.submit(put).await;
    done.map_err(|error| AdminError::of(error, Entity::User(name.to_string())))?;
    Ok(Done {})
}
