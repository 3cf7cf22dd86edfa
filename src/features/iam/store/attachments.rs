//! Gives policies to holders.

use std::collections::BTreeMap;

use cairn_model::admin::{AdminError, Entity, PolicyName};
use cairn_model::identity::BUILT_IN_PREFIX;
use cairn_model::limits::POLICIES_PER_USER_MAX;
use cairn_policy::IdentityPolicy;
use cairn_runtime::boxed;

use super::{Holder, HolderKind, ManagedPolicy, Transaction, check_size};
use crate::limits::{GROUP_INLINE_CHARACTERS_MAX, ROLE_INLINE_CHARACTERS_MAX, USER_INLINE_CHARACTERS_MAX};

/// The number of holders that use a managed policy.
#[derive(Clone, Copy, Default)]
pub(crate) struct PolicyUse {
    pub(crate) attachments: usize,
    pub(crate) boundaries: usize,
    /// Names the first kind of use, as in "the policy still has …".
    pub(super) obstacle: &'static str,
}

impl Holder {
    pub fn has_attached(&self, policy: &str) -> bool {
        self.row.policies.iter().any(|attached| attached == policy)
    }

    /// Does nothing if the policy is attached already.
    pub fn attach(&mut self, policy: &ManagedPolicy) -> Result<(), AdminError> {
        if self.has_attached(&policy.name) {
            return Ok(());
        }
        if self.row.policies.len() >= POLICIES_PER_USER_MAX {
            return Err(match self.kind {
                HolderKind::User => AdminError::TooManyPolicies(POLICIES_PER_USER_MAX),
                _ => AdminError::Limit(format!("{} has the most policies: {POLICIES_PER_USER_MAX}", self.entity())),
            });
        }
        self.row.policies.push(policy.name.clone());
        Ok(())
    }

    pub fn detach(&mut self, policy: &str) -> Result<(), AdminError> {
        if !self.has_attached(policy) {
            return Err(AdminError::NotFound(Entity::Policy(policy.to_owned())));
        }
        self.row.policies.retain(|attached| attached != policy);
        Ok(())
    }

    /// Detaches the account's policy of this name, or else the built-in one.
    pub fn detach_by_short_name(&mut self, name: &str) -> Result<(), AdminError> {
        self.detach(name).or_else(|error| self.detach(&format!("{BUILT_IN_PREFIX}{name}")).or(Err(error)))
    }

    pub(crate) fn put_inline(&mut self, name: &PolicyName, document: &str) -> Result<(), AdminError> {
        self.row.inline.retain(|known, _| !known.eq_ignore_ascii_case(name.as_str()));
        self.row.inline.insert(name.to_string(), document.to_owned());
        let characters_max = match self.kind {
            HolderKind::User | HolderKind::Ldap => USER_INLINE_CHARACTERS_MAX,
            HolderKind::Group => GROUP_INLINE_CHARACTERS_MAX,
            HolderKind::Role => ROLE_INLINE_CHARACTERS_MAX,
        };
        let all: String = self.row.inline.values().map(String::as_str).collect();
        check_size(&all, characters_max, &format!("the inline policies of {}", self.entity()))?;
        IdentityPolicy::parse_inline(document.as_bytes()).map(drop).map_err(AdminError::BadPolicy)
    }

    /// Removes an inline policy, and returns its name and document.
    pub(crate) fn take_inline(&mut self, name: &PolicyName) -> Result<(String, String), AdminError> {
        let stored = self.row.inline.keys().find(|known| known.eq_ignore_ascii_case(name.as_str())).cloned();
        let removed = stored.and_then(|stored| self.row.inline.remove_entry(&stored));
        removed.ok_or_else(|| AdminError::NotFound(Entity::Named("inline policy", name.to_string())))
    }
}

impl Transaction {
    /// Counts the uses of each managed policy. Reads all holders.
    #[boxed]
    pub(crate) async fn policy_uses(&self) -> Result<BTreeMap<String, PolicyUse>, AdminError> {
        let mut uses = BTreeMap::new();
        let unused = |obstacle| PolicyUse { obstacle, attachments: 0, boundaries: 0 };
        for (kind, obstacle) in [
            (HolderKind::User, "users: detach it from them first"),
            (HolderKind::Group, "groups: detach it from them first"),
            (HolderKind::Role, "roles: detach it from them first"),
            (HolderKind::Ldap, "LDAP entries: run `cairn admin ldap detach` first"),
        ] {
            let mut holders = kind.after("");
            while let Some(Holder { row, .. }) = holders.next(self).await? {
                for name in row.policies {
                    uses.entry(name).or_insert_with(|| unused(obstacle)).attachments += 1;
                }
                if !row.boundary.is_empty() {
                    let obstacle = "users or roles whose boundary it is: remove those boundaries first";
                    uses.entry(row.boundary).or_insert_with(|| unused(obstacle)).boundaries += 1;
                }
            }
        }
        Ok(uses)
    }
}
