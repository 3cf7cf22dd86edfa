//! Decides whether work that outlasts its authorisation may go on.
//!
//! A bucket's rule acts for the bucket's account, so it outlives the user who set it. It asks [`review`] before each
//! turn, and for each object that it stores. A request acts for its caller. A watch asks every few seconds, and a
//! request with a body asks when the body has arrived.
//!
//! A sign-in to the console is a token, so each of its requests finds its caller anew (`identity::sign_in`).
//!
//! # Invariants
//! The answers come from the caches of accounts and identities, so they follow a change within 5 s.

use std::sync::Arc;

use cairn_policy::{
    AccessedResource, Action, Decision, Denied, ObjectState, Principal, Question, RequestContext, decide,
};
use cairn_runtime::boxed;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{CanonicalId, ObjectKey, UnixMillis};

use crate::Model;
use crate::buckets::{Bucket, unreadable_default};
use crate::identity::{Identities, Identity};

/// Explains a pause to operators.
pub const PAUSE_REASON: &str = "the bucket's account is disabled";

#[derive(Clone, Copy)]
pub enum Work<'a> {
    /// A turn of a rule of this account. No policy is asked.
    Rule(&'a CanonicalId),
    Write(&'a RuleWrite<'a>),
    /// A write whose object would be lost by a pause. Only the target's policy is asked.
    LastWrite(&'a RuleWrite<'a>),
    Request {
        /// `None` for an anonymous caller.
        caller: Option<&'a Identity>,
        /// The account of the request's bucket, if the bucket is known.
        owner: Option<&'a CanonicalId>,
        /// The time at which the credentials must be unexpired: the start of an upload, and the present for a watch.
        valid_at: UnixMillis,
    },
}

/// An object that a rule is about to store.
pub struct RuleWrite<'a> {
    /// The account of the rule's bucket.
    pub owner: &'a CanonicalId,
    /// The writer, as the target's policy sees it.
    pub principal: &'a Principal,
    pub target: &'a Bucket,
    pub key: &'a ObjectKey,
    pub context: &'a (dyn RequestContext + Sync),
    /// Whether the rule's author has lent its right. Only a `Deny` then stops the rule.
    pub has_lent_right: bool,
}

/// The reason for which work must not go on.
#[derive(Debug, thiserror::Error)]
pub enum Lapse {
    /// The work waits until the account is enabled.
    #[error("{PAUSE_REASON}")]
    Paused,
    #[error("the destination's account is disabled")]
    TargetDisabled,
    #[error("the bucket's policy does not allow s3:PutObject")]
    Denied,
    /// The caller's credentials have ended, or the facts cannot be read.
    #[error("{}", .0.message)]
    Failed(S3Error),
}

/// Checks that the accounts of `work` are enabled, that its caller still exists, and that no `Deny` stops its write.
///
/// Returns the caller with its present policies, which can be the same value as before. The gateway decides the rights
/// of a request with them, because only it knows the request.
pub async fn review(identities: &Identities, work: Work<'_>) -> Result<Option<Arc<Identity>>, Lapse> {
    let owner = match work {
        Work::Rule(owner) => Some(owner),
        Work::Write(write) => Some(write.owner),
        Work::LastWrite(_) => None,
        Work::Request { owner, .. } => owner,
    };
    if let Some(owner) = owner
        && is_disabled(identities, owner).await?
    {
        return Err(Lapse::Paused);
    }
    match work {
        Work::Rule(_) | Work::Request { caller: None, .. } => Ok(None),
        Work::Write(write) if is_disabled(identities, &write.target.access.owner).await? => Err(Lapse::TargetDisabled),
        Work::Write(write) | Work::LastWrite(write) => write.ask_policy().map(|()| None),
        Work::Request { caller: Some(caller), valid_at, .. } => {
            identities.renew(caller, valid_at).await.map(Some).map_err(Lapse::Failed)
        }
    }
}

/// A deleted account does not count as disabled, so that the last events of its buckets are still sent.
async fn is_disabled(identities: &Identities, account: &CanonicalId) -> Result<bool, Lapse> {
    Ok(identities.accounts().find(account).await.map_err(Lapse::Failed)?.require_open().is_err())
}

impl Model {
    /// Returns whether the rules of an account's buckets must wait. They also wait while its state is unknown.
    #[boxed]
    pub async fn is_paused(&self, owner: &CanonicalId) -> bool {
        review(self.identities(), Work::Rule(owner)).await.is_err()
    }
}

impl RuleWrite<'_> {
    fn ask_policy(&self) -> Result<(), Lapse> {
        if let Some(fault) = &self.target.fault {
            return Err(Lapse::Failed(unreadable_default(fault)));
        }
        let decision = decide(&Question {
            principal: self.principal,
            identity_policies: &[],
            ceilings: &[],
            action: Action::PutObject,
            resource: AccessedResource::Object {
                bucket: &self.target.access,
                key: self.key,
                state: ObjectState::Absent,
            },
            context: self.context,
        });
        let is_allowed = decision.is_allowed() || (self.has_lent_right && decision == Decision::Deny(Denied::NoGrant));
        if is_allowed { Ok(()) } else { Err(Lapse::Denied) }
    }
}

/// Gives the answer to a client's request.
impl From<Lapse> for S3Error {
    fn from(lapse: Lapse) -> Self {
        match lapse {
            Lapse::Paused => Self::with_message(S3ErrorCode::AccessDenied, "The bucket's account is disabled."),
            Lapse::TargetDisabled | Lapse::Denied => S3ErrorCode::AccessDenied.into(),
            Lapse::Failed(error) => error,
        }
    }
}
