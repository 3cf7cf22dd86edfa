//! Gives arriving versions the default encryption and the default retention of their new bucket.
//!
//! A body that arrives in clear text is *sealed* (encrypted) before it is stored. It is decrypted whenever another
//! bucket reads it (`stored.rs`). So the sender needs to know nothing about the defaults, and may run release 0.1.0.
//!
//! # Invariants
//! A version gets the defaults of the configuration under which the shard publishes it. The parts of a large version
//! are sealed long before that. So the call that publishes the version compares their encryption with the default, and
//! aborts an upload that does not fit. The sender then begins again.
//!
//! A sealed body is stored like any other encrypted body (docs/internals/formats/encryption.md). So all pieces of a
//! body without parts share one key. A piece that is sent twice has the same bytes both times, so its nonces encrypt
//! nothing new.

use cairn_catalog::command::{PartState, SenderAccess};
use cairn_catalog::format::REPLICA_DEFAULTS_FORMAT;
use cairn_catalog::rows::{ArrivingUploadRow, BucketAddress, Encryption, UploadEncryption, VersionName, VersionState};
use cairn_encryption::{PartSalt, SEGMENT_BYTES, SealingKey, Span};
use cairn_objects::{Arrival, ArrivalError, ArrivingBytes, BodySeal, SealedETag, Staged};
use cairn_types::UploadId;
use cairn_types::s3::StorageClass;

use super::admission::Visit;
use super::calls::{ItemBody, VersionItem};
use super::{BodyKey, BucketDefaults, SiteError, reason};
use crate::limits::PIECE_BYTES;
use crate::link::LinkBody;

const _: () = assert!(PIECE_BYTES.is_multiple_of(SEGMENT_BYTES));

/// Says how a body that arrives in clear text must be stored.
#[derive(Clone, Copy)]
pub(super) enum Sealing<'a> {
    Clear,
    /// With a new data key, as the bucket's default encryption says.
    ByDefault,
    /// With the data key of the body that it replaces.
    As(&'a Encryption),
}

/// The body of an item, stored and ready to be published.
pub(super) enum Received {
    Absent,
    ChangeOnly,
    /// The bytes, and their encryption if they were sealed here.
    Staged(Box<Staged>, Option<Encryption>),
    Upload(UploadId),
    SealedUpload(UploadId, Box<BodyKey>),
}

impl Received {
    pub(super) fn bytes(&self) -> ArrivingBytes<'_> {
        match self {
            Self::Absent => ArrivingBytes::Absent,
            Self::ChangeOnly => ArrivingBytes::ChangeOnly,
            Self::Staged(staged, _) => ArrivingBytes::Staged(staged),
            Self::Upload(upload) => ArrivingBytes::Upload(*upload),
            Self::SealedUpload(upload, sealed) => ArrivingBytes::SealedUpload(*upload, &sealed.key),
        }
    }

    pub(super) fn added_encryption(&self) -> Option<Encryption> {
        match self {
            Self::Absent | Self::ChangeOnly | Self::Upload(_) => None,
            Self::Staged(_, encryption) => encryption.clone(),
            Self::SealedUpload(_, sealed) => Some(sealed.row.clone()),
        }
    }
}

impl Visit<'_> {
    /// Returns the defaults for new replicas. A version that is fetched back gets none: it must be as it was.
    pub(super) async fn defaults(&self) -> Result<BucketDefaults, SiteError> {
        if self.access == SenderAccess::Restore {
            return Ok(BucketDefaults::default());
        }
        match self.site.host.defaults(&self.bucket).await {
            Ok(defaults) if defaults == BucketDefaults::default() => Ok(defaults),
            found if self.site.has_reached(REPLICA_DEFAULTS_FORMAT).await? => found,
            _ => Ok(BucketDefaults::default()),
        }
    }

    /// Returns the key with which a body must be sealed.
    async fn key_for(&self, sealing: Sealing<'_>) -> Result<Option<BodyKey>, SiteError> {
        match sealing {
            Sealing::Clear => Ok(None),
            Sealing::ByDefault => self.site.host.default_key(&self.bucket).await,
            Sealing::As(row) => Ok(Some(BodyKey { row: row.clone(), key: self.unlock(row).await? })),
        }
    }

    /// Prepares for a body that the caller is about to send. If that body will come in parts or pieces, and must be
    /// sealed, begins its upload: the caller's `BeginUpload` says nothing about the body, and will find this upload.
    pub(super) async fn prepare_upload(
        &self,
        arrival: &Arrival,
        state: &VersionState,
        sealing: Sealing<'_>,
    ) -> Result<(), SiteError> {
        if state.meta.encryption.is_some() || (state.parts.is_none() && state.stored_length <= PIECE_BYTES) {
            return Ok(());
        }
        let name = VersionName { key: arrival.key.clone(), order: state.order };
        let wanted = self.upload_encryption(state, sealing).await?;
        match self.own_upload(&name).await? {
            Some(found) if fits(&found, wanted.as_deref(), sealing) => return Ok(()),
            Some(found) => self.site.objects.abort_arriving_upload(&self.bucket.view, &name, found.upload).await?,
            None => {}
        }
        if wanted.is_some() {
            self.site.objects.begin_arriving_upload(&self.bucket.view, arrival, name.order, wanted).await?;
        }
        Ok(())
    }

    pub(super) async fn has_sealed_upload(&self, name: &VersionName) -> Result<bool, SiteError> {
        Ok(self.own_upload(name).await?.is_some_and(|upload| upload.encryption.is_some()))
    }

    /// Returns the seal for a part or piece of `upload`; `None` if it is stored as it comes.
    pub(super) async fn seal_of_part(
        &self,
        name: &VersionName,
        upload: UploadId,
        part: &PartState,
    ) -> Result<Option<BodySeal>, SiteError> {
        let found = self.own_upload(name).await?.filter(|found| found.upload == upload);
        let Some(encryption) = found.ok_or(ArrivalError::NoSuchUpload)?.encryption else { return Ok(None) };
        let key = self.unlock(&encryption.row).await?;
        let Some(size) = encryption.size else {
            return Ok(Some(seal(&key, PartSalt::Part(self.site.context.entropy.bytes()))));
        };
        let start = u64::from(part.number.saturating_sub(1)) * PIECE_BYTES;
        if part.number == 0 || start >= size || part.length != PIECE_BYTES.min(size - start) {
            return Err(SiteError::refused(reason::INVALID_VERSION, "the piece does not fit into the body"));
        }
        let span = Span { first_segment: start / SEGMENT_BYTES, ends_body: start + part.length == size };
        let whole = seal(&key, PartSalt::Whole);
        Ok(Some(BodySeal { cipher: whole.cipher.for_span(span), ..whole }))
    }

    /// Stages an attached body, or checks the upload that holds the body.
    pub(super) async fn receive(
        &self,
        name: &VersionName,
        item: &VersionItem,
        class: StorageClass,
        sealing: Sealing<'_>,
        body: &mut LinkBody,
    ) -> Result<Received, SiteError> {
        Ok(match item.body {
            ItemBody::Absent => Received::Absent,
            ItemBody::ChangeOnly => Received::ChangeOnly,
            ItemBody::Attached => {
                let sealed = self.key_for(sealing).await?;
                let seal = sealed.as_ref().map(|sealed| seal(&sealed.key, PartSalt::Whole));
                let staged = self.stage(&name.key, class, item.state.stored_length, seal, body).await?;
                Received::Staged(Box::new(staged), sealed.map(|sealed| sealed.row))
            }
            ItemBody::Upload(upload) => self.collect(name, &item.state, upload, sealing).await?,
        })
    }

    /// Checks that the parts of `upload` are stored as `sealing` demands now. If they are not, aborts the upload: the
    /// body is then absent.
    async fn collect(
        &self,
        name: &VersionName,
        state: &VersionState,
        upload: UploadId,
        sealing: Sealing<'_>,
    ) -> Result<Received, SiteError> {
        let Some(found) = self.own_upload(name).await?.filter(|found| found.upload == upload) else {
            return Ok(Received::Absent);
        };
        if !fits(&found, self.upload_encryption(state, sealing).await?.as_deref(), sealing) {
            self.site.objects.abort_arriving_upload(&self.bucket.view, name, upload).await?;
            return Ok(Received::Absent);
        }
        let Some(encryption) = found.encryption else { return Ok(Received::Upload(upload)) };
        let key = self.unlock(&encryption.row).await?;
        Ok(Received::SealedUpload(upload, Box::new(BodyKey { row: encryption.row, key })))
    }

    async fn upload_encryption(
        &self,
        state: &VersionState,
        sealing: Sealing<'_>,
    ) -> Result<Option<Box<UploadEncryption>>, SiteError> {
        let size = state.parts.is_none().then_some(state.stored_length);
        let of = |key: BodyKey| Box::new(UploadEncryption { row: key.row, size, ..UploadEncryption::default() });
        Ok(self.key_for(sealing).await?.map(of))
    }

    /// Returns the arriving upload of a version, if the caller has begun it.
    async fn own_upload(&self, name: &VersionName) -> Result<Option<ArrivingUploadRow>, SiteError> {
        let found = self.site.objects.find_arriving_upload(&self.bucket.view, name).await?;
        // The shard records no sender for a version that is fetched back.
        let is_restore = self.access == SenderAccess::Restore;
        let caller = if is_restore { BucketAddress::default() } else { self.caller.bucket.clone() };
        Ok(found.filter(|found| found.source == caller))
    }

    /// Decrypts a data key of this bucket. A refusal names the destination, because the caller shows it.
    async fn unlock(&self, row: &Encryption) -> Result<SealingKey, SiteError> {
        self.stored().sealing_key(row).await.map_err(|error| match error {
            SiteError::Refused(failure) if failure.reason == reason::SRC_KMS_KEY_NOT_FOUND => {
                SiteError::refused(reason::DST_KMS_KEY_NOT_FOUND, failure.message)
            }
            SiteError::Refused(failure) => SiteError::refused(reason::DST_KMS_KEY_INVALID_STATE, failure.message),
            error => error,
        })
    }
}

/// Returns the seal of one body. A replica keeps the ETag of its original, so the kind of ETag does not matter.
fn seal(key: &SealingKey, salt: PartSalt) -> BodySeal {
    BodySeal { cipher: key.body(salt), etag: SealedETag::Md5, checksums: key.checksums(salt) }
}

/// Returns whether the parts of `upload` can become a body with the encryption `wanted`.
fn fits(upload: &ArrivingUploadRow, wanted: Option<&UploadEncryption>, sealing: Sealing<'_>) -> bool {
    let (Some(found), Some(wanted)) = (&upload.encryption, wanted) else {
        return upload.encryption.is_none() && wanted.is_none();
    };
    let (old, new) = (&found.row, &wanted.row);
    let has_right_key = match sealing {
        Sealing::As(_) => old.encryption_id == new.encryption_id,
        Sealing::Clear | Sealing::ByDefault => {
            (old.mode, &old.key_id, old.bucket_key) == (new.mode, &new.key_id, new.bucket_key)
        }
    };
    has_right_key && found.size == wanted.size
}
