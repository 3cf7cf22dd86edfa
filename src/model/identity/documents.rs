//! The kinds of identity documents that the catalog does not read itself, and the parts of an account that need
//! format 2 (`docs/internals/formats/identities.md`).

use bytes::Bytes;
use cairn_catalog::rows::{GROUP_KIND, GROUP_NAME_KIND, HolderRow};
use cairn_policy::{Acl, KeptPolicy, PolicyError, require_format_1};
use cairn_types::record::Record;

use super::built_in::BUILT_IN_PREFIX;

pub const ROLE_KIND: &str = "role";
/// The policies of a user or group of the LDAP directory, under its distinguished name in lower case.
pub const LDAP_KIND: &str = "ldap";
/// The path, tags and versions of a managed policy.
pub const POLICY_DETAILS_KIND: &str = "policy-details";
pub const PROVIDER_KIND: &str = "provider";
/// In the account `root`: the ARN of the default role of an OIDC provider.
pub const DEFAULT_ROLE_KIND: &str = "default-role";
/// In the account `root`: the settings with which the console signs people in at an OIDC provider.
pub const CONSOLE_CLIENT_KIND: &str = "console-client";
/// In the account `root`: the settings of the LDAP directory. The one document has the same name as its kind.
pub const DIRECTORY_KIND: &str = "directory";

/// The kinds of format 2 that a carried account takes to its other region.
pub const CARRIED_KINDS: [&str; 6] =
    [GROUP_KIND, GROUP_NAME_KIND, ROLE_KIND, LDAP_KIND, POLICY_DETAILS_KIND, PROVIDER_KIND];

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
