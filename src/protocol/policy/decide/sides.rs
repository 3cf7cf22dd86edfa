//! Finds out whether each of the two sides allows an action. The caller's side is the user's policies. The resource's
//! side is the bucket's policy and the ACLs.

use std::sync::Arc;

use super::{
    AccessedResource, Allowed, BucketAccess, CeilingKind, Decision, Denied, Governor, ObjectState, Question,
    is_about_policy,
};
use crate::Principal;
use crate::acl::GrantScope;
use crate::action::{Action, ActionScope};
use crate::arn::{AcceptedArns, ResourceArns};
use crate::context::{CachedContext, Keys};
use crate::document::{AccessRequest, Effect, IdentityPolicy, MatchingStatements, PrincipalMatch, Statement};
use crate::oss_acl;
use crate::public_access::PublicAcls;
use crate::setting::CommonDenies;

/// The answer of the caller's side: the caller's account and the user's policies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IdentitySide {
    Allows(Allowed),
    /// The answer depends on the object.
    NeedsObject,
    /// No policy allows the action.
    Silent,
}

/// The answer of the resource's side: its policy and ACLs.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct ResourceSide {
    /// The rule that grants the action to the caller itself or to everybody.
    pub(super) directly: Option<Allowed>,
    /// The rule that grants the action to the role or user behind a session.
    pub(super) by_issuer: Option<Allowed>,
    /// The rule that grants the action to the caller's account.
    pub(super) by_account: Option<Allowed>,
    /// Whether a further rule might allow the action once the object has been read.
    pub(super) needs_object: bool,
    /// The bucket's policy allows the action, but the public access block overrides the policy.
    is_restricted: bool,
}

impl ResourceSide {
    fn add(&mut self, principal_match: Option<PrincipalMatch>, allowed: Allowed) {
        match principal_match {
            None => {}
            Some(PrincipalMatch::Account) => self.by_account = self.by_account.or(Some(allowed)),
            Some(PrincipalMatch::Issuer) => self.by_issuer = self.by_issuer.or(Some(allowed)),
            Some(PrincipalMatch::Directly) => self.directly = self.directly.or(Some(allowed)),
        }
    }

    /// Returns the decision to use when the resource's side does not allow the action.
    pub(super) fn refusal(&self) -> Decision {
        match (self.needs_object, self.is_restricted) {
            (true, _) => Decision::NeedsObject,
            (false, true) => Decision::Deny(Denied::PublicAccessBlocked),
            (false, false) => Decision::Deny(Denied::NoGrant),
        }
    }
}

/// Whether a bucket's ACL counts for the object that the action works on.
enum AclApplies {
    Yes,
    /// The answer depends on the object.
    NeedsObject,
    No,
}

/// Evaluates one question. Holds the values that several rules need.
pub(super) struct Evaluation<'a> {
    question: &'a Question<'a>,
    arns: ResourceArns,
    context: CachedContext<'a>,
    /// Whether conditions can test the object's tags.
    is_object_read: bool,
}

impl<'a> Evaluation<'a> {
    pub(super) fn new(question: &'a Question<'a>) -> Self {
        let context = CachedContext::new(question);
        let is_object_read = match question.resource {
            // A job that writes a range of keys makes new objects. One that reads it meets objects with any tags.
            AccessedResource::Keys { .. } => question.action.scope() != ActionScope::OwnedObject,
            other => other.state() != Some(ObjectState::Unread),
        };
        Self { question, arns: question.resource.arns(), context, is_object_read }
    }

    pub(super) fn action(&self) -> Action {
        self.question.action
    }

    /// Returns a refusal if a policy explicitly denies the request. Returns `NeedsObject` if a deny depends on the
    /// object.
    pub(super) fn explicit_deny(&self) -> Option<Decision> {
        let (policy, identity) = self.find_in_identity_policies(self.question.identity_policies, Effect::Deny);
        if let Some(statement) = identity.directly {
            return Some(Decision::Deny(Denied::IdentityPolicy { policy, statement }));
        }
        let mut needs_object = identity.needs_object;
        for ceiling in self.question.ceilings {
            let (policy, found) = self.find_in_identity_policies(&ceiling.policies, Effect::Deny);
            if let Some(statement) = found.directly {
                return Some(Decision::Deny(Denied::Ceiling { kind: ceiling.kind, policy, statement }));
            }
            needs_object |= found.needs_object;
        }
        let bucket = if self.manages_own_policy() {
            MatchingStatements::default()
        } else {
            self.find_in_resource_policy(Effect::Deny)
        };
        if let Some(statement) = bucket.any() {
            return Some(Decision::Deny(Denied::BucketPolicy { statement }));
        }
        (needs_object || bucket.needs_object).then_some(Decision::NeedsObject)
    }

    /// Returns `decision` if the ceilings of these kinds allow the action too.
    pub(super) fn limit(&self, mut decision: Decision, kinds: &[CeilingKind]) -> Decision {
        if matches!(decision, Decision::Deny(_)) {
            return decision;
        }
        for ceiling in self.question.ceilings.iter().filter(|ceiling| kinds.contains(&ceiling.kind)) {
            match self.find_in_identity_policies(&ceiling.policies, Effect::Allow).1 {
                MatchingStatements { directly: Some(_), .. } => {}
                MatchingStatements { needs_object: true, .. } => decision = Decision::NeedsObject,
                MatchingStatements { .. } => return Decision::Deny(Denied::AboveCeiling(ceiling.kind)),
            }
        }
        decision
    }

    pub(super) fn may_be_denied(mut self, common: CommonDenies) -> bool {
        if self.is_bucket_owner() {
            return false;
        }
        self.is_object_read &= !matches!(self.question.resource, AccessedResource::Keys { .. });
        let of_ceilings = self.question.ceilings.iter().map(|ceiling| ceiling.policies.as_slice());
        let mut own = std::iter::once(self.question.identity_policies).chain(of_ceilings);
        let is_denied_by_own = own.any(|policies| {
            let (_, found) = self.find_in_identity_policies(policies, Effect::Deny);
            found.directly.is_some() || found.needs_object
        });
        let policy = self.question.resource.bucket().and_then(|bucket| bucket.policy.as_ref());
        let statements = policy.map(|policy| policy.policy().statements()).unwrap_or_default();
        let request = self.request(self.arns.for_own_account());
        is_denied_by_own || statements.iter().any(|statement| statement.forbids_setting(&request, common))
    }

    pub(super) fn denies_trusted_source(&self) -> bool {
        let policy = self.question.resource.bucket().and_then(|bucket| bucket.policy.as_ref());
        let request = self.request(self.arns.for_own_account());
        let statements = policy.map(|policy| policy.policy().statements()).unwrap_or_default();
        statements.iter().any(|statement| statement.denies_trusted_source(&request))
    }

    /// Returns whether the caller owns the bucket and is reading or changing the bucket's policy. In that case the
    /// policy's `Deny` statements are ignored, so that an account cannot lock itself out of its own bucket.
    fn manages_own_policy(&self) -> bool {
        is_about_policy(self.question.action) && self.is_bucket_owner()
    }

    /// Returns whether the caller is the account that owns the bucket, with its full rights.
    fn is_bucket_owner(&self) -> bool {
        let is_owner = match (self.question.principal, self.question.resource.bucket()) {
            (Principal::Account { id, .. }, Some(bucket)) => *id == bucket.owner,
            _ => false,
        };
        is_owner && self.question.ceilings.is_empty()
    }

    pub(super) fn identity_side(&self) -> IdentitySide {
        match self.question.principal {
            Principal::Anonymous | Principal::Service(_) | Principal::WebIdentity(_) => IdentitySide::Silent,
            Principal::Account { .. } => IdentitySide::Allows(Allowed::Owner),
            Principal::User { .. } | Principal::Session(_) => {
                match self.find_in_identity_policies(self.question.identity_policies, Effect::Allow) {
                    (policy, MatchingStatements { directly: Some(statement), .. }) => {
                        IdentitySide::Allows(Allowed::IdentityPolicy { policy, statement })
                    }
                    (_, MatchingStatements { needs_object: true, .. }) => IdentitySide::NeedsObject,
                    (_, MatchingStatements { .. }) => IdentitySide::Silent,
                }
            }
        }
    }

    pub(super) fn resource_side(&self, governor: Governor<'_>) -> ResourceSide {
        let mut side = ResourceSide::default();
        if let Governor::BucketOwner(_) = governor {
            self.ask_bucket_policy(&mut side);
            self.ask_bucket_acl(&mut side);
        }
        self.ask_object_acl(&mut side);
        self.ask_oss_acls(&mut side);
        self.ask_initiator(&mut side);
        side
    }

    fn ask_bucket_policy(&self, side: &mut ResourceSide) {
        let Some(bucket) = self.question.resource.bucket() else { return };
        let found = self.find_in_resource_policy(Effect::Allow);
        let is_outsider = match self.question.principal {
            Principal::Service(service) => service.source_owner != bucket.owner,
            _ => self.question.account() != Some(&bucket.owner),
        };
        let is_public = bucket.policy.as_ref().is_some_and(|policy| policy.is_public());
        if bucket.public_access_block.restrict_public_buckets && is_outsider && is_public {
            side.is_restricted = found.any().is_some();
            return;
        }
        side.needs_object |= found.needs_object;
        for (statement, principal_match) in [
            (found.directly, PrincipalMatch::Directly),
            (found.by_issuer, PrincipalMatch::Issuer),
            (found.by_account, PrincipalMatch::Account),
        ] {
            if let Some(statement) = statement {
                side.add(Some(principal_match), Allowed::BucketPolicy { statement });
            }
        }
    }

    fn ask_bucket_acl(&self, side: &mut ResourceSide) {
        let Some(bucket) = self.question.resource.bucket().filter(|bucket| bucket.ownership.has_acls()) else { return };
        let Some(acl) = &bucket.acl else { return };
        let public = PublicAcls::under(bucket.public_access_block);
        let principal_match =
            acl.principal_match(GrantScope::OnBucket, self.question.action, self.question.principal, public);
        match (principal_match, self.bucket_acl_applies()) {
            (None, _) | (_, AclApplies::No) => {}
            (Some(_), AclApplies::NeedsObject) => side.needs_object = true,
            (principal_match, AclApplies::Yes) => side.add(principal_match, Allowed::BucketAcl),
        }
    }

    /// Returns whether the bucket's ACL counts for this action. The ACL permission `WRITE` has exceptions. For example,
    /// a grantee cannot delete objects of other accounts, and an anonymous caller cannot overwrite an object that has
    /// an ACL.
    fn bucket_acl_applies(&self) -> AclApplies {
        let is_anonymous = *self.question.principal == Principal::Anonymous;
        match (self.question.action, self.question.resource.state()) {
            (Action::PutObject, Some(ObjectState::Unread)) if is_anonymous => AclApplies::NeedsObject,
            (Action::PutObject, Some(ObjectState::Present { acl: Some(_), .. })) if is_anonymous => AclApplies::No,
            (Action::DeleteObject, Some(ObjectState::Unread)) => AclApplies::NeedsObject,
            (Action::DeleteObject, Some(ObjectState::Present { owner, .. }))
                if self.question.account() != Some(owner) =>
            {
                AclApplies::No
            }
            // `WRITE` on the bucket covers these actions only for a new object. The ACL and the tags of an existing
            // object are controlled by the object's owner.
            (Action::PutObjectAcl | Action::PutObjectTagging, Some(ObjectState::Present { .. })) => AclApplies::No,
            _ => AclApplies::Yes,
        }
    }

    fn ask_object_acl(&self, side: &mut ResourceSide) {
        let Some(bucket) = self.question.resource.bucket().filter(|bucket| bucket.ownership.has_acls()) else { return };
        if let Some(ObjectState::Present { acl: Some(acl), .. }) = self.question.resource.state() {
            let public = PublicAcls::under(bucket.public_access_block);
            side.add(
                acl.principal_match(GrantScope::OnObject, self.question.action, self.question.principal, public),
                Allowed::ObjectAcl,
            );
        }
    }

    fn ask_oss_acls(&self, side: &mut ResourceSide) {
        let (AccessedResource::Object { bucket, state, .. } | AccessedResource::SomeKey { bucket, state, .. }) =
            self.question.resource
        else {
            return;
        };
        match oss_acl::ask(bucket, self.question.action, state) {
            _ if matches!(self.question.principal, Principal::Service(_)) => {}
            Some(Decision::Allow(allowed)) => side.add(Some(PrincipalMatch::Directly), allowed),
            Some(Decision::NeedsObject) => side.needs_object = true,
            Some(Decision::Deny(_)) | None => {}
        }
    }

    fn ask_initiator(&self, side: &mut ResourceSide) {
        let is_about_upload =
            matches!(self.question.action, Action::AbortMultipartUpload | Action::ListMultipartUploadParts);
        if let Some(ObjectState::Upload { initiator: Some(initiator) }) = self.question.resource.state() {
            let is_initiator = is_about_upload && self.question.account() == Some(initiator);
            side.add(is_initiator.then_some(PrincipalMatch::Account), Allowed::Initiator);
        }
    }

    /// Searches the user's policies for a statement that matches the request. Returns a pair: the index of the first
    /// policy that has one, and a `MatchingStatements` whose field `directly` is the index of that statement. If no
    /// statement matches, the policy index is meaningless, and `needs_object` tells whether a statement might match
    /// once the object has been read.
    fn find_in_identity_policies(
        &self,
        policies: &[Arc<IdentityPolicy>],
        effect: Effect,
    ) -> (usize, MatchingStatements) {
        let mut all = MatchingStatements::default();
        if policies.is_empty() {
            return (0, all);
        }
        let owner = self.question.resource.bucket().map(|bucket| &bucket.owner);
        let is_other_account = owner.is_some() && owner != self.question.account();
        let arns = if is_other_account { self.arns.for_other_accounts() } else { self.arns.for_own_account() };
        for (index, policy) in policies.iter().enumerate() {
            let found = policy.policy().find(effect, &self.request(arns));
            if found.directly.is_some() {
                return (index, found);
            }
            all.needs_object |= found.needs_object;
        }
        (0, all)
    }

    /// Visits each `Allow` that is about the caller and the action, whatever its resources and conditions are.
    pub(super) fn for_each_allow(&self, visit: &mut dyn FnMut(&Statement, &AccessRequest<'_>)) {
        let Question { identity_policies, ceilings, resource, principal, .. } = *self.question;
        let own = identity_policies.iter().chain(ceilings.iter().flat_map(|ceiling| &ceiling.policies));
        let of_bucket = resource.bucket().and_then(|bucket| bucket.policy.as_ref()).map(|policy| policy.policy());
        let request = self.request(self.arns.for_own_account());
        for statement in own.map(|policy| policy.policy()).chain(of_bucket).flat_map(|policy| policy.statements()) {
            let mut principals = statement.principals.iter();
            let is_for_caller = principals.all(|named| named.principal_match(principal, Effect::Allow).is_some());
            if statement.effect == Effect::Allow && is_for_caller && statement.covers(&request) {
                visit(statement, &request);
            }
        }
    }

    /// Searches the policy of the bucket, or the trust policy of the role.
    pub(super) fn find_in_resource_policy(&self, effect: Effect) -> MatchingStatements {
        let policy = match self.question.resource {
            AccessedResource::Role { trust, .. } => Some(&trust.0),
            other => other.bucket().and_then(|bucket| Some(bucket.policy.as_ref()?.policy())),
        };
        policy.map(|policy| policy.find(effect, &self.request(self.arns.for_own_account()))).unwrap_or_default()
    }

    fn request<'p>(&'p self, arns: AcceptedArns<'p>) -> AccessRequest<'p> {
        AccessRequest {
            principal: self.question.principal,
            is_bucket_owner: self.is_bucket_owner(),
            action: self.question.action,
            arns,
            keys: Keys {
                principal: self.question.principal,
                compartment: self.question.resource.bucket().map(BucketAccess::compartment),
                context: &self.context,
            },
            is_object_read: self.is_object_read,
        }
    }
}
