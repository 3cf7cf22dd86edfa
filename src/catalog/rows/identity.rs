//! Accounts, users and access keys: rows of the root shard.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::{AccountId, CanonicalId, UnixMillis};

record_enum! {
    pub enum AccountState {
        /// The account's access keys can sign requests.
        1 => Active,
        /// Requests signed with keys of the account or its users are refused.
        2 => Disabled,
    }
}

record! {
    #[derive(Eq)]
    pub struct AccountRow {
        /// The 12-digit account id.
        1 => pub account: AccountId,
        2 => pub name: String,
        3 => pub email: String,
        /// Namespace of the account's buckets. Empty means the default namespace, which all accounts share.
        4 => pub namespace: String,
        5 => pub created: UnixMillis,
        /// Whether the account may administer the cluster.
        6 => pub administrator: bool,
        /// Increases with every change to the row.
        7 => pub version: u64,
        8 => pub state: AccountState,
    }
}

record_enum! {
    /// The kinds of unique names (aliases) by which an account can be looked up.
    pub enum AliasKind {
        1 => Name,
        /// The e-mail address, in lower case.
        2 => Email,
        /// The 12-digit account id, in decimal.
        3 => Number,
        4 => Namespace,
    }
}

record! {
    /// Points from an alias to its account.
    #[derive(Eq)]
    pub struct AccountAliasRow without unknown {
        1 => pub account: CanonicalId,
    }
}

record! {
    #[derive(Eq)]
    pub struct UserRow {
        1 => pub user_id: String,
        2 => pub path: String,
        /// Names of the attached policies.
        3 => pub policies: Vec<String>,
        4 => pub created: UnixMillis,
        5 => pub tags: Vec<(String, String)>,
        /// Increases with every change to the row.
        6 => pub version: u64,
    }
}

record_enum! {
    pub enum AccessKeyState {
        1 => Active,
        /// Requests signed with the key are refused.
        2 => Inactive,
    }
}

record! {
    #[derive(Eq)]
    pub struct AccessKeyRow {
        /// Account that the key belongs to.
        1 => pub account: CanonicalId,
        /// User that the key belongs to; empty for a key of the account itself.
        2 => pub user: String,
        /// The secret key, encrypted with the cluster key (the key that protects all stored secrets).
        3 => pub wrapped_secret: Bytes,
        4 => pub state: AccessKeyState,
        5 => pub created: UnixMillis,
        /// When the key was last used. Not every use is recorded.
        6 => pub last_used: Option<UnixMillis>,
        /// When a temporary key expires.
        7 => pub expires: Option<UnixMillis>,
        /// Session policy and tags of a temporary key, encoded by the policy layer.
        8 => pub session: Option<Bytes>,
        /// Increases with every change to the row.
        9 => pub version: u64,
    }
}

/// The `kind` of identity documents that hold user policies. [`UserRow::policies`] refers to them by name.
pub const POLICY_KIND: &str = "policy";

record! {
    /// An identity document: a group, role, policy or provider. Accounts, users and access keys have their own rows.
    #[derive(Eq)]
    pub struct IdentityDocumentRow {
        /// The document, as the policy layer encodes it.
        1 => pub document: Bytes,
        /// Increases with every change to the row.
        2 => pub version: u64,
        3 => pub created: UnixMillis,
    }
}
