//! Operations on identity policies. An identity policy is a named document that belongs to an account and can be
//! attached to the account's users, groups and roles.

use cairn_catalog::query::ListIdentityDocuments;
use cairn_catalog::rows::{IdentityDocumentRow, POLICY_KIND};
use cairn_iam::store::{HolderKind, Transaction};
use cairn_iam::transact;
use cairn_model::admin::{
    AccountReference, AdminError, Administrator, Done, Entity, GroupName, LISTED_MAX, Perform, PolicyName, RoleName,
    UserName,
};
use cairn_model::refusal_by_format;
use cairn_policy::IdentityPolicy;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::identities::{to_change, to_read};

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

/// Deletes a policy, which no user, group or role may have.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeletePolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
}

/// Attaches a policy of the account, a built-in one such as `AmazonS3FullAccess`, or one of MinIO's five.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttachPolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
    /// Exactly one of `user`, `group` and `role` must be given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<UserName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<RoleName>,
}

/// Detaches a policy from a user, group or role.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DetachPolicy {
    pub account: Option<AccountReference>,
    pub name: PolicyName,
    /// Exactly one of `user`, `group` and `role` must be given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<UserName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<RoleName>,
}

impl PolicyLine {
    fn of(policy_name: String, row: &IdentityDocumentRow) -> Self {
        Self { policy_name, version: row.version, created: row.created.to_string() }
    }
}

fn entity(name: &PolicyName) -> Entity {
    Entity::Policy(name.to_string())
}

async fn find(store: &Transaction, name: &PolicyName) -> Result<IdentityDocumentRow, AdminError> {
    store.row(POLICY_KIND, name.as_str()).await?.ok_or_else(|| AdminError::NotFound(entity(name)))
}

/// Returns the kind and the name of the one holder in a request.
pub fn named_holder<'a>(
    user: Option<&'a UserName>,
    group: Option<&'a GroupName>,
    role: Option<&'a RoleName>,
) -> Result<(HolderKind, &'a str), AdminError> {
    match (user, group, role) {
        (Some(user), None, None) => Ok((HolderKind::User, user.as_str())),
        (None, Some(group), None) => Ok((HolderKind::Group, group.as_str())),
        (None, None, Some(role)) => Ok((HolderKind::Role, role.as_str())),
        _ => Err(AdminError::Malformed(serde::de::Error::custom("it needs one of `user`, `group` and `role`"))),
    }
}

impl Perform for CreatePolicy {
    type Answer = PolicyLine;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<PolicyLine, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        IdentityPolicy::parse(self.document.as_bytes()).map_err(AdminError::BadPolicy)?;
        if let Some(error) = refusal_by_format(&by.model, self.document.as_bytes()).await? {
            return Err(AdminError::BadPolicy(error));
        }
        transact!(store, {
            if !self.replace {
                store.claim_policy_name(&self.name).await?;
            }
            store.set_policy_text(&self.name, &self.document).await?;
        });
        Ok(PolicyLine::of(self.name.to_string(), &find(&store, &self.name).await?))
    }
}

impl Perform for ListPolicies {
    type Answer = PolicyList;

    fn about(&self) -> String {
        Entity::Policy("*".to_owned()).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<PolicyList, AdminError> {
        let account = by.account(self.account.as_ref()).await?.id;
        let list = ListIdentityDocuments {
            account,
            kind: POLICY_KIND.to_owned(),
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

impl Perform for ShowPolicy {
    type Answer = PolicyInfo;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<PolicyInfo, AdminError> {
        let row = find(&to_read(by, self.account.as_ref()).await?, &self.name).await?;
        Ok(PolicyInfo {
            policy_name: self.name.to_string(),
            version: row.version,
            created: row.created.to_string(),
            document: String::from_utf8_lossy(&row.document).into_owned(),
        })
    }
}

impl Perform for DeletePolicy {
    type Answer = Done;

    fn about(&self) -> String {
        entity(&self.name).of(self.account.as_ref())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, store.delete_policy(&store.policy(self.name.as_str()).await?).await?);
        Ok(Done {})
    }
}

impl Perform for AttachPolicy {
    type Answer = Done;

    fn about(&self) -> String {
        let holder = named_holder(self.user.as_ref(), self.group.as_ref(), self.role.as_ref());
        let holder = holder.map(|(kind, name)| kind.entity(name).of(self.account.as_ref()));
        format!("{}, {}", entity(&self.name), holder.unwrap_or_default())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (kind, name) = named_holder(self.user.as_ref(), self.group.as_ref(), self.role.as_ref())?;
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, {
            let policy = store.policy_to_attach(self.name.as_str()).await?;
            let mut holder = store.holder(kind, name).await?;
            holder.attach(&policy)?;
            store.put(&holder);
        });
        Ok(Done {})
    }
}

impl Perform for DetachPolicy {
    type Answer = Done;

    fn about(&self) -> String {
        let holder = named_holder(self.user.as_ref(), self.group.as_ref(), self.role.as_ref());
        let holder = holder.map(|(kind, name)| kind.entity(name).of(self.account.as_ref()));
        format!("{}, {}", entity(&self.name), holder.unwrap_or_default())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (kind, name) = named_holder(self.user.as_ref(), self.group.as_ref(), self.role.as_ref())?;
        let mut store = to_change(by, self.account.as_ref()).await?;
        transact!(store, {
            let mut holder = store.holder(kind, name).await?;
            holder.detach_by_short_name(self.name.as_str())?;
            store.put(&holder);
        });
        Ok(Done {})
    }
}
