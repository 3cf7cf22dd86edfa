//! Asks the policy engine for one decision and turns a denial into an S3 error.

use std::cell::{Cell, OnceCell};
use std::sync::LazyLock;

use bytes::Bytes;
use cairn_catalog::command::{AclChange, CheckedObject, TagsChange};
use cairn_catalog::rows::{VersionRow, VersioningMode};
use cairn_model::buckets::{Bucket, is_private_replica};
use cairn_model::kms::KeyId;
use cairn_policy::{
    AccessedResource, Acl, Action, Allowed, BucketAccess, ConditionKey, Decision, Denied, ObjectState, Principal,
    RequestContext, Values,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::{Grant, Group, Permission};
use cairn_types::{CanonicalId, VersionOrder};

use super::conditions::ConditionValues;
use super::right::{Right, RightTarget};
use super::{minio, originals};
use crate::request::Exchange;

/// The facts known so far about the object or upload that a right applies to.
#[derive(Clone, Debug)]
pub(super) enum TargetState {
    Unread,
    /// The object or upload does not exist.
    Absent,
    Object(ObjectAccess),
    /// An object whose ACL cannot be decoded. Its owner may replace the ACL. Every other right that the first stage of
    /// the access check left undecided is denied on it.
    Damaged(ObjectAccess),
    /// A multipart upload, with the id of the account that started it.
    Upload(CanonicalId),
}

/// The attributes of an object that decisions depend on.
#[derive(Clone, Debug)]
pub(super) struct ObjectAccess {
    order: VersionOrder,
    owner: CanonicalId,
    acl: Option<Acl>,
    /// `acl` as the version's row has it.
    stored_acl: Option<Bytes>,
    is_private_replica: bool,
    tags: Vec<(String, String)>,
}

impl TargetState {
    /// Returns the state of a version that was read. A delete marker counts as a missing object.
    pub(super) fn of(version: &VersionRow) -> Self {
        if version.is_marker() {
            return Self::Absent;
        }
        let meta = &version.meta;
        let with_acl = |acl| ObjectAccess {
            order: version.order,
            owner: meta.owner.clone(),
            acl,
            stored_acl: meta.acl.clone(),
            is_private_replica: is_private_replica(version),
            tags: meta.tags.clone(),
        };
        match meta.acl.clone().map(Acl::decode).transpose() {
            // The author of a replica's grant of writing needed rights only in the source bucket.
            Ok(acl) if version.replica.is_some() => Self::Object(with_acl(acl.map(Acl::without_open_writing))),
            Ok(acl) => Self::Object(with_acl(acl)),
            Err(error) => {
                tracing::error!(%error, "the ACL of an object cannot be read");
                Self::Damaged(with_acl(None))
            }
        }
    }

    /// Returns an imaginary object whose ACL gives everybody full control. It stands in for a missing object.
    pub(super) fn open_to_all(owner: &CanonicalId) -> Self {
        let grant = Grant::to_group(Group::AllUsers, Permission::FullControl);
        Self::imagined(owner, Some(Acl::new(vec![grant]).expect("one grant is not too many")))
    }

    /// Returns an imaginary object without ACL and tags.
    pub(super) fn private_to(owner: &CanonicalId) -> Self {
        Self::imagined(owner, None)
    }

    fn imagined(owner: &CanonicalId, acl: Option<Acl>) -> Self {
        Self::Object(ObjectAccess {
            order: VersionOrder::default(),
            owner: owner.clone(),
            acl,
            stored_acl: None,
            is_private_replica: false,
            tags: Vec::new(),
        })
    }

    /// Returns the version that was read, if the target is an existing object.
    pub(super) fn version(&self) -> Option<VersionOrder> {
        match self {
            Self::Object(object) => Some(object.order),
            Self::Unread | Self::Absent | Self::Damaged(_) | Self::Upload(_) => None,
        }
    }

    fn tags(&self) -> &[(String, String)] {
        match self {
            Self::Object(object) | Self::Damaged(object) => &object.tags,
            Self::Unread | Self::Absent | Self::Upload(_) => &[],
        }
    }

    /// Returns whether this is an object whose own ACL is OSS's `public-read-write`.
    pub(super) fn is_open_for_writing(&self, bucket: &BucketAccess) -> bool {
        let Self::Object(ObjectAccess { acl: Some(acl), owner, .. }) = self else { return false };
        acl.opens_object_of(Permission::Write, owner, bucket)
    }

    fn for_policy(&self, bucket: &BucketAccess) -> ObjectState<'_> {
        static NO_GRANTS: LazyLock<Acl> = LazyLock::new(Acl::default);
        match self {
            Self::Unread => ObjectState::Unread,
            Self::Absent => ObjectState::Absent,
            Self::Object(object) | Self::Damaged(object) => {
                let is_closed = object.is_private_replica && bucket.inherited_acl().is_public();
                let acl = object.acl.as_ref().or_else(|| is_closed.then(|| &*NO_GRANTS));
                ObjectState::Present { owner: &object.owner, acl }
            }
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
    let values = values_for_right(exchange, bucket, right, target_state);
    let decision = decide_with_values(exchange, bucket, right, target_state, &values);
    if matches!(decision, Decision::Allow(Allowed::ObjectAcl | Allowed::BucketAcl)) {
        exchange.note_acl();
    }
    decision
}

/// Returns the attributes of an object on which the decision about `right` rests. The caller fills in the key.
pub(super) fn checked_object(
    exchange: &Exchange,
    bucket: &Bucket,
    right: &Right,
    target_state: &TargetState,
) -> CheckedObject {
    let (TargetState::Object(object) | TargetState::Damaged(object)) = target_state else {
        return CheckedObject::default();
    };
    let values = values_for_right(exchange, bucket, right, target_state);
    let decision = decide_with_values(exchange, bucket, right, target_state, &values);
    // A grant on the bucket can depend on the object's ACL too: an anonymous writer may not overwrite an ACL.
    let uses_acl = matches!(decision, Decision::Allow(Allowed::ObjectAcl | Allowed::BucketAcl));
    CheckedObject {
        owner: Some(object.owner.clone()),
        tags: values.were_tags_tested.get().then(|| TagsChange { tags: object.tags.clone(), ..TagsChange::default() }),
        acl: uses_acl.then(|| AclChange { acl: object.stored_acl.clone(), ..AclChange::default() }),
        ..CheckedObject::default()
    }
}

/// Returns whether `right` is denied for every version of its object, whatever the version's id, ACL and tags.
pub(super) fn is_always_denied(exchange: &Exchange, bucket: &Bucket, right: &Right) -> bool {
    let unread = TargetState::Unread;
    let values = values_for_right(exchange, bucket, right, &unread);
    let decision = decide_with_values(exchange, bucket, right, &unread, &values);
    // If a condition tested the version id, another id could give another decision.
    matches!(decision, Decision::Deny(_)) && !values.was_version_tested.get()
}

/// Returns whether the denied `right` would be allowed on an object whose own ACL is OSS's `public-read-write`.
pub(super) fn is_allowed_on_open_object(exchange: &Exchange, bucket: &Bucket, right: &Right) -> bool {
    let is_write =
        matches!((right.action, &right.target), (Action::PutObject | Action::DeleteObject, RightTarget::Object(..)));
    // With DeleteObjects, a stranger could cause a thousand lookups in any private bucket.
    if !is_write || exchange.operation == "DeleteObjects" {
        return false;
    }
    let acl = Acl::new(vec![Grant::to_group(Group::OssUsers, Permission::Write)]).expect("one grant is not too many");
    let state = TargetState::imagined(&bucket.access.owner, Some(acl));
    decide_with_values(exchange, bucket, right, &state, &values_for_right(exchange, bucket, right, &state)).is_allowed()
}

/// Returns whether the caller's own RAM policies allow `action` on the bucket, without help from any other grant.
pub(super) fn is_allowed_by_ram(exchange: &Exchange, bucket: &Bucket, action: Action) -> bool {
    let mut permissions = exchange.caller.permissions().clone();
    permissions.policies.retain(|policy| policy.is_ram());
    let access = BucketAccess { policy: None, acl: None, ..bucket.access.clone() };
    let (right, state) = (Right::on_bucket(action), TargetState::Absent);
    let values = values_for_right(exchange, bucket, &right, &state);
    !permissions.policies.is_empty()
        && permissions.decide(action, AccessedResource::Bucket(&access), &values).is_allowed()
}

/// Returns whether `right` is allowed; `None` if other tags could give another decision.
pub(super) fn decide_before_tags(
    exchange: &Exchange,
    bucket: &Bucket,
    right: &Right,
    state: &TargetState,
) -> Option<bool> {
    if matches!(decide_right(exchange, bucket, right, &TargetState::Unread), Decision::Deny(_)) {
        return Some(false);
    }
    let values = values_for_right(exchange, bucket, right, state);
    let decision = decide_with_values(exchange, bucket, right, state, &values);
    (!values.were_tags_tested.get()).then(|| decision.is_allowed())
}

/// Decides like `decide_right`, with the condition values in `values`.
pub(super) fn decide_with_values(
    exchange: &Exchange,
    bucket: &Bucket,
    right: &Right,
    target_state: &TargetState,
    values: &ConditionValues<'_>,
) -> Decision {
    // A stored policy or ACL that cannot be decoded could contain a restriction. So deny everything until the owner
    // has replaced that policy or ACL.
    if bucket.fault.is_some() && !is_repair(exchange, bucket, right.action) {
        return Decision::Deny(Denied::NoGrant);
    }
    let decide = |access: &BucketAccess| decide_under(exchange, access, right, target_state, values);
    let decision = decide(&bucket.access);
    if decision.is_allowed() && originals::is_guarded(exchange, bucket, right) {
        return originals::decide_guarded(exchange, bucket, decide);
    }
    decision
}

fn decide_under(
    exchange: &Exchange,
    access: &BucketAccess,
    right: &Right,
    target_state: &TargetState,
    values: &ConditionValues<'_>,
) -> Decision {
    let resource = match &right.target {
        RightTarget::Bucket | RightTarget::Listing(_) => AccessedResource::Bucket(access),
        RightTarget::Object(key, _) => {
            AccessedResource::Object { bucket: access, key, state: target_state.for_policy(access) }
        }
        RightTarget::SomeKey(prefix) => {
            AccessedResource::SomeKey { bucket: access, prefix, state: target_state.for_policy(access) }
        }
        RightTarget::NewObject(key) => AccessedResource::Object { bucket: access, key, state: ObjectState::Absent },
        RightTarget::Upload(key, _) => {
            // An unread or missing upload has no known initiator. If the initiator matters, `check_bucket_rights`
            // leaves the right to the second stage, which reads the upload.
            let initiator = match target_state {
                TargetState::Upload(initiator) => Some(initiator),
                TargetState::Unread | TargetState::Absent | TargetState::Object(_) | TargetState::Damaged(_) => None,
            };
            AccessedResource::Object { bucket: access, key, state: ObjectState::Upload { initiator } }
        }
    };
    let mut decision = ask(exchange, resource, values);
    if values.is_from_minio {
        let is_foreign = matches!(target_state, TargetState::Object(object) if object.owner != access.owner);
        let stand_in = minio::action_in_place_of(right).filter(|_| !is_foreign && values.identity.is_some());
        let of_stand_in = stand_in.map(|action| {
            ask(exchange, AccessedResource::Bucket(access), &values_of_request(exchange, action, &access.namespace))
        });
        decision = minio::amend(decision, right, of_stand_in);
    }
    if values.lacks_upload.get() {
        return Decision::NeedsObject;
    }
    let repairs_acl = matches!(right.action, Action::PutObjectAcl | Action::PutObjectVersionAcl)
        && decision == Decision::Allow(Allowed::Owner);
    if matches!(target_state, TargetState::Damaged(_)) && !repairs_acl {
        return Decision::Deny(Denied::NoGrant);
    }
    decision
}

pub(super) fn values_for_right<'a>(
    exchange: &'a Exchange,
    bucket: &'a Bucket,
    right: &'a Right,
    target_state: &'a TargetState,
) -> ConditionValues<'a> {
    let (version, prefix) = match &right.target {
        RightTarget::Object(_, version) => (version.clone(), None),
        RightTarget::Listing(key) => (None, Some(key.as_str())),
        RightTarget::Bucket | RightTarget::SomeKey(_) | RightTarget::NewObject(_) | RightTarget::Upload(..) => {
            (None, None)
        }
    };
    ConditionValues {
        version,
        prefix,
        object_tags: target_state.tags(),
        has_versions: bucket.settings.versioning != VersioningMode::Off,
        ..values_of_request(exchange, right.action, &bucket.access.namespace)
    }
}

/// Returns the values for policy conditions that come from the request and its caller.
pub(super) fn values_of_request<'a>(exchange: &'a Exchange, action: Action, namespace: &'a str) -> ConditionValues<'a> {
    ConditionValues {
        action,
        request: &exchange.facts,
        user_tags: &exchange.caller.permissions().tags,
        identity: exchange.caller.identity(),
        is_from_minio: exchange.is_from_minio(),
        access_key: exchange.caller.identity().and_then(|identity| identity.access_key()),
        token: exchange.caller.identity().and_then(|identity| identity.token()),
        caller_namespace: exchange.caller.namespace(),
        caller_account: exchange.caller.principal().account().map(|(_, number)| number),
        region: exchange.gateway.settings().region(),
        namespace,
        new_compartment: None,
        version: None,
        was_version_tested: Cell::new(false),
        lacks_upload: Cell::new(false),
        were_tags_tested: Cell::new(false),
        prefix: None,
        object_tags: &[],
        has_versions: false,
        new_tags: OnceCell::new(),
    }
}

/// The condition keys that every request has, such as its address and its time.
pub(crate) struct CommonValues<'a>(pub(crate) &'a Exchange);

impl RequestContext for CommonValues<'_> {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        values_of_request(self.0, Action::GetCallerIdentity, "").values(key).into_owned()
    }

    fn has_minio_rules(&self) -> bool {
        self.0.is_from_minio()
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
    let mut values = values_of_request(exchange, action, exchange.namespace.as_str());
    if matches!(resource, AccessedResource::NewBucket(_)) {
        values.new_compartment = exchange.new_compartment();
    }
    require_allowed(ask(exchange, resource, &values))
}

/// Checks that no policy of the caller denies `action` on a KMS key. The policies of a caller stay the same during a
/// request, so a retry need not repeat this check.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_key_use(exchange: &Exchange, action: Action, key: &KeyId) -> Result<(), S3Error> {
    let permissions = exchange.caller.permissions();
    if permissions.policies.is_empty() && permissions.ceilings.is_empty() {
        return Ok(());
    }
    let arn = key.arn(exchange.gateway.settings().region());
    require_on_resource(exchange, action, AccessedResource::KmsKey(&arn)).map_err(|_| {
        let message = format!("A policy of your user denies {} on the key '{arn}'.", action.as_str());
        S3Error::with_message(S3ErrorCode::AccessDenied, message)
    })
}

fn ask(exchange: &Exchange, resource: AccessedResource<'_>, values: &ConditionValues<'_>) -> Decision {
    let action = values.action;
    let decision = exchange.caller.permissions().decide(action, resource, values);
    if let Decision::Deny(why) = decision {
        tracing::debug!(action = action.as_str(), ?why, "access denied");
    }
    decision
}

/// Returns whether the bucket's owner is replacing an access setting, such as the policy or the ACL. Only the owning
/// account itself counts as the owner here, not its users.
fn is_repair(exchange: &Exchange, bucket: &Bucket, action: Action) -> bool {
    let is_owner = matches!(exchange.caller.principal(), Principal::Account { id, .. } if *id == bucket.access.owner);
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
        // Only the bucket's own account may read or change the bucket policy. If a policy grants this to anybody else,
        // S3 still refuses, but with 405.
        Decision::Deny(Denied::OtherAccount) => Err(S3ErrorCode::MethodNotAllowed.into()),
        Decision::Deny(Denied::ProtectedOriginal) => Err(originals::refusal()),
        Decision::Deny(_) | Decision::NeedsObject => Err(S3ErrorCode::AccessDenied.into()),
    }
}
