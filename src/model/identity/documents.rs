//! The kinds of identity documents that the catalog does not read itself, and the parts of an account that need
//! format 2 (`docs/internals/formats/identities.md`).

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::rows::{AccessKeyRow, GROUP_KIND, GROUP_NAME_KIND, HolderRow, POLICY_KIND};
use cairn_policy::{
    Acl, KeptPolicy, PolicyError, part_of_format_3, part_of_format_3_in_resource_policy, require_format_1,
};
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record};

use super::built_in::{BUILT_IN_PREFIX, built_in_of_format_3};

pub const ROLE_KIND: &str = "role";
/// Under the name of a deleted role from before format 3: its unique id. Policies of that time show it for the role.
pub const FORMER_ROLE_KIND: &str = "former-role";
/// The policies of a user or group of the LDAP directory, under its distinguished name in lower case.
pub const LDAP_KIND: &str = "ldap";
/// The path, tags and versions of a managed policy.
pub const POLICY_DETAILS_KIND: &str = "policy-details";
pub const PROVIDER_KIND: &str = "provider";
/// In the account `root`: the ARN of the default role of an OIDC provider.
pub const DEFAULT_ROLE_KIND: &str = "default-role";
/// In the account `root`: an OIDC provider of any account, as an administrator has set it.
pub const APPROVED_PROVIDER_KIND: &str = "approved-provider";
/// In the account `root`: the settings with which the console signs people in at an OIDC provider.
pub const CONSOLE_CLIENT_KIND: &str = "console-client";
/// In the account `root`: an OIDC provider in MinIO's form, under the name of its configuration.
pub const OPENID_KIND: &str = "openid";
/// In the account `root`: an entry of MinIO's configuration, such as `notify_webhook:app`.
pub const MINIO_SETTINGS_KIND: &str = "minio-settings";
/// In the account `root`: the settings of the LDAP directory. The one document has the same name as its kind.
pub const DIRECTORY_KIND: &str = "directory";
/// The user metadata of an account (format 3). The one document has the same name as its kind.
pub const USER_METADATA_KIND: &str = "user-metadata";
/// An account's keys for temporary URLs (format 3). The one document has the same name as its kind.
pub const TEMP_URL_KEYS_KIND: &str = "temp-url-keys";
/// A pre-authenticated request of OCI's API, under the name `BUCKET/ID` (format 3).
pub const LINK_KIND: &str = "preauthenticated-request";

/// The kinds from format 2 on that a carried account takes to its other region.
pub const CARRIED_KINDS: [&str; 7] =
    [GROUP_KIND, GROUP_NAME_KIND, ROLE_KIND, LDAP_KIND, POLICY_DETAILS_KIND, PROVIDER_KIND, USER_METADATA_KIND];

record! {
    pub struct PolicyDetails {
        1 => pub id: String,
        2 => pub path: String,
        3 => pub description: String,
        4 => pub tags: Vec<(String, String)>,
        5 => pub created: UnixMillis,
        6 => pub default_version: u64,
        /// The highest number that a version has had. Numbers are not used again.
        7 => pub last_version: u64,
        8 => pub versions: BTreeMap<u64, PolicyVersion>,
    }
}

record! {
    pub struct PolicyVersion {
        1 => pub created: UnixMillis,
        /// Not stored for the default version.
        2 => pub document: String,
        /// If `document` is a translation: the policy in MinIO's dialect, which `mc admin` shows. From format 3 on.
        3 => pub of_minio: String,
    }
}

/// Returns whether a gateway of format 1 would misread the row of a user.
pub fn user_needs_format_2(row: &HolderRow) -> bool {
    let has_new_fields = !(row.inline.is_empty() && row.groups.is_empty() && row.boundary.is_empty());
    has_new_fields || row.is_disabled || row.policies.iter().any(|name| name.starts_with(BUILT_IN_PREFIX))
}

pub fn policy_needs_format_2(document: &[u8]) -> bool {
    matches!(require_format_1(document), Err(PolicyError::NeedsFormat2 { .. }))
}

/// Takes the policy of a bucket in its stored form.
pub fn kept_policy_needs_format_2(stored: &Bytes) -> bool {
    KeptPolicy::decode(stored.clone()).is_ok_and(|kept| policy_needs_format_2(kept.text.as_bytes()))
}

/// Takes the ACL of a bucket in its stored form.
pub fn acl_needs_format_2(stored: &Bytes) -> bool {
    Acl::decode(stored.clone()).is_ok_and(|acl| acl.has_oss_grant())
}

/// Names a part that needs format 3, if the stored policy of a bucket or a trust policy has one.
pub fn new_part_in_kept_policy(stored: &Bytes) -> Option<String> {
    part_of_format_3_in_resource_policy(KeptPolicy::decode(stored.clone()).ok()?.text.as_bytes())
}

/// Like [`new_part_in_kept_policy`], for all policies of a user, group or role.
pub fn new_part_in_holder(row: &HolderRow) -> Option<String> {
    let inline = row.inline.values().find_map(|text| part_of_format_3(text.as_bytes()));
    let built_in = || built_in_of_format_3(row.policies.iter().chain([&row.boundary]));
    inline.or_else(built_in).or_else(|| new_part_in_kept_policy(&row.role.trust))
}

/// Like [`new_part_in_kept_policy`], for a public key and for the policy of a service account.
pub fn new_part_in_access_key(row: &AccessKeyRow) -> Option<String> {
    if row.public_key.is_some() {
        return Some("a public key".to_owned());
    }
    part_of_format_3(row.service.as_ref()?.policy.as_bytes())
}

/// Like [`new_part_in_kept_policy`], for an identity document of any kind.
pub fn new_part_in_document(kind: &str, document: &Bytes) -> Option<String> {
    match kind {
        POLICY_KIND => part_of_format_3(document),
        USER_METADATA_KIND => Some("metadata of the account".to_owned()),
        GROUP_KIND | ROLE_KIND | LDAP_KIND => new_part_in_holder(&HolderRow::decode(document.clone()).ok()?),
        _ => None,
    }
}
