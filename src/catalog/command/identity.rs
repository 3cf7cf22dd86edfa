//! Commands on accounts, users, access keys and other identity documents.

use bytes::Bytes;
use cairn_types::CanonicalId;
use cairn_types::record::{record, record_choice};

use crate::rows::{AccessKeyRow, AccountRow, UserRow};

record_choice! {
    /// Condition on the row that is replaced.
    pub enum VersionCheck {
        /// No condition.
        1 => Any,
        /// There must be no such row.
        2 => Absent,
        /// The row must have this version.
        3 => Is(u64),
    }
}

record! {
    /// Creates or replaces an account. Name, e-mail address, 12-digit id and namespace must each be unique among all
    /// accounts.
    pub struct PutAccount {
        /// Canonical id of the account.
        1 => pub id: CanonicalId,
        2 => pub check: VersionCheck,
        /// The account. Its `version` is ignored; the shard assigns the next version.
        3 => pub row: AccountRow,
    }
}

record! {
    /// Removes an account with its own access keys and identity documents. Refused while the account has users or
    /// buckets, and always refused for the root account.
    #[derive(Eq)]
    pub struct DeleteAccount {
        /// Canonical id of the account.
        1 => pub id: CanonicalId,
    }
}

record! {
    /// Creates or replaces a user.
    pub struct PutUser {
        1 => pub account: CanonicalId,
        2 => pub name: String,
        3 => pub check: VersionCheck,
        /// The user. Its `version` is ignored; the shard assigns the next version.
        4 => pub row: UserRow,
    }
}

record! {
    /// Removes a user. Refused while the user has access keys.
    #[derive(Eq)]
    pub struct DeleteUser {
        1 => pub account: CanonicalId,
        2 => pub name: String,
    }
}

record! {
    /// Creates or replaces an access key. An existing access key cannot move to another account or user. A user can
    /// have at most [`ACTIVE_KEYS_PER_USER_MAX`](crate::limits::ACTIVE_KEYS_PER_USER_MAX) active keys, not counting
    /// temporary keys.
    pub struct PutAccessKey {
        1 => pub id: String,
        /// If true, the command is refused when the key already exists.
        2 => pub only_new: bool,
        /// The access key. Its `version` is ignored; the shard assigns the next version.
        3 => pub row: AccessKeyRow,
        /// Condition on the existing access key. A gateway records the last use of an access key by rewriting the whole
        /// row. Without this condition, that write could re-enable an access key that was disabled in the meantime.
        4 => pub check: VersionCheck,
    }
}

record! {
    #[derive(Eq)]
    pub struct DeleteAccessKey {
        1 => pub id: String,
    }
}

record! {
    /// Creates, replaces or removes an identity document such as a policy. Accounts, users and access keys have their
    /// own commands.
    pub struct PutIdentityDocument {
        1 => pub account: CanonicalId,
        /// Kind of the document, such as `policy`.
        2 => pub kind: String,
        3 => pub name: String,
        4 => pub check: VersionCheck,
        /// The new document. If absent, the document is removed.
        5 => pub document: Option<Bytes>,
    }
}
