//! The decision: may this principal do this action on this resource?
//!
//! The *principal* is the caller: an account, one of an account's users, or an anonymous client. Two **sides** can
//! allow a request. The caller's side is the caller's account and the policies of the calling user. The resource's side
//! is the bucket's policy, the ACLs of bucket and object, and the initiator of an upload. One account **governs** the
//! resource, usually its owner (see step 4). For users of that account, permission from one side is enough. Callers
//! from other accounts need permission from both.
//!
//! # Order
//! 1. Every authenticated caller may use `sts:GetCallerIdentity`, even if a policy denies it.
//! 2. **Explicit deny.** A matching deny in a policy of the user or of the bucket refuses the request, even for the
//!    owner of the object. There is one exception: the account that owns a bucket can always read, replace and delete
//!    the bucket's policy, so it cannot lock itself out.
//! 3. Anonymous callers cannot take part in multipart uploads, unless the bucket has OSS's `public-read-write`, or
//!    the server follows MinIO's rules.
//! 4. **The governing account.** The bucket's owner governs the bucket itself. That owner also governs the writing,
//!    deleting, locking, restoring and uploading of objects. The object's owner governs reads of the object, and all
//!    access to its ACL and tags. If the bucket's ownership setting is `BucketOwnerEnforced`, the bucket's owner owns
//!    all objects.
//! 5. **The resource's side** allows the action if one of these does:
//!    - the bucket's policy, if the bucket's owner is the governing account. The bucket's *public access block* (an S3
//!      setting) can restrict a policy that is open to everybody. The policy then counts only for callers of the
//!      bucket's account;
//!    - an ACL, unless the ownership setting has switched ACLs off. Grants to public groups do not count if the public
//!      access block ignores them;
//!    - a multipart upload: the account that began it may abort it and list its parts.
//! 6. **The caller's side** allows every action if the caller is an account itself. If the caller is a user, one of the
//!    user's policies must allow the action.
//! 7. **Combining the sides.** The governing account may do everything. Its users need *either* side. For them, a rule
//!    on the resource's side counts only if it names the user or everybody. A rule for the whole account is not enough:
//!    the account must pass the right on to the user with a policy. A caller of another account needs *both* sides. An
//!    anonymous caller needs the resource's side.
//! 8. Only callers of the account that owns a bucket can read or change the bucket's policy.
//!
//! Everything else is refused.
//!
//! # Sessions and ceilings
//! A session counts as a user of its account. A `Deny` in a [`Ceiling`] counts in step 2. After step 7, each ceiling
//! must allow the action too. As on AWS there is one exception for boundaries and session policies: a rule of the
//! caller's own account on the resource's side that names the user, the session or everybody.
//!
//! # Roles
//! The trust policy must allow a caller to assume a role. The caller's side must allow it too, unless the caller
//! belongs to the role's account and the trust policy names more than that account.
//!
//! # Services
//! A service, such as `s3.amazonaws.com`, belongs to no account. Only the bucket's policy can allow it an action. For
//! the public access block, it counts as a caller of the account for which it acts. The service that delivers logs
//! also has the grants of the group `LogDelivery`.
//!
//! # Callers from MinIO
//! MinIO has no separate actions for versions. So for these callers, a bucket's policy that withholds `s3:GetObject` by
//! a `Deny` or by `NotAction` also withholds `s3:GetObjectVersion`. The same holds for each pair of [`crate::VERSIONS`].
//!
//! # KMS keys
//! The use of a KMS key is decided after step 2: it needs no `Allow`. The key service itself checks that the caller's
//! account may use the key.
//!
//! # Bucket ACLs and objects
//! `WRITE` on a bucket allows a grantee to put objects, and to delete objects that the grantee owns. An anonymous
//! grantee cannot overwrite an object that was given an ACL of its own. S3's grants on a bucket never allow reading an
//! object. `oss_acl` describes the grants of OSS.

mod named;
mod question;
mod sides;

pub use named::{NamedBuckets, named_buckets, named_prefixes};
pub use question::{
    AccessedResource, Allowed, BucketAccess, Ceiling, CeilingKind, Decision, Denied, ObjectState, Question,
};

use cairn_types::CanonicalId;
use cairn_types::s3::Permission;

use crate::Principal;
use crate::action::{Action, ActionScope};
use crate::document::Effect;
use crate::setting::CommonDenies;
use sides::{Evaluation, IdentitySide, ResourceSide};

const IAM_CEILINGS: &[CeilingKind] = &[CeilingKind::Boundary, CeilingKind::Session];

/// Decides whether the request is allowed. The module comment lists the steps.
pub fn decide(question: &Question<'_>) -> Decision {
    if question.action == Action::GetCallerIdentity {
        return question.account().map_or(Decision::Deny(Denied::NoGrant), |_| Decision::Allow(Allowed::Anyone));
    }
    let evaluation = Evaluation::new(question);
    if let Some(refused) = evaluation.explicit_deny() {
        return refused;
    }
    if matches!(question.resource, AccessedResource::KmsKey(_)) && question.account().is_some() {
        return Decision::Allow(Allowed::Anyone);
    }
    let decision = match question.resource {
        AccessedResource::Role { owner, .. } => by_trust(question, &evaluation, owner),
        _ => by_sides(question, &evaluation),
    };
    evaluation.limit(decision, &[CeilingKind::Narrowing])
}

fn by_trust(question: &Question<'_>, evaluation: &Evaluation<'_>, owner: &CanonicalId) -> Decision {
    let found = evaluation.find_in_resource_policy(Effect::Allow);
    let Some(statement) = found.any() else { return Decision::Deny(Denied::NoGrant) };
    let allowed = Decision::Allow(Allowed::BucketPolicy { statement });
    let is_inside = question.account() == Some(owner) || matches!(question.principal, Principal::WebIdentity(_));
    // Unlike on a bucket, the ceilings always count. Otherwise a role that trusts `*` would lift every session policy.
    if is_inside && found.directly.or(found.by_issuer).is_some()
        || matches!(evaluation.identity_side(), IdentitySide::Allows(_))
    {
        evaluation.limit(allowed, IAM_CEILINGS)
    } else {
        Decision::Deny(Denied::NoIdentityPolicy)
    }
}

fn by_sides(question: &Question<'_>, evaluation: &Evaluation<'_>) -> Decision {
    let is_upload = matches!(question.resource.state(), Some(ObjectState::Upload { .. }));
    let is_open = || {
        question.context.has_minio_rules()
            || question.resource.bucket().is_some_and(|bucket| bucket.opens_objects(Permission::Write))
    };
    if is_upload && *question.principal == Principal::Anonymous && !is_open() {
        return Decision::Deny(Denied::AnonymousUpload);
    }
    let Some(governor) = question.governor() else { return Decision::NeedsObject };
    match (question.principal, question.account()) {
        (Principal::Account { id, .. }, _) if Some(id) == governor.account() => Decision::Allow(Allowed::Owner),
        (_, Some(id)) if Some(id) == governor.account() => either_side(evaluation, governor),
        (_, Some(_)) => evaluation.limit(both_sides(evaluation, governor), IAM_CEILINGS),
        (_, None) => resource_side_only(evaluation, governor),
    }
}

/// Returns whether the bucket's policy explicitly denies an action to a *trusted source*. A trusted source is another
/// bucket that is allowed to replicate into this one. It needs no `Allow` in the policy, but a `Deny` stops it.
///
/// Some `Deny` statements test a property of a client's request, such as its IP address. These statements are meant for
/// clients: replication has no client request to test. So this kind of `Deny` counts only if it names a replication
/// action explicitly, such as `s3:ReplicateObject`. `s3:*` is not enough.
pub fn denies_trusted_source(question: &Question<'_>) -> bool {
    Evaluation::new(question).denies_trusted_source()
}

/// Returns whether a `Deny` could keep the caller from the action on some object of the resource, whatever its tags.
pub(crate) fn may_be_denied(question: &Question<'_>, common: CommonDenies) -> bool {
    Evaluation::new(question).may_be_denied(common)
}

/// The account that governs a resource: its rules decide who else may act on the resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Governor<'a> {
    /// The caller's own account, because the action concerns that account or a new bucket. `None` for an anonymous
    /// caller.
    Caller(Option<&'a CanonicalId>),
    BucketOwner(&'a CanonicalId),
    /// The object's owner, if that is a different account from the bucket's owner.
    ObjectOwner(&'a CanonicalId),
}

impl<'a> Governor<'a> {
    fn account(self) -> Option<&'a CanonicalId> {
        match self {
            Self::Caller(account) => account,
            Self::BucketOwner(account) | Self::ObjectOwner(account) => Some(account),
        }
    }
}

impl<'a> Question<'a> {
    fn account(&self) -> Option<&'a CanonicalId> {
        self.principal.account().map(|(account, _)| account)
    }

    /// Returns `None` if the governor depends on an object that was not read yet.
    fn governor(&self) -> Option<Governor<'a>> {
        let Some(bucket) = self.resource.bucket() else { return Some(Governor::Caller(self.account())) };
        let of_bucket = Some(Governor::BucketOwner(&bucket.owner));
        if self.action.scope() != ActionScope::OwnedObject || !bucket.ownership.has_acls() {
            return of_bucket;
        }
        match self.resource.state() {
            Some(ObjectState::Unread) => None,
            Some(ObjectState::Present { owner, .. }) if *owner != bucket.owner => Some(Governor::ObjectOwner(owner)),
            None | Some(ObjectState::Absent | ObjectState::Upload { .. } | ObjectState::Present { .. }) => of_bucket,
        }
    }
}

/// Returns whether the action reads or changes a bucket's policy.
fn is_about_policy(action: Action) -> bool {
    matches!(action, Action::GetBucketPolicy | Action::PutBucketPolicy | Action::DeleteBucketPolicy)
}

/// Decides for a user of the governing account. Permission from either side is enough.
fn either_side(evaluation: &Evaluation<'_>, governor: Governor<'_>) -> Decision {
    let own = match evaluation.identity_side() {
        IdentitySide::Allows(allowed) => Decision::Allow(allowed),
        IdentitySide::NeedsObject => Decision::NeedsObject,
        IdentitySide::Silent => Decision::Deny(Denied::NoIdentityPolicy),
    };
    let own = evaluation.limit(own, IAM_CEILINGS);
    if own.is_allowed() {
        return own;
    }
    match evaluation.resource_side(governor) {
        ResourceSide { directly: Some(allowed), .. } => Decision::Allow(allowed),
        ResourceSide { needs_object: true, .. } => Decision::NeedsObject,
        ResourceSide { by_issuer: Some(allowed), .. } => evaluation.limit(Decision::Allow(allowed), IAM_CEILINGS),
        ResourceSide { .. } => own,
    }
}

/// Decides for an authenticated caller from another account. Both sides must allow the action.
fn both_sides(evaluation: &Evaluation<'_>, governor: Governor<'_>) -> Decision {
    let identity = evaluation.identity_side();
    if identity == IdentitySide::Silent {
        return Decision::Deny(Denied::NoIdentityPolicy);
    }
    let resource = evaluation.resource_side(governor);
    match (resource.directly.or(resource.by_issuer).or(resource.by_account), identity) {
        (Some(_), IdentitySide::Allows(_)) if is_about_policy(evaluation.action()) => {
            Decision::Deny(Denied::OtherAccount)
        }
        (Some(allowed), IdentitySide::Allows(_)) => Decision::Allow(allowed),
        (Some(_), IdentitySide::NeedsObject | IdentitySide::Silent) => Decision::NeedsObject,
        (None, _) => resource.refusal(),
    }
}

/// Decides for an anonymous caller or a service. Only the resource's side can allow the action.
fn resource_side_only(evaluation: &Evaluation<'_>, governor: Governor<'_>) -> Decision {
    let resource = evaluation.resource_side(governor);
    match resource.directly {
        Some(_) if is_about_policy(evaluation.action()) => Decision::Deny(Denied::OtherAccount),
        Some(allowed) => Decision::Allow(allowed),
        None => resource.refusal(),
    }
}
