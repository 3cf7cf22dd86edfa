//! Decides whether a request may access a bucket and its objects. Decides again if the bucket's configuration changes
//! during the request.

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::VersionRow;
use cairn_metadata::record_configuration;
use cairn_objects::{BucketRefusal, BucketView, ObjectError, Objects, ReadRequest};
use cairn_policy::{Action, BucketPolicy, Decision, Denied, Principal};
use cairn_s3::configuration::Payer;
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, BucketId, BucketName, ObjectKey, UploadId, VersionId, VersionOrder};

use super::right::{Effect, Right, RightTarget};
use super::ruling::{TargetState, refusal, rule};
use crate::buckets::{Bucket, Freshness, Moment, QualifiedName};
use crate::failover::require_writable;
use crate::limits::{BUCKET_ATTEMPTS_MAX, BUCKET_PAUSE};
use crate::request::{Exchange, Refused, catalog_failed, known_account};

/// A bucket that a request is allowed to use, with everything that is needed to repeat the access check.
///
/// The decision uses the gateway's cached configuration of the bucket. A shard that knows a newer configuration refuses
/// the operation's call; the request is then authorised again and the call repeated (`retry_on_bucket_change!`). Some
/// rights also depend on the object's ACL or tags. To check these rights, the object is usually read before the
/// operation is served. An operation that reads the object anyway gets its decision from `find_object` instead, so the
/// decision is about the very version that is served.
///
/// # Invariants
/// E5: whenever a shard knows a newer configuration, the request goes on only after it is authorised under that
/// configuration. No byte of an object is served before the decision about its version.
#[derive(Clone)]
pub(crate) struct AuthorisedBucket {
    exchange: Exchange,
    name: QualifiedName,
    rights: Vec<Right>,
    effect: Effect,
    object_check: ObjectCheck,
    expected_owner: Option<AccountId>,
    bucket: Arc<Bucket>,
    /// Whether the bucket was looked up after the request began. If not, the bucket is looked up again before access is
    /// denied, because the cached configuration may be outdated.
    is_fresh: bool,
    /// When the bucket was last looked up.
    found_at: Moment,
    attempts: u32,
    /// Whether the request has begun to store bytes for this bucket id (see `pin`). If the bucket is deleted and
    /// re-created under the same name, these bytes cannot be published in the new bucket.
    is_pinned: bool,
    /// The rights that cannot be decided without reading the object or upload. They are kept after the decision: a
    /// request that reads its object again can find another version, and must then decide them again.
    object_rights: Vec<Right>,
    /// The objects and uploads that were read to decide `object_rights`.
    target_states: Vec<(RightTarget, TargetState)>,
    admission: Admission,
}

/// The conditions under which a request may use a bucket.
pub(super) struct BucketRequirements {
    pub(super) name: QualifiedName,
    pub(super) rights: Vec<Right>,
    pub(super) effect: Effect,
    pub(super) object_check: ObjectCheck,
    pub(super) expected_owner: Option<AccountId>,
    pub(super) freshness: Freshness,
}

/// Says when access to an object is decided, if the decision depends on the object's ACL or tags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ObjectCheck {
    /// The object is read and access is decided before the operation is served.
    BeforeServing,
    /// The operation has to read the object anyway. Access is decided for exactly the version that it finds.
    WhenFound,
}

/// The result of `AuthorisedBucket::admit` for the version that an operation has read.
#[derive(Clone)]
enum Admission {
    NotYet,
    /// The bucket's configuration alone granted all rights, so the version's ACL and tags were not saved.
    ByBucket,
    Version(Arc<TargetState>),
}

/// The result of deciding the rights that depend on objects.
enum ObjectDecision {
    Allowed,
    /// The bucket has changed meanwhile: decide again.
    BucketChanged,
}

/// Usage: `retry_on_bucket_change!(bucket, |view| call)`. Runs `call`, which sends `view` (the bucket's id and
/// configuration version) to a shard. If the shard knows a newer configuration, authorises the request again and
/// repeats the call.
macro_rules! retry_on_bucket_change {
    ($bucket:expr, |$view:ident| $call:expr) => {
        loop {
            let $view = $bucket.view();
            match $call.await {
                Ok(value) => break Ok::<_, cairn_s3::S3Error>(value),
                Err(error) => {
                    if let Err(error) = $bucket.prepare_retry(error).await {
                        break Err(error);
                    }
                }
            }
        }
    };
}
pub(crate) use retry_on_bucket_change;

impl AuthorisedBucket {
    /// Looks up a bucket and decides whether the request may use it.
    ///
    /// # Errors
    /// `NoSuchBucket`; `AccessDenied`, also if the bucket is not owned by the account that the client expects.
    pub(super) async fn find(exchange: &Exchange, requirements: BucketRequirements) -> Result<Self, S3Error> {
        let BucketRequirements { name, rights, effect, object_check, expected_owner, freshness } = requirements;
        let since = match freshness {
            Freshness::Cached => Moment::FIRST,
            Freshness::Current => exchange.began,
        };
        let bucket = look_up(exchange, &name, since).await?;
        let mut found = Self {
            exchange: exchange.clone(),
            name,
            rights,
            effect,
            object_check,
            expected_owner,
            bucket,
            is_fresh: freshness == Freshness::Current,
            found_at: exchange.gateway.buckets().moment(),
            attempts: 0,
            is_pinned: false,
            object_rights: Vec::new(),
            target_states: Vec::new(),
            admission: Admission::NotYet,
        };
        found.authorise().await?;
        Ok(found)
    }

    pub(crate) fn name(&self) -> &BucketName {
        &self.name.name
    }

    /// Returns the name with its namespace.
    pub(crate) fn qualified_name(&self) -> &QualifiedName {
        &self.name
    }

    pub(crate) fn bucket(&self) -> &Arc<Bucket> {
        &self.bucket
    }

    pub(crate) fn objects(&self) -> &Objects {
        self.exchange.gateway.objects()
    }

    /// Returns the bucket's id, under which the caller then stores the bytes of an object. From now on the request
    /// fails if the bucket is deleted and re-created under the same name.
    pub(crate) fn pin(&mut self) -> BucketId {
        self.is_pinned = true;
        self.bucket.id
    }

    /// Returns the bucket's id and configuration version as calls to shards need them. A write to a bucket with a feed
    /// also names its requester, for the feed's row.
    pub(crate) fn view(&self) -> BucketView {
        let mut view = self.bucket.view();
        if !self.exchange.circumstances.parts.method.is_safe() && self.bucket.has_replication_rules() {
            view.requester = Some(Box::new(self.exchange.requester()));
        }
        view
    }

    /// Looks up the current bucket and authorises the request again. Operations call this before they refuse a request
    /// based on the cached configuration.
    ///
    /// # Errors
    /// `NoSuchBucket` or `AccessDenied`, if the bucket is gone or the request is no longer allowed.
    pub(crate) async fn reload(&mut self) -> Result<(), S3Error> {
        self.refresh(self.exchange.began).await?;
        self.authorise().await
    }

    /// Prepares another attempt after a failed call. Returns `Ok` if the caller should repeat the call.
    ///
    /// # Errors
    /// `error` itself, unless it was caused by a change of the bucket or of the object. `NoSuchBucket` or
    /// `AccessDenied`, if the bucket is gone or the request is no longer allowed.
    pub(crate) async fn prepare_retry(&mut self, error: impl Into<Refused>) -> Result<(), S3Error> {
        match error.into() {
            Refused::Answer(error) => Err(error),
            Refused::Bucket(refusal) => {
                self.look_again(refusal).await?;
                self.authorise().await
            }
            // The version has been replaced. The operation read the old version itself, so it must read the new one
            // too. `OperationAborted` tells the operation to start again.
            Refused::Version if self.object_check == ObjectCheck::WhenFound => {
                Err(S3ErrorCode::OperationAborted.into())
            }
            Refused::Version => {
                self.count_attempt()?;
                self.authorise().await
            }
        }
    }

    /// Requires further rights, which the operation discovered only now, such as a right to copy the source's tags.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require(&mut self, rights: Vec<Right>) -> Result<(), S3Error> {
        self.rights.extend(rights);
        self.authorise().await
    }

    /// Authorises the request again, for a write that takes attributes from a stored object, such as a copy. From now
    /// on, policy conditions see `tags` as the request's tags. They treat a header as absent if its name begins with
    /// one of `ignored_headers`.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require_with_stored(
        &mut self,
        tags: &[(String, String)],
        ignored_headers: Vec<&'static str>,
    ) -> Result<(), S3Error> {
        let values = &mut Arc::make_mut(&mut self.exchange.circumstances).body;
        values.tags = (!tags.is_empty()).then(|| TagSet::from_stored(tags.to_vec()));
        values.ignored_headers = ignored_headers;
        values.ignored_headers.push("x-amz-tagging");
        self.authorise().await
    }

    /// Checks `rights` as if the request had sent `tags` and `headers`. Later decisions are not affected.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn check_as_if_sent(
        &self,
        rights: Vec<Right>,
        tags: &[(String, String)],
        headers: Vec<(&'static str, String)>,
    ) -> Result<(), S3Error> {
        let mut imagined = Self { rights, ..self.clone() };
        Arc::make_mut(&mut imagined.exchange.circumstances).body.stored_headers = headers;
        imagined.require_with_stored(tags, Vec::new()).await
    }

    /// Checks the rights for one object of a multi-object request, such as one key of `DeleteObjects`. Returns a copy
    /// of `self` that is authorised for `rights` only.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn with_rights(&self, rights: Vec<Right>) -> Result<Self, S3Error> {
        let mut one =
            Self { rights, object_check: ObjectCheck::BeforeServing, admission: Admission::NotYet, ..self.clone() };
        one.authorise().await?;
        Ok(one)
    }

    /// Checks the rights for writing one file of an uploaded archive to its own object key. Returns a copy of `self`
    /// that is authorised for `rights` only.
    ///
    /// # Errors
    /// `AccessDenied`; `ServiceUnavailable` if the bucket was re-created or its encryption settings have changed,
    /// because the files that are already staged cannot be published then.
    pub(crate) async fn for_unpacked(&self, rights: Vec<Right>) -> Result<Self, S3Error> {
        let exchange = self.exchange.with_new_deadline();
        let mut one = Self { exchange, rights, is_pinned: true, ..self.clone() };
        one.authorise().await?;
        let fits = one.bucket.id == self.bucket.id && one.bucket.encryption == self.bucket.encryption;
        if fits { Ok(one) } else { Err(S3ErrorCode::ServiceUnavailable.into()) }
    }

    /// Returns whether the caller has an additional right on the version that passed `admit`. The bucket is not looked
    /// up again: the shard that returned the version would have refused an old configuration.
    pub(crate) fn may_also(&self, right: &Right, version: &VersionRow) -> bool {
        TargetState::of(version).is_ok_and(|known| rule(&self.exchange, &self.bucket, right, &known).is_allowed())
    }

    /// Returns whether the caller has an optional right. A denial returns `false` instead of failing the request.
    pub(crate) async fn may(&self, right: Right) -> Result<bool, S3Error> {
        match self.with_rights(vec![right]).await {
            Ok(_) => Ok(true),
            Err(error) if error.code == S3ErrorCode::AccessDenied => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns whether to bypass governance retention. The request must ask for it, and the caller must have the right.
    pub(crate) async fn may_bypass(
        &self,
        asked: GovernanceBypass,
        key: &ObjectKey,
        version_id: Option<VersionId>,
    ) -> Result<bool, S3Error> {
        match asked {
            GovernanceBypass::No => Ok(false),
            GovernanceBypass::Requested => {
                self.may(Right::on_object(Action::BypassGovernanceRetention, key, version_id)).await
            }
        }
    }

    /// Returns whether the caller may read the object that this request has written. A failed lookup counts as a
    /// denial, because the write has succeeded and must be acknowledged.
    pub(crate) async fn may_read_written(&self, key: &ObjectKey) -> bool {
        self.may(Right::on_object(Action::GetObject, key, None)).await.unwrap_or(false)
    }

    /// Returns whether this policy, once set, would forbid the caller to replace it.
    pub(crate) fn locks_out(&self, policy: Arc<BucketPolicy>) -> bool {
        let mut bucket = Bucket::clone(&self.bucket);
        bucket.access.policy = Some(policy);
        let right = Right::on_bucket(Action::PutBucketPolicy);
        !rule(&self.exchange, &bucket, &right, &TargetState::Absent).is_allowed()
    }

    /// Checks access to the version that an operation has read and is about to serve.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) fn admit(&mut self, version: &VersionRow) -> Result<(), S3Error> {
        // The cached configuration is current. Otherwise the shard would have refused to return the version.
        self.is_fresh = true;
        if self.object_check == ObjectCheck::BeforeServing {
            return Ok(());
        }
        if self.object_rights.is_empty() {
            self.admission = Admission::ByBucket;
            return Ok(());
        }
        let known = TargetState::of(version)?;
        self.settle(&known)?;
        self.admission = Admission::Version(Arc::new(known));
        Ok(())
    }

    /// Returns the version that the access check was based on. A write passes this version to the shard, which then
    /// refuses to modify any other version. Returns `None` if the check did not need the object, so that its result is
    /// the same for every version. If the object did not exist, returns `VersionOrder::default()`, which matches no
    /// real version.
    pub(crate) fn decided(&self, key: &ObjectKey, version_id: Option<VersionId>) -> Option<VersionOrder> {
        let target = RightTarget::Object(key.clone(), version_id);
        self.target_states.iter().find(|(known, _)| *known == target).map(|(_, known)| known.order())
    }

    /// Decides whether the caller may learn that an object does not exist. This requires the right to list the bucket.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(super) fn admit_absence(&self) -> Result<(), S3Error> {
        if self.object_check == ObjectCheck::BeforeServing {
            return Ok(());
        }
        if self.settle(&TargetState::Absent).is_err() {
            // A missing object has no ACL, so the check may have failed only for lack of a grant. Check again as if the
            // object had an ACL that admits everybody. A caller who passes can still get 404 instead of 403.
            self.settle(&TargetState::open_to_all(&self.bucket.access.owner))?;
        }
        // A listing with the key as its prefix would also reveal that the object is missing, so the right to list that
        // prefix is enough.
        let key = self.rights.iter().find_map(|right| match &right.target {
            RightTarget::Object(key, _) => Some(key.clone()),
            _ => None,
        });
        let list = Right { action: Action::ListBucket, target: key.map_or(RightTarget::Bucket, RightTarget::Listing) };
        match rule(&self.exchange, &self.bucket, &list, &TargetState::Absent) {
            Decision::Allow(_) => Ok(()),
            refused => Err(refusal(refused)),
        }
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

    /// Reloads the bucket after a shard refused a call, and counts the attempt. If the request has already stored bytes
    /// (`is_pinned`), fails if the bucket was re-created or its encryption settings have changed.
    async fn look_again(&mut self, refusal: BucketRefusal) -> Result<(), S3Error> {
        let before = Arc::clone(&self.bucket);
        self.refresh(self.found_at).await?;
        self.count_attempt()?;
        if before.id == self.bucket.id {
            self.ease_retry(refusal, &before).await?;
        } else if self.is_pinned {
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
        // The staged bytes are encrypted under the old configuration. The client has to send them again.
        if self.is_pinned && before.encryption != self.bucket.encryption {
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
        Ok(())
    }

    fn count_attempt(&mut self) -> Result<(), S3Error> {
        self.attempts += 1;
        if self.attempts < BUCKET_ATTEMPTS_MAX { Ok(()) } else { Err(S3ErrorCode::OperationAborted.into()) }
    }

    /// Reloads the bucket. A cached entry is good enough if it was looked up at `since` or later. So if many object
    /// keys of one request need the new configuration, only the first waits for the root shard.
    async fn refresh(&mut self, since: Moment) -> Result<(), S3Error> {
        self.bucket = look_up(&self.exchange, &self.name, since).await?;
        self.found_at = self.exchange.gateway.buckets().moment();
        self.is_fresh = true;
        Ok(())
    }

    /// Prepares a retry after a shard refused a call for a bucket that still exists. If the shard does not know the
    /// bucket, tells all shards about the bucket. Waits for `BUCKET_PAUSE` instead if the bucket is being deleted or
    /// its configuration is unchanged, because an immediate retry would probably be refused again.
    async fn ease_retry(&self, refusal: BucketRefusal, before: &Bucket) -> Result<(), S3Error> {
        let gateway = &self.exchange.gateway;
        let (id, config_version) = (self.bucket.id, self.bucket.config_version);
        if refusal == BucketRefusal::Unknown && !self.bucket.is_closing {
            // The creator crashed before every shard knew the bucket. Any gateway may finish the job.
            let recorded = record_configuration(gateway.objects().session(), id, self.exchange.deadline).await;
            return recorded.map(|_| ()).map_err(|error| catalog_failed(&error));
        }
        if before.config_version == config_version || self.bucket.is_closing {
            gateway.context().clock.sleep(BUCKET_PAUSE).await;
        }
        Ok(())
    }

    /// Decides all rights under the bucket's latest known configuration. Reads objects if a right depends on them and
    /// the operation does not read them itself.
    async fn authorise(&mut self) -> Result<(), S3Error> {
        loop {
            self.target_states.clear();
            self.object_rights = match self.decide_by_bucket().await {
                // The cached configuration may be outdated. Look up the current one before refusing.
                Err(_) if !self.is_fresh => {
                    self.refresh(self.exchange.began).await?;
                    continue;
                }
                rights => rights?,
            };
            if self.object_rights.is_empty() {
                return Ok(());
            }
            match (self.object_check, self.admission.clone()) {
                (ObjectCheck::WhenFound, Admission::NotYet) => return Ok(()),
                (ObjectCheck::WhenFound, Admission::Version(known)) => return self.settle(&known),
                // Under the new configuration, the decision depends on the version's ACL or tags. `admit` did not save
                // them, so the check cannot be repeated.
                (ObjectCheck::WhenFound, Admission::ByBucket) => return Err(S3ErrorCode::OperationAborted.into()),
                (ObjectCheck::BeforeServing, _) => match self.look_at_objects().await? {
                    ObjectDecision::Allowed => return Ok(()),
                    ObjectDecision::BucketChanged => {}
                },
            }
        }
    }

    async fn decide_by_bucket(&self) -> Result<Vec<Right>, S3Error> {
        self.check_owner().await?;
        self.check_payer()?;
        let undecided = self.undecided()?;
        if self.effect == Effect::ChangesObjects {
            require_writable(&self.exchange.gateway, &self.bucket).await?;
        }
        Ok(undecided)
    }

    /// Checks the rights that depend only on the bucket. Returns the remaining rights, which need the object or upload.
    fn undecided(&self) -> Result<Vec<Right>, S3Error> {
        let mut undecided = Vec::new();
        for right in &self.rights {
            // A caller from the bucket owner's account is almost always allowed. A check now would rarely save the read
            // of the object, so decide only once, after the operation has read it.
            if self.object_check == ObjectCheck::WhenFound
                && self.is_own()
                && matches!(right.target, RightTarget::Object(..))
            {
                undecided.push(right.clone());
                continue;
            }
            match rule(&self.exchange, &self.bucket, right, &TargetState::Unread) {
                Decision::Allow(_) => {}
                Decision::NeedsObject => undecided.push(right.clone()),
                Decision::Deny(Denied::NoGrant) if self.may_be_initiator(right) => undecided.push(right.clone()),
                denied @ Decision::Deny(_) => return Err(refusal(denied)),
            }
        }
        Ok(undecided)
    }

    /// Returns whether the caller could still get `right` by being the upload's initiator. An initiator may list the
    /// upload's parts and abort it.
    fn may_be_initiator(&self, right: &Right) -> bool {
        let is_about_upload = matches!(right.action, Action::AbortMultipartUpload | Action::ListMultipartUploadParts);
        is_about_upload && *self.exchange.caller.principal() != Principal::Anonymous
    }

    /// Checks `object_rights` against the object state `known`.
    fn settle(&self, known: &TargetState) -> Result<(), S3Error> {
        self.check_rights(&self.object_rights, known)
    }

    /// Checks `rights` against the object state `known`, under the configuration that was last looked up.
    pub(super) fn check_rights(&self, rights: &[Right], known: &TargetState) -> Result<(), S3Error> {
        for right in rights {
            match rule(&self.exchange, &self.bucket, right, known) {
                Decision::Allow(_) => {}
                refused => return Err(refusal(refused)),
            }
        }
        Ok(())
    }

    /// Reads the objects and uploads that `object_rights` refer to, and checks these rights. Each object or upload is
    /// read only once.
    async fn look_at_objects(&mut self) -> Result<ObjectDecision, S3Error> {
        for right in self.object_rights.clone() {
            let read =
                self.target_states.iter().find(|(target, _)| *target == right.target).map(|(_, known)| known.clone());
            let known = match (read, &right.target) {
                (Some(known), _) => Ok(known),
                (None, RightTarget::Object(key, version)) => self.object_state(key, *version).await,
                (None, RightTarget::Upload(key, Some(upload))) => self.upload_state(key, *upload).await,
                (
                    None,
                    RightTarget::Bucket
                    | RightTarget::Listing(_)
                    | RightTarget::NewObject(_)
                    | RightTarget::Upload(_, None),
                ) => Ok(TargetState::Absent),
            };
            let known = match known {
                Ok(known) => known,
                Err(Refused::Bucket(refusal)) => {
                    self.look_again(refusal).await?;
                    return Ok(ObjectDecision::BucketChanged);
                }
                Err(refused) => return Err(refused.into_answer()),
            };
            self.target_states.push((right.target.clone(), known.clone()));
            match rule(&self.exchange, &self.bucket, &right, &known) {
                Decision::Allow(_) => {}
                refused => return Err(refusal(refused)),
            }
        }
        Ok(ObjectDecision::Allowed)
    }

    async fn object_state(&self, key: &ObjectKey, version: Option<VersionId>) -> Result<TargetState, Refused> {
        let body = BodyRange::Nothing;
        let request = ReadRequest { key: key.clone(), target: LookupTarget::from(version), body };
        match self.objects().open(&self.view(), request).await {
            Ok(found) => TargetState::of(found.version()).map_err(Refused::Answer),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(TargetState::Absent),
            Err(error) => Err(error.into()),
        }
    }

    async fn upload_state(&self, key: &ObjectKey, upload: UploadId) -> Result<TargetState, Refused> {
        match self.objects().upload(&self.view(), key, upload).await {
            Ok(row) => Ok(TargetState::Upload(row.initiator)),
            Err(ObjectError::NoSuchUpload) => Ok(TargetState::Absent),
            Err(error) => Err(error.into()),
        }
    }

    /// Refuses the request if the bucket's owner differs from `x-amz-expected-bucket-owner`.
    async fn check_owner(&self) -> Result<(), S3Error> {
        let Some(expected) = self.expected_owner else { return Ok(()) };
        let number = match self.exchange.caller.principal().account() {
            Some((_, number)) if self.is_own() => Some(number),
            _ => {
                let owner = known_account(&self.exchange, &self.bucket.access.owner).await?;
                owner.map(|owner| owner.number)
            }
        };
        if number == Some(expected) { Ok(()) } else { Err(S3ErrorCode::AccessDenied.into()) }
    }

    /// In a Requester Pays bucket, refuses callers from outside the owner's account unless they are authenticated and
    /// have agreed to pay.
    fn check_payer(&self) -> Result<(), S3Error> {
        let is_known = *self.exchange.caller.principal() != Principal::Anonymous;
        if !self.is_charged() || (is_known && self.exchange.is_paying) {
            return Ok(());
        }
        Err(S3ErrorCode::AccessDenied.into())
    }
}

async fn look_up(exchange: &Exchange, name: &QualifiedName, since: Moment) -> Result<Arc<Bucket>, S3Error> {
    let found = exchange.gateway.buckets().find(name, since, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    found.ok_or_else(|| S3Error::new(S3ErrorCode::NoSuchBucket).element("BucketName", name.name.as_str()))
}
