//! Lets a request see the objects that only the bucket's source or origin has (`cairn_imports::through`).
//!
//! Call the `prepare_` functions inside the retry loop, because a reload of the bucket can attach a source. For a
//! bucket without one, each function here tests one `Option`.

use cairn_catalog::query::{BodyRange, ListedObject, ListedVersion, LookupTarget};
use cairn_imports::through::{
    Asker, Attributes, Copies, IfMissing, Lookup, Overlay, Purpose, ThroughError, VersionView,
};
use cairn_model::buckets::require_writable;
use cairn_objects::{ListPage, ListRequest, ObjectError, OpenVersion, ReadRequest};
use cairn_policy::Action;
use cairn_remotes::LoopMark;
use cairn_runtime::boxed;
use cairn_s3::S3ErrorCode;
use cairn_types::s3::Precondition;
use cairn_types::{ObjectKey, VersionId};
use http::Method;
use http::header::RANGE;

use super::{AuthorisedBucket, ObjectCheck, WhenFound};
use crate::access::right::Right;
use crate::access::ruling::{TargetState, decide_before_tags};
use crate::request::{CallFailure, SentTarget};

/// Keeps ListObjectVersions to the versions that are stored here: `true` for all, `visible` without the hidden copies.
const STORED_ONLY: &str = "cairn-stored-only";

impl<C: ObjectCheck> AuthorisedBucket<C> {
    /// Returns the bucket together with its source or origin.
    pub(super) fn overlay(&self) -> Option<Box<Overlay>> {
        self.bucket.upstream.as_ref()?;
        self.exchange.gateway.read_through().overlay(&self.bucket, self.asker())
    }

    fn asker(&self) -> Asker {
        if LoopMark::of(&self.exchange.facts.parts.headers).is_last_hop { Asker::Cairn } else { Asker::Client }
    }

    /// Reads a missing key by the bucket's mirror rules, which serve only the GET and HEAD requests of clients.
    #[boxed]
    pub(super) async fn open_mirrored(&self, lookup: Lookup) -> Result<OpenVersion, CallFailure> {
        let (gateway, parts) = (&self.exchange.gateway, &self.exchange.facts.parts);
        let applies = parts.method.is_safe() && self.asker() == Asker::Client && self.bucket.upstream.is_none();
        let site = self.bucket.oss_website().filter(|_| applies);
        let mirror = site.and_then(|site| site.mirror_of(&lookup.key, &parts.headers)).ok_or(ObjectError::NoSuchKey)?;
        let copies = match require_writable(gateway.model(), gateway.other_regions(), &self.bucket).await {
            Ok(()) => Copies::Stored,
            Err(_) => Copies::Forbidden,
        };
        let target = parts.extensions.get::<SentTarget>().map_or(&parts.uri, |sent| &sent.0);
        let request = mirror.request(&lookup.key, target.query(), &parts.headers);
        C::open_through(self, gateway.read_through().mirror(&self.bucket, request, copies), lookup).await
    }

    /// Works like [`Self::overlay`], but leaves out an origin, which serves only reads.
    pub(super) fn migration(&self) -> Option<Box<Overlay>> {
        self.overlay().filter(|overlay| !overlay.is_origin())
    }

    pub(crate) fn is_migrating(&self) -> bool {
        self.migration().is_some()
    }

    pub(super) async fn prepare_read(
        &self,
        key: &ObjectKey,
        version_id: Option<&VersionId>,
    ) -> Result<(), CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(()) };
        Ok(overlay.prepare_read(key, version_id.cloned()).await?)
    }

    pub(crate) async fn prepare_change(
        &self,
        key: &ObjectKey,
        version_id: Option<&VersionId>,
        if_missing: IfMissing,
    ) -> Result<(), CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(()) };
        Ok(overlay.prepare_change(key, version_id.cloned(), if_missing).await?)
    }

    pub(crate) async fn prepare_condition(&self, key: &ObjectKey, condition: &Precondition) -> Result<(), CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(()) };
        Ok(overlay.prepare_condition(key, condition).await?)
    }

    pub(crate) async fn prepare_removal(&self, key: &ObjectKey, version_id: &VersionId) -> Result<(), CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(()) };
        Ok(overlay.prepare_removal(key, version_id.clone()).await?)
    }

    /// Makes one attempt to list objects. During a migration, a page with a successor can be short or empty.
    pub(crate) async fn list_objects(&self, request: ListRequest) -> Result<ListPage<ListedObject>, CallFailure> {
        match self.migration() {
            None => Ok(self.objects().list_objects(&self.view(), request).await?),
            Some(overlay) => Ok(overlay.list(request).await?),
        }
    }

    /// Works like [`Self::list_objects`], and adds the content types of the objects that are stored here.
    #[boxed]
    pub(crate) async fn list_typed_objects(&self, request: ListRequest) -> Result<ListPage<ListedObject>, CallFailure> {
        let Some(overlay) = self.migration() else {
            return Ok(self.objects().list_typed_objects(&self.view(), request).await?);
        };
        let mut page = overlay.list(request.clone()).await?;
        let stored = self.objects().list_typed_objects(&self.view(), request).await?.entries;
        for entry in &mut page.entries {
            let same = stored.binary_search_by(|other| other.key.cmp(&entry.key)).ok().map(|at| &stored[at]);
            entry.content_type = same.filter(|same| same.order == entry.order).and_then(|it| it.content_type.clone());
        }
        Ok(page)
    }

    /// Makes one attempt to list versions. During a migration, a page with a successor can be short or empty.
    pub(crate) async fn list_versions(&self, request: ListRequest) -> Result<ListPage<ListedVersion>, CallFailure> {
        let stored_only = self.exchange.facts.parts.headers.get(STORED_ONLY).map(|value| value.as_bytes());
        match (self.migration(), stored_only) {
            (None, _) | (_, Some(b"true")) => Ok(self.objects().list_versions(&self.view(), request).await?),
            (Some(overlay), Some(b"visible")) => Ok(overlay.list_versions(request, VersionView::Arrived).await?),
            (Some(overlay), _) => Ok(overlay.list_versions(request, VersionView::Merged).await?),
        }
    }

    pub(crate) async fn renamed_copy(&self, key: &ObjectKey, id: &VersionId) -> Result<Option<VersionId>, CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(None) };
        Ok(overlay.renamed_copy(key, id).await?)
    }

    pub(crate) async fn hidden_remains(
        &self,
        key: &ObjectKey,
        id: &VersionId,
        removed: bool,
    ) -> Result<Vec<VersionId>, CallFailure> {
        let Some(overlay) = self.migration() else { return Ok(Vec::new()) };
        Ok(overlay.hidden_remains(key, id, removed).await?)
    }

    /// Reads a version that is stored here, without its bytes.
    pub(super) async fn stored_version(
        &self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
    ) -> Result<Option<OpenVersion>, CallFailure> {
        let request =
            ReadRequest { key: key.clone(), target: LookupTarget::from(version_id), body: BodyRange::Nothing };
        match self.objects().open(&self.view(), request).await {
            Ok(found) => Ok(Some(found)),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Refuses a caller who lacks one of `rights` on the stored version, and on any object that the source could have.
    /// Otherwise returns the attributes on which the decision will depend.
    async fn decide_before_source(
        &self,
        overlay: &Overlay,
        rights: &[Right],
        lookup: &Lookup,
    ) -> Result<Attributes, CallFailure> {
        let owner = &self.bucket.access.owner;
        let mut attributes = Attributes::OfHead;
        for right in rights {
            let decide = |state| decide_before_tags(&self.exchange, &self.bucket, right, &state);
            match decide(TargetState::private_to(owner)) {
                Some(true) => continue,
                None => attributes = Attributes::ForPolicy,
                Some(false) if overlay.has_acls() && decide(TargetState::open_to_all(owner)) != Some(false) => {}
                Some(false) => {
                    let stored = self.stored_version(&lookup.key, lookup.version_id.clone()).await?;
                    let state = stored.map_or(TargetState::Absent, |found| TargetState::of(found.version()));
                    if decide(state) == Some(false) {
                        return Err(CallFailure::Final(S3ErrorCode::AccessDenied.into()));
                    }
                }
            }
            attributes = attributes.max(Attributes::All);
        }
        Ok(attributes)
    }
}

impl AuthorisedBucket {
    /// Opens the version that a write builds on, after copying it.
    #[boxed]
    pub(super) async fn open_copied(&self, lookup: Lookup) -> Result<OpenVersion, CallFailure> {
        if let Some(overlay) = self.migration() {
            overlay.prepare_change(&lookup.key, lookup.version_id.clone(), IfMissing::Fails).await?;
            return Ok(*overlay.open_stored(&lookup).await?);
        }
        let Lookup { key, version_id, body, .. } = lookup;
        Ok(self.objects().open(&self.view(), ReadRequest { key, target: version_id.into(), body }).await?)
    }

    /// Returns the state of the object that `right` applies to, on whichever side it is.
    #[boxed]
    pub(super) async fn state_through(
        &mut self,
        overlay: &Overlay,
        right: &Right,
        mut lookup: Lookup,
    ) -> Result<TargetState, CallFailure> {
        let decisive = self.decide_before_source(overlay, std::slice::from_ref(right), &lookup).await?;
        lookup.attributes = lookup.attributes.max(decisive);
        // The shard cannot verify facts of the source. It verifies that the key has not changed here instead.
        let stored = self.stored_version(&lookup.key, lookup.version_id.clone()).await?;
        self.rely_on_stored(&lookup.key, lookup.version_id.clone(), stored.as_ref().map(OpenVersion::version));
        match overlay.open(&lookup).await {
            Ok(found) => Ok(TargetState::of(found.version())),
            Err(ThroughError::Object(ObjectError::NoSuchKey | ObjectError::NoSuchVersion)) => Ok(TargetState::Absent),
            Err(error) => Err(error.into()),
        }
    }
}

impl AuthorisedBucket<WhenFound> {
    /// Opens a version on whichever side it is. `rights` are still undecided.
    #[boxed]
    pub(super) async fn open_on_either_side(
        &self,
        overlay: Box<Overlay>,
        rights: &[Right],
        mut lookup: Lookup,
    ) -> Result<OpenVersion, CallFailure> {
        let parts = &self.exchange.facts.parts;
        lookup.purpose = match parts.method {
            Method::PUT => Purpose::Write,
            _ if parts.headers.contains_key(RANGE) => Purpose::ReadRange,
            _ => Purpose::Read,
        };
        let decisive = self.decide_before_source(&overlay, rights, &lookup).await?;
        // Other requests show the tags or the ACL, or copy them.
        let is_read = |right: &Right| matches!(right.action, Action::GetObject | Action::GetObjectVersion);
        if decisive > lookup.attributes || parts.method.is_safe() && self.rights.iter().all(is_read) {
            lookup.attributes = decisive;
        }
        Ok(*overlay.open(&lookup).await?)
    }
}
