//! Says whether a request would be denied, without making it. The console hides its controls by these answers.
//!
//! The decision is the pipeline's own (`ruling`). Only the parameters of the request are still open, such as its tags.
//! They count in the caller's favour, so an answer is either "denied" or "perhaps".
//!
//! # Invariants
//! No request is admitted by a forecast. An answer tells only what the request itself would tell, and lists only the
//! buckets in which the caller has a right.

mod bucket_list;

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_objects::{ObjectError, ReadRequest};
use cairn_policy::{AccessedResource, Action, ActionScope, Allowed, BucketRef, Decision, NamedBuckets};
use cairn_runtime::boxed;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;

pub use self::bucket_list::{BucketUse, VisibleBucket, VisibleBuckets};
use super::conditions::ConditionValues;
use super::right::{Right, RightTarget};
use super::ruling::{TargetState, decide_with_values, values_for_right, values_of_request};
use crate::limits::NAMED_BUCKETS_MAX;
use crate::request::{Exchange, catalog_failed};

/// A right that a request would need.
#[derive(Clone, Copy, Debug)]
pub struct Need<'a> {
    pub action: Action,
    /// `NAME` or `NAMESPACE:NAME`.
    pub bucket: Option<&'a str>,
    pub key: Option<&'a str>,
    /// For a listing, its parameter `prefix`. For an action on objects, some key that begins with this text.
    pub prefix: Option<&'a str>,
    /// The ARN for an action of IAM. Without it, some resource of IAM is meant.
    pub resource: Option<&'a str>,
}

/// Forecasts decisions for one caller, at one moment.
pub struct Forecast {
    exchange: Exchange,
    /// The object that was read last, with its bucket. A page asks many questions about one object.
    object: Option<(Arc<Bucket>, ObjectKey, TargetState)>,
}

impl Forecast {
    pub(crate) fn new(exchange: Exchange) -> Self {
        Self { exchange, object: None }
    }

    /// Returns false if the request would be denied, whatever its parameters are. A missing bucket denies nothing.
    ///
    /// # Errors
    /// The metadata does not answer.
    #[boxed]
    pub async fn may(&mut self, need: Need<'_>) -> Result<bool, S3Error> {
        let Need { action, bucket, key, prefix, resource } = need;
        let resource = match (action.scope(), bucket, resource) {
            (ActionScope::Account, ..) => AccessedResource::OwnAccount,
            (ActionScope::Identity, _, Some(arn)) => AccessedResource::Named(arn),
            (ActionScope::Identity, _, None) => AccessedResource::SomeArn("arn:aws:iam:"),
            (ActionScope::KmsKey, _, Some(arn)) => AccessedResource::KmsKey(arn),
            (ActionScope::KmsKey, _, None) => return Ok(true),
            (_, None, _) if action == Action::CreateBucket => return self.may_create_some_bucket().await,
            (_, None, _) => return Ok(true),
            (_, Some(name), _) if action == Action::CreateBucket => return Ok(self.may_create(name)),
            (_, Some(name), _) => return self.may_in_bucket(action, name, Place { key, prefix }).await,
        };
        Ok(is_possible(self.decide(action, resource)))
    }

    async fn may_in_bucket(&mut self, action: Action, name: &str, place: Place<'_>) -> Result<bool, S3Error> {
        let Some(bucket) = self.find_bucket(name).await? else { return Ok(true) };
        if bucket.account().require_open().is_err() {
            return Ok(false);
        }
        if action.scope() == ActionScope::Bucket {
            return Ok(self.may_on_bucket(&bucket, action, place.prefix));
        }
        let Some(key) = place.key else { return Ok(self.may_below(&bucket, action, place.prefix.unwrap_or_default())) };
        let Ok(key) = ObjectKey::parse(key.to_owned()) else { return Ok(true) };
        let right = Right::on_object(action, &key, None);
        if self.may_without_acl(&bucket, &right) {
            return Ok(true);
        }
        if !bucket.access.ownership.has_acls() {
            return Ok(false);
        }
        let state = self.read_object(&bucket, key).await?;
        Ok(self.may_in_state(&bucket, &right, &state))
    }

    fn may_on_bucket(&self, bucket: &Bucket, action: Action, prefix: Option<&str>) -> bool {
        let right = Right::on_bucket(action);
        let state = TargetState::Absent;
        let values = ConditionValues { prefix, ..values_for_right(&self.exchange, bucket, &right, &state) };
        is_possible(decide_with_values(&self.exchange, bucket, &right, &state, &values))
    }

    /// The ACLs of single objects do not count here. Otherwise everybody could perhaps do everything in any folder.
    fn may_below(&self, bucket: &Bucket, action: Action, prefix: &str) -> bool {
        self.may_without_acl(bucket, &Right::on(action, RightTarget::SomeKey(prefix.to_owned())))
    }

    /// Tries a new object, and an object or upload of the caller's own account.
    fn may_without_acl(&self, bucket: &Bucket, right: &Right) -> bool {
        let own = match right.action {
            Action::AbortMultipartUpload | Action::ListMultipartUploadParts => {
                TargetState::Upload(self.exchange.writer())
            }
            _ => TargetState::private_to(&self.exchange.writer()),
        };
        [TargetState::Absent, own].iter().any(|state| self.may_in_state(bucket, right, state))
    }

    fn may_in_state(&self, bucket: &Bucket, right: &Right, state: &TargetState) -> bool {
        let values = values_for_right(&self.exchange, bucket, right, state);
        is_possible(decide_with_values(&self.exchange, bucket, right, state, &values))
    }

    async fn read_object(&mut self, bucket: &Arc<Bucket>, key: ObjectKey) -> Result<TargetState, S3Error> {
        if let Some((known_bucket, known_key, state)) = &self.object
            && known_bucket.id == bucket.id
            && *known_key == key
        {
            return Ok(state.clone());
        }
        let request = ReadRequest { key: key.clone(), target: LookupTarget::from(None), body: BodyRange::Nothing };
        let state = match self.exchange.gateway.objects().open(&bucket.view(), request).await {
            Ok(found) => TargetState::of(found.version()),
            Err(ObjectError::NoSuchKey) => TargetState::Absent,
            Err(_) => return Err(S3ErrorCode::ServiceUnavailable.into()),
        };
        self.object = Some((Arc::clone(bucket), key, state.clone()));
        Ok(state)
    }

    /// A policy that allows `s3:*` on one existing bucket lets its user create nothing.
    async fn may_create_some_bucket(&self) -> Result<bool, S3Error> {
        let decision = self.decide(Action::CreateBucket, AccessedResource::SomeArn("arn:aws:s3:"));
        let named = self.named_buckets(Action::CreateBucket);
        let is_by_policy = matches!(decision, Decision::Allow(Allowed::IdentityPolicy { .. }));
        if !is_by_policy || named.has_wildcard || named.names.len() > NAMED_BUCKETS_MAX {
            return Ok(is_possible(decision));
        }
        for name in named.names.iter().filter(|name| self.may_create(name)) {
            if self.find_bucket(name).await?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn may_create(&self, name: &str) -> bool {
        self.qualify(name).is_none_or(|QualifiedName { namespace, name }| {
            let bucket = BucketRef { namespace: namespace.as_str(), name: &name };
            is_possible(self.decide(Action::CreateBucket, AccessedResource::NewBucket(bucket)))
        })
    }

    /// Decides about something other than an existing bucket.
    fn decide(&self, action: Action, resource: AccessedResource<'_>) -> Decision {
        let mut values = values_of_request(&self.exchange, action, self.exchange.namespace.as_str());
        if action == Action::CreateBucket {
            values.new_compartment = self.exchange.caller.identity().map(|identity| identity.default_compartment());
        }
        self.exchange.caller.permissions().decide(action, resource, &values)
    }

    fn named_buckets(&self, action: Action) -> NamedBuckets {
        let values = values_of_request(&self.exchange, action, self.exchange.namespace.as_str());
        let permissions = self.exchange.caller.permissions();
        cairn_policy::named_buckets(&permissions.question(action, AccessedResource::OwnAccount, &values))
    }

    fn qualify(&self, text: &str) -> Option<QualifiedName> {
        let name = QualifiedName::parse(text)?;
        Some(if text.contains(':') {
            name
        } else {
            QualifiedName { namespace: self.exchange.namespace.clone(), ..name }
        })
    }

    async fn find_bucket(&self, name: &str) -> Result<Option<Arc<Bucket>>, S3Error> {
        let Some(name) = self.qualify(name) else { return Ok(None) };
        let Exchange { gateway, began, deadline, .. } = &self.exchange;
        gateway.buckets().find(&name, *began, *deadline).await.map_err(|error| catalog_failed(&error))
    }
}

/// The part of a bucket that a need is about.
#[derive(Clone, Copy)]
struct Place<'a> {
    key: Option<&'a str>,
    prefix: Option<&'a str>,
}

fn is_possible(decision: Decision) -> bool {
    !matches!(decision, Decision::Deny(_))
}
