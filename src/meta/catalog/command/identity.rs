//! Commands on accounts, users, access keys and other identity documents.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{CanonicalId, UnixMillis};

use crate::rows::{AccessKeyRow, AccountRow, HolderRow};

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
        4 => pub row: HolderRow,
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
        /// Condition on the existing access key.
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

record! {
    /// Changes several rows of one account. An absent value removes its row. The shard assigns the versions.
    pub struct ChangeIdentities {
        1 => pub account: CanonicalId,
        /// The revision of the account that the sender read before all other rows.
        2 => pub revision: u64,
        3 => pub users: BTreeMap<String, Option<HolderRow>>,
        4 => pub keys: BTreeMap<String, Option<AccessKeyRow>>,
        /// Identity documents by kind and name.
        5 => pub documents: BTreeMap<(String, String), Option<Bytes>>,
    }
}

record! {
    #[derive(Eq)]
    pub struct NoteKeyUse {
        /// The access key, if `uses` is empty.
        1 => pub id: String,
        /// Several uses, in place of `id` (format 3).
        2 => pub uses: Vec<KeyUse>,
    }
}

record! {
    #[derive(Eq)]
    pub struct KeyUse {
        1 => pub id: String,
        /// Tells the key from a later one with the same id.
        2 => pub created: UnixMillis,
        3 => pub at: UnixMillis,
        /// The service that was called, such as `s3`.
        4 => pub service: String,
    }
}
