//! Queries about accounts, users, access keys and other identity documents, for the root shard.

use bytes::Bytes;
use cairn_types::CanonicalId;
use cairn_types::record::record;

use crate::rows::{AccessKeyRow, AccountRow, AliasKind, HolderRow, IdentityDocumentRow};

record! {
    #[derive(Eq)]
    pub struct FindAccessKey {
        1 => pub id: String,
        /// The names of further policies to return (format 2).
        2 => pub session_policies: Vec<String>,
    }
}

record! {
    /// An access key with the account and user that it belongs to.
    #[derive(Eq)]
    pub struct AccessKeyFound {
        1 => pub key: AccessKeyRow,
        2 => pub account: AccountRow,
        /// The user who owns the access key; absent if the account itself owns it.
        3 => pub user: Option<HolderRow>,
        /// Policies attached to the user, in the order of their names in `user`. A missing policy appears as an empty
        /// document. Only filled in format 1.
        4 => pub policies: Vec<Bytes>,
        /// Takes the place of `policies` from format 2 on.
        5 => pub grants: Option<Grants>,
    }
}

record! {
    /// All policies that apply to a caller.
    #[derive(Eq)]
    pub struct Grants {
        1 => pub policies: Vec<GrantedPolicy>,
        2 => pub boundary: Option<GrantedPolicy>,
        /// The policies that the query has named.
        3 => pub session_policies: Vec<GrantedPolicy>,
    }
}

record! {
    #[derive(Eq)]
    pub struct GrantedPolicy {
        1 => pub name: String,
        /// Empty if the policy is built in or missing.
        2 => pub document: Bytes,
        3 => pub is_inline: bool,
        /// The kind and name of the user, group or role through which the caller has the policy.
        4 => pub holder_kind: String,
        5 => pub holder: String,
    }
}

record! {
    /// Asks for users, groups, roles or LDAP entries, with all their policies.
    #[derive(Eq)]
    pub struct FindHolders {
        1 => pub account: CanonicalId,
        2 => pub kind: String,
        3 => pub names: Vec<String>,
        /// The names of further policies to return.
        4 => pub session_policies: Vec<String>,
    }
}

record! {
    #[derive(Eq)]
    pub struct HoldersFound {
        1 => pub account: AccountRow,
        /// The holders that exist.
        2 => pub holders: Vec<HolderRow>,
        3 => pub grants: Grants,
    }
}

record! {
    /// Asks for the stored name that equals `name` apart from case, and counts the names of the kind.
    #[derive(Eq)]
    pub struct FindSpelling {
        1 => pub account: CanonicalId,
        2 => pub kind: String,
        3 => pub name: String,
        /// The count stops at this number.
        4 => pub count_max: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct SpellingFound {
        /// Among several spellings, the exact one wins.
        1 => pub name: Option<String>,
        2 => pub count: u32,
    }
}

record! {
    /// Asks for an account by its canonical id. If `id` is empty, searches by an alias instead: the account's name,
    /// e-mail address, 12-digit id or namespace.
    #[derive(Eq)]
    pub struct FindAccount {
        /// Canonical id of the account.
        1 => pub id: CanonicalId,
        /// The kind of alias that `name` is.
        2 => pub kind: AliasKind,
        /// The alias. E-mail addresses are case-insensitive. A 12-digit id must include any leading zeros.
        3 => pub name: String,
    }
}

record! {
    #[derive(Eq)]
    pub struct NamedAccount {
        /// Canonical id of the account.
        1 => pub id: CanonicalId,
        2 => pub row: AccountRow,
    }
}

record! {
    #[derive(Eq)]
    pub struct ListAccounts {
        /// Returns names after this one.
        1 => pub after: String,
        /// Maximum number of accounts.
        2 => pub max: u32,
    }
}

record! {
    /// A page of accounts. Accounts without a name are not listed.
    #[derive(Eq)]
    pub struct AccountPage {
        /// Accounts, sorted by name.
        1 => pub entries: Vec<NamedAccount>,
        2 => pub more: bool,
    }
}

record! {
    /// Asks for a user's permanent (non-expiring) access keys.
    #[derive(Eq)]
    pub struct ListAccessKeys {
        1 => pub account: CanonicalId,
        /// User; empty for the keys of the account itself.
        2 => pub user: String,
        /// Returns ids after this one.
        3 => pub after: String,
        /// Maximum number of keys.
        4 => pub max: u32,
        /// Whether the list includes service accounts and public keys.
        5 => pub with_service_accounts: bool,
    }
}

record! {
    #[derive(Eq)]
    pub struct AccessKeyPage {
        /// Access keys, sorted by id.
        1 => pub entries: Vec<(String, AccessKeyRow)>,
        2 => pub more: bool,
    }
}

record! {
    #[derive(Eq)]
    pub struct FindUser {
        1 => pub account: CanonicalId,
        2 => pub name: String,
    }
}

record! {
    #[derive(Eq)]
    pub struct FindIdentityDocument {
        1 => pub account: CanonicalId,
        2 => pub kind: String,
        3 => pub name: String,
    }
}

record! {
    /// Asks for identity documents of a kind, or for users.
    #[derive(Eq)]
    pub struct ListIdentityDocuments {
        1 => pub account: CanonicalId,
        /// Kind of the documents; ignored for users.
        2 => pub kind: String,
        /// Returns names after this one.
        3 => pub after: String,
        /// Maximum number of documents or users.
        4 => pub max: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct NamedUser {
        1 => pub name: String,
        2 => pub row: HolderRow,
    }
}

record! {
    #[derive(Eq)]
    pub struct UserPage {
        /// Users, sorted by name.
        1 => pub entries: Vec<NamedUser>,
        2 => pub more: bool,
    }
}

record! {
    #[derive(Eq)]
    pub struct IdentityDocumentPage {
        /// Documents, sorted by name.
        1 => pub entries: Vec<(String, IdentityDocumentRow)>,
        2 => pub more: bool,
    }
}
