//! Decides whether the author of a setting has the rights that the setting gives away.

use std::sync::Arc;

use cairn_types::ObjectKey;
use cairn_types::planted::Bug;

use super::{CommonDenies, Setting};
use crate::decide::may_be_denied;
use crate::document::{Effect, Statement};
use crate::{
    AccessedResource, Action, ActionScope, ActionSet, BucketAccess, BucketPolicy, Ceiling, IdentityPolicy, ObjectState,
    Principal, Question, RequestContext, decide,
};

/// A caller who makes a setting.
pub struct Author<'a, F> {
    pub principal: &'a Principal,
    pub identity_policies: &'a [Arc<IdentityPolicy>],
    pub ceilings: &'a [Ceiling],
    /// Returns the values of condition keys for an action. A listing also gets its prefix.
    pub context: F,
}

/// The objects that a setting covers.
#[derive(Clone, Copy, Debug)]
pub enum Reach<'a> {
    /// All keys that begin with this text.
    Prefix(&'a str),
    Object {
        key: &'a ObjectKey,
        state: ObjectState<'a>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MissingRight {
    NotAllowed(Action),
    Denied(Action),
}

impl Reach<'_> {
    pub const ALL_KEYS: Self = Self::Prefix("");
}

impl<F, C> Author<'_, F>
where
    F: Fn(Action, Option<String>) -> C,
    C: RequestContext,
{
    /// Checks the row of `setting`. No `Deny` stops the account that owns the bucket, because that account can remove it.
    ///
    /// # Errors
    /// The first right that the author lacks.
    pub fn require(&self, setting: Setting, bucket: &BucketAccess, reach: Reach<'_>) -> Result<(), MissingRight> {
        if setting == Setting::ReplicationSource && Bug::ReplicationLiftsDeny.is_planted() {
            return Ok(());
        }
        let rights = setting.rights();
        for (needs, reach) in [(rights.needs_on_bucket, Reach::ALL_KEYS), (rights.needs, reach)] {
            for &action in needs {
                if !self.ask(action, bucket, reach, |question| decide(question).is_allowed()) {
                    return Err(MissingRight::NotAllowed(action));
                }
            }
        }
        rights.forbidden_by.iter().try_for_each(|&action| self.forbid(action, bucket, reach, rights.common_denies))
    }

    /// Checks the statements that `new` adds to the bucket's policy. They must not allow another account, or everybody,
    /// an action that the author's own policies deny. An older statement counts as added for the actions of each `Deny`
    /// that `new` removes. If the bucket's ACL admits others, such a `Deny` counts as an added `Allow`. The old policy's
    /// denies do not bind the author, who may remove them. `None` deletes the policy.
    ///
    /// # Errors
    /// The first such action.
    pub fn require_for_policy(&self, bucket: &BucketAccess, new: Option<&BucketPolicy>) -> Result<(), MissingRight> {
        let Some((id, number)) = self.principal.account() else { return Ok(()) };
        let old = bucket.policy.as_ref().map(|old| old.policy().statements()).unwrap_or_default();
        let bucket = BucketAccess { policy: None, ..bucket.clone() };
        let new = new.map(|new| new.policy().statements()).unwrap_or_default();
        let removed = || old.iter().filter(|statement| statement.effect == Effect::Deny && !new.contains(statement));
        let lifted: ActionSet = removed().flat_map(|statement| statement.actions.iter()).collect();
        for statement in new.iter().filter(|statement| statement.allows_outsiders(id, number)) {
            let is_new = !old.contains(statement);
            let added = statement.actions.iter().filter(|action| is_new || lifted.contains(*action));
            self.forbid_all(added.collect(), statement, &bucket)?;
        }
        if bucket.acl.as_ref().is_some_and(|acl| acl.grants_others(&bucket.owner)) {
            removed().try_for_each(|statement| self.forbid_all(statement.actions, statement, &bucket))?;
        }
        Ok(())
    }

    /// Checks that the author is denied none of `actions` on the resources of `statement`.
    fn forbid_all(&self, actions: ActionSet, statement: &Statement, bucket: &BucketAccess) -> Result<(), MissingRight> {
        let prefixes = statement.resources.key_prefixes(&bucket.name);
        let whole = statement.resources.may_cover_bucket(&bucket.name).then_some("");
        for action in actions.iter().filter(|action| self.has_deny_for(*action)) {
            let reached: Vec<&str> = match action.scope() {
                ActionScope::Bucket => whole.into_iter().collect(),
                ActionScope::Object | ActionScope::OwnedObject => prefixes.iter().map(String::as_str).collect(),
                _ => Vec::new(),
            };
            for (given, prefix) in given_with(action).flat_map(|given| reached.iter().map(move |it| (given, it))) {
                self.forbid(given, bucket, Reach::Prefix(prefix), CommonDenies::Count)?;
            }
        }
        Ok(())
    }

    /// Returns whether a policy of the author has a `Deny` for `action`, or for an action that it leads to.
    fn has_deny_for(&self, action: Action) -> bool {
        let of_ceilings = self.ceilings.iter().flat_map(|ceiling| &ceiling.policies);
        let mut policies = self.identity_policies.iter().chain(of_ceilings);
        policies.any(|policy| given_with(action).any(|given| policy.policy().denied().contains(given)))
    }

    fn forbid(
        &self,
        action: Action,
        bucket: &BucketAccess,
        reach: Reach<'_>,
        common: CommonDenies,
    ) -> Result<(), MissingRight> {
        match self.ask(action, bucket, reach, |question| may_be_denied(question, common)) {
            true => Err(MissingRight::Denied(action)),
            false => Ok(()),
        }
    }

    fn ask(
        &self,
        action: Action,
        bucket: &BucketAccess,
        reach: Reach<'_>,
        answer: impl Fn(&Question<'_>) -> bool,
    ) -> bool {
        let resource = match (action.scope(), reach) {
            (ActionScope::KmsKey, _) => AccessedResource::AllKmsKeys,
            (ActionScope::Bucket, _) => AccessedResource::Bucket(bucket),
            (_, Reach::Prefix(prefix)) => AccessedResource::Keys { bucket, prefix },
            (_, Reach::Object { key, state }) => AccessedResource::Object { bucket, key, state },
        };
        let listed = match reach {
            Reach::Prefix(prefix) if matches!(action, Action::ListBucket | Action::ListBucketVersions) => Some(prefix),
            Reach::Prefix(_) | Reach::Object { .. } => None,
        };
        let context = &(self.context)(action, listed.map(str::to_owned));
        let Self { principal, identity_policies, ceilings, .. } = *self;
        answer(&Question { principal, identity_policies, ceilings, action, resource, context })
    }
}

/// Lists `action`, and the actions that its holder can get by making a setting.
fn given_with(action: Action) -> impl Iterator<Item = Action> {
    let rows = Setting::ALL.iter().map(|setting| setting.rights()).filter(move |row| row.granted_as.contains(&action));
    std::iter::once(action).chain(rows.flat_map(|row| row.forbidden_by.iter().copied()))
}
