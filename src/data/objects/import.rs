//! Stores the versions that a migration copies from another store.
//!
//! Bodies are staged like those of clients. A large body is collected in an arriving upload, whose parts never change
//! once they are written. The caller checks the bytes against the source's checksums before it publishes them.
//!
//! # Cancel safety
//! Each command runs in a task of its own. Dropping a call loses only the reply.

use cairn_catalog::command::{
    ArrivalSender, Arrive, ArrivePart, ArrivingBody, HideImport, ImportVersion, PartState, RemoveImport, SenderAccess,
};
use cairn_catalog::command::{SettleKey, Settlement};
use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::{Checksum, Imported, MigrationId, VersionState};
use cairn_encryption::PartSalt;
use cairn_metadata::DeletionPermit;
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, UploadId, VersionOrder};

use crate::arrival::{Arrival, ArrivalError, ArrivingBytes, ArrivingPart};
use crate::bucket_view::BucketView;
use crate::checksum::sealed;
use crate::error::ObjectError;
use crate::objects::Objects;
use crate::stage::Staged;

/// An imported version, except for its bytes.
#[derive(Clone, Debug)]
pub struct ImportRequest {
    pub key: ObjectKey,
    /// The checksums of a new body are in clear text. Staged bytes bring their own stored length.
    pub state: VersionState,
    pub imported: Imported,
    /// The null version that a new null version replaces.
    pub replaces: Option<VersionOrder>,
    /// The state of the key that an operator overrules with this version.
    pub settles: Option<Box<Settlement>>,
}

impl Arrival {
    pub fn of_import(key: &ObjectKey) -> Self {
        Self { key: key.clone(), sender: ArrivalSender::default(), access: SenderAccess::Import }
    }
}

impl Staged {
    /// Returns all checksums that were computed, in clear text. The requested one comes first.
    pub fn checksums(&self) -> Vec<Checksum> {
        self.measured().part_facts(None).checksums
    }
}

impl Objects {
    /// Creates an imported version, or updates the tags, ACL and lock of an earlier copy.
    #[boxed]
    pub async fn import(
        &self,
        bucket: &BucketView,
        request: ImportRequest,
        bytes: ArrivingBytes<'_>,
    ) -> Result<ImportOutcome, ArrivalError> {
        let ImportRequest { key, mut state, imported, replaces, settles } = request;
        let entropy = &self.0.context.entropy;
        let (body, held) = match bytes {
            ArrivingBytes::Absent => (ArrivingBody::Absent, None),
            ArrivingBytes::ChangeOnly => (ArrivingBody::ChangeOnly, None),
            ArrivingBytes::Upload(upload) => (ArrivingBody::Upload(upload), None),
            ArrivingBytes::SealedUpload(upload, data_key) => {
                state.facts = sealed(state.facts, &data_key.checksums(PartSalt::Whole), entropy);
                (ArrivingBody::Upload(upload), None)
            }
            ArrivingBytes::Staged(staged) => {
                state.facts = staged.sealed_facts(&state.facts, entropy).unwrap_or(state.facts);
                state.stored_length = staged.stored_length();
                (ArrivingBody::Whole(staged.body()), staged.held())
            }
        };
        let arrive = Arrive { terms: Arrival::of_import(&key).terms(bucket), state, body, ..Arrive::default() };
        let command = ImportVersion { arrive, imported, replaces, settles, ..ImportVersion::default() };
        Ok(self.0.submit(bucket.key_scope(&key), command, held).await?)
    }

    /// Adds staged bytes to the arriving upload of an import. `part` describes them in clear text.
    ///
    /// # Errors
    /// [`ArrivalError::Conflict`] if another process has written this part.
    #[boxed]
    pub async fn import_part(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        part: ArrivingPart,
        staged: &Staged,
    ) -> Result<(), ArrivalError> {
        let ArrivingPart { order, upload, part } = part;
        let facts = staged.sealed_facts(&part.facts, &self.0.context.entropy).unwrap_or(part.facts);
        let part = PartState { facts, encryption_salt: staged.salt(), length: staged.stored_length(), ..part };
        let terms = Arrival::of_import(key).terms(bucket);
        let command = ArrivePart { terms, order, upload, part, body: staged.body(), ..ArrivePart::default() };
        Ok(self.0.submit(bucket.key_scope(key), command, staged.held()).await?)
    }

    /// Returns the parts of an arriving upload as they are stored, in ascending order.
    #[boxed]
    pub async fn imported_parts(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        upload: UploadId,
    ) -> Result<Vec<PartState>, ObjectError> {
        self.all_parts(&bucket.key_scope(key), upload, None).await
    }

    /// Sets or removes the mark of a hidden copy.
    #[boxed]
    pub async fn hide_import(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        order: VersionOrder,
        migration: MigrationId,
        hidden: bool,
    ) -> Result<ImportOutcome, ObjectError> {
        let command = HideImport { scope: bucket.key_scope(key), order, migration, hidden, ..HideImport::default() };
        self.0.submit(bucket.key_scope(key), command, None).await
    }

    /// Records an operator's choice for a key in conflict. Sets the command's scope.
    #[boxed]
    pub async fn settle_key(
        &self,
        _permit: &DeletionPermit,
        bucket: &BucketView,
        key: &ObjectKey,
        command: SettleKey,
    ) -> Result<ImportOutcome, ObjectError> {
        self.0.submit(bucket.key_scope(key), SettleKey { scope: bucket.key_scope(key), ..command }, None).await
    }

    /// Removes a version that `migration` has imported.
    #[boxed]
    pub async fn remove_import(
        &self,
        _permit: &DeletionPermit,
        bucket: &BucketView,
        key: &ObjectKey,
        order: VersionOrder,
        migration: MigrationId,
    ) -> Result<ImportOutcome, ObjectError> {
        let command = RemoveImport { scope: bucket.key_scope(key), order, migration, ..RemoveImport::default() };
        self.0.submit(bucket.key_scope(key), command, None).await
    }
}
