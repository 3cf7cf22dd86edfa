//! Decides whether a request may access a bucket and its objects. Decides again if the bucket's configuration changes
//! during the request.

mod retry;

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::VersionRow;
use cairn_objects::{BucketView, ObjectError, Objects, ReadRequest};
use cairn_policy::{Action, BucketAccess, BucketPolicy, Decision, Denied, Principal};
use cairn_s3::configuration::Payer;
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, BucketId, BucketName, ObjectKey, UploadId, VersionId, VersionOrder};

pub(crate) use self::retry::retry_on_bucket_change;
use super::right::{Right, RightTarget, ServedIn};
use super::ruling::{TargetState, decide_right, is_always_denied, require_allowed};
use crate::buckets::{Bucket, Freshness, Moment, QualifiedName};
use crate::failover::require_writable;
use crate::request::{CallFailure, Exchange, catalog_failed, known_account};

/// A bucket that a request is allowed to use, with everything that is needed to repeat the access check.
///
/// The decision uses the gateway's cached configuration of the bucket. A shard that knows a newer configuration refuses
/// the operation's call; the request is then authorised again and the call repeated (`retry_on_bucket_change!`). Some
/// rights also depend on the object's ACL or tags. To check these rights, the object is usually read before the
/// operation is served. An operation that reads the object anyway gets its decision from `find_object` instead, so the
/// decision is about the very version that is served.
///
/// # Invariants
/// The label E5 refers to the list in `docs/architecture.md`.
///
/// E5: whenever a shard knows a newer configuration, the request goes on only after it is authorised under that
/// configuration. No byte of an object is served before the decision about its version.
#[derive(Clone)]
pub(crate) struct AuthorisedBucket {
    exchange: Exchange,
    name: QualifiedName,
    rights: Vec<Right>,
    served_in: ServedIn,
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
}

/// The conditions under which a request may use a bucket.
pub(super) struct BucketRequirements {
    pub(super) name: QualifiedName,
    pub(super) rights: Vec<Right>,
    pub(super) served_in: ServedIn,
    pub(super) object_check: ObjectCheck,
    pub(super) expected_owner: Option<AccountId>,
    pub(super) freshness: Freshness,
}

/// Says when access to an object is decided, if the decision depends on the object's ACL or tags.
#[derive(Clone)]
pub(super) enum ObjectCheck {
    /// The object is read and access is decided before the operation is served. `read` has the objects and uploads that
    /// were read for the decision.
    BeforeServing { read: Vec<(RightTarget, TargetState)> },
    /// The operation has to read the object anyway. Access is decided for exactly the version that it finds.
    WhenFound(Admission),
}

impl ObjectCheck {
    pub(super) const BEFORE_SERVING: Self = Self::BeforeServing { read: Vec::new() };
    pub(super) const WHEN_FOUND: Self = Self::WhenFound(Admission::NotYet);

    fn is_postponed(&self) -> bool {
        matches!(self, Self::WhenFound(_))
    }

    /// Returns the state of `target`, if it was read before the operation was served.
    fn state_read(&self, target: &RightTarget) -> Option<&TargetState> {
        let Self::BeforeServing { read } = self else { return None };
        read.iter().find(|(read_target, _)| read_target == target).map(|(_, state)| state)
    }
}

/// The state of a postponed decision.
#[derive(Clone)]
pub(super) enum Admission {
    /// `admit` has not allowed a version yet.
    NotYet,
    /// The bucket's configuration alone granted all rights, so the version's ACL and tags were not saved.
    ByBucket,
    /// `admit` has allowed this version. Its ACL and tags are kept, so that the decision can be repeated.
    Version(Arc<TargetState>),
}

/// The result of deciding the rights that depend on objects.
enum ObjectDecision {
    Allowed,
    /// The bucket has changed meanwhile: decide again.
    BucketChanged,
}

impl AuthorisedBucket {
    /// Looks up a bucket and decides whether the request may use it.
    ///
    /// # Errors
    /// `NoSuchBucket`; `AccessDenied`, also if the bucket is not owned by the account that the client expects.
    pub(super) async fn find(exchange: &Exchange, requirements: BucketRequirements) -> Result<Self, S3Error> {
        let BucketRequirements { name, rights, served_in, object_check, expected_owner, freshness } = requirements;
        let since = match freshness {
            Freshness::Cached => Moment::ANY_CACHED,
            Freshness::Current => exchange.began,
        };
        let bucket = look_up(exchange, &name, since).await?;
        let mut authorised = Self {
            exchange: exchange.clone(),
            name,
            rights,
            served_in,
            object_check,
            expected_owner,
            bucket,
            is_fresh: freshness == Freshness::Current,
            found_at: exchange.gateway.buckets().moment(),
            attempts: 0,
            is_pinned: false,
            object_rights: Vec::new(),
        };
        authorised.authorise().await?;
        Ok(authorised)
    }

    pub(crate) fn name(&self) -> &BucketName {
        &self.name.name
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

    /// Returns a version id as answers show it: `None` if the bucket never had versioning.
    pub(crate) fn shown_id(&self, id: VersionId) -> Option<VersionId> {
        self.bucket.shown_id(id)
    }

    pub(crate) fn objects(&self) -> &Objects {
        self.exchange.gateway.objects()
    }

    /// Returns the bucket's id, under which the request can store bytes, and ties the request to this bucket. A later
    /// retry fails if it finds that the bucket was re-created or that its encryption settings have changed.
    pub(crate) fn pin(&mut self) -> BucketId {
        self.is_pinned = true;
        self.bucket.id
    }

    /// Returns the bucket's id and configuration version as calls to shards need them. A write to a bucket with
    /// replication rules also names its requester, because the bucket's feed of changes records the requester.
    pub(crate) fn view(&self) -> BucketView {
        let mut view = self.bucket.view();
        if !self.exchange.facts.parts.method.is_safe() && self.bucket.has_replication_rules() {
            view.requester = Some(Box::new(self.exchange.requester()));
        }
        view
    }

    /// Requires further rights, which the operation discovered only now, such as a right to copy the source's tags.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require(&mut self, rights: Vec<Right>) -> Result<(), S3Error> {
        self.rights.extend(rights);
        self.authorise().await
    }

    /// Refuses the request early, without reading the object, if all of `rights` are denied for every possible version.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn refuse_if_always_denied(&mut self, rights: &[Right]) -> Result<(), S3Error> {
        while rights.iter().all(|right| is_always_denied(&self.exchange, &self.bucket, right)) {
            if self.is_fresh {
                return Err(S3ErrorCode::AccessDenied.into());
            }
            // The cached configuration may be outdated. Look up the current one before refusing.
            self.look_up_since(self.exchange.began).await?;
            self.authorise().await?;
        }
        Ok(())
    }

    /// Authorises the request again, for a write that takes attributes from a stored object, such as a copy. From now
    /// on, policy conditions see `tags` as the request's tags. They treat a header as absent if its name begins with
    /// one of `ignored_headers`.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn reauthorise_with_stored_tags(
        &mut self,
        tags: &[(String, String)],
        ignored_headers: Vec<&'static str>,
    ) -> Result<(), S3Error> {
        let overrides = &mut Arc::make_mut(&mut self.exchange.facts).overrides;
        overrides.tags = (!tags.is_empty()).then(|| TagSet::from_stored(tags.to_vec()));
        overrides.ignored_headers = ignored_headers;
        overrides.ignored_headers.push("x-amz-tagging");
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
        Arc::make_mut(&mut imagined.exchange.facts).overrides.stored_headers = headers;
        imagined.reauthorise_with_stored_tags(tags, Vec::new()).await
    }

    /// Checks the rights for one object of a multi-object request, such as one key of `DeleteObjects`. Returns a copy
    /// of `self` that is authorised for `rights` only.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn authorised_for(&self, rights: Vec<Right>) -> Result<Self, S3Error> {
        let mut copy = Self { rights, object_check: ObjectCheck::BEFORE_SERVING, ..self.clone() };
        copy.authorise().await?;
        Ok(copy)
    }

    /// Checks the rights for writing one file of an uploaded archive to its own object key. Returns a copy of `self`
    /// that is authorised for `rights` only.
    ///
    /// # Errors
    /// `AccessDenied`; `ServiceUnavailable` if the bucket was re-created or its encryption settings have changed,
    /// because the files that are already staged cannot be published then.
    pub(crate) async fn authorised_for_archive_file(&self, rights: Vec<Right>) -> Result<Self, S3Error> {
        let exchange = self.exchange.with_new_deadline();
        let mut copy = Self { exchange, rights, is_pinned: true, ..self.clone() };
        copy.authorise().await?;
        if can_publish_staged(&self.bucket, &copy.bucket) {
            Ok(copy)
        } else {
            Err(S3ErrorCode::ServiceUnavailable.into())
        }
    }

    /// Returns whether the caller has an additional right on the version that passed `admit`. The bucket is not looked
    /// up again: the shard that returned the version would have refused an old configuration.
    pub(crate) fn may_on_version(&self, right: &Right, version: &VersionRow) -> bool {
        TargetState::of(version)
            .is_ok_and(|state| decide_right(&self.exchange, &self.bucket, right, &state).is_allowed())
    }

    /// Returns whether the caller has a right that the request can do without. A denial returns `false` instead of
    /// failing the request.
    pub(crate) async fn may(&self, right: Right) -> Result<bool, S3Error> {
        match self.authorised_for(vec![right]).await {
            Ok(_) => Ok(true),
            Err(error) if error.code == S3ErrorCode::AccessDenied => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns whether to bypass governance retention. The request must ask for it, and the caller must have the right.
    pub(crate) async fn may_bypass(
        &self,
        bypass: GovernanceBypass,
        key: &ObjectKey,
        version_id: Option<VersionId>,
    ) -> Result<bool, S3Error> {
        match bypass {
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
        !decide_right(&self.exchange, &bucket, &right, &TargetState::Absent).is_allowed()
    }

    /// Checks access to the version that an operation has read and is about to serve. Checks nothing with
    /// `DecidedFirst` access, which was decided before the operation began.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) fn admit(&mut self, version: &VersionRow) -> Result<(), S3Error> {
        // The cached configuration is current. Otherwise the shard would have refused to return the version.
        self.is_fresh = true;
        if !self.object_check.is_postponed() {
            return Ok(());
        }
        if self.object_rights.is_empty() {
            self.object_check = ObjectCheck::WhenFound(Admission::ByBucket);
            return Ok(());
        }
        let state = TargetState::of(version)?;
        self.check_object_rights(&state)?;
        self.object_check = ObjectCheck::WhenFound(Admission::Version(Arc::new(state)));
        Ok(())
    }

    /// Returns the version on which the access check was based:
    /// - `Some(version)` if the check read that version.
    /// - `Some(no_version())` if the check found that the object does not exist.
    /// - `None` if the check did not read the object, because it did not need to or because it was postponed.
    ///
    /// A write passes the result to the shard. If it is `Some`, the shard refuses to modify any other version.
    pub(crate) fn checked_version(&self, key: &ObjectKey, version_id: Option<VersionId>) -> Option<VersionOrder> {
        let target = RightTarget::Object(key.clone(), version_id);
        self.object_check.state_read(&target).map(TargetState::order)
    }

    /// Decides whether the caller may learn that an object does not exist. This requires the right to list the bucket.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(super) fn admit_absence(&self) -> Result<(), S3Error> {
        if !self.object_check.is_postponed() {
            return Ok(());
        }
        if self.check_object_rights(&TargetState::Absent).is_err() {
            // A missing object has no ACL, so a caller who relies on object ACLs was just denied. Check again with the
            // most generous ACL. A caller who is still denied gets 403, just as for an object that exists.
            self.check_object_rights(&TargetState::open_to_all(&self.bucket.access.owner))?;
        }
        // A listing with the key as its prefix would also reveal that the object is missing, so the right to list that
        // prefix is enough.
        let key = self.rights.iter().find_map(|right| match &right.target {
            RightTarget::Object(key, _) => Some(key.clone()),
            _ => None,
        });
        let list = Right { action: Action::ListBucket, target: key.map_or(RightTarget::Bucket, RightTarget::Listing) };
        self.check_rights(&[list], &TargetState::Absent)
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

    /// Decides all rights under the bucket's latest known configuration. Reads objects if a right depends on them and
    /// the operation does not read them itself.
    ///
    /// With `DecidedWhenFound` access, `Ok` can leave `object_rights` undecided: `admit` decides them later.
    async fn authorise(&mut self) -> Result<(), S3Error> {
        loop {
            if let ObjectCheck::BeforeServing { read } = &mut self.object_check {
                read.clear();
            }
            self.object_rights = self.decide_by_bucket_or_reload().await?;
            if self.object_rights.is_empty() {
                return Ok(());
            }
            match &self.object_check {
                ObjectCheck::WhenFound(Admission::NotYet) => return Ok(()),
                ObjectCheck::WhenFound(Admission::Version(state)) => return self.check_object_rights(state),
                // Under the new configuration, the decision depends on the version's ACL or tags. `admit` did not save
                // them, so the check cannot be repeated.
                ObjectCheck::WhenFound(Admission::ByBucket) => return Err(S3ErrorCode::OperationAborted.into()),
                ObjectCheck::BeforeServing { .. } => match self.read_objects_and_check().await? {
                    ObjectDecision::Allowed => return Ok(()),
                    // Start again, with the new configuration.
                    ObjectDecision::BucketChanged => {}
                },
            }
        }
    }

    /// Calls `decide_by_bucket`. If that fails under a cached configuration, looks up the current one and tries again.
    async fn decide_by_bucket_or_reload(&mut self) -> Result<Vec<Right>, S3Error> {
        loop {
            match self.decide_by_bucket().await {
                Err(_) if !self.is_fresh => self.look_up_since(self.exchange.began).await?,
                rights => return rights,
            }
        }
    }

    /// Makes the checks that need only the bucket. Returns the rights that need the object or upload.
    async fn decide_by_bucket(&self) -> Result<Vec<Right>, S3Error> {
        self.check_owner().await?;
        self.check_payer()?;
        let undecided = self.check_bucket_rights()?;
        if self.served_in == ServedIn::WritingRegion {
            require_writable(&self.exchange.gateway, &self.bucket).await?;
        }
        Ok(undecided)
    }

    /// Checks the rights that depend only on the bucket. Returns the remaining rights, which need the object or upload.
    fn check_bucket_rights(&self) -> Result<Vec<Right>, S3Error> {
        let mut undecided = Vec::new();
        for right in &self.rights {
            // For a caller from the bucket owner's account, decide rights on the object only once, after the operation
            // has read it. Asking the policies now as well would allow an early refusal, but such callers are rarely
            // refused.
            if self.object_check.is_postponed() && self.is_own() && matches!(right.target, RightTarget::Object(..)) {
                undecided.push(right.clone());
                continue;
            }
            match decide_right(&self.exchange, &self.bucket, right, &TargetState::Unread) {
                Decision::NeedsObject => undecided.push(right.clone()),
                Decision::Deny(Denied::NoGrant) if self.may_be_initiator(right) => undecided.push(right.clone()),
                decision @ (Decision::Allow(_) | Decision::Deny(_)) => require_allowed(decision)?,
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

    /// Checks `object_rights` against the object's `state`.
    fn check_object_rights(&self, state: &TargetState) -> Result<(), S3Error> {
        self.check_rights(&self.object_rights, state)
    }

    /// Checks `rights` against the object's `state`, under the configuration that was last looked up.
    pub(super) fn check_rights(&self, rights: &[Right], state: &TargetState) -> Result<(), S3Error> {
        rights.iter().try_for_each(|right| require_allowed(decide_right(&self.exchange, &self.bucket, right, state)))
    }

    /// Reads the objects and uploads that `object_rights` refer to, and checks these rights. Each object or upload is
    /// read only once.
    async fn read_objects_and_check(&mut self) -> Result<ObjectDecision, S3Error> {
        for right in self.object_rights.clone() {
            let state = match self.state_of(&right.target).await {
                Ok(state) => state,
                Err(CallFailure::BucketChanged(refusal)) => {
                    self.look_up_after_refusal(refusal).await?;
                    return Ok(ObjectDecision::BucketChanged);
                }
                Err(failure) => return Err(failure.into_s3_error()),
            };
            if let ObjectCheck::BeforeServing { read } = &mut self.object_check {
                read.push((right.target.clone(), state.clone()));
            }
            self.check_rights(&[right], &state)?;
        }
        Ok(ObjectDecision::Allowed)
    }

    /// Returns the state of `target`. Asks a shard only the first time.
    async fn state_of(&self, target: &RightTarget) -> Result<TargetState, CallFailure> {
        if let Some(state) = self.object_check.state_read(target) {
            return Ok(state.clone());
        }
        match target {
            RightTarget::Object(key, version) => self.object_state(key, *version).await,
            RightTarget::Upload(key, Some(upload)) => self.upload_state(key, *upload).await,
            RightTarget::Bucket
            | RightTarget::Listing(_)
            | RightTarget::NewObject(_)
            | RightTarget::Upload(_, None) => Ok(TargetState::Absent),
        }
    }

    async fn object_state(&self, key: &ObjectKey, version: Option<VersionId>) -> Result<TargetState, CallFailure> {
        let body = BodyRange::Nothing;
        let request = ReadRequest { key: key.clone(), target: LookupTarget::from(version), body };
        match self.objects().open(&self.view(), request).await {
            Ok(found) => TargetState::of(found.version()).map_err(CallFailure::Final),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(TargetState::Absent),
            Err(error) => Err(error.into()),
        }
    }

    async fn upload_state(&self, key: &ObjectKey, upload: UploadId) -> Result<TargetState, CallFailure> {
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
        let is_authenticated = *self.exchange.caller.principal() != Principal::Anonymous;
        if !self.is_charged() || (is_authenticated && self.exchange.is_paying) {
            return Ok(());
        }
        Err(S3ErrorCode::AccessDenied.into())
    }
}

/// Returns whether bytes that were staged for the bucket `before` can be published in the bucket `now`. They are stored
/// under the bucket's id, and encrypted as its settings demanded.
fn can_publish_staged(before: &Bucket, now: &Bucket) -> bool {
    before.id == now.id && before.encryption == now.encryption
}

async fn look_up(exchange: &Exchange, name: &QualifiedName, since: Moment) -> Result<Arc<Bucket>, S3Error> {
    let found = exchange.gateway.buckets().find(name, since, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    found.ok_or_else(|| S3Error::new(S3ErrorCode::NoSuchBucket).element("BucketName", name.name.as_str()))
}
