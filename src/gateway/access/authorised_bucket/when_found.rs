//! The access check of operations that read an object, such as GetObject: the rights on the object are decided when
//! the operation finds its version.
//!
//! This saves a second lookup, and the decision is about exactly the version that is served.

mod frozen;
mod joined;
mod retrieval;
mod rewritten;
mod segments;
mod styled_key;
mod symlink;

use std::ops::Deref;

use cairn_bucket_logs::OperationLabel;
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::VersionRow;
use cairn_encryption::SealingKey;
use cairn_imports::through::{IfMissing, Lookup, Overlay};
use cairn_objects::{OpenVersion, ReadRequest};
use cairn_policy::{Action, Decision, Denied};
use cairn_s3::encryption::CustomerKey;
use cairn_s3::operation::ObjectTarget;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{Permission, StorageClass};
use cairn_types::{ObjectKey, VersionId};
use futures::future::BoxFuture;

use self::joined::Joined;
pub(crate) use self::joined::too_intricate;
use self::retrieval::Retrieval;
pub(crate) use self::segments::{NamedBy, SegmentFinder, SegmentList};
pub(in crate::access) use self::styled_key::KeyMeaning;
pub(crate) use self::symlink::Symlinks;
use super::{AuthorisedBucket, ObjectCheck, retry_on_change};
use crate::access::missing_object::reveals_absence;
use crate::access::right::{Right, RightTarget};
use crate::access::ruling::{TargetState, decide_right, is_always_denied};
use crate::request::{CallFailure, Reply};

/// The [`ObjectCheck`] that waits until the operation has found its version.
#[derive(Clone, Default)]
pub(crate) struct WhenFound {
    /// The rights that the first stage of the access check left undecided.
    object_rights: Vec<Right>,
    /// The ACL and tags of the version that `find_object` returned; `None` before that. If the bucket is reloaded or a
    /// right is added later, the rights are checked against this state.
    checked_state: Option<TargetState>,
    key_meaning: KeyMeaning,
    /// Whether the object is only a segment of the one that the request is about.
    is_for_segment: bool,
    /// Whether a dynamic large object that has lost segments is found. Nobody may read its bytes.
    accepts_missing_segments: bool,
}

impl ObjectCheck for WhenFound {
    async fn check_all_rights(bucket: &mut AuthorisedBucket<Self>) -> Result<(), S3Error> {
        bucket.object_check.object_rights = bucket.check_bucket().await?;
        match bucket.object_check.checked_state.take() {
            Some(state) => bucket.check_and_remember(state),
            // `find_object` will check the rights.
            None => Ok(()),
        }
    }

    /// For callers of the bucket owner's account, leaves all rights on objects to the second stage. Such callers are
    /// rarely refused, so evaluating the policies in both stages would only cost time.
    fn skips_bucket_check(bucket: &AuthorisedBucket<Self>, right: &Right) -> bool {
        bucket.is_own() && matches!(right.target, RightTarget::Object(..))
    }

    fn open_through(
        bucket: &AuthorisedBucket<Self>,
        overlay: Box<Overlay>,
        lookup: Lookup,
    ) -> BoxFuture<'_, Result<OpenVersion, CallFailure>> {
        bucket.open_on_either_side(overlay, &bucket.object_check.object_rights, lookup)
    }

    /// Fails with `OperationAborted`, because only a new lookup can check the new version. PutObjectAcl catches this
    /// error and starts again.
    async fn handle_replaced_object(_: &mut AuthorisedBucket<Self>) -> Result<(), S3Error> {
        Err(S3ErrorCode::OperationAborted.into())
    }
}

/// A version that the caller has the rights for. Only the `find_` functions below make one.
pub(crate) struct Admitted {
    found: OpenVersion,
    /// The symlink that has led to `found`.
    link: Option<Box<OpenVersion>>,
    retrieval: Retrieval,
    /// Set if `found` is a manifest that shows the bytes of its segments.
    joined: Option<Joined>,
    /// Whether `found` is a static manifest that shows other bucket names than it stores.
    is_rewritten: bool,
}

/// A reply about an [`Admitted`] version. Only [`Admitted::reply`] makes one.
pub(crate) struct AdmittedReply<T>(Reply<T>);

impl Admitted {
    fn new(found: OpenVersion) -> Self {
        Self { found, link: None, retrieval: Retrieval::default(), joined: None, is_rewritten: false }
    }

    /// Allows a reply about this version to be sent.
    #[allow(clippy::unused_self, reason = "`self` is the proof that access was decided")]
    pub(crate) fn reply<T>(&self, reply: impl Into<Reply<T>>) -> AdmittedReply<T> {
        AdmittedReply(reply.into())
    }

    /// Adds the data key of an encrypted version, so that its bytes and checksums can be read. A large object keeps
    /// `customer` for its segments.
    pub(crate) fn with_key(self, key: Option<SealingKey>, customer: Option<&CustomerKey>) -> Result<Self, S3Error> {
        if let Some(joined) = &self.joined {
            joined.unlock(key.clone(), customer);
        }
        Ok(Self { found: self.found.unlocked(key).map_err(CallFailure::from)?, ..self })
    }
}

impl Deref for Admitted {
    type Target = OpenVersion;

    fn deref(&self) -> &OpenVersion {
        &self.found
    }
}

impl<T> From<AdmittedReply<T>> for Reply<T> {
    fn from(reply: AdmittedReply<T>) -> Self {
        reply.0
    }
}

fn indirect_read(body: &BodyRange) -> OperationLabel<'static> {
    if matches!(body, BodyRange::Nothing) { OperationLabel::IndirectHead } else { OperationLabel::IndirectGet }
}

impl AuthorisedBucket<WhenFound> {
    /// Finds a version that is not a delete marker, and checks the request's rights on that version. Follows a
    /// symlink, and the manifest of a large object.
    ///
    /// # Errors
    /// - `AccessDenied` if the caller lacks a right.
    /// - `NoSuchKey` or `NoSuchVersion`; `MethodNotAllowed` if `version_id` names a delete marker. A caller without the
    ///   right to list the bucket gets `AccessDenied` instead.
    pub(crate) async fn find_object(
        &mut self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        self.find_with(Symlinks::Follow, key, version_id, body).await
    }

    /// Works like [`Self::find_object`], and lets the caller choose what to follow.
    pub(crate) async fn find_with(
        &mut self,
        symlinks: Symlinks,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        let found = self.open_and_check(key, version_id.clone(), body.clone()).await?;
        if self.bucket.access_logging().is_some()
            && (self.object_check.is_for_segment || !self.exchange.has_line_for_read(key))
        {
            self.log_read(key, version_id, &body, Ok(&found));
        }
        let mut admitted = match found.version().meta.symlink_target.clone() {
            Some(target) if symlinks != Symlinks::Keep => self.follow(Box::new(found), target, body.clone()).await?,
            Some(_) | None => Admitted::new(found),
        };
        admitted.retrieval = self.retrieval_of(admitted.version());
        if matches!(admitted.version().meta.class, StorageClass::Glacier | StorageClass::DeepArchive) {
            admitted = self.freeze_unless_restored(admitted).await?;
        }
        if admitted.version().meta.large.is_some() && symlinks == Symlinks::Follow {
            return self.join(admitted, &body).await;
        }
        Ok(admitted)
    }

    /// Writes the line for an object that the request does not name, such as a watermark or an index document.
    fn log_read(
        &self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: &BodyRange,
        found: Result<&OpenVersion, &S3Error>,
    ) {
        let line = self.exchange.begin_line(&self.bucket, indirect_read(body), key).of_version(version_id);
        line.end(&self.bucket, found.map(|found| Some(found.version().facts.size)));
    }

    async fn open_and_check(
        &mut self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: BodyRange,
    ) -> Result<OpenVersion, S3Error> {
        let has_moved = matches!(self.object_check.key_meaning, KeyMeaning::Style(_));
        assert!(!has_moved, "the rights are about another key, so only `find_download` may find the object");
        // A repeated lookup can find another version, so forget the earlier one.
        self.object_check.checked_state = None;
        self.checked.clear();
        match self.open_version(key, version_id, body).await {
            Ok(found) => {
                self.check_version(found.version())?;
                if !self.object_check.is_for_segment {
                    self.exchange.note_object_size(found.version().facts.size);
                }
                self.exchange.note_granted(&self.bucket);
                Ok(found)
            }
            Err(error) if reveals_absence(&error) => {
                self.check_may_learn_absence(key)?;
                self.exchange.note_granted(&self.bucket);
                Err(error)
            }
            Err(error) => Err(error),
        }
    }

    /// Finds a version like [`Self::find_object`], without its bytes. Returns a symlink or a manifest itself.
    pub(crate) async fn find_version(&mut self, object: &ObjectTarget) -> Result<Admitted, S3Error> {
        self.find_with(Symlinks::Keep, &object.key, object.version_id.clone(), BodyRange::Nothing).await
    }

    /// Works like [`Self::find_version`], for an operation that needs the version's rows in the shard. A version that
    /// only the source of a migration has is copied first.
    pub(crate) async fn find_stored(
        &mut self,
        key: &ObjectKey,
        version_id: Option<&VersionId>,
    ) -> Result<Admitted, S3Error> {
        // A change names the latest version to the shard, so it needs the outdated copies above that version hidden.
        let is_read = self.exchange.facts.parts.method.is_safe();
        let mut is_prepared = false;
        loop {
            let found = self.find_with(Symlinks::Keep, key, version_id.cloned(), BodyRange::Nothing).await?;
            let is_stored =
                !found.is_foreign() && (is_read || is_prepared || version_id.is_some() || found.is_latest());
            if is_stored || !self.is_migrating() {
                return Ok(found);
            }
            self.count_attempt()?;
            if is_read {
                retry_on_change!(self, self.prepare_read(key, version_id))?;
            } else {
                retry_on_change!(self, self.prepare_change(key, version_id, IfMissing::Fails))?;
                is_prepared = true;
            }
        }
    }

    /// Finds a part of an upload, and checks the rights on that part.
    ///
    /// The rights depend on the upload. So `rights_on` is called after the lookup, and returns the rights to check. It
    /// gets `None` if the upload is missing.
    ///
    /// # Errors
    /// `AccessDenied` if the caller lacks a right; otherwise `NoSuchUpload` if the upload is missing.
    pub(crate) async fn find_part(
        &mut self,
        request: ReadRequest,
        rights_on: impl FnOnce(&Self, Option<&OpenVersion>) -> Vec<Right>,
    ) -> Result<Admitted, S3Error> {
        match retry_on_change!(self, |view| self.objects().open(&view, request.clone())) {
            Ok(found) => {
                self.check_rights(&rights_on(self, Some(&found)), &TargetState::of(found.version()))?;
                self.exchange.note_granted(&self.bucket);
                Ok(Admitted::new(found))
            }
            Err(error) if error.code == S3ErrorCode::NoSuchUpload => {
                self.check_rights(&rights_on(self, None), &TargetState::Absent)?;
                self.exchange.note_granted(&self.bucket);
                Err(error)
            }
            Err(error) => Err(error),
        }
    }

    /// Refuses the request early if all `alternatives` are denied, whichever version a lookup would find. The caller
    /// will need one of these rights, but only the lookup can tell which.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn refuse_if_always_denied(&mut self, alternatives: &[Right]) -> Result<(), S3Error> {
        while alternatives.iter().all(|right| is_always_denied(&self.exchange, &self.bucket, right)) {
            self.refuse_or_reload(S3ErrorCode::AccessDenied.into()).await?;
        }
        Ok(())
    }

    /// Returns whether the caller has an optional right on `version`, such as the right to see its tags.
    pub(crate) fn may_on_version(&self, right: &Right, version: &VersionRow) -> bool {
        decide_right(&self.exchange, &self.bucket, right, &TargetState::of(version)).is_allowed()
    }

    /// Checks the request's rights on `version`, and remembers the version for later checks.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) fn check_version(&mut self, version: &VersionRow) -> Result<(), S3Error> {
        self.check_and_remember(TargetState::of(version))
    }

    fn check_and_remember(&mut self, state: TargetState) -> Result<(), S3Error> {
        let checked = self.check_object_rights(&state);
        // Only a request that writes sends a command, which the shard can compare with these facts.
        if !self.exchange.facts.parts.method.is_safe() {
            for right in self.object_check.object_rights.clone() {
                self.rely_on_state(&right, &state);
            }
        }
        self.object_check.checked_state = Some(state);
        checked
    }

    /// Checks that the caller is allowed to learn that the object `key` is missing. The caller needs the right to list
    /// that key, because a listing would reveal the same fact.
    ///
    /// In OSS the right to read is enough. So it is enough here if the caller's rights are written in the terms of OSS.
    /// It is also enough for a caller from MinIO, which asks for that right.
    fn check_may_learn_absence(&self, key: &ObjectKey) -> Result<(), S3Error> {
        let list = Right::on(Action::ListBucket, RightTarget::Listing(key.clone()));
        if (self.exchange.is_from_minio() || self.has_oss_rules(&list))
            && self.check_object_rights(&TargetState::private_to(&self.bucket.access.owner)).is_ok()
        {
            return Ok(());
        }
        self.refuse_if_explicitly_denied()?;
        self.check_rights(&[list], &TargetState::Absent)
    }

    fn has_oss_rules(&self, list: &Right) -> bool {
        let (access, caller) = (&self.bucket.access, self.exchange.caller.permissions());
        if access.opens_objects(Permission::Read)
            || access.has_ram_policy()
            || caller.policies.iter().any(|policy| policy.is_ram())
        {
            return true;
        }
        // Callers write their own session policies, so such a policy must not lift a `Deny`.
        caller.ceilings.iter().flat_map(|ceiling| &ceiling.policies).any(|policy| policy.is_ram())
            && !matches!(
                decide_right(&self.exchange, &self.bucket, list, &TargetState::Absent),
                Decision::Deny(Denied::IdentityPolicy { .. } | Denied::BucketPolicy { .. } | Denied::Ceiling { .. })
            )
    }

    /// Refuses a request for a missing object only if a policy has a `Deny` for it.
    fn refuse_if_explicitly_denied(&self) -> Result<(), S3Error> {
        if self.check_object_rights(&TargetState::Absent).is_ok() {
            return Ok(());
        }
        // The cause is a `Deny`, or that nothing allows the request. On a public object, only a `Deny` still refuses.
        self.check_object_rights(&TargetState::open_to_all(&self.bucket.access.owner))
    }

    fn check_object_rights(&self, state: &TargetState) -> Result<(), S3Error> {
        self.check_rights(&self.object_check.object_rights, state)
    }
}
