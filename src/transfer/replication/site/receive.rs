//! The destination's side of the calls that write: batches of versions and removals, and the parts of large versions.
//! The parts are collected in an *arriving upload*, which S3 clients cannot see.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use cairn_catalog::command::{ArrivalSender, Replacements, SenderAccess};
use cairn_catalog::query::Exported;
use cairn_catalog::reply::Arrived;
use cairn_catalog::rows::{Amount, Encryption, EncryptionMode, PartIndex, VersionName, VersionState, VersioningMode};
use cairn_metadata::quota::{forecast, note_refusal};
use cairn_objects::{
    Arrival, ArrivalError, ArrivingPart, ArrivingVersion, BlobError, BodySeal, ObjectError, StageError, Staged,
    layers_of,
};
use cairn_types::record::Record;
use cairn_types::s3::{ObjectOwnership, StorageClass};
use cairn_types::{CanonicalId, HasKind, ObjectKey, UnixMillis, VersionOrder};
use futures::TryStreamExt;
use futures::future::{join_all, try_join_all};
use zeroize::Zeroizing;

use super::admission::{Visit, not_permitted};
use super::calls::{
    Batch, BeginUpload, BegunUpload, DeliverPart, Effect, Entries, Item, ItemBody, RemovalItem, SiteAnswer, Verdict,
    Verdicts, VersionItem,
};
use super::defaults::{Received, Sealing};
use super::error::with_causes;
use super::{BucketDefaults, ReplicationRight, SiteError, reason};
use crate::limits::{BATCH_BYTES_MAX, BATCH_CHANGES_MAX, ITEM_BYTES_MAX};
use crate::link::{LinkBody, whole_body};

/// The facts that are common to all items of a batch.
struct Delivery<'a> {
    visit: &'a Visit<'a>,
    sender: ArrivalSender,
    /// For each owner in the batch: whether it is the same account in both clusters.
    shared_owners: BTreeMap<CanonicalId, bool>,
    /// An error here stops only the items that need the defaults.
    defaults: Result<BucketDefaults, SiteError>,
}

impl Visit<'_> {
    /// Applies all items of a batch at the same time, so that their commands share syncs. An item that is refused
    /// does not affect the others.
    pub(super) async fn deliver(&self, batch: Batch, body: &mut LinkBody) -> Result<SiteAnswer, SiteError> {
        let items = batch.items.0;
        if items.len() + batch.notices.0.len() + batch.expirations.0.len() > BATCH_CHANGES_MAX {
            return Err(SiteError::protocol("the batch has too many items"));
        }
        self.require_versioning()?;
        let delivery = Delivery {
            visit: self,
            sender: self.sender(batch.epoch, batch.sent),
            shared_owners: self.shared_owners(&items).await?,
            defaults: self.defaults().await,
        };
        let results = match <[Item; 1]>::try_from(items) {
            // The body of a single item is not collected in memory, so it may have any length.
            Ok([item]) => vec![delivery.apply(item, body).await],
            Err(items) => {
                let length = items.iter().map(Item::attached_bytes).fold(0, u64::saturating_add);
                if length > BATCH_BYTES_MAX {
                    return Err(SiteError::protocol("the bodies of the batch are too long"));
                }
                let _memory = self.site.arriving.of(self.caller.bucket.cluster).take(length).await;
                let mut bodies = read_exactly(body, length as usize).await?;
                let apply = |item: Item| {
                    let (delivery, mut body) = (&delivery, whole_body(bodies.split_to(item.attached_bytes() as usize)));
                    async move { delivery.apply(item, &mut body).await }
                };
                join_all(items.into_iter().map(apply)).await
            }
        };
        try_join_all(batch.notices.0.iter().map(|name| delivery.note_removal(name, false))).await?;
        try_join_all(batch.expirations.0.iter().map(|name| delivery.note_removal(name, true))).await?;
        let verdict = |result| match result {
            Ok(Arrived::Missing) => Ok(Verdict::Accepted(Effect::Missing)),
            Ok(Arrived::Created | Arrived::Changed | Arrived::Unchanged | Arrived::Removed) => {
                Ok(Verdict::Accepted(Effect::Merged))
            }
            Err(SiteError::Refused(failure)) => Ok(Verdict::Refused(failure)),
            Err(error) => Err(error),
        };
        let verdicts = results.into_iter().map(verdict).collect::<Result<_, _>>()?;
        Ok(SiteAnswer::Delivered(Verdicts { verdicts: Entries(verdicts), ..Verdicts::default() }))
    }

    /// Begins the arriving upload of a version, or finds the one that an earlier attempt began.
    pub(super) async fn begin_upload(&self, begin: BeginUpload) -> Result<SiteAnswer, SiteError> {
        let arrival = self.admit_upload(&begin.name, begin.epoch).await?;
        let begun =
            self.site.objects.begin_arriving_upload(&self.bucket.view, &arrival, begin.name.order, None).await?;
        // The caller knows the lengths of the parts as it has sent them, before they were sealed here.
        let is_sealed = !begun.parts.is_empty() && self.has_sealed_upload(&begin.name).await?;
        let mut parts = PartIndex::default();
        begun
            .parts
            .iter()
            .for_each(|part| parts.push(part.number, if is_sealed { part.facts.size } else { part.length }));
        Ok(SiteAnswer::Upload(BegunUpload { upload: begun.upload, parts, ..BegunUpload::default() }))
    }

    pub(super) async fn deliver_part(
        &self,
        deliver: DeliverPart,
        body: &mut LinkBody,
    ) -> Result<SiteAnswer, SiteError> {
        let DeliverPart { epoch, name, upload, part, class, .. } = deliver;
        check_size(&part)?;
        let mut arrival = self.admit_upload(&name, epoch).await?;
        let seal = self.seal_of_part(&name, upload, &part).await?;
        let staged = self.stage(&name.key, class, part.length, seal, body).await?;
        // The shard refuses an arrival that was sent too long ago. A part creates no version, so the part's age does
        // not matter. Use the present time, so that a slow transfer is accepted.
        arrival.sender.sent = self.site.context.clock.wall();
        let part = ArrivingPart { order: name.order, upload, part };
        self.site.objects.arrive_part(&self.bucket.view, &arrival, part, &staged).await?;
        Ok(SiteAnswer::Done)
    }

    async fn admit_upload(&self, name: &VersionName, epoch: u64) -> Result<Arrival, SiteError> {
        self.require_versioning()?;
        self.require(ReplicationRight::Object, &name.key).await?;
        let sender = self.sender(epoch, self.site.context.clock.wall());
        Ok(Arrival { key: name.key.clone(), sender, access: self.access })
    }

    fn require_versioning(&self) -> Result<(), SiteError> {
        if self.bucket.view.versioning == VersioningMode::Enabled {
            Ok(())
        } else {
            Err(ArrivalError::VersioningOff.into())
        }
    }

    fn sender(&self, epoch: u64, sent: UnixMillis) -> ArrivalSender {
        let adopted = self.bucket.route_to(&self.caller.bucket).map(|route| route.adopted()).unwrap_or_default();
        ArrivalSender { source: self.caller.bucket.clone(), epoch, sent, adopted, ..ArrivalSender::default() }
    }

    async fn shared_owners(&self, items: &[Item]) -> Result<BTreeMap<CanonicalId, bool>, SiteError> {
        let mut shared = BTreeMap::new();
        for item in items {
            if let Item::Version(item) = item
                && !shared.contains_key(&item.state.meta.owner)
            {
                let owner = &item.state.meta.owner;
                shared.insert(owner.clone(), self.shares_account(owner).await?);
            }
        }
        Ok(shared)
    }

    pub(super) async fn stage(
        &self,
        key: &ObjectKey,
        class: StorageClass,
        length: u64,
        seal: Option<BodySeal>,
        body: &mut LinkBody,
    ) -> Result<Staged, SiteError> {
        self.site.objects.stage_stored(&self.bucket.view, key, class, length, seal, body).await.map_err(|error| {
            match error {
                StageError::TooLong(_) | StageError::TooShort { .. } => {
                    SiteError::refused(reason::INVALID_VERSION, error)
                }
                StageError::Blob(BlobError::NoPlacement | BlobError::BelowFloor { .. }) => {
                    SiteError::Unavailable("too many disks are full or down".to_owned())
                }
                StageError::Body(_) | StageError::Busy | StageError::Blob(_) => SiteError::unavailable(&error),
            }
        })
    }
}

impl Delivery<'_> {
    async fn apply(&self, item: Item, body: &mut LinkBody) -> Result<Arrived, SiteError> {
        check_size(&item)?;
        match item {
            Item::Version(item) => match item.unreadable_at {
                Some(offset) => self.replace_body(*item, offset, body).await,
                None => self.merge(*item, body).await,
            },
            Item::Removal(item) => {
                let name = item.name.clone();
                let removed = self.remove(*item).await;
                if matches!(removed, Err(SiteError::Refused(_))) {
                    self.note_removal(&name, false).await?;
                }
                removed
            }
        }
    }

    /// Marks a replica that stays although the caller has removed the version. A refusal is not reported: the caller
    /// keeps its removal row until it sees the mark.
    async fn note_removal(&self, name: &VersionName, expired: bool) -> Result<(), SiteError> {
        let Visit { site, bucket, .. } = self.visit;
        let note = async {
            self.visit.require(ReplicationRight::Object, &name.key).await?;
            let arrival = self.arrival(name.key.clone());
            site.objects.note_removal(&bucket.view, &arrival, name.order, expired).await.map_err(SiteError::from)
        };
        match note.await {
            Err(SiteError::Refused(_)) => Ok(()),
            result => result,
        }
    }

    /// Returns whether the item removes a delete marker of this bucket. The caller's word is not enough, because a
    /// caller that may remove only markers could otherwise remove data.
    async fn removes_marker(&self, item: &RemovalItem) -> Result<bool, SiteError> {
        if !item.row.marker {
            return Ok(false);
        }
        let Visit { site, bucket, .. } = self.visit;
        let states = site.objects.export(&bucket.view, std::slice::from_ref(&item.name), 0).await?;
        Ok(matches!(states.first(), Some(Exported::Version(version)) if version.row.is_marker()))
    }

    async fn remove(&self, item: RemovalItem) -> Result<Arrived, SiteError> {
        let Visit { site, bucket, .. } = self.visit;
        self.visit.require(ReplicationRight::Delete, &item.name.key).await?;
        let access = match self.removes_marker(&item).await? {
            true => self.visit.access_for_changes(),
            false => self.visit.access_for_removals(),
        };
        let arrival = Arrival { access, ..self.arrival(item.name.key) };
        match site.objects.arrive_removal(&bucket.view, &arrival, item.name.order, item.row).await {
            Err(ArrivalError::Conflict) if arrival.access != self.visit.access => {
                let message = "the original stays unless its bucket replicates deletes too (`replication enable \
                               --deletes`) and accepts this bucket (`replication accept`)";
                Err(SiteError::refused(reason::DST_DELETE_NOT_PERMITTED, message))
            }
            arrived => Ok(arrived?),
        }
    }

    async fn merge(&self, item: VersionItem, body: &mut LinkBody) -> Result<Arrived, SiteError> {
        let Visit { site, bucket, .. } = self.visit;
        self.admit(&item).await?;
        let mut replacements = self.replacements(&item).await?;
        let defaults = self.defaults_for(&item)?;
        let sealing = if is_sealed(&item.state, defaults) { Sealing::ByDefault } else { Sealing::Clear };
        let name = VersionName { key: item.key.clone(), order: item.state.order };
        let received = self.visit.receive(&name, &item, item.class(), sealing, body).await?;
        replacements.encryption = replacements.encryption.or_else(|| received.added_encryption());
        // The lock of a manifest would not protect its segments, so its replica claims none.
        let retention = defaults.retention.filter(|_| item.state.meta.large.is_none());
        replacements.retention = retention.map(|rule| rule.starting_at(site.context.clock.wall()));
        let version = ArrivingVersion { state: item.state.clone(), replacements };
        let mut arrival = self.arrival(name.key.clone());
        // `admit` skips the ACL check for a new replica whose owner is unknown here, because such a replica's ACL
        // grants nothing. On a version that was written in this bucket, the unchecked ACL would take effect. So
        // restrict the item to replicas.
        let may_create = !matches!(item.body, ItemBody::ChangeOnly);
        if arrival.access == SenderAccess::OwnVersions && may_create && version.state.meta.acl.is_some() {
            arrival.access = SenderAccess::Replicas;
        }
        let arrived = site.objects.arrive(&bucket.view, &arrival, version, received.bytes()).await;
        self.abort_bad_upload(&name, &item, &arrived).await?;
        if may_create && arrived == Ok(Arrived::Missing) {
            self.require_room(&item).await?;
            self.visit.prepare_upload(&arrival, &item.state, sealing).await?;
        }
        let is_restricted = self.visit.access_for_changes() != self.visit.access;
        match (arrived, item.body) {
            (Err(ArrivalError::Conflict), ItemBody::ChangeOnly) if is_restricted => {
                Err(not_permitted(ReplicationRight::Object))
            }
            (arrived, _) => Ok(arrived?),
        }
    }

    /// Refuses a missing version that would pass a quota, before the sender transfers its bytes.
    async fn require_room(&self, item: &VersionItem) -> Result<(), ArrivalError> {
        // A null version can replace another one, so only the shard knows how much it adds.
        if item.state.null {
            return Ok(());
        }
        let (session, bucket) = (self.visit.site.objects.session(), self.visit.bucket.view.id);
        let added = Amount { bytes: item.state.facts.size, objects: 1 };
        let Some(bound) = forecast(session, bucket, &item.key, added).await else { return Ok(()) };
        note_refusal(session, bucket);
        Err(ArrivalError::Object(ObjectError::QuotaExceeded(bound)))
    }

    /// Returns the defaults that apply if the item creates a version.
    fn defaults_for(&self, item: &VersionItem) -> Result<BucketDefaults, SiteError> {
        let is_exempt = item.state.is_marker() || matches!(item.body, ItemBody::ChangeOnly);
        if is_exempt { Ok(BucketDefaults::default()) } else { self.defaults.clone() }
    }

    /// Replaces a body of which this cluster cannot read the piece at `offset`. The sender's word is not enough: it
    /// could otherwise overwrite a good body, even under object lock. An item without bytes gets the answer `Missing`,
    /// so that the sender goes on to send them.
    async fn replace_body(&self, item: VersionItem, offset: u64, body: &mut LinkBody) -> Result<Arrived, SiteError> {
        let Visit { site, bucket, .. } = self.visit;
        let name = VersionName { key: item.key.clone(), order: item.state.order };
        if !site.has_second_copy_format().await? || !self.visit.needs_body(&name, offset).await? {
            return Ok(Arrived::Unchanged);
        }
        let Exported::Version(old) = self.visit.stored().export_one(&name).await? else { return Ok(Arrived::Removed) };
        let sealing = old.row.clear_body().and(old.row.meta.encryption.as_ref()).map_or(Sealing::Clear, Sealing::As);
        let arrival = self.arrival(name.key.clone());
        let received = self.visit.receive(&name, &item, old.row.meta.class, sealing, body).await?;
        if matches!(received, Received::Absent | Received::ChangeOnly) {
            self.visit.prepare_upload(&arrival, &item.state, sealing).await?;
            return Ok(Arrived::Missing);
        }
        let replacements = Replacements { encryption: received.added_encryption(), ..Replacements::default() };
        let version = ArrivingVersion { state: item.state.clone(), replacements };
        let arrived = site.objects.replace_body(&bucket.view, &arrival, version, received.bytes()).await;
        self.abort_bad_upload(&name, &item, &arrived).await?;
        Ok(arrived?)
    }

    /// Aborts an upload whose parts do not make up the version, or which a quota refuses. No quota counts such parts.
    /// The next attempt begins a new upload.
    async fn abort_bad_upload(
        &self,
        name: &VersionName,
        item: &VersionItem,
        arrived: &Result<Arrived, ArrivalError>,
    ) -> Result<(), SiteError> {
        let is_broken = matches!(arrived, Err(ArrivalError::WrongParts | ArrivalError::BodyDamaged));
        // `require_room` lets a null version pass, so every attempt would transfer its parts again.
        let lacks_room =
            !item.state.null && matches!(arrived, Err(ArrivalError::Object(ObjectError::QuotaExceeded(_))));
        if (is_broken || lacks_room)
            && let ItemBody::Upload(upload) = &item.body
        {
            self.visit.site.objects.abort_arriving_upload(&self.visit.bucket.view, name, *upload).await?;
        }
        Ok(())
    }

    /// Checks everything that can be checked before a byte of the body is stored.
    async fn admit(&self, item: &VersionItem) -> Result<(), SiteError> {
        check_classes(item)?;
        let (visit, state) = (self.visit, &item.state);
        if state.is_marker() {
            return visit.require(ReplicationRight::Delete, &item.key).await;
        }
        visit.require(ReplicationRight::Object, &item.key).await?;
        if !state.meta.tags.is_empty() || state.stamps.tags != VersionOrder::default() {
            visit.require(ReplicationRight::Tags, &item.key).await?;
        }
        let may_create = !matches!(item.body, ItemBody::ChangeOnly);
        // An application might sign a URL for the link. Within one account, the authors of rule and link were checked.
        if let Some(target) = &state.meta.symlink_target
            && may_create
            && visit.caller.owner != visit.bucket.row.owner
        {
            visit.require(ReplicationRight::LinkTarget, target).await?;
        }
        if state.meta.large.is_some() && may_create {
            visit.admit_manifest().await?;
        }
        // If the owner is unknown here, the ACL grants nothing and needs no check. The exception is an item that can be
        // applied to one of this bucket's own versions.
        let reaches_original = !may_create || visit.access == SenderAccess::Restore;
        let acl = state.meta.acl.as_ref().filter(|_| reaches_original || self.is_shared(&state.meta.owner));
        if let Some(acl) = acl
            && !visit.site.host.accepts_acl(&visit.bucket, acl).await?
        {
            return Err(SiteError::refused(reason::DST_ACL_NOT_PERMITTED, "the destination blocks public ACLs"));
        }
        let keeps_encryption = may_create && !is_sealed(state, self.defaults_for(item)?);
        if keeps_encryption
            && !visit.site.host.accepts_encryption(&visit.bucket, state.meta.encryption.as_ref()).await?
        {
            let message = "the destination stores only encrypted bodies and its bucket has no default encryption, or \
                           the bucket blocks SSE-C";
            return Err(SiteError::refused(reason::DST_ENCRYPTION_NOT_PERMITTED, message));
        }
        Ok(())
    }

    async fn replacements(&self, item: &VersionItem) -> Result<Replacements, SiteError> {
        let encryption = match (&item.state.meta.encryption, &item.body) {
            (Some(row), ItemBody::Attached | ItemBody::Upload(_)) => Some(self.wrap_again(item, row).await?),
            _ => None,
        };
        let owner = (!self.keeps_owner(item)).then(|| self.visit.bucket.row.owner.clone());
        Ok(Replacements { owner, class: item.translation.class, encryption, ..Replacements::default() })
    }

    /// Returns whether a version keeps its owner and its ACL. Otherwise it is private to the owner of the bucket.
    fn keeps_owner(&self, item: &VersionItem) -> bool {
        let (bucket, owner) = (&self.visit.bucket.row, &item.state.meta.owner);
        let goes_to_bucket_owner =
            item.translation.to_bucket_owner || bucket.settings.ownership == ObjectOwnership::BucketOwnerEnforced;
        let is_shared = self.is_shared(owner);
        self.visit.access == SenderAccess::Restore || (is_shared && (*owner == bucket.owner || !goes_to_bucket_owner))
    }

    fn is_shared(&self, owner: &CanonicalId) -> bool {
        self.shared_owners.get(owner) == Some(&true)
    }

    async fn wrap_again(&self, item: &VersionItem, row: &Encryption) -> Result<Encryption, SiteError> {
        if row.mode == EncryptionMode::Customer {
            return Ok(row.clone());
        }
        if item.data_key.0.len() != layers_of(row.mode).secret_bytes() {
            return Err(SiteError::refused(reason::INVALID_VERSION, "the data key has a wrong length"));
        }
        let key = Zeroizing::new(item.data_key.0.to_vec());
        self.visit.site.host.wrap_key(&self.visit.bucket, row, &key, item.translation.kms_key.as_deref()).await
    }

    fn arrival(&self, key: ObjectKey) -> Arrival {
        Arrival { key, sender: self.sender.clone(), access: self.visit.access_for_changes() }
    }
}

/// Returns whether a new replica gets the bucket's default encryption. As with a PUT, a version's own encryption wins.
fn is_sealed(state: &VersionState, defaults: BucketDefaults) -> bool {
    defaults.encrypts && state.meta.encryption.is_none()
}

/// Refuses a record that is too large to come from an S3 request, so that no oversized row is stored.
fn check_size(record: &impl Record) -> Result<(), SiteError> {
    if record.encode().len() <= ITEM_BYTES_MAX {
        return Ok(());
    }
    Err(SiteError::refused(reason::INVALID_VERSION, "the metadata is too large"))
}

/// Refuses a storage class that no S3 request can choose. Checks both the original's class and the class that the rule
/// sets, because a replica stores both.
fn check_classes(item: &VersionItem) -> Result<(), SiteError> {
    let is_accepted = |class| StorageClass::ACCEPTED.contains(&class);
    if is_accepted(item.state.meta.class) && item.translation.class.is_none_or(is_accepted) {
        return Ok(());
    }
    Err(SiteError::refused(reason::INVALID_VERSION, "the destination does not store this storage class"))
}

async fn read_exactly(body: &mut LinkBody, length: usize) -> Result<Bytes, SiteError> {
    let wrong_length = || SiteError::protocol("the body of the batch has a wrong length");
    let mut bytes = BytesMut::with_capacity(length);
    while let Some(piece) = body.try_next().await? {
        if piece.len() > length - bytes.len() {
            return Err(wrong_length());
        }
        bytes.extend_from_slice(&piece);
    }
    if bytes.len() == length { Ok(bytes.freeze()) } else { Err(wrong_length()) }
}

impl From<ArrivalError> for SiteError {
    fn from(error: ArrivalError) -> Self {
        let reason = match &error {
            ArrivalError::Object(ObjectError::Bucket(_)) => return Self::SourceChanged,
            ArrivalError::OldEpoch => return Self::Replaced,
            ArrivalError::TooOld => reason::TOO_OLD,
            ArrivalError::TooEarly => reason::TOO_EARLY,
            ArrivalError::Conflict => reason::VERSION_CONFLICT,
            ArrivalError::Object(ObjectError::Locked) => reason::DST_OBJECT_LOCKED,
            ArrivalError::Object(ObjectError::QuotaExceeded(_)) => reason::DST_QUOTA_EXCEEDED,
            ArrivalError::ObjectLockOff => reason::DST_OBJECT_LOCK_MISSING,
            ArrivalError::VersioningOff => reason::DST_BUCKET_UNVERSIONED,
            ArrivalError::Object(ObjectError::Metadata(source))
                if source.refusal().is_some() && !source.kind().is_retriable() =>
            {
                reason::INVALID_VERSION
            }
            ArrivalError::Invalid | ArrivalError::BodyDamaged | ArrivalError::WrongParts => reason::INVALID_VERSION,
            ArrivalError::NoSuchUpload | ArrivalError::Object(_) => return Self::unavailable(&error),
        };
        Self::refused(reason, with_causes(&error))
    }
}
