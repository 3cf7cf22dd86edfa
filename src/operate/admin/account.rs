//! Operations on accounts.

use cairn_catalog::command::{self, PutAccount, VersionCheck};
use cairn_catalog::format::OSS_SIGNATURES_FORMAT;
use cairn_catalog::query::{self, NamedAccount};
use cairn_catalog::rows::{AccountRow, AccountState, AliasKind};
use cairn_iam::store::{KeyTerms, Transaction};
use cairn_model::admin::{
    AccountName, AccountReference, AdminError, Administrator, Done, Email, EnabledState, Entity, LISTED_MAX,
    NamespaceName, Perform,
};
use cairn_model::failover::{note_deletion, require_format_of_copy};
use cairn_model::{DefaultCompartments, set_account_block, set_default_compartments, unfinished_upgrade};
use cairn_runtime::boxed;
use cairn_s3::configuration::Compartment;
use cairn_types::s3::PublicAccessBlock;
use cairn_types::{AccountId, CanonicalId};
use serde::{Deserialize, Serialize};

use super::key::{ShownSecret, add_key};

/// Maximum number of attempts to pick an unused 12-digit id at random. Even with a million accounts, only about one
/// attempt in a million picks an id that is taken.
const NUMBER_DRAWS_MAX: usize = 8;

/// Creates an account and its first access key. If the account is created but the access key is not, the account stays
/// without a key. Then [`CreateKey`](super::key::CreateKey) can create one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateAccount {
    pub name: AccountName,
    pub email: Email,
    /// The account's own namespace for bucket names. `None` means the shared namespace.
    pub namespace: Option<NamespaceName>,
}

/// A new account with its first access key.
#[derive(Serialize, Deserialize)]
pub struct AccountCreated {
    /// The 12-digit id, as in ARNs.
    pub account_id: String,
    /// The canonical id, as in ACLs.
    pub canonical_id: String,
    pub display_name: String,
    pub email: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    pub access_key: String,
    /// The secret of the access key. No later answer shows it again.
    pub secret_key: ShownSecret,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListAccounts {
    /// The list begins after this account name. Empty for the first page.
    pub after: String,
}

#[derive(Serialize, Deserialize)]
pub struct AccountList {
    pub accounts: Vec<AccountInfo>,
    pub more: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowAccount {
    pub account: AccountReference,
}

/// Enables or disables an account. While it is disabled, its access keys and those of its users are refused,
/// and its buckets answer nobody.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetAccountState {
    pub account: AccountReference,
    pub state: EnabledState,
}

/// Chooses the compartment of an account's new buckets. Existing buckets stay where they are.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetDefaultCompartment {
    pub account: AccountReference,
    /// A path such as `/finance/eu`, or `/`.
    pub compartment: String,
    /// Whether this is the default of Swift's API, instead of that of S3 and OSS. Absent means false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub swift: bool,
}

/// Says in which dialects an account signs with OSS's V1 and S3's version 2, which look alike.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSignatures {
    pub account: AccountReference,
    /// True refuses S3's version 2, and lifts the limits that keep it apart from V1. Version 4 works in both cases.
    pub oss_only: bool,
}

/// Replaces or removes the public access block that applies to all buckets of an account.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetPublicAccessBlock {
    pub account: AccountReference,
    /// Absent removes the block.
    pub block: Option<BlockSwitches>,
}

/// The four switches of a public access block.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
pub struct BlockSwitches {
    /// Refuses requests that set a public ACL.
    pub block_public_acls: bool,
    /// Ignores the public grants of ACLs.
    pub ignore_public_acls: bool,
    /// Refuses requests that set a public policy.
    pub block_public_policy: bool,
    /// Lets a public policy grant nothing outside the account.
    pub restrict_public_buckets: bool,
}

impl From<BlockSwitches> for PublicAccessBlock {
    fn from(block: BlockSwitches) -> Self {
        let BlockSwitches { block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets } =
            block;
        Self { block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets }
    }
}

/// Deletes an account together with its own access keys and policies. The account must have no users and no buckets.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteAccount {
    pub account: AccountReference,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct AccountInfo {
    pub account_id: String,
    pub canonical_id: String,
    pub display_name: String,
    pub email: String,
    pub namespace: Option<String>,
    /// The compartment of new buckets. Absent means `/`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_compartment: Option<String>,
    /// The compartment of the buckets that Swift's API creates. Absent means `/`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub swift_compartment: Option<String>,
    /// Applies to all buckets of the account, in addition to their own blocks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_access_block: Option<BlockSwitches>,
    /// Whether the account signs with OSS's V1, and never with S3's version 2. Absent means false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub oss_only: bool,
    pub state: EnabledState,
    /// Whether the account may administer the cluster.
    pub administrator: bool,
    /// The time of creation, in ISO 8601.
    pub created: String,
}

impl AccountInfo {
    fn of(found: NamedAccount) -> Self {
        let NamedAccount { id, row, .. } = found;
        Self {
            account_id: row.account.to_string(),
            canonical_id: id.digits,
            display_name: row.name,
            email: row.email,
            namespace: (!row.namespace.is_empty()).then_some(row.namespace),
            default_compartment: row.default_compartment,
            swift_compartment: row.swift_compartment,
            public_access_block: row.public_access_block.map(|block| BlockSwitches {
                block_public_acls: block.block_public_acls,
                ignore_public_acls: block.ignore_public_acls,
                block_public_policy: block.block_public_policy,
                restrict_public_buckets: block.restrict_public_buckets,
            }),
            oss_only: row.is_oss_only,
            state: match row.state {
                AccountState::Active => EnabledState::Active,
                AccountState::Disabled => EnabledState::Disabled,
            },
            administrator: row.administrator,
            created: row.created.to_string(),
        }
    }
}

impl Perform for CreateAccount {
    type Answer = AccountCreated;

    fn about(&self) -> String {
        Entity::Account(self.name.to_string()).to_string()
    }

    fn created_key(answer: &AccountCreated) -> Option<&str> {
        Some(&answer.access_key)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountCreated, AdminError> {
        if let Some(end) = by.key_expires {
            return Err(AdminError::Denied(format!(
                "your access key expires at {end}, and the first key of an account does not: use a key without an expiry"
            )));
        }
        let context = by.model.context();
        let id = CanonicalId { digits: hex::encode(context.entropy.bytes::<32>()) };
        let row = AccountRow {
            name: self.name.to_string(),
            email: self.email.to_string(),
            namespace: self.namespace.as_ref().map(ToString::to_string).unwrap_or_default(),
            created: context.clock.wall(),
            ..AccountRow::default()
        };
        let row = put_new(by, &id, row, &self.name).await?;
        let mut store = Transaction::of(&by.model, &id.digits).await?;
        let pair = add_key(&mut store, "", &KeyTerms::default()).await?;
        Ok(AccountCreated {
            account_id: row.account.to_string(),
            canonical_id: id.digits,
            display_name: row.name,
            email: row.email,
            namespace: self.namespace.map(String::from),
            access_key: pair.access_key,
            secret_key: ShownSecret::new(pair.secret),
        })
    }
}

/// Stores a new account with a free 12-digit id.
async fn put_new(
    by: &Administrator,
    id: &CanonicalId,
    mut row: AccountRow,
    name: &AccountName,
) -> Result<AccountRow, AdminError> {
    let entity = Entity::Account(name.to_string());
    for _ in 0..NUMBER_DRAWS_MAX {
        // Twelve digits that do not begin with 0, as in AWS.
        row.account = AccountId { number: 100_000_000_000 + by.model.context().entropy.below(900_000_000_000) };
        let put = PutAccount { id: id.clone(), check: VersionCheck::Absent, row: row.clone(), ..PutAccount::default() };
        match by.submit(put).await.map_err(|error| AdminError::of(error, entity.clone())) {
            Ok(_) => return Ok(row),
            Err(AdminError::Taken(AliasKind::Number)) => {}
            Err(error) => return Err(error),
        }
    }
    Err(AdminError::Taken(AliasKind::Number))
}

impl Perform for ListAccounts {
    type Answer = AccountList;

    fn about(&self) -> String {
        "accounts".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountList, AdminError> {
        let list = query::ListAccounts { after: self.after, max: LISTED_MAX, ..query::ListAccounts::default() };
        let page = by.ask(list).await.map_err(AdminError::Catalog)?;
        Ok(AccountList { accounts: page.entries.into_iter().map(AccountInfo::of).collect(), more: page.more })
    }
}

impl Perform for ShowAccount {
    type Answer = AccountInfo;

    fn about(&self) -> String {
        Entity::Account(self.account.to_string()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountInfo, AdminError> {
        by.account(Some(&self.account)).await.map(AccountInfo::of)
    }
}

impl Perform for SetAccountState {
    type Answer = AccountInfo;

    fn about(&self) -> String {
        format!("{}: {}", Entity::Account(self.account.to_string()), self.state.word())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountInfo, AdminError> {
        let mut found = by.account_to_change(Some(&self.account)).await?;
        if found.row.administrator && self.state == EnabledState::Disabled {
            return Err(AdminError::Protected("the administrator's account cannot be disabled"));
        }
        found.row.state = match self.state {
            EnabledState::Active => AccountState::Active,
            EnabledState::Disabled => AccountState::Disabled,
        };
        replace(by, found, &self.account).await
    }
}

impl Perform for SetDefaultCompartment {
    type Answer = AccountInfo;

    fn about(&self) -> String {
        let purpose = if self.swift { " for Swift" } else { "" };
        format!("{}: compartment {:?}{purpose}", Entity::Account(self.account.to_string()), self.compartment)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountInfo, AdminError> {
        let compartment = Compartment::from_path(&self.compartment);
        let compartment = compartment.map_err(|error| AdminError::Invalid(error.message.to_string()))?;
        let defaults = if self.swift {
            DefaultCompartments { s3: None, swift: Some(compartment) }
        } else {
            DefaultCompartments { s3: Some(compartment), swift: None }
        };
        let found = by.account_to_change(Some(&self.account)).await?;
        set_default_compartments(&by.model, &found.id, defaults).await.map(AccountInfo::of)
    }
}

impl Perform for SetSignatures {
    type Answer = AccountInfo;

    fn about(&self) -> String {
        let word = if self.oss_only { "oss-only" } else { "both" };
        format!("{}: signatures {word}", Entity::Account(self.account.to_string()))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountInfo, AdminError> {
        let mut found = by.account_to_change(Some(&self.account)).await?;
        if self.oss_only {
            // A gateway of an earlier release would still accept S3's version 2.
            if let Some(advice) = unfinished_upgrade(&by.model, OSS_SIGNATURES_FORMAT).await? {
                return Err(AdminError::NeedsUpgrade(format!("oss-only needs a finished upgrade. {advice}")));
            }
            require_format_of_copy(&by.model, &found.id, OSS_SIGNATURES_FORMAT).await?;
        }
        found.row.is_oss_only = self.oss_only;
        let id = found.id.clone();
        let changed = replace(by, found, &self.account).await;
        by.model.identities().note_change(&id);
        changed
    }
}

impl Perform for SetPublicAccessBlock {
    type Answer = AccountInfo;

    fn about(&self) -> String {
        let names = self.block.map(PublicAccessBlock::from).unwrap_or_default().names();
        format!("{}: public access block {names:?}", Entity::Account(self.account.to_string()))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountInfo, AdminError> {
        let found = by.account(Some(&self.account)).await?;
        set_account_block(&by.model, &found.id, self.block.map(PublicAccessBlock::from)).await.map(AccountInfo::of)
    }
}

/// Stores a changed account, unless somebody else has changed it since it was read.
async fn replace(
    by: &Administrator,
    changed: NamedAccount,
    name: &AccountReference,
) -> Result<AccountInfo, AdminError> {
    let check = VersionCheck::Is(changed.row.version);
    let put = PutAccount { id: changed.id.clone(), check, row: changed.row.clone(), ..PutAccount::default() };
    by.submit(put).await.map_err(|error| AdminError::of(error, Entity::Account(name.to_string())))?;
    Ok(AccountInfo::of(changed))
}

impl Perform for DeleteAccount {
    type Answer = Done;

    fn about(&self) -> String {
        Entity::Account(self.account.to_string()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let found = by.account_to_change(Some(&self.account)).await?;
        if found.row.administrator {
            return Err(AdminError::Protected("the administrator's account cannot be deleted"));
        }
        let entity = Entity::Account(self.account.to_string());
        // First record the account's ids as deleted. A linked region can copy its accounts to this cluster, and must
        // not be able to create one with these ids.
        note_deletion(&by.model, &found.id, found.row.account).await.map_err(AdminError::Catalog)?;
        let delete = command::DeleteAccount { id: found.id, ..command::DeleteAccount::default() };
        let deleted = by.submit(delete).await;
        deleted.map_err(|error| AdminError::of_removal(error, entity, "users or buckets: delete them first"))?;
        Ok(Done {})
    }
}
