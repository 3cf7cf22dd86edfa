//! Accounts, users and access keys: rows of the root shard.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::s3::PublicAccessBlock;
use cairn_types::{AccountId, CanonicalId, UnixMillis};

use super::quota::Quota;
use crate::limits::{
    ACCESS_KEYS_PER_USER_MAX, ACTIVE_KEYS_PER_USER_MAX, PUBLIC_KEYS_PER_USER_MAX, SERVICE_ACCOUNTS_PER_USER_MAX,
};

record_enum! {
    pub enum AccountState {
        /// The account's access keys can sign requests.
        1 => Active,
        /// Requests with the account's credentials, and requests to its buckets, are refused.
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
        /// Bounds the data in all buckets that the account owns.
        135 => pub quota: Option<Box<Quota>>,
        /// The compartment of the account's new buckets; absent means `/`.
        136 => pub default_compartment: Option<String>,
        /// Applies to all buckets of the account, in addition to their own blocks (format 3).
        137 => pub public_access_block: Option<AccountBlock>,
        /// Whether the account's keys sign with OSS's V1 and never with S3's version 2, which looks alike (format 3).
        138 => pub is_oss_only: bool,
        /// The compartment of the buckets that Swift's API creates; absent means `/` (format 3).
        139 => pub swift_compartment: Option<String>,
    }
}

record! {
    /// The public access block of an account.
    #[derive(Eq)]
    pub struct AccountBlock {
        1 => pub block_public_acls: bool,
        2 => pub ignore_public_acls: bool,
        3 => pub block_public_policy: bool,
        4 => pub restrict_public_buckets: bool,
    }
}

impl From<PublicAccessBlock> for AccountBlock {
    fn from(block: PublicAccessBlock) -> Self {
        let PublicAccessBlock { block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets } =
            block;
        Self { block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets, ..Self::default() }
    }
}

impl From<&AccountBlock> for PublicAccessBlock {
    fn from(block: &AccountBlock) -> Self {
        let AccountBlock {
            block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets, ..
        } = *block;
        Self { block_public_acls, ignore_public_acls, block_public_policy, restrict_public_buckets }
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
    /// A holder of policies. A user is a row of its own. A group, a role and an LDAP entry are identity documents.
    #[derive(Eq)]
    pub struct HolderRow {
        /// The unique id. A holder that is created again under the same name gets another one.
        1 => pub id: String,
        2 => pub path: String,
        /// Names of the attached policies. From format 2 on, `aws/NAME` is a built-in policy.
        3 => pub policies: Vec<String>,
        4 => pub created: UnixMillis,
        5 => pub tags: Vec<(String, String)>,
        /// Increases with every change to the row.
        6 => pub version: u64,
        /// The inline policies by their names. This field and the following ones belong to format 2.
        7 => pub inline: BTreeMap<String, String>,
        /// The unique ids of a user's groups.
        8 => pub groups: Vec<String>,
        /// The name of the policy that is the permissions boundary, or empty.
        9 => pub boundary: String,
        /// Whether all access keys of a user are refused. The members of a disabled group have no rights (format 3).
        10 => pub is_disabled: bool,
        11 => pub role: RoleSettings,
        /// Whether an `Allow` of MinIO's `admin:` actions counts for a user (format 3).
        12 => pub has_admin_actions: bool,
    }
}

record! {
    #[derive(Eq)]
    pub struct RoleSettings {
        /// The trust policy, encoded like the policy of a bucket.
        1 => pub trust: Bytes,
        2 => pub description: String,
        3 => pub session_seconds_max: u64,
        /// The number of revocations. A token is valid only while it has the same number.
        4 => pub revocations: u64,
        /// Counts only in the administrators' account.
        5 => pub mark: Option<AdminMark>,
    }
}

record_enum! {
    /// The part of the admin API that the sessions of a role may use.
    pub enum AdminMark {
        1 => Viewer,
        2 => Admin,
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
        /// Present if the key is a service account (format 2).
        10 => pub service: Option<ServiceAccount>,
        /// The name of a key that is no service account, or empty. This field and the following ones belong to format 3.
        11 => pub name: String,
        /// When a key that is no service account expires.
        12 => pub valid_until: Option<UnixMillis>,
        /// The service of the use in `last_used`, such as `s3`. Empty if it is unknown.
        13 => pub last_service: String,
        /// Whether uses were recorded since the key was made. Only then does a missing `last_used` mean "never".
        14 => pub has_use_history: bool,
        /// Present if the key is an RSA public key: the DER of its `SubjectPublicKeyInfo`. The secret is then random,
        /// and is never shown or accepted.
        15 => pub public_key: Option<Bytes>,
    }
}

record! {
    /// The settings of a further access key, which the limit on active keys does not count.
    #[derive(Eq)]
    pub struct ServiceAccount {
        /// A policy that narrows the rights of the key's owner, or empty.
        1 => pub policy: String,
        2 => pub expires: Option<UnixMillis>,
        3 => pub name: String,
        4 => pub description: String,
    }
}

impl AccessKeyRow {
    /// Returns whether the key is neither a service account nor a public key.
    pub fn is_ordinary(&self) -> bool {
        self.service.is_none() && self.public_key.is_none()
    }

    /// Returns the name of a key of any kind, or an empty text.
    pub fn given_name(&self) -> &str {
        self.service.as_ref().map_or(&self.name, |service| &service.name)
    }

    /// Returns when a key of any kind expires.
    pub fn end(&self) -> Option<UnixMillis> {
        self.service.as_ref().map_or(self.valid_until, |service| service.expires).or(self.expires)
    }

    pub fn has_expired(&self, now: UnixMillis) -> bool {
        self.end().is_some_and(|end| end <= now)
    }

    /// Returns whether the key may still work after `time`.
    pub fn outlasts(&self, time: UnixMillis) -> bool {
        !self.has_expired(time)
    }

    /// Returns whether the key has a name or an expiry that format 2 would ignore.
    pub fn has_terms(&self) -> bool {
        !self.name.is_empty() || self.valid_until.is_some()
    }

    /// Returns the row without the record of its uses, which each region keeps for itself.
    #[must_use]
    pub fn without_uses(self) -> Self {
        Self { last_used: None, last_service: String::new(), has_use_history: false, ..self }
    }

    /// Returns whether a user with the keys `others` stays within the limits with this key too.
    pub fn fits_beside(&self, others: &[Self]) -> bool {
        let kind = |row: &Self| (row.service.is_some(), row.public_key.is_some());
        let alike = || others.iter().filter(|other| kind(other) == kind(self));
        if self.public_key.is_some() {
            return alike().count() < PUBLIC_KEYS_PER_USER_MAX;
        }
        if self.service.is_some() {
            return alike().count() < SERVICE_ACCOUNTS_PER_USER_MAX;
        }
        let active = alike().filter(|other| other.state == AccessKeyState::Active).count();
        alike().count() < ACCESS_KEYS_PER_USER_MAX
            && (self.state == AccessKeyState::Inactive || active < ACTIVE_KEYS_PER_USER_MAX)
    }
}

/// The `kind` of identity documents that hold user policies. [`HolderRow::policies`] refers to them by name.
pub const POLICY_KIND: &str = "policy";
/// Stands for users in the queries that take a kind of identity documents.
pub const USER_KIND: &str = "user";
/// The documents of this kind are [`HolderRow`]s.
pub const GROUP_KIND: &str = "group";
/// The name of a group, under its unique id. Users refer to a group by that id, so a rename leaves their rows alone.
pub const GROUP_NAME_KIND: &str = "group-name";
/// One document with an empty name. Its version is the account's revision.
pub const REVISION_KIND: &str = "revision";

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
