//! Asks the policy engine for one decision and turns a denial into an S3 error.

use std::cell::{Cell, OnceCell};

use cairn_catalog::rows::VersionRow;
use cairn_policy::{AccessedResource, Acl, Action, Decision, Denied, ObjectState, Principal, Question, decide};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::{Grant, Group, Permission};
use cairn_types::{CanonicalId, VersionOrder};

use super::conditions::Context;
use super::right::{Right, RightTarget};
use crate::buckets::Bucket;
use crate::request::Exchange;

/// Stands for the version of a missing object. It matches no real version.
pub(crate) fn no_version() -> VersionOrder {
    VersionOrder::default()
}

/// The facts known so far about the object or upload that a right applies to.
#[derive(Clone, Debug)]
pub(super) enum TargetState {
    Unread,
    /// The object or upload does not exist.
    Absent,
    Object(ObjectAccess),
    /// A multipart upload, with the id of the account that started it.
    Upload(CanonicalId),
}

/// The attributes of an object that decisions depend on.
#[derive(Clone, Debug)]
pub(super) struct ObjectAccess {
    order: VersionOrder,
    owner: CanonicalId,
    acl: Option<Acl>,
    tags: Vec<(String, String)>,
}

impl TargetState {
    /// Returns the state of a version that was read. A delete marker counts as a missing object.
    ///
    /// # Errors
    /// `AccessDenied` if the ACL cannot be decoded: ignoring the ACL could grant too much access.
    pub(super) fn of(version: &VersionRow) -> Result<Self, S3Error> {
        if version.is_marker() {
            return Ok(Self::Absent);
        }
        let meta = &version.meta;
        let acl = meta.acl.clone().map(Acl::decode).transpose().map_err(|error| {
            tracing::error!(%error, "the ACL of an object cannot be read");
            S3Error::new(S3ErrorCode::AccessDenied)
        })?;
        Ok(Self::Object(ObjectAccess { order: version.order, owner: meta.owner.clone(), acl, tags: meta.tags.clone() }))
    }

    /// Returns an imaginary object whose ACL gives everybody full control. It is used to ask whether any ACL could have
    /// allowed access to an object that does not exist.
    pub(super) fn open_to_all(owner: &CanonicalId) -> Self {
        let grant = Grant::to_group(Group::AllUsers, Permission::FullControl);
        let acl = Acl::new(vec![grant]).expect("one grant is not too many");
        let (order, owner) = (no_version(), owner.clone());
        Self::Object(ObjectAccess { order, owner, acl: Some(acl), tags: Vec::new() })
    }

    /// Returns the `VersionOrder` that identifies the object's version. For any state other than `Object`, returns
    /// [`no_version`].
    pub(super) fn order(&self) -> VersionOrder {
        match self {
            Self::Object(object) => object.order,
            Self::Unread | Self::Absent | Self::Upload(_) => no_version(),
        }
    }

    fn tags(&self) -> &[(String, String)] {
        match self {
            Self::Object(object) => &object.tags,
            Self::Unread | Self::Absent | Self::Upload(_) => &[],
        }
    }

    fn for_policy(&self) -> ObjectState<'_> {
        match self {
            Self::Unread => ObjectState::Unread,
            Self::Absent => ObjectState::Absent,
            Self::Object(object) => ObjectState::Present { owner: &object.owner, acl: object.acl.as_ref() },
            Self::Upload(initiator) => ObjectState::Upload { initiator: Some(initiator) },
        }
    }
}

/// Decides whether the caller has `right`, which applies to `bucket` or to something in it.
pub(super) fn decide_right(
    exchange: &Exchange,
    bucket: &Bucket,
    right: &Right,
    target_state: &TargetState,
) -> Decision {
    decide_in_context(exchange, bucket, right, target_state, &context_of(exchange, bucket, right, target_state))
}

/// Returns whether `right` is denied for every version of its object, whatever the version's id, ACL and tags.
pub(super) fn is_always_denied(exchange: &Exchange, bucket: &Bucket, right: &Right) -> bool {
    let unread = TargetState::Unread;
    let context = context_of(exchange, bucket, right, &unread);
    let decision = decide_in_context(exchange, bucket, right, &unread, &context);
    matches!(decision, Decision::Deny(_)) && !context.was_version_read.get()
}

/// Decides like `decide_right`, with the condition values in `context`. If a part of the bucket's configuration cannot
/// be read (`bucket.fault`), denies everything except the owner's attempt to replace such a part (see `is_repair`).
fn decide_in_context(
    exchange: &Exchange,
    bucket: &Bucket,
    right: &Right,
    target_state: &TargetState,
    context: &Context<'_>,
) -> Decision {
    let access = &bucket.access;
    if bucket.fault.is_some() && !is_repair(exchange, bucket, right.action) {
        return Decision::Deny(Denied::NoGrant);
    }
    let resource = match &right.target {
        RightTarget::Bucket | RightTarget::Listing(_) => AccessedResource::Bucket(access),
        RightTarget::Object(key, _) => {
            AccessedResource::Object { bucket: access, key, state: target_state.for_policy() }
        }
        RightTarget::NewObject(key) => AccessedResource::Object { bucket: access, key, state: ObjectState::Absent },
        RightTarget::Upload(key, _) => {
            let state = match target_state {
                TargetState::Upload(_) => target_state.for_policy(),
                TargetState::Unread | TargetState::Absent | TargetState::Object(_) => {
                    ObjectState::Upload { initiator: None }
                }
            };
            AccessedResource::Object { bucket: access, key, state }
        }
    };
    ask(exchange, right.action, resource, context)
}

fn context_of<'a>(
    exchange: &'a Exchange,
    bucket: &'a Bucket,
    right: &'a Right,
    target_state: &'a TargetState,
) -> Context<'a> {
    Context {
        request: &exchange.facts,
        user_tags: exchange.caller.tags(),
        own_namespace: exchange.caller.namespace(),
        own_account: exchange.caller.principal().account().map(|(_, number)| number),
        region: exchange.gateway.settings().region(),
        namespace: &bucket.access.namespace,
        version: match &right.target {
            RightTarget::Object(_, version) => *version,
            _ => None,
        },
        was_version_read: Cell::new(false),
        prefix: match &right.target {
            RightTarget::Listing(key) => Some(key.as_str()),
            _ => None,
        },
        object_tags: target_state.tags(),
        new_tags: OnceCell::new(),
    }
}

/// Checks that the caller may perform `action` on a resource other than the request's bucket: the caller's account, a
/// new bucket, or all keys of a replication destination.
///
/// # Errors
/// `AccessDenied`
pub(super) fn require_on_resource(
    exchange: &Exchange,
    action: Action,
    resource: AccessedResource<'_>,
) -> Result<(), S3Error> {
    let context = Context {
        request: &exchange.facts,
        user_tags: exchange.caller.tags(),
        own_namespace: exchange.caller.namespace(),
        own_account: exchange.caller.principal().account().map(|(_, number)| number),
        region: exchange.gateway.settings().region(),
        namespace: exchange.namespace.as_str(),
        version: None,
        was_version_read: Cell::new(false),
        prefix: None,
        object_tags: &[],
        new_tags: OnceCell::new(),
    };
    require_allowed(ask(exchange, action, resource, &context))
}

fn ask(exchange: &Exchange, action: Action, resource: AccessedResource<'_>, context: &Context<'_>) -> Decision {
    let caller = &exchange.caller;
    let (principal, identity_policies) = (caller.principal(), caller.policies());
    let decision = decide(&Question { principal, identity_policies, action, resource, context });
    if let Decision::Deny(why) = decision {
        tracing::debug!(action = action.as_str(), ?why, "access denied");
    }
    decision
}

/// Returns whether the action repairs a bucket whose configuration cannot be read. Until the repair, all other actions
/// are refused. Only the owning account itself may repair the bucket, not its users.
fn is_repair(exchange: &Exchange, bucket: &Bucket, action: Action) -> bool {
    let is_owner = match exchange.caller.principal() {
        Principal::Account { id, .. } => *id == bucket.access.owner,
        Principal::Anonymous | Principal::User { .. } => false,
    };
    let replaces_configuration = matches!(
        action,
        Action::PutBucketPolicy
            | Action::DeleteBucketPolicy
            | Action::PutBucketAcl
            | Action::PutBucketPublicAccessBlock
            | Action::PutBucketRequestPayment
    );
    is_owner && replaces_configuration
}

/// Turns every decision except `Allow` into an S3 error.
pub(super) fn require_allowed(decision: Decision) -> Result<(), S3Error> {
    match decision {
        Decision::Allow(_) => Ok(()),
        Decision::Deny(Denied::OtherAccount) => Err(S3ErrorCode::MethodNotAllowed.into()),
        Decision::Deny(_) | Decision::NeedsObject => Err(S3ErrorCode::AccessDenied.into()),
    }
}
