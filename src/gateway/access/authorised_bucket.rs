//! A bucket that a request has been allowed to use.
//!
//! The access check has two stages:
//! 1. `bucket_check` decides the rights that depend only on the bucket's configuration.
//! 2. The remaining rights depend on an object's ACL or tags. `before_serving` decides them at once, and `when_found`
//!    waits until the operation has found the object.
//!
//! Both stages use the gateway's cached configuration of the bucket, which can be outdated. So each call to a shard
//! names the version of the configuration that was used. A shard that knows a newer version refuses the call. `retry`
//! then reloads the bucket, checks access again, and repeats the call. In the same way, each call names the attributes
//! of objects that the check has used (`checked_objects`). If the gateway itself refuses a request, it first makes sure
//! that the configuration is up to date.
//!
//! # Invariants
//! Once a change of the configuration is acknowledged, it applies to every later request (E5 in
//! `docs/internals/invariants.md`).

mod before_serving;
mod bucket_check;
mod checked_objects;
mod condition_values;
mod retry;
mod through;
mod when_found;

use std::sync::Arc;

use cairn_bucket_logs::OperationLabel;
use cairn_catalog::command::CheckedObject;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_imports::through::{Lookup, Overlay};
use cairn_objects::{BucketView, ObjectError, Objects, OpenVersion, ReadRequest};
use cairn_policy::{Action, BucketAccess};
use cairn_s3::S3Error;
use cairn_s3::configuration::Payer;
use cairn_types::{AccountId, BucketId, BucketName, ObjectKey, UnixMillis, VersionId};
use futures::future::BoxFuture;

pub(crate) use self::before_serving::{BeforeServing, CheckedVersion};
pub(crate) use self::condition_values::storage_headers;
pub(crate) use self::retry::retry_on_change;
pub(super) use self::when_found::KeyMeaning;
pub(crate) use self::when_found::{
    Admitted, AdmittedReply, NamedBy, SegmentFinder, SegmentList, Symlinks, WhenFound, too_intricate,
};
use cairn_model::buckets::{Bucket, Freshness, Moment, QualifiedName};

use super::missing_object::{marker_error, name_missing_key};
use super::own_cluster::refuse_own_cluster;
use super::right::{Right, ServedIn};
use super::ruling::{TargetState, decide_right, is_allowed_by_ram, require_allowed};
use crate::request::{CallFailure, Exchange, account_number, catalog_failed};

/// A bucket that a request is allowed to use, with everything that is needed to repeat the access check.
#[derive(Clone)]
pub(crate) struct AuthorisedBucket<C = BeforeServing> {
    exchange: Exchange,
    name: QualifiedName,
    rights: Vec<Right>,
    served_in: ServedIn,
    expected_owner: Option<AccountId>,
    bucket: Arc<Bucket>,
    /// True if `bucket` is known to include every change that was acknowledged before the request began. While this is
    /// false, a denial is not final: the bucket is reloaded and checked again.
    is_fresh: bool,
    /// A moment just after `bucket` was looked up. If a shard refuses `bucket`, the retry needs a lookup that began at
    /// this moment or later.
    found_at: Moment,
    /// The number of calls that a shard refused because the bucket or the object had changed.
    attempts: u32,
    pin: Pin,
    /// The facts about objects that decisions have used since the last retry.
    checked: Vec<CheckedObject>,
    object_check: C,
}

/// Says whether the request is tied to the bucket's id and encryption settings (see [`AuthorisedBucket::pin`]).
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pin {
    Free,
    Held,
    /// The bucket has changed, so the request's staged bytes and data key are useless.
    Broken,
}

/// Says when to decide the rights that depend on an object's ACL or tags: [`BeforeServing`] or [`WhenFound`].
pub(crate) trait ObjectCheck: Clone + Default + Send + Sync {
    /// Runs the first stage of the access check, and the second stage as far as the objects are known.
    fn check_all_rights(bucket: &mut AuthorisedBucket<Self>) -> impl Future<Output = Result<(), S3Error>> + Send;

    /// Returns whether the first stage should skip `right` and leave it to the second stage.
    fn skips_bucket_check(bucket: &AuthorisedBucket<Self>, right: &Right) -> bool;

    /// Opens a version of a bucket that has a source or an origin.
    fn open_through(
        bucket: &AuthorisedBucket<Self>,
        overlay: Box<Overlay>,
        lookup: Lookup,
    ) -> BoxFuture<'_, Result<OpenVersion, CallFailure>>;

    /// Handles a shard's answer that the object was replaced after the access check. Returns `Ok` if the call to the
    /// shard can be repeated.
    fn handle_replaced_object(bucket: &mut AuthorisedBucket<Self>) -> impl Future<Output = Result<(), S3Error>> + Send;
}

/// The conditions under which a request may use a bucket.
pub(super) struct BucketRequirements {
    pub(super) name: QualifiedName,
    pub(super) rights: Vec<Right>,
    pub(super) served_in: ServedIn,
    pub(super) expected_owner: Option<AccountId>,
    pub(super) freshness: Freshness,
}

impl<C: ObjectCheck> AuthorisedBucket<C> {
    /// Looks up a bucket and decides whether the request may use it.
    ///
    /// # Errors
    /// `NoSuchBucket`; `AccessDenied`, also if the bucket is not owned by the account that the client expects.
    pub(super) async fn find(exchange: &Exchange, requirements: BucketRequirements) -> Result<Self, S3Error> {
        let mut authorised = Self::find_unchecked(exchange, requirements).await?;
        C::check_all_rights(&mut authorised).await?;
        Ok(authorised)
    }

    async fn find_unchecked(exchange: &Exchange, requirements: BucketRequirements) -> Result<Self, S3Error> {
        let BucketRequirements { name, rights, served_in, expected_owner, freshness } = requirements;
        let since = match freshness {
            Freshness::Cached => Moment::ANY_CACHED,
            Freshness::Current => exchange.began,
        };
        let bucket = look_up(exchange, &name, since).await?;
        Ok(Self {
            exchange: exchange.clone(),
            name,
            rights,
            served_in,
            expected_owner,
            bucket,
            is_fresh: freshness == Freshness::Current,
            found_at: exchange.gateway.buckets().moment(),
            attempts: 0,
            pin: Pin::Free,
            checked: Vec::new(),
            object_check: C::default(),
        })
    }

    pub(crate) fn name(&self) -> &BucketName {
        &self.name.name
    }

    /// Returns the request as the access check sees it.
    pub(crate) fn exchange(&self) -> &Exchange {
        &self.exchange
    }

    /// Returns the name with its namespace.
    pub(crate) fn qualified_name(&self) -> &QualifiedName {
        &self.name
    }

    /// Returns the bucket as it was last looked up.
    pub(crate) fn configuration(&self) -> &Arc<Bucket> {
        &self.bucket
    }

    pub(crate) fn id(&self) -> BucketId {
        self.bucket.id
    }

    pub(crate) fn access(&self) -> &BucketAccess {
        &self.bucket.access
    }

    /// Returns the version id to show to the client: `None` if the bucket never had versioning.
    pub(crate) fn shown_id(&self, id: VersionId) -> Option<VersionId> {
        self.bucket.shown_id(id)
    }

    pub(crate) fn objects(&self) -> &Objects {
        self.exchange.gateway.objects()
    }

    pub(crate) fn now(&self) -> UnixMillis {
        self.exchange.gateway.context().clock.wall()
    }

    /// Returns the bucket's id for storing bytes, and ties the request to this bucket.
    ///
    /// The bytes are stored under this id, with the current encryption settings. So from here on, the request fails
    /// if the bucket is re-created or its encryption settings or default class change.
    pub(crate) fn pin(&mut self) -> BucketId {
        self.pin = Pin::Held;
        self.bucket.id
    }

    /// Returns the facts to send with each call to a shard, such as the bucket's id and configuration version. Take
    /// the view after the last decision that the call relies on.
    pub(crate) fn view(&self) -> BucketView {
        let mut view = BucketView { checked: self.checked.clone(), ..self.bucket.view() };
        if !self.exchange.facts.parts.method.is_safe() && self.bucket.records_requesters() {
            view.requester = Some(Box::new(self.exchange.requester(&self.bucket)));
        }
        view
    }

    /// Returns a view for removing something that this request has created. Needs no right, so that it also works after
    /// a change of the bucket has ended the request.
    pub(crate) async fn view_for_cleanup(&self) -> BucketView {
        let mut exchange = self.exchange.clone();
        exchange.renew_deadline();
        let current = find_bucket(&exchange, &self.name, exchange.gateway.buckets().moment()).await;
        current.as_ref().unwrap_or(&self.bucket).view()
    }

    /// Requires further rights, which the operation discovered only now, such as a right to copy the source's tags.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require(&mut self, rights: Vec<Right>) -> Result<(), S3Error> {
        self.rights.extend(rights);
        C::check_all_rights(self).await
    }

    pub(crate) fn caller_account(&self) -> Option<AccountId> {
        self.exchange.caller.account_id()
    }

    /// Returns whether the caller pays for the request.
    pub(crate) fn is_charged(&self) -> bool {
        self.bucket.payer == Payer::Requester && !self.is_own()
    }

    /// Returns whether the caller belongs to the account that owns the bucket.
    pub(crate) fn is_own(&self) -> bool {
        let account = self.exchange.caller.principal().account();
        account.is_some_and(|(account, _)| *account == self.bucket.access.owner)
    }

    /// Returns the 12-digit id of the account that owns the bucket; `None` if that account no longer exists.
    pub(crate) async fn owner_number(&self) -> Result<Option<AccountId>, S3Error> {
        match self.exchange.caller.principal().account() {
            Some((_, number)) if self.is_own() => Ok(Some(number)),
            _ => account_number(&self.exchange, &self.bucket.access.owner).await,
        }
    }

    /// Returns whether a caller who may set the bucket's ACL may also open the objects with it. `s3:PutBucketAcl` and
    /// `WRITE_ACP` give no access to objects, but `oss:PutBucketAcl` does. So does the right to set the policy.
    pub(crate) fn may_open_objects(&self) -> bool {
        is_allowed_by_ram(&self.exchange, &self.bucket, Action::PutBucketAcl) || self.allows(Action::PutBucketPolicy)
    }

    /// Returns whether the caller may do `action` on the bucket itself, as it was last looked up.
    pub(crate) fn allows(&self, action: Action) -> bool {
        self.check_rights(&[Right::on_bucket(action)], &TargetState::Absent).is_ok()
    }

    /// Checks `rights` against the object's `state`, under the configuration that was last looked up.
    fn check_rights(&self, rights: &[Right], state: &TargetState) -> Result<(), S3Error> {
        rights.iter().try_for_each(|right| require_allowed(decide_right(&self.exchange, &self.bucket, right, state)))
    }

    /// A key that names a style is not fetched. An origin with the same style would send a result, and its stored copy
    /// would hide every later change of the style or the original.
    fn is_mirrored(&self, key: &ObjectKey) -> bool {
        self.bucket.has_mirror_rules() && self.bucket.styled_key(key).is_none()
    }

    /// Writes the line for the copy that a mirror rule has stored for this request.
    fn log_mirrored(&self, key: &ObjectKey, found: &OpenVersion) {
        if !found.is_foreign() {
            let line = self.exchange.begin_line(&self.bucket, OperationLabel::IndirectPut, key);
            line.end(&self.bucket, Ok(Some(found.version().facts.size)));
        }
    }

    /// Reads a version that is not a delete marker. Checks no rights on that version.
    ///
    /// # Errors
    /// `NoSuchKey` or `NoSuchVersion`; for a delete marker, the error of `marker_error`.
    async fn open_version(
        &mut self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: BodyRange,
    ) -> Result<OpenVersion, S3Error> {
        let found = retry_on_change!(self, |view| async {
            let body = body.clone();
            let Some(overlay) = self.overlay() else {
                let request = ReadRequest {
                    key: key.clone(),
                    target: LookupTarget::from(version_id.clone()),
                    body: body.clone(),
                };
                return match self.objects().open(&view, request).await {
                    Err(ObjectError::NoSuchKey) if version_id.is_none() && self.is_mirrored(key) => {
                        let found = self.open_mirrored(Lookup { body, ..Lookup::of_attributes(key, None) }).await;
                        found.inspect(|found| self.log_mirrored(key, found))
                    }
                    found => Ok(found?),
                };
            };
            C::open_through(self, overlay, Lookup { body, ..Lookup::of_attributes(key, version_id.clone()) }).await
        });
        if self.bucket.has_mirror_rules() {
            // An origin may take longer than the deadline allows.
            self.exchange.renew_deadline();
        }
        let found = found.map_err(|error| name_missing_key(error, key, version_id.clone()))?;
        if found.version().is_marker() {
            return Err(marker_error(&self.bucket, &found, key, version_id));
        }
        // The shard accepted the call, so the configuration is up to date.
        self.is_fresh = true;
        Ok(found)
    }
}

/// Finds a bucket without checking any right. Every request that uses a bucket comes through here.
///
/// # Errors
/// `NoSuchBucket`; `AccessDenied` if the bucket's account is disabled.
pub(crate) async fn look_up(exchange: &Exchange, name: &QualifiedName, since: Moment) -> Result<Arc<Bucket>, S3Error> {
    let mut bucket = find_bucket(exchange, name, since).await?;
    let refuse_own = |bucket: &Bucket| refuse_own_cluster(&exchange.gateway, &exchange.facts.parts.headers, bucket);
    if bucket.account().require_open().is_err() || refuse_own(&bucket).is_err() {
        // The cached bucket may be gone, and its name may belong to another account. Its migration may have ended.
        bucket = Box::pin(find_bucket(exchange, name, exchange.began)).await?;
        bucket.account().require_open()?;
        refuse_own(&bucket)?;
    }
    Ok(bucket)
}

/// Through an added domain, a bucket of another owner counts as missing.
async fn find_bucket(exchange: &Exchange, name: &QualifiedName, since: Moment) -> Result<Arc<Bucket>, S3Error> {
    let found = exchange.gateway.buckets().find(name, since, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    let hosted = exchange.facts.head().hosted_bucket();
    let hosted = hosted.filter(|hosted| hosted.name == name.name && hosted.namespace == name.namespace);
    let found = found.filter(|bucket| hosted.is_none_or(|hosted| hosted.accepts(&bucket.access.owner)));
    let found = found.inspect(|bucket| exchange.note_bucket(bucket));
    found.ok_or_else(|| exchange.missing_bucket(name))
}
